/**
 * Decides when a replica takes a snapshot. A restart replays the entries after the last snapshot,
 * which takes about three times as long as reading a snapshot of the same size. A snapshot is due
 * when those entries are about as large as the last snapshot. The total cost of snapshots is then
 * proportional to the bytes written to the log.
 *
 * The replicas of a group apply the same entries, and the groups of a server fill at the same rate.
 * Each threshold has random jitter, so that they do not all write their snapshots at once.
 */
import { limit } from '../../machines/limits.js';

/** The minimum size of entries to replay that justifies a snapshot. */
const REPLAYED_BYTES_MIN = limit('rsm.replayedBytes', 4 * 1024 * 1024, [256, 4096]);
/** A threshold varies by up to this fraction in either direction. */
const JITTER = 0.25;

/** The inputs that determine how much log a restart may have to replay. */
export interface ReplayBudget {
  /** The size of the last snapshot. */
  snapshotBytes(): number;
  /** Raises `REPLAYED_BYTES_MIN` while the host has space for a longer log. */
  allowanceBytes(): number;
  /** A random integer from 0 to 2^32 - 1. */
  random(): number;
}

export class SnapshotRule {
  readonly #logBytesMax: number;
  readonly #replay: ReplayBudget | undefined;
  /** Bytes of all entries applied so far. */
  #position = 0;
  /** The position that the last snapshot covers. */
  #takenPosition = 0;
  /** Scales the threshold of the next snapshot. It is sampled once per snapshot. */
  #jitterFactor: number | undefined;

  /**
   * `logBytesMax` is the log size that forces a snapshot, without jitter. -1 disables snapshots.
   * Without `replay`, only that size triggers snapshots.
   */
  constructor(logBytesMax: number, replay?: ReplayBudget) {
    this.#logBytesMax = logBytesMax;
    this.#replay = replay;
  }

  /** Whether the last snapshot covers all applied entries. */
  get isIdle(): boolean {
    return this.#appliedBytes === 0;
  }

  /** Identifies the current state for a later call of `taken`. */
  get position(): number {
    return this.#position;
  }

  /** Bytes of entries applied since the last snapshot. */
  get #appliedBytes(): number {
    return this.#position - this.#takenPosition;
  }

  applied(bytes: number): void {
    this.#position += bytes;
  }

  /** Records that a snapshot of the state at `position` exists or is being written. */
  taken(position = this.#position): void {
    this.#takenPosition = Math.max(this.#takenPosition, position);
    this.#jitterFactor = undefined;
  }

  /** An oversized log triggers a snapshot only if that would compact at least half of it. */
  isDue(logBytes: number): boolean {
    if (this.#logBytesMax < 0) return false;
    if (logBytes > this.#logBytesMax && 2 * this.#appliedBytes >= logBytes) return true;
    const replay = this.#replay;
    if (replay === undefined) return false;
    this.#jitterFactor ??= 1 + JITTER * (replay.random() / 2 ** 31 - 1);
    const bytes = Math.max(REPLAYED_BYTES_MIN(), replay.allowanceBytes(), replay.snapshotBytes());
    return this.#appliedBytes > this.#jitterFactor * bytes;
  }
}
