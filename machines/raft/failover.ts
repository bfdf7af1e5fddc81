/**
 * Fast failover: rules that start an election before the election timeout expires.
 *
 * A failure hint (`leaderDown`) reports that the leader of a term has failed. A certain hint comes
 * from the supervisor, which has seen the leader's thread exit. An uncertain hint comes from the
 * network or from the leader's silence (`silence.ts`). It may be wrong, so it leads only to a
 * pre-vote and never shortens a lease.
 *
 * The followers campaign one after another, in the order of `successionRank`. A follower cannot
 * know whose log is the most up to date. It learns that from the first pre-vote, and campaigns
 * immediately if its own log is ahead of the sender's. A follower may also notice the failure
 * before the others do, so it repeats a pre-vote that they refuse.
 */
import type { NodeId } from './configuration.js';
import type { RaftEffect } from './effects.js';
import { isUpToDate, lastTerm } from './log-metadata.js';
import type { EventOf, Micros } from './messages.js';
import {
  chain,
  changeContext,
  type LeaderLoss,
  type LogEnd,
  type RaftContext,
  type Result,
} from './state.js';
import {
  armElection,
  chooseTimeout,
  postponeElection,
  shortestTimeout,
  successionRank,
} from './timing.js';

/**
 * After a hint, the followers campaign at intervals of this fraction of the minimum election
 * timeout. An interval should be longer than a round trip.
 */
const STAGGER_SHARE = 1 / 30;
/** A refused pre-vote is first repeated after this fraction of the minimum election timeout. */
const REPEAT_SHARE = 1 / 150;
/** After a split vote, the best candidate waits for this fraction of the timeout, then retries. */
const SPLIT_RETRY_SHARE = 1 / 3;

type Rival = LogEnd & { readonly from: NodeId; readonly now: Micros };

/**
 * Whether the hint is about the leader that this node follows, and is safe to act on. An uncertain
 * hint needs pre-vote and leader stickiness. Without them, one follower with a wrong hint would
 * depose a healthy leader.
 */
export function isUsableHint(context: RaftContext, hint: EventOf<'leaderDown'>): boolean {
  const { options, currentTerm, leaderId } = context;
  if (!options.failureHints || hint.term !== currentTerm || leaderId === null) return false;
  return hint.isCertain || (options.preVote && options.checkQuorum);
}

/** Handles a certain hint. A dead leader serves no reads, so its lease no longer matters. */
export function replaceLeader(context: RaftContext, { now }: { readonly now: Micros }): Result {
  const released = changeContext(context, {
    contactAt: null,
    deadTerm: context.currentTerm,
    leaderLoss: lossAtHint(context, now),
  });
  return campaignInTurn(released, now, now);
}

/**
 * Handles an uncertain hint. The follower probes the leader, and campaigns in its turn unless the
 * leader answers before that (`trustLeader`). The first follower in line does not wait.
 *
 * With lease reads, the leader may be alive and serving reads. The follower then keeps refusing
 * votes, and campaigns only when the lease has expired.
 */
export function suspectLeader(context: RaftContext, { now }: { readonly now: Micros }): Result {
  const { options, contactAt } = context;
  // The follower has already acted on an earlier hint.
  if (contactAt === null) return [context, []];
  if (options.leaseReads) {
    return campaignInTurn(context, Math.max(now, contactAt + options.electionMinMicros), now);
  }
  const leaderLoss = lossAtHint(context, now);
  const suspicious = changeContext(context, { contactAt: null, leaderLoss });
  return chain([suspicious, [probeLeader(context)]], (next) => campaignInTurn(next, now, now));
}

function lossAtHint(context: RaftContext, now: Micros): LeaderLoss {
  const timeoutAt = (context.contactAt ?? now) + chooseTimeout(context, 0);
  return context.leaderLoss ?? { at: now, timeoutAt };
}

/** Without a failure hint, a follower loses its leader when it starts a pre-vote. */
export function lossAtPreVote(context: RaftContext, now: Micros): LeaderLoss | null {
  return context.leaderLoss ?? (context.leaderId === null ? null : { at: now, timeoutAt: now });
}

/**
 * An early pre-vote may get no reply. The node then asks again when its election timeout would have
 * expired, so that a hint never delays an election.
 */
export function keepOrdinaryTimeout(context: RaftContext, now: Micros): Result {
  const timeoutAt = context.leaderLoss?.timeoutAt ?? now;
  return timeoutAt > now ? campaignBy(context, timeoutAt, now) : [context, []];
}

/**
 * Whether a voter may have refused a pre-vote only because it has not lost the leader yet. Every
 * voter loses a dead leader within an election timeout, so later refusals have another reason.
 */
export function isEarlyRefusal(context: RaftContext, event: EventOf<'preVoteResult'>): boolean {
  const { options, leaderLoss } = context;
  if (event.isGranted || !options.staggeredElections || leaderLoss === null) return false;
  return event.now < leaderLoss.at + options.electionMaxMicros;
}

/** Repeats the pre-vote soon. The backoff doubles, up to the heartbeat interval. */
export function repeatPreVote(context: RaftContext, { now }: EventOf<'preVoteResult'>): Result {
  const { options, leaderLoss } = context;
  const firstMicros = Math.ceil(REPEAT_SHARE * options.electionMinMicros);
  const backoff = Math.max(firstMicros, now - (leaderLoss?.at ?? now));
  return campaignBy(context, now + Math.min(backoff, options.heartbeatMicros), now);
}

/**
 * A follower that grants a pre-vote while it waits for its own turn gives the sender one interval.
 * On a busy machine both turns can come at once, and two successful pre-votes split the vote.
 */
export function yieldTurn(context: RaftContext, now: Micros): RaftContext {
  const electionDeadline = now + staggerMicros(context);
  const isWaiting = context.leaderLoss !== null && context.leaderId !== null;
  if (!isWaiting || context.electionDeadline >= electionDeadline) return context;
  return changeContext(context, { electionDeadline });
}

/**
 * A node that withdraws gives the better candidate one interval before it repeats its own pre-vote,
 * unless its ordinary timeout comes first.
 */
export function postponeRepeat(context: RaftContext, now: Micros): RaftContext {
  const timeoutAt = context.leaderLoss?.timeoutAt ?? now;
  const electionDeadline = Math.min(now + staggerMicros(context), timeoutAt);
  if (timeoutAt <= now || context.electionDeadline >= electionDeadline) return context;
  return changeContext(context, { electionDeadline });
}

/** Sends a pre-vote to the leader alone. A live leader refuses it, and wakes if it is asleep. */
export function probeLeader({ leaderId, currentTerm, log }: RaftContext): RaftEffect {
  const end = { lastIndex: log.lastIndex, lastTerm: lastTerm(log) };
  const message = { type: 'preVote', term: currentTerm + 1, ...end, isTransfer: false } as const;
  return { type: 'send', to: leaderId as NodeId, message, after: 'now' };
}

/** Whether this is the suspected leader's answer to the pre-vote that `suspectLeader` sent. */
export function isLeaderAnswer(context: RaftContext, event: EventOf<'preVoteResult'>): boolean {
  const { contactAt, leaderId, currentTerm } = context;
  const isSuspected = contactAt === null && event.from === leaderId;
  return isSuspected && !event.isGranted && event.term === currentTerm;
}

/**
 * Whether a rival is a better candidate than this node: its log is more up to date, or the logs are
 * equal and its name sorts first.
 */
export function isOutrankedBy({ id, log }: RaftContext, rival: Rival): boolean {
  const isEqual = rival.lastTerm === lastTerm(log) && rival.lastIndex === log.lastIndex;
  return isEqual ? rival.from < id : isUpToDate(log, rival.lastTerm, rival.lastIndex);
}

/**
 * Handles a vote request from another candidate of the same term, which means that the vote may be
 * split. The best candidate retries early and the others wait for a full timeout, so the next round
 * has one candidate.
 */
export function resolveSplitVote(context: RaftContext, rival: EventOf<'requestVote'>): Result {
  const { currentTerm, outrankedTerm } = context;
  const { now } = rival;
  if (outrankedTerm === currentTerm) return [context, []];
  if (isOutrankedBy(context, rival)) {
    const outranked = changeContext(context, { outrankedTerm: currentTerm });
    return armElection(postponeElection(outranked, now), now);
  }
  const waitMicros = Math.ceil(SPLIT_RETRY_SHARE * shortestTimeout(context, now));
  return campaignBy(context, now + waitMicros, now);
}

/** Makes the election timeout expire at `at`, unless it is set to expire earlier. */
export function campaignBy(context: RaftContext, at: Micros, now: Micros): Result {
  // A node that becomes a follower restarts a timeout that has already expired (`follow`).
  const deadline = Math.max(at, now + 1);
  if (context.electionMicros !== null && context.electionDeadline <= deadline) return [context, []];
  const timeout = { electionMicros: deadline - now, electionDeadline: deadline };
  return armElection(changeContext(context, timeout), now);
}

/** Schedules this follower's campaign. The first follower in line campaigns at `firstAt`. */
function campaignInTurn(context: RaftContext, firstAt: Micros, now: Micros): Result {
  const { rank } = successionRank(context);
  return campaignBy(context, firstAt + rank * staggerMicros(context), now);
}

function staggerMicros({ options }: RaftContext): Micros {
  return Math.ceil(STAGGER_SHARE * options.electionMinMicros);
}
