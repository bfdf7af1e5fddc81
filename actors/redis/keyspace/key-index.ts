/**
 * Where the key of a hash is: a hash table in typed arrays, eight bytes a key or so. It grows and
 * shrinks in small steps: many tables hold a part each, and one after the other is split in two, or
 * joined with the one that it was split from (linear hashing). No call takes a millisecond.
 *
 * It knows hashes and places. Whose key it is that stands at a place, its user must look.
 */

/** Places in `first` and `next`: there is no further one. */
export const NOWHERE = -1;

/** One table: open addressing, linear probing. */
interface Part {
  /** Some bits of the hash; `EMPTY`, or `DELETED`. */
  tags: Uint8Array;
  places: Uint32Array;
  count: number;
  /** Slots that are not empty. */
  used: number;
}

const EMPTY = 0;
const DELETED = 1;
const TAG_MIN = 2;

/** Keys in a part, on average, from which on the next one is split. */
const PART_KEYS = 1024;
/** Parts are joined when they would have fewer than this share of that. */
const JOIN_SHARE = 1 / 4;

const SLOTS_MIN = 8;
/** So many slots a key a part has when it is made. It is made anew when seven of eight are used. */
const SLOTS_PER_KEY = 1.5;
const USED_MAX = 7 / 8;

export class KeyIndex {
  readonly #hashAt: (place: number) => number;
  #parts: Part[] = [newPart(0)];
  /** The lowest bits of a hash that number all parts, and maybe some that are not there yet. */
  #mask = 0;
  #size = 0;
  /** Where `next` goes on. */
  #part = this.#parts[0] as Part;
  #tag = 0;
  #slot = 0;

  /** `hashAt`: the hash of the key at a place that was added. */
  constructor(hashAt: (place: number) => number) {
    this.#hashAt = hashAt;
  }

  /** The first place at which a key of that hash may be. */
  first(hash: number): number {
    const part = this.#parts[this.#numberOf(hash)] as Part;
    this.#part = part;
    this.#tag = tagOf(hash);
    this.#slot = slotOf(hash, part);
    return this.next();
  }

  /** The next one. Nothing may have changed since `first`. */
  next(): number {
    const { tags, places } = this.#part;
    for (let slot = this.#slot; ; ) {
      const tag = tags[slot] as number;
      if (tag === EMPTY) return NOWHERE;
      const at = slot++;
      if (slot === tags.length) slot = 0;
      if (tag !== this.#tag) continue;
      this.#slot = slot;
      return places[at] as number;
    }
  }

  /** The key at that place must not be there yet. */
  add(hash: number, place: number): void {
    const part = this.#parts[this.#numberOf(hash)] as Part;
    put(part, hash, place);
    if (part.used > USED_MAX * part.tags.length) this.#remake(part, placesOf(part));
    this.#size++;
    if (this.#size > PART_KEYS * this.#parts.length) this.#split();
  }

  remove(hash: number, place: number): void {
    const slot = this.#find(hash, place);
    this.#part.tags[slot] = DELETED;
    this.#part.count--;
    this.#size--;
    if (this.#size < JOIN_SHARE * PART_KEYS * (this.#parts.length - 1)) this.#join();
  }

  /** The key has another place now. */
  move(hash: number, from: number, to: number): void {
    const slot = this.#find(hash, from);
    this.#part.places[slot] = to;
  }

  /** The slot, in `#part`. */
  #find(hash: number, place: number): number {
    for (let found = this.first(hash); found !== NOWHERE; found = this.next()) {
      if (found === place) return (this.#slot || this.#part.tags.length) - 1;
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
    const part = this.#parts[added & (this.#mask >>> 1)] as Part;
    const [staying, going]: [number[], number[]] = [[], []];
    for (const place of placesOf(part)) {
      const isGoing = (this.#hashAt(place) & this.#mask) === added;
      (isGoing ? going : staying).push(place);
    }
    const split = newPart(0);
    this.#parts.push(split);
    this.#remake(part, staying);
    this.#remake(split, going);
  }

  /** The last part goes back to the one that it was split from. */
  #join(): void {
    const last = this.#parts.pop() as Part;
    const number = this.#parts.length;
    const part = this.#parts[number & (this.#mask >>> 1)] as Part;
    if (number === (this.#mask >>> 1) + 1) this.#mask >>>= 1;
    this.#remake(part, [...placesOf(part), ...placesOf(last)]);
  }

  #remake(part: Part, places: readonly number[]): void {
    Object.assign(part, newPart(places.length));
    for (const place of places) put(part, this.#hashAt(place), place);
  }
}

function newPart(keys: number): Part {
  const slots = Math.max(SLOTS_MIN, Math.ceil(SLOTS_PER_KEY * keys));
  return { tags: new Uint8Array(slots), places: new Uint32Array(slots), count: 0, used: 0 };
}

function put(part: Part, hash: number, place: number): void {
  const { tags, places } = part;
  let slot = slotOf(hash, part);
  while ((tags[slot] as number) >= TAG_MIN) slot = slot + 1 === tags.length ? 0 : slot + 1;
  if (tags[slot] === EMPTY) part.used++;
  tags[slot] = tagOf(hash);
  places[slot] = place;
  part.count++;
}

function placesOf({ tags, places, count }: Part): number[] {
  const found: number[] = [];
  for (let slot = 0; found.length < count; slot++) {
    if ((tags[slot] as number) >= TAG_MIN) found.push(places[slot] as number);
  }
  return found;
}

/** By the highest 16 bits; the lowest number the part. */
function slotOf(hash: number, { tags }: Part): number {
  return ((hash >>> 16) * tags.length) >>> 16;
}

function tagOf(hash: number): number {
  const tag = (hash >>> 10) & 0xff;
  return tag < TAG_MIN ? tag + TAG_MIN : tag;
}
