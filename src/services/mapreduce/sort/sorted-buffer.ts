/** Sorts the pairs in a memory buffer by (partition, key, emission order). */
import type { CountedKeys } from './byte-table.js';
import { type KeyList, KeySorter } from './key-sort.js';
import type { PairBuffer } from './pair-buffer.js';
import { COUNT_BYTES_MAX, type RecordStream, writeCount } from './record-stream.js';

/** Returns the sorted key numbers of each partition. `of` contains the partition of each key. */
function sortNumbers(keys: KeyList, of: Uint32Array, partitions: number): Uint32Array[] {
  // Partition p is `numbers[starts[p], starts[p + 1])`.
  const starts = new Uint32Array(partitions + 1);
  for (let i = 0; i < of.length; i++) {
    const after = (of[i] as number) + 1;
    starts[after] = (starts[after] as number) + 1;
  }
  let longest = 0;
  for (let p = 1; p <= partitions; p++) {
    longest = Math.max(longest, starts[p] as number);
    starts[p] = (starts[p] as number) + (starts[p - 1] as number);
  }
  const numbers = new Uint32Array(of.length);
  const next = starts.slice();
  for (let i = 0; i < of.length; i++) {
    const at = next[of[i] as number] as number;
    numbers[at] = i;
    next[of[i] as number] = at + 1;
  }
  const sorter = new KeySorter(keys, longest);
  return Array.from({ length: partitions }, (_, p) => {
    sorter.sort(numbers, starts[p] as number, starts[p + 1] as number);
    return numbers.subarray(starts[p], starts[p + 1]);
  });
}

/** Streams the sorted pairs of a partition. They are valid until the buffer changes. */
export type SortedBuffer = (partition: number) => RecordStream;

export function sortPairs(buffer: PairBuffer, partitions: number): SortedBuffer {
  const of = buffer.partitions.subarray(0, buffer.size);
  const sorted = sortNumbers(buffer, of, partitions);
  return (partition) => new PairStream(buffer, sorted[partition] as Uint32Array);
}

/** Like `sortPairs`. `of` contains the partition of each key. */
export function sortCounts(keys: CountedKeys, of: Uint32Array, partitions: number): SortedBuffer {
  const sorted = sortNumbers(keys, of, partitions);
  return (partition) => new CountStream(keys, sorted[partition] as Uint32Array);
}

class PairStream implements RecordStream {
  readonly #pairs: PairBuffer;
  readonly #numbers: Uint32Array;
  readonly bytes: Uint8Array;
  #at = 0;
  keyStart = 0;
  keyEnd = 0;
  valueStart = 0;
  valueEnd = 0;

  constructor(buffer: PairBuffer, numbers: Uint32Array) {
    this.#pairs = buffer;
    this.#numbers = numbers;
    this.bytes = this.#pairs.arena;
  }

  next(): boolean {
    if (this.#at === this.#numbers.length) return false;
    const number = this.#numbers[this.#at++] as number;
    this.keyStart = this.#pairs.offsets[number] as number;
    this.keyEnd = this.keyStart + (this.#pairs.lengths[number] as number);
    this.valueStart = this.keyEnd;
    this.valueEnd = this.valueStart + (this.#pairs.valueLengths[number] as number);
    return true;
  }
}

/** Copies each key and its encoded count into one buffer, as `RecordStream` requires. */
class CountStream implements RecordStream {
  readonly #keys: CountedKeys;
  readonly #numbers: Uint32Array;
  bytes = new Uint8Array(256);
  #at = 0;
  readonly keyStart = 0;
  keyEnd = 0;
  valueStart = 0;
  valueEnd = 0;

  constructor(keys: CountedKeys, numbers: Uint32Array) {
    this.#keys = keys;
    this.#numbers = numbers;
  }

  next(): boolean {
    if (this.#at === this.#numbers.length) return false;
    const number = this.#numbers[this.#at++] as number;
    const { arena, offsets, lengths, counts } = this.#keys;
    const length = lengths[number] as number;
    if (length + COUNT_BYTES_MAX > this.bytes.length) {
      this.bytes = new Uint8Array((length + COUNT_BYTES_MAX) * 2);
    }
    const { bytes } = this;
    let from = offsets[number] as number;
    for (let to = 0; to < length; to++) bytes[to] = arena[from++] as number;
    this.keyEnd = length;
    this.valueStart = length;
    this.valueEnd = writeCount(bytes, length, counts[number] as number);
    return true;
  }
}
