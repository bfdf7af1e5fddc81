/**
 * L5: a lagging follower catches up with few snapshots. A transfer must advance the follower before
 * another starts, because one that restarts for each newer snapshot never ends (F11, F14). When no
 * entries are being committed, only a few transfers may start. Under load there may be one per
 * entry: a leader may compact as soon as a quorum has an entry (Raft §7), so a slower follower
 * keeps needing the next snapshot.
 */
import type { Configuration } from '../../../../../machines/raft/configuration.js';
import { configurationOf, type RaftContext } from '../../../../../machines/raft/state.js';

/**
 * The one that there is, the one that was being written, and the one that holds everything: the
 * latter two may come while the one before is on its way.
 */
const TRANSFERS_MAX = 3;

/** The latest transfer from one node to another. */
interface Begun {
  readonly term: number;
  /** A member that left and came back begins anew. */
  readonly configuration: Configuration;
  readonly lastIndex: number;
  /** What the leader knew that the follower has. */
  readonly matchIndex: number;
  /** What was committed, by anybody. */
  readonly committed: number;
  /** How many have been begun since. */
  readonly count: number;
}

export class Transfers {
  readonly #latest = new Map<string, Begun>();

  /** The next one may begin although the last has not arrived. */
  forget(from: string, to: string): void {
    this.#latest.delete(`${from} ${to}`);
  }

  /**
   * A leader has sent the beginning of its snapshot at `lastIndex`, perhaps once more. What is
   * wrong with that, or undefined. One that has left office meanwhile is not judged.
   */
  begun(
    leader: RaftContext,
    sent: { readonly to: string; readonly lastIndex: number; readonly committed: number },
  ): string | undefined {
    const { to, lastIndex, committed } = sent;
    const key = `${leader.id} ${to}`;
    const before = this.#latest.get(key);
    const term = leader.currentTerm;
    const configuration = configurationOf(leader);
    // The same once more, whatever the members are by now: it says nothing about when it began.
    if (before?.term === term && before.lastIndex === lastIndex) return undefined;
    const isOngoing = before?.term === term && before.configuration === configuration;
    const progress = leader.leader?.progress.find(([id]) => id === to)?.[1];
    if (progress === undefined) return undefined;
    const { matchIndex } = progress;
    const count = isOngoing && before.committed === committed ? before.count + 1 : 1;
    this.#latest.set(key, { term, configuration, lastIndex, matchIndex, committed, count });
    if (isOngoing && matchIndex <= before.matchIndex) {
      return `${to} is sent ${lastIndex} after ${before.lastIndex}, which it never got`;
    }
    if (count <= TRANSFERS_MAX) return undefined;
    return `${to} was sent ${count} snapshots while ${committed} stayed the last entry`;
  }
}
