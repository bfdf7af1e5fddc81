/** Measures how long a leader's entries take from their append to their commit. */
import type { Micros } from '../../../actors/ports.js';
import { observe } from './buckets.js';

/** The limit on uncommitted batches that are timed separately. Further ones join the last batch. */
export const BATCHES_MAX = 1_024;

export class CommitTimer {
  readonly #histogram: Float64Array;
  /** A ring with the last index of each batch, and the start of the turn that appended it. */
  readonly #lastIndexes = new Float64Array(BATCHES_MAX);
  readonly #startedAt = new Float64Array(BATCHES_MAX);
  #head = 0;
  #size = 0;
  #appendedIndex = 0;
  #measuredIndex = 0;

  constructor(histogram: Float64Array) {
    this.#histogram = histogram;
  }

  /** Forgets the pending entries. Only entries after `lastIndex` will be measured. */
  reset(lastIndex: number): void {
    this.#size = 0;
    this.#appendedIndex = lastIndex;
    this.#measuredIndex = lastIndex;
  }

  /** Called after each turn of a leader. It allocates nothing. */
  turn(lastIndex: number, commitIndex: number, startedAt: Micros, now: Micros): void {
    if (lastIndex > this.#appendedIndex) {
      this.#appendedIndex = lastIndex;
      if (this.#size < BATCHES_MAX) {
        this.#startedAt[(this.#head + this.#size++) % BATCHES_MAX] = startedAt;
      }
      this.#lastIndexes[(this.#head + this.#size - 1) % BATCHES_MAX] = lastIndex;
    }
    while (this.#size > 0 && this.#measuredIndex < commitIndex) {
      const batchEnd = this.#lastIndexes[this.#head] as number;
      const upTo = Math.min(batchEnd, commitIndex);
      const seconds = (now - (this.#startedAt[this.#head] as number)) / 1e6;
      observe(this.#histogram, seconds, upTo - this.#measuredIndex);
      this.#measuredIndex = upTo;
      if (upTo < batchEnd) return;
      this.#head = (this.#head + 1) % BATCHES_MAX;
      this.#size--;
    }
  }
}
