/**
 * The requests that workers and clients send to the coordinator, and its replies. The coordinator
 * never initiates a call, so a worker needs only the coordinator's address and retries when a reply
 * is lost. Every request from a worker carries its name and incarnation, so the coordinator can
 * tell a restarted worker from the one that died.
 */
import type {
  Assignment,
  AttemptFailure,
  AttemptId,
  CounterName,
  Counters,
  JobSpec,
  NamedCounts,
  Progress,
  ResultFile,
  SkippedRecord,
  Split,
} from './job-spec.js';

type Micros = number;

/** The caller: an actor's name and its incarnation, which starts at 1 and grows with restarts. */
export interface WorkerId {
  readonly worker: string;
  readonly incarnation: number;
}

/** `workerConfig`: a worker's first request. */
export type WorkerConfig = WorkerId;

export interface WorkerConfigResult {
  readonly spec: JobSpec;
  readonly timings: WorkerTimings;
}

/** A worker's timing parameters, derived from the task timeout (`timingsOf`). */
export interface WorkerTimings {
  /** The interval between heartbeats (`taskProgress`) while an attempt runs. */
  readonly beatMicros: Micros;
  /**
   * The longest time that the coordinator holds a `nextTask` request while no task is available.
   */
  readonly parkMicros: Micros;
  /** The request timeout. For `nextTask` the worker adds `parkMicros`. */
  readonly callTimeoutMicros: Micros;
}

/** The outcome of the worker's previous attempt. */
export type Report =
  | {
      readonly type: 'finished';
      readonly attempt: AttemptId;
      readonly files: readonly ResultFile[];
      readonly counters: Counters;
    }
  | { readonly type: 'failed'; readonly attempt: AttemptId; readonly failure: AttemptFailure };

/**
 * `nextTask`: an idle worker reports its previous attempt and requests a task. `sequence` starts at
 * 1 in each incarnation and grows with each new request. A retry keeps its number, which makes the
 * request idempotent.
 */
export interface NextTask extends WorkerId {
  readonly sequence: number;
  readonly previous: Report | null;
}

export interface NextTaskResult {
  readonly sequence: number;
  /**
   * The verdict on the reported attempt. `rejected` means that another attempt won or that this
   * attempt timed out. The worker then deletes the attempt's files.
   */
  readonly previous: 'accepted' | 'rejected' | 'none';
  readonly next:
    | { readonly type: 'task'; readonly assignment: Assignment }
    | { readonly type: 'wait'; readonly micros: Micros }
    | { readonly type: 'terminate' };
}

/** `taskProgress`: the heartbeat of a running attempt. The counters may be unchanged. */
export interface TaskProgress extends WorkerId {
  readonly attempt: AttemptId;
  readonly progress: Progress;
}

export interface TaskProgressResult {
  readonly attempt: AttemptId;
  /** `abort` tells the worker to stop the attempt, because the attempt can no longer win. */
  readonly verdict: 'continue' | 'abort';
}

/**
 * `workerLost`: a one-way notification that a worker's thread has died, so that its task is
 * reassigned immediately. It is only an optimization: the timeout detects a dead worker too.
 */
export type WorkerLost = WorkerId;

/** The update that the client sends to the coordinator with each `jobStatus` request. */
export type ClientNews =
  | { readonly type: 'none' }
  /** The output files have their final names. */
  | { readonly type: 'committed' }
  | { readonly type: 'commitFailed'; readonly message: string }
  /** The caller cancels the job. */
  | { readonly type: 'cancel' };

type JobPhase = 'map' | 'reduce' | 'commit' | 'succeeded' | 'failed' | 'cancelled';

export interface TaskCounts {
  readonly total: number;
  readonly done: number;
  readonly running: number;
}

/** Counts the events that the totals of the winning attempts do not show. Counters only grow. */
export interface Tally {
  /** Attempts assigned to workers. */
  readonly attempts: number;
  /** Second attempts started because the first made no progress for the task timeout. */
  readonly reissues: number;
  /** Second attempts started because the first was slow (MapReduce §3.6). */
  readonly backups: number;
  /** Second attempts that finished first. */
  readonly backupsWon: number;
  /** Second attempts that lost to the first. */
  readonly backupsLost: number;
  readonly failures: number;
  /**
   * `timeouts` and `silences` count attempts that were ended because they made no progress.
   * `timeouts` counts those that hung, and `silences` counts those whose worker was unresponsive.
   */
  readonly timeouts: number;
  readonly silences: number;
  /** Attempts revoked because their worker died or dropped them, or their input became invalid. */
  readonly revocations: number;
  /** Worker incarnations reported as dead. */
  readonly lostWorkers: number;
  /** Reports about an attempt that was not, or was no longer, assigned to the worker. */
  readonly rejectedReports: number;
  /**
   * `repeatedCalls` counts duplicate requests. `staleCalls` counts requests that a newer request or
   * a newer incarnation had superseded.
   */
  readonly repeatedCalls: number;
  readonly staleCalls: number;
  /** Finished map tasks that ran again because their output was lost. */
  readonly mapsLost: number;
  /** Reduce tasks that ran again because a re-executed map produced different output. */
  readonly reducesReset: number;
  readonly terminations: number;
}

/** Totals of one phase. */
export interface PhaseReport extends Readonly<Record<CounterName, number>> {
  readonly tasks: number;
  readonly attempts: number;
  /** Attempts that failed, timed out, or were lost with their worker. */
  readonly retries: number;
  /** Attempts started while another attempt at the same task was live. */
  readonly backups: number;
  readonly wallMicros: Micros;
}

export interface JobReport {
  readonly map: PhaseReport;
  readonly reduce: PhaseReport;
  readonly commitWallMicros: Micros;
  readonly tally: Tally;
  readonly skipped: readonly SkippedRecord[];
  /** The number of skipped records, of which `skipped` may list only some. */
  readonly skippedCount: number;
  /** Absent if there are none. */
  readonly warnings?: readonly string[];
  /** The totals of the app's counters. Absent if there are none. */
  readonly named?: NamedCounts;
}

/** Why a job failed permanently. */
export interface JobFailure {
  /** One line for the user. It includes advice if any is available. */
  readonly message: string;
  readonly cause: AttemptFailure | null;
}

/** A log message for the user while the job runs. */
export interface Note {
  readonly level: 'info' | 'warn';
  /** One line. */
  readonly message: string;
}

export interface JobStatusResult {
  readonly phase: JobPhase;
  readonly maps: TaskCounts;
  readonly reduces: TaskCounts;
  /** The input bytes of finished map tasks, plus the bytes that running ones have read. */
  readonly bytesDone: number;
  readonly bytesTotal: number;
  readonly workers: number;
  readonly tally: Tally;
  /** The total number of notes so far. `notes` has only the latest ones. */
  readonly notesCount: number;
  readonly notes: readonly Note[];
  /**
   * One output file per partition, in order. Empty except in the `commit` and `succeeded` phases.
   */
  readonly results: readonly ResultFile[];
  /** Null until the job has ended. */
  readonly report: JobReport | null;
  readonly failure: JobFailure | null;
}

/** The names of a task's inputs for a message: `a.txt`, or `a.txt and 3 more`. */
export function nameInputs(splits: readonly Split[]): string {
  const files = [...new Set(splits.map((split) => split.file))];
  const [first = 'no input'] = files;
  return files.length > 1 ? `${first} and ${files.length - 1} more` : first;
}
