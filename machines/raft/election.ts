/** Leader election: requesting, granting and counting votes (Raft §5.2, §5.4.1). */
import { isQuorum, isVoter, votersOf } from './configuration.js';
import type { PlainMessage, RaftEffect } from './effects.js';
import {
  campaignBy,
  isOutrankedBy,
  keepOrdinaryTimeout,
  lossAtPreVote,
  postponeRepeat,
  yieldTurn,
} from './failover.js';
import { isUpToDate, lastTerm, type PlacedConfiguration } from './log-metadata.js';
import { meetsVoteFloor } from './lost-entries.js';
import type { EventOf, Micros, RaftEvent } from './messages.js';
import { replyTiming, saveHardState } from './persistence.js';
import {
  chain,
  changeContext,
  configurationOf,
  nowOf,
  type RaftContext,
  type Result,
} from './state.js';
import { armElection, awaitResult, postponeElection, recentSync, slowDiskOf } from './timing.js';

type Request = EventOf<'preVote'> | EventOf<'requestVote'>;

/** If `term` is newer, moves to it and clears the vote and the known leader (Raft §5.1). */
export function adopt(context: RaftContext, term: number): RaftContext {
  if (term <= context.currentTerm) return context;
  return changeContext(context, {
    currentTerm: term,
    votedFor: null,
    leaderId: null,
    ballotToken: null,
  });
}

/** Adopts and persists the message's term, and ignores the rest of the message. */
export function adoptTerm(context: RaftContext, event: { readonly term: number }): Result {
  return saveHardState(context, [adopt(context, event.term), []]);
}

/**
 * Whether this node may start an election. The node must be a voter in the latest configuration.
 * While that configuration is uncommitted, being a voter in the previous configuration is enough.
 *
 * A node that is being removed may be the only one whose log is recent enough to win. It therefore
 * campaigns, but does not count its own vote (thesis §4.2.2).
 */
export function canCampaign(context: RaftContext): boolean {
  const { id, log, commitIndex } = context;
  if (!meetsVoteFloor(context, { lastTerm: lastTerm(log), lastIndex: log.lastIndex })) return false;
  const { configurations } = log;
  for (let at = configurations.length - 1; at >= 0; at--) {
    const [index, configuration] = configurations[at] as PlacedConfiguration;
    if (isVoter(configuration, id)) return true;
    if (index <= commitIndex) return false;
  }
  return false;
}

/**
 * Leader stickiness (thesis §4.2.3): true if this node is the leader, or had contact with the
 * leader within the minimum election timeout. Such a node refuses votes, so a removed or
 * partitioned node cannot depose a healthy leader. Leases depend on this rule. The leader of a
 * sleeping follower counts as alive.
 */
export function hasLiveLeader(context: RaftContext, now: Micros): boolean {
  const { options, contactAt, leader } = context;
  if (!options.checkQuorum) return false;
  if (leader !== null || context.isAsleep) return true;
  return contactAt !== null && now < contactAt + options.electionMinMicros;
}

/** Starts a pre-vote: asks whether this node could win, without raising any term (thesis §9.6). */
export function askPreVotes(context: RaftContext, event: RaftEvent): Result {
  const now = nowOf(event) ?? context.electionDeadline;
  const asking = changeContext(context, {
    votes: [context.id],
    slowVoter: null,
    awaitsResult: false,
    ballotToken: null,
    leaderId: null,
    leaderLoss: lossAtPreVote(context, now),
    // A withdrawal does not count if the leader has returned since.
    outrankedTerm: context.leaderId === null ? context.outrankedTerm : 0,
  });
  const sends = requests(asking, 'preVote', context.currentTerm + 1, false);
  return chain(
    [postponeElection(asking, now), sends],
    (next) => keepOrdinaryTimeout(next, now),
    (next) => armElection(next, now),
  );
}

/** Starts an election: increments the term, votes for itself and requests votes (Raft §5.2). */
export function campaign(context: RaftContext, event: RaftEvent): Result {
  const now = nowOf(event) ?? context.electionDeadline;
  const currentTerm = context.currentTerm + 1;
  const candidate = changeContext(context, {
    currentTerm,
    votedFor: context.id,
    votes: [],
    leaderId: null,
  });
  const sends = requests(candidate, 'requestVote', currentTerm, event.type === 'timeoutNow');
  const [saved, effects] = saveHardState(context, [candidate, sends]);
  const waiting = changeContext(saved, { ballotToken: saved.writtenToken });
  return chain([waiting, effects], (next) => awaitResult(next, now));
}

function requests(
  context: RaftContext,
  type: 'preVote' | 'requestVote',
  term: number,
  isTransfer: boolean,
): RaftEffect[] {
  const { id, log } = context;
  const message: PlainMessage = {
    type,
    term,
    lastIndex: log.lastIndex,
    lastTerm: lastTerm(log),
    isTransfer,
  };
  return votersOf(configurationOf(context))
    .filter((to) => to !== id)
    .map((to) => ({ type: 'send', to, message, after: type === 'preVote' ? 'now' : 'durable' }));
}

/** Grants at most one vote per term, and only to an up-to-date log (Raft §5.2, §5.4.1). */
export function answerVote(context: RaftContext, event: EventOf<'requestVote'>): Result {
  const { from, now } = event;
  const known = adopt(context, event.term);
  const isFree = known.votedFor === null || known.votedFor === from;
  const isGranted =
    event.term === known.currentTerm &&
    isFree &&
    isUpToDate(known.log, event.lastTerm, event.lastIndex) &&
    meetsVoteFloor(known, event);
  const result = { type: 'voteResult', term: known.currentTerm, isGranted } as const;
  const answer = reply(context, event, result, 'durable');
  if (!isGranted) return saveHardState(context, [known, [answer]]);
  const voted = changeContext(known, { votedFor: from });
  return chain(saveHardState(context, [voted, [answer]]), (next) => awaitResult(next, now));
}

/**
 * Replies whether this node would grant a vote, without changing its term or vote. A rejection
 * carries this node's term, so a sender with an old term catches up instead of retrying forever
 * (C2, C5).
 */
export function answerPreVote(context: RaftContext, event: EventOf<'preVote'>): Result {
  const { term, now } = event;
  const isGranted =
    isOpenTo(context, event) &&
    isUpToDate(context.log, event.lastTerm, event.lastIndex) &&
    meetsVoteFloor(context, event);
  const answered = isGranted ? term : context.currentTerm;
  const result = { type: 'preVoteResult', term: answered, isGranted } as const;
  const next = isGranted ? yieldTurn(context, now) : context;
  return [next, [reply(context, event, result, replyTiming(context, now))]];
}

/** Whether the pre-vote is for a new term, and this node has no live leader either. */
function isOpenTo(context: RaftContext, { term, now }: EventOf<'preVote'>): boolean {
  return term > context.currentTerm && !hasLiveLeader(context, now);
}

/**
 * Whether this node should campaign instead of the sender of a pre-vote: both have lost the leader,
 * and this node's log is more up to date. Without CheckQuorum a node does not track its leader.
 */
export function isBetterCandidate(context: RaftContext, event: EventOf<'preVote'>): boolean {
  const { options, log } = context;
  if (!options.staggeredElections || !options.preVote || !options.checkQuorum) return false;
  return isOpenTo(context, event) && !isUpToDate(log, event.lastTerm, event.lastIndex);
}

/** Lets the election timeout expire now. */
export function campaignNow(context: RaftContext, { now }: EventOf<'preVote'>): Result {
  return campaignBy(context, now, now);
}

/**
 * Whether a pre-candidate should withdraw in favor of the sender. If two pre-votes cross and both
 * succeed, the two candidates split the vote.
 *
 * A node that has withdrawn for a term does so again only before its ordinary timeout, while
 * pre-votes are repeated until a majority has lost the leader. The better candidate may be unable
 * to reach a majority, and it answers every pre-vote with one of its own, so it could otherwise
 * prevent every election.
 */
export function shouldWithdraw(context: RaftContext, event: EventOf<'preVote'>): boolean {
  const { options, outrankedTerm, currentTerm, leaderLoss } = context;
  const isEarly = leaderLoss !== null && event.now < leaderLoss.timeoutAt;
  if (!options.staggeredElections || (outrankedTerm > currentTerm && !isEarly)) return false;
  return isOpenTo(context, event) && isOutrankedBy(context, event);
}

/** Records that this node has left the next term to a better candidate. */
export function withdraw(context: RaftContext, { now }: EventOf<'preVote'>): Result {
  const outranked = changeContext(context, { outrankedTerm: context.currentTerm + 1 });
  return [postponeRepeat(outranked, now), []];
}

/** Whether a vote request comes from another candidate of this candidate's term. */
export function isRival(context: RaftContext, { term, now }: EventOf<'requestVote'>): boolean {
  if (!context.options.staggeredElections) return false;
  return term === context.currentTerm && !hasLiveLeader(context, now);
}

/** Rejects a vote and ignores its term, because the current leader is alive (thesis §4.2.3). */
export function refuseVote(context: RaftContext, event: Request): Result {
  const result = { type: 'voteResult', term: context.currentTerm, isGranted: false } as const;
  return [context, [reply(context, event, result, replyTiming(context, event.now))]];
}

/** Sends a vote result. If the local disk is slow, the reply includes its sync latency. */
function reply(
  { slowDisk }: RaftContext,
  { from: to, now }: Request,
  result: Extract<PlainMessage, { type: 'preVoteResult' | 'voteResult' }>,
  after: 'now' | 'durable',
): RaftEffect {
  const syncMicros = recentSync(slowDisk, now);
  const message = syncMicros === 0 ? result : { ...result, syncMicros };
  return { type: 'send', to, message, after };
}

/** Counts each voter once, and only if the reply is for the current pre-vote's term (A6). */
export function countPreVote(context: RaftContext, event: EventOf<'preVoteResult'>): Result {
  return countIf(event.isGranted && event.term === context.currentTerm + 1, context, event);
}

export function countVote(context: RaftContext, event: EventOf<'voteResult'>): Result {
  return countIf(event.isGranted && event.term === context.currentTerm, context, event);
}

function countIf(
  isValid: boolean,
  context: RaftContext,
  event: EventOf<'preVoteResult' | 'voteResult'>,
): Result {
  const { from, now, syncMicros = 0 } = event;
  // Record the voter's sync latency even from a late reply: it lengthens the next timeout.
  const isSlower = syncMicros > recentSync(context.slowVoter, now);
  const updated = isSlower
    ? changeContext(context, { slowVoter: slowDiskOf(context, event) })
    : context;
  if (!isValid || context.votes.includes(from)) return [updated, []];
  return [changeContext(updated, { votes: [...context.votes, from] }), []];
}

/** Whether the votes form a quorum. A joint configuration needs both majorities (Raft §6). */
export function hasVotes(context: RaftContext): boolean {
  return isQuorum(configurationOf(context), (id) => context.votes.includes(id));
}
