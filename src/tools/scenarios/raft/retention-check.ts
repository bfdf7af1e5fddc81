/**
 * Checks both sides of a leader's log retention. L5: a follower that keeps replying can continue
 * from the log after its snapshot, instead of needing another one (F19). S26: the entries that the
 * leader keeps for followers stay within the limit of its host (F20).
 */
import { bytesOf } from '../../../../machines/raft/log-metadata.js';
import { progressOf } from '../../../../machines/raft/replication.js';
import { CATCH_UP_BYTES_MIN } from '../../../../machines/raft/retention.js';
import type { RaftContext } from '../../../../machines/raft/state.js';
import type { Step } from './targeted-faults.js';

/** A leader must retain entries for a follower that replied within so many election timeouts. */
const PROMISED_TIMEOUTS = 20;

export class RetentionCheck {
  /** For `LEADER FOLLOWER`: the term and the last entry of the latest snapshot acknowledged. */
  readonly #receiving = new Map<string, { readonly term: number; readonly lastIndex: number }>();

  /** Returns a violation, prefixed with the invariant's id, or undefined. */
  check(step: Step): string | undefined {
    const { name, before, event, after } = step;
    const is = after.context;
    if (before === undefined || is.leader === null) return undefined;
    if (event.type === 'snapshotResult' && event.term === is.currentTerm) {
      const { transfer } = progressOf(is.leader, event.from) ?? {};
      const key = `${name} ${event.from}`;
      if (transfer?.lastIndex === event.lastIndex) this.#receiving.set(key, event);
    }
    const bytesMax = event.type === 'heartbeatTimer' ? event.retainedBytesMax : undefined;
    if (bytesMax !== undefined) return checkSize(is, bytesMax);
    if (is.log.firstIndex === before.context.log.firstIndex) return undefined;
    return this.#checkDropped(before.context, is, event.now);
  }

  #checkDropped(was: RaftContext, is: RaftContext, now: number): string | undefined {
    for (const [to, { transfer, lastReplyAt }] of was.leader?.progress ?? []) {
      const { term, lastIndex } = this.#receiving.get(`${is.id} ${to}`) ?? {};
      if (transfer === null || term !== is.currentTerm || lastIndex !== transfer.lastIndex)
        continue;
      const first = transfer.lastIndex + 1;
      if (first < was.log.firstIndex || first >= is.log.firstIndex) continue;
      if (now - lastReplyAt >= PROMISED_TIMEOUTS * is.options.electionMinMicros) continue;
      if (bytesOf(was.log, first, is.log.snapshot.index) > CATCH_UP_BYTES_MIN()) continue;
      const receiver = `${to} was receiving the snapshot at index ${transfer.lastIndex}`;
      return `L5: ${is.id} compacted entry ${first} while ${receiver}`;
    }
    return undefined;
  }
}

function checkSize({ id, log, options }: RaftContext, bytesMax: number): string | undefined {
  const bytes = bytesOf(log, log.firstIndex, log.snapshot.index - options.keepEntries);
  if (bytes <= bytesMax) return undefined;
  return `S26: ${id} retains ${bytes} bytes of log for followers, but has space for ${bytesMax}`;
}
