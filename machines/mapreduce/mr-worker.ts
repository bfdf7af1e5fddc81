/**
 * The worker's chart. A worker requests the job's configuration, then requests one task after
 * another and runs each through its `tasks` port. The worker initiates every call and retries lost
 * ones. After `TRIES_MAX` consecutive requests without a reply, it assumes that the coordinator is
 * gone.
 */
import { setup } from 'xstate';
import { type Reduced, reducerFor, unchanged } from '../reducer.js';
import type { Call, MrWorkerEffect } from './effects.js';
import type {
  Assignment,
  AttemptFailure,
  AttemptId,
  Counters,
  JobSpec,
  Progress,
  ResultFile,
} from './job-spec.js';
import type { NextTaskResult, Report, WorkerConfigResult, WorkerTimings } from './messages.js';
import { NO_PROGRESS } from './task.js';

export interface MrWorkerContext {
  readonly worker: string;
  readonly incarnation: number;
  /** The address of the coordinator. */
  readonly coordinator: string;
  /** Matches replies to requests. Incremented for every request, including retries. */
  readonly correlation: number;
  /** A heartbeat (`taskProgress`) is in flight. */
  readonly isBeatOut: boolean;
  /** The number of the latest `nextTask` (`NextTask.sequence`). */
  readonly sequence: number;
  /** The number of consecutive requests without a reply. */
  readonly tries: number;
  readonly spec: JobSpec | null;
  readonly timings: WorkerTimings | null;
  /** The running attempt. `progress` is its latest progress. */
  readonly assignment: Assignment | null;
  readonly progress: Progress;
  /** The outcome to report in the next `nextTask`. It is kept until that request gets a reply. */
  readonly report: Report | null;
}

type TaskReply = Pick<NextTaskResult, 'sequence' | 'previous'>;

export type MrWorkerEvent =
  | { readonly type: 'configReceived'; readonly result: WorkerConfigResult }
  | (TaskReply & { readonly type: 'taskGiven'; readonly assignment: Assignment })
  | (TaskReply & { readonly type: 'waitTold'; readonly micros: number })
  | (TaskReply & { readonly type: 'terminateTold' })
  /** The coordinator has acknowledged the heartbeat, and the attempt may continue. */
  | { readonly type: 'attemptContinued'; readonly attempt: AttemptId }
  /** The attempt can no longer win. */
  | { readonly type: 'attemptCancelled'; readonly attempt: AttemptId }
  /** A request has timed out. */
  | { readonly type: 'callUnanswered'; readonly correlation: number }
  | { readonly type: 'retryDue' }
  | { readonly type: 'askDue' }
  | { readonly type: 'beatDue' }
  | AttemptEvent;

/** The events with which the tasks port reports on an attempt. */
export type AttemptEvent =
  | {
      readonly type: 'attemptFinished';
      readonly attempt: AttemptId;
      /**
       * A map attempt has one file per partition, including empty partitions. A reduce attempt has
       * one file.
       */
      readonly files: readonly ResultFile[];
      readonly counters: Counters;
    }
  | {
      readonly type: 'attemptFailed';
      readonly attempt: AttemptId;
      readonly failure: AttemptFailure;
    }
  /**
   * Sent at least once per tenth of the task timeout while the attempt makes progress. It is also
   * sent when the attempt is starting and when its thread begins to run.
   */
  | {
      readonly type: 'attemptProgress';
      readonly attempt: AttemptId;
      readonly progress: Progress;
    };

/** @public The declaration of `mrWorkerActor` names this type. */
export interface MrWorkerInput {
  readonly worker: string;
  readonly incarnation: number;
  readonly coordinator: string;
}

interface MrWorkerTypes {
  context: MrWorkerContext;
  events: MrWorkerEvent;
  emitted: MrWorkerEffect;
  input: MrWorkerInput;
}

const on = reducerFor<MrWorkerContext, MrWorkerEvent, MrWorkerEffect>();

/**
 * The transitions that both `calling` states take when a request times out. The retry is sent from
 * their sibling state, `pausing`.
 */
const UNANSWERED = [
  {
    description: 'coordinator is gone',
    guard: 'isLastTry',
    target: '#mr-worker.orphaned',
    actions: 'logGone',
  },
  {
    description: 'request times out',
    guard: 'isCurrentCall',
    target: 'pausing',
    actions: 'countTry',
  },
] as const;
const RETRY_TIMER = { retry: '0.1 s, doubled up to 1 s' };

export const mrWorkerMachine = setup({
  types: {} as MrWorkerTypes,
  guards: {
    isCurrentCall: ({ context, event }) => isCurrentCall(context, event),
    isLastTry: ({ context, event }) => isLastTry(context, event),
    isCurrentSequence: ({ context, event }) => isCurrentSequence(context, event),
    isCurrentAttempt: ({ context, event }) => isCurrentAttempt(context, event),
  },
  actions: {
    askConfig: on('*', askConfig),
    askNext: on('*', askNext),
    askAgain: on('*', askAgain),
    pause: on('*', pause),
    countTry: on('callUnanswered', countTry),
    noteConfig: on('configReceived', noteConfig),
    noteAnswer: on('attemptContinued', noteAnswer),
    takeVerdict: on(['taskGiven', 'waitTold', 'terminateTold'], takeVerdict),
    start: on('taskGiven', start),
    wait: on('waitTold', wait),
    sendHeartbeat: on('beatDue', sendHeartbeat),
    cancelHeartbeat: on('*', cancelHeartbeat),
    noteProgress: on('attemptProgress', noteProgress),
    noteFinish: on('attemptFinished', noteFinish),
    noteFailure: on('attemptFailed', noteFailure),
    abort: on('*', abort),
    logGone: on('*', logGone),
  },
}).createMachine({
  id: 'mr-worker',
  meta: { labels: 'descriptions' },
  description: 'A MapReduce worker: requests tasks and runs them.',
  initial: 'configuring',
  context: ({ input }) => ({
    ...input,
    correlation: 0,
    isBeatOut: false,
    sequence: 0,
    tries: 0,
    spec: null,
    timings: null,
    assignment: null,
    progress: { bytes: 0, records: 0, pairs: 0 },
    report: null,
  }),
  states: {
    configuring: {
      description: 'Requests the configuration of the job (WorkerConfig).',
      meta: { source: 'docs/inside/mapreduce.md', collapsed: true },
      initial: 'calling',
      on: {
        configReceived: {
          description: 'receives job configuration',
          target: 'asking',
          actions: 'noteConfig',
        },
      },
      states: {
        calling: {
          description: 'The request is in flight.',
          meta: { source: 'docs/inside/mapreduce.md' },
          entry: 'askConfig',
          on: {
            callUnanswered: UNANSWERED,
          },
        },
        pausing: {
          description: 'Backs off before retrying the request.',
          meta: {
            source: 'docs/inside/mapreduce.md',
            timers: RETRY_TIMER,
          },
          entry: 'pause',
          on: { retryDue: { description: 'backoff ends', target: 'calling' } },
        },
      },
    },
    asking: {
      description: 'Reports the previous attempt and requests the next task (NextTask).',
      meta: { source: 'MapReduce §3.1 steps 3-7', collapsed: true },
      initial: 'calling',
      entry: 'askNext',
      on: {
        taskGiven: {
          description: 'receives a task',
          guard: 'isCurrentSequence',
          target: 'running',
          actions: ['takeVerdict', 'start'],
        },
        waitTold: {
          description: 'no task available',
          guard: 'isCurrentSequence',
          target: 'waiting',
          actions: ['takeVerdict', 'wait'],
        },
        terminateTold: {
          description: 'job has ended',
          guard: 'isCurrentSequence',
          target: 'dismissed',
          actions: 'takeVerdict',
        },
      },
      states: {
        calling: {
          description: 'The request is in flight.',
          meta: { source: 'docs/inside/mapreduce.md' },
          on: {
            callUnanswered: UNANSWERED,
          },
        },
        pausing: {
          description: 'Backs off before retrying the request with the same sequence number.',
          meta: {
            source: 'docs/inside/mapreduce.md',
            timers: RETRY_TIMER,
          },
          entry: 'pause',
          on: { retryDue: { description: 'backoff ends', target: 'calling', actions: 'askAgain' } },
        },
      },
    },
    waiting: {
      description: 'No task was available. Waits for the given delay, then asks again.',
      meta: { source: 'docs/inside/mapreduce.md', timers: { ask: 'set by the coordinator' } },
      on: { askDue: { description: 'wait ends', target: 'asking' } },
    },
    running: {
      description: 'Runs an attempt and sends heartbeats to the coordinator.',
      meta: { source: 'MapReduce §3.1 steps 3, 6; §3.3', timers: { beat: 'T/10' } },
      exit: 'cancelHeartbeat',
      on: {
        attemptProgress: { guard: 'isCurrentAttempt', actions: 'noteProgress' },
        attemptFinished: {
          description: 'attempt finishes',
          guard: 'isCurrentAttempt',
          target: 'asking',
          actions: 'noteFinish',
        },
        attemptFailed: {
          description: 'attempt fails',
          guard: 'isCurrentAttempt',
          target: 'asking',
          actions: 'noteFailure',
        },
        beatDue: { actions: 'sendHeartbeat' },
        attemptContinued: { guard: 'isCurrentAttempt', actions: 'noteAnswer' },
        attemptCancelled: {
          description: 'coordinator cancels attempt',
          meta: { secondary: true },
          guard: 'isCurrentAttempt',
          target: 'asking',
          actions: 'abort',
        },
        callUnanswered: [
          {
            description: 'coordinator is gone',
            guard: 'isLastTry',
            target: 'orphaned',
            actions: ['abort', 'logGone'],
          },
          { guard: 'isCurrentCall', actions: 'countTry' },
        ],
      },
    },
    dismissed: {
      type: 'final',
      description: 'The job has ended, and the worker exits.',
      meta: { source: 'the early-exit test of the labs: workers exit by themselves' },
    },
    orphaned: {
      type: 'final',
      description: 'The coordinator stopped replying, and the worker exits.',
      meta: { source: 'docs/inside/mapreduce.md' },
    },
  },
});

// ---- The reducers and guards of the `mr-worker` chart, for its requests, replies and attempts.

type Context = MrWorkerContext;
type Result = Reduced<MrWorkerContext, MrWorkerEffect>;
type On<T extends MrWorkerEvent['type']> = Extract<MrWorkerEvent, { type: T }>;

/** A worker stops after this many consecutive requests without a reply. */
export const TRIES_MAX = 10;
/** The request timeout until the coordinator has sent the job's timings. */
const FIRST_CALL_TIMEOUT_MICROS = 1_000_000;
const PAUSE_MICROS_MIN = 100_000;
const PAUSE_MICROS_MAX = 1_000_000;

function isCurrentCall(context: Context, event: MrWorkerEvent): boolean {
  return event.type === 'callUnanswered' && event.correlation === context.correlation;
}

function isLastTry(context: Context, event: MrWorkerEvent): boolean {
  return isCurrentCall(context, event) && context.tries + 1 >= TRIES_MAX;
}

/** Filters out replies to earlier `nextTask` requests. */
function isCurrentSequence(context: Context, event: MrWorkerEvent): boolean {
  return 'sequence' in event && event.sequence === context.sequence;
}

/** Filters out late events from an attempt that the worker has abandoned. */
function isCurrentAttempt(context: Context, event: MrWorkerEvent): boolean {
  return 'attempt' in event && event.attempt === context.assignment?.id;
}

/** Sends a request to the coordinator with a new correlation number. */
function request(context: Context, call: Call, timeoutMicros: number): Result {
  const to = context.coordinator;
  const correlation = context.correlation + 1;
  return [{ ...context, correlation }, [{ type: 'call', to, call, correlation, timeoutMicros }]];
}

function askConfig(context: Context): Result {
  const body = { worker: context.worker, incarnation: context.incarnation };
  return request(context, { kind: 'workerConfig', body }, FIRST_CALL_TIMEOUT_MICROS);
}

/** Sends `nextTask` with a new sequence number. */
function askNext(context: Context): Result {
  return askAgain({ ...context, sequence: context.sequence + 1, isBeatOut: false });
}

/** Sends `nextTask` with the current sequence number. The coordinator deduplicates the report. */
function askAgain(context: Context): Result {
  const { worker, incarnation, sequence, report, timings } = context;
  if (timings === null) throw new Error('a worker that asks for tasks has its configuration');
  const body = { worker, incarnation, sequence, previous: report };
  const timeoutMicros = timings.parkMicros + timings.callTimeoutMicros;
  return request(context, { kind: 'nextTask', body }, timeoutMicros);
}

function countTry(context: Context): Result {
  return unchanged({ ...context, tries: context.tries + 1, isBeatOut: false });
}

function pause(context: Context): Result {
  const doubled = PAUSE_MICROS_MIN * 2 ** Math.min(10, Math.max(0, context.tries - 1));
  const delayMicros = Math.min(PAUSE_MICROS_MAX, doubled);
  return [context, [{ type: 'setTimer', timer: 'retry', delayMicros }]];
}

function noteConfig(context: Context, event: On<'configReceived'>): Result {
  const { spec, timings } = event.result;
  return [{ ...context, spec, timings, tries: 0 }, [{ type: 'cancelTimer', timer: 'retry' }]];
}

function noteAnswer(context: Context): Result {
  return unchanged({ ...context, tries: 0, isBeatOut: false });
}

/** Handles the coordinator's verdict on the report, and deletes the files of a rejected attempt. */
function takeVerdict(
  context: Context,
  event: On<'taskGiven' | 'waitTold' | 'terminateTold'>,
): Result {
  const effects: MrWorkerEffect[] = [{ type: 'cancelTimer', timer: 'retry' }];
  if (event.previous === 'rejected' && context.report !== null) {
    effects.push({ type: 'abortAttempt', attempt: context.report.attempt });
  }
  return [{ ...context, report: null, tries: 0 }, effects];
}

function start(context: Context, event: On<'taskGiven'>): Result {
  const { spec, timings } = context;
  const { assignment } = event;
  if (spec === null || timings === null)
    throw new Error('a worker that runs has its configuration');
  return [
    { ...context, assignment, progress: NO_PROGRESS },
    [
      { type: 'startAttempt', assignment, spec },
      { type: 'setTimer', timer: 'beat', delayMicros: timings.beatMicros },
    ],
  ];
}

function wait(context: Context, event: On<'waitTold'>): Result {
  return [context, [{ type: 'setTimer', timer: 'ask', delayMicros: event.micros }]];
}

/**
 * Sends a heartbeat unless one is already in flight. During an outage, the worker therefore uses
 * only one of its `TRIES_MAX` tries per request timeout.
 */
function sendHeartbeat(context: Context): Result {
  const { worker, incarnation, assignment, progress, timings } = context;
  if (assignment === null || timings === null)
    throw new Error('a heartbeat requires a running task');
  const armed: MrWorkerEffect = {
    type: 'setTimer',
    timer: 'beat',
    delayMicros: timings.beatMicros,
  };
  if (context.isBeatOut) return [context, [armed]];
  const body = { worker, incarnation, attempt: assignment.id, progress };
  const [next, sent] = request(context, { kind: 'taskProgress', body }, timings.callTimeoutMicros);
  return [{ ...next, isBeatOut: true }, [armed, ...sent]];
}

function cancelHeartbeat(context: Context): Result {
  return [context, [{ type: 'cancelTimer', timer: 'beat' }]];
}

function noteProgress(context: Context, event: On<'attemptProgress'>): Result {
  return unchanged({ ...context, progress: event.progress });
}

function noteFinish(context: Context, event: On<'attemptFinished'>): Result {
  const { attempt, files, counters } = event;
  const report = { type: 'finished', attempt, files, counters } as const;
  return unchanged({ ...context, assignment: null, report });
}

function noteFailure(context: Context, event: On<'attemptFailed'>): Result {
  const { attempt, failure } = event;
  return unchanged({
    ...context,
    assignment: null,
    report: { type: 'failed', attempt, failure },
  });
}

function abort(context: Context): Result {
  const attempt: AttemptId | undefined = context.assignment?.id;
  if (attempt === undefined) return unchanged(context);
  const effects: MrWorkerEffect[] = [{ type: 'abortAttempt', attempt }];
  return [{ ...context, assignment: null, tries: 0, isBeatOut: false }, effects];
}

function logGone(context: Context): Result {
  const message = `no answer from '${context.coordinator}' to ${TRIES_MAX} calls: stopping`;
  return [context, [{ type: 'log', message }]];
}
