/**
 * Numbers the changes of a shard, so that no number repeats even if the store loses writes.
 *
 * A replica cannot detect such a loss, but the shard always has a new leader afterward. Each leader
 * therefore starts an epoch, in which the counter continues from the Unix time in microseconds. No
 * shard sustains a million changes per second, so the counter skips all lost revisions. It records
 * the skipped ranges, because a cursor in one of them has seen lost writes.
 *
 * Replicas upgrade at different log positions, and old snapshots have no counter. A shard therefore
 * starts counting at its first command that needs revisions, which clerks send only from cluster
 * version 4 on. The keys that exist by then share one revision. If a query comes first, the client
 * sends the command `start`.
 */
import { count, flag, float, list, pair, struct, type ValueOf } from '../codec/schema.js';
import type { ApplyContext } from '../rsm/state-machine.js';

/** Beyond this many ranges, the oldest one is extended to 0, which expires all earlier cursors. */
export const EPOCHS_MAX = 256;
/** A clock after the year 2112 is ignored, so that revisions remain safe integers. */
const PLAUSIBLE_UNIX_MICROS = 2 ** 52;

export const REVISION_STATE = struct({
  latest: count,
  isEpochDue: flag,
  leadMicros: float,
  skipped: list(pair(count, count)),
});
type RevisionState = ValueOf<typeof REVISION_STATE>;

export class RevisionCounter implements RevisionState {
  /** The revision of the latest change, or of the start of an epoch without changes. */
  latest: number;
  /** The shard has a new leader, whose first entry will provide the time for `startEpoch`. */
  isEpochDue: boolean;
  /**
   * An epoch starts this far ahead of log time. It is the largest offset to Unix time so far, so
   * that the counter also skips ahead after the clock was set back.
   */
  leadMicros: number;
  /** The shard never had the revisions strictly between the two numbers of a pair. Oldest first. */
  readonly skipped: (readonly [after: number, before: number])[];

  constructor(state: Pick<RevisionState, 'latest'> & Partial<RevisionState>) {
    this.latest = state.latest;
    this.isEpochDue = state.isEpochDue ?? true;
    this.leadMicros = state.leadMicros ?? Number.MIN_SAFE_INTEGER;
    this.skipped = [...(state.skipped ?? [])];
  }

  startEpoch({ timeMicros, offsetMicros = 0 }: ApplyContext): void {
    this.isEpochDue = false;
    this.leadMicros = Math.max(this.leadMicros, this.latest - timeMicros);
    if (timeMicros + offsetMicros < PLAUSIBLE_UNIX_MICROS) {
      this.leadMicros = Math.max(this.leadMicros, offsetMicros);
    }
    const first = Math.ceil(timeMicros + this.leadMicros);
    if (this.skipped.push([this.latest, first]) > EPOCHS_MAX) {
      const [, before] = this.skipped[1] as readonly [number, number];
      this.skipped.splice(0, 2, [0, before]);
    }
    this.latest = first;
  }

  /** Whether the shard is known to have had this revision. */
  isInHistory(revision: number): boolean {
    const [, epochStart = 0] = this.skipped.findLast(([after]) => after < revision) ?? [];
    return epochStart <= revision && revision <= this.latest;
  }
}
