/**
 * Thrifty replication. A quorum is enough to commit an entry or confirm a read, so the leader sends
 * immediately only to enough followers to form one. The other followers are deferred: they get the
 * same entries up to `reserveMicros` later, in batches, which saves messages and disk writes.
 *
 * Quorum selection decides which followers to defer. The leader sends to all of them and keeps
 * those that reply first. It repeats this at every heartbeat, and whenever the selected quorum has
 * not replied within `reserveMicros`.
 *
 * The term "thrifty" is from Moraru, Andersen and Kaminsky, "There Is More Consensus in Egalitarian
 * Parliaments", SOSP 2013.
 */
import { isQuorum, isVoter, type NodeId } from './configuration.js';
import type { EventOf, Micros } from './messages.js';
import { confirmedRound } from './reads.js';
import { armDeferredTimer, progressOf, replicateAll } from './replication.js';
import {
  chain,
  configurationOf,
  leaderOf,
  type RaftContext,
  type Reached,
  type Result,
  withLeader,
} from './state.js';

/** Starts quorum selection at a heartbeat. No follower is deferred until the selection ends. */
export function beginQuorumSelection(context: RaftContext, now: Micros): RaftContext {
  if (context.options.reserveMicros === 0) return context;
  const { round, avoided } = leaderOf(context);
  // Skip the heartbeat's own round: it involves no disk write, so it would favor idle followers.
  const selection = { lastIndex: context.log.lastIndex, round: round + 1 };
  const remaining = avoided.filter(({ until }) => now < until);
  return withLeader(context, { deferred: [], selection, avoided: remaining });
}

/**
 * Stops relying on a follower that the host suspects, for example because its server is about to
 * stop. Commits would otherwise pause until the deferred followers' timer notices its silence.
 */
export function avoidFollower(context: RaftContext, { node, now }: EventOf<'wake'>): Result {
  if (node === context.id || context.options.reserveMicros === 0) return [context, []];
  const { deferred, avoided } = leaderOf(context);
  const others = avoided.filter((it) => it.node !== node);
  const until = now + context.options.electionMaxMicros;
  const next = withLeader(context, { avoided: [...others, { node, until }] });
  return deferred.length === 0 || deferred.includes(node) ? [next, []] : reselectQuorum(next);
}

/** Sends to all followers, and selects those that reply first. */
function reselectQuorum(context: RaftContext): Result {
  const selection = { lastIndex: context.commitIndex, round: confirmedRound(context) };
  return replicateAll(withLeader(context, { deferred: [], selection }), 'round');
}

/**
 * Ends quorum selection once a new entry commits or a new round is confirmed. Followers outside
 * that quorum become deferred. Selection stays open during a membership change or leadership
 * transfer, so that new voters and the transfer target are not delayed.
 */
export function endQuorumSelection(context: RaftContext): Result {
  const { selection, progress, change, transfer, avoided } = leaderOf(context);
  if (selection === null || change !== null || transfer !== null) return [context, []];
  const reached = { lastIndex: context.commitIndex, round: confirmedRound(context) };
  const isOver = reached.lastIndex > selection.lastIndex || reached.round > selection.round;
  if (!isOver) return [context, []];
  // The followers formed a quorum before the leader's own write was durable. Defer none of them.
  if (!has(context, context.id, reached)) return [withLeader(context, { selection: null }), []];
  const configuration = configurationOf(context);
  const isAble = (id: NodeId) => {
    if (avoided.some(({ node }) => node === id)) return false;
    return isVoter(configuration, id) && has(context, id, reached);
  };
  if (!isQuorum(configuration, isAble)) return [context, []];
  const deferred = progress.map((entry) => entry[0]).filter((id) => !isAble(id));
  return [withLeader(context, { deferred, selection: null }), []];
}

/** Whether the node has `lastIndex` on disk and has replied to `round`. */
function has(context: RaftContext, id: NodeId, { lastIndex, round }: Reached): boolean {
  if (id === context.id) return context.durableIndex >= lastIndex;
  const progress = progressOf(leaderOf(context), id);
  return progress !== undefined && progress.matchIndex >= lastIndex && progress.round >= round;
}

/** Stops deferring followers until the next quorum selection ends. */
export function clearDeferred(context: RaftContext): RaftContext {
  return withLeader(context, { deferred: [] });
}

/**
 * Handles the timer: sends the deferred followers their missing entries. If the selected quorum has
 * not replied in time, sends to all followers and starts a new selection.
 */
export function catchUpDeferred(context: RaftContext, _event: EventOf<'reserveTimer'>): Result {
  const { awaited, reads, deferred } = leaderOf(context);
  const fired = withLeader(context, { awaited: null });
  if (awaited === null || deferred.length === 0) return [fired, []];
  const isDone = isQuorum(configurationOf(context), (id) => {
    return !deferred.includes(id) && has(context, id, awaited);
  });
  if (!isDone) return reselectQuorum(fired);
  const isIdle = reads.length === 0 && context.commitIndex === context.log.lastIndex;
  return isIdle ? sendToDeferred(fired) : chain(sendToDeferred(fired), armDeferredTimer);
}

/** Sends the deferred followers their missing entries. They remain deferred. */
export function sendToDeferred(context: RaftContext): Result {
  const { deferred } = leaderOf(context);
  if (deferred.length === 0) return [context, []];
  const [sent, effects] = replicateAll(clearDeferred(context), 'entries');
  return [withLeader(sent, { deferred }), effects];
}
