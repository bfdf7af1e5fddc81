/**
 * Explains why a log entry is committed, is not committed yet, or never will be. The explanation
 * covers which nodes have it on disk, the quorum, unreachable nodes, and the rule of Raft §5.4.2.
 */
import type { Address } from '../../../../actors/ports.js';
import { termAt } from '../../../../machines/raft/log-metadata.js';
import type { RaftNode } from './raft-node.js';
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
import { listText, sentence } from './words.js';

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

/** Explains the entry if a node has committed its index. Otherwise returns undefined. */
function fate(moment: Moment, { owner, index, term, name }: Entry): string[] | undefined {
  const committers = peersOf(moment, owner).flatMap((peer) => {
    const node = nodeAt(moment, peer);
    return node !== undefined && node.commitIndex >= index ? [{ peer, node }] : [];
  });
  const [first] = committers;
  if (first === undefined) return undefined;
  const isSame = ({ node }: { node: RaftNode }) =>
    index < node.firstIndex || termAt(node.context.log, index) === term;
  const other = committers.find((it) => !isSame(it));
  const own = committers.find(({ peer }) => peer === owner);
  if (other !== undefined && (own === undefined || other.peer !== owner)) {
    const theirs = termAt(other.node.context.log, index);
    const text = `${other.peer} has committed a different entry ${index}, of term ${theirs}`;
    if (own !== undefined) return [`${owner} has committed ${name} of term ${term}, but ${text}`];
    return [`${name} on ${owner} should be overwritten: ${text} (Raft §5.3)`];
  }
  const { configuration } = (own ?? first).node;
  const { yes } = countVoters(configuration, (peer) => hasOnDisk(logAt(moment, peer), index, term));
  const where = `${listText(yes)} ${yes.length === 1 ? 'has' : 'have'} it on disk`;
  const committed = `${name} is committed: ${where}; the quorum is ${quorumText(configuration)}`;
  if (own !== undefined) return [committed];
  const obstacle = obstaclesText(moment, first.peer, [owner]);
  const news = `${owner} does not know this yet`;
  return [
    committed,
    obstacle === '' ? `${news}: the next heartbeat should tell it (leaderCommit)` : news,
  ];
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
  if (leader === undefined) {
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
  if (isEnough) return [`${name} is ${has}: ${id} should commit it when their replies arrive`];
  const obstacles = obstaclesText(moment, id, no);
  const rest = obstacles === '' ? `it is on its way to ${listText(no)}` : obstacles;
  const lines = [`${name} is not committed: it is ${has} and needs ${needs}; ${rest}`];
  if (latest !== undefined && latest.term > leader.term && !hasEntry(latest, index, term)) {
    lines.push(`${latest.context.id} now leads term ${latest.term} and does not have it`);
  }
  return lines;
}

function hasEntry({ context, lastIndex }: RaftNode, index: number, term: number): boolean {
  return index <= lastIndex && (termAt(context.log, index) ?? term) === term;
}
