/**
 * One task of a planned job, from its number to its result. It may run in any number of processes
 * at once, and again after a crash: one result counts, and who comes later has nothing to do. The
 * process that makes the last result of all gives the output its final names.
 */
import { hostname } from 'node:os';
import { basename } from 'node:path';
import {
  type Assignment,
  attemptId,
  type ReduceInput,
  type TaskKind,
} from '../../machines/mapreduce/job-spec.js';
import { ConclaveError } from '../errors.js';
import { packageVersion } from '../package-version.js';
import { removeTree } from '../storage/held-files.js';
import type { PlannedJob, TaskResult } from './planned-job.js';
import { awaitResult, commit } from './planned-output.js';
import { runStandaloneTask, type StandaloneTaskOptions } from './standalone-task.js';
import type { VisibilityWait } from './visibility-wait.js';

/** A reduce is told of when it has so many times the bytes of the others, on average. */
const UNEVEN = 5;

export interface PlannedTaskOptions extends VisibilityWait {
  readonly kind: TaskKind;
  readonly index: number;
  /** One line. */
  readonly onRetry: (message: string) => void;
  /** One line: why the task takes long. */
  readonly onSlow: (message: string) => void;
}

/** The result; undefined when there was nothing to do, because another process has made it. */
export async function runPlannedTask(
  job: PlannedJob,
  options: PlannedTaskOptions,
): Promise<TaskResult | undefined> {
  const { kind, index } = options;
  requireTask(job, kind, index);
  const result =
    job.resultOf(kind, index) === undefined ? await makeResult(job, options) : undefined;
  if (kind === 'reduce' && job.markReduceDone(index)) await commit(job, options);
  return result;
}

function requireTask(job: PlannedJob, kind: TaskKind, index: number): void {
  const version = packageVersion();
  const { plan } = job;
  if (plan.version !== version) {
    const message = `the job was planned by Conclave ${plan.version}`;
    throw new ConclaveError('DATA_VERSION', `${message}, and this is ${version}`);
  }
  const count = job.countOf(kind);
  if (index < count) return;
  const message = `there is no ${kind} task ${index}: the job has ${count}, from 0 on`;
  throw new ConclaveError('USAGE', message);
}

async function makeResult(
  job: PlannedJob,
  options: PlannedTaskOptions,
): Promise<TaskResult | undefined> {
  const { kind, index, signal, onRetry, onSlow } = options;
  let directory: string | undefined;
  try {
    const assign = kind === 'map' ? mapOf(job, index) : await reduceOf(job, options);
    directory = job.makeAttempt(kind, index);
    const { winner, attempts, retries, skipped } = await runStandaloneTask({
      job: { ...job.plan.spec, directory },
      kind,
      index,
      splits: kind === 'map' ? (job.plan.tasks[index]?.splits ?? []) : [],
      assign,
      signal,
      onRetry,
      onSlow,
    });
    const result: TaskResult = {
      attempt: winner.id,
      file: basename(winner.files[0]?.path ?? ''),
      sections: winner.files.map(({ bytes, records, checksum }) => [bytes, records, checksum]),
      counters: winner.counters,
      attempts,
      retries,
      skipped,
      host: hostOf(),
    };
    return job.publish(kind, index, directory, result) ? result : undefined;
  } catch (error) {
    // Another process may have made it meanwhile, and even have ended the job.
    if (!signal.aborted && (job.isOver || job.resultOf(kind, index) !== undefined))
      return undefined;
    throw error;
  } finally {
    if (directory !== undefined) removeTree(directory);
  }
}

/** The name that a cluster has for this machine. */
export function hostOf(): string {
  return process.env['SLURMD_NODENAME'] ?? process.env['NODE_NAME'] ?? hostname();
}

function mapOf({ plan }: PlannedJob, index: number): StandaloneTaskOptions['assign'] {
  const task = plan.tasks[index];
  if (task === undefined) throw new Error(`there is no map task ${index}`);
  return (id, attempt, skip): Assignment => ({ id, attempt, task, skip });
}

async function reduceOf(
  job: PlannedJob,
  options: PlannedTaskOptions,
): Promise<StandaloneTaskOptions['assign']> {
  const { index } = options;
  const inputs = await inputsOf(job, options);
  return (id, attempt): Assignment => ({ id, attempt, task: { kind: 'reduce', index }, inputs });
}

/** The sections of a partition, in the order of the input. */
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
      const message = `reduce task ${partition} needs map task ${map}, and sees no result of it`;
      throw new ConclaveError('INPUT', `${message} in ${job.directory}`);
    }
    allBytes += result.counters.bytesOut;
    const file = job.filesOf('map', map, result)[partition];
    // Each map's attempts have a directory of their own, so that their names need no number.
    const attempt = attemptId('map', map, 1);
    if (file !== undefined && file.records > 0) inputs.push({ map, attempt, file });
  }
  const bytes = inputs.reduce((sum, { file }) => sum + file.bytes, 0);
  const { reduces, memoryBytes } = job.plan.spec;
  if (bytes > memoryBytes && bytes * (reduces - 1) > UNEVEN * (allBytes - bytes)) {
    const share = `${Math.round((100 * bytes) / allBytes)}% of the input of ${reduces} reduces`;
    options.onSlow(`it has ${share}: a key is frequent, or the partition uneven`);
  }
  return inputs;
}
