/**
 * The lifecycle of one task: idle, running with one or two attempts, and done once an attempt has
 * won. The coordinator steps one of these charts per task (`stepTask`), and the effects report how
 * attempts ended. A finished map task runs again if its output is lost (MapReduce §3.3), so
 * `failed` is the only final state.
 */
import { type SnapshotFrom, setup } from 'xstate';
import { reducerFor } from '../reducer.js';
import { createResolver, createStepper } from '../step.js';
import type {
  AttemptFailure,
  AttemptId,
  Counters,
  Progress,
  RecordId,
  ResultFile,
  TaskKind,
} from './job-spec.js';
import {
  assign,
  dropLive,
  endsLastAttempt,
  fail,
  finish,
  isFinalFailure,
  isLiveAttempt,
  loseOutput,
  noteProgress,
  passDeadline,
  reset,
  revoke,
} from './task-attempts.js';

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
            description: 'worker dies',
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
        inputChanged: { description: 'reduce input changes', target: 'idle', actions: 'reset' },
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
        inputChanged: { description: 'reduce input changes', target: 'idle', actions: 'reset' },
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
