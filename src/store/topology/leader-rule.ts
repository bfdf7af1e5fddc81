/**
 * A pure rule that spreads group leaders across servers. A leader does most of a group's work, and
 * a restarted server leads no groups. Each server only takes leaderships for itself, so a server
 * that is stopping or leaving never receives one.
 */
import type { GroupHealth } from './group-health.js';

export interface LeaderView {
  readonly server: string;
  readonly serverOf: (node: string) => string | undefined;
  readonly now: readonly GroupHealth[];
  /** The health of each group at the previous check. */
  readonly before: readonly GroupHealth[];
}

/** A leadership transfer from the current leader to a replica on this server. */
export interface Takeover {
  readonly from: string;
  readonly to: string;
}

/** Whether the server of the replica `leader` leads at least two more groups than this server. */
function isBusier(leader: string, { server, serverOf, now }: LeaderView): boolean {
  const countOn = (name: string | undefined): number =>
    now.filter((it) => it.leader !== undefined && serverOf(it.leader.id) === name).length;
  return countOn(serverOf(leader)) - countOn(server) >= 2;
}

/** Whether a later check may find a takeover, even if no replica restarts or wins an election. */
export function mayTakeOver(view: LeaderView, isDead: (node: string) => boolean): boolean {
  return view.now.some(({ nodes, answers, leader }) => {
    if (answers.length < nodes.filter((node) => !isDead(node)).length) return true;
    if (nodes.some(isDead)) return false;
    const isHere = nodes.some((node) => view.serverOf(node) === view.server);
    return leader === undefined || (isHere && isBusier(leader.id, view));
  });
}

export function nextTakeover(view: LeaderView): Takeover | undefined {
  const { server, serverOf, now, before } = view;
  for (const { gid, nodes, answers, leader } of now) {
    // Skip a group that has no leader or has an unresponsive replica.
    if (leader === undefined || answers.length < nodes.length) continue;
    if (!isBusier(leader.id, view)) continue;
    const earlier = before.find((it) => it.gid === gid)?.leader;
    if (earlier?.currentTerm !== leader.currentTerm) continue;
    // The target must be nearly up to date, because writes wait while it catches up.
    const own = answers.find(({ id, commitIndex }) => {
      const isVoter = leader.configuration.voters.includes(id);
      return isVoter && serverOf(id) === server && commitIndex >= earlier.commitIndex;
    });
    if (own !== undefined) return { from: leader.id, to: own.id };
  }
  return undefined;
}
