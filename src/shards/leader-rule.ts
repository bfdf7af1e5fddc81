/**
 * Which group a server takes over so that leaders are spread: a leader does most of a group's work,
 * and a server that comes back leads nothing. Each decides for itself alone, so none that is
 * stopping or leaving is given anything. Pure.
 */
import type { Standing } from './group-standing.js';

export interface LeaderView {
  readonly server: string;
  readonly serverOf: (node: string) => string | undefined;
  readonly now: readonly Standing[];
  /** At the look before. */
  readonly before: readonly Standing[];
}

/** A leader, and the replica of this server that is to lead in its place. */
export interface Takeover {
  readonly from: string;
  readonly to: string;
}

export function nextTakeover({ server, serverOf, now, before }: LeaderView): Takeover | undefined {
  const countOn = (name: string | undefined): number =>
    now.filter(({ leader }) => leader !== undefined && serverOf(leader.id) === name).length;
  for (const { gid, nodes, answers, leader } of now) {
    // A group in trouble is left alone.
    if (leader === undefined || answers.length < nodes.length) continue;
    if (countOn(serverOf(leader.id)) - countOn(server) < 2) continue;
    const earlier = before.find((it) => it.gid === gid)?.leader;
    if (earlier?.currentTerm !== leader.currentTerm) continue;
    // Writes wait while a transfer brings its target up to date.
    const own = answers.find(({ id, commitIndex }) => {
      const isVoter = leader.configuration.voters.includes(id);
      return isVoter && serverOf(id) === server && commitIndex >= earlier.commitIndex;
    });
    if (own !== undefined) return { from: leader.id, to: own.id };
  }
  return undefined;
}
