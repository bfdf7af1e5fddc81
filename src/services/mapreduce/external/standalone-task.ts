/**
 * Runs one task without a coordinator, for jobs whose tasks an external scheduler starts. It uses
 * the same `task` chart for retries and the same port for attempts as a local job.
 */

import { EventEmitter, on } from 'node:events';
import type {
  AttemptId,
  JobSpec,
  SkippedRecord,
  Split,
} from '../../../../machines/mapreduce/job-spec.js';
import {
  attemptId,
  type MapAttempt,
  type ReduceAttempt,
} from '../../../../machines/mapreduce/job-spec.js';
import { describeFailure } from '../../../../machines/mapreduce/job-tasks.js';
import type { AttemptEvent } from '../../../../machines/mapreduce/mr-worker.js';
import {
  initialTask,
  NO_PROGRESS,
  stepTask,
  type TaskEffect,
  type TaskEvent,
  type TaskState,
  type Winner,
} from '../../../../machines/mapreduce/task.js';
import { onAbort } from '../../../runtime/support/aborted.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { clearInterval, performance, setInterval } from '../../../runtime/support/timers.js';
import { PiscinaTasks } from '../attempt/piscina-tasks.js';
import { asJobFailed } from '../job/job-failure.js';
import { describeKey, type FrequentKey, withFrequentKey } from '../sort/frequent-key.js';

/** The part of an assignment that is the same for all attempts. */
export type TaskInput = Pick<MapAttempt, 'task'> | Pick<ReduceAttempt, 'task' | 'inputs'>;

export interface StandaloneTaskOptions {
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
  job: JobSpec,
  input: TaskInput,
  { signal, onRetry, onSlow }: StandaloneTaskOptions,
): Promise<StandaloneTaskResult> {
  signal.throwIfAborted();
  const { task } = input;
  const splits = task.kind === 'map' ? task.splits : [];
  const skipped: SkippedRecord[] = [];
  const reportSlowKey = slowKeyReporter(job, onSlow);
  const { tasks, nextEvent, close } = openTasks(job, signal);
  let state = initialTask(task.kind, task.index, job);
  let progress = NO_PROGRESS;

  const perform = (effect: TaskEffect): void => {
    if (effect.type === 'recordSkipped') {
      const { record, cause } = effect;
      const file = splits.find((it) => it.input === record.input)?.file ?? '';
      skipped.push({ ...record, file, message: cause.message });
    } else if (effect.end !== 'won') {
      if (effect.end === 'timedOut') tasks.abort(effect.attempt.id);
      onRetry(`attempt ${effect.attempt.id}: ${effect.failure?.message ?? effect.end}`);
    }
  };
  const step = (event: TaskEvent): void => {
    const [next, effects] = stepTask(state, event);
    state = next;
    for (const effect of effects) perform(effect);
  };
  const handle = (event: AttemptEvent | Tick, attempt: AttemptId, now: number): void => {
    if (event.type === 'attemptFinished') step({ ...event, now });
    else if (event.type === 'attemptFailed') step(event);
    else if (event.type === 'attemptProgress') {
      progress = event.progress;
      step({ ...event, type: 'attemptProgressed', now });
    } else {
      // A tick is the attempt's heartbeat, and also makes a stalled attempt time out.
      reportSlowKey(tasks.frequentKey, now);
      step({ type: 'attemptProgressed', now, attempt, progress });
      step({ type: 'deadlinePassed', now });
    }
  };

  try {
    while (state.value === 'idle') {
      step({ type: 'attemptAssigned', now: nowMicros(), ...WORKER });
      const { attemptsCount: attempt, skip } = state.context;
      const id = attemptId(task.kind, task.index, attempt);
      progress = NO_PROGRESS;
      tasks.start({ id, attempt, job, ...('inputs' in input ? input : { ...input, skip }) });
      while (state.context.live.length > 0) handle(await nextEvent(), id, nowMicros());
    }
    const { winner, attemptsCount: attempts, retriesCount: retries } = state.context;
    if (winner === null) throw asJobFailed(taskFailure(state, splits, tasks.frequentKey), job);
    return { winner, attempts, retries, skipped };
  } finally {
    await close();
  }
}

type Tick = { readonly type: 'tick' };

const WORKER = { worker: 'this process', incarnation: 1, epoch: 0 };
const nowMicros = (): number => Math.trunc(performance.now() * 1000);

/** Opens a tasks port, and queues its events together with ten ticks per task timeout. */
function openTasks(job: JobSpec, signal: AbortSignal) {
  // The empty listener drops the errors after the first, which rejects `nextEvent`.
  const emitter = new EventEmitter().on('error', () => {});
  const queue = on(emitter, 'event');
  const emit = (event: unknown) => void emitter.emit('event', event);
  const timer = setInterval(() => emit({ type: 'tick' }), job.taskTimeoutMicros / 10_000);
  const unsubscribe = onAbort(signal, () => emitter.emit('error', signal.reason));
  const tasks = new PiscinaTasks(
    { complete: (_, event) => emit(event), onStop: () => {} },
    { notStarted: (message) => emitter.emit('error', new ConclaveError('ACTOR_FAILED', message)) },
  );
  const nextEvent = async (): Promise<AttemptEvent | Tick> => (await queue.next()).value?.[0];
  const close = (): Promise<void> => {
    clearInterval(timer);
    unsubscribe();
    return tasks.stop();
  };
  return { tasks, nextEvent, close };
}

/** Reports a frequent key once, when attempts have been reducing it for the task timeout. */
function slowKeyReporter(job: JobSpec, onSlow: (message: string) => void) {
  let current: { readonly key: string; dueAt: number } | undefined;
  return (frequent: FrequentKey | undefined, now: number): void => {
    if (frequent === undefined) return;
    const { key } = frequent;
    if (current?.key !== key) current = { key, dueAt: now + job.taskTimeoutMicros };
    if (now < current.dueAt) return;
    current.dueAt = Number.POSITIVE_INFINITY;
    onSlow(describeKey(frequent));
  };
}

/** For a timeout, the error names the frequent key, which the chart does not know. */
function taskFailure({ value, context }: TaskState, splits: readonly Split[], key?: FrequentKey) {
  const last = context.lastFailure;
  const lastFailure = last?.kind === 'timeout' ? withFrequentKey(last, key) : last;
  return describeFailure({ value, context: { ...context, lastFailure } }, splits);
}
