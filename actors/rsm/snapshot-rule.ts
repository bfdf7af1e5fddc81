/**
 * Decides when a replica takes a snapshot. A restart replays the entries after the last snapshot,
 * which takes about three times as long as reading a snapshot of the same size. A snapshot is due
 * when those entries are larger than the last snapshot. The total cost of snapshots is then
 * proportional to the bytes written to the log.
 */
import { limit } from '../../machines/limits.js';

/** The minimum size of entries to replay that justifies a snapshot. */
const REPLAYED_BYTES_MIN = limit('rsm.replayedBytes', 4 * 1024 * 1024, [256, 4096]);

export interface Sizes {
  readonly logBytes: number;
  /** The size of the last snapshot. If undefined, only the log size triggers snapshots. */
  readonly snapshotBytes: number | undefined;
}

export class SnapshotRule {
  readonly #logBytesMax: number;
  /** Bytes of entries applied since the last snapshot. */
  #appliedBytes = 0;

  /** `logBytesMax` is the log size that forces a snapshot. -1 disables snapshots. */
  constructor(logBytesMax: number) {
    this.#logBytesMax = logBytesMax;
  }

  /** Whether the last snapshot covers all applied entries. */
  get isIdle(): boolean {
    return this.#appliedBytes === 0;
  }

  applied(bytes: number): void {
    this.#appliedBytes += bytes;
  }

  /** Records that a snapshot of the current state exists or is being written. */
  taken(): void {
    this.#appliedBytes = 0;
  }

  /** An oversized log triggers a snapshot only if that would compact at least half of it. */
  isDue(sizes: () => Sizes): boolean {
    if (this.#logBytesMax < 0) return false;
    const { logBytes, snapshotBytes = Number.POSITIVE_INFINITY } = sizes();
    if (logBytes > this.#logBytesMax && 2 * this.#appliedBytes >= logBytes) return true;
    const replayedMax = Math.max(REPLAYED_BYTES_MIN(), snapshotBytes);
    return this.#appliedBytes > replayedMax;
  }
}
