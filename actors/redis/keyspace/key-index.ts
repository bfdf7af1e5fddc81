/**
 * Where the key of a hash is: a hash table in typed arrays, twelve bytes a key or so. It grows and
 * shrinks in small steps: many tables hold a part each, and one after the other is split in two, or
 * joined with the one that it was split from (linear hashing). No call takes a millisecond.
 *
 * It knows hashes and places. Whose key it is that stands at a place, its user must look.
 */

/** Places in `first` and `next`: there is no further one. */
export const NOWHERE = -1;

/** One table: open addressing, linear probing. */
interface Part {
  /**
   * Two words a slot: the hash, and the place plus `PLACE_MIN`, or `EMPTY`, or `DELETED`. With the
   * whole hash a part is made anew without a look at its keys, which lie all over the memory.
   */
  words: Int32Array;
  count: number;
  /** Slots that are not empty. */
  used: number;
}

const EMPTY = 0;
const DELETED = 1;
const PLACE_MIN = 2;
const SLOT_WORDS = 2;

/** Keys in a part, on average, from which on the next one is split. */
const PART_KEYS = 1024;
/** Parts are joined when they would have fewer than this share of that. */
const JOIN_SHARE = 1 / 4;

const SLOTS_MIN = 8;
/** So many slots a key a part has when it is made. It is made anew when seven of eight are used. */
const SLOTS_PER_KEY = 1.5;
const USED_MAX = 7 / 8;

export class KeyIndex {
  #parts: Part[] = [newPart(0)];
  /** The lowest bits of a hash that number all parts, and maybe some that are not there yet. */
  #mask = 0;
  #size = 0;
  /** Where `next` goes on. */
  #part = this.#parts[0] as Part;
  #hash = 0;
  #at = 0;

  /** The first place at which a key of that hash may be. */
  first(hash: number): number {
    const part = this.#parts[this.#numberOf(hash)] as Part;
    this.#part = part;
    this.#hash = hash | 0;
    this.#at = homeOf(hash, part);
    return this.next();
  }

  /** The next one. Nothing may have changed since `first`. */
  next(): number {
    const { words } = this.#part;
    for (let at = this.#at; ; ) {
      const held = words[at + 1] as number;
      if (held === EMPTY) return NOWHERE;
      const isFound = words[at] === this.#hash && held !== DELETED;
      at = behind(at, words);
      if (!isFound) continue;
      this.#at = at;
      return (held - PLACE_MIN) >>> 0;
    }
  }

  /** The key at that place must not be there yet. */
  add(hash: number, place: number): void {
    const number = this.#numberOf(hash);
    const part = this.#parts[number] as Part;
    put(part, hash, place + PLACE_MIN);
    if (SLOT_WORDS * part.used > USED_MAX * part.words.length) {
      this.#parts[number] = newPart(part.count);
      this.#spread(part);
    }
    this.#size++;
    if (this.#size > PART_KEYS * this.#parts.length) this.#split();
  }

  remove(hash: number, place: number): void {
    const at = this.#find(hash, place);
    this.#part.words[at] = DELETED;
    this.#part.count--;
    this.#size--;
    if (this.#size < JOIN_SHARE * PART_KEYS * (this.#parts.length - 1)) this.#join();
  }

  /** The key has another place now. */
  move(hash: number, from: number, to: number): void {
    const at = this.#find(hash, from);
    this.#part.words[at] = to + PLACE_MIN;
  }

  /** The word of the place, in `#part`. */
  #find(hash: number, place: number): number {
    for (let found = this.first(hash); found !== NOWHERE; found = this.next()) {
      if (found === place) return (this.#at || this.#part.words.length) - 1;
    }
    throw new Error(`no key of this hash is at ${place}`);
  }

  /** What belongs to a part that is not there yet is in the one that will be split for it. */
  #numberOf(hash: number): number {
    const number = hash & this.#mask;
    return number < this.#parts.length ? number : number & (this.#mask >>> 1);
  }

  #split(): void {
    const added = this.#parts.length;
    if (added > this.#mask) this.#mask = 2 * this.#mask + 1;
    const number = added & (this.#mask >>> 1);
    const part = this.#parts[number] as Part;
    const { words } = part;
    let going = 0;
    for (let at = 0; at < words.length; at += SLOT_WORDS) {
      if (isTaken(words, at) && ((words[at] as number) & this.#mask) === added) going++;
    }
    this.#parts[number] = newPart(part.count - going);
    this.#parts.push(newPart(going));
    this.#spread(part);
  }

  /** The last part goes back to the one that it was split from. */
  #join(): void {
    const last = this.#parts.pop() as Part;
    const number = this.#parts.length & (this.#mask >>> 1);
    const part = this.#parts[number] as Part;
    if (number === 0) this.#mask >>>= 1;
    this.#parts[number] = newPart(part.count + last.count);
    this.#spread(part);
    this.#spread(last);
  }

  /** What a former part had goes to those that have taken its place. */
  #spread({ words }: Part): void {
    for (let at = 0; at < words.length; at += SLOT_WORDS) {
      if (!isTaken(words, at)) continue;
      const hash = words[at] as number;
      put(this.#parts[this.#numberOf(hash)] as Part, hash, words[at + 1] as number);
    }
  }
}

function newPart(keys: number): Part {
  const slots = Math.max(SLOTS_MIN, Math.ceil(SLOTS_PER_KEY * keys));
  return { words: new Int32Array(SLOT_WORDS * slots), count: 0, used: 0 };
}

function put(part: Part, hash: number, held: number): void {
  const { words } = part;
  let at = homeOf(hash, part);
  while (isTaken(words, at)) at = behind(at, words);
  if (words[at + 1] === EMPTY) part.used++;
  words[at] = hash;
  words[at + 1] = held;
  part.count++;
}

function isTaken(words: Int32Array, at: number): boolean {
  return (words[at + 1] as number) >>> 0 >= PLACE_MIN;
}

/** The slot at which the search begins: by the highest 16 bits, for the lowest number the part. */
function homeOf(hash: number, { words }: Part): number {
  return SLOT_WORDS * (((hash >>> 16) * (words.length / SLOT_WORDS)) >>> 16);
}

function behind(at: number, { length }: Int32Array): number {
  return at + SLOT_WORDS === length ? 0 : at + SLOT_WORDS;
}
