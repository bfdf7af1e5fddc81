/**
 * Finds the nodes that refused a vote and explains why. The explanation applies the Raft machine's
 * own rules to the voter's state at the time the request arrived.
 */
import type { Address } from '../../../../actors/ports.js';
import { decodeMessage } from '../../../../actors/raft/wire.js';
import { hasLiveLeader } from '../../../../machines/raft/election.js';
import { isUpToDate } from '../../../../machines/raft/log-metadata.js';
import type { EventOf, RaftMessage } from '../../../../machines/raft/messages.js';
import type { Flight } from './flights.js';
import { raftNodeOf } from './raft-node.js';
import type { Moment } from './reach.js';

type Request = EventOf<'preVote'> | EventOf<'requestVote'>;

/** Maximum number of messages that one search examines. */
const SEARCH_MAX = 3000;

/** Decodes a Raft message. Returns undefined if its payload was not recorded or is invalid. */
export function messageOf({ kind, from, payload }: Flight): RaftMessage | undefined {
  if (payload === undefined) return undefined;
  try {
    return decodeMessage({ kind, from, payload }, 0);
  } catch {
    return undefined;
  }
}

/** Returns the refusals that the candidate received in its current election, one per voter. */
export function refusersOf(moment: Moment, candidate: Address): readonly Flight[] {
  const refusals = new Map<Address, Flight>();
  for (const flight of moment.recording.flights.sentBefore(moment.position, SEARCH_MAX)) {
    if (flight.isProbe === true) continue;
    const isOwn = flight.from === candidate && /^raft(Pre)?Vote$/.test(flight.kind);
    // Stop at the candidate's latest request: all requests of one round are sent together.
    if (isOwn) break;
    if (flight.to !== candidate || flight.end !== 'delivered') continue;
    if (flight.endPosition > moment.position || refusals.has(flight.from)) continue;
    if (isRefusal(flight)) refusals.set(flight.from, flight);
  }
  return [...refusals.values()].sort((a, b) => (a.from < b.from ? -1 : 1));
}

/** Returns the node's most recent vote reply if that reply was a refusal. */
export function lastRefusal(moment: Moment, voter: Address): Flight | undefined {
  for (const flight of moment.recording.flights.sentBefore(moment.position, SEARCH_MAX)) {
    if (flight.isProbe === true) continue;
    if (flight.from === voter && /^raft(Pre)?VoteResult$/.test(flight.kind)) {
      return isRefusal(flight) ? flight : undefined;
    }
  }
  return undefined;
}

/** Explains a refused vote. Returns undefined if the matching request was not recorded. */
export function refusalReason(moment: Moment, answer: Flight): string | undefined {
  const { recording } = moment;
  const kind = answer.kind === 'raftVoteResult' ? 'raftVote' : 'raftPreVote';
  for (const question of recording.flights.sentBefore(answer.sentPosition, SEARCH_MAX)) {
    if (question.kind !== kind || question.from !== answer.to || question.to !== answer.from) {
      continue;
    }
    if (question.endPosition > answer.sentPosition) continue;
    const request = messageOf(question) as Request | undefined;
    const state = recording.stateOf(answer.from, question.endPosition - 1);
    const now = (question.arrivesAt ?? answer.sentAt) + state.clockAheadMicros;
    return request && ruleAgainst(request, state.snapshot, now);
  }
  return undefined;
}

function ruleAgainst(request: Request, snapshot: unknown, now: number): string | undefined {
  const voter = raftNodeOf(snapshot);
  if (voter === undefined) return undefined;
  const { builtIn, context, term, leaderId, votedFor } = voter;
  const { from, lastTerm, lastIndex } = request;
  if (request.term < term) return `it is in term ${term}, and ${from}’s term is older (Raft §5.1)`;
  if (!request.isTransfer && builtIn && hasLiveLeader(builtIn, now)) {
    const whom =
      voter.role === 'leader' ? 'is the leader' : `just heard from ${leaderId ?? 'a leader'}`;
    return `it ${whom}, and does not replace a live leader (thesis §4.2.3)`;
  }
  if (!isUpToDate(context.log, lastTerm, lastIndex)) {
    const end = (ofTerm: number, index: number) => `entry ${index} of term ${ofTerm}`;
    return (
      `its log is more up to date: it ends with ${end(voter.lastTerm, voter.lastIndex)}, ` +
      `${from}’s with ${end(lastTerm, lastIndex)} (Raft §5.4.1)`
    );
  }
  const isTaken = votedFor !== null && votedFor !== from && request.term === term;
  return isTaken ? `it already voted for ${votedFor} in term ${term} (Raft §5.2)` : undefined;
}

function isRefusal(flight: Flight): boolean {
  const message = messageOf(flight);
  return message !== undefined && 'isGranted' in message && !message.isGranted;
}
