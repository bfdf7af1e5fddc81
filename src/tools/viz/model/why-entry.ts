/**
 * Explains why a log entry is committed, is not committed yet, or never will be. The explanation
 * covers which nodes have it on disk, the quorum, unreachable nodes, and the rule of Raft §5.4.2.
 */

import type { Address } from '../../../../actors/ports.js';
import { termAt } from '../../../../machines/raft/log-metadata.js';
import { listText } from '../../../runtime/support/list-of.js';
import { type RaftNode, raftNodeOf } from './raft-node.js';
import {
  countVoters,
  hasOnDisk,
  latestLeader,
  logAt,
  type Moment,
  nodeAt,
  obstaclesText,
  peersOf,
  quorumText,
} from './reach.js';
import { brokenAt } from './violation.js';
import { sentence } from './words.js';

interface Entry {
  readonly owner: Address;
  readonly index: number;
  readonly term: number;
  /** The display name, such as `entry 5 (x=1)`. */
  readonly name: string;
}

/** Commands are cut to this length to leave space for the explanation. */
const TEXT_CHARS = 18;

/** Returns an explanation of one or two sentences. */
export function whyEntry(moment: Moment, owner: Address, index: number): string {
  const broken = brokenAt(moment);
  const isBroken = broken?.entries.some((it) => it.actor === owner && it.index === index);
  if (isBroken === true) return broken?.happened ?? '';
  const log = logAt(moment, owner);
  if (log === undefined) return sentence(`${owner} has no log`);
  const term = index < log.firstIndex ? undefined : termAt(log.context.log, index);
  if (index <= log.snapshotIndex && term === undefined) {
    return sentence(
      `entry ${index} was committed and is now part of ${owner}’s snapshot (Raft §7)`,
    );
  }
  if (term === undefined || index > log.lastIndex) {
    return sentence(`${owner} has no entry ${index}`);
  }
  const whole = moment.recording.entries.textOf(owner, index, term);
  const text = whole.length > TEXT_CHARS ? `${whole.slice(0, TEXT_CHARS)}…` : whole;
  const entry = { owner, index, term, name: `entry ${index}${text === '' ? '' : ` (${text})`}` };
  return (fate(moment, entry) ?? whyOpen(moment, entry, log)).map(sentence).join(' ');
}

/**
 * Returns present and past states of nodes that have committed the index. The present ones are not
 * enough, because a crash loses the commit index, and a snapshot discards the entry's term.
 */
function committersOf(moment: Moment, peers: readonly Address[], index: number): RaftNode[] {
  const { recording, position } = moment;
  const first = recording.marks.all.find((mark) => {
    return (mark.index ?? 0) >= index && mark.position <= position && peers.includes(mark.actor);
  });
  return [
    ...peers.map((peer) => nodeAt(moment, peer)),
    first && nodeAt({ recording, position: first.position }, first.actor),
    // On threads, the commit can be older than the recording.
    ...peers.map((peer) => raftNodeOf(recording.stateOf(peer, position).remains)),
  ].flatMap((node) => (node !== undefined && node.commitIndex >= index ? node : []));
}

/** Explains the entry if a node has committed its index. Otherwise returns undefined. */
function fate(moment: Moment, { owner, index, term, name }: Entry): string[] | undefined {
  const peers = peersOf(moment, owner);
  const committers = committersOf(moment, peers, index);
  const [first] = committers;
  if (first === undefined) return undefined;
  const holders = committers.filter(({ firstIndex }) => firstIndex <= index);
  if (holders.length === 0) {
    const text = `${first.context.id} has committed an entry ${index}, now in its snapshot`;
    return [text, `the recording does not show whether ${owner} has the same entry`];
  }
  const knows = (peer: Address) => (nodeAt(moment, peer)?.commitIndex ?? 0) >= index;
  const other = holders.find(({ context }) => termAt(context.log, index) !== term)?.context;
  if (other !== undefined) {
    const theirs = termAt(other.log, index);
    const text = `${other.id} has committed a different entry ${index}, of term ${theirs}`;
    if (knows(owner)) return [`${owner} has committed ${name} of term ${term}, but ${text}`];
    return [`${name} on ${owner} should be overwritten: ${text} (Raft §5.3)`];
  }
  const { configuration } = (knows(owner) && nodeAt(moment, owner)) || first;
  const { yes } = countVoters(configuration, (peer) => hasOnDisk(logAt(moment, peer), index, term));
  const where = `${listText(yes)} ${yes.length === 1 ? 'has' : 'have'} it on disk`;
  const committed = `${name} is committed: ${where}; the quorum is ${quorumText(configuration)}`;
  if (knows(owner)) return [committed];
  if (!peers.some(knows)) return [committed, 'no running node knows this yet'];
  const leader = latestLeader(moment, peers.filter(knows))?.context.id;
  const isReached = leader !== undefined && obstaclesText(moment, leader, [leader, owner]) === '';
  const next = isReached ? ': the next heartbeat should tell it (leaderCommit)' : '';
  return [committed, `${owner} does not know this yet${next}`];
}

function whyOpen(moment: Moment, entry: Entry, log: RaftNode): string[] {
  const { owner, index, term, name } = entry;
  const latest = latestLeader(moment, peersOf(moment, owner));
  const own = nodeAt(moment, owner);
  const leader = own?.role === 'leader' ? own : latest;
  const { yes, no, isEnough } = countVoters((leader ?? log).configuration, (peer) =>
    hasOnDisk(logAt(moment, peer), index, term),
  );
  const needs = quorumText((leader ?? log).configuration);
  const where = yes.length === 0 ? 'on no disk yet' : `on ${listText(yes)}`;
  const has = `${where}${yes.length === 1 ? ' only' : ''}`;
  // A leader of an earlier term can neither commit nor overwrite the entry.
  if (leader === undefined || leader.term < term) {
    return [`${name} is not committed: it is ${has}, and there is no leader to commit it`];
  }
  const id = leader.context.id;
  if (!hasEntry(leader, index, term)) {
    return [
      `${name} on ${owner} should be overwritten: ${id}, the leader of term ${leader.term}, ` +
        'does not have it (Raft §5.3)',
    ];
  }
  if (isEnough && term < leader.term) {
    return [
      `${name} is ${has}, a majority, but is not committed: it is from term ${term}, and the ` +
        `leader of term ${leader.term} counts replicas only for entries of its own term ` +
        '(Raft §5.4.2)',
    ];
  }
  const awaited = isEnough ? yes : no;
  const ahead = awaited.find((peer) => (nodeAt(moment, peer)?.term ?? 0) > leader.term);
  const obstacles =
    obstaclesText(moment, id, [...new Set([id, ...awaited])]) ||
    (ahead && `${ahead} is already in a later term`);
  if (isEnough && !obstacles)
    return [`${name} is ${has}: ${id} should commit it when their replies arrive`];
  const lack = isEnough ? `, but ${id} has not counted their replies` : ` and needs ${needs}`;
  const rest = obstacles || `it is on its way to ${listText(no)}`;
  const lines = [`${name} is not committed: it is ${has}${lack}; ${rest}`];
  if (latest !== undefined && latest.term > leader.term && !hasEntry(latest, index, term)) {
    lines.push(`${latest.context.id} now leads term ${latest.term} and does not have it`);
  }
  return lines;
}

function hasEntry({ context, lastIndex }: RaftNode, index: number, term: number): boolean {
  return index <= lastIndex && (termAt(context.log, index) ?? term) === term;
}
