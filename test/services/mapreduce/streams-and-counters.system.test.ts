/** Streams, iterators, counters and growing timeouts, in whole jobs and in filters. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { t as file, type Test } from 'tap';
import { type JobControl, type MapReduceOptions, mapReduce } from '../../../src/entry/lazy.js';
import { planElsewhere } from '../../../src/services/mapreduce/external/plan-elsewhere.js';
import { PlannedJob } from '../../../src/services/mapreduce/external/planned-job.js';
import { runPlannedTask } from '../../../src/services/mapreduce/external/planned-task.js';
import { repeatTest, test } from '../../repeats.js';
import { conclave } from '../../tools/cli/child.js';
import {
  BOOKS,
  outputOf,
  STREAMED_COUNTERS,
  STREAMED_OUTPUT,
  STREAMED_WORDS,
  workshop,
} from '../../tools/cli/workshop.js';
import { until } from '../../until.js';

file.setTimeout(0);

function jobOf(t: Test, app: string, files: Readonly<Record<string, string>> = BOOKS) {
  const cwd = workshop(t, { ...files, 'app.mjs': app });
  const options: MapReduceOptions = {
    app: join(cwd, 'app.mjs'),
    inputs: [join(cwd, 'in')],
    out: join(cwd, 'out'),
    env: { FOLDER: cwd },
    reduces: 1,
    workers: 1,
    taskTimeoutMs: 1_000_000,
  };
  return { cwd, options, output: () => outputOf(join(cwd, 'out')) };
}

test('a stream is decoded like a whole file, and a truncated gzip file fails', async (t) => {
  const app = `import { PassThrough } from 'node:stream';
    export async function mapStream(file, stream, emit) {
      const parts = await stream.pipe(new PassThrough()).toArray().catch(() => []);
      emit('text', Buffer.concat(parts).toString());
    }
    export const reduceIterator = (key, values) => values;`;
  const { cwd, options, output } = jobOf(t, app, {});
  const utf16 = Buffer.from('\ufeffZoë', 'utf16le');
  const forms = [utf16, Buffer.from(utf16).swap16(), gzipSync(utf16), Buffer.from('\ufeffZoë')];
  forms.push(Buffer.from('Zoë', 'latin1'));
  for (const [at, bytes] of forms.entries()) writeFileSync(join(cwd, `in/${at}`), bytes);
  await mapReduce({ ...options, encoding: 'windows-1252' });
  t.same(output(), Array(forms.length).fill('text Zoë'));
  writeFileSync(join(cwd, 'in/0'), gzipSync('row\n'.repeat(100_000)).subarray(0, -9));
  await t.rejects(mapReduce({ ...options, force: true }), { code: 'INPUT', message: /in.0: / });
  await t.rejects(mapReduce({ ...options, skipBadRecords: true }), {
    code: 'USAGE',
    message: /count bad records in mapStream/,
  });
});

test('lost map output counts once, even if reduceIterator catches the read error', async (t) => {
  const app = `import { existsSync, readdirSync, truncateSync, writeFileSync } from 'node:fs';
    const OUT = process.env.FOLDER + '/out/';
    export function map(file, text, emit, { count }) {
      count('maps');
      for (let n = 0; n < 50_000; n++) emit('k', n);
    }
    export function reduceIterator(key, values, { count }) {
      count('reduces');
      if (!existsSync(OUT + '../cut')) {
        writeFileSync(OUT + '../cut', '');
        const files = readdirSync(OUT, { recursive: true });
        truncateSync(OUT + files.find((it) => it.endsWith('m1.1.out')));
      }
      try {
        for (const value of values) count('values');
      } catch {}
      return 'done';
    }`;
  const { map, reduce, counters } = await mapReduce(jobOf(t, app).options);
  t.same([map.attempts, reduce.attempts], [3, 2]);
  t.same(counters, { maps: 2, reduces: 1, values: 100_000 });
});

repeatTest('counters survive a failover of the replicated coordinator', async (t) => {
  const app = `import { existsSync, writeFileSync } from 'node:fs';
    export const map = (file, text, emit, { count }) => (count('maps'), [['k', file]]);
    export async function reduce(key, values, { count }) {
      count('values', values.length);
      writeFileSync(process.env.FOLDER + '/state', 'reducing');
      while (!existsSync(process.env.FOLDER + '/go')) await new Promise((go) => setTimeout(go, 20));
      return 1;
    }`;
  const { cwd, options } = jobOf(t, app, { ...BOOKS, state: '' });
  const onStart = async ({ killCoordinator, killWorker }: JobControl) => {
    await until(() => readFileSync(join(cwd, 'state'), 'utf8') === 'reducing');
    await killCoordinator();
    await killWorker('mr-worker-1');
    writeFileSync(join(cwd, 'go'), '');
  };
  const { counters, reduce } = await mapReduce({
    ...options,
    replicatedCoordinator: true,
    onStart,
  });
  t.equal(reduce.attempts, 2);
  t.same(counters, { maps: 2, values: 2 });
});

test('the command prints counters as text, and warns of a misspelled export', async (t) => {
  const app = `export const splitable = true, reduce = String;
    export function map(file, text, emit, { count }) {
      for (const name of ['__proto__', 'constructor', '\\x1b[2J\\n']) count(name, 1000);
    }`;
  const { cwd } = jobOf(t, app);
  const job = 'mapreduce ./app.mjs in --reduces 1 --workers 1 --force'.split(' ');
  const { stdout, stderr } = await conclave(job, { cwd });
  t.match(stdout, /^total {2}counter\n2,000 {2}\S+\[2J\S+\n2,000 {2}__proto__\n2,000 {2}constr/m);
  t.notMatch(stdout, '\x1b');
  t.match(stderr, "'splitable' is ignored; did you mean 'splittable'?");
  const { counters } = JSON.parse((await conclave([...job, '--json'], { cwd })).stdout);
  t.same(Object.keys(counters), ['\x1b[2J\n', '__proto__', 'constructor']);
});

test('a planned job stores the counters of each task once', async (t) => {
  const { options, output } = jobOf(t, STREAMED_WORDS);
  const job = await planElsewhere(options, true);
  const { signal } = new AbortController();
  const run = (kind: 'map' | 'reduce', index: number) =>
    runPlannedTask(job, { kind, index, signal, onRetry() {}, onSlow() {} });
  await Promise.all([run('map', 0), run('map', 0), run('map', 1)]);
  await run('reduce', 0);
  const counters = PlannedJob.takeReport(job.out, job.plan.request)?.report.counters;
  t.same(Object.entries(counters ?? {}), STREAMED_COUNTERS);
  t.same(output(), STREAMED_OUTPUT);
});

test('the filters run streams and iterators, and say what they cannot do', async (t) => {
  const { cwd } = jobOf(t, `${STREAMED_WORDS}\nexport const partition = () => 0;`);
  const filter = (which: string, stdin: string, env = {}) =>
    conclave(['mapreduce', which, './app.mjs'], { cwd, stdin, env });
  const [mapped, reduced, split] = await Promise.all([
    filter('map', 'b a\nb\n'),
    filter('reduce', 'a\t1\nb\t1\nb\t1\n', { mapreduce_task_id: '1' }),
    filter('map', 'a', { mapreduce_map_input_start: '9' }),
  ]);
  t.match(mapped, {
    stdout: 'a\t\\#1\nb\t\\#1\nb\t\\#1\n',
    stderr: /ignore partition.*counted "lines" 2/s,
  });
  const stderr = /all values of a key in memory.*^reporter:counter:conclave,__proto__,2$/ms;
  t.match(reduced, { code: 0, stdout: 'a 1\nb 2\n', stderr });
  t.match(split, { stdout: '', stderr: /^error: .*needs whole files/ });
});

test('a map that is busy for longer than the first stall limit finishes', async (t) => {
  const app = `export function map(file, text, emit) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000);
      emit('rows', 1);
    }
    export const reduce = (key, values) => values.length;`;
  const { options, output } = jobOf(t, app, { 'in/rows.csv': 'id\n1\n' });
  await mapReduce({ ...options, taskTimeoutMs: 300 });
  t.same(output(), ['rows 1']);
});
