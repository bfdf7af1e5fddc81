/**
 * An item of a keyspace, a key with all that it has, as a record in a slab:
 *
 *     value length 4 · key length, type and a flag 4 · version 8 · [time of expiry 8] · key · value
 */
import { type Slab, UNIT_BYTES, UNIT_WORDS } from './slabs.js';

/** What the value is. */
export const STRING = 0;
/** As the command `TYPE` has them. */
export const TYPE_NAMES = ['string'] as const;

export const NEVER = Number.POSITIVE_INFINITY;

/** Where the fields are, in words. */
const VALUE_LENGTH = 0;
const KEY_LENGTH = 1;
const VERSION = 2;
const TIME = 4;
const HEAD_BYTES = 16;
const TIMED_HEAD_BYTES = 24;

/** What shares a word with the key's length. */
const KEY_LENGTH_MASK = 0xf_ffff;
const IS_TIMED = 0x10_0000;
const TYPE_SHIFT = 24;

const WORD = 2 ** 32;
/** For one time on its way: any number has its place in two words. */
const NUMBER = new Float64Array(1);
const NUMBER_WORDS = new Uint32Array(NUMBER.buffer);

/** What changes of an item, beside the bytes of its value. */
export interface ItemState {
  /** Grows with every change; see `Keyspace`. */
  readonly version: number;
  /** The last Unix time in milliseconds at which it is there; `NEVER`: it does not expire. */
  readonly expiresMs: number;
  /** The value's length. */
  readonly length: number;
}

/** How many units of a slab it takes. */
export function unitsOf(keyLength: number, { length, expiresMs }: ItemState): number {
  const headBytes = expiresMs === NEVER ? HEAD_BYTES : TIMED_HEAD_BYTES;
  return Math.ceil((headBytes + keyLength + length) / UNIT_BYTES);
}

/**
 * What is read of an item. It is made for whoever asks, and soon forgotten; the keyspace has the
 * record alone. It holds until another one has changed the item, or the keyspace is tidied up.
 */
export class Item implements ItemState {
  /** Where the table has it. */
  readonly place: number;
  /** Grows with every new key of the keyspace. */
  readonly birth: number;
  #slab: Slab;
  /** The record's first word. */
  #at: number;

  constructor(place: number, birth: number, slab: Slab, unit: number) {
    this.place = place;
    this.birth = birth;
    this.#slab = slab;
    this.#at = unit * UNIT_WORDS;
  }

  /** It stands there now. */
  point(slab: Slab, unit: number): void {
    this.#slab = slab;
    this.#at = unit * UNIT_WORDS;
  }

  /** A view, for as long as nothing is changed. */
  get key(): Uint8Array {
    const start = this.#keyStart();
    return this.#slab.bytes.subarray(start, start + this.keyLength);
  }

  get keyLength(): number {
    return this.#word(KEY_LENGTH) & KEY_LENGTH_MASK;
  }

  get type(): number {
    return this.#word(KEY_LENGTH) >>> TYPE_SHIFT;
  }

  /** A view, for as long as nothing is changed. */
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

  /** What the record may take of its slab, in units. */
  get roomUnits(): number {
    return this.isLarge ? this.#slab.used : unitsOf(this.keyLength, this);
  }

  /** It has a slab for itself. */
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

  /** As `key.set`, without the view, which would cost more than the copy. */
  setKey(key: Uint8Array): void {
    this.#slab.bytes.set(key, this.#keyStart());
  }

  /** Likewise; no more than `length` bytes. */
  setValue(value: Uint8Array): void {
    this.#slab.bytes.set(value, this.#keyStart() + this.keyLength);
  }

  /** All but key and value. */
  write(type: number, keyLength: number, { version, expiresMs, length }: ItemState): void {
    const { words } = this.#slab;
    const at = this.#at;
    const isTimed = expiresMs !== NEVER;
    words[at + VALUE_LENGTH] = length;
    words[at + KEY_LENGTH] = keyLength | (isTimed ? IS_TIMED : 0) | (type << TYPE_SHIFT);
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
