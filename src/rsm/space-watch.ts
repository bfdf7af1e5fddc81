/**
 * Monitors the free space on the data disk. A store refuses writes that add data while there is
 * less space than its snapshots need. A log can only be compacted after a snapshot, so a store with
 * a completely full disk could not even delete keys.
 */

import { type DiskSpace, isShort } from '../replicas/disk-space.js';
import { clearTimeout, performance, setTimeout } from '../support/timers.js';

export interface SpaceWatchOptions {
  readonly read: () => Promise<DiskSpace>;
  /** Called with each reading. */
  readonly onReading: (space: DiskSpace) => void;
  /** Called when disk space runs low, and when there is enough again. */
  readonly onShortageChange: (space: DiskSpace) => void;
  /** Frees disk space by writing snapshots and compacting the logs. */
  readonly compact: () => Promise<void>;
}

const POLL_MS = 1_000;
/**
 * The interval between compactions while space is low. Deleting keys frees disk space only at the
 * next compaction.
 */
const COMPACT_MS = 60_000;

export class SpaceWatch {
  readonly #options: SpaceWatchOptions;
  #timer: NodeJS.Timeout | undefined;
  #isShort = false;
  #compactedMs = Number.NEGATIVE_INFINITY;
  #isCompacting = false;
  #isClosed = false;

  constructor(options: SpaceWatchOptions) {
    this.#options = options;
    void this.#poll();
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  async #poll(): Promise<void> {
    // A failed reading leaves the previous state in place.
    const space = await this.#options.read().catch(() => undefined);
    if (this.#isClosed) return;
    if (space !== undefined) this.#onReading(space);
    this.#timer = setTimeout(() => void this.#poll(), POLL_MS);
  }

  #onReading(space: DiskSpace): void {
    this.#options.onReading(space);
    if (isShort(space) !== this.#isShort) this.#options.onShortageChange(space);
    this.#isShort = isShort(space);
    if (this.#isShort) void this.#compact();
  }

  async #compact(): Promise<void> {
    if (this.#isCompacting || performance.now() < this.#compactedMs + COMPACT_MS) return;
    this.#isCompacting = true;
    await this.#options.compact().catch(() => {});
    this.#isCompacting = false;
    this.#compactedMs = performance.now();
  }
}
