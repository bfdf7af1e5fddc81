/**
 * The worker's chart. A worker requests the job's configuration, then requests one task after
 * another and runs each through its `tasks` port. The worker initiates every call and retries lost
 * ones. After `TRIES_MAX` consecutive requests without a reply, it assumes that the coordinator is
 * gone.
 */
import { setup } from 'xstate';
import { firstCorrelation } from '../correlation.js';
import { reducerFor } from '../reducer.js';
import type { MrWorkerEffect } from './effects.js';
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
import {
  abort,
  askAgain,
  askConfig,
  askNext,
  cancelHeartbeat,
  countTry,
  isCurrentAttempt,
  isCurrentCall,
  isCurrentSequence,
  isLastTry,
  logGone,
  noteAnswer,
  noteConfig,
  noteFailure,
  noteFinish,
  noteProgress,
  pause,
  sendHeartbeat,
  start,
  takeVerdict,
  wait,
} from './mr-worker-calls.js';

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

export type MrWorkerEvent =
  | { readonly type: 'configReceived'; readonly result: WorkerConfigResult }
  | {
      readonly type: 'taskGiven';
      readonly sequence: number;
      readonly previous: NextTaskResult['previous'];
      readonly assignment: Assignment;
    }
  | {
      readonly type: 'waitTold';
      readonly sequence: number;
      readonly previous: NextTaskResult['previous'];
      readonly micros: number;
    }
  | {
      readonly type: 'terminateTold';
      readonly sequence: number;
      readonly previous: NextTaskResult['previous'];
    }
  /** The coordinator has acknowledged the heartbeat, and the attempt may continue. */
  | { readonly type: 'attemptContinued'; readonly attempt: AttemptId }
  /** The attempt can no longer win. */
  | { readonly type: 'attemptCancelled'; readonly attempt: AttemptId }
  /** A request has timed out. */
  | { readonly type: 'callUnanswered'; readonly correlation: number }
  | { readonly type: 'retryDue' }
  | { readonly type: 'askDue' }
  | { readonly type: 'beatDue' }
  | {
      readonly type: 'attemptFinished';
      readonly attempt: AttemptId;
      readonly files: readonly ResultFile[];
      readonly counters: Counters;
    }
  | {
      readonly type: 'attemptFailed';
      readonly attempt: AttemptId;
      readonly failure: AttemptFailure;
    }
  | {
      readonly type: 'attemptProgress';
      readonly attempt: AttemptId;
      readonly progress: Progress;
    };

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
  description: 'A MapReduce worker: requests tasks and runs them.',
  initial: 'configuring',
  context: ({ input }) => ({
    ...input,
    // Each incarnation has its own range of ids, so a reply to an earlier incarnation matches no
    // request.
    correlation: firstCorrelation(input.incarnation),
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
      meta: { source: 'docs/inside/mapreduce.md' },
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
      meta: { source: 'MapReduce §3.1 steps 3-7' },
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
