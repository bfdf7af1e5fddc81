/**
 * The lifecycle of a durable instance: when it is locked, how its failed attempts and the crashes
 * of its processes are counted, and when it needs an operator.
 *
 * No process keeps this chart running. Its state is the header of the instance's record. A host
 * restores the chart from the header, sends it the events of one batch, and commits the new header.
 */
import { type AnyStateNode, setup } from 'xstate';
import { type Reduced, reducerFor, reducerOf } from '../reducer.js';
import { restartsMax } from './crash-count.js';
import {
  backoffFactor,
  type Hold,
  NO_HEADER,
  type PendingStep,
  type RecordHeader,
} from './header.js';

/** The user's options that decide what follows a failure. */
export interface FailurePolicy {
  readonly leaseMs: number;
  readonly maxAttempts: number;
  readonly repeatActions: boolean;
}

export interface InstanceContext {
  readonly header: RecordHeader;
  readonly policy: FailurePolicy;
  /** The version of the stored record, and the shard's time when the host read it. */
  readonly view: { readonly version: number; readonly nowMicros: number };
}

/** In each event, `pending` replaces the header's pending steps. `jitter` is from 0 to 999. */
export type InstanceEvent =
  /** A step has plain actions. The host may take the first `steps` pending steps under its lock. */
  | {
      readonly type: 'actionsFound';
      readonly pending: readonly PendingStep[];
      readonly steps: number;
      readonly token: string;
      readonly jitter: number;
      readonly holder?: string | undefined;
    }
  /** The lock's holder builds the commit that ends it, from the header that preceded the lock. */
  | { readonly type: 'lockReleased'; readonly before: RecordHeader }
  /** The holder has not committed in time. It is unknown which of the actions ran. */
  | {
      readonly type: 'lockExpired';
      readonly error: string;
      /** Each step under the lock has a caller, which can handle the failure of its call. */
      readonly isUndoable: boolean;
      /** The holder may only be slow, and no other work needs the instance. */
      readonly canWait: boolean;
    }
  /** The first pending step has succeeded. */
  | { readonly type: 'stepSucceeded' }
  /** A step has failed that has no caller, and so must not be dropped. */
  | {
      readonly type: 'stepFailed';
      readonly step: PendingStep;
      readonly error: string;
      readonly ranActions: boolean;
      /** The failure is no fault of this instance, so it resets the count of attempts. */
      readonly isBackpressure: boolean;
    }
  /** A host claimed due work and committed nothing. A guard or an `assign` may have crashed it. */
  | {
      readonly type: 'claimAbandoned';
      readonly pending: readonly PendingStep[];
      readonly error: string;
      readonly jitter: number;
    }
  /** The instance's jobs have crashed too many processes; see `crash-count.ts`. */
  | { readonly type: 'restartsExhausted'; readonly error: string }
  /** The state or the pending steps differ from the record that was suspended. */
  | { readonly type: 'recordChanged' }
  | { readonly type: 'retried' }
  /** `error` is the reason for suspending the next step, if that was interrupted too. */
  | { readonly type: 'skipped'; readonly pending: readonly PendingStep[]; readonly error: string }
  /** The user's machine has no handler for an actor's error. `before` is its previous state. */
  | { readonly type: 'errorUnhandled'; readonly before: string }
  /** The user's machine has stopped. This is the last event of its batch. */
  | { readonly type: 'finished' };

/** Each report goes to `onError` and to the history. */
export type InstanceEffect =
  | { readonly type: 'reportUndone'; readonly step: PendingStep }
  | { readonly type: 'reportSuspension'; readonly error: string };

type Result = Reduced<InstanceContext, InstanceEffect>;
type EventOf<T extends InstanceEvent['type']> = Extract<InstanceEvent, { type: T }>;
type HoldOf<T extends Hold['type']> = Extract<Hold, { type: T }>;

const on = reducerFor<InstanceContext, InstanceEvent, InstanceEffect>();

const NO_FAILURES = { attempts: 0, isLastAttempt: false, hold: undefined };

function update({ header, policy, view }: InstanceContext, change: Partial<RecordHeader>): Result {
  return [{ header: { ...header, ...change }, policy, view }, []];
}

/** Separates the next attempts of the instances that shared a crashed process. */
function jitterMicros({ leaseMs }: FailurePolicy, jitter: number, failures: number): number {
  return leaseMs * jitter * backoffFactor(failures);
}

function lock(context: InstanceContext, event: EventOf<'actionsFound'>): Result {
  const { header, policy } = context;
  const { pending, token, steps, jitter, holder } = event;
  const forMicros = 1000 * policy.leaseMs + jitterMicros(policy, jitter, header.attempts);
  return update(context, { pending, hold: { type: 'locked', token, forMicros, steps, holder } });
}

function advance(context: InstanceContext): Result {
  return update(context, { ...NO_FAILURES, pending: context.header.pending.slice(1) });
}

function attemptsAfter({ attempts }: RecordHeader, event: EventOf<'stepFailed'>): number {
  return event.isBackpressure ? 0 : attempts + 1;
}

function countFailure(context: InstanceContext, event: EventOf<'stepFailed'>): Result {
  const { pending } = context.header;
  return update(context, {
    attempts: attemptsAfter(context.header, event),
    pending: event.step === pending[0] ? pending : [event.step, ...pending],
  });
}

function countCrash(context: InstanceContext, event: InstanceEvent): Result {
  const { pending } = 'pending' in event ? event : context.header;
  return update(context, { attempts: context.header.attempts + 1, pending });
}

function backOff(context: InstanceContext, { error, ranActions }: EventOf<'stepFailed'>): Result {
  const { header, policy, view } = context;
  const untilMicros = view.nowMicros + 1000 * policy.leaseMs * backoffFactor(header.attempts || 1);
  return update(context, { hold: { type: 'backoff', error, untilMicros, mustWait: ranActions } });
}

function stagger(context: InstanceContext, { error, jitter }: EventOf<'claimAbandoned'>): Result {
  const { header, policy, view } = context;
  const untilMicros = view.nowMicros + jitterMicros(policy, jitter, header.attempts - 1);
  return update(context, { hold: { type: 'backoff', error, untilMicros, mustWait: true } });
}

/** A suspension keeps the token of an expired lock, so a host that was only slow can commit. */
function suspend(context: InstanceContext, { error }: { readonly error: string }): Result {
  const { hold } = context.header;
  const { version } = context.view;
  const expired = hold?.type === 'locked' && { token: hold.token, interrupted: hold.steps };
  const [next] = update(context, { hold: { type: 'suspended', version, error, ...expired } });
  return [next, [{ type: 'reportSuspension', error }]];
}

/** Any host may end an overdue lock at once. */
function markOverdue(context: InstanceContext): Result {
  const hold = context.header.hold as HoldOf<'locked'>;
  if (hold.isOverdue) return [context, []];
  return update(context, { hold: { ...hold, forMicros: 0, isOverdue: true } });
}

/** The token ends with the lock, so a host that was only slow cannot commit an undone call. */
function undoCalls(context: InstanceContext): Result {
  const { pending, hold } = context.header;
  const { steps } = hold as HoldOf<'locked'>;
  const [next] = update(context, { ...NO_FAILURES, pending: pending.slice(steps) });
  return [next, pending.slice(0, steps).map((step) => ({ type: 'reportUndone', step }))];
}

function revokeToken(context: InstanceContext): Result {
  const hold = context.header.hold as HoldOf<'suspended'>;
  return update(context, { hold: { ...hold, token: undefined } });
}

function retry(context: InstanceContext): Result {
  const { hold, pending } = context.header;
  const isLastAttempt = hold?.type === 'suspended' && pending.length > 0;
  return update(context, { ...NO_FAILURES, isLastAttempt, recovery: undefined });
}

function skip(context: InstanceContext, { pending }: EventOf<'skipped'>): Result {
  return update(context, { ...NO_FAILURES, recovery: undefined, pending });
}

function skipOne(context: InstanceContext, event: EventOf<'skipped'>): Result {
  const hold = context.header.hold as Required<HoldOf<'suspended'>>;
  const [skipped] = skip(context, event);
  const interrupted = hold.interrupted - 1;
  return update(skipped, { attempts: 1, hold: { ...hold, error: event.error, interrupted } });
}

function revive(context: InstanceContext): Result {
  return [{ ...context, header: { ...NO_HEADER, pending: context.header.pending } }, []];
}

interface Guarded {
  readonly context: InstanceContext;
  readonly event: InstanceEvent;
}

function allowsAnotherAttempt({ header, policy }: InstanceContext, attempts: number): boolean {
  return attempts < (header.isLastAttempt ? 1 : policy.maxAttempts);
}

function mayRetryStep({ context, event }: Guarded): boolean {
  if (event.type !== 'stepFailed') return false;
  if (event.ranActions && !context.policy.repeatActions) return false;
  return allowsAnotherAttempt(context, attemptsAfter(context.header, event));
}

function mayRepeatActions({ context }: Guarded): boolean {
  return context.policy.repeatActions && allowsAnotherAttempt(context, context.header.attempts + 1);
}

function mustUndoCalls({ context, event }: Guarded): boolean {
  return event.type === 'lockExpired' && event.isUndoable && !context.policy.repeatActions;
}

function mayAwaitHolder(guarded: Guarded): boolean {
  return guarded.event.type === 'lockExpired' && guarded.event.canWait && mustUndoCalls(guarded);
}

function isCrashLoop({ context: { header, policy } }: Guarded): boolean {
  return header.isLastAttempt === true || header.attempts >= restartsMax(policy.maxAttempts);
}

function hasMoreInterrupted({ context: { header } }: Guarded): boolean {
  return header.hold?.type === 'suspended' && (header.hold.interrupted ?? 0) > 1;
}

function holdBeforeLock({ event }: Guarded): Hold['type'] | undefined {
  return event.type === 'lockReleased' ? event.before.hold?.type : undefined;
}

/** The transitions of the two states in which a host attempts steps. */
const attempting = {
  actionsFound: { description: 'step has actions', target: 'runningActions', actions: 'lock' },
  stepFailed: [
    {
      description: 'attempt fails',
      guard: 'mayRetryStep',
      target: 'backingOff',
      actions: ['countFailure', 'backOff'],
    },
    {
      description: 'no attempts left',
      target: 'suspended',
      actions: ['countFailure', 'suspend'],
    },
  ],
  claimAbandoned: [
    {
      description: 'no attempts left',
      guard: 'isCrashLoop',
      target: 'suspended',
      actions: ['countCrash', 'suspend'],
    },
    {
      description: 'attempt fails',
      guard: 'hasFailedBefore',
      target: 'backingOff',
      actions: ['countCrash', 'stagger'],
    },
    { description: 'first crash', target: 'open', actions: ['countCrash', 'endHold'] },
  ],
  restartsExhausted: { description: 'no attempts left', target: 'suspended', actions: 'suspend' },
} as const;

export const instanceMachine = setup({
  types: {} as { context: InstanceContext; events: InstanceEvent; emitted: InstanceEffect },
  guards: {
    mayRetryStep,
    mayRepeatActions,
    mayAwaitHolder,
    mustUndoCalls,
    isCrashLoop,
    hasMoreInterrupted,
    hasFailedBefore: ({ context }: Guarded) => context.header.attempts > 0,
    wasBackingOff: (guarded: Guarded) => holdBeforeLock(guarded) === 'backoff',
    wasSuspended: (guarded: Guarded) => holdBeforeLock(guarded) === 'suspended',
  },
  actions: {
    lock: on('actionsFound', lock),
    unlock: on('lockReleased', (context, { before }) => [{ ...context, header: before }, []]),
    advance: on('stepSucceeded', advance),
    countFailure: on('stepFailed', countFailure),
    countCrash: on(['lockExpired', 'claimAbandoned'], countCrash),
    backOff: on('stepFailed', backOff),
    stagger: on('claimAbandoned', stagger),
    suspend: on(['stepFailed', 'lockExpired', 'claimAbandoned', 'restartsExhausted'], suspend),
    markOverdue: on('lockExpired', markOverdue),
    undoCalls: on('lockExpired', undoCalls),
    endHold: on('*', (context) => update(context, { hold: undefined })),
    revokeToken: on('recordChanged', revokeToken),
    retry: on('retried', retry),
    skip: on('skipped', skip),
    skipOne: on('skipped', skipOne),
    keepState: on('errorUnhandled', (context, it) => update(context, { beforeFailure: it.before })),
    revive: on('retried', revive),
    endAttempts: on('finished', (context) => update(context, { attempts: 0, hold: undefined })),
    dropSteps: on('finished', (context) => update(context, { pending: [] })),
  },
}).createMachine({
  id: 'instance',
  meta: { labels: 'descriptions' },
  description: 'One instance of a durable statechart, with its locks, failures and crashes.',
  context: {
    header: NO_HEADER,
    policy: { leaseMs: 0, maxAttempts: 1, repeatActions: false },
    view: { version: 0, nowMicros: 0 },
  },
  initial: 'active',
  states: {
    active: {
      description: "The user's machine has not stopped.",
      meta: { source: 'docs/inside/durable.md#instance-lifecycle' },
      initial: 'open',
      on: {
        errorUnhandled: {
          description: 'unhandled actor error',
          target: 'failed',
          actions: 'keepState',
        },
        finished: {
          description: 'machine finishes',
          target: 'done',
          actions: ['endAttempts', 'dropSteps'],
        },
      },
      states: {
        open: {
          description: 'Any host may take a step. A step without plain actions needs no lock.',
          on: { ...attempting, stepSucceeded: { actions: 'advance' } },
        },
        runningActions: {
          description: 'One host holds the lock for a lease, and runs steps with plain actions.',
          on: {
            lockReleased: [
              {
                description: 'host unlocks',
                guard: 'wasBackingOff',
                target: 'backingOff',
                actions: 'unlock',
              },
              {
                description: 'host unlocks',
                guard: 'wasSuspended',
                target: 'suspended',
                actions: 'unlock',
              },
              { description: 'host unlocks', target: 'open', actions: 'unlock' },
            ],
            lockExpired: [
              { guard: 'mayAwaitHolder', actions: 'markOverdue' },
              {
                description: 'lock expires',
                guard: 'mustUndoCalls',
                target: 'open',
                actions: 'undoCalls',
              },
              {
                description: 'lock expires',
                guard: 'mayRepeatActions',
                target: 'open',
                actions: ['countCrash', 'endHold'],
              },
              {
                description: 'unrepeatable step interrupted',
                target: 'suspended',
                actions: ['countCrash', 'suspend'],
              },
            ],
          },
        },
        backingOff: {
          description: 'The first pending step has failed. Events are rejected until it succeeds.',
          on: {
            ...attempting,
            stepSucceeded: {
              description: 'succeeds or is resumed',
              target: 'open',
              actions: 'advance',
            },
            retried: { description: 'succeeds or is resumed', target: 'open', actions: 'retry' },
            skipped: { description: 'succeeds or is resumed', target: 'open', actions: 'skip' },
          },
        },
        suspended: {
          description: 'No further attempt is allowed until an operator calls retry() or skip().',
          on: {
            retried: { description: 'retry or skip', target: 'open', actions: 'retry' },
            skipped: [
              { guard: 'hasMoreInterrupted', actions: 'skipOne' },
              { description: 'retry or skip', target: 'open', actions: 'skip' },
            ],
            recordChanged: { actions: 'revokeToken' },
          },
        },
      },
    },
    failed: {
      description: 'Keeps the state before the error, and the waiting steps, for retry().',
      on: {
        retried: { description: 'operator retries', target: 'active', actions: 'revive' },
        stepSucceeded: { actions: 'advance' },
        finished: { actions: 'endAttempts' },
      },
    },
    done: { description: "The user's machine has reached a final state.", type: 'final' },
  },
});

const STATE_OF_HOLD = {
  locked: 'runningActions',
  backoff: 'backingOff',
  suspended: 'suspended',
} as const;

/** `done` has no header. The user's snapshot shows it, and each later batch repeats `finished`. */
function stateOf({ hold, beforeFailure }: RecordHeader): AnyStateNode | undefined {
  const { active, failed } = instanceMachine.root.states;
  if (beforeFailure !== undefined) return failed;
  return active?.states[hold === undefined ? 'open' : STATE_OF_HOLD[hold.type]];
}

/** The actions of the first enabled transition of a state, or else of its ancestors. */
function enabledActions(state: AnyStateNode | undefined, guarded: Guarded): readonly unknown[] {
  if (state === undefined) return [];
  const enabled = state.transitions.get(guarded.event.type)?.find(({ guard }) => {
    const test = typeof guard === 'string' ? instanceMachine.implementations.guards[guard] : guard;
    return test === undefined || (test as (it: Guarded) => boolean)(guarded);
  });
  return enabled?.actions ?? enabledActions(state.parent, guarded);
}

/**
 * Applies one event to one instance. An event that the state does not handle has no effect.
 *
 * The new header implies the next state, so running the transition's reducers is enough. XState's
 * interpreter would slow a send with actions by 7%. A test checks that both give the same results.
 */
export function stepInstance(
  before: InstanceContext,
  event: InstanceEvent,
): [RecordHeader, readonly InstanceEffect[]] {
  const state = stateOf(before.header);
  const effects: InstanceEffect[] = [];
  let context = before;
  for (const name of enabledActions(state, { context, event })) {
    const reduce = reducerOf(instanceMachine.implementations.actions[name as string]);
    const [next, emitted] = (reduce as NonNullable<typeof reduce>)(context, event) as Result;
    context = next;
    effects.push(...emitted);
  }
  return [context.header, effects];
}
