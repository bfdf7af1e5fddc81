/**
 * Runs a whole job on Slurm. This process plans the job and submits two arrays, with the reduces
 * depending on the maps. After that it only monitors the job's directory and Slurm. If this process
 * exits, the job continues, and the same command can reattach to it.
 */

import { existsSync } from 'node:fs';
import type { TaskKind } from '../../../../machines/mapreduce/job-spec.js';
import { ConclaveError, messageOf } from '../../../runtime/support/errors.js';
import { performance, sleep } from '../../../runtime/support/timers.js';
import type { MapReduceOptions, MapReduceReport } from '../options.js';
import { hashSources, planElsewhere, requestOf } from './plan-elsewhere.js';
import { PlannedJob } from './planned-job.js';
import { commit, sizeOf } from './planned-output.js';
import {
  cancel,
  causeOf,
  elementsOf,
  isStuck,
  logOf,
  requireSlurm,
  type SlurmState,
  statesOf,
  submit,
} from './slurm.js';
import { POLL_MS, VISIBILITY_TIMEOUT_MS, waitUntilVisible } from './visibility-wait.js';

/** If the last reduce has not committed the output after this long, this process commits it. */
const COMMIT_MS = 10_000;
/** The interval between `squeue` calls backs off, to limit the load on Slurm's controller. */
const ASK_MS_MIN = 1_000;
const ASK_MS_MAX = 15_000;

export interface SlurmJobOptions extends MapReduceOptions {
  /** Extra arguments for `sbatch`. */
  readonly onOptions: readonly string[];
  /** Reuse the finished tasks of a failed run of the same job, if there is one. */
  readonly resume: boolean;
  readonly signal: AbortSignal;
}

/**
 * Resolves with the report once the output is committed. Rejects like `mapReduce`. On failure it
 * cancels the arrays and removes the job's files, except for results that `--resume` can use. If
 * the terminal is closed, the job keeps running.
 */
export async function runOnSlurm(options: SlurmJobOptions): Promise<MapReduceReport> {
  const { onOptions, resume, ...asked } = options;
  const { signal, onEvent = () => {} } = options;
  const beganMs = performance.now();
  await requireSlurm();
  const report = earlierReport(asked);
  if (report !== undefined) {
    onEvent({ level: 'warn', message: 'the job had already finished' });
    return report;
  }
  const known = knownJob(asked, resume);
  const job = known ?? (await planElsewhere(asked, true));
  try {
    await submitAll(job, options);
    const watched = new SlurmJob(job, options);
    const ended = await watched.end();
    return known === undefined ? watched.timed(ended, beganMs) : ended;
  } catch (error) {
    // The terminal was closed. Leave the job running, so that the user can reattach.
    if (signal.aborted && (signal.reason as Error).cause === 'SIGHUP') throw error;
    await cancel(Object.values(job.arrays)).catch((cause: Error) => {
      onEvent({ level: 'warn', message: `the arrays were not cancelled: ${cause.message}` });
    });
    const isResumable = job.plan.sources !== undefined && job.done('map').size > 0;
    if (isResumable && !signal.aborted && !job.isOver) throw keepForResume(job, error);
    job.remove();
    throw error;
  }
}

/** Returns the report of a finished run of this job, unless its output is gone or outdated. */
function earlierReport(options: MapReduceOptions): MapReduceReport | undefined {
  const stored = PlannedJob.takeReport(options.out ?? 'mr-out', requestOf(options));
  if (stored === undefined || !stored.report.files.every((file) => existsSync(file)))
    return undefined;
  return options.force === true && hasChanged(stored.sources, options) ? undefined : stored.report;
}

function hasChanged(sources: string | undefined, options: MapReduceOptions): boolean {
  return sources === undefined || sources !== hashSources(options);
}

/**
 * Returns the existing job to continue. A failed job requires `--resume`, because changes to the
 * files that a module imports cannot be detected.
 */
function knownJob(options: MapReduceOptions, resume: boolean): PlannedJob | undefined {
  const job = PlannedJob.find(options.out ?? 'mr-out');
  if (job === undefined) return undefined;
  const isSame = job.plan.request === requestOf(options);
  if (!job.hasFailed) {
    if (!isSame) return undefined;
    options.onEvent?.({ level: 'warn', message: 'reattaching to the running job' });
    return job;
  }
  if (!resume) return undefined;
  if (!isSame || hasChanged(job.plan.sources, options)) {
    const why = isSame
      ? 'its input, its module or Conclave has changed'
      : 'the command differs in more than --on-option and --workers';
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

/** Submits the phases that have not been submitted yet. */
async function submitAll(job: PlannedJob, options: SlurmJobOptions): Promise<void> {
  const { onOptions: more, workers: processes, onEvent = () => {} } = options;
  let { arrays } = job;
  for (const kind of ['map', 'reduce'] as const) {
    if (arrays[kind] !== undefined || arrays.reduce !== undefined) continue;
    const id = await submit(job, kind, { more, processes, after: arrays.map });
    if (id === undefined) continue;
    arrays = { ...arrays, [kind]: id };
    job.arrays = arrays;
    onEvent({ level: 'info', message: `the ${kind}s are job ${id}` });
  }
}

class SlurmJob {
  readonly #job: PlannedJob;
  readonly #options: SlurmJobOptions;
  readonly #bytesTotal: number;
  /** When this process first saw results for all maps. */
  #mappedSinceMs: number | undefined;
  /** When this process first saw results for all reduces. */
  #completeSinceMs: number | undefined;
  /** For each task, when its process was first seen to have ended without a visible result. */
  readonly #missingSinceMs = new Map<string, number>();
  readonly #reportedReasons = new Set<string>();

  constructor(job: PlannedJob, options: SlurmJobOptions) {
    this.#job = job;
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
      await this.#pollDirectory();
      if (performance.now() >= askAtMs) {
        await this.#pollSlurm();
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

  /** Throws if a process has ended without producing its results. */
  async #pollSlurm(): Promise<void> {
    const kind = this.#phase;
    const id = this.#job.arrays[kind];
    if (id === undefined) return;
    // A failure is only logged, because Slurm's controller may be restarting.
    const states = await statesOf(id).catch(({ message }: Error) => {
      this.#options.onEvent?.({ level: 'info', message });
    });
    if (states === undefined) return;
    for (const { reason } of states.filter(isStuck)) {
      if (this.#reportedReasons.has(reason)) continue;
      this.#reportedReasons.add(reason);
      const message = `Slurm cannot start the ${kind}s: ${reason}; see scontrol show job ${id}`;
      this.#options.onEvent?.({ level: 'warn', message });
    }
    const alive = new Set(states.filter((it) => !it.isOver).map(({ element }) => element));
    const known = new Map(states.map((state) => [state.element, state]));
    const done = this.#job.done(kind);
    const count = this.#job.countOf(kind);
    for (let task = 0; task < count; task++) {
      const element = task % elementsOf(count);
      if (!alive.has(element) && !done.has(task))
        this.#handleMissingResult(kind, task, known.get(element));
    }
  }

  #handleMissingResult(kind: TaskKind, index: number, state: SlurmState | undefined): void {
    const job = this.#job;
    if (job.resultOf(kind, index) !== undefined || job.isOver) return;
    const task = `${kind} task ${index}`;
    const log = logOf(job, kind, index % elementsOf(job.countOf(kind)));
    const { message, isCertain } = causeOf({ task, directory: job.directory, state, log });
    const hasOwnLog = this.#options.onOptions.some((word) => /^(-o|--output)/.test(word));
    const since = this.#missingSinceMs.get(task) ?? performance.now();
    this.#missingSinceMs.set(task, since);
    const mayAppear = !isCertain && !(hasOwnLog && state?.state === 'FAILED');
    if (mayAppear && performance.now() - since < VISIBILITY_TIMEOUT_MS) return;
    throw new ConclaveError('JOB_FAILED', message);
  }
}
