/**
 * One task of a planned job, from its number to its result. It may run in any number of processes
 * at once, and again after a crash: one result counts, and who comes later has nothing to do. The
 * process that makes the last result of all gives the output its final names.
 */
import { hostname } from 'node:os';
import { basename } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import {
  type Assignment,
  attemptId,
  type ReduceInput,
  type TaskKind,
} from '../../machines/mapreduce/job-spec.js';
import { ConclaveError } from '../errors.js';
import { packageVersion } from '../package-version.js';
import { removeTree } from '../storage/held-files.js';
import { type LoneTaskOptions, runLoneTask } from './lone-task.js';
import type { PlannedJob, TaskResult } from './planned-job.js';
import { commitIfComplete } from './planned-output.js';

/** A network file system may show what another machine made as late as this. */
export const LATE_MS = 60_000;
const LOOK_MS = 250;

export interface PlannedTaskOptions {
  readonly kind: TaskKind;
  readonly index: number;
  readonly signal: AbortSignal;
  /** One line. */
  readonly onRetry: (message: string) => void;
  /** How long a reduce waits for maps whose results it does not see. */
  readonly lateMs?: number;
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
  if (kind === 'reduce') commitIfComplete(job);
  return result;
}

function requireTask(job: PlannedJob, kind: TaskKind, index: number): void {
  const version = packageVersion();
  const { plan } = job;
  if (plan.version !== version) {
    const message = `the job was planned by Conclave ${plan.version}`;
    throw new ConclaveError('DATA_VERSION', `${message}, and ${hostOf()} has ${version}`);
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
  const { kind, index, signal, onRetry } = options;
  const assign = kind === 'map' ? mapOf(job, index) : await reduceOf(job, options);
  const directory = job.makeAttempt(kind, index);
  try {
    const { winner, attempts, retries, skipped } = await runLoneTask({
      job: { ...job.plan.spec, directory },
      kind,
      index,
      splits: kind === 'map' ? (job.plan.tasks[index]?.splits ?? []) : [],
      assign,
      signal,
      onRetry,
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
    removeTree(directory);
  }
}

/** The name that a cluster has for this machine. */
export function hostOf(): string {
  return process.env['SLURMD_NODENAME'] ?? hostname();
}

function mapOf({ plan }: PlannedJob, index: number): LoneTaskOptions['assign'] {
  const task = plan.tasks[index];
  if (task === undefined) throw new Error(`there is no map task ${index}`);
  return (id, attempt, skip): Assignment => ({ id, attempt, task, skip });
}

async function reduceOf(
  job: PlannedJob,
  options: PlannedTaskOptions,
): Promise<LoneTaskOptions['assign']> {
  const { index } = options;
  const inputs = await inputsOf(job, options);
  return (id, attempt): Assignment => ({ id, attempt, task: { kind: 'reduce', index }, inputs });
}

/** The sections of a partition, in the order of the input. */
async function inputsOf(
  job: PlannedJob,
  { index: partition, signal, lateMs = LATE_MS }: PlannedTaskOptions,
): Promise<readonly ReduceInput[]> {
  const inputs: ReduceInput[] = [];
  const endMs = performance.now() + lateMs;
  for (let map = 0; map < job.countOf('map'); ) {
    const result = job.resultOf('map', map);
    if (result === undefined) {
      if (performance.now() > endMs) throw missing(job, partition, map);
      await pause(LOOK_MS, undefined, { signal }).catch(() => signal.throwIfAborted());
      continue;
    }
    const file = job.filesOf('map', map, result)[partition];
    // Each map's attempts have a directory of their own, so that their names need no number.
    const attempt = attemptId('map', map, 1);
    if (file !== undefined && file.records > 0) inputs.push({ map, attempt, file });
    map++;
  }
  return inputs;
}

function missing(job: PlannedJob, partition: number, map: number): ConclaveError {
  const message = `reduce task ${partition} needs map task ${map}, of which ${hostOf()} sees`;
  return new ConclaveError('INPUT', `${message} no result in ${job.directory}`);
}
