/**
 * Checks votes and campaigns (thesis §3.4, §3.6.1, §4.2.3, §9.6).
 *
 * S32: a node that has heard from its leader within the minimum election timeout neither campaigns
 * nor votes, except in a leadership transfer or after a failure hint. A node whose election timeout
 * expires does campaign.
 *
 * S33: a node grants a vote exactly when the candidate's log is at least as up to date as its own
 * and it has not voted for another node in that term. Every vote is counted, and a quorum makes the
 * candidate leader.
 */
import type { NodeId } from '../../../../../../machines/raft/configuration.js';
import type { RaftEvent } from '../../../../../../machines/raft/messages.js';
import type { RaftContext } from '../../../../../../machines/raft/state.js';
import type { Memory } from './memory.js';
import {
  type CheckedStep,
  configurationOf,
  isAgreed,
  isAsComplete,
  isPrompt,
  lastTermOf,
  saidTo,
  shortestSilence,
} from './step.js';

type EventOf<T extends RaftEvent['type']> = Extract<RaftEvent, { type: T }>;

/** Whether it sticks to a leader: it is one, or has heard one too recently. */
function hasLiveLeader({ was, wasRole, now }: CheckedStep, { heardAt }: Memory): boolean {
  if (!was.options.checkQuorum) return false;
  return wasRole === 'leader' || now < heardAt + shortestSilence(was, now);
}

/** Leader stickiness starts at the last contact with a leader. Only a hint ends it early. */
export function checkContact({ is }: CheckedStep, { heardAt }: Memory): string | undefined {
  if ((is.contactAt ?? Number.NEGATIVE_INFINITY) === heardAt) return undefined;
  return `S32: its last contact with a leader was at ${heardAt}, but it has ${is.contactAt}`;
}

/** A vote for itself that is still to count is in the write of its present term. */
export function checkBallot({ is }: CheckedStep): string | undefined {
  const { ballotToken, termToken, votedFor, id } = is;
  if (ballotToken === null || (ballotToken === termToken && votedFor === id)) return undefined;
  return `S33: write ${ballotToken} is to count as a vote for itself in term ${is.currentTerm}`;
}

export function checkVote(
  step: CheckedStep,
  event: EventOf<'requestVote'>,
  memory: Memory,
): string | undefined {
  const { was, is, effects } = step;
  const { from, term, lastTerm, lastIndex, isTransfer } = event;
  const isDeaf = !isTransfer && hasLiveLeader(step, memory);
  const isFree = term > was.currentTerm || was.votedFor === null || was.votedFor === from;
  const isBehind = term < was.currentTerm || !isAsComplete(was.log, lastTerm, lastIndex);
  const isDue = !isDeaf && isFree && !isBehind;
  const [answer, ...more] = saidTo(effects, from, 'voteResult');
  if (answer === undefined || more.length > 0) return `S33: ${from} asked for a vote, in vain`;
  if (answer.isGranted && isDeaf) return `S32: a vote for ${from}, and the leader was just heard`;
  if (answer.isGranted !== isDue) {
    const ends = `${lastIndex} of ${lastTerm}, the own one at ${was.log.lastIndex}`;
    return `S33: a vote for ${from} was ${isDue ? 'refused' : 'given'}: its log ends at ${ends}`;
  }
  const reached = isDeaf ? was.currentTerm : Math.max(was.currentTerm, term);
  if (is.currentTerm !== reached || answer.term !== reached) {
    return `S33: asked in term ${term}, it answers in ${answer.term} and is in ${is.currentTerm}`;
  }
  if (answer.syncMicros !== was.slowDisk?.syncMicros) return 'S33: it does not say how slow it is';
  if (!isDue) return isDeaf && was !== is ? 'S32: a refusal out of loyalty changed it' : undefined;
  memory.waitsFrom(step.now);
  return is.votedFor === from ? undefined : `S33: it voted for ${from} and noted ${is.votedFor}`;
}

export function checkPreVote(
  step: CheckedStep,
  event: EventOf<'preVote'>,
  memory: Memory,
): string | undefined {
  const { was, effects } = step;
  const { from, term, lastTerm, lastIndex, isTransfer } = event;
  const isDeaf = !isTransfer && hasLiveLeader(step, memory);
  const wouldVote = term > was.currentTerm && isAsComplete(was.log, lastTerm, lastIndex);
  const [answer, ...more] = saidTo(effects, from, 'preVoteResult');
  if (answer === undefined || more.length > 0) return `S33: ${from} asked for a pre-vote, in vain`;
  if (answer.isGranted && isDeaf) return `S32: a pre-vote for ${from}, the leader was just heard`;
  if (answer.isGranted !== (wouldVote && !isDeaf)) return `S33: a wrong pre-vote for ${from}`;
  if (!isPrompt(step, from)) return `S33: the pre-vote for ${from} waits for the disk, or does not`;
  const answered = answer.isGranted ? term : was.currentTerm;
  if (answer.term === answered && answer.syncMicros === was.slowDisk?.syncMicros) return undefined;
  return `S33: a pre-vote of term ${term} was answered in ${answer.term}`;
}

/** Votes are counted once each, from voters who gave one in this term; enough of them decide. */
export function checkCount(step: CheckedStep): string | undefined {
  const { event, was, wasRole, is, role } = step;
  if (event.type === 'voteResult' || event.type === 'preVoteResult') {
    const wanted = event.type === 'voteResult' ? was.currentTerm : was.currentTerm + 1;
    const counts = event.isGranted && event.term === wanted;
    const votes = new Set(was.votes);
    if (counts) votes.add(event.from);
    const has = (id: NodeId) => votes.has(id);
    const isWon = isAgreed(configurationOf(was), has);
    const isMeant = wasRole === (event.type === 'voteResult' ? 'candidate' : 'preCandidate');
    if (!isMeant || role === 'follower') return undefined;
    if (is.votersSyncMicros !== Math.max(was.votersSyncMicros, event.syncMicros ?? 0)) {
      return `S32: ${event.from} takes ${event.syncMicros} µs for a vote, which is forgotten`;
    }
    if (isWon !== (role !== wasRole)) return `S33: [${[...votes]}] made a ${role} of a ${wasRole}`;
    if (isWon) return undefined;
    return is.votes.length === votes.size ? undefined : `S33: of [${[...votes]}], [${is.votes}]`;
  }
  if (role !== 'candidate') {
    const isSame = is.votes === was.votes || was.ballotToken !== null;
    return isSame ? undefined : 'S33: its disk has brought it a vote that it has not given';
  }
  if (is.termToken !== null && is.votes.includes(is.id)) return 'S33: its vote counts unwritten';
  const isNoted = is.termToken !== null || is.votes.includes(is.id);
  return isNoted ? undefined : 'S33: its vote for itself is on disk, and does not count';
}

/** Whether it may stand: a voter, or one until that is committed (thesis §4.2.2). */
function mayStand({ id, log, commitIndex }: RaftContext): boolean {
  const { configurations } = log;
  for (let at = configurations.length - 1; at >= 0; at--) {
    const [index, { voters, outgoing }] = configurations[at] as (typeof configurations)[number];
    if (voters.includes(id) || outgoing.includes(id)) return true;
    if (index <= commitIndex) break;
  }
  return false;
}

/** Whether this step asks for votes, or would have if there were anybody to ask. */
function campaigns({ was, is, role, effects }: CheckedStep): boolean {
  if (role === 'candidate' && is.currentTerm > was.currentTerm) return true;
  if (role !== 'preCandidate') return false;
  return effects.some((it) => it.type === 'send' && it.message.type === 'preVote');
}

export function checkCampaign(step: CheckedStep, memory: Memory): string | undefined {
  const { event, now, was, wasRole, role } = step;
  if (event.type === 'timeoutNow') {
    const isMeant = event.term === was.currentTerm && mayStand(was);
    const isFree = wasRole === 'follower' || wasRole === 'preCandidate';
    const stands = role === 'candidate' && wasRole !== 'candidate';
    if (stands !== (isMeant && isFree)) return `S32: called to campaign, it is a ${role}`;
    return stands ? checkQuestions(step, memory, true) : undefined;
  }
  if (!campaigns(step)) return checkPatience(step, memory);
  if (!mayStand(was)) return 'S32: it campaigns, and is no voter';
  const { electionMinMicros } = was.options;
  const isSelf = (id: NodeId) => id === was.id;
  const silence = now - memory.heardAt;
  if (silence < electionMinMicros && (was.options.checkQuorum || !memory.mayCampaignEarly)) {
    return `S32: it campaigns ${silence} µs after it heard its leader`;
  }
  const waited = now - memory.waitsSince;
  if (event.type === 'electionTimer' && waited < electionMinMicros && !memory.mayCampaignEarly) {
    return `S32: it campaigns again after ${waited} µs`;
  }
  const isEarly =
    was.electionMicros === null || now < was.electionDeadline || was.termToken !== null;
  if (event.type === 'electionTimer' && isEarly) return 'S32: it campaigns before its time';
  const isAsking = was.options.preVote && event.type === 'electionTimer';
  if (isAsking && role !== 'preCandidate' && !isAgreed(configurationOf(was), isSelf)) {
    return 'S32: it campaigns without having asked for pre-votes';
  }
  return checkQuestions(step, memory, false);
}

/** The timer has fired, and it goes on waiting. Slow disks stretch time-outs. */
function checkPatience({ event, now, was, wasRole }: CheckedStep, memory: Memory) {
  if (event.type !== 'electionTimer' || wasRole === 'leader') return undefined;
  const { electionMaxMicros: most } = was.options;
  if (was.termToken !== null || !mayStand(was)) {
    memory.patientSince = now;
    return undefined;
  }
  const isOver = was.electionMicros !== null && now >= was.electionDeadline;
  if (isOver) return 'S32: its time-out is over in vain';
  // Only when the shortest time-out has passed is the rest drawn, and waited for.
  if (was.electionMicros === null || memory.isStretched(was)) return undefined;
  // A node that was paused past its timeout, and then receives a hint, still waits for its turn.
  if (memory.mayCampaignEarly) return undefined;
  const waited = now - memory.patientSince;
  return waited < most ? undefined : `S32: after ${waited} µs of silence it does not campaign`;
}

/** All other voters are asked, with the end of the log as it is. */
function checkQuestions(
  { was, is, now, role, effects }: CheckedStep,
  memory: Memory,
  isTransfer: boolean,
): string | undefined {
  memory.waitsFrom(now);
  // Its own vote counts when that is on the disk; a pre-vote needs none.
  if (`${is.votes}` !== (role === 'candidate' ? '' : is.id) || is.leaderId !== null) {
    return `S33: it begins to ask with the votes [${is.votes}], and follows ${is.leaderId}`;
  }
  if (role === 'preCandidate' && is.votersSyncMicros > 0) {
    return 'S39: it asks anew how slow the voters are, and keeps what they said before';
  }
  const type = role === 'candidate' ? 'requestVote' : 'preVote';
  const { voters, outgoing } = configurationOf(was);
  for (const id of new Set([...voters, ...outgoing])) {
    if (id === is.id) continue;
    const question = saidTo(effects, id, type)[0];
    const isRight =
      question?.term === was.currentTerm + 1 &&
      question.lastIndex === was.log.lastIndex &&
      question.lastTerm === lastTermOf(was.log) &&
      question.isTransfer === isTransfer;
    if (!isRight) return `S33: ${id} was asked for a vote with ${JSON.stringify(question)}`;
  }
  return undefined;
}
