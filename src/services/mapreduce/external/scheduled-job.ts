/**
 * Runs a whole job on a cluster's scheduler. This process plans the job, submits it, and then
 * monitors the job's directory and the scheduler. If this process exits, the submitted tasks
 * continue, and the same command can reattach to the job.
 */

import { existsSync } from 'node:fs';
import type { TaskKind } from '../../../../machines/mapreduce/job-spec.js';
import { ConclaveError, messageOf } from '../../../runtime/support/errors.js';
import { performance, sleep } from '../../../runtime/support/timers.js';
import type { MapReduceOptions, MapReduceReport } from '../options.js';
import { hashSources, type PlanOptions, planElsewhere, requestOf } from './plan-elsewhere.js';
import { PlannedJob } from './planned-job.js';
import { commit, sizeOf } from './planned-output.js';
import { describeChange } from './task-environment.js';
import { POLL_MS, waitUntilVisible } from './visibility-wait.js';

/** If the last reduce has not committed the output after this long, this process commits it. */
const COMMIT_MS = 10_000;
/** The interval between queries backs off, to limit the load on the scheduler. */
const ASK_MS_MIN = 1_000;
const ASK_MS_MAX = 15_000;

export interface ScheduledJobOptions extends PlanOptions {
  /** The values of `--on-option`. */
  readonly onOptions: readonly string[];
  /** Reuse the finished tasks of a failed run of the same job, if there is one. */
  readonly resume: boolean;
  readonly signal: AbortSignal;
}

/** The scheduler denies access. The job cannot be cancelled either, so it keeps running. */
export class AccessDeniedError extends ConclaveError {
  constructor(cause: unknown) {
    const remedy = 'the job is still on the cluster: restore your access, and repeat the command';
    super('REFUSED', `${messageOf(cause)}; ${remedy} to reattach`, { cause });
  }
}

/** Controls the processes of one job on Slurm or Kubernetes. */
export interface Scheduler {
  /** Submits the phases that have not been submitted yet. */
  submit(): Promise<void>;
  /** Called repeatedly with the first unfinished phase. Throws if that phase cannot finish. */
  poll(phase: TaskKind): Promise<void>;
  /** Stops the processes after a failure or an interruption. */
  cancel(): Promise<void>;
  /** Removes the scheduler's records of a job that has succeeded. */
  cleanUp?(): Promise<void>;
}

/**
 * Resolves with the report once the output is committed. Rejects like `mapReduce`. On failure it
 * cancels the tasks and removes the job's files, except for results that `--resume` can use. If
 * the terminal is closed or the scheduler denies access, the job keeps running.
 */
export async function runScheduledJob(
  options: ScheduledJobOptions,
  schedulerOf: (job: PlannedJob) => Scheduler,
): Promise<MapReduceReport> {
  const { onOptions, resume, ...asked } = options;
  const { signal, onEvent = () => {} } = options;
  const beganMs = performance.now();
  const report = await earlierReport(asked);
  if (report !== undefined) {
    onEvent({ level: 'warn', message: 'the job had already finished' });
    return report;
  }
  const known = await knownJob(asked, resume);
  const job = known ?? (await planElsewhere(asked, true));
  const scheduler = schedulerOf(job);
  const warnOfLeftovers = ({ message }: Error): void => {
    onEvent({ level: 'warn', message: `the job was not removed from the cluster: ${message}` });
  };
  try {
    await scheduler.submit();
    const monitor = new JobMonitor(job, scheduler, options);
    const ended = await monitor.end();
    await scheduler.cleanUp?.().catch(warnOfLeftovers);
    return known === undefined ? monitor.timed(ended, beganMs) : ended;
  } catch (error) {
    // The terminal was closed. Leave the job running, so that the user can reattach.
    if (signal.aborted && (signal.reason as Error).cause === 'SIGHUP') throw error;
    if (error instanceof AccessDeniedError) throw error;
    await scheduler.cancel().catch(warnOfLeftovers);
    const isResumable = job.plan.sources !== undefined && job.done('map').size > 0;
    if (isResumable && !signal.aborted && !job.isOver) throw keepForResume(job, error);
    job.remove();
    throw error;
  }
}

/** Returns the report of a finished run of this job, unless its output is gone or outdated. */
async function earlierReport(options: PlanOptions): Promise<MapReduceReport | undefined> {
  const stored = PlannedJob.takeReport(options.out ?? 'mr-out', requestOf(options));
  if (stored === undefined || !stored.report.files.every((file) => existsSync(file)))
    return undefined;
  const isOutdated = options.force === true && (await hasChanged(stored.sources, options));
  return isOutdated ? undefined : stored.report;
}

async function hasChanged(
  sources: string | undefined,
  options: MapReduceOptions,
): Promise<boolean> {
  return sources === undefined || sources !== (await hashSources(options));
}

/**
 * Returns the existing job to continue. A failed job requires `--resume`, because changes to the
 * packages and to the files that a module reads cannot be detected.
 */
async function knownJob(options: PlanOptions, resume: boolean): Promise<PlannedJob | undefined> {
  const job = PlannedJob.find(options.out ?? 'mr-out');
  // A job that was only planned stores no report, so this command could not finish it.
  if (job === undefined || !job.plan.isAwaited) return undefined;
  const isSame = job.plan.request === requestOf(options);
  if (!job.hasFailed) {
    const change = describeChange({ variables: job.plan.variables }, options);
    if (change !== undefined)
      options.onEvent?.({ level: 'warn', message: `cannot reattach: ${change}` });
    if (!isSame) return undefined;
    options.onEvent?.({ level: 'warn', message: 'reattaching to the running job' });
    return job;
  }
  if (!resume) return undefined;
  let why = describeChange(job.plan, options);
  if (!isSame) why ??= 'the command differs in more than --on-option and --workers';
  if (await hasChanged(job.plan.sources, options))
    why ??= 'its input, its code or Conclave has changed';
  if (why !== undefined) {
    const message = `cannot resume the job in ${job.out}: ${why}; remove --resume to start over`;
    throw new ConclaveError('USAGE', message);
  }
  job.resume();
  options.onEvent?.({ level: 'warn', message: `resuming with ${mapsOf(job)} done` });
  return job;
}

/** Keeps the results of a failed job, and adds a hint about `--resume` to its error. */
function keepForResume(job: PlannedJob, cause: unknown): ConclaveError {
  job.fail();
  const code = cause instanceof ConclaveError ? cause.code : 'JOB_FAILED';
  const message = `${messageOf(cause)} (--resume continues with ${mapsOf(job)} done)`;
  return new ConclaveError(code, message, { cause });
}

function mapsOf(job: PlannedJob): string {
  return `${job.done('map').size} of ${job.countOf('map')} maps`;
}

class JobMonitor {
  readonly #job: PlannedJob;
  readonly #scheduler: Scheduler;
  readonly #options: ScheduledJobOptions;
  readonly #bytesTotal: number;
  /** When this process first saw results for all maps. */
  #mappedSinceMs: number | undefined;
  /** When this process first saw results for all reduces. */
  #completeSinceMs: number | undefined;

  constructor(job: PlannedJob, scheduler: Scheduler, options: ScheduledJobOptions) {
    this.#job = job;
    this.#scheduler = scheduler;
    this.#options = options;
    this.#bytesTotal = job.plan.tasks.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  async end(): Promise<MapReduceReport> {
    const { signal } = this.#options;
    let askMs = ASK_MS_MIN;
    let askAtMs = performance.now() + askMs;
    for (;;) {
      signal.throwIfAborted();
      if (this.#job.isOver) return await this.#report();
      const previousPhase = this.#phase;
      await this.#pollDirectory();
      if (performance.now() >= askAtMs || this.#phase !== previousPhase) {
        await this.#scheduler.poll(this.#phase);
        askMs = Math.min(ASK_MS_MAX, askMs * 1.5);
        askAtMs = performance.now() + askMs;
      }
      await sleep(POLL_MS, { signal });
    }
  }

  /** Replaces the report's times with local ones. File timestamps may come from several clocks. */
  timed(report: MapReduceReport, beganMs: number): MapReduceReport {
    const endMs = performance.now();
    const mappedMs = this.#mappedSinceMs ?? endMs;
    return {
      ...report,
      map: { ...report.map, wallSeconds: (mappedMs - beganMs) / 1000 },
      reduce: { ...report.reduce, wallSeconds: (endMs - mappedMs) / 1000 },
      wallSeconds: (endMs - beganMs) / 1000,
    };
  }

  /** Collects the report, and waits until the output is visible on this machine. */
  async #report(): Promise<MapReduceReport> {
    const { plan, out, directory } = this.#job;
    const look = () => PlannedJob.takeReport(out, plan.request)?.report ?? !existsSync(directory);
    const report = await waitUntilVisible(look, this.#options);
    if (report === undefined || report === true) {
      throw new ConclaveError('INTERRUPTED', 'another command has ended the job');
    }
    const bytes = () => report.files.reduce((sum, file) => sum + (sizeOf(file) ?? Number.NaN), 0);
    if (await waitUntilVisible(() => bytes() === report.reduce.bytesOut, this.#options))
      return report;
    throw new ConclaveError(
      'OUTPUT',
      `the job is done, but its output in ${out} is not visible here`,
    );
  }

  /** Reports progress and warnings from the job's directory. */
  async #pollDirectory(): Promise<void> {
    const job = this.#job;
    for (const message of job.takeNotes()) this.#options.onEvent?.({ level: 'warn', message });
    const phase = this.#phase;
    const done = job.done(phase);
    this.#reportProgress(phase, done);
    if (done.size < job.countOf(phase)) return;
    this.#mappedSinceMs ??= performance.now();
    if (phase === 'map') return;
    // The last reduce normally commits. Take over in case it was killed while doing so.
    this.#completeSinceMs ??= performance.now();
    if (performance.now() - this.#completeSinceMs > COMMIT_MS) await commit(job, this.#options);
  }

  get #phase(): TaskKind {
    return this.#mappedSinceMs === undefined ? 'map' : 'reduce';
  }

  #reportProgress(phase: TaskKind, done: ReadonlySet<number>): void {
    let bytesDone = 0;
    for (const index of phase === 'map' ? done : []) {
      bytesDone += this.#job.plan.tasks[index]?.bytes ?? 0;
    }
    const [tasksDone, tasksTotal] = [done.size, this.#job.countOf(phase)];
    const bytesTotal = this.#bytesTotal;
    this.#options.onProgress?.({ phase, tasksDone, tasksTotal, bytesDone, bytesTotal });
  }
}
