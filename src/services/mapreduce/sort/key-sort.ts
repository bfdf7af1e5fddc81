/**
 * A stable radix sort of keys that are stored in one block of memory, most significant bytes first.
 * Reading a key is likely to miss the CPU cache. Each round therefore copies three bytes of every
 * key into a compact array of digits, and sorts by those. Keys with equal digits get another round.
 */
import { commonPrefix } from './byte-block.js';

/** Each key directly follows its length, which is a 32-bit little-endian number. */
export const KEY_LENGTH_BYTES = 4;
/** The 32-bit words of scratch space that the sorter needs per key. */
export const SCRATCH_WORDS = 4;

/**
 * A digit has three bytes of a key, padded with zeros. Its lowest byte is the number of bytes that
 * are not padding, or `CONTINUES` if the key has more.
 */
const DIGIT_BYTES = 3;
const CONTINUES = DIGIT_BYTES + 1;
/** Flipping this bit makes signed digits compare as unsigned bytes do. */
const SIGN_BIT = 1 << 31;
/** Ranges up to this size use insertion sort. */
const SMALL_RANGE = 32;

export class KeySorter {
  /** For each sorted key but the first, the length of its common prefix with the previous key. */
  readonly sharedBytes: Int32Array;
  readonly #view: DataView;
  readonly #keys: Int32Array;
  readonly #digits: Int32Array;
  readonly #spareKeys: Int32Array;
  readonly #spareDigits: Int32Array;
  readonly #counts = new Int32Array(256);

  /** `keys` has the offset of each key in `view`. Four more bytes must follow the last key. */
  constructor(view: DataView, keys: Int32Array, scratch: Int32Array) {
    const { length } = keys;
    this.#view = view;
    this.#keys = keys;
    this.#digits = scratch.subarray(0, length);
    this.#spareKeys = scratch.subarray(length, 2 * length);
    this.#spareDigits = scratch.subarray(2 * length, 3 * length);
    this.sharedBytes = scratch.subarray(3 * length);
  }

  /** Sorts `keys[from, to)` in place. The first `equalBytes` of these keys must be equal. */
  sort(from: number, to: number, equalBytes = 0): void {
    const digits = this.#digits;
    let start = from;
    let end = to;
    let depth = equalBytes;
    while (end - start > 1) {
      depth += this.#commonBytes(start, end, depth);
      this.#sortByDigits(start, end, this.#loadDigits(start, end, depth));
      this.#noteSharedBytes(start, end, depth);
      depth += DIGIT_BYTES;
      // A group with more than half of the keys continues in this loop. The recursion is therefore
      // shallow, however long the keys are.
      const half = (end - start) >> 1;
      const rangeEnd = end;
      end = start;
      for (let group = start, next = start; group < rangeEnd; group = next) {
        const digit = digits[group] as number;
        while (next < rangeEnd && digits[next] === digit) next++;
        if (next - group === 1 || (digit & 255) !== CONTINUES) continue;
        if (next - group <= half) this.sort(group, next, depth);
        else {
          start = group;
          end = next;
        }
      }
    }
  }

  /** The next round overwrites the results for keys that have equal digits and more bytes. */
  #noteSharedBytes(from: number, to: number, depth: number): void {
    const { sharedBytes } = this;
    const digits = this.#digits;
    for (let i = from + 1, previous = digits[from] as number; i < to; i++) {
      const digit = digits[i] as number;
      sharedBytes[i] = depth + Math.min(Math.clz32(previous ^ digit) >> 3, previous & 255);
      previous = digit;
    }
  }

  /** Returns the number of bytes after `depth` in which all keys of the range are equal. */
  #commonBytes(from: number, to: number, depth: number): number {
    const view = this.#view;
    const keys = this.#keys;
    const first = keys[from] as number;
    let total = 0;
    // The window doubles, so one key that differs early wastes little work on the other keys.
    for (let window = 64; ; window *= 2) {
      const at = depth + total;
      let common = Math.min(window, keyLengthAt(view, first) - at);
      for (let i = to - 1; i > from && common > 0; i--) {
        const key = keys[i] as number;
        const length = Math.min(common, keyLengthAt(view, key) - at);
        common = commonPrefix(view, first + at, view, key + at, length);
      }
      total += common;
      if (common < window) return total;
    }
  }

  /** Reads each key's digit at `depth`. Returns the bits in which the digits differ. */
  #loadDigits(from: number, to: number, depth: number): number {
    const view = this.#view;
    const keys = this.#keys;
    const digits = this.#digits;
    let inAny = 0;
    let inAll = -1;
    for (let i = from; i < to; i++) {
      const key = keys[i] as number;
      const rest = keyLengthAt(view, key) - depth;
      const word = view.getInt32(key + depth);
      const digit =
        rest > DIGIT_BYTES ? (word & ~255) | CONTINUES : (word & ~(-1 >>> (8 * rest))) | rest;
      digits[i] = digit ^ SIGN_BIT;
      inAny |= digit;
      inAll &= digit;
    }
    return inAny ^ inAll;
  }

  #sortByDigits(from: number, to: number, differingBits: number): void {
    if (to - from <= SMALL_RANGE) {
      this.#insertionSort(from, to);
      return;
    }
    let isInSpare = false;
    for (let shift = 0; shift < 32; shift += 8) {
      const mask = (differingBits >>> shift) & 255;
      if (mask === 0) continue;
      this.#countingSort(from, to, shift, mask, isInSpare);
      isInSpare = !isInSpare;
    }
    if (isInSpare) this.#copyFromSpare(from, to);
  }

  /** Moves a range into or out of the spare arrays, ordered by some bits of one byte. */
  #countingSort(from: number, to: number, shift: number, mask: number, isInSpare: boolean): void {
    const keys = isInSpare ? this.#spareKeys : this.#keys;
    const digits = isInSpare ? this.#spareDigits : this.#digits;
    const sortedKeys = isInSpare ? this.#keys : this.#spareKeys;
    const sortedDigits = isInSpare ? this.#digits : this.#spareDigits;
    const counts = this.#counts;
    for (let bucket = 0; bucket <= mask; bucket++) counts[bucket] = 0;
    for (let i = from; i < to; i++) {
      const bucket = (((digits[i] as number) ^ SIGN_BIT) >> shift) & mask;
      counts[bucket] = (counts[bucket] as number) + 1;
    }
    for (let bucket = 0, start = from; bucket <= mask; bucket++) {
      const count = counts[bucket] as number;
      counts[bucket] = start;
      start += count;
    }
    for (let i = from; i < to; i++) {
      const digit = digits[i] as number;
      const bucket = ((digit ^ SIGN_BIT) >> shift) & mask;
      const at = counts[bucket] as number;
      counts[bucket] = at + 1;
      sortedDigits[at] = digit;
      sortedKeys[at] = keys[i] as number;
    }
  }

  #copyFromSpare(from: number, to: number): void {
    this.#keys.set(this.#spareKeys.subarray(from, to), from);
    this.#digits.set(this.#spareDigits.subarray(from, to), from);
  }

  #insertionSort(from: number, to: number): void {
    const keys = this.#keys;
    const digits = this.#digits;
    for (let i = from + 1; i < to; i++) {
      const key = keys[i] as number;
      const digit = digits[i] as number;
      let at = i;
      for (; at > from && (digits[at - 1] as number) > digit; at--) {
        digits[at] = digits[at - 1] as number;
        keys[at] = keys[at - 1] as number;
      }
      digits[at] = digit;
      keys[at] = key;
    }
  }
}

export function keyLengthAt(view: DataView, key: number): number {
  return view.getUint32(key - KEY_LENGTH_BYTES, true);
}
