/** How the command handles an earlier job, using a fake Slurm that records its calls. */
import { appendFileSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Test, test } from 'tap';
import {
  hashSources,
  planElsewhere,
} from '../../../src/services/mapreduce/external/plan-elsewhere.js';
import { runPlannedTask } from '../../../src/services/mapreduce/external/planned-task.js';
import type { ScheduledJobOptions } from '../../../src/services/mapreduce/external/scheduled-job.js';
import { cancel, statesOf, submit } from '../../../src/services/mapreduce/external/slurm.js';
import { runOnSlurm } from '../../../src/services/mapreduce/external/slurm-job.js';

const inShell = { skip: !existsSync('/bin/sh') && 'needs /bin/sh for the commands of Slurm' };
const { signal } = new AbortController();
const REFUSED = { code: 'REFUSED' };

/** Takes maps, as job 7 of another cluster, and refuses reduces. */
const COMMAND = `#!/bin/sh
echo "\${0##*/} $*" >> "\${0%/*}/asked"
case $* in *conclave-reduce*) exit 1 ;; *conclave-map*) echo '7;far' ;; esac`;

/** A job of two maps and a reduce, of which so many have run. */
async function begun(t: Test, count: number) {
  const folder = t.testdir({ in: { a: 'a', b: 'b' } });
  for (const name of ['sbatch', 'squeue', 'scancel']) {
    writeFileSync(join(folder, name), COMMAND, { mode: 0o755 });
  }
  const { PATH } = process.env;
  process.env['PATH'] = folder;
  t.teardown(() => void Object.assign(process.env, { PATH }));
  const options = { app: 'wc', inputs: [join(folder, 'in')], out: join(folder, 'out'), reduces: 1 };
  const job = await planElsewhere(options, true);
  for (const [i, kind] of (['map', 'map', 'reduce'] as const).slice(0, count).entries()) {
    await runPlannedTask(job, { kind, index: i % 2, signal, onRetry() {}, onSlow() {} });
  }
  const run = (more: Partial<ScheduledJobOptions> = {}) => {
    return runOnSlurm({ ...options, onOptions: [], resume: false, signal, ...more });
  };
  const change = () => appendFileSync(join(folder, 'in', 'a'), ' more');
  return { job, run, change, asked: () => readFileSync(join(folder, 'asked'), 'utf8') };
}

test('slurm job: finished maps are reused only for the same job', inShell, async (t) => {
  const { job, run, change, asked } = await begun(t, 1);
  const kept = { ...REFUSED, message: /--resume continues with 1 of 2 maps done/ };
  await t.rejects(run(), kept);
  await t.rejects(run({ resume: true, workers: 3, onOptions: ['--mem=1G'] }), kept);
  t.match(asked(), /conclave-map --array=1%3 .* --mem=1G$/m);
  await t.rejects(run({ resume: true, reduces: 2 }), { message: /the command differs/ });
  change();
  await t.rejects(run({ resume: true }), { message: /has changed/ });
  t.same([...job.done('map')], [0]);
  await t.rejects(run(), REFUSED);
  t.match(asked(), 'conclave-map --array=0-1 ');
  t.notOk(existsSync(job.directory));
});

test('slurm job: a changed module or import, or an added file counts as different input', async (t) => {
  const folder = t.testdir({ in: { a: 'a' }, 'app.mjs': "import './b.mjs'", 'b.mjs': '' });
  const options = { app: join(folder, 'app.mjs'), inputs: [join(folder, 'in')] };
  for (const name of ['app.mjs', 'b.mjs', 'in/b']) {
    const before = await hashSources(options);
    appendFileSync(join(folder, name), ';');
    t.not(await hashSources(options), before);
  }
  t.equal(await hashSources({ ...options, inputs: ['/dev/stdin'] }), undefined);
});

test('slurm job: the report of a job that finished while detached', inShell, async (t) => {
  await t.test('is returned', async (t) => {
    const { job, run } = await begun(t, 3);
    t.match(await run({ force: true }), { jobId: job.plan.spec.jobId });
  });
  await t.test('is not reused for different input', async (t) => {
    const { run, change } = await begun(t, 3);
    change();
    await t.rejects(run({ force: true }), REFUSED);
  });
  await t.test('is not reused if the output is missing', async (t) => {
    const { job, run } = await begun(t, 3);
    rmSync(join(job.out, 'mr-out-0'));
    await t.rejects(run(), REFUSED);
  });
});

test('slurm job: one on another cluster is watched and cancelled there', inShell, async (t) => {
  const { run, asked } = await begun(t, 0);
  await t.rejects(run(), REFUSED);
  await statesOf('7;far');
  t.match(asked(), /afterok:7 .*\nscancel 7 --clusters=far\nsqueue .*--jobs=7 --clusters=far /);
});

/** Replaces one of the commands that `begun` has installed. */
function install(command: string, script: string): void {
  writeFileSync(join(process.env['PATH'] as string, command), `#!/bin/sh\n${script}\n`);
}

test('slurm job: text that a site prints around the output is ignored', inShell, async (t) => {
  const { job } = await begun(t, 0);
  const submitted = (stdout: string) => {
    install('sbatch', `printf '%b' '${stdout}'`);
    return submit(job, 'map', { more: [], processes: undefined });
  };
  t.equal(await submitted('--> Verifying host (login1)...OK\\n7\\n'), '7');
  t.equal(await submitted('Welcome; 2 notices\\n\\n7;far\\r\\n120 hours left\\n'), '7;far');
  t.equal(await submitted('\\033[1mNotice\\n\\033[0m7\\n'), '7');
  t.equal(await submitted('Submitted batch job 7 on cluster far\\n'), '7;far');
  await t.rejects(submitted('Closed today\\n'), { ...REFUSED, message: /no job id.*Closed today/ });
  install('squeue', "echo '| Maintenance | Monday |'; echo '0|RUNNING|None|n1'");
  t.match(await statesOf('7'), { length: 1, 0: { element: 0, isOver: false } });
});

test("slurm job: the user's profile cannot hide the job or block a command", inShell, async (t) => {
  const { job, asked } = await begun(t, 0);
  const names = ['SQUEUE_PARTITION', 'SQUEUE_NAMES', 'SCANCEL_STATE', 'SBATCH_WAIT', 'SBATCH_QOS'];
  for (const name of names) process.env[name] = name;
  t.teardown(() => {
    for (const name of names) delete process.env[name];
  });
  const script = `echo ${names.map((name) => `$${name}`).join(' ')} >> "\${0%/*}/asked"; echo 7`;
  for (const command of ['sbatch', 'squeue', 'scancel']) install(command, script);
  await submit(job, 'map', { more: [], processes: undefined });
  await statesOf('7');
  await cancel(['7']);
  t.equal(asked(), 'SBATCH_QOS\n'.repeat(3));
});
