/**
 * The protocol by which a host commits the calls of one instance, as a pure function
 * `(stage, event) → [stage, effects]`. docs/inside/durable.md has its picture.
 *
 * Each stage waits for the last effect of the transition that entered it, and that effect produces
 * the next event. An instance therefore has at most one request in flight.
 *
 * This is a tagged union instead of an XState chart, because every send changes the stage several
 * times, and the interpreter would cost more than 5% of the rate of sends.
 */

import type { View } from '../../../../actors/durable/protocol.js';
import type { ConclaveError } from '../../../runtime/support/errors.js';
import { tokenOf } from '../record/header.js';
import type { Batch } from './batch.js';
import type { Proposal, Receipt } from './commit.js';
import type { Lookup } from './look-up.js';
import type { OutdatedRefusal } from './outdated-host.js';

/** The longest pause between two checks of another host's lock. */
const LOCK_POLL_MS_MAX = 100;

/** One attempt to commit the calls in flight. */
export interface Attempt {
  /**
   * The view was read after the calls were made. An older view may lack commits, and does not show
   * whether a timer was overdue by then, so the shard must confirm the results.
   */
  readonly isFresh: boolean;
  /** The conflicts in a row. After three, the shard reserves the instance for this host. */
  readonly conflicts: number;
  readonly lookup?: Lookup;
}

/** A view from the shard, and the term of this host's lease when it sent the request. */
interface Fetched {
  readonly view: View;
  readonly term: number;
}

export type CommitStage =
  | { readonly name: 'idle' }
  /** Gathers the calls of this turn of the event loop, and chooses the next request. */
  | { readonly name: 'dispatching' }
  /** Turns the shard's notices on or off, or reads again after lost notices. */
  | { readonly name: 'watching' }
  /** Moves the promises that cannot start now to the shard's backlog. */
  | { readonly name: 'enqueuing' }
  /** Runs the user's machine without its plain actions. */
  | { readonly name: 'stepping'; readonly attempt: Attempt }
  /** Polls until another host's lock is released or has expired. `pauseMs` follows this poll. */
  | { readonly name: 'awaitingUnlock'; readonly pauseMs: number }
  /** Fetches the messages that may precede a timer that is due. */
  | { readonly name: 'flushing'; readonly conflicts: number }
  /** Reads the record, with the details of the calls' idempotency keys. */
  | { readonly name: 'lookingUp'; readonly conflicts: number }
  /** Reads the record. That confirms the results of a batch that has nothing to commit. */
  | { readonly name: 'reading' }
  /** Leaves the work without a caller to the hosts of a newer deploy. */
  | { readonly name: 'handingOver' }
  /** Commits steps that have no plain actions. */
  | { readonly name: 'committing'; readonly proposal: Proposal; readonly conflicts: number }
  /** Commits the unchanged state with the pending steps and a lock. */
  | {
      readonly name: 'locking';
      readonly lock: Batch;
      readonly token: string;
      readonly conflicts: number;
    }
  /** Runs the user's machine with its plain actions. `version` is that of the locked record. */
  | { readonly name: 'runningActions'; readonly token: string; readonly version: number }
  /** Commits the result of the actions. The steps must not run again, even after a conflict. */
  | { readonly name: 'unlocking'; readonly proposal: Proposal; readonly token: string }
  /** The jobs must first receive the events of the earlier commits of other hosts. */
  | { readonly name: 'fetchingNotices'; readonly proposal: Proposal; readonly receipt: Receipt }
  | { readonly name: 'closed' };

/** With `wasResent`, an earlier copy of the request has timed out, and may have taken effect. */
export type CommitEvent =
  /** A call, a subscriber or an update from the shard has arrived, or the host is closing. */
  | { readonly type: 'workArrived' }
  | { readonly type: 'callsStarted' }
  | { readonly type: 'watchNeeded' }
  | { readonly type: 'jobsReleased'; readonly backlog: string }
  | { readonly type: 'queueEmpty' }
  | { readonly type: 'hostClosed' }
  /** The effect has finished, and has left no call in flight. */
  | { readonly type: 'done' }
  /** Another host holds a valid lock. */
  | { readonly type: 'lockFound' }
  | { readonly type: 'timerDue' }
  /** The outcome of the calls depends on whether the cached view is current. */
  | { readonly type: 'readNeeded'; readonly batch?: Batch }
  /** The outcome depends on data that a view omits; see `look-up.ts`. */
  | { readonly type: 'lookupNeeded'; readonly keys: readonly string[] }
  | { readonly type: 'lookedUp'; readonly lookup: Lookup }
  /** A newer deploy would take one of the steps differently. */
  | { readonly type: 'outdated'; readonly refusal: OutdatedRefusal }
  /** The batch has nothing to commit, and its view is current. */
  | { readonly type: 'unchanged'; readonly batch: Batch }
  | { readonly type: 'stepped'; readonly proposal: Proposal }
  /** The proposal only takes the lock. */
  | { readonly type: 'actionsFound'; readonly proposal: Proposal; readonly token: string }
  /** The host has adopted a fresh view. */
  | { readonly type: 'viewRead' }
  | { readonly type: 'committed'; readonly receipt: Receipt; readonly mayLackEvents: boolean }
  | { readonly type: 'conflict'; readonly found: Fetched; readonly wasResent: boolean }
  /** The store is full, and refuses the sends and creations of the batch. */
  | { readonly type: 'refused'; readonly error: ConclaveError; readonly wasResent: boolean }
  | { readonly type: 'failed'; readonly error: ConclaveError; readonly wasResent?: boolean }
  | { readonly type: 'noticesFetched' };

/** The effects that `Instance` performs. */
type SchedulingEffect =
  /** Dispatches at the end of this turn of the event loop, so that its calls share a commit. */
  | { readonly type: 'gather' }
  | { readonly type: 'dispatch' }
  | { readonly type: 'watch' }
  | { readonly type: 'enqueue'; readonly backlog: string }
  /** Takes in the notices of the commits before this version. */
  | { readonly type: 'fetchNotices'; readonly version: number };

/** The effects on the calls in flight, which `Committer` performs. */
export type CallEffect =
  | { readonly type: 'step'; readonly attempt: Attempt }
  | { readonly type: 'runActions'; readonly lock: Batch }
  | { readonly type: 'pollLock'; readonly afterMs: number; readonly isFresh: boolean }
  | { readonly type: 'flush' }
  | { readonly type: 'lookUp'; readonly keys: readonly string[] }
  | { readonly type: 'read'; readonly batch: Batch | undefined }
  | { readonly type: 'handOver'; readonly refusal: OutdatedRefusal }
  | { readonly type: 'commit'; readonly proposal: Proposal; readonly onTimeout: 'fail' | 'resend' }
  | { readonly type: 'adopt'; readonly found: Fetched }
  /** Returns the calls that the batch has not taken to the queue. */
  | { readonly type: 'requeue'; readonly batch: Batch }
  /** Updates the cache, the jobs and the subscribers. */
  | { readonly type: 'publish'; readonly proposal: Proposal; readonly receipt: Receipt }
  | { readonly type: 'answer'; readonly batch: Batch }
  | { readonly type: 'rejectAll' | 'rejectRefusable'; readonly error: ConclaveError }
  /** A lock may have stored the calls, so no error may claim that they had no effect. */
  | { readonly type: 'markInDoubt' }
  | { readonly type: 'keepIdempotent' }
  /** Ends the subscriptions that the actions of an uncommitted batch have made. */
  | { readonly type: 'undo'; readonly batch: Batch }
  /** Answers or requeues the calls whose actions ran under a lock that is gone. */
  | { readonly type: 'settleLostLock'; readonly batch: Batch; readonly view: View };

export type CommitEffect = SchedulingEffect | CallEffect;

type Transition = readonly [stage: CommitStage, effects: readonly CommitEffect[]];
type StageOf<Name> = Extract<CommitStage, { name: Name }>;
type EventOf<Type> = Extract<CommitEvent, { type: Type }>;
type Handlers<Stage> = {
  readonly [Type in CommitEvent['type']]?: (stage: Stage, event: EventOf<Type>) => Transition;
};

export const IDLE: CommitStage = { name: 'idle' };
const CACHED: Attempt = { isFresh: false, conflicts: 0 };
const FRESH: Attempt = { isFresh: true, conflicts: 0 };

/** For each stage, the events that can occur in it. */
const STAGES: { readonly [Name in CommitStage['name']]: Handlers<StageOf<Name>> } = {
  idle: { workArrived: () => [{ name: 'dispatching' }, [{ type: 'gather' }]] },
  dispatching: {
    callsStarted: () => step(CACHED),
    watchNeeded: () => [{ name: 'watching' }, [{ type: 'watch' }]],
    jobsReleased: (_, { backlog }) => [{ name: 'enqueuing' }, [{ type: 'enqueue', backlog }]],
    queueEmpty: () => [IDLE, []],
    hostClosed: () => [{ name: 'closed' }, []],
  },
  watching: { done: () => dispatch() },
  enqueuing: { done: () => dispatch() },
  stepping: {
    stepped: ({ attempt: { conflicts } }, { proposal }) => [
      { name: 'committing', proposal, conflicts },
      [{ type: 'commit', proposal, onTimeout: 'fail' }],
    ],
    actionsFound: ({ attempt: { conflicts } }, { proposal, token }) => [
      { name: 'locking', lock: proposal.batch, token, conflicts },
      [{ type: 'commit', proposal, onTimeout: 'resend' }],
    ],
    lockFound: ({ attempt: { isFresh } }) => [
      { name: 'awaitingUnlock', pauseMs: 0 },
      [{ type: 'pollLock', afterMs: 0, isFresh }],
    ],
    timerDue: ({ attempt: { conflicts } }) => [
      { name: 'flushing', conflicts },
      [{ type: 'flush' }],
    ],
    lookupNeeded: ({ attempt: { conflicts } }, { keys }) => [
      { name: 'lookingUp', conflicts },
      [{ type: 'lookUp', keys }],
    ],
    readNeeded: (_, { batch }) => [{ name: 'reading' }, [{ type: 'read', batch }]],
    outdated: (_, { refusal }) => [{ name: 'handingOver' }, [{ type: 'handOver', refusal }]],
    unchanged: answer,
    done: () => dispatch(),
    failed: fail,
  },
  awaitingUnlock: {
    lockFound: ({ pauseMs }) => [
      { name: 'awaitingUnlock', pauseMs: Math.min(2 * pauseMs + 1, LOCK_POLL_MS_MAX) },
      [{ type: 'pollLock', afterMs: pauseMs, isFresh: true }],
    ],
    viewRead: () => step(FRESH),
    done: () => dispatch(),
    failed: fail,
  },
  flushing: { viewRead: ({ conflicts }) => step({ isFresh: true, conflicts }), failed: fail },
  lookingUp: {
    lookedUp: ({ conflicts }, { lookup }) => step({ isFresh: true, conflicts, lookup }),
    failed: fail,
  },
  reading: { unchanged: answer, viewRead: () => step(FRESH), failed: fail },
  handingOver: { done: () => dispatch(), viewRead: () => step(FRESH), failed: fail },
  committing: { committed: complete, conflict: stepAgain, refused: refuse, failed: fail },
  locking: {
    committed: (stage, { receipt }) => runActions(stage, receipt.reply.version),
    conflict: (stage, event) => {
      const { record, version } = event.found.view;
      // A resent lock conflicts with its own first copy.
      return tokenOf(record) === stage.token ? runActions(stage, version) : stepAgain(stage, event);
    },
    refused: refuse,
    failed: fail,
  },
  runningActions: {
    stepped: ({ token, version }, { proposal }) => unlock(proposal, token, version),
  },
  unlocking: {
    committed: (stage, event) => {
      const [next, effects] = complete(stage, event);
      return [next, [{ type: 'requeue', batch: stage.proposal.batch }, ...effects]];
    },
    conflict: ({ proposal, token }, event) => {
      const { record, version } = event.found.view;
      // The lock has expired, but the host that noticed it has kept the token.
      if (tokenOf(record) === token) return unlock(proposal, token, version);
      return loseLock(proposal, event);
    },
    failed: (_, { error }) => dispatch({ type: 'markInDoubt' }, { type: 'rejectAll', error }),
  },
  fetchingNotices: { noticesFetched: ({ proposal, receipt }) => publish(proposal, receipt) },
  closed: {},
};

/** Throws if the event cannot occur in the stage. */
export function stepCommit(stage: CommitStage, event: CommitEvent): Transition {
  const handler = STAGES[stage.name][event.type];
  if (handler === undefined) {
    throw new Error(`the event '${event.type}' cannot occur in the commit stage '${stage.name}'`);
  }
  return handler(stage as never, event as never);
}

function dispatch(...first: CommitEffect[]): Transition {
  return [{ name: 'dispatching' }, [...first, { type: 'dispatch' }]];
}

function step(attempt: Attempt, ...first: CommitEffect[]): Transition {
  return [{ name: 'stepping', attempt }, [...first, { type: 'step', attempt }]];
}

function stepAgain(
  { conflicts }: StageOf<'committing' | 'locking'>,
  { found, wasResent }: EventOf<'conflict'>,
): Transition {
  const attempt = { isFresh: true, conflicts: conflicts + 1 };
  const adopt = { type: 'adopt', found } as const;
  if (!wasResent) return step(attempt, adopt);
  // The first copy may have stored the events, and another host may have taken them since.
  return step(attempt, { type: 'markInDoubt' }, adopt, { type: 'keepIdempotent' });
}

function runActions({ lock, token }: StageOf<'locking'>, version: number): Transition {
  return [{ name: 'runningActions', token, version }, [{ type: 'runActions', lock }]];
}

function unlock({ batch, commit }: Proposal, token: string, expected: number): Transition {
  const proposal = { batch, commit: { ...commit, expected } };
  return [
    { name: 'unlocking', proposal, token },
    [{ type: 'commit', proposal, onTimeout: 'resend' }],
  ];
}

function loseLock({ batch }: Proposal, { found, wasResent }: EventOf<'conflict'>): Transition {
  const effects: CommitEffect[] = [
    { type: 'adopt', found },
    { type: 'settleLostLock', batch, view: found.view },
  ];
  // After a resend, the conflict may be with this host's own commit.
  return wasResent ? dispatch(...effects) : dispatch({ type: 'undo', batch }, ...effects);
}

function complete(
  { proposal }: StageOf<'committing' | 'unlocking'>,
  { receipt, mayLackEvents }: EventOf<'committed'>,
): Transition {
  if (!mayLackEvents) return publish(proposal, receipt);
  const { version } = receipt.reply;
  return [{ name: 'fetchingNotices', proposal, receipt }, [{ type: 'fetchNotices', version }]];
}

function publish(proposal: Proposal, receipt: Receipt): Transition {
  const { batch } = proposal;
  return dispatch({ type: 'publish', proposal, receipt }, { type: 'answer', batch });
}

function answer(_: CommitStage, { batch }: EventOf<'unchanged'>): Transition {
  return dispatch({ type: 'answer', batch });
}

function refuse(_: CommitStage, event: EventOf<'refused'>): Transition {
  return step(CACHED, ...doubtAfter(event), { type: 'rejectRefusable', error: event.error });
}

function fail(_: CommitStage, event: EventOf<'failed'>): Transition {
  return dispatch(...doubtAfter(event), { type: 'rejectAll', error: event.error });
}

function doubtAfter({ wasResent }: EventOf<'refused' | 'failed'>): CommitEffect[] {
  return wasResent ? [{ type: 'markInDoubt' }] : [];
}
