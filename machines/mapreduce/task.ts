/**
 * The lifecycle of one task: idle, running with one or two attempts, and done once an attempt has
 * won. The coordinator steps one of these charts per task (`stepTask`), and the effects report how
 * attempts ended. A finished map task runs again if its output is lost (MapReduce §3.3), so
 * `failed` is the only final state.
 */
import { type SnapshotFrom, setup } from 'xstate';
import { type Reduced, reducerFor, unchanged } from '../reducer.js';
import { createResolver, createStepper } from '../step.js';
import {
  type AttemptFailure,
  type AttemptId,
  attemptId,
  type Counters,
  isFatal,
  LIVE_ATTEMPTS_MAX,
  type Progress,
  RECORD_DEATHS_MAX,
  type RecordId,
  type ResultFile,
  type TaskKind,
} from './job-spec.js';

type Micros = number;

/** The parts of the job's specification that a task needs. */
export interface TaskLimits {
  readonly maxAttempts: number;
  readonly taskTimeoutMicros: Micros;
  readonly skipBadRecords: boolean;
}

/** An attempt that may still win. */
export interface LiveAttempt {
  readonly id: AttemptId;
  /** The assigned worker. No other worker may report this attempt. */
  readonly worker: string;
  readonly incarnation: number;
  /** The epoch of the map output that the attempt reads (`JobContext.epoch`). */
  readonly epoch: number;
  /** Another attempt was live when this one began. */
  readonly isBackup: boolean;
  readonly startedAt: Micros;
  /**
   * When the attempt last made progress, or when it started if it has made none. The task timeout
   * counts from this time.
   */
  readonly progressAt: Micros;
  /** When the last heartbeat for the attempt arrived. */
  readonly heardAt: Micros;
  readonly progress: Progress;
}

/** The winning attempt and its results. */
export interface Winner {
  readonly id: AttemptId;
  readonly files: readonly ResultFile[];
  readonly counters: Counters;
  readonly durationMicros: Micros;
  readonly epoch: number;
}

export interface TaskContext {
  readonly kind: TaskKind;
  readonly index: number;
  readonly limits: TaskLimits;
  /** The number of attempts assigned so far, which is also the number of the latest one. */
  readonly attemptsCount: number;
  /** Attempts assigned while another one was live. */
  readonly backupsCount: number;
  /** Attempts that failed, timed out or were revoked. Losing to another attempt does not count. */
  readonly retriesCount: number;
  readonly live: readonly LiveAttempt[];
  /** Failures that count towards `maxAttempts`. */
  readonly failuresCount: number;
  readonly lastFailure: AttemptFailure | null;
  /**
   * The attempts that have timed out since a record was last skipped. Each gives the following
   * attempts more time (`stallLimitMicros`). Absent before the first timeout.
   */
  readonly timeoutsCount?: number;
  /** The number of attempts that failed on each record. */
  readonly deaths: readonly { readonly record: RecordId; readonly count: number }[];
  /** The bad records that later attempts skip, ordered by (input, offset). */
  readonly skip: readonly RecordId[];
  /** Set exactly while the task is done. */
  readonly winner: Winner | null;
  /** The previous winner, if its output was lost. The next winner's output is compared with it. */
  readonly lost: Winner | null;
}

export type TaskEvent =
  | {
      readonly type: 'attemptAssigned';
      readonly now: Micros;
      readonly worker: string;
      readonly incarnation: number;
      readonly epoch: number;
    }
  | {
      readonly type: 'attemptProgressed';
      readonly now: Micros;
      readonly attempt: AttemptId;
      readonly progress: Progress;
    }
  | {
      readonly type: 'attemptFinished';
      readonly now: Micros;
      readonly attempt: AttemptId;
      readonly files: readonly ResultFile[];
      readonly counters: Counters;
    }
  | {
      readonly type: 'attemptFailed';
      readonly attempt: AttemptId;
      readonly failure: AttemptFailure;
    }
  /**
   * The attempt's worker died or dropped it, or the attempt's input is lost. This does not count as
   * a task failure.
   */
  | { readonly type: 'attemptRevoked'; readonly attempt: AttemptId }
  /** A periodic check that ends attempts which have stalled. */
  | { readonly type: 'deadlinePassed'; readonly now: Micros }
  /** A reduce found the winner's output missing or corrupt. */
  | { readonly type: 'outputLost'; readonly attempt: AttemptId; readonly failure: AttemptFailure }
  /** The map output that this task read has changed, so its work must be discarded. */
  | { readonly type: 'inputChanged' };

/** How an attempt ended. Only `failed` and `timedOut` count as failures. */
export type AttemptEnd = 'won' | 'outrun' | 'failed' | 'timedOut' | 'silent' | 'revoked';

export type TaskEffect =
  | {
      readonly type: 'attemptEnded';
      readonly attempt: LiveAttempt;
      readonly end: AttemptEnd;
      /** Set if the attempt ended as `failed` or `timedOut`. */
      readonly failure: AttemptFailure | null;
    }
  | { readonly type: 'recordSkipped'; readonly record: RecordId; readonly cause: AttemptFailure };

interface TaskTypes {
  context: TaskContext;
  events: TaskEvent;
  emitted: TaskEffect;
  input: Pick<TaskContext, 'kind' | 'index' | 'limits'>;
  output: AttemptFailure | null;
}

// The reducers and guards of the `task` chart, which track the attempts at one task. An event for
// an attempt that is not live is stale and changes nothing. The coordinator also accepts a report
// only from the assigned worker. Together these rules ensure that a task has only one winner.

type Result = Reduced<TaskContext, TaskEffect>;
type On<T extends TaskEvent['type']> = Extract<TaskEvent, { type: T }>;

export const NO_PROGRESS: Progress = { bytes: 0, records: 0, pairs: 0 };

function isLiveAttempt(context: TaskContext, event: TaskEvent): boolean {
  return 'attempt' in event && find(context, event.attempt) !== undefined;
}

/** Returns true if the event ends every live attempt. */
function endsLastAttempt(context: TaskContext, event: TaskEvent): boolean {
  return context.live.every((attempt) => {
    if (event.type === 'deadlinePassed') return isStalled(context, attempt, event.now);
    return 'attempt' in event && event.attempt === attempt.id;
  });
}

/** Returns true if the event is the task's last allowed failure, or one that a retry cannot fix. */
function isFinalFailure(context: TaskContext, event: TaskEvent): boolean {
  // Whether a failure counts depends on the skipped records, so the guard asks the reducer.
  if (event.type === 'attemptFailed') return isExhausted(fail(context, event));
  if (event.type === 'deadlinePassed') return isExhausted(passDeadline(context, event));
  return event.type === 'outputLost' && isExhausted(loseOutput(context, event));
}

function isExhausted([{ failuresCount, limits, lastFailure }]: Result): boolean {
  if (lastFailure === null) return false;
  return failuresCount >= limits.maxAttempts || isFatal(lastFailure);
}

/**
 * The stall limit doubles at most this often. With the default timeout, ten attempts that hang then
 * take 20 + 40 + 8 × 80 = 700 s.
 */
const DOUBLINGS_MAX = 2;

/** Returns how long an attempt may make no progress. A slow task gets more time on each retry. */
function stallLimitMicros({ limits, timeoutsCount = 0 }: TaskContext): Micros {
  return 2 * limits.taskTimeoutMicros * 2 ** Math.min(timeoutsCount, DOUBLINGS_MAX);
}

function isSilent({ limits }: TaskContext, attempt: LiveAttempt, now: number): boolean {
  return now - attempt.heardAt >= limits.taskTimeoutMicros;
}

/** More time cannot help a worker that sends no heartbeats, so its limit never grows. */
function isStalled(context: TaskContext, attempt: LiveAttempt, now: number): boolean {
  const firstLimit = 2 * context.limits.taskTimeoutMicros;
  const limit = isSilent(context, attempt, now) ? firstLimit : stallLimitMicros(context);
  return now - attempt.progressAt >= limit;
}

function assign(context: TaskContext, event: On<'attemptAssigned'>): Result {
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

function noteProgress(context: TaskContext, event: On<'attemptProgressed'>): Result {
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
function finish(context: TaskContext, event: On<'attemptFinished'>): Result {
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

function fail(context: TaskContext, event: On<'attemptFailed'>): Result {
  const attempt = find(context, event.attempt);
  if (attempt === undefined) return unchanged(context);
  const [blamed, effects] = blame(without(context, attempt), event.failure);
  return [blamed, [ended(attempt, 'failed', event.failure), ...effects]];
}

function revoke(context: TaskContext, event: On<'attemptRevoked'>): Result {
  const attempt = find(context, event.attempt);
  if (attempt === undefined) return unchanged(context);
  return [without(context, attempt), [ended(attempt, 'revoked')]];
}

/**
 * Ends the stalled attempts. If the worker sent a heartbeat within the last timeout, the attempt is
 * hung and counts as a failure. Otherwise the worker is dead or partitioned, which does not count
 * against the task.
 */
function passDeadline(context: TaskContext, event: On<'deadlinePassed'>): Result {
  let next = context;
  const effects: TaskEffect[] = [];
  for (const attempt of context.live) {
    if (!isStalled(context, attempt, event.now)) continue;
    next = without(next, attempt);
    if (isSilent(context, attempt, event.now)) {
      effects.push(ended(attempt, 'silent'));
      continue;
    }
    const failure = hanging(attempt, stallLimitMicros(context));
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
function loseOutput(context: TaskContext, event: On<'outputLost'>): Result {
  const { winner } = context;
  if (winner === null || winner.id !== event.attempt) {
    throw new Error(`${event.attempt} is not the winner whose output could be lost`);
  }
  const [blamed, effects] = blame({ ...context, winner: null, lost: winner }, event.failure);
  return [blamed, effects];
}

function reset(context: TaskContext): Result {
  return dropLive({ ...context, winner: null });
}

/** Revokes all live attempts. */
function dropLive(context: TaskContext): Result {
  const retriesCount = context.retriesCount + context.live.length;
  return [
    { ...context, live: [], retriesCount },
    context.live.map((attempt) => ended(attempt, 'revoked')),
  ];
}

function hanging(attempt: LiveAttempt, limitMicros: Micros): AttemptFailure {
  const milliseconds = Math.round(limitMicros / 1000);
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
 * split with many bad records can still finish, and the stall limit returns to its first value.
 */
function blame(context: TaskContext, failure: AttemptFailure): Result {
  const counted = {
    ...context,
    failuresCount: context.failuresCount + 1,
    lastFailure: failure,
    ...(failure.kind === 'timeout' && { timeoutsCount: (context.timeoutsCount ?? 0) + 1 }),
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
      timeoutsCount: 0,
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

const on = reducerFor<TaskContext, TaskEvent, TaskEffect>();

export const taskMachine = setup({
  types: {} as TaskTypes,
  guards: {
    isLiveAttempt: ({ context, event }) => isLiveAttempt(context, event),
    endsLastAttempt: ({ context, event }) => endsLastAttempt(context, event),
    isFinalFailure: ({ context, event }) => isFinalFailure(context, event),
  },
  actions: {
    assign: on('attemptAssigned', assign),
    noteProgress: on('attemptProgressed', noteProgress),
    finish: on('attemptFinished', finish),
    fail: on('attemptFailed', fail),
    revoke: on('attemptRevoked', revoke),
    passDeadline: on('deadlinePassed', passDeadline),
    loseOutput: on('outputLost', loseOutput),
    reset: on('inputChanged', reset),
    dropLive: on('*', dropLive),
  },
}).createMachine({
  id: 'task',
  meta: { labels: 'descriptions', details: 'onRequest' },
  description: 'One map or reduce task and its attempts.',
  initial: 'idle',
  context: ({ input }) => ({
    kind: input.kind,
    index: input.index,
    limits: input.limits,
    attemptsCount: 0,
    backupsCount: 0,
    retriesCount: 0,
    live: [],
    failuresCount: 0,
    lastFailure: null,
    deaths: [],
    skip: [],
    winner: null,
    lost: null,
  }),
  output: ({ context }) => context.lastFailure,
  states: {
    idle: {
      description: 'No attempt is live. The task is waiting for a worker.',
      meta: { source: 'MapReduce §3.2: idle' },
      on: {
        attemptAssigned: { description: 'worker takes task', target: 'running', actions: 'assign' },
      },
    },
    running: {
      description: 'One or two attempts are live. The first to finish wins.',
      meta: { source: 'MapReduce §3.2: in-progress; §3.6: backup tasks' },
      // The task stays here if one attempt ends while another is still live.
      on: {
        attemptAssigned: { actions: 'assign' },
        attemptProgressed: { actions: 'noteProgress' },
        attemptFinished: {
          description: 'attempt finishes',
          guard: 'isLiveAttempt',
          target: 'done',
          actions: 'finish',
        },
        attemptFailed: [
          {
            description: 'too many failures',
            guard: 'isFinalFailure',
            target: 'failed',
            actions: 'fail',
          },
          {
            description: 'attempt fails',
            guard: 'endsLastAttempt',
            target: 'idle',
            actions: 'fail',
          },
          { actions: 'fail' },
        ],
        attemptRevoked: [
          {
            description: 'worker dies or aborts',
            guard: 'endsLastAttempt',
            target: 'idle',
            actions: 'revoke',
          },
          { actions: 'revoke' },
        ],
        deadlinePassed: [
          {
            description: 'too many failures',
            guard: 'isFinalFailure',
            target: 'failed',
            actions: 'passDeadline',
          },
          {
            description: 'attempt stalls',
            guard: 'endsLastAttempt',
            target: 'idle',
            actions: 'passDeadline',
          },
          { actions: 'passDeadline' },
        ],
        inputChanged: {
          description: 'reduce input changes',
          meta: { secondary: true },
          target: 'idle',
          actions: 'reset',
        },
      },
    },
    done: {
      description:
        'An attempt has won. The task runs again only if its output is lost or outdated.',
      meta: { source: 'MapReduce §3.2: completed; §3.3: re-execution of completed maps' },
      on: {
        outputLost: [
          {
            description: 'too many losses',
            guard: 'isFinalFailure',
            target: 'failed',
            actions: 'loseOutput',
          },
          { description: 'map output lost', target: 'idle', actions: 'loseOutput' },
        ],
        inputChanged: {
          description: 'reduce input changes',
          meta: { secondary: true },
          target: 'idle',
          actions: 'reset',
        },
      },
    },
    failed: {
      type: 'final',
      description: 'Too many attempts have failed, or one failed in a way that a retry cannot fix.',
      meta: { source: 'docs/inside/mapreduce.md#tasks-and-attempts' },
      entry: 'dropLive',
    },
  },
});

export type TaskValue = 'idle' | 'running' | 'done' | 'failed';

/** A task's state as plain data, which survives `structuredClone`, a log and the wire. */
export interface TaskState {
  readonly value: TaskValue;
  readonly context: TaskContext;
}

/** All tasks can share one stepper, because it keeps no state (`machines/step.ts`). */
const stepper = createStepper(taskMachine);
const resolve = createResolver(taskMachine);

export function initialTask(kind: TaskKind, index: number, limits: TaskLimits): TaskState {
  return plain(stepper.initial({ kind, index, limits })[0]);
}

/** Applies one event to a task. An event that the state does not handle changes nothing. */
export function stepTask(task: TaskState, event: TaskEvent): [TaskState, readonly TaskEffect[]] {
  if (task.value === 'failed') return [task, []];
  const before = resolve(task.value, task.context);
  const [after, effects] = stepper.step(before, event);
  return [plain(after), effects];
}

function plain(snapshot: SnapshotFrom<typeof taskMachine>): TaskState {
  return { value: snapshot.value as TaskValue, context: snapshot.context };
}
