/**
 * An item is a key with its value and metadata, stored as one record in a slab. The layout, with
 * sizes in bytes:
 *
 *     value length 4 · key length and flag 4 · version 8 · [expiry time 8] · key · value
 */
import { type Slab, UNIT_BYTES, UNIT_WORDS } from './slabs.js';

export const NEVER = Number.POSITIVE_INFINITY;

/** The offsets of the fields, in 32-bit words. */
const VALUE_LENGTH = 0;
const KEY_LENGTH = 1;
const VERSION = 2;
const TIME = 4;
const HEAD_BYTES = 16;
const TIMED_HEAD_BYTES = 24;

/** The bit fields of the word that holds the key length. */
const KEY_LENGTH_MASK = 0xf_ffff;
const IS_TIMED = 0x10_0000;

const WORD = 2 ** 32;
/** A scratch buffer that converts between a double and two 32-bit words. */
const NUMBER = new Float64Array(1);
const NUMBER_WORDS = new Uint32Array(NUMBER.buffer);

/** The mutable metadata of an item. */
export interface ItemState {
  /** Increases with every change; see `Keyspace`. */
  readonly version: number;
  /** The last millisecond of log time in which the key exists, or `NEVER`. */
  readonly expiresMs: number;
  /** The length of the value in bytes. */
  readonly length: number;
}

/** Returns the size of a record in slab units. */
export function unitsOf(keyLength: number, { length, expiresMs }: ItemState): number {
  const headBytes = expiresMs === NEVER ? HEAD_BYTES : TIMED_HEAD_BYTES;
  return Math.ceil((headBytes + keyLength + length) / UNIT_BYTES);
}

/**
 * A short-lived accessor for a record. The keyspace stores only records, not `Item` objects. An
 * accessor becomes invalid when another accessor changes the item, or when the keyspace is
 * compacted.
 */
export class Item implements ItemState {
  /** The item's position in the table; see `item-leaves.ts`. */
  readonly place: number;
  /** The creation number. Each new key of the keyspace gets a higher one. */
  readonly creationNumber: number;
  #slab: Slab;
  /** The index of the record's first word in the slab. */
  #at: number;

  constructor(place: number, creationNumber: number, slab: Slab, unit: number) {
    this.place = place;
    this.creationNumber = creationNumber;
    this.#slab = slab;
    this.#at = unit * UNIT_WORDS;
  }

  /** Points this accessor at the item's new record. */
  point(slab: Slab, unit: number): void {
    this.#slab = slab;
    this.#at = unit * UNIT_WORDS;
  }

  /** A view of the key, valid until the keyspace changes. */
  get key(): Uint8Array {
    const start = this.#keyStart();
    return this.#slab.bytes.subarray(start, start + this.keyLength);
  }

  get keyLength(): number {
    return this.#word(KEY_LENGTH) & KEY_LENGTH_MASK;
  }

  /** A view of the value, valid until the keyspace changes. */
  get value(): Uint8Array {
    const start = this.#keyStart() + this.keyLength;
    return this.#slab.bytes.subarray(start, start + this.length);
  }

  get length(): number {
    return this.#word(VALUE_LENGTH);
  }

  get version(): number {
    return this.#word(VERSION) + this.#word(VERSION + 1) * WORD;
  }

  get isTimed(): boolean {
    return (this.#word(KEY_LENGTH) & IS_TIMED) !== 0;
  }

  get expiresMs(): number {
    if (!this.isTimed) return NEVER;
    NUMBER_WORDS[0] = this.#word(TIME);
    NUMBER_WORDS[1] = this.#word(TIME + 1);
    return NUMBER[0] as number;
  }

  /** The capacity of the record, in slab units. */
  get roomUnits(): number {
    return this.isLarge ? this.#slab.used : unitsOf(this.keyLength, this);
  }

  /** True if the record has a dedicated slab. */
  get isLarge(): boolean {
    return this.#slab.isOwn;
  }

  hasKey(key: Uint8Array): boolean {
    const { length } = key;
    if (this.keyLength !== length) return false;
    const { bytes } = this.#slab;
    const start = this.#keyStart();
    for (let at = 0; at < length; at++) if (bytes[start + at] !== key[at]) return false;
    return true;
  }

  /** Writes the key without creating a view, which would cost more than the copy. */
  setKey(key: Uint8Array): void {
    this.#slab.bytes.set(key, this.#keyStart());
  }

  /** Writes the value, which must not be longer than `length`. */
  setValue(value: Uint8Array): void {
    this.#slab.bytes.set(value, this.#keyStart() + this.keyLength);
  }

  /** Writes the header: all fields except the key and the value. */
  write(keyLength: number, { version, expiresMs, length }: ItemState): void {
    const { words } = this.#slab;
    const at = this.#at;
    const isTimed = expiresMs !== NEVER;
    words[at + VALUE_LENGTH] = length;
    words[at + KEY_LENGTH] = keyLength | (isTimed ? IS_TIMED : 0);
    words[at + VERSION] = version;
    words[at + VERSION + 1] = Math.floor(version / WORD);
    if (!isTimed) return;
    NUMBER[0] = expiresMs;
    words[at + TIME] = NUMBER_WORDS[0] as number;
    words[at + TIME + 1] = NUMBER_WORDS[1] as number;
  }

  #keyStart(): number {
    return 4 * this.#at + (this.isTimed ? TIMED_HEAD_BYTES : HEAD_BYTES);
  }

  #word(number: number): number {
    return this.#slab.words[this.#at + number] as number;
  }
}
