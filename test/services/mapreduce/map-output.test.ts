/** A map's output stays correct when a spill fails, and its final merge reports progress. */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { type Test, test } from 'tap';
import type { JobSpec } from '../../../machines/mapreduce/job-spec.js';
import type { App, MapFunction } from '../../../src/services/mapreduce/app.js';
import {
  makeProgressBuffer,
  ProgressReader,
  ProgressWriter,
} from '../../../src/services/mapreduce/attempt/attempt-progress.js';
import { runEngine, scratchDirectory, writeInputs } from './engine.js';

const KEYS = Array.from({ length: 400 }, (_, i) => `k${i}`);
const SPILL_ERROR = { message: /^cannot write .*scratch/ };

const mapLines: MapFunction = (_file, text, emit) => {
  for (const line of text.trim().split('\n')) emit(line, 1);
};

/** A job whose only map task spills several times. A file at the path `scratch` fails a spill. */
function spillingJob(t: Test, changes: Partial<JobSpec> = {}) {
  const directory = scratchDirectory(t);
  const inputs = writeInputs(directory, [KEYS.join('\n')]);
  const scratch = join(directory, 'scratch');
  const buffer = makeProgressBuffer();
  const mapContext = { scratch, progress: new ProgressWriter(buffer) };
  const job = { memoryBytes: 8192, reduces: 1, ...changes };
  const run = (exports: Partial<App>) => {
    const traits = { name: 'app', granularity: 'lines', output: 'pairs' } as const;
    const app: App = { ...traits, map: mapLines, reduce: (_key, values) => values, ...exports };
    return runEngine({ app, inputs, directory, job, mapContext });
  };
  return { run, scratch, progress: new ProgressReader(buffer) };
}

test('map output: a failed spill fails the attempt, even if map catches the error', async (t) => {
  for (const exports of [{}, { combine: 'sum' } as const]) {
    const { run, scratch } = spillingJob(t);
    writeFileSync(scratch, '');
    const map: MapFunction = (_file, _text, emit, { offset }) => {
      for (const key of offset === 0 ? KEYS : []) {
        try {
          emit(key, 1);
        } catch {
          rmSync(scratch, { force: true });
        }
      }
    };
    await t.rejects(run({ ...exports, map }), SPILL_ERROR);
  }
});

test('map output: a failed spill does not count against the current record', async (t) => {
  const { run, scratch, progress } = spillingJob(t, { skipBadRecords: true });
  writeFileSync(scratch, '');
  await t.rejects(run({}), SPILL_ERROR);
  t.equal(progress.position.record, undefined);
});

test('map output: an exception after a spill counts against the current record', async (t) => {
  const { run, progress } = spillingJob(t, { skipBadRecords: true });
  const map: MapFunction = (_file, _text, emit) => {
    for (const key of ['a', 'b']) emit(key, key.repeat(3 << 20));
    throw new Error('bad record');
  };
  await t.rejects(run({ map }), { message: 'bad record' });
  t.same(progress.position.record, { input: 0, offset: 0 });
});

test('map output: merging and combining restart the task timeout', async (t) => {
  const merging = spillingJob(t);
  let mapped = 0;
  const map: MapFunction = (...args) => {
    void mapLines(...args);
    mapped = merging.progress.read().pairs;
  };
  const { spills } = await merging.run({ map });
  t.ok(merging.progress.read().pairs > mapped + spills, 'at least once for each spill');
  const combining = spillingJob(t);
  const { lines } = await combining.run({ combine: () => `${combining.progress.read().pairs}` });
  t.equal(new Set(lines.map((line) => line.split(' ')[1])).size, KEYS.length, 'for each key');
});

test('map output: sums of any size keep their sign', async (t) => {
  const counts = [0, 1, 21, 22, 2 ** 31, 2 ** 51 + 1].flatMap((count) => [count, -count - 1]);
  const map: MapFunction = (_file, _text, emit) => {
    for (const count of [...counts, ...counts, ...counts]) emit(count, count);
  };
  const { lines } = await spillingJob(t).run({ map, combine: 'sum', granularity: 'files' });
  t.same(lines, counts.map((count) => `${count} ${3 * count}`).sort());
});

test('map output: a sum adds integers and strings that spell one, and nothing else', async (t) => {
  const sumOf = (value: unknown, changes: Partial<JobSpec>) => {
    const map: MapFunction = (_file, _text, emit, { offset }) => {
      if (offset === 0) emit('k', value as string);
    };
    return spillingJob(t, changes).run({ map, combine: 'sum' });
  };
  for (const changes of [{}, { skipBadRecords: true }]) {
    for (const value of [-70, -70n, '-70', ' -070\r', '-70.00', '-7e1', '-.7E+2', '-700e-1']) {
      t.same((await sumOf(value, changes)).lines, ['k -70'], inspect(value));
    }
  }
  const blanks = ['', ' ', '\r', '\u00a0', null, undefined];
  const objects = [[], [7], new Date(7), Buffer.from('7'), Object(7)];
  const others = [true, false, Symbol('7'), 1.5, '1.5', '7 kg', Number.NaN, 'Infinity', 2 ** 52];
  const texts = ['0x10', '0b1', '0o7', '1e-400', '1.00000000000000001', '10000000000000001e-16'];
  for (const value of [...blanks, ...objects, ...others, ...texts]) {
    await t.rejects(sumOf(value, {}), { message: /"k".* must be an integer/ }, inspect(value));
  }
});

test('map output: a record whose value cannot be added is skipped', async (t) => {
  const map: MapFunction = (_file, line, emit) => emit('k', line === 'k7\n' ? '' : '1');
  const { lines } = await spillingJob(t, { skipBadRecords: true }).run({ map, combine: 'sum' });
  t.same(lines, [`k ${KEYS.length - 1}`]);
});
