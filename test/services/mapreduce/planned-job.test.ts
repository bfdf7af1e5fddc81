import { existsSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os, { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Test, test } from 'tap';
import { planElsewhere } from '../../../src/services/mapreduce/external/plan-elsewhere.js';
import {
  PlannedJob,
  type TaskResult,
} from '../../../src/services/mapreduce/external/planned-job.js';
import { commit } from '../../../src/services/mapreduce/external/planned-output.js';
import { runPlannedTask } from '../../../src/services/mapreduce/external/planned-task.js';
import { planJob } from '../../../src/services/mapreduce/job/job-plan.js';

async function planned(t: Test): Promise<{ folder: string; job: PlannedJob }> {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-planned-'));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  writeFileSync(join(folder, 'in.txt'), 'a b');
  const options = { app: 'wc', inputs: [join(folder, 'in.txt')], out: join(folder, 'out') };
  return { folder, job: await planElsewhere({ ...options, reduces: 1 }, true) };
}

const AT_ONCE = { signal: new AbortController().signal, visibilityTimeoutMs: 0 };
const COUNTERS = { bytesIn: 3, recordsIn: 1, pairsOut: 2, bytesOut: 4, spills: 0, cpuMicros: 5 };

function finish(job: PlannedJob, kind: 'map' | 'reduce', text: string): boolean {
  const attempt = job.makeAttempt(kind, 0);
  writeFileSync(join(attempt, 'file'), text);
  const sections: TaskResult['sections'] = [[text.length, 1, 0]];
  const about = { attempt: 'm0.1', attempts: 1, retries: 0, skipped: [], host: text };
  return job.publish(kind, 0, attempt, { ...about, file: 'file', sections, counters: COUNTERS });
}

test('planned job: a machine with very many cores needs no --workers', async (t) => {
  const { folder } = await planned(t);
  const { restore } = t.capture(os, 'availableParallelism', () => 256);
  syncBuiltinESMExports();
  t.teardown(() => {
    restore();
    syncBuiltinESMExports();
  });
  const plan = await planJob({ app: 'wc', inputs: [join(folder, 'in.txt')], out: folder });
  plan.output.close();
  t.equal(plan.workersCount, 64);
});

test('planned job: if two processes finish the same task, only one result is kept', async (t) => {
  const { job } = await planned(t);
  t.ok(finish(job, 'map', 'first'));
  t.notOk(finish(job, 'map', 'second'));
  t.match(job.resultOf('map', 0), { host: 'first' });
  t.same([...job.done('map')], [0]);
  t.same([...job.done('reduce')], []);
});

test('planned job: a reduce reports missing map output and its path', async (t) => {
  const { job } = await planned(t);
  const options = { kind: 'reduce', index: 0, onRetry() {}, onSlow() {}, ...AT_ONCE } as const;
  const message = /^reduce task 0 cannot find the result of map task 0 in /;
  await t.rejects(runPlannedTask(job, options), { code: 'INPUT', message });
  await t.rejects(runPlannedTask(job, { ...options, index: 1 }), { code: 'USAGE' });
});

test('planned job: a commit that was cut short is finished, and leaves the report', async (t) => {
  const { folder, job } = await planned(t);
  finish(job, 'map', 'm');
  await t.rejects(commit(job, AT_ONCE), { message: /result of reduce task 0 is missing/ });
  finish(job, 'reduce', 'a 1\n');
  const out = join(folder, 'out');
  // Another process was killed after it had renamed the file.
  const { path = '' } = job.filesOf('reduce', 0, job.resultOf('reduce', 0) as TaskResult)[0] ?? {};
  renameSync(path, join(out, 'mr-out-0'));
  t.match(await commit(job, AT_ONCE), { app: 'wc', workers: 2, reduce: { tasks: 1, bytesOut: 4 } });
  t.equal(await commit(job, AT_ONCE), undefined, 'once');
  t.ok(job.isOver);
  t.equal(PlannedJob.takeReport(out, 'another request'), undefined);
  t.match(PlannedJob.takeReport(out, job.plan.request)?.report, { files: [join(out, 'mr-out-0')] });
  t.same(readdirSync(out), ['mr-out-0']);
  t.notOk(existsSync(job.directory));
});
