import { writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { test } from 'tap';
import { mapReduce } from '../../../src/services/mapreduce/job/job.js';
import { JobActors } from '../../../src/services/mapreduce/job/job-actors.js';
import { planJob } from '../../../src/services/mapreduce/job/job-plan.js';
import type { MapReduceOptions } from '../../../src/services/mapreduce/options.js';

/** Each reduce records its process, and waits until a second process has done so too. */
const NEEDS_TWO_WORKERS = `
  import { readdirSync, writeFileSync } from 'node:fs';
  import { setTimeout } from 'node:timers/promises';
  const pids = new URL('./pids/', import.meta.url);
  export const map = (_, text) => text.split(' ').map((word) => [word, '1']);
  export async function reduce() {
    writeFileSync(new URL(String(process.pid), pids), '');
    while (readdirSync(pids).length < 2) await setTimeout(10);
    return 'met';
  }`;
const skip = availableParallelism() < 2 && 'one core has one worker';

test('a tiny job starts with one worker, unless the caller chooses', { skip }, async (t) => {
  const folder = t.testdir({ tiny: 'a b' });
  writeFileSync(join(folder, 'large'), 'a\n'.repeat(40_000));
  const startsAll = async (input: string, more: Partial<MapReduceOptions> = {}) => {
    const paths = { inputs: [join(folder, input)], out: join(folder, 'out') };
    const plan = await planJob({ app: 'wc', ...paths, ...more });
    plan.output.close();
    return plan.firstWorkersCount === plan.workersCount;
  };
  t.notOk(await startsAll('tiny'));
  t.ok(await startsAll('large'));
  t.ok(await startsAll('tiny', { workers: 2 }));
  t.ok(await startsAll('tiny', { onStart: () => {} }));
});

test("only a tiny job runs a worker on the coordinator's thread", { skip }, async (t) => {
  const folder = t.testdir({ tiny: 'a b' });
  const countThreads = async (more: Partial<MapReduceOptions>) => {
    const paths = { inputs: [join(folder, 'tiny')], out: join(folder, 'out') };
    const options = { app: 'wc', ...paths, ...more };
    const plan = await planJob(options);
    let count = 0;
    const counted = () => count++;
    process.on('worker', counted);
    const actors = await JobActors.start({ spec: plan.spec, plan: plan.tasks }, plan, {}, options);
    process.off('worker', counted);
    await actors.close();
    plan.output.close();
    return count;
  };
  t.equal(await countThreads({}), 1);
  t.equal(await countThreads({ network: { seed: 1 } }), 1);
  t.equal(await countThreads({ workers: 1 }), 2);
});

test('a tiny job with slow tasks gets its other workers', { skip }, async (t) => {
  const folder = t.testdir({ 'app.mjs': NEEDS_TWO_WORKERS, tiny: 'a b c d', pids: {} });
  const paths = { inputs: [join(folder, 'tiny')], out: join(folder, 'out') };
  const report = await mapReduce({ app: join(folder, 'app.mjs'), ...paths });
  t.equal(report.reduce.pairsOut, 4);
});
