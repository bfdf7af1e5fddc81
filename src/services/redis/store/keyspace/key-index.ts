/**
 * A hash index from key hashes to places, stored in typed arrays at about 12 bytes per key. It uses
 * linear hashing: the index consists of many small partitions, and grows or shrinks by splitting or
 * merging one at a time. No operation rehashes the whole index.
 *
 * The index does not store keys. The caller must compare the key at each candidate place.
 */
import { limit } from '../../../../../machines/limits.js';

/** Returned by `first` and `next` when there are no more candidates. */
export const NOWHERE = -1;

/** One partition: a hash table with open addressing and linear probing. */
interface Partition {
  /**
   * Two words per slot: the hash, then `place + PLACE_MIN`, `EMPTY` or `DELETED`. Storing the full
   * hash allows a partition to be rebuilt without reading its keys, which would miss the cache.
   */
  words: Int32Array;
  count: number;
  /** The number of slots that are not empty, including deleted ones. */
  used: number;
}

const EMPTY = 0;
const DELETED = 1;
const PLACE_MIN = 2;
const SLOT_WORDS = 2;

/** A partition is split when the average number of keys per partition exceeds this. */
const PART_KEYS = limit('redis.partitionKeys', 1024, [1, 4]);
/** Partitions are merged when the average would stay below this fraction of `PART_KEYS`. */
const JOIN_SHARE = 1 / 4;

const SLOTS_MIN = 8;
/**
 * The number of slots per key in a new partition. A partition is rebuilt when more than 7/8 of its
 * slots are used.
 */
const SLOTS_PER_KEY = 1.5;
const USED_MAX = 7 / 8;

export class KeyIndex {
  #parts: Partition[] = [newPartition(0)];
  /**
   * Selects the low bits of a hash, which give the partition number. Some of these partitions may
   * not exist yet.
   */
  #mask = 0;
  #size = 0;
  /** The state of the current lookup, from which `next` continues. */
  #part = this.#parts[0] as Partition;
  #hash = 0;
  #at = 0;

  /** Starts a lookup and returns the first place with this hash. */
  first(hash: number): number {
    const part = this.#parts[this.#numberOf(hash)] as Partition;
    this.#part = part;
    this.#hash = hash | 0;
    this.#at = firstSlotOf(hash, part);
    return this.next();
  }

  /** Returns the next place with the same hash. The index must not have changed since `first`. */
  next(): number {
    const { words } = this.#part;
    for (let at = this.#at; ;) {
      const held = words[at + 1] as number;
      if (held === EMPTY) return NOWHERE;
      const isFound = words[at] === this.#hash && held !== DELETED;
      at = (at + SLOT_WORDS) % words.length;
      if (!isFound) continue;
      this.#at = at;
      return (held - PLACE_MIN) >>> 0;
    }
  }

  /** Adds a key, which must not be in the index yet. */
  add(hash: number, place: number): void {
    const number = this.#numberOf(hash);
    const part = this.#parts[number] as Partition;
    put(part, hash, place + PLACE_MIN);
    if (SLOT_WORDS * part.used > USED_MAX * part.words.length) {
      this.#parts[number] = newPartition(part.count);
      this.#spread(part);
    }
    this.#size++;
    if (this.#size > PART_KEYS() * this.#parts.length) this.#split();
  }

  remove(hash: number, place: number): void {
    const at = this.#find(hash, place);
    this.#part.words[at] = DELETED;
    this.#part.count--;
    this.#size--;
    if (this.#size < JOIN_SHARE * PART_KEYS() * (this.#parts.length - 1)) this.#join();
  }

  /** Updates the place of a key. */
  move(hash: number, from: number, to: number): void {
    const at = this.#find(hash, from);
    this.#part.words[at] = to + PLACE_MIN;
  }

  /** Returns the index of the word that holds this place, in `#part`. */
  #find(hash: number, place: number): number {
    for (let found = this.first(hash); found !== NOWHERE; found = this.next()) {
      if (found === place) return (this.#at || this.#part.words.length) - 1;
    }
    throw new Error(`no key of this hash is at ${place}`);
  }

  /**
   * Returns the partition number for a hash. If that partition does not exist yet, returns the
   * partition that it will be split from.
   */
  #numberOf(hash: number): number {
    const number = hash & this.#mask;
    return number < this.#parts.length ? number : number & (this.#mask >>> 1);
  }

  #split(): void {
    const added = this.#parts.length;
    if (added > this.#mask) this.#mask = 2 * this.#mask + 1;
    const number = added & (this.#mask >>> 1);
    const part = this.#parts[number] as Partition;
    const { words } = part;
    let going = 0;
    for (let at = 0; at < words.length; at += SLOT_WORDS) {
      if (isTaken(words, at) && ((words[at] as number) & this.#mask) === added) going++;
    }
    this.#parts[number] = newPartition(part.count - going);
    this.#parts.push(newPartition(going));
    this.#spread(part);
  }

  /** Merges the last partition back into the one that it was split from. */
  #join(): void {
    const last = this.#parts.pop() as Partition;
    const number = this.#parts.length & (this.#mask >>> 1);
    const part = this.#parts[number] as Partition;
    if (number === 0) this.#mask >>>= 1;
    this.#parts[number] = newPartition(part.count + last.count);
    this.#spread(part);
    this.#spread(last);
  }

  /** Reinserts the entries of a replaced partition. */
  #spread({ words }: Partition): void {
    for (let at = 0; at < words.length; at += SLOT_WORDS) {
      if (!isTaken(words, at)) continue;
      const hash = words[at] as number;
      put(this.#parts[this.#numberOf(hash)] as Partition, hash, words[at + 1] as number);
    }
  }
}

function newPartition(keys: number): Partition {
  const slots = Math.max(SLOTS_MIN, Math.ceil(SLOTS_PER_KEY * keys));
  return { words: new Int32Array(SLOT_WORDS * slots), count: 0, used: 0 };
}

function put(part: Partition, hash: number, held: number): void {
  const { words } = part;
  let at = firstSlotOf(hash, part);
  while ((words[at + 1] as number) >>> 0 >= PLACE_MIN) at = (at + SLOT_WORDS) % words.length;
  if (words[at + 1] === EMPTY) part.used++;
  words[at] = hash;
  words[at + 1] = held;
  part.count++;
}

function isTaken(words: Int32Array, at: number): boolean {
  return (words[at + 1] as number) >>> 0 >= PLACE_MIN;
}

/** Returns the first slot to probe. Uses the high 16 bits, as the low bits pick the partition. */
function firstSlotOf(hash: number, { words }: Partition): number {
  return SLOT_WORDS * (((hash >>> 16) * (words.length / SLOT_WORDS)) >>> 16);
}
