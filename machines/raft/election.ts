/** Elections: who asks for votes, who gives them, and who has won (Raft §5.2, §5.4.1). */
import { isQuorum, isVoter, type NodeId, votersOf } from './configuration.js';
import type { PlainMessage, RaftEffect } from './effects.js';
import { isUpToDate, lastTerm, type PlacedConfiguration } from './log-metadata.js';
import { meetsVoteFloor } from './lost-entries.js';
import type { EventOf, Micros, RaftEvent } from './messages.js';
import { saveHardState, whenHeard } from './persistence.js';
import {
  chain,
  changeContext,
  configurationOf,
  nowOf,
  type RaftContext,
  type Result,
} from './state.js';
import { armElection, postponeElection, shortestTimeout } from './timing.js';

type Request = EventOf<'preVote'> | EventOf<'requestVote'>;

/** A node that sees a later term forgets its vote and its leader (Raft §5.1). */
export function adopt(context: RaftContext, term: number): RaftContext {
  if (term <= context.currentTerm) return context;
  return changeContext(context, {
    currentTerm: term,
    votedFor: null,
    leaderId: null,
    ballotToken: null,
  });
}

/** The reducer for a message of which only the newer term matters. */
export function adoptTerm(context: RaftContext, event: { readonly term: number }): Result {
  return saveHardState(context, [adopt(context, event.term), []]);
}

/**
 * Whether this node may stand for election: as a voter of the effective configuration, or, until
 * that is committed, of one before it. A server that is being removed may be the only one with a
 * log that can win; its own vote does not count then (thesis §4.2.2).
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
 * Whether a leader was heard too recently for an election (thesis §4.2.3): a server that was
 * removed or cut off cannot depose a leader that works, and a lease holds. A leader that a slow
 * disk has stopped for a moment works, too.
 */
export function isLoyal(context: RaftContext, now: Micros): boolean {
  const { options, contactAt, leader } = context;
  if (!options.checkQuorum) return false;
  if (leader !== null) return true;
  return contactAt !== null && now < contactAt + shortestTimeout(context, now);
}

/** Asks around whether an election would be won, in a term that nobody enters (thesis §9.6). */
export function askPreVotes(context: RaftContext, event: RaftEvent): Result {
  const now = nowOf(event) ?? context.electionDeadline;
  const asking = changeContext(context, {
    votes: [context.id],
    votersSyncMicros: 0,
    ballotToken: null,
    leaderId: null,
  });
  const sends = requests(asking, 'preVote', context.currentTerm + 1, false);
  return chain([postponeElection(asking, now), sends], (next) => armElection(next, now));
}

/** A new term, a vote for itself, and the question to all others (Raft §5.2). */
export function campaign(context: RaftContext, event: RaftEvent): Result {
  const now = nowOf(event) ?? context.electionDeadline;
  const currentTerm = context.currentTerm + 1;
  const standing = changeContext(context, {
    currentTerm,
    votedFor: context.id,
    votes: [],
    leaderId: null,
  });
  const sends = requests(standing, 'requestVote', currentTerm, event.type === 'timeoutNow');
  const [saved, effects] = saveHardState(context, [standing, sends]);
  const waiting = postponeElection(changeContext(saved, { ballotToken: saved.writtenToken }), now);
  return chain([waiting, effects], (next) => armElection(next, now));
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

/** One vote a term, for a log that is at least as complete (Raft §5.2, §5.4.1). */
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
  const answer = reply(context, from, result, 'durable');
  if (!isGranted) return saveHardState(context, [known, [answer]]);
  const voted = postponeElection(changeContext(known, { votedFor: from }), now);
  return chain(saveHardState(context, [voted, [answer]]), (next) => armElection(next, now));
}

/**
 * Would vote, changes nothing. A refusal carries the own term, so that a node that lags behind
 * catches up instead of asking for ever (C2, C5).
 */
export function answerPreVote(context: RaftContext, event: EventOf<'preVote'>): Result {
  const { from, term, now } = event;
  const isGranted =
    term > context.currentTerm &&
    !isLoyal(context, now) &&
    isUpToDate(context.log, event.lastTerm, event.lastIndex) &&
    meetsVoteFloor(context, event);
  const answered = isGranted ? term : context.currentTerm;
  const result = { type: 'preVoteResult', term: answered, isGranted } as const;
  return [context, [reply(context, from, result, whenHeard(context, now))]];
}

/** A loyal node takes no notice of the newer term (thesis §4.2.3). */
export function refuseVote(context: RaftContext, event: Request): Result {
  const result = { type: 'voteResult', term: context.currentTerm, isGranted: false } as const;
  return [context, [reply(context, event.from, result, whenHeard(context, event.now))]];
}

/** Sends the answer, with the time that a sync takes here if the disk is slow. */
function reply(
  { slowDisk }: RaftContext,
  to: NodeId,
  result: Extract<PlainMessage, { type: 'preVoteResult' | 'voteResult' }>,
  after: 'now' | 'durable',
): RaftEffect {
  const message = slowDisk === null ? result : { ...result, syncMicros: slowDisk.syncMicros };
  return { type: 'send', to, message, after };
}

/** Each voter counts once, and only for the term that was asked for (A6). */
export function countPreVote(context: RaftContext, event: EventOf<'preVoteResult'>): Result {
  return countIf(event.isGranted && event.term === context.currentTerm + 1, context, event);
}

export function countVote(context: RaftContext, event: EventOf<'voteResult'>): Result {
  return countIf(event.isGranted && event.term === context.currentTerm, context, event);
}

function countIf(
  isValid: boolean,
  context: RaftContext,
  { from, syncMicros = 0 }: EventOf<'preVoteResult'> | EventOf<'voteResult'>,
): Result {
  // One that comes too late says how long to wait the next time.
  const isSlower = syncMicros > context.votersSyncMicros;
  const told = isSlower ? changeContext(context, { votersSyncMicros: syncMicros }) : context;
  if (!isValid || context.votes.includes(from)) return [told, []];
  return [changeContext(told, { votes: [...context.votes, from] }), []];
}

/** Whether the votes are a quorum, of both halves in a joint configuration (Raft §6). */
export function hasVotes(context: RaftContext): boolean {
  return isQuorum(configurationOf(context), (id) => context.votes.includes(id));
}
