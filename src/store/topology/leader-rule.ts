/**
 * A pure rule that spreads group leaders across servers. A leader does most of a group's work, and
 * a restarted server leads no groups. Each server only takes leaderships for itself, so a server
 * that is stopping or leaving never receives one.
 *
 * A server relieves a server that leads at least two more groups. If it has no replica of those
 * groups, it looks for the shortest chain of transfers through other servers, and makes the first
 * one. The server that has lost a leadership then finds the rest of the chain. Once no chain is
 * left, the leaders are as evenly spread as the placement of the replicas allows.
 */
import type { Status } from '../../../actors/raft/clients.js';
import type { GroupHealth } from './group-health.js';

/** A leader that an operator has chosen. It is not moved during this term. */
export interface PinnedLeader {
  readonly node: string;
  readonly term: number;
}

export interface LeaderView {
  readonly server: string;
  readonly serverOf: (node: string) => string;
  /** The servers that are not being drained. */
  readonly staying: readonly string[];
  /** The servers that are down. Their replicas need not answer. */
  readonly down: readonly string[];
  readonly pinned: readonly PinnedLeader[];
  readonly now: readonly GroupHealth[];
  /** The health of each group at the previous check. */
  readonly before: readonly GroupHealth[];
}

/** A leadership transfer from the current leader to another replica. */
export interface Takeover {
  readonly from: string;
  readonly to: string;
}

interface Candidate extends Takeover {
  /** False while the leader is new, or writes would have to wait for the target to catch up. */
  readonly isReady: boolean;
}

/** Whether a later check may find a takeover, even if no replica restarts or wins an election. */
export function mayTakeOver(view: LeaderView, isDead: (node: string) => boolean): boolean {
  const isUnsettled = view.now.some(({ nodes, answers, leader }) => {
    if (answers.length < nodes.filter((node) => !isDead(node)).length) return true;
    return leader === undefined && !nodes.some(isDead);
  });
  return isUnsettled || startOfChain(view, candidatesOf(view)) !== undefined;
}

/** The transfer to this server that should start now, if any. */
export function nextTakeover(view: LeaderView): Takeover | undefined {
  const ready = candidatesOf(view).filter(({ isReady }) => isReady);
  return startOfChain(view, ready);
}

/** The transfers that are allowed, between any two servers. */
function candidatesOf({ serverOf, staying, down, pinned, now, before }: LeaderView): Candidate[] {
  return now.flatMap(({ gid, nodes, answers, leader }) => {
    const silent = nodes.filter((node) => !answers.some(({ id }) => id === node));
    if (leader === undefined || silent.some((node) => !down.includes(serverOf(node)))) return [];
    const { id: from, currentTerm, configuration } = leader;
    if (pinned.some(({ node, term }) => node === from && term === currentTerm)) return [];
    const earlier = before.find((it) => it.gid === gid)?.leader;
    const isReady = ({ commitIndex }: Status): boolean =>
      earlier?.currentTerm === currentTerm && commitIndex >= earlier.commitIndex;
    return answers
      .filter(({ id }) => configuration.voters.includes(id) && staying.includes(serverOf(id)))
      .map((target) => ({ from, to: target.id, isReady: isReady(target) }));
  });
}

/** Searches breadth-first from this server for one that leads at least two more groups. */
function startOfChain(view: LeaderView, candidates: readonly Takeover[]): Takeover | undefined {
  const { server, serverOf, now } = view;
  const leading = now.flatMap(({ leader }) => (leader ? [serverOf(leader.id)] : []));
  const countOn = (name: string): number => leading.filter((it) => it === name).length;
  // Maps each server that was reached to the first transfer of its chain. It is also the queue.
  const reached = new Map<string, Takeover | undefined>([[server, undefined]]);
  for (const [receiver, first] of reached) {
    for (const { from, to } of candidates.filter((it) => serverOf(it.to) === receiver)) {
      const donor = serverOf(from);
      const surplus = countOn(donor) - countOn(server);
      if (surplus >= 2) return first ?? { from, to };
      // A server without a surplus starts its own chain.
      if (surplus === 1 && !reached.has(donor)) reached.set(donor, first ?? { from, to });
    }
  }
  return undefined;
}
