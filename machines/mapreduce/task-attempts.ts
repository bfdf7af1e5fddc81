/**
 * The reducers and guards of the `task` chart, which track the attempts at one task. An event for
 * an attempt that is not live is stale and changes nothing. The coordinator also accepts a report
 * only from the assigned worker. Together these rules ensure that a task has only one winner.
 */
import { type Reduced, unchanged } from '../reducer.js';
import {
  type AttemptFailure,
  type AttemptId,
  attemptId,
  isFatal,
  LIVE_ATTEMPTS_MAX,
  type Progress,
  RECORD_DEATHS_MAX,
  type RecordId,
} from './job-spec.js';
import type { AttemptEnd, LiveAttempt, TaskContext, TaskEffect, TaskEvent } from './task.js';

type Result = Reduced<TaskContext, TaskEffect>;
type On<T extends TaskEvent['type']> = Extract<TaskEvent, { type: T }>;

export const NO_PROGRESS: Progress = { bytes: 0, records: 0, pairs: 0 };

export function isLiveAttempt(context: TaskContext, event: TaskEvent): boolean {
  return 'attempt' in event && find(context, event.attempt) !== undefined;
}

/** Returns true if the event ends every live attempt. */
export function endsLastAttempt(context: TaskContext, event: TaskEvent): boolean {
  return context.live.every((attempt) => {
    if (event.type === 'deadlinePassed') return isStalled(context, attempt, event.now);
    return 'attempt' in event && event.attempt === attempt.id;
  });
}

/** Returns true if the event is the task's last allowed failure, or one that a retry cannot fix. */
export function isFinalFailure(context: TaskContext, event: TaskEvent): boolean {
  // Whether a failure counts depends on the skipped records, so the guard asks the reducer.
  if (event.type === 'attemptFailed') return isExhausted(fail(context, event));
  if (event.type === 'deadlinePassed') return isExhausted(passDeadline(context, event));
  return event.type === 'outputLost' && isExhausted(loseOutput(context, event));
}

function isExhausted([{ failuresCount, limits, lastFailure }]: Result): boolean {
  if (lastFailure === null) return false;
  return failuresCount >= limits.maxAttempts || isFatal(lastFailure);
}

function isStalled({ limits }: TaskContext, attempt: LiveAttempt, now: number): boolean {
  return now - attempt.progressAt >= 2 * limits.taskTimeoutMicros;
}

export function assign(context: TaskContext, event: On<'attemptAssigned'>): Result {
  if (context.live.length >= LIVE_ATTEMPTS_MAX) {
    throw new Error(`task ${context.kind} ${context.index} has enough live attempts`);
  }
  const number = context.attemptsCount + 1;
  const attempt: LiveAttempt = {
    id: attemptId(context.kind, context.index, number),
    worker: event.worker,
    incarnation: event.incarnation,
    epoch: event.epoch,
    isBackup: context.live.length > 0,
    startedAt: event.now,
    progressAt: event.now,
    heardAt: event.now,
    progress: NO_PROGRESS,
  };
  const backupsCount = context.backupsCount + (attempt.isBackup ? 1 : 0);
  const live = [...context.live, attempt];
  return [{ ...context, attemptsCount: number, backupsCount, live }, []];
}

export function noteProgress(context: TaskContext, event: On<'attemptProgressed'>): Result {
  const attempt = find(context, event.attempt);
  if (attempt === undefined) return unchanged(context);
  const heard = { ...attempt, heardAt: event.now };
  const next = isFurther(event.progress, attempt.progress)
    ? { ...heard, progressAt: event.now, progress: event.progress }
    : { ...heard, progress: withLaterRecord(attempt.progress, event.progress) };
  return [{ ...context, live: context.live.map((it) => (it === attempt ? next : it)) }, []];
}

/**
 * Returns true if the report restarts the timeout. Reports can arrive out of order, so only larger
 * counters count. Starting a thread or process is slow on a busy machine, so the timeout also
 * restarts during startup and when startup ends.
 */
function isFurther(next: Progress, last: Progress): boolean {
  if (last.isStarting === true || next.isStarting === true) return isUntouched(last);
  return next.bytes > last.bytes || next.records > last.records || next.pairs > last.pairs;
}

function isUntouched({ bytes, records, pairs, record }: Progress): boolean {
  return bytes + records + pairs === 0 && record === undefined;
}

/**
 * Updates the current record when the counters are unchanged. That is not progress, but if the
 * attempt then hangs, the failure is attributed to this record.
 */
function withLaterRecord(last: Progress, next: Progress): Progress {
  const isSameCount = next.bytes === last.bytes && next.records === last.records;
  if (!isSameCount || next.pairs !== last.pairs || next.record === undefined) return last;
  const isLater = last.record === undefined || byPosition(next.record, last.record) > 0;
  return isLater ? { ...last, record: next.record } : last;
}

/** The first attempt to finish wins, and any other live attempt is dropped. */
export function finish(context: TaskContext, event: On<'attemptFinished'>): Result {
  const attempt = find(context, event.attempt);
  if (attempt === undefined) throw new Error(`${event.attempt} is not live and cannot win`);
  const winner = {
    id: attempt.id,
    files: event.files,
    counters: event.counters,
    durationMicros: event.now - attempt.startedAt,
    epoch: attempt.epoch,
  };
  const effects = context.live.map((it) => ended(it, it === attempt ? 'won' : 'outrun'));
  return [{ ...context, winner, live: [] }, effects];
}

export function fail(context: TaskContext, event: On<'attemptFailed'>): Result {
  const attempt = find(context, event.attempt);
  if (attempt === undefined) return unchanged(context);
  const [blamed, effects] = blame(without(context, attempt), event.failure);
  return [blamed, [ended(attempt, 'failed', event.failure), ...effects]];
}

export function revoke(context: TaskContext, event: On<'attemptRevoked'>): Result {
  const attempt = find(context, event.attempt);
  if (attempt === undefined) return unchanged(context);
  return [without(context, attempt), [ended(attempt, 'revoked')]];
}

/**
 * Ends attempts that made no progress for twice the timeout. If the worker sent a heartbeat within
 * the last timeout, the attempt is hung and counts as a failure. Otherwise the worker is dead or
 * partitioned, which does not count against the task.
 */
export function passDeadline(context: TaskContext, event: On<'deadlinePassed'>): Result {
  let next = context;
  const effects: TaskEffect[] = [];
  const { taskTimeoutMicros } = context.limits;
  for (const attempt of context.live) {
    if (!isStalled(context, attempt, event.now)) continue;
    next = without(next, attempt);
    if (event.now - attempt.heardAt >= taskTimeoutMicros) {
      effects.push(ended(attempt, 'silent'));
      continue;
    }
    const failure = hanging(attempt, taskTimeoutMicros);
    const [blamed, more] = blame(next, failure);
    next = blamed;
    effects.push(ended(attempt, 'timedOut', failure), ...more);
  }
  return [next, effects];
}

/**
 * Handles the loss of the task's output. The loss counts as a failure, so the job eventually fails
 * if the output is lost repeatedly.
 */
export function loseOutput(context: TaskContext, event: On<'outputLost'>): Result {
  const { winner } = context;
  if (winner === null || winner.id !== event.attempt) {
    throw new Error(`${event.attempt} is not the winner whose output could be lost`);
  }
  const [blamed, effects] = blame({ ...context, winner: null, lost: winner }, event.failure);
  return [blamed, effects];
}

export function reset(context: TaskContext): Result {
  return dropLive({ ...context, winner: null });
}

/** Revokes all live attempts. */
export function dropLive(context: TaskContext): Result {
  const retriesCount = context.retriesCount + context.live.length;
  return [
    { ...context, live: [], retriesCount },
    context.live.map((attempt) => ended(attempt, 'revoked')),
  ];
}

function hanging(attempt: LiveAttempt, taskTimeoutMicros: number): AttemptFailure {
  const milliseconds = Math.round((2 * taskTimeoutMicros) / 1000);
  const { record } = attempt.progress;
  return {
    kind: 'timeout',
    message: `no progress for ${milliseconds} ms`,
    ...(record === undefined ? {} : { record }),
  };
}

/**
 * Counts a failure. If skipping is enabled and `RECORD_DEATHS_MAX` attempts have failed on one
 * record, later attempts skip that record (MapReduce §4.6). Those failures then stop counting, so a
 * split with many bad records can still finish.
 */
function blame(context: TaskContext, failure: AttemptFailure): Result {
  const counted = {
    ...context,
    failuresCount: context.failuresCount + 1,
    lastFailure: failure,
  };
  const { record } = failure;
  if (record === undefined || !context.limits.skipBadRecords) return [counted, []];
  // A backup that started before the record was skipped can still fail on it.
  if (context.skip.some((it) => isSame(it, record))) return [context, []];
  const deaths = withDeath(context.deaths, record);
  const count = deaths.find((it) => isSame(it.record, record))?.count ?? 0;
  if (count < RECORD_DEATHS_MAX) return [{ ...counted, deaths }, []];
  return [
    {
      ...counted,
      failuresCount: Math.max(0, counted.failuresCount - count),
      deaths: deaths.filter((it) => !isSame(it.record, record)),
      skip: [...context.skip, record].sort(byPosition),
    },
    [{ type: 'recordSkipped', record, cause: failure }],
  ];
}

function withDeath(deaths: TaskContext['deaths'], record: RecordId): TaskContext['deaths'] {
  const known = deaths.some((it) => isSame(it.record, record));
  if (!known) return [...deaths, { record, count: 1 }];
  return deaths.map((it) => (isSame(it.record, record) ? { record, count: it.count + 1 } : it));
}

function isSame(a: RecordId, b: RecordId): boolean {
  return a.input === b.input && a.offset === b.offset;
}

function byPosition(a: RecordId, b: RecordId): number {
  return a.input - b.input || a.offset - b.offset;
}

function find(context: TaskContext, id: AttemptId): LiveAttempt | undefined {
  return context.live.find((attempt) => attempt.id === id);
}

/** Removes an unsuccessful attempt and counts a retry. */
function without(context: TaskContext, gone: LiveAttempt): TaskContext {
  const live = context.live.filter((attempt) => attempt.id !== gone.id);
  return { ...context, live, retriesCount: context.retriesCount + 1 };
}

function ended(
  attempt: LiveAttempt,
  end: AttemptEnd,
  failure: AttemptFailure | null = null,
): TaskEffect {
  return { type: 'attemptEnded', attempt, end, failure };
}
