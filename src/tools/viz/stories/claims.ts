/** Evaluates the claims of a story against a run, and describes them in words. */
import { invariantIdOf, invariantName } from '../../sim/invariants.js';
import type { MarkKind } from '../model/marks.js';
import type { Player } from '../model/player.js';
import { type RaftNode, raftNodeOf, termsIn } from '../model/raft-node.js';
import type { Claim } from './story.js';

/** Evaluates a claim at the player's position. `since` is the position where the part began. */
export function holds(claim: Claim, player: Player, since: number): boolean {
  switch (claim.type) {
    case 'leads':
      return isLeader(nodeOf(player, claim.node), claim.term, claim.term);
    case 'anyLeader':
      return all(player).some((node) => isLeader(node, claim.termMin, Number.POSITIVE_INFINITY));
    case 'noLeader':
      return all(player).every((node) => node?.role !== 'leader');
    case 'role': {
      const node = nodeOf(player, claim.node);
      return node?.role === claim.role && node.term === (claim.term ?? node.term);
    }
    case 'follows':
      return nodeOf(player, claim.node)?.leaderId === claim.leader;
    case 'down':
      return stateOf(player, claim.node).status === 'down';
    case 'log':
      return hasTerms(nodeOf(player, claim.node), claim.terms);
    case 'committed':
      return nodeOf(player, claim.node)?.commitIndex === claim.index;
    case 'uncommitted':
      return (nodeOf(player, claim.node)?.commitIndex ?? claim.index) < claim.index;
    case 'hasEntries':
      return (nodeOf(player, claim.node)?.lastIndex ?? 0) >= claim.indexMin;
    case 'snapshot':
      return (nodeOf(player, claim.node)?.snapshotIndex ?? 0) >= claim.indexMin;
    case 'members':
      return hasMembers(nodeOf(player, claim.node), claim.voters, claim.outgoing ?? []);
    case 'answered':
      return lastMark(player, 'answer', since)?.text.includes(claim.text) === true;
    case 'sent':
      return hasSent(player, claim, since);
    case 'shard': {
      const holders = player.recording.shardsAt(player.position)?.shards[claim.shard]?.holders;
      return (holders?.find(({ gid }) => gid === claim.gid)?.value ?? 'absent') === claim.value;
    }
    case 'violation': {
      const mark = lastMark(player, 'violation', since);
      const event = player.recording.events[(mark?.position ?? 0) - 1];
      if (event?.type !== 'violation') return false;
      return claim.invariants.includes(invariantIdOf(event.invariant) ?? event.invariant);
    }
    case 'counts':
      return numberAt(stateOf(player, claim.node).snapshot, claim.path) >= claim.min;
  }
}

export function claimText(claim: Claim): string {
  switch (claim.type) {
    case 'leads':
      return `${claim.node} leads term ${claim.term}`;
    case 'anyLeader':
      return `there is a leader in term ${claim.termMin} or later`;
    case 'noLeader':
      return 'there is no leader';
    case 'role':
      return `${claim.node} is ${ROLES[claim.role]}${during(claim.term)}`;
    case 'follows':
      return `${claim.node} follows ${claim.leader}`;
    case 'down':
      return `${claim.node} is down`;
    case 'log':
      return `the log of ${claim.node} has the terms ${claim.terms.join(' ')}`;
    case 'committed':
      return `${claim.node} has committed up to ${claim.index}`;
    case 'uncommitted':
      return `${claim.node} has not committed entry ${claim.index}`;
    case 'hasEntries':
      return `${claim.node} has the entries up to ${claim.indexMin}`;
    case 'snapshot':
      return `${claim.node} has a snapshot up to ${claim.indexMin} or later`;
    case 'members': {
      const voters = claim.voters.join(' ');
      const before = claim.outgoing?.join(' ');
      if (before === undefined) return `${claim.node} sees the voters ${voters}`;
      return `${claim.node} needs majorities of both ${before} and ${voters}`;
    }
    case 'answered':
      return `result: ${claim.text}`;
    case 'sent': {
      const end = claim.end === undefined ? '' : ` (${claim.end})`;
      return `${claim.from} has sent ${claim.kind} to ${claim.to}${end}`;
    }
    case 'shard':
      return `shard ${claim.shard} in group ${claim.gid}: ${claim.value}`;
    case 'violation':
      return `invariant violated: ${claim.invariants.map(invariantName).join(' or ')}`;
    case 'counts':
      return claim.what;
  }
}

function during(term: number | undefined): string {
  return term === undefined ? '' : ` in term ${term}`;
}

const ROLES = {
  follower: 'a follower',
  preCandidate: 'in pre-vote',
  candidate: 'a candidate',
  leader: 'the leader',
} as const;

function stateOf({ recording, position }: Player, node: string) {
  return recording.stateOf(node, position);
}

function nodeOf(player: Player, node: string): RaftNode | undefined {
  return raftNodeOf(stateOf(player, node).snapshot);
}

function all(player: Player): (RaftNode | undefined)[] {
  return player.recording.actors.map((name) => nodeOf(player, name));
}

function isLeader(node: RaftNode | undefined, termMin: number, termMax: number): boolean {
  return node?.role === 'leader' && node.term >= termMin && node.term <= termMax;
}

function hasTerms(node: RaftNode | undefined, terms: readonly number[]): boolean {
  if (node === undefined || node.lastIndex - node.firstIndex + 1 !== terms.length) return false;
  return termsIn(node, node.firstIndex, node.lastIndex).join() === terms.join();
}

function hasMembers(
  node: RaftNode | undefined,
  voters: readonly string[],
  outgoing: readonly string[],
): boolean {
  const now = node?.configuration;
  return now?.voters.join() === voters.join() && now.outgoing.join() === outgoing.join();
}

function lastMark({ recording, position }: Player, kind: MarkKind, since: number) {
  const mark = recording.marks.before(position + 1, kind);
  return mark !== undefined && mark.position > since ? mark : undefined;
}

function hasSent(
  { recording, position }: Player,
  { kind, from, to, end }: Extract<Claim, { type: 'sent' }>,
  since: number,
): boolean {
  for (let at = recording.flights.all.length - 1; at >= 0; at--) {
    const flight = recording.flights.all[at];
    if (flight === undefined || flight.sentPosition <= since) return false;
    if (flight.kind !== kind || flight.from !== from || flight.to !== to) continue;
    if (flight.sentPosition > position) continue;
    if (end === undefined || (flight.end === end && flight.endPosition <= position)) return true;
  }
  return false;
}

function numberAt(snapshot: unknown, path: readonly string[]): number {
  let value = (snapshot as { context?: unknown } | undefined)?.context;
  for (const name of path) value = (value as Record<string, unknown> | undefined)?.[name];
  return typeof value === 'number' ? value : Number.NEGATIVE_INFINITY;
}
