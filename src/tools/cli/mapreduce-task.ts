/** `conclave mapreduce --task`: runs one task of a planned job. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { totalSkipped } from '../../../machines/mapreduce/job-spec.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import { PlannedJob } from '../../services/mapreduce/external/planned-job.js';
import { hostOf, runPlannedTask } from '../../services/mapreduce/external/planned-task.js';
import { applyEnvironment } from '../../services/mapreduce/external/task-environment.js';
import {
  VISIBILITY_TIMEOUT_MS,
  waitUntilVisible,
} from '../../services/mapreduce/external/visibility-wait.js';
import { outputName } from '../../services/mapreduce/output-directory.js';
import type { ExitCode } from './command.js';
import { MAPREDUCE_OPTIONS, type MapReduceInvocation } from './commands/mapreduce.js';
import { describeFailure } from './failures.js';
import { warnOfSkipped } from './mapreduce-skipped.js';
import { longFlag } from './options.js';
import { formatBytes, formatDuration } from './quantities.js';

/** The variables in which Slurm, Kubernetes and AWS Batch pass the index of an array task. */
const NUMBERS = ['SLURM_ARRAY_TASK_ID', 'JOB_COMPLETION_INDEX', 'AWS_BATCH_JOB_ARRAY_INDEX'];
/** The plan determines all other options. */
const TASK_OPTIONS = ['task', 'number', 'job', 'out'];

/**
 * Runs the task. Errors include this machine's name, because the user reads the logs of many
 * machines.
 */
export async function runMapReduceTask(invocation: MapReduceInvocation): Promise<ExitCode> {
  try {
    return await runTask(invocation);
  } catch (cause) {
    const code = cause instanceof ConclaveError ? cause.code : 'JOB_FAILED';
    if (code === 'USAGE') throw cause;
    const message = `node ${hostOf()}: ${describeFailure(cause).message}`;
    // An interrupted command prints the signal's reason as its last line.
    if (invocation.signal.aborted) invocation.signal.reason.message = message;
    throw new ConclaveError(code, message, { cause });
  }
}

async function runTask(invocation: MapReduceInvocation): Promise<ExitCode> {
  const { operands, values, output, signal } = invocation;
  const kind = values.task ?? 'map';
  if (operands.length > 0) {
    const message = '--task runs the job that is planned in --out, and takes no app or input';
    throw new ConclaveError('USAGE', `${message}: ${operands[0]}`);
  }
  noteIgnoredOptions(invocation);
  const index = values.number ?? numberOfArray();
  const name = `${kind} task ${index}`;
  const nothing = (why: string): ExitCode => {
    output.report({ task: kind, number: index, result: null });
    output.narrate(`nothing to do: ${why}`);
    return 0;
  };
  const job = await plannedJob(invocation);
  if (job === undefined) return nothing(`the job has finished in ${values.out}`);
  applyEnvironment(job.plan);
  const result = await runPlannedTask(job, {
    kind,
    index,
    signal,
    onRetry: (message) => output.note(`${name}: ${message}`),
    onCommit: ({ skippedRecordsCount: count, skippedRecords: examples }) => {
      warnOfSkipped(output, 'the job', { count, examples });
    },
    onSlow: (message) => {
      const line = `${name} on ${hostOf()} is slow: ${message}`;
      output.warn(line);
      try {
        job.leaveNote(line);
      } catch {
        // The warning is in the task's own log already, so the task can continue.
      }
    },
  });
  if (result === undefined) return nothing(`${name} is already done`);
  const skipped = totalSkipped(result.skipped, [result.counters]);
  output.report({ task: kind, number: index, result: { ...result, skipped: skipped.examples } });
  warnOfSkipped(output, name, skipped);
  const { bytesIn, bytesOut, cpuMicros } = result.counters;
  const sizes = `${formatBytes(bytesIn)} read, ${formatBytes(bytesOut)} written`;
  output.narrate(`${name}: ${sizes}, ${formatDuration(cpuMicros / 1000)} of CPU time`);
  return 0;
}

function noteIgnoredOptions({ given, output }: MapReduceInvocation): void {
  for (const [name, { flags }] of Object.entries(MAPREDUCE_OPTIONS)) {
    if (!given.has(name) || TASK_OPTIONS.includes(name)) continue;
    output.note(
      `${longFlag(flags.join(' '))} is ignored, because a task uses the options of its plan`,
    );
  }
}

function numberOfArray(): number {
  for (const name of NUMBERS) {
    const text = process.env[name];
    if (text !== undefined && /^\d+$/.test(text)) return Number(text);
  }
  const names = NUMBERS.join(', ');
  throw new ConclaveError('USAGE', `--task needs --number, because none of ${names} is set`);
}

/**
 * Finds the plan, or returns undefined if the job has finished. On a network file system the plan
 * may become visible late. Until then, old output that `--force` will replace looks like this job's
 * output. A task with `--job` therefore waits for the plan even if output exists.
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
  throw new ConclaveError('INPUT', `found no planned job in ${resolve(out)}`);
}
