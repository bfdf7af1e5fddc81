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

export function nextTakeover({ server, serverOf, now, before }: LeaderView): Takeover | undefined {
  const countOn = (name: string | undefined): number =>
    now.filter(({ leader }) => leader !== undefined && serverOf(leader.id) === name).length;
  for (const { gid, nodes, answers, leader } of now) {
    // Skip a group that has no leader or has an unresponsive replica.
    if (leader === undefined || answers.length < nodes.length) continue;
    if (countOn(serverOf(leader.id)) - countOn(server) < 2) continue;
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
