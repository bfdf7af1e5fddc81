/** How this release treats the MapReduce jobs of the previous release. */
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import type { planElsewhere } from '../../src/services/mapreduce/external/plan-elsewhere.js';
import { runScheduledJob } from '../../src/services/mapreduce/external/scheduled-job.js';
import { jobsIn } from '../../src/services/mapreduce/output-directory.js';
import { conclave } from '../tools/cli/child.js';
import { BOOKS, outputOf, workshop } from '../tools/cli/workshop.js';
import { importPrevious, PREVIOUS, previousRelease, skip } from './previous-release.js';

file.setTimeout(0);

const COUNTS = ['and 1', 'cat 1', 'dog 1', 'end 1', 'the 3'];
const APP = `import { existsSync, writeFileSync } from 'node:fs';
export const map = (file, text) => text.match(/\\w+/g).map((word) => [word, 1]);
export async function reduce(word, counts) {
  writeFileSync('reducing', '');
  while (!existsSync('go')) await new Promise((resolve) => setTimeout(resolve, 20));
  return counts.length;
}`;

test('upgrade: a job that was killed before the upgrade is redone', { skip }, async (t) => {
  const cwd = workshop(t, { ...BOOKS, 'app.mjs': APP });
  const entry = previousRelease('src/cli/main.js');
  const job = ['mapreduce', './app.mjs', 'in', '--reduces', '1'];
  const killWhen = { exists: join(cwd, 'reducing'), signal: 'SIGKILL' } as const;
  t.match(await conclave(job, { cwd, entry, killWhen }), { signal: 'SIGKILL' });
  writeFileSync(join(cwd, 'go'), '');
  t.match(await conclave(job, { cwd }), { code: 0 });
  t.same(readdirSync(join(cwd, 'mr-out')), ['mr-out-0']);
  t.same(outputOf(join(cwd, 'mr-out')), COUNTS);
});

test('upgrade: a task refuses an old plan, and both of its remedies work', {
  skip,
}, async (t) => {
  const entry = previousRelease('src/cli/main.js');
  const job = ['mapreduce', 'wc', 'in', '--reduces', '1'];
  const task = (kind: string, number: string) => ['mapreduce', '--task', kind, '--number', number];
  for (const remedy of ['finish', 'remove']) {
    const cwd = workshop(t, BOOKS);
    for (const words of [[...job, '--on', 'elsewhere'], task('map', '0'), task('map', '1')]) {
      t.match(await conclave(words, { cwd, entry }), { code: 0 });
    }
    const stderr = new RegExp(
      `planned by Conclave ${PREVIOUS.version}.*finish it with that version, or remove`,
    );
    t.match(await conclave(task('reduce', '0'), { cwd }), { code: 1, stderr });
    if (remedy === 'finish') await conclave(task('reduce', '0'), { cwd, entry });
    else {
      rmSync(jobsIn(join(cwd, 'mr-out'))[0] as string, { recursive: true });
      await conclave(job, { cwd });
    }
    t.same(outputOf(join(cwd, 'mr-out')), COUNTS);
  }
});

test('upgrade: --resume refuses an old failed job, and keeps its maps', { skip }, async (t) => {
  const cwd = workshop(t, BOOKS);
  const options = { app: 'wc', inputs: [join(cwd, 'in')], out: join(cwd, 'mr-out') };
  const old = await importPrevious<{ planElsewhere: typeof planElsewhere }>(
    'src/services/mapreduce/external/plan-elsewhere.js',
  );
  const job = await old.planElsewhere(options, true);
  const entry = previousRelease('src/cli/main.js');
  await conclave(['mapreduce', '--task', 'map', '--number', '0'], { cwd, entry });
  job.arrays = {};
  job.fail();
  const { signal } = new AbortController();
  const resumed = runScheduledJob({ ...options, onOptions: [], resume: true, signal }, () => {
    throw new Error('the job was submitted');
  });
  await t.rejects(resumed, { code: 'USAGE', message: /Conclave has changed; remove --resume/ });
  t.same([...job.done('map')], [0]);
});
