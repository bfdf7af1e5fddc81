/**
 * When a replica's next snapshot is due. One that starts executes again what the last snapshot does
 * not have, which takes some three times as long as to read as many bytes of a snapshot. So one is
 * due when that is as much as the last one has: the cost of snapshots grows as the log does.
 */

/** Less than this is not worth a snapshot. */
const REPLAYED_BYTES_MIN = 4 * 1024 * 1024;

export interface Sizes {
  readonly logBytes: number;
  /** Undefined: the log's own size decides. */
  readonly snapshotBytes: number | undefined;
}

export class SnapshotRule {
  readonly #logBytesMax: number;
  /** Bytes of entries applied since the last snapshot. */
  #appliedBytes = 0;

  /** `logBytesMax`: a snapshot is due at the latest when the log has more; -1: never. */
  constructor(logBytesMax: number) {
    this.#logBytesMax = logBytesMax;
  }

  /** The last snapshot has all that was executed. */
  get isIdle(): boolean {
    return this.#appliedBytes === 0;
  }

  applied(bytes: number): void {
    this.#appliedBytes += bytes;
  }

  /** There is a snapshot of the present state, or soon. */
  taken(): void {
    this.#appliedBytes = 0;
  }

  /** Never before half of a long log, or so, would go with it. */
  isDue(sizes: () => Sizes): boolean {
    if (this.#logBytesMax < 0) return false;
    const { logBytes, snapshotBytes = Number.POSITIVE_INFINITY } = sizes();
    if (logBytes > this.#logBytesMax && 2 * this.#appliedBytes >= logBytes) return true;
    const replayedMax = Math.max(REPLAYED_BYTES_MIN, snapshotBytes);
    return this.#appliedBytes > replayedMax;
  }
}
