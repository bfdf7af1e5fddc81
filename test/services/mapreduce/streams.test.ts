/** `mapStream` receives every byte of its file, or its attempt fails. */
import { once } from 'node:events';
import { truncateSync } from 'node:fs';
import { PassThrough, type Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { type Test, test } from 'tap';
import type { JobSpec } from '../../../machines/mapreduce/job-spec.js';
import type { App, MapStreamFunction } from '../../../src/services/mapreduce/app.js';
import {
  makeProgressBuffer,
  ProgressWriter,
} from '../../../src/services/mapreduce/attempt/attempt-progress.js';
import { runEngine, scratchDirectory, writeInputs } from './engine.js';

const LINES = 'one line\n'.repeat(50_000);
const STRICT: Partial<JobSpec> = { options: {} };

function run(t: Test, contents: string | Buffer, exports: Partial<App>, more = {}) {
  const directory = scratchDirectory(t);
  const inputs = writeInputs(directory, [contents]);
  const traits = { name: 'app', granularity: 'files', output: 'pairs' } as const;
  const app: App = { ...traits, reduce: (_key, values) => values, ...exports };
  return runEngine({ app, inputs, directory, job: STRICT, ...more });
}

test('stream: chunks hold whole characters, and add up to the text that map gets', async (t) => {
  const texts = ['', LINES, ...[0, 1, 2, 3].map((n) => 'a'.repeat(n) + '😀€é'.repeat(70_000))];
  for (const contents of texts) {
    let received = '';
    const mapStream: MapStreamFunction = async (_file, stream) => {
      await once(
        stream.on('data', (chunk) => (received += chunk)),
        'end',
      );
    };
    await run(t, contents, { mapStream });
    t.ok(received === contents);
  }
});

test('stream: a read error fails the attempt, however the app reads', async (t) => {
  const readers: Record<string, (stream: Readable) => Promise<unknown>> = {
    plainly: text,
    'with a catch': (stream) => text(stream).catch(() => {}),
    'through a pipe': (stream) => text(stream.pipe(new PassThrough())),
    'through a pipeline': (stream) => pipeline(stream, new PassThrough().resume()).catch(() => {}),
    'with a listener': (stream) => new Promise((done) => stream.resume().on('error', done)),
  };
  for (const [how, read] of Object.entries(readers)) {
    const mapStream: MapStreamFunction = async (_file, stream) => void (await read(stream));
    const invalid = Buffer.concat([Buffer.from(LINES), Buffer.of(0xff)]);
    await t.rejects(run(t, invalid, { mapStream }), /byte 450000 is not UTF-8/, how);
    const truncating: MapStreamFunction = (file, ...rest) => {
      truncateSync(file, 100_000);
      return mapStream(file, ...rest);
    };
    await t.rejects(run(t, LINES, { mapStream: truncating }), /truncated/, how);
  }
});

test('stream: returning early fails the attempt, unless the stream is destroyed', async (t) => {
  const careless: MapStreamFunction[] = [
    () => {},
    (_file, stream) => void stream.pipe(new PassThrough()).resume(),
    async (_file, stream) => void (await once(stream, 'data')),
    async (_file, stream) => {
      for await (const _ of stream.pipe(new PassThrough())) break;
    },
  ];
  for (const mapStream of careless) {
    await t.rejects(run(t, LINES, { mapStream }), /returned before the end of its stream/);
  }
  const returnsParser: MapStreamFunction = (_file, stream) => stream.on('data', () => {});
  await t.rejects(run(t, LINES, { mapStream: returnsParser }), /await its end/);
  const deliberate: MapStreamFunction[] = [
    (_file, stream) => {
      stream.destroy();
      return [['a', 'b']];
    },
    async function* (_file, stream) {
      for await (const _ of stream) break;
      yield ['a', 'b'] as const;
    },
  ];
  for (const mapStream of deliberate) t.same((await run(t, LINES, { mapStream })).lines, ['a b']);
});

test('stream: reading is progress, and the engine reads only a little ahead', async (t) => {
  const progress = new ProgressWriter(makeProgressBuffer());
  let received = 0;
  const mapStream: MapStreamFunction = async (_file, stream) => {
    for await (const chunk of stream) {
      received += chunk.length;
      for (let turn = 0; turn < 10; turn++) await new Promise(setImmediate);
      t.ok(progress.bytes >= received && progress.bytes <= received + (1 << 17));
    }
  };
  await run(t, LINES, { mapStream }, { mapContext: { progress } });
  t.equal(received, LINES.length);
});

test('stream: a combiner gets the values of a large key in batches, in order', async (t) => {
  const mapStream: MapStreamFunction = (_file, stream, emit) => {
    stream.destroy();
    for (let n = 0; n < 200_001; n++) emit('k', n);
    emit('kk', 7);
  };
  const combine = (_key: string, values: readonly unknown[]) => `${values[0]}+${values.length}`;
  const reduce = (_key: string, values: readonly unknown[]) => values.join();
  const { lines } = await run(t, '', { mapStream, combine, reduce }, { job: { reduces: 1 } });
  t.same(lines, ['k 0+100000,100000+100000,200000+1', 'kk 7+1']);
});
