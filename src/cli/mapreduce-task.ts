/** `conclave mapreduce --task`: runs one task of a job that is planned for others to run. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { ConclaveError } from '../errors.js';
import { outputName } from '../mapreduce/output-directory.js';
import { PlannedJob } from '../mapreduce/planned-job.js';
import { hostOf, runPlannedTask } from '../mapreduce/planned-task.js';
import { VISIBILITY_TIMEOUT_MS, waitUntilVisible } from '../mapreduce/visibility-wait.js';
import type { ExitCode } from './command.js';
import type { MapReduceInvocation } from './commands/mapreduce.js';
import { describeFailure } from './failures.js';
import { formatBytes, formatDuration } from './quantities.js';

/** Where Slurm, Kubernetes and AWS Batch put the number of a task of an array. */
const NUMBERS = ['SLURM_ARRAY_TASK_ID', 'JOB_COMPLETION_INDEX', 'AWS_BATCH_JOB_ARRAY_INDEX'];

/** Whatever fails names this machine: who reads it has the logs of many. */
export async function runMapReduceTask(invocation: MapReduceInvocation): Promise<ExitCode> {
  try {
    return await runTask(invocation);
  } catch (cause) {
    const code = cause instanceof ConclaveError ? cause.code : 'JOB_FAILED';
    if (code === 'USAGE') throw cause;
    const message = `node ${hostOf()}: ${describeFailure(cause).message}`;
    // The last line of a command that was stopped is the signal's reason.
    if (invocation.signal.aborted) invocation.signal.reason.message = message;
    throw new ConclaveError(code, message, { cause });
  }
}

async function runTask(invocation: MapReduceInvocation): Promise<ExitCode> {
  const { operands, values, output, signal } = invocation;
  const kind = values.task ?? 'map';
  if (operands.length > 0) {
    const message = '--task runs what is planned in --out, and takes no app or input';
    throw new ConclaveError('USAGE', `${message}: ${operands[0]}`);
  }
  const index = values.number ?? numberOfArray();
  const name = `${kind} task ${index}`;
  const nothing = (why: string): ExitCode => {
    output.report({ task: kind, number: index, result: null });
    output.narrate(`nothing to do: ${why}`);
    return 0;
  };
  const job = await plannedJob(invocation);
  if (job === undefined) return nothing(`the output stands in ${values.out}`);
  const result = await runPlannedTask(job, {
    kind,
    index,
    signal,
    onRetry: (message) => output.note(`${name}: ${message}`),
    onSlow: (message) => {
      const line = `${name} on ${hostOf()} takes long: ${message}`;
      output.warn(line);
      try {
        job.leaveNote(line);
      } catch {
        // It is in the log of the task, which must not fail for a note.
      }
    },
  });
  if (result === undefined) return nothing(`${name} has its result`);
  output.report({ task: kind, number: index, result });
  const { bytesIn, bytesOut, cpuMicros } = result.counters;
  const sizes = `${formatBytes(bytesIn)} read, ${formatBytes(bytesOut)} written`;
  output.narrate(`${name}: ${sizes}, ${formatDuration(cpuMicros / 1000)} of processor time`);
  return 0;
}

function numberOfArray(): number {
  for (const name of NUMBERS) {
    const text = process.env[name];
    if (text !== undefined && /^\d+$/.test(text)) return Number(text);
  }
  const names = NUMBERS.join(', ');
  throw new ConclaveError('USAGE', `which task? Give --number; no array has set one of ${names}`);
}

/**
 * Undefined: the job is over. An array was submitted after the plan, which may be seen late; until
 * then the output that a job with `--force` replaces looks like its own. So a job that is named is
 * waited for in any case.
 */
async function plannedJob({
  values,
  signal,
}: MapReduceInvocation): Promise<PlannedJob | undefined> {
  const { out, job: id, number } = values;
  const hasOutput = () => existsSync(join(out, outputName(0)));
  const visibilityTimeoutMs = id === undefined && number !== undefined ? 0 : VISIBILITY_TIMEOUT_MS;
  const look = () => PlannedJob.find(out, id) ?? (id === undefined && hasOutput());
  const seen = await waitUntilVisible(look, { signal, visibilityTimeoutMs });
  if (seen instanceof PlannedJob) return seen;
  if (hasOutput()) return undefined;
  throw new ConclaveError('INPUT', `no planned job is to be seen in ${resolve(out)}`);
}
