/**
 * Tells probes from pre-votes. A follower checks that its leader is alive by sending it a pre-vote
 * request, which the leader refuses (`probeLeader`). The messages are the same as in an election,
 * so only the sender's role shows the difference.
 */
import type { Address } from '../../../../actors/ports.js';
import type { Flight, Flights } from './flights.js';
import type { RaftNode } from './raft-node.js';

/** A request that arrived longer before an answer is not the one that is being answered. */
const ANSWER_MICROS_MAX = 500_000;

/** Whether the message is a probe or its answer. `nodeOf` returns a node's state at the send. */
export function isProbeTraffic(
  { kind, from, to, sentAt, sentPosition }: Flight,
  flights: Flights,
  nodeOf: (name: Address) => RaftNode | undefined,
): boolean {
  if (kind === 'raftPreVote') return follows(nodeOf(from), to, nodeOf(to));
  if (kind !== 'raftPreVoteResult') return false;
  for (const request of flights.sentBefore(sentPosition)) {
    if (request.kind !== 'raftPreVote' || request.from !== to || request.to !== from) continue;
    const isRecent = (request.arrivesAt ?? 0) >= sentAt - ANSWER_MICROS_MAX;
    if (request.end === 'delivered' && isRecent) return request.isProbe === true;
  }
  // A live system under load does not report every request.
  return follows(nodeOf(to), from, nodeOf(from));
}

/** A sampled follower may not show its new leader yet, so the peer's own role counts too. */
function follows(node: RaftNode | undefined, name: Address, peer: RaftNode | undefined): boolean {
  return node?.role === 'follower' && (node.leaderId === name || peer?.role === 'leader');
}
