/**
 * A hash table that counts keys given as byte ranges, with no allocation per key. It is the hot
 * path of counting jobs, and its cost is dominated by CPU cache misses.
 *
 * The randomly accessed part is therefore small: a slot has four bytes, with part of the hash and
 * the number of an entry. Entries are stored in insertion order, which tends to put frequent keys
 * together at the front. An entry holds the count and the first 16 bytes of the key. Only longer
 * keys need a comparison in the arena, which stores all keys contiguously.
 *
 * The table's hash is private. A different hash (sort/partition.ts) chooses the partition, once per
 * distinct key.
 */
import { addCounts } from './record-stream.js';

/** The low 24 bits of a slot are the entry's number, from 1. The high 8 bits are from the hash. */
const NUMBER_MASK = 0xffffff;
const TAG_MASK = ~NUMBER_MASK;
export const TABLE_KEYS_MAX = NUMBER_MASK;

const INITIAL_ARENA_BYTES = 1 << 18;
const INITIAL_SLOTS = 1 << 14;
/** The table is at most half full, so most lookups need one probe. */
const SLOTS_PER_KEY = 2;
const SPARSE_SLOTS_PER_KEY = 64;
/**
 * An entry has the key's first 16 bytes, its offset in the arena, its length and a 64-bit count.
 */
const ENTRY_WORDS = 8;
const OFFSET = 4;
const LENGTH = 5;
/** The count is the last of the entry's four doubles. */
const COUNT = 3;
/** The number of key bytes stored in the entry itself. */
const HEAD_BYTES = 16;
/** The overhead per key: its entry, its slots, and the memory to list and sort it. */
const KEY_OVERHEAD_BYTES = ENTRY_WORDS * 4 + SLOTS_PER_KEY * 4 + 36;

/**
 * Masks that select the key's bytes in each of the first four 32-bit words, indexed by word and
 * then by key length (up to 16).
 */
const HEAD_MASKS = [0, 4, 8, 12].map((from) =>
  Int32Array.from({ length: HEAD_BYTES + 1 }, (_, length) => {
    const bytes = Math.max(0, Math.min(4, length - from));
    return bytes === 4 ? -1 : (1 << (8 * bytes)) - 1;
  }),
);
const [MASKS_A, MASKS_B, MASKS_C, MASKS_D] = HEAD_MASKS as [
  Int32Array,
  Int32Array,
  Int32Array,
  Int32Array,
];

/** Odd constants with well-mixed bits, for multiplicative hashing. */
const MIX_A = 0x9e3779b1 | 0;
const MIX_B = 0x85ebca77 | 0;
const MIX_C = 0xc2b2ae3d | 0;
const MIX_D = 0x27d4eb2f | 0;

/** The keys of a table in no particular order, and the sums of their counts. */
export interface CountedKeys {
  /** Key `i` is `arena[offsets[i], offsets[i] + lengths[i])`. */
  readonly arena: Uint8Array;
  readonly offsets: Uint32Array;
  readonly lengths: Uint32Array;
  readonly counts: Float64Array;
}

export class ByteTable {
  /** A free slot is 0. The number of slots is a power of two. */
  #slots = new Int32Array(INITIAL_SLOTS);
  #entries = new Int32Array((INITIAL_SLOTS / SLOTS_PER_KEY) * ENTRY_WORDS);
  /** A view of the same memory as `#entries`. */
  #counts = new Float64Array(this.#entries.buffer);
  #arena = new Uint8Array(INITIAL_ARENA_BYTES);
  #arenaUsed = 0;
  #size = 0;
  /** The buffer that the last key came from, cached together with its DataView. */
  #source = new Uint8Array(0);
  #view = new DataView(this.#source.buffer);
  /** Scratch space for a key that starts less than 16 bytes before the end of its buffer. */
  readonly #tail = new DataView(new ArrayBuffer(HEAD_BYTES));

  /** The number of distinct keys. */
  get size(): number {
    return this.#size;
  }

  /** The approximate memory in use, not counting spare capacity. */
  get usedBytes(): number {
    return this.#arenaUsed + this.#size * KEY_OVERHEAD_BYTES;
  }

  /** Returns a copy of the keys and counts. The arena is shared, and valid until the next `add`. */
  list(): CountedKeys {
    const size = this.#size;
    const entries = this.#entries;
    const offsets = new Uint32Array(size);
    const lengths = new Uint32Array(size);
    const counts = new Float64Array(size);
    for (let key = 0; key < size; key++) {
      const entry = key * ENTRY_WORDS;
      offsets[key] = entries[entry + OFFSET] as number;
      lengths[key] = entries[entry + LENGTH] as number;
      counts[key] = this.#counts[(entry >> 1) + COUNT] as number;
    }
    return { arena: this.#arena, offsets, lengths, counts };
  }

  /** Adds `count` to the key `bytes[start, end)`. If the key is new, copies it and returns true. */
  add(bytes: Uint8Array, start: number, end: number, count: number): boolean {
    if (bytes !== this.#source) this.#use(bytes);
    const length = end - start;
    let view = this.#view;
    let from = start;
    if (start + HEAD_BYTES > bytes.length) {
      view = this.#copyTail(bytes, start);
      from = 0;
    }
    const head = Math.min(length, HEAD_BYTES);
    const a = view.getInt32(from, true) & (MASKS_A[head] as number);
    const b = view.getInt32(from + 4, true) & (MASKS_B[head] as number);
    const c = view.getInt32(from + 8, true) & (MASKS_C[head] as number);
    const d = view.getInt32(from + 12, true) & (MASKS_D[head] as number);
    let hash = mix(a, b, c, d, length);
    if (length > HEAD_BYTES) hash = mixRest(hash, bytes, start + HEAD_BYTES, end);
    const slots = this.#slots;
    const entries = this.#entries;
    const mask = slots.length - 1;
    for (let at = hash & mask; ; at = (at + 1) & mask) {
      const slot = slots[at] as number;
      if (slot === 0) {
        slots[at] = (hash & TAG_MASK) | (this.#size + 1);
        this.#append(a, b, c, d, bytes, start, end, count);
        return true;
      }
      if (((slot ^ hash) & TAG_MASK) !== 0) continue;
      const entry = ((slot & NUMBER_MASK) - 1) * ENTRY_WORDS;
      const differs =
        ((entries[entry] as number) ^ a) |
        ((entries[entry + 1] as number) ^ b) |
        ((entries[entry + 2] as number) ^ c) |
        ((entries[entry + 3] as number) ^ d) |
        ((entries[entry + LENGTH] as number) ^ length);
      if (differs === 0 && (length <= HEAD_BYTES || this.#hasRest(entry, bytes, start, end))) {
        const counter = (entry >> 1) + COUNT;
        this.#counts[counter] = addCounts(this.#counts[counter] as number, count);
        return false;
      }
    }
  }

  /** Removes all keys, but keeps the memory for reuse. */
  clear(): void {
    if (this.#size === 0) return;
    // Shrink a nearly empty table, so that many small files do not each clear a large one.
    const isSparse =
      this.#slots.length > Math.max(INITIAL_SLOTS, this.#size * SPARSE_SLOTS_PER_KEY);
    this.#slots = isSparse ? new Int32Array(INITIAL_SLOTS) : this.#slots.fill(0);
    this.#arenaUsed = 0;
    this.#size = 0;
  }

  #use(bytes: Uint8Array): void {
    this.#source = bytes as Uint8Array<ArrayBuffer>;
    this.#view = new DataView(bytes.buffer as ArrayBuffer, bytes.byteOffset, bytes.byteLength);
  }

  /** Copies the bytes from `start` to the end, padded with zeros. */
  #copyTail(bytes: Uint8Array, start: number): DataView<ArrayBuffer> {
    const tail = this.#tail;
    for (let i = 0; i < HEAD_BYTES; i++) tail.setUint8(i, bytes[start + i] ?? 0);
    return tail;
  }

  /** Compares the bytes after the first 16. The caller has checked that the lengths are equal. */
  #hasRest(entry: number, bytes: Uint8Array, start: number, end: number): boolean {
    const arena = this.#arena;
    let at = (this.#entries[entry + OFFSET] as number) + HEAD_BYTES;
    for (let i = start + HEAD_BYTES; i < end; i++) if (arena[at++] !== bytes[i]) return false;
    return true;
  }

  /** Appends an entry. The caller has already filled its slot. */
  #append(
    a: number,
    b: number,
    c: number,
    d: number,
    bytes: Uint8Array,
    start: number,
    end: number,
    count: number,
  ): void {
    const length = end - start;
    if (this.#arenaUsed + length > this.#arena.length) this.#growArena(length);
    const entry = this.#size * ENTRY_WORDS;
    if (entry === this.#entries.length) this.#growEntries();
    const entries = this.#entries;
    entries[entry] = a;
    entries[entry + 1] = b;
    entries[entry + 2] = c;
    entries[entry + 3] = d;
    entries[entry + OFFSET] = this.#arenaUsed;
    entries[entry + LENGTH] = length;
    this.#counts[(entry >> 1) + COUNT] = count;
    const arena = this.#arena;
    let to = this.#arenaUsed;
    for (let from = start; from < end; from++) arena[to++] = bytes[from] as number;
    this.#arenaUsed = to;
    this.#size++;
    if (this.#size * SLOTS_PER_KEY > this.#slots.length) this.#growSlots();
  }

  #growArena(length: number): void {
    const larger = new Uint8Array(Math.max(this.#arena.length * 2, this.#arenaUsed + length));
    larger.set(this.#arena.subarray(0, this.#arenaUsed));
    this.#arena = larger;
  }

  #growEntries(): void {
    const larger = new Int32Array(this.#entries.length * 2);
    larger.set(this.#entries);
    this.#entries = larger;
    this.#counts = new Float64Array(larger.buffer);
  }

  #growSlots(): void {
    const slots = new Int32Array(this.#slots.length * 2);
    const mask = slots.length - 1;
    for (let key = 0; key < this.#size; key++) {
      const hash = this.#hashOf(key * ENTRY_WORDS);
      let at = hash & mask;
      while (slots[at] !== 0) at = (at + 1) & mask;
      slots[at] = (hash & TAG_MASK) | (key + 1);
    }
    this.#slots = slots;
  }

  /** Recomputes the hash of an entry. */
  #hashOf(entry: number): number {
    const entries = this.#entries;
    const length = entries[entry + LENGTH] as number;
    const hash = mix(
      entries[entry] as number,
      entries[entry + 1] as number,
      entries[entry + 2] as number,
      entries[entry + 3] as number,
      length,
    );
    if (length <= HEAD_BYTES) return hash;
    const start = entries[entry + OFFSET] as number;
    return mixRest(hash, this.#arena, start + HEAD_BYTES, start + length);
  }
}

/** Hashes the first 16 bytes of a key and its length. */
function mix(a: number, b: number, c: number, d: number, length: number): number {
  const low = Math.imul(a, MIX_A) ^ Math.imul(b, MIX_B);
  const high = Math.imul(c, MIX_C) ^ Math.imul(d ^ length, MIX_D);
  let hash = (low + high) | 0;
  hash ^= hash >>> 15;
  hash = Math.imul(hash, MIX_C);
  return hash ^ (hash >>> 13);
}

function mixRest(hash: number, bytes: Uint8Array, start: number, end: number): number {
  let mixed = hash;
  for (let i = start; i < end; i++) mixed = Math.imul(mixed ^ (bytes[i] as number), MIX_A);
  return mixed ^ (mixed >>> 15);
}
