/**
 * Runs one task of a planned job. Any number of processes may run the same task, concurrently or
 * after a crash. Only the first result counts, and later processes do nothing. The process that
 * finishes the last reduce commits the output.
 */
import { hostname } from 'node:os';
import { basename } from 'node:path';
import {
  attemptId,
  type MapTask,
  type ReduceInput,
  type TaskKind,
} from '../../../../machines/mapreduce/job-spec.js';
import { packageVersion } from '../../../runtime/platform/package-version.js';
import { removeTree } from '../../../runtime/storage/files/held-files.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { throwIfCalledLate } from '../attempt/late-calls.js';
import type { MapReduceReport } from '../options.js';
import type { PlannedJob, TaskResult } from './planned-job.js';
import { awaitResult, commit } from './planned-output.js';
import {
  runStandaloneTask,
  type StandaloneTaskOptions,
  type TaskInput,
} from './standalone-task.js';
import type { VisibilityWait } from './visibility-wait.js';

/** A reduce warns about skew if its input is this many times the average of the others. */
const UNEVEN = 5;

export interface PlannedTaskOptions extends VisibilityWait, StandaloneTaskOptions {
  readonly kind: TaskKind;
  readonly index: number;
  /** Called with the job's report if this process commits the output. */
  readonly onCommit?: (report: MapReduceReport) => void;
}

/** Returns the task's result, or undefined if another process has produced it. */
export async function runPlannedTask(
  job: PlannedJob,
  options: PlannedTaskOptions,
): Promise<TaskResult | undefined> {
  const { kind, index } = options;
  requireTask(job, kind, index);
  const result =
    job.resultOf(kind, index) === undefined ? await makeResult(job, options) : undefined;
  if (kind === 'reduce' && job.markReduceDone(index)) {
    const report = await commit(job, options);
    if (report !== undefined) options.onCommit?.(report);
  }
  return result;
}

function requireTask(job: PlannedJob, kind: TaskKind, index: number): void {
  const version = packageVersion();
  const { plan } = job;
  if (plan.version !== version) {
    const message = `the job was planned by Conclave ${plan.version}`;
    const remedy = `finish it with that version, or remove ${job.directory} and start over`;
    throw new ConclaveError('DATA_VERSION', `${message}, and this is ${version}; ${remedy}`);
  }
  const count = job.countOf(kind);
  if (index < count) return;
  const message = `there is no ${kind} task ${index}: the tasks are numbered 0 to ${count - 1}`;
  throw new ConclaveError('USAGE', message);
}

async function makeResult(
  job: PlannedJob,
  options: PlannedTaskOptions,
): Promise<TaskResult | undefined> {
  const { kind, index, signal } = options;
  let directory: string | undefined;
  try {
    const input: TaskInput =
      kind === 'map'
        ? { task: job.plan.tasks[index] as MapTask }
        : { task: { kind, index }, inputs: await inputsOf(job, options) };
    directory = job.makeAttempt(kind, index);
    const spec = { ...job.plan.spec, directory };
    const { winner, ...history } = await runStandaloneTask(spec, input, options);
    throwIfCalledLate(directory);
    const result: TaskResult = {
      attempt: winner.id,
      file: basename(winner.files[0]?.path ?? ''),
      sections: winner.files.map(({ bytes, records, checksum }) => [bytes, records, checksum]),
      counters: winner.counters,
      ...history,
      host: hostOf(),
    };
    return job.publish(kind, index, directory, result) ? result : undefined;
  } catch (error) {
    // Another process may have finished the task, or even the whole job, in the meantime.
    if (!signal.aborted && (job.isOver || job.resultOf(kind, index) !== undefined))
      return undefined;
    throw error;
  } finally {
    if (directory !== undefined) removeTree(directory);
  }
}

/** Returns the cluster's name for this machine. */
export function hostOf(): string {
  return process.env['SLURMD_NODENAME'] ?? process.env['NODE_NAME'] ?? hostname();
}

/** Lists the sections of this reduce's partition, in input order. */
async function inputsOf(
  job: PlannedJob,
  options: PlannedTaskOptions,
): Promise<readonly ReduceInput[]> {
  const { index: partition } = options;
  const inputs: ReduceInput[] = [];
  let allBytes = 0;
  for (let map = 0; map < job.countOf('map'); map++) {
    const result = await awaitResult(job, 'map', map, options);
    if (result === undefined) {
      const message = `reduce task ${partition} cannot find the result of map task ${map}`;
      throw new ConclaveError('INPUT', `${message} in ${job.directory}`);
    }
    allBytes += result.counters.bytesOut;
    const file = job.filesOf('map', map, result)[partition];
    // The id appears only in error messages, so the actual attempt number is not needed.
    const attempt = attemptId('map', map, 1);
    if (file !== undefined && file.records > 0) inputs.push({ map, attempt, file });
  }
  const bytes = inputs.reduce((sum, { file }) => sum + file.bytes, 0);
  const { reduces, memoryBytes } = job.plan.spec;
  if (bytes > memoryBytes && bytes * (reduces - 1) > UNEVEN * (allBytes - bytes)) {
    const share = `${Math.round((100 * bytes) / allBytes)}% of the input of ${reduces} reduces`;
    options.onSlow(`it has ${share}: a key is frequent, or the partitioning is uneven`);
  }
  return inputs;
}
