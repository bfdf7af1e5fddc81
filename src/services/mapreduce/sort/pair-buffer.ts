/**
 * Buffers emitted pairs as bytes, in order, until they are sorted and written. Keys and values
 * share one arena, so no object is kept per pair.
 */
import type { KeyList } from './key-sort.js';
import type { Partitioner } from './partition.js';
import { COUNT_BYTES_MAX, copy, writeCount, writeText } from './record-stream.js';

const INITIAL_PAIRS = 1 << 10;
const INITIAL_ARENA_BYTES = 1 << 16;
/** The overhead per pair: four 32-bit numbers here, and 12 bytes during sorting. */
const PAIR_OVERHEAD_BYTES = 28;
/** UTF-8 takes at most this many bytes per UTF-16 unit. */
const BYTES_PER_UNIT_MAX = 3;

/** Other classes may read the public fields, but must not change them. */
export class PairBuffer implements KeyList {
  arena = Buffer.allocUnsafeSlow(INITIAL_ARENA_BYTES);
  offsets = new Uint32Array(INITIAL_PAIRS);
  lengths = new Uint32Array(INITIAL_PAIRS);
  /** Each value directly follows its key in the arena. */
  valueLengths = new Uint32Array(INITIAL_PAIRS);
  partitions = new Uint32Array(INITIAL_PAIRS);
  size = 0;
  #used = 0;
  readonly #partitionOf: Partitioner;

  constructor(partitionOf: Partitioner) {
    this.#partitionOf = partitionOf;
  }

  /** The memory in use, including the memory that sorting will need. */
  get usedBytes(): number {
    return this.#used + this.size * PAIR_OVERHEAD_BYTES;
  }

  addText(key: string, value: string): void {
    this.#reserve(key.length * BYTES_PER_UNIT_MAX);
    this.#endPair(writeText(this.arena, this.#used, key), value, key);
  }

  /** Adds a pair whose key is `bytes[start, end)`. A number is stored as a count. */
  addBytes(bytes: Uint8Array, start: number, end: number, value: string | number): void {
    this.#reserve(end - start);
    this.#endPair(copy(bytes, start, end, this.arena, this.#used), value, undefined);
  }

  /** Removes all pairs, but keeps the memory for reuse. */
  clear(): void {
    this.#used = 0;
    this.size = 0;
  }

  /** Completes the pair whose key has just been written to the arena. */
  #endPair(keyEnd: number, value: string | number, keyText: string | undefined): void {
    if (this.size === this.offsets.length) this.#growPairs();
    this.partitions[this.size] = this.#partitionOf(this.arena, this.#used, keyEnd, keyText);
    this.offsets[this.size] = this.#used;
    this.lengths[this.size] = keyEnd - this.#used;
    this.#used = keyEnd;
    if (typeof value === 'string') {
      this.#reserve(value.length * BYTES_PER_UNIT_MAX);
      this.#used = writeText(this.arena, keyEnd, value);
    } else {
      this.#reserve(COUNT_BYTES_MAX);
      this.#used = writeCount(this.arena, keyEnd, value);
    }
    this.valueLengths[this.size++] = this.#used - keyEnd;
  }

  #reserve(bytes: number): void {
    if (this.#used + bytes <= this.arena.length) return;
    const larger = Buffer.allocUnsafeSlow(Math.max(this.arena.length * 2, this.#used + bytes));
    larger.set(this.arena.subarray(0, this.#used));
    this.arena = larger;
  }

  #growPairs(): void {
    this.offsets = doubled(this.offsets);
    this.lengths = doubled(this.lengths);
    this.valueLengths = doubled(this.valueLengths);
    this.partitions = doubled(this.partitions);
  }
}

function doubled(old: Uint32Array): Uint32Array<ArrayBuffer> {
  const larger = new Uint32Array(old.length * 2);
  larger.set(old);
  return larger;
}
