/**
 * Membership changes by joint consensus (Raft §6). One change can add and remove any number of
 * members. New voters first catch up as learners (thesis §4.2.1). The leader then appends
 * `C_old,new` and, once that is committed, `C_new`.
 *
 * A configuration takes effect when it is appended, and is reverted if it is truncated. Any leader
 * that finds a committed joint configuration appends `C_new`, even if an earlier leader started the
 * change.
 */
import {
  afterJoint,
  type Configuration,
  isJoint,
  isSameConfiguration,
  jointConfiguration,
  membershipProblem,
  membersOf,
  type NodeId,
  simpleConfiguration,
} from './configuration.js';
import { configurationIndex } from './log-metadata.js';
import type { EventOf, Micros } from './messages.js';
import { withAppended } from './persistence.js';
import { progressOf, replicateAll, syncProgress } from './replication.js';
import {
  type Change,
  chain,
  configurationOf,
  leaderOf,
  type RaftContext,
  type Result,
  withLeader,
} from './state.js';
import { answerAdmin, failed } from './transfer.js';

/** The approximate size of a configuration or no-op entry. */
const OWN_ENTRY_BYTES = 64;

/** Appends a configuration entry, or the term's no-op if `configuration` is null. */
export function appendOwn(
  context: RaftContext,
  configuration: Configuration | null,
  now: Micros,
): Result {
  const { currentTerm: term } = context;
  const index = context.log.lastIndex + 1;
  const appended = {
    first: index,
    runs: [[term, 1]] as const,
    configurations: configuration === null ? [] : [[index, configuration] as const],
    sizeBytes: OWN_ENTRY_BYTES,
  };
  const next = withAppended(context, appended, now);
  const token = next.writtenToken;
  return [next, [{ type: 'persistOwnEntry', index, term, configuration, token }]];
}

/**
 * Accepts a membership change. Only one change can be pending. `advanceChange` starts it once the
 * leader has committed an entry in its term and any earlier leader's change has finished.
 *
 * A request with a current epoch replaces the pending change, so a change that cannot finish does
 * not block later ones.
 */
export function requestChange(context: RaftContext, event: EventOf<'changeRequested'>): Result {
  const { membership, waiter, now } = event;
  const problem = membershipProblem(membership);
  if (problem !== undefined) {
    return [context, [answerAdmin(waiter, failed(context, 'invalid', problem))]];
  }
  const { change: pending } = leaderOf(context);
  const { epoch } = membership;
  const newestEpoch = Math.max(configurationOf(context).epoch ?? 0, pending?.membership.epoch ?? 0);
  if (epoch !== undefined && epoch < newestEpoch) {
    const detail = `epoch ${epoch} is out of date: the newest is ${newestEpoch}`;
    return [context, [answerAdmin(waiter, failed(context, 'invalid', detail))]];
  }
  const busy = failed(context, 'busy', 'another membership change is in progress');
  if (pending !== null && epoch === undefined) return [context, [answerAdmin(waiter, busy)]];
  const change = { membership, waiter, deadline: now + context.options.catchUpMicros };
  return chain(
    [withLeader(context, { change }), pending === null ? [] : [answerAdmin(pending.waiter, busy)]],
    (next) => advanceChange(next, now),
  );
}

/**
 * True if the latest configuration and an entry of the current term are both committed. Without
 * this rule, two leaders could create configurations whose quorums do not overlap.
 */
function mayAppendConfiguration(context: RaftContext): boolean {
  const { commitIndex, log } = context;
  return commitIndex >= Math.max(leaderOf(context).startIndex, configurationIndex(log));
}

/** Takes the next step of a membership change, if possible. Called after commits and replies. */
export function advanceChange(context: RaftContext, now: Micros): Result {
  if (!mayAppendConfiguration(context)) return [context, []];
  const current = configurationOf(context);
  if (isJoint(current)) return enter(context, afterJoint(current), now);
  const { change } = leaderOf(context);
  if (change === null) return [context, []];
  const target = simpleConfiguration(change.membership);
  if (isSameConfiguration(current, target)) return finish(context, change);
  const newcomers = target.voters.filter((id) => !current.voters.includes(id));
  const isSameVoters = newcomers.length === 0 && target.voters.length === current.voters.length;
  if (isSameVoters) return enter(context, target, now);
  const members = membersOf(current);
  if (!newcomers.every((id) => members.includes(id))) {
    return enter(context, withLearners(current, newcomers), now);
  }
  if (!newcomers.every((id) => isCaughtUp(context, id))) return [context, []];
  return enter(context, jointConfiguration(current, change.membership), now);
}

function withLearners(current: Configuration, newcomers: readonly NodeId[]): Configuration {
  return simpleConfiguration({ ...current, learners: [...current.learners, ...newcomers] });
}

/**
 * Whether a new voter has caught up. Commits would stall if a lagging node counted toward the
 * quorum (thesis §4.2.1; D10).
 */
function isCaughtUp(context: RaftContext, id: NodeId): boolean {
  const progress = progressOf(leaderOf(context), id);
  if (progress === undefined || progress.mode !== 'replicate') return false;
  return progress.matchIndex + context.options.catchUpEntries >= context.log.lastIndex;
}

/** Appends and replicates a configuration, which takes effect immediately. */
function enter(context: RaftContext, configuration: Configuration, now: Micros): Result {
  return chain(
    appendOwn(context, configuration, now),
    (next) => syncProgress(next, now),
    (next) => replicateAll(next, 'entries'),
  );
}

function finish(context: RaftContext, { waiter }: Change): Result {
  return [withLeader(context, { change: null }), [answerAdmin(waiter, { ok: true })]];
}

/** Runs at each heartbeat. Fails a change whose learners have not caught up by the deadline. */
export function reviewChange(context: RaftContext, now: Micros): Result {
  const { change } = leaderOf(context);
  if (change === null) return [context, []];
  if (now < change.deadline || isJoint(configurationOf(context))) {
    return advanceChange(context, now);
  }
  const outcome = failed(context, 'timeout', 'the new voters did not catch up in time');
  return [withLeader(context, { change: null }), [answerAdmin(change.waiter, outcome)]];
}

/**
 * Whether the committed configuration no longer has this leader as a voter. The leader must then
 * step down (thesis §4.2.2; D11). Call this only on a leader.
 */
export function isRemoved(context: RaftContext): boolean {
  if (!mayAppendConfiguration(context)) return false;
  const configuration = configurationOf(context);
  return !isJoint(configuration) && !configuration.voters.includes(context.id);
}

/** Whether this node is a leader with a pending membership change. */
export function isCatchingUp(context: RaftContext): boolean {
  return context.leader !== null && context.leader.change !== null;
}
