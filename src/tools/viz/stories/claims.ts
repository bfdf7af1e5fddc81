/** The claims that a story can make about its run. Each has a text and a check. */
import type { ShardValue } from '../../../../machines/shards/shard.js';
import { invariantIdOf, invariantName } from '../../sim/invariants.js';
import type { Mark, MarkKind } from '../model/marks.js';
import { type RaftNode, type Role, termsIn } from '../model/raft-node.js';
import { latestLeader, type Moment, nodeAt } from '../model/reach.js';

export interface Claim {
  readonly text: string;
  /** `since` is the position at which the current part of the story began. */
  readonly holds: (moment: Moment, since: number) => boolean;
}

const ROLES = {
  follower: 'a follower',
  preCandidate: 'in pre-vote',
  candidate: 'a candidate',
  leader: 'the leader',
} as const;

export const NO_LEADER: Claim = {
  text: 'there is no leader',
  holds: (moment) => latestLeader(moment) === undefined,
};

export function anyLeader(termMin: number): Claim {
  const text = `there is a leader in term ${termMin} or later`;
  return { text, holds: (moment) => (latestLeader(moment)?.term ?? 0) >= termMin };
}

export function leads(node: string, term: number): Claim {
  return { ...hasRole(node, 'leader', term), text: `${node} leads term ${term}` };
}

export function hasRole(node: string, role: Role, term?: number): Claim {
  const text = `${node} is ${ROLES[role]}${term === undefined ? '' : ` in term ${term}`}`;
  return aboutNode(node, text, (it) => it.role === role && it.term === (term ?? it.term));
}

export function follows(node: string, leader: string): Claim {
  return aboutNode(node, `${node} follows ${leader}`, (it) => it.leaderId === leader);
}

export function up(node: string): Claim {
  return aboutNode(node, `${node} is running`, () => true);
}

export function down(node: string): Claim {
  const text = `${node} is down`;
  return { text, holds: (at) => at.recording.stateOf(node, at.position).status === 'down' };
}

/** The terms of the node's entries, from index 1 or from the end of its snapshot. */
export function log(node: string, ...terms: readonly number[]): Claim {
  return aboutNode(node, `the log of ${node} has the terms ${terms.join(' ')}`, (it) => {
    return termsIn(it, it.firstIndex, it.lastIndex).join() === terms.join();
  });
}

export function committed(node: string, index: number): Claim {
  return aboutNode(node, `${node} has committed up to ${index}`, (it) => it.commitIndex === index);
}

export function uncommitted(node: string, index: number): Claim {
  const text = `${node} has not committed entry ${index}`;
  return aboutNode(node, text, (it) => it.commitIndex < index);
}

export function hasEntries(node: string, index: number): Claim {
  return aboutNode(node, `${node} has the entries up to ${index}`, (it) => it.lastIndex >= index);
}

export function hasSnapshot(node: string, index: number): Claim {
  const text = `${node} has a snapshot up to ${index} or later`;
  return aboutNode(node, text, (it) => it.snapshotIndex >= index);
}

/** `old` lists the outgoing voters during joint consensus. */
export function members(node: string, voters: readonly string[], old?: readonly string[]): Claim {
  const text = old
    ? `${node} needs majorities of both ${old.join(' ')} and ${voters.join(' ')}`
    : `${node} sees the voters ${voters.join(' ')}`;
  return aboutNode(node, text, ({ configuration: it }) => {
    return it.voters.join() === voters.join() && it.outgoing.join() === (old ?? []).join();
  });
}

export function inGroup(shard: number, gid: number, value: ShardValue): Claim {
  const holds: Claim['holds'] = ({ recording, position }) => {
    const holders = recording.shardsAt(position)?.shards[shard]?.holders;
    return holders?.find((it) => it.gid === gid)?.value === value;
  };
  return { text: `shard ${shard} in group ${gid}: ${value}`, holds };
}

/** The result of the latest request contains `text`. */
export function answered(text: string): Claim {
  return {
    text: `result: ${text}`,
    holds: (moment, since) => lastMark(moment, 'answer', since)?.text.includes(text) === true,
  };
}

const MESSAGE_NAMES = {
  raftPreVote: 'a pre-vote request',
  raftVote: 'a vote request',
  raftVoteResult: 'a vote reply',
  raftTimeoutNow: 'TimeoutNow',
  raftAppendResult: 'an append reply',
  raftSnapshot: 'a snapshot',
  custom: 'a message',
} as const;

/** A matching message was sent in this part of the story. `end` is its required outcome. */
export function sent(
  kind: keyof typeof MESSAGE_NAMES,
  from: string,
  to: string,
  end?: 'cut',
): Claim {
  const holds: Claim['holds'] = ({ recording, position }, since) => {
    for (const flight of recording.flights.sentBefore(position, Infinity)) {
      if (flight.sentPosition <= since) break;
      if (flight.kind !== kind || flight.from !== from || flight.to !== to) continue;
      if (end === undefined || (flight.end === end && flight.endPosition <= position)) return true;
    }
    return false;
  };
  const outcome = end === 'cut' ? ', but the link is cut' : '';
  return { text: `${from} has sent ${MESSAGE_NAMES[kind]} to ${to}${outcome}`, holds };
}

export function violation(invariant: string): Claim {
  const holds: Claim['holds'] = (moment, since) => {
    const mark = lastMark(moment, 'violation', since);
    const event = mark && moment.recording.events[mark.position - 1];
    return event?.type === 'violation' && invariantIdOf(event.invariant) === invariant;
  };
  return { text: `invariant violated: ${invariantName(invariant)}`, holds };
}

/** The number at the dotted `path` in the actor's context is at least `min`. */
export function counts(actor: string, path: string, min: number, text: string): Claim {
  const holds: Claim['holds'] = ({ recording, position }) => {
    let value = recording.stateOf(actor, position).snapshot;
    for (const name of ['context', ...path.split('.')]) {
      value = (value as Record<string, unknown> | undefined)?.[name];
    }
    return typeof value === 'number' && value >= min;
  };
  return { text, holds };
}

/** Returns a claim about a Raft node. It is false while the node is down. */
function aboutNode(name: string, text: string, check: (node: RaftNode) => boolean): Claim {
  const holds: Claim['holds'] = (moment) => {
    const node = nodeAt(moment, name);
    return node !== undefined && check(node);
  };
  return { text, holds };
}

function lastMark(moment: Moment, kind: MarkKind, since: number): Mark | undefined {
  const mark = moment.recording.marks.before(moment.position + 1, kind);
  return mark !== undefined && mark.position > since ? mark : undefined;
}
