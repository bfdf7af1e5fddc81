/**
 * L5: a lagging follower catches up with few snapshots. A transfer must advance the follower before
 * another starts, because one that restarts for each newer snapshot never ends (F11, F14). When no
 * entries are being committed, only a few transfers may start. Under load there may be more,
 * because log retention is bounded (`retention-check.ts`).
 */
import type { Configuration } from '../../../../machines/raft/configuration.js';
import { configurationOf, type RaftContext } from '../../../../machines/raft/state.js';

/** A follower may need the current snapshot, one that was being written, and a final one. */
const TRANSFERS_MAX = 3;
/** A leader may restart a transfer to a follower silent for this many election timeouts. */
const SILENT_TIMEOUTS = 10;

/** The latest transfer from one node to another. */
interface Begun {
  readonly term: number;
  /** A member that is removed and added again starts over. */
  readonly configuration: Configuration;
  readonly lastIndex: number;
  /** The follower's match index when the transfer began. */
  readonly matchIndex: number;
  /** The cluster's commit index when the transfer began. */
  readonly committed: number;
  /** The number of transfers that began at this commit index. */
  readonly count: number;
}

export class Transfers {
  readonly #latest = new Map<string, Begun>();

  /**
   * Checks the first chunk of a snapshot, which the leader may be resending. Returns a violation,
   * or undefined.
   */
  begun(
    leader: RaftContext,
    sent: Pick<Begun, 'lastIndex' | 'committed'> & { readonly to: string; readonly now: number },
  ): string | undefined {
    const { to, lastIndex, committed, now } = sent;
    const key = `${leader.id} ${to}`;
    const before = this.#latest.get(key);
    const term = leader.currentTerm;
    const configuration = configurationOf(leader);
    // A resent chunk does not begin a transfer.
    if (before?.term === term && before.lastIndex === lastIndex) return undefined;
    const progress = leader.leader?.progress.find(([id]) => id === to)?.[1];
    if (progress === undefined) return undefined;
    const { matchIndex, lastReplyAt } = progress;
    const isSilent = now - lastReplyAt >= SILENT_TIMEOUTS * leader.options.electionMinMicros;
    const isOngoing = before?.term === term && before.configuration === configuration && !isSilent;
    const count = isOngoing && before.committed === committed ? before.count + 1 : 1;
    this.#latest.set(key, { term, configuration, lastIndex, matchIndex, committed, count });
    if (isOngoing && matchIndex <= before.matchIndex) {
      const restart = `${leader.id} started sending ${to} the snapshot at index ${lastIndex}`;
      return `${restart} instead of finishing the one at index ${before.lastIndex}`;
    }
    if (count <= TRANSFERS_MAX) return undefined;
    return `${leader.id} sent ${to} ${count} snapshots while idle, but ${TRANSFERS_MAX} are enough`;
  }
}
