/**
 * Buffers emitted pairs, and sorts them by (partition, key, emission order). One block of memory
 * holds the pairs and, after them, the arrays for sorting, so its size bounds the memory in use.
 *
 *     partition (2 bytes) | value length (4) | key length (4) | key | value
 *
 * A pair is identified by the offset of its key.
 */
import { allocateBlock, type ByteBlock, copy } from './byte-block.js';
import { KEY_LENGTH_BYTES, KeySorter, keyLengthAt, SCRATCH_WORDS } from './key-sort.js';
import type { Partitioner } from './partition.js';
import {
  COUNT_BYTES_MAX,
  NUMBER_BYTES,
  REPEATED,
  REPEATED_HEADER_BYTES,
  type RecordStream,
  type Value,
  writeCount,
  writeText,
  writeValue,
} from './record-stream.js';

/** The distances from the header's fields to the key. */
const VALUE_LENGTH = KEY_LENGTH_BYTES + 4;
const PARTITION = VALUE_LENGTH + 2;
const HEADER_BYTES = PARTITION;
/** Sorting needs each pair's offset, and the sorter's scratch space. */
const SORT_BYTES = 4 * (1 + SCRATCH_WORDS);
/** The arrays for sorting start at a multiple of four. */
const ALIGNMENT_BYTES = 3;

/** A small task never allocates more than this. */
const INITIAL_BYTES = 1 << 18;
/** Sorting reports no progress, so a larger buffer could exceed the task timeout. */
const CAPACITY_BYTES_MAX = 512 << 20;
/** UTF-8 takes at most this many bytes per UTF-16 unit. Longer texts are measured instead. */
const BYTES_PER_UNIT_MAX = 3;
const ESTIMATED_UNITS_MAX = 1024;

/** The number of sorted pairs whose headers are read together. */
const BATCH_PAIRS = 32;

export interface PairBufferOptions {
  /** The buffer exceeds this size only to hold a single larger pair. */
  readonly capacityBytes: number;
  readonly partitions: number;
  readonly partitionOf: Partitioner;
  /** The partitions are ascending key ranges, so one sort of all pairs also separates them. */
  readonly hasRanges: boolean;
  /** Called if the next pair does not fit. It must write the pairs elsewhere, and call `clear`. */
  readonly onFull: () => void;
  /** The block of a buffer that is no longer in use. */
  readonly spare: ByteBlock | undefined;
}

/** Streams the sorted pairs of a partition. They are valid until the buffer changes. */
export type SortedBuffer = (partition: number) => RecordStream;

export class PairBuffer {
  readonly #options: PairBufferOptions;
  readonly #capacityBytes: number;
  /** The number of pairs in each partition. With key ranges, all pairs count as partition 0. */
  readonly #counts: Int32Array;
  #block: ByteBlock;
  #used = 0;
  #size = 0;

  constructor(options: PairBufferOptions) {
    const { spare } = options;
    const capacity = Math.min(options.capacityBytes, CAPACITY_BYTES_MAX);
    this.#options = options;
    this.#capacityBytes = capacity;
    this.#counts = new Int32Array(options.partitions);
    this.#block =
      spare?.bytes.length === capacity ? spare : allocateBlock(Math.min(capacity, INITIAL_BYTES));
  }

  get block(): ByteBlock {
    return this.#block;
  }

  addText(key: string, value: Value): void {
    const at = this.#reserve(bytesMaxOf(key) + bytesMaxOf(value));
    const { bytes } = this.#block;
    const keyEnd = writeText(bytes, at, key);
    this.#endPair(at, keyEnd, writeValue(this.#block, keyEnd, value), key);
  }

  /** Adds a pair whose key is `source[start, end)`. */
  addBytes(source: ByteBlock, start: number, end: number, value: Value): void {
    const at = this.#reserve(end - start + bytesMaxOf(value));
    const keyEnd = copy(source, start, end, this.#block, at);
    this.#endPair(at, keyEnd, writeValue(this.#block, keyEnd, value), undefined);
  }

  /** Like `addBytes`, for a job that stores all of its values as counts. */
  addCount(source: ByteBlock, start: number, end: number, count: number): void {
    const at = this.#reserve(end - start + COUNT_BYTES_MAX);
    const keyEnd = copy(source, start, end, this.#block, at);
    this.#endPair(at, keyEnd, writeCount(this.#block.bytes, keyEnd, count), undefined);
  }

  /** Adds one pair that stands for `times` equal pairs, at most `REPEATS_MAX`. */
  addRepeated(source: ByteBlock, start: number, end: number, value: Value, times: number): void {
    const at = this.#reserve(end - start + REPEATED_HEADER_BYTES + bytesMaxOf(value));
    const { bytes, view } = this.#block;
    const keyEnd = copy(source, start, end, this.#block, at);
    bytes[keyEnd] = REPEATED;
    view.setUint16(keyEnd + 1, times, true);
    this.#endPair(
      at,
      keyEnd,
      writeValue(this.#block, keyEnd + REPEATED_HEADER_BYTES, value),
      undefined,
    );
  }

  /** Removes all pairs, but keeps the memory for reuse. */
  clear(): void {
    this.#used = 0;
    this.#size = 0;
    this.#counts.fill(0);
  }

  sorted(): SortedBuffer {
    const { view } = this.#block;
    const size = this.#size;
    const words = new Int32Array(
      view.buffer,
      Math.ceil(this.#used / 4) * 4,
      (size * SORT_BYTES) / 4,
    );
    const keys = words.subarray(0, size);
    const ends = this.#listByPartition(keys);
    const sorter = new KeySorter(view, keys, words.subarray(size));
    for (const [partition, end] of ends.entries()) sorter.sort(ends[partition - 1] ?? 0, end);
    const bounds = this.#options.hasRanges ? ends.map((_, it) => this.#endOfRange(keys, it)) : ends;
    return (partition) => {
      const range = [bounds[partition - 1] ?? 0, bounds[partition]] as const;
      return new PairStream(
        this.#block,
        keys.subarray(...range),
        sorter.sharedBytes.subarray(...range),
      );
    };
  }

  /** Returns the index of the first of the sorted keys that belongs to a later partition. */
  #endOfRange(keys: Int32Array, partition: number): number {
    let low = 0;
    for (let high = keys.length; low < high;) {
      const middle = (low + high) >> 1;
      const key = keys[middle] as number;
      const keyEnd = key + keyLengthAt(this.#block.view, key);
      if (this.#options.partitionOf(this.#block, key, keyEnd, undefined) > partition) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  /** Fills `keys` with the offsets of the pairs. Returns the index at which each partition ends. */
  #listByPartition(keys: Int32Array): Int32Array {
    const { view } = this.#block;
    let total = 0;
    const next = this.#counts.map((count) => {
      total += count;
      return total - count;
    });
    for (let key = HEADER_BYTES; key <= this.#used;) {
      const partition = view.getUint16(key - PARTITION, true);
      const at = next[partition] as number;
      keys[at] = key;
      next[partition] = at + 1;
      key += keyLengthAt(view, key) + view.getUint32(key - VALUE_LENGTH, true) + HEADER_BYTES;
    }
    return next;
  }

  /** Makes space for a key and a value of this total size. Returns the offset for the key. */
  #reserve(pairBytes: number): number {
    const limit = Math.min(this.#capacityBytes, this.#block.bytes.length);
    if (this.#bytesWith(pairBytes) > limit) this.#spillOrGrow(pairBytes);
    return this.#used + HEADER_BYTES;
  }

  #bytesWith(pairBytes: number): number {
    return this.#used + HEADER_BYTES + pairBytes + ALIGNMENT_BYTES + (this.#size + 1) * SORT_BYTES;
  }

  #spillOrGrow(pairBytes: number): void {
    if (this.#size > 0 && this.#bytesWith(pairBytes) > this.#capacityBytes) this.#options.onFull();
    const needed = this.#bytesWith(pairBytes);
    if (needed <= this.#block.bytes.length) return;
    // Grow to the capacity in one step. The system provides each page when it is first written.
    const larger = allocateBlock(Math.max(needed, this.#capacityBytes));
    this.#block.bytes.copy(larger.bytes, 0, 0, this.#used);
    this.#block = larger;
  }

  /** Completes the pair whose key and value have just been written. */
  #endPair(key: number, keyEnd: number, valueEnd: number, keyText: string | undefined): void {
    const { view } = this.#block;
    const { hasRanges, partitionOf } = this.#options;
    const partition = hasRanges ? 0 : partitionOf(this.#block, key, keyEnd, keyText);
    view.setUint16(key - PARTITION, partition, true);
    view.setUint32(key - VALUE_LENGTH, valueEnd - keyEnd, true);
    view.setUint32(key - KEY_LENGTH_BYTES, keyEnd - key, true);
    this.#counts[partition] = (this.#counts[partition] as number) + 1;
    this.#used = valueEnd;
    this.#size++;
  }
}

function bytesMaxOf(value: Value): number {
  if (typeof value === 'number') return NUMBER_BYTES;
  const { length } = value;
  return length > ESTIMATED_UNITS_MAX ? Buffer.byteLength(value) : length * BYTES_PER_UNIT_MAX;
}

class PairStream implements RecordStream {
  readonly block: ByteBlock;
  readonly #keys: Int32Array;
  readonly #shared: Int32Array;
  /** The lengths of the keys in the current batch. */
  readonly #keyLengths = new Uint32Array(BATCH_PAIRS);
  #at = 0;
  sharedBytes = 0;
  keyStart = 0;
  keyEnd = 0;
  valueStart = 0;
  valueEnd = 0;

  constructor(block: ByteBlock, keys: Int32Array, shared: Int32Array) {
    this.#shared = shared;
    this.block = block;
    this.#keys = keys;
  }

  next(): boolean {
    if (this.#at === this.#keys.length) return false;
    const { view } = this.block;
    const inBatch = this.#at % BATCH_PAIRS;
    if (inBatch === 0) this.#readBatch();
    this.sharedBytes = this.#at === 0 ? 0 : (this.#shared[this.#at] as number);
    const key = this.#keys[this.#at++] as number;
    this.keyStart = key;
    this.keyEnd = key + (this.#keyLengths[inBatch] as number);
    this.valueStart = this.keyEnd;
    this.valueEnd = this.keyEnd + view.getUint32(key - VALUE_LENGTH, true);
    return true;
  }

  /** Sorted pairs are scattered in memory. In this short loop, the CPU overlaps cache misses. */
  #readBatch(): void {
    const { view } = this.block;
    const count = Math.min(BATCH_PAIRS, this.#keys.length - this.#at);
    for (let i = 0; i < count; i++) {
      this.#keyLengths[i] = keyLengthAt(view, this.#keys[this.#at + i] as number);
    }
  }
}
