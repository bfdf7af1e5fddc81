/**
 * Where the records of items are, in the order of their births: leaves with some hundred places
 * each. A deleted item leaves a hole; a leaf that has mostly holes closes them, and an empty one is
 * let go.
 *
 * A walk sees all as it was when it began. A leaf that is about to change is copied for the walks
 * that have not come to it yet, and the records that they need are left as they are.
 */
import { NOTHING } from './slabs.js';

/** Places in a leaf. A place in the table is the leaf's id times this, and the offset in it. */
const PLACE_BITS = 9;
const PLACES = 2 ** PLACE_BITS;
const OFFSET = PLACES - 1;
const PLACES_FIRST = 8;
/** A leaf closes its holes when it has so many times more places than items. */
const PLACES_PER_ITEM_MAX = 4;

interface Leaf {
  readonly id: number;
  /** Births are counted from here. */
  readonly first: number;
  births: Uint32Array;
  /** Where the records are; `NOTHING` is a hole. */
  addresses: Float64Array;
  /** Places that are taken, holes among them. */
  size: number;
  count: number;
  /** The walks that have been begun when it was copied last. */
  era: number;
  /** Not 0: the record was written since, so that no walk has it. */
  fresh: Uint8Array | undefined;
}

type Kept = Pick<Leaf, 'births' | 'addresses' | 'size'>;

export interface Walk {
  readonly leaves: readonly Leaf[];
  readonly era: number;
  /** Leaves that begin before that are behind it. */
  from: number;
  /** What was born later is not for it. */
  readonly to: number;
  /** Leaves that have changed since, as they were. */
  readonly kept: Map<Leaf, Kept>;
}

export class Leaves {
  /** By births. */
  readonly #inOrder: Leaf[] = [];
  readonly #byId: (Leaf | undefined)[] = [];
  readonly #freeIds: number[] = [];
  #walks: Walk[] = [];
  #era = 0;

  get isWalked(): boolean {
    return this.#walks.length > 0;
  }

  addressAt(place: number): number {
    return this.#byId[place >>> PLACE_BITS]?.addresses[place & OFFSET] ?? NOTHING;
  }

  birthAt(place: number): number {
    const { first, births } = this.#leafOf(place);
    return first + (births[place & OFFSET] as number);
  }

  /** `birth` is above all others. Returns the place. */
  add(address: number, birth: number): number {
    let leaf = this.#inOrder.at(-1);
    const isFull = leaf === undefined || leaf.size === PLACES || birth - leaf.first >= 2 ** 32;
    if (leaf === undefined || isFull) leaf = this.#begin(birth);
    if (leaf.size === leaf.addresses.length) resize(leaf, Math.min(PLACES, 2 * leaf.size));
    const offset = leaf.size++;
    leaf.count++;
    leaf.addresses[offset] = address;
    leaf.births[offset] = birth - leaf.first;
    if (leaf.fresh !== undefined) leaf.fresh[offset] = 1;
    return leaf.id * PLACES + offset;
  }

  /** Whether no walk needs the record at that place. */
  isOpen(place: number): boolean {
    if (this.#walks.length === 0) return true;
    const leaf = this.#leafOf(place);
    return this.#walks.every((walk) => {
      const isSince = leaf.era >= walk.era && leaf.fresh?.[place & OFFSET] !== 0;
      return isSince || !isAhead(walk, leaf) || this.birthAt(place) > walk.to;
    });
  }

  /** The record has been written anew. */
  set(place: number, address: number): void {
    const leaf = this.#leafOf(place);
    this.#keep(leaf);
    leaf.addresses[place & OFFSET] = address;
    if (leaf.fresh !== undefined) leaf.fresh[place & OFFSET] = 1;
  }

  /** `moved` hears of the items that have another place then. */
  delete(place: number, moved: (from: number, to: number) => void): void {
    const leaf = this.#leafOf(place);
    this.#keep(leaf);
    leaf.addresses[place & OFFSET] = NOTHING;
    leaf.count--;
    if (leaf.count === 0) this.#end(leaf);
    else if (leaf.size > PLACES_PER_ITEM_MAX * leaf.count) this.#closeHoles(leaf, moved);
  }

  /** Places of items that are there, of births from `from` on and below `end`, the oldest first. */
  *places(from = 0, end = Number.POSITIVE_INFINITY): Generator<number> {
    for (let at = this.#indexOf(from); at < this.#inOrder.length; at++) {
      const { id, first, births, addresses, size } = this.#inOrder[at] as Leaf;
      for (let offset = offsetOf(this.#inOrder[at] as Leaf, from); offset < size; offset++) {
        if (first + (births[offset] as number) >= end) return;
        if (addresses[offset] !== NOTHING) yield id * PLACES + offset;
      }
    }
  }

  /** Places of items that are there, of births below `end`, the youngest first. */
  *placesBefore(end: number): Generator<number> {
    for (let at = this.#indexOf(end); at >= 0; at--) {
      const leaf = this.#inOrder[at];
      if (leaf === undefined) continue;
      for (let offset = offsetOf(leaf, end) - 1; offset >= 0; offset--) {
        if (leaf.addresses[offset] !== NOTHING) yield leaf.id * PLACES + offset;
      }
    }
  }

  beginWalk(to: number): Walk {
    const leaves = [...this.#inOrder];
    const walk = { leaves, era: ++this.#era, from: 0, to, kept: new Map() };
    this.#walks.push(walk);
    return walk;
  }

  /** What there was when the walk began. */
  *walked(walk: Walk): Generator<readonly [address: number, birth: number]> {
    for (const leaf of walk.leaves) {
      walk.from = leaf.first;
      const { births, addresses, size } = walk.kept.get(leaf) ?? leaf;
      for (let offset = 0; offset < size; offset++) {
        const birth = leaf.first + (births[offset] as number);
        if (birth > walk.to) break;
        const address = addresses[offset] as number;
        if (address !== NOTHING) yield [address, birth];
      }
      walk.kept.delete(leaf);
    }
  }

  endWalk(walk: Walk): void {
    this.#walks = this.#walks.filter((it) => it !== walk);
  }

  #leafOf(place: number): Leaf {
    return this.#byId[place >>> PLACE_BITS] as Leaf;
  }

  #begin(birth: number): Leaf {
    const id = this.#freeIds.pop() ?? this.#byId.length;
    const leaf: Leaf = {
      id,
      first: birth,
      births: new Uint32Array(PLACES_FIRST),
      addresses: new Float64Array(PLACES_FIRST),
      size: 0,
      count: 0,
      era: this.#era,
      fresh: undefined,
    };
    this.#byId[id] = leaf;
    this.#inOrder.push(leaf);
    return leaf;
  }

  #end(leaf: Leaf): void {
    this.#inOrder.splice(this.#indexOf(leaf.first), 1);
    this.#byId[leaf.id] = undefined;
    this.#freeIds.push(leaf.id);
  }

  /** The leaf is about to change. */
  #keep(leaf: Leaf): void {
    let isNeeded = false;
    for (const walk of this.#walks) {
      if (leaf.era >= walk.era || !isAhead(walk, leaf)) continue;
      const { births, addresses, size } = leaf;
      walk.kept.set(leaf, { births, addresses, size });
      isNeeded = true;
    }
    if (!isNeeded) return;
    leaf.addresses = leaf.addresses.slice();
    leaf.fresh = new Uint8Array(PLACES);
    leaf.era = this.#era;
  }

  #closeHoles(leaf: Leaf, moved: (from: number, to: number) => void): void {
    const { id, births, addresses, size, fresh } = leaf;
    resize(leaf, leaf.count);
    leaf.size = 0;
    const places: [number, number][] = [];
    for (let offset = 0; offset < size; offset++) {
      if (addresses[offset] === NOTHING) continue;
      const to = leaf.size++;
      leaf.addresses[to] = addresses[offset] as number;
      leaf.births[to] = births[offset] as number;
      if (fresh !== undefined) fresh[to] = fresh[offset] as number;
      if (to !== offset) places.push([id * PLACES + offset, id * PLACES + to]);
    }
    for (const [from, to] of places) moved(from, to);
  }

  /** In `#inOrder`: the last leaf that begins with that birth or an older one, or the first. */
  #indexOf(birth: number): number {
    let low = 0;
    let high = this.#inOrder.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#inOrder[middle] as Leaf).first <= birth) low = middle + 1;
      else high = middle;
    }
    return Math.max(0, low - 1);
  }
}

/** Whether the walk is not past that leaf. */
function isAhead({ from, to }: Walk, { first }: Leaf): boolean {
  return first >= from && first <= to;
}

/** The first place of that birth or a younger one; it may be a hole. */
function offsetOf({ first, births, size }: Leaf, birth: number): number {
  let low = 0;
  let high = size;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (first + (births[middle] as number) < birth) low = middle + 1;
    else high = middle;
  }
  return low;
}

function resize(leaf: Leaf, places: number): void {
  const size = Math.min(leaf.size, places);
  const [births, addresses] = [new Uint32Array(places), new Float64Array(places)];
  births.set(leaf.births.subarray(0, size));
  addresses.set(leaf.addresses.subarray(0, size));
  leaf.births = births;
  leaf.addresses = addresses;
}
