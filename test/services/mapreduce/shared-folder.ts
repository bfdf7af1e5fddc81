/** Runs a planned job's tasks as if on cluster nodes, with typical cluster faults. */
import { fileURLToPath } from 'node:url';
import type { Test } from 'tap';
import { conclave, type RunOptions } from '../../tools/cli/child.js';

const FAULTS = fileURLToPath(
  new URL('../../fixtures/mapreduce/shared-folder.cjs', import.meta.url),
);

/** The environment for faults of `fixtures/mapreduce/shared-folder.cts`. */
export function faulty(faults: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return { ...faults, NODE_OPTIONS: `--require ${JSON.stringify(FAULTS)}` };
}

/** Plans a job; `run` runs a task of it on the node n7, by the command that a cluster gets. */
export async function plan(t: Test, cwd: string, job: string, env: NodeJS.ProcessEnv = {}) {
  const words = ['mapreduce', ...job.split(' '), '--on', 'elsewhere', '--json'];
  const { code, stdout, stderr } = await conclave(words, { cwd, env });
  t.equal(code, 0, stderr);
  const { jobId, out } = JSON.parse(stdout) as { jobId: string; out: string };
  const run = (kind: string, number: number, options: RunOptions = {}) => {
    const task = ['mapreduce', '--task', kind, '--out', out, '--job', jobId];
    const node = { SLURMD_NODENAME: 'n7', SLURM_ARRAY_TASK_ID: String(number) };
    return conclave(task, { ...options, cwd, env: { ...env, ...node, ...options.env } });
  };
  return { run, out, stderr };
}
