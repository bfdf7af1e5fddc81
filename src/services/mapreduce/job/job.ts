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
} from '../../../../machines/mapreduce/messages.js';
import { onAbort } from '../../../runtime/support/aborted.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { checkOptions } from '../../../runtime/support/misspelt.js';
import { performance, sleep } from '../../../runtime/support/timers.js';
import { throwIfCalledLate } from '../attempt/late-calls.js';
import { copyEnvironment, type JobEnvironment } from '../job-environment.js';
import {
  JOB_OPTIONS,
  type JobProgress,
  type MapReduceOptions,
  type MapReduceReport,
  type PhaseReport,
} from '../options.js';
import { JobActors } from './job-actors.js';
import { speedHints } from './job-advice.js';
import { asJobFailed } from './job-failure.js';
import { type JobPlan, planJob } from './job-plan.js';

/**
 * The polling interval bounds how long the client takes to notice that the job has ended. Polling
 * takes CPU time from the tasks, so the interval is a share of the job's age, within these limits.
 */
const POLL_MILLIS_MIN = 15;
const POLL_MILLIS_MAX = 100;
const POLL_SHARE = 1 / 10;
const ANSWER_MILLIS_MAX = 500;
const PROGRESS_MILLIS = 100;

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
  return await mapReduceWith(copyEnvironment(options), options);
}

/** Runs a job in an environment that the caller has copied. It ignores `options.env`. */
export async function mapReduceWith(
  environment: JobEnvironment,
  options: MapReduceOptions,
): Promise<MapReduceReport> {
  checkOptions('mapReduce', options, JOB_OPTIONS);
  throwIfAborted(options.signal);
  const startedAt = performance.now();
  const plan = await planJob(options, environment).catch((error: unknown) => {
    throwIfAborted(options.signal);
    throw error;
  });
  try {
    throwIfAborted(options.signal);
    return await runJob(plan, environment, options, startedAt);
  } finally {
    plan.output.close();
  }
}

async function runJob(
  plan: JobPlan,
  environment: JobEnvironment,
  options: MapReduceOptions,
  startedAt: number,
): Promise<MapReduceReport> {
  const input = { spec: plan.spec, plan: plan.tasks };
  const actors = await JobActors.start(input, plan, environment, options);
  const client: ClientState = { files: undefined, isStopped: false };
  let stopListening = (): void => {};
  const interruption = new Promise<never>((_, reject) => {
    const abort = (): void => {
      // An abort after the commit has no effect.
      if (client.files === undefined) reject(interrupted(options.signal));
    };
    stopListening = onAbort(options.signal, abort);
    if (options.signal?.aborted) abort();
  });
  interruption.catch(() => {});
  try {
    options.onStart?.(actors);
    const ended = pollUntilEnded(plan, actors, client, progressReporter(options));
    const status = await Promise.race([ended, actors.lost, interruption]);
    const { phase, failure, report } = status;
    if (phase !== 'succeeded' || report === null) throw asJobFailed(failure, plan.spec);
    return {
      jobId: plan.spec.jobId,
      app: plan.appName,
      out: plan.output.out,
      files: client.files ?? [],
      inputs: plan.inputsCount,
      workers: plan.workersCount,
      map: phaseOf(report.map),
      reduce: phaseOf(report.reduce),
      skippedRecords: report.skipped,
      skippedRecordsCount: report.skippedCount,
      counters: Object.fromEntries(report.named ?? []),
      warnings: report.warnings ?? [],
      hints: speedHints(plan, report.map, report.reduce),
      wallSeconds: (performance.now() - startedAt) / 1000,
    };
  } finally {
    stopListening();
    client.isStopped = true;
    await actors.close();
  }
}

interface ClientState {
  /** The paths of the output files, once they are committed. */
  files: readonly string[] | undefined;
  /** Ends the polling, and prevents any later commit. */
  isStopped: boolean;
}

/** Commits the output when it is ready, and resolves with the job's final status. */
async function pollUntilEnded(
  { output }: JobPlan,
  actors: JobActors,
  client: ClientState,
  onStatus: (status: JobStatusResult) => void,
): Promise<JobStatusResult> {
  const startedAt = performance.now();
  while (!client.isStopped) {
    const status = await requestStatus(actors, { type: client.files ? 'committed' : 'none' });
    if (client.isStopped) break;
    if (status !== undefined) onStatus(status);
    if (!client.files) throwIfCalledLate(output.directory);
    if (status?.report) return status;
    if (status?.phase === 'commit' && !client.files) client.files = output.commit(status.results);
    else await sleep(pollMillis(performance.now() - startedAt));
  }
  throw interrupted(undefined);
}

function pollMillis(ageMillis: number): number {
  return Math.max(POLL_MILLIS_MIN, Math.min(POLL_MILLIS_MAX, Math.ceil(ageMillis * POLL_SHARE)));
}

/** Returns undefined if the request or its reply was lost. The caller retries. */
async function requestStatus({ client, coordinator }: JobActors, news: ClientNews) {
  const request = { to: coordinator, kind: 'jobStatus', payload: encodeClientNews(news) } as const;
  try {
    const reply = await client.request({ ...request, timeoutMs: ANSWER_MILLIS_MAX });
    return decodeJobStatusResult(reply.payload);
  } catch (error) {
    if (error instanceof ConclaveError && error.code === 'TIMEOUT') return undefined;
    throw error;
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
  const times = { wallSeconds: totals.wallMicros / 1e6, cpuSeconds: totals.cpuMicros / 1e6 };
  return { tasks, attempts, retries, backups, recordsIn, pairsOut, bytesIn, bytesOut, ...times };
}

/** Reports new notes, and the job's progress at a limited rate and at the end of each phase. */
function progressReporter(options: MapReduceOptions): (status: JobStatusResult) => void {
  const finishedPhases = new Set<JobProgress['phase']>();
  let reportedAt = Number.NEGATIVE_INFINITY;
  let notesSeen = 0;
  return (status) => {
    const { notes, notesCount, bytesTotal } = status;
    const newNotes = notesCount > notesSeen ? notes.slice(notesSeen - notesCount) : [];
    notesSeen = notesCount;
    for (const note of newNotes) options.onEvent?.(note);
    for (const phase of ['map', 'reduce'] as const) {
      const { done, total } = phase === 'map' ? status.maps : status.reduces;
      const isDue = performance.now() - reportedAt >= PROGRESS_MILLIS;
      if (done === total ? !finishedPhases.has(phase) : isDue) {
        reportedAt = performance.now();
        // A retried attempt reads its input again.
        const bytesDone = phase === 'map' ? Math.min(status.bytesDone, bytesTotal) : 0;
        options.onProgress?.({ phase, tasksDone: done, tasksTotal: total, bytesDone, bytesTotal });
      }
      if (done < total) return;
      finishedPhases.add(phase);
    }
  };
}
