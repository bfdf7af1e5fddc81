/**
 * Looks after the room that the data has on its disk. A store refuses what adds data while there is
 * less than snapshots need: only behind a snapshot may a log go, so a store that filled its disk
 * to the end could not even delete.
 */
import { clearTimeout, performance, setTimeout } from '../timers.js';
import { type DiskSpace, isShort } from './disk-space.js';

export interface SpaceWatchOptions {
  readonly read: () => Promise<DiskSpace>;
  /** Hears of each reading. */
  readonly tell: (space: DiskSpace) => void;
  /** Hears when the room begins to be short, and when there is enough again. */
  readonly turned: (space: DiskSpace) => void;
  /** Lets go of what is not needed. */
  readonly compact: () => Promise<void>;
}

const LOOK_MS = 1_000;
/** What was deleted since the last time is on the disk until the next. */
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
    void this.#look();
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  async #look(): Promise<void> {
    // What cannot be read says nothing about the room.
    const space = await this.#options.read().catch(() => undefined);
    if (this.#isClosed) return;
    if (space !== undefined) this.#hear(space);
    this.#timer = setTimeout(() => void this.#look(), LOOK_MS);
  }

  #hear(space: DiskSpace): void {
    this.#options.tell(space);
    if (isShort(space) !== this.#isShort) this.#options.turned(space);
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
