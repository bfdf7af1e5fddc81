/** Each call of `mapReduce()` has its own environment. */
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { type MapReduceOptions, mapReduce } from '../../../src/entry/lazy.js';
import { mapReduce as mapReduceOfSubpath } from '../../../src/services/mapreduce/index.js';
import { outputOf, workshop } from '../../tools/cli/workshop.js';

file.setTimeout(0);

/** Reads its parameter while it loads, in `map` and in `reduce`. */
const APP = `const { JOB_MIN: loaded } = process.env;
if (loaded === undefined) throw new Error('JOB_MIN is not set');
export const map = () => [[loaded, process.env.JOB_MIN]];
export const reduce = (key, [mapped]) => [mapped, process.env.JOB_MIN, process.env.JOB_ALL].join();`;

function prepare(t: Test): (out: string) => MapReduceOptions {
  const cwd = workshop(t, { 'in/a': 'text', 'app.mjs': APP });
  t.teardown(() => {
    delete process.env['JOB_MIN'];
    delete process.env['JOB_ALL'];
  });
  const job = { app: join(cwd, 'app.mjs'), inputs: [join(cwd, 'in')], reduces: 1, workers: 1 };
  return (out) => ({ ...job, out: join(cwd, out), taskTimeoutMs: 1_000_000 });
}

test('environment: jobs that run together keep the variables of their calls', async (t) => {
  const job = prepare(t);
  const own = process.env;
  process.env['JOB_ALL'] = 'all';
  const jobs = [mapReduce, mapReduceOfSubpath].map((start, at) => {
    process.env['JOB_MIN'] = String(at);
    return start(job(`out-${at}`));
  });
  const env = { JOB_MIN: '2', JOB_ALL: undefined };
  const onStart: MapReduceOptions['onStart'] = ({ killWorker, workers }) => {
    void killWorker(workers()[0] as string);
  };
  jobs.push(mapReduce({ ...job('out-2'), env, onStart }));
  env.JOB_MIN = 'changed';
  delete process.env['JOB_MIN'];
  const outputs = (await Promise.all(jobs)).flatMap(({ out }) => outputOf(out));
  t.same(outputs, ['0 0,0,all', '1 1,1,all', '2 2,2,']);
  t.equal(process.env, own);
  t.equal(process.env['JOB_MIN'], undefined);
});

test('environment: an invalid env is refused, without its values', async (t) => {
  const job = prepare(t);
  for (const env of [
    null,
    'A=secret',
    ['A'],
    new Map([['A', 'secret']]),
    { A: { secret: 1 } },
    { A: 'secret\0' },
    { 'A=secret': '' },
    { A: 'secret'.repeat(1 << 20) },
  ]) {
    const refusal = { code: 'USAGE', message: /^(?!.*secret).*\benv/ };
    await t.rejects(mapReduce({ ...job('out'), env: env as never }), refusal);
  }
});
