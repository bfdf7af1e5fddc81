/**
 * `mapReduce()` runs one job on worker threads. The calling thread is the job's client: it polls
 * the coordinator, and commits the output once every task has finished. The commit is synchronous,
 * so a signal handler cannot interrupt it.
 */

import { decodeJobStatusResult, encodeClientNews } from '../../../../actors/mapreduce/wire.js';
import type {
  ClientNews,
  JobStatusResult,
  PhaseReport as PhaseTotals,
  TaskCounts,
} from '../../../../machines/mapreduce/messages.js';
import { onAbort } from '../../../runtime/support/aborted.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { refuseMisspelt } from '../../../runtime/support/misspelt.js';
import { performance, sleep } from '../../../runtime/support/timers.js';
import {
  JOB_OPTIONS,
  type JobProgress,
  type MapReduceOptions,
  type MapReduceReport,
  type PhaseReport,
} from '../options.js';
import { JobActors } from './job-actors.js';
import { asJobFailed } from './job-failure.js';
import { type JobPlan, planJob } from './job-plan.js';

/**
 * The polling interval, which bounds how long the client takes to notice that the job has ended.
 */
const POLL_MILLIS = 15;
const ANSWER_MILLIS_MAX = 500;

/**
 * Runs a MapReduce job, and resolves with its report once the output files are in place.
 *
 * Rejects with a `ConclaveError`: `USAGE`, `APP`, `INPUT` or `OUTPUT` before the job starts,
 * `JOB_FAILED` if a task fails permanently, and `INTERRUPTED` if `signal` aborts. In every case the
 * job removes its temporary files from the output directory.
 *
 * @example
 * const report = await mapReduce({ app: 'wc', inputs: ['books'], out: 'counts' });
 * console.log(report.files); // the absolute paths of mr-out-0 to mr-out-9
 */
export async function mapReduce(options: MapReduceOptions): Promise<MapReduceReport> {
  refuseMisspelt('mapReduce', options, JOB_OPTIONS);
  throwIfAborted(options.signal);
  const startedAt = performance.now();
  const plan = await planJob(options).catch((error: unknown) => {
    throwIfAborted(options.signal);
    throw error;
  });
  try {
    throwIfAborted(options.signal);
    return await runJob(plan, options, startedAt);
  } finally {
    plan.output.close();
  }
}

async function runJob(
  plan: JobPlan,
  options: MapReduceOptions,
  startedAt: number,
): Promise<MapReduceReport> {
  const input = { spec: plan.spec, plan: plan.tasks };
  const actors = await JobActors.start(input, plan.workersCount, options);
  const client = new JobClient(plan, actors, new JobProgressReporter(options, plan.tasks));
  let stopListening = (): void => {};
  const interruption = new Promise<never>((_, reject) => {
    const abort = (): void => {
      // An abort after the commit has no effect.
      if (!client.isCommitted) reject(interrupted(options.signal));
    };
    stopListening = onAbort(options.signal, abort);
    if (options.signal?.aborted) abort();
  });
  interruption.catch(() => {});
  try {
    options.onStart?.(actors);
    const [status, files] = await Promise.race([client.run(), actors.lost, interruption]);
    const { phase, failure, report } = status;
    if (phase !== 'succeeded' || report === null) throw asJobFailed(failure);
    return {
      jobId: plan.spec.jobId,
      app: plan.appName,
      out: plan.output.out,
      files,
      inputs: plan.inputsCount,
      workers: plan.workersCount,
      map: phaseOf(report.map),
      reduce: phaseOf(report.reduce),
      skippedRecords: report.skipped,
      wallSeconds: (performance.now() - startedAt) / 1000,
    };
  } finally {
    stopListening();
    client.stop();
    await actors.close();
  }
}

class JobClient {
  readonly #plan: JobPlan;
  readonly #actors: JobActors;
  readonly #progress: JobProgressReporter;
  #news: ClientNews = { type: 'none' };
  #isStopped = false;

  constructor(plan: JobPlan, actors: JobActors, progress: JobProgressReporter) {
    this.#plan = plan;
    this.#actors = actors;
    this.#progress = progress;
  }

  get isCommitted(): boolean {
    return this.#news.type === 'committed';
  }

  /** Stops polling, and prevents any later commit. */
  stop(): void {
    this.#isStopped = true;
  }

  /**
   * Polls until the job has ended, and commits the output when it is ready. Resolves with the final
   * status and the paths of the output files. Rejects if the client is stopped first.
   */
  async run(): Promise<readonly [JobStatusResult, readonly string[]]> {
    let files: readonly string[] = [];
    while (!this.#isStopped) {
      const status = await this.#requestStatus();
      if (this.#isStopped) break;
      if (status !== undefined) {
        this.#progress.report(status);
        if (status.report !== null) return [status, files];
        if (status.phase === 'commit' && this.#news.type === 'none') {
          files = this.#plan.output.commit(status.results);
          this.#news = { type: 'committed' };
          continue;
        }
      }
      await sleep(POLL_MILLIS);
    }
    throw interrupted(undefined);
  }

  /** Returns undefined if the request or its reply was lost. The caller retries. */
  async #requestStatus(): Promise<JobStatusResult | undefined> {
    try {
      const reply = await this.#actors.client.request({
        to: this.#actors.coordinator,
        kind: 'jobStatus',
        payload: encodeClientNews(this.#news),
        timeoutMs: ANSWER_MILLIS_MAX,
      });
      return decodeJobStatusResult(reply.payload);
    } catch (error) {
      if (error instanceof ConclaveError && error.code === 'TIMEOUT') return undefined;
      throw error;
    }
  }
}

function throwIfAborted(signal: AbortSignal | undefined): void {
  if (signal?.aborted === true) throw interrupted(signal);
}

function interrupted(signal: AbortSignal | undefined): ConclaveError {
  return new ConclaveError('INTERRUPTED', 'the job was interrupted; no output was written', {
    cause: signal?.reason,
  });
}

function phaseOf(totals: PhaseTotals): PhaseReport {
  const { tasks, attempts, retries, backups, recordsIn, pairsOut, bytesIn, bytesOut } = totals;
  return {
    tasks,
    attempts,
    retries,
    backups,
    recordsIn,
    pairsOut,
    bytesIn,
    bytesOut,
    wallSeconds: totals.wallMicros / 1_000_000,
    cpuSeconds: totals.cpuMicros / 1_000_000,
  };
}

// ---- Reports a job's progress to the caller, at a limited rate and at the end of each phase.

const INTERVAL_MILLIS = 100;

class JobProgressReporter {
  readonly #options: Pick<MapReduceOptions, 'onProgress' | 'onEvent'>;
  readonly #bytesTotal: number;
  #reportedAt = Number.NEGATIVE_INFINITY;
  #isMapReported = false;
  #isReduceReported = false;
  #notesSeen = 0;

  constructor(
    options: Pick<MapReduceOptions, 'onProgress' | 'onEvent'>,
    maps: readonly { readonly bytes: number }[],
  ) {
    this.#options = options;
    this.#bytesTotal = maps.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  report(status: JobStatusResult): void {
    this.#reportNotes(status);
    const isMapDone = status.maps.done === status.maps.total;
    const isReduceDone = isMapDone && status.reduces.done === status.reduces.total;
    if (isMapDone && !this.#isMapReported) this.#send('map', status.maps, status.bytesDone);
    if (isReduceDone && !this.#isReduceReported) this.#send('reduce', status.reduces, 0);
    this.#isMapReported ||= isMapDone;
    this.#isReduceReported ||= isReduceDone;
    if (isReduceDone || performance.now() - this.#reportedAt < INTERVAL_MILLIS) return;
    if (isMapDone) this.#send('reduce', status.reduces, 0);
    else this.#send('map', status.maps, status.bytesDone);
  }

  #send(phase: JobProgress['phase'], tasks: TaskCounts, bytesDone: number): void {
    this.#reportedAt = performance.now();
    this.#options.onProgress?.({
      phase,
      tasksDone: tasks.done,
      tasksTotal: tasks.total,
      // A retried attempt reads its input again.
      bytesDone: Math.min(bytesDone, this.#bytesTotal),
      bytesTotal: this.#bytesTotal,
    });
  }

  #reportNotes({ notes, notesCount }: JobStatusResult): void {
    const unseen = Math.min(notes.length, notesCount - this.#notesSeen);
    this.#notesSeen = notesCount;
    if (unseen <= 0) return;
    for (const { level, message } of notes.slice(-unseen)) {
      this.#options.onEvent?.({ level, message });
    }
  }
}
