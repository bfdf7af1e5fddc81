/** Planned jobs at full size: how many files they make, and how much memory a task takes. */
import { appendFileSync, readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { t as file, test } from 'tap';
import { makeCorpus } from '../../../bench/mapreduce-corpus.js';
import { notingUsage, usageIn } from '../../../bench/peers/usage.js';
import { AttemptPool } from '../../../src/services/mapreduce/attempt/attempt-pool.js';
import { makeProgressBuffer } from '../../../src/services/mapreduce/attempt/attempt-progress.js';
import { PlannedJob } from '../../../src/services/mapreduce/external/planned-job.js';
import { runPlannedTask } from '../../../src/services/mapreduce/external/planned-task.js';
import { conclave } from '../../tools/cli/child.js';
import { workshop } from '../../tools/cli/workshop.js';
import { plan } from './shared-folder.js';

file.setTimeout(0);

/** The memory that docs/reference/mapreduce.md recommends: the buffers plus 200 MiB. */
const allowedMB = (buffersMiB: number) => ((buffersMiB + 200) * 2 ** 20) / 1e6;

/** In one thread, where a process for each would take a quarter of an hour. */
async function runMaps(job: PlannedJob): Promise<void> {
  const pool = new AttemptPool();
  try {
    for (const task of job.plan.tasks) {
      const directory = job.makeAttempt('map', task.index);
      const attempt = { id: `m${task.index}.1`, attempt: 1, task, skip: [] };
      const spec = { ...job.plan.spec, directory };
      const reply = await pool.run({ ...attempt, job: spec }, makeProgressBuffer()).ended;
      if (reply.type !== 'finished') throw new Error(JSON.stringify(reply));
      job.publish('map', task.index, directory, {
        ...{ attempt: attempt.id, attempts: 1, retries: 0, skipped: [], host: 'n1' },
        file: basename(reply.files[0]?.path ?? ''),
        sections: reply.files.map(({ bytes, records, checksum }) => [bytes, records, checksum]),
        counters: reply.counters,
      });
    }
  } finally {
    await pool.close();
  }
}

test('cluster: 2,000 maps and 200 reduces create two files per task', async (t) => {
  const cwd = workshop(t, {});
  const word = (n: number) => n.toString().replace(/\d/g, (digit) => 'abcdefghij'.charAt(+digit));
  for (let line = 0; line < 2000; line++) {
    const words = Array.from({ length: 1000 }, (_, i) => word(1000 + line + i));
    appendFileSync(join(cwd, 'in/text'), `${words.join(' ')}\n`);
  }
  const { run, out } = await plan(t, cwd, 'wc in --reduces 200 --split-size 5000');
  const job = PlannedJob.find(out) as PlannedJob;
  t.equal(job.countOf('map'), 2000);
  await runMaps(job);
  const quietly = { signal: new AbortController().signal, onRetry() {}, onSlow() {} };
  for (let index = 1; index < 200; index++) {
    await runPlannedTask(job, { ...quietly, kind: 'reduce', index });
  }
  const entries = readdirSync(out, { recursive: true, withFileTypes: true });
  t.equal(entries.filter((entry) => entry.isFile()).length, 2 * 2200);
  t.match(await run('reduce', 0, { env: notingUsage(join(cwd, 'usage')) }), { code: 0 });
  const { peakMB } = usageIn(join(cwd, 'usage'));
  t.ok(peakMB < allowedMB(64), `the last reduce, which commits, has ${peakMB} MB`);
  await conclave(['mapreduce', 'wc', 'in', '--reduces', '200', '--out', 'here'], { cwd });
  const textsOf = (path: string) =>
    readdirSync(path).map((it) => readFileSync(join(path, it), 'utf8'));
  t.same(textsOf(out), textsOf(join(cwd, 'here')));
});

test('cluster: a task that sorts ten times as much stays within the same memory', async (t) => {
  const cwd = workshop(t, {});
  const [text = ''] = makeCorpus({ directory: join(cwd, 'in'), totalBytes: 50e6, files: 1 });
  for (const copies of [1, 10]) {
    const input = join(cwd, `text-${copies}`);
    for (let copy = 0; copy < copies; copy++) appendFileSync(input, readFileSync(text));
    const job = `sort text-${copies} --out out-${copies} --reduces 1 --split-size 1G --memory 16M`;
    const { run } = await plan(t, cwd, `${job} --task-timeout 3600000`);
    for (const kind of ['map', 'reduce']) {
      const usage = join(cwd, `${kind}-${copies}`);
      t.match(await run(kind, 0, { env: notingUsage(usage) }), { code: 0 });
      const { peakMB } = usageIn(usage);
      t.ok(peakMB < allowedMB(16), `${kind} of ${50 * copies} MB: ${peakMB} MB`);
    }
  }
});
