/**
 * Runs one task without a coordinator, for jobs whose tasks an external scheduler starts. It uses
 * the same `task` chart for retries and the same port for attempts as a local job.
 */

import type {
  Assignment,
  AttemptId,
  JobSpec,
  Progress,
  RecordId,
  Split,
  TaskKind,
} from '../../../../machines/mapreduce/job-spec.js';
import { describeFailure } from '../../../../machines/mapreduce/job-tasks.js';
import type { SkippedRecord } from '../../../../machines/mapreduce/messages.js';
import type { AttemptEvent } from '../../../../machines/mapreduce/mr-worker.js';
import {
  initialTask,
  NO_PROGRESS,
  stepTask,
  type TaskContext,
  type TaskEffect,
  type TaskEvent,
  type TaskState,
  type Winner,
} from '../../../../machines/mapreduce/task.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { clearInterval, performance, setInterval } from '../../../runtime/support/timers.js';
import { PiscinaTasks } from '../attempt/piscina-tasks.js';
import { asJobFailed } from '../job/job-failure.js';
import { describeKey, withFrequentKey } from '../sort/frequent-key.js';

export interface StandaloneTaskOptions {
  readonly job: JobSpec;
  readonly kind: TaskKind;
  readonly index: number;
  /** The input of a map. Empty for a reduce. */
  readonly splits: readonly Split[];
  /** Builds the assignment for an attempt. `skip` lists the records to skip. */
  readonly assign: (id: AttemptId, attempt: number, skip: readonly RecordId[]) => Assignment;
  readonly signal: AbortSignal;
  /** Called with a one-line message when an attempt fails. */
  readonly onRetry: (message: string) => void;
  /** Called with a one-line message that explains why the task is slow. */
  readonly onSlow: (message: string) => void;
}

export interface StandaloneTaskResult {
  readonly winner: Winner;
  readonly attempts: number;
  readonly retries: number;
  readonly skipped: readonly SkippedRecord[];
}

/**
 * Resolves once an attempt has written its files to the job's directory. Rejects with `JOB_FAILED`
 * if the task fails permanently, or with the signal's reason if it aborts. In both cases no files
 * remain.
 */
export async function runStandaloneTask(
  options: StandaloneTaskOptions,
): Promise<StandaloneTaskResult> {
  const task = new StandaloneTask(options);
  try {
    return await task.run();
  } finally {
    await task.close();
  }
}

const nowMicros = (): number => Math.trunc(performance.now() * 1000);

class StandaloneTask {
  readonly #options: StandaloneTaskOptions;
  readonly #tasks: PiscinaTasks;
  readonly #cleanups: (() => void | Promise<void>)[] = [];
  readonly #skipped: SkippedRecord[] = [];
  #state: TaskState;
  #progress: Progress = NO_PROGRESS;
  /** The most recent frequent key, from this attempt or an earlier one. */
  #held: { readonly key: string; readonly since: number; isReported: boolean } | undefined;
  #resolve: (result: StandaloneTaskResult) => void = () => {};
  #reject: (error: unknown) => void = () => {};

  constructor(options: StandaloneTaskOptions) {
    this.#options = options;
    const { kind, index } = options;
    const { maxAttempts, taskTimeoutMicros, skipBadRecords } = options.job;
    this.#state = initialTask(kind, index, { maxAttempts, taskTimeoutMicros, skipBadRecords });
    const context = {
      complete: (_: string, event: unknown) => this.#handle(event as AttemptEvent),
      onStop: (cleanup: () => void | Promise<void>) => void this.#cleanups.push(cleanup),
    };
    this.#tasks = new PiscinaTasks(context, (message) => {
      this.#reject(new ConclaveError('ACTOR_FAILED', message));
    });
  }

  async run(): Promise<StandaloneTaskResult> {
    const { signal, job } = this.#options;
    const abort = () => this.#reject(signal.reason);
    const timer = setInterval(() => this.#tick(), job.taskTimeoutMicros / 10_000);
    signal.addEventListener('abort', abort);
    try {
      return await new Promise<StandaloneTaskResult>((resolve, reject) => {
        this.#resolve = resolve;
        this.#reject = reject;
        if (signal.aborted) abort();
        else this.#begin();
      });
    } finally {
      clearInterval(timer);
      signal.removeEventListener('abort', abort);
    }
  }

  async close(): Promise<void> {
    for (const cleanup of this.#cleanups) await cleanup();
  }

  #begin(): void {
    const who = { worker: 'this process', incarnation: 1, epoch: 0 };
    this.#step({ type: 'attemptAssigned', now: nowMicros(), ...who });
    const { live, attemptsCount, skip } = this.#state.context;
    const [attempt] = live;
    if (attempt === undefined) throw new Error('a task that was assigned has a live attempt');
    this.#progress = NO_PROGRESS;
    const { assign, job } = this.#options;
    this.#tasks.start({ ...assign(attempt.id, attemptsCount, skip), job });
  }

  #handle(event: AttemptEvent): void {
    const now = nowMicros();
    if (event.type === 'attemptFinished') this.#step({ ...event, now });
    else if (event.type === 'attemptFailed') this.#step(event);
    else {
      this.#progress = event.progress;
      this.#step({ ...event, type: 'attemptProgressed', now });
    }
  }

  /**
   * Sends the attempt's progress to the chart and makes the chart check the deadline, so that a
   * stalled attempt times out.
   */
  #tick(): void {
    const [attempt] = this.#state.context.live;
    if (attempt === undefined) return;
    const now = nowMicros();
    const progress = this.#progress;
    this.#reportSlowKey(now);
    this.#step({ type: 'attemptProgressed', now, attempt: attempt.id, progress });
    this.#step({ type: 'deadlinePassed', now });
  }

  #reportSlowKey(now: number): void {
    const frequent = this.#tasks.frequentKey;
    if (frequent === undefined) return;
    const { key } = frequent;
    if (this.#held?.key !== key) this.#held = { key, since: now, isReported: false };
    if (this.#held.isReported || now - this.#held.since < this.#options.job.taskTimeoutMicros)
      return;
    this.#held.isReported = true;
    this.#options.onSlow(describeKey(frequent));
  }

  #step(event: TaskEvent): void {
    const before = this.#state.value;
    const [after, effects] = stepTask(this.#state, event);
    this.#state = after;
    for (const effect of effects) this.#note(effect);
    if (after.value === before) return;
    if (after.value === 'done') this.#resolve(this.#result(after.context));
    else if (after.value === 'failed') {
      this.#reject(this.#failure(after));
    } else if (after.value === 'idle') this.#begin();
  }

  /**
   * Returns the task's error. For a timeout, it adds the frequent key, which the chart does not
   * know.
   */
  #failure(state: TaskState): ConclaveError {
    const last = state.context.lastFailure;
    const lastFailure =
      last?.kind === 'timeout' ? withFrequentKey(last, this.#tasks.frequentKey) : last;
    const blamed = { ...state, context: { ...state.context, lastFailure } };
    return asJobFailed(describeFailure(blamed, this.#options.splits));
  }

  #note(effect: TaskEffect): void {
    if (effect.type === 'recordSkipped') {
      const { record, cause } = effect;
      const file = this.#options.splits.find(({ input }) => input === record.input)?.file ?? '';
      this.#skipped.push({ ...record, file, message: cause.message });
    } else if (effect.end !== 'won') {
      if (effect.end === 'timedOut') this.#tasks.abort(effect.attempt.id);
      this.#options.onRetry(
        `attempt ${effect.attempt.id}: ${effect.failure?.message ?? effect.end}`,
      );
    }
  }

  #result({ winner, attemptsCount, retriesCount }: TaskContext): StandaloneTaskResult {
    if (winner === null) throw new Error('a task that is done has a winner');
    const skipped = this.#skipped;
    return { winner, attempts: attemptsCount, retries: retriesCount, skipped };
  }
}
