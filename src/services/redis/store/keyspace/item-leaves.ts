/**
 * The addresses of all records in creation order, stored in leaves of up to 512 slots. An item's
 * "place" identifies its leaf and slot. Deleting an item leaves a hole. A leaf that consists mostly
 * of holes is compacted, and an empty leaf is freed.
 *
 * A walk is a point-in-time iteration, used for snapshots. Leaves are copy-on-write: before a leaf
 * changes, its old contents are saved for every walk that has not passed it yet, and the records
 * that those walks need are not overwritten.
 */
import { NOTHING } from './slabs.js';

/** A place is `leaf id × PLACES + slot offset`. */
const PLACE_BITS = 9;
const PLACES = 2 ** PLACE_BITS;
const OFFSET = PLACES - 1;
const PLACES_FIRST = 8;
/** A leaf is compacted when it has more than this many slots per item. */
const PLACES_PER_ITEM_MAX = 4;

interface Leaf {
  readonly id: number;
  /** The creation number of the leaf's first item. The per-slot numbers are relative to it. */
  readonly first: number;
  creationNumbers: Uint32Array;
  /** The address of each slot's record. `NOTHING` marks a hole. */
  addresses: Float64Array;
  /** The number of slots in use, including holes. `count` excludes them. */
  size: number;
  count: number;
  /** The era in which the leaf was created or last copied. Each walk starts a new era. */
  era: number;
  /**
   * Non-zero for each slot whose record was written after the leaf was last copied. No walk that
   * began before that copy needs such a record.
   */
  fresh: Uint8Array | undefined;
}

type Kept = Pick<Leaf, 'creationNumbers' | 'addresses' | 'size'>;

export interface Walk {
  readonly leaves: readonly Leaf[];
  readonly era: number;
  /** The walk has passed all leaves that start below this creation number. */
  from: number;
  /** The highest creation number that the walk includes. */
  readonly to: number;
  /** The original contents of the leaves that have changed since the walk began. */
  readonly kept: Map<Leaf, Kept>;
}

export class Leaves {
  /** The leaves in creation order. */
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

  creationNumberAt(place: number): number {
    const { first, creationNumbers } = this.#leafOf(place);
    return first + (creationNumbers[place & OFFSET] as number);
  }

  /** Appends an item, whose creation number must be the highest so far. Returns its place. */
  add(address: number, creationNumber: number): number {
    let leaf = this.#inOrder.at(-1);
    const isFull =
      leaf === undefined || leaf.size === PLACES || creationNumber - leaf.first >= 2 ** 32;
    if (leaf === undefined || isFull) leaf = this.#begin(creationNumber);
    if (leaf.size === leaf.addresses.length) resize(leaf, Math.min(PLACES, 2 * leaf.size));
    const offset = leaf.size++;
    leaf.count++;
    leaf.addresses[offset] = address;
    leaf.creationNumbers[offset] = creationNumber - leaf.first;
    if (leaf.fresh !== undefined) leaf.fresh[offset] = 1;
    return leaf.id * PLACES + offset;
  }

  /** Returns true if no walk needs the record at this place, so it may be overwritten. */
  isOpen(place: number): boolean {
    if (this.#walks.length === 0) return true;
    const leaf = this.#leafOf(place);
    return this.#walks.every((walk) => {
      const isSince = leaf.era >= walk.era && leaf.fresh?.[place & OFFSET] !== 0;
      return isSince || !isAhead(walk, leaf) || this.creationNumberAt(place) > walk.to;
    });
  }

  /** Points a place at a newly written record. */
  set(place: number, address: number): void {
    const leaf = this.#leafOf(place);
    this.#keep(leaf);
    leaf.addresses[place & OFFSET] = address;
    if (leaf.fresh !== undefined) leaf.fresh[place & OFFSET] = 1;
  }

  /** Deletes an item. If the leaf is compacted, calls `moved` for each item whose place changes. */
  delete(place: number, moved: (from: number, to: number) => void): void {
    const leaf = this.#leafOf(place);
    this.#keep(leaf);
    leaf.addresses[place & OFFSET] = NOTHING;
    leaf.count--;
    if (leaf.count === 0) this.#end(leaf);
    else if (leaf.size > PLACES_PER_ITEM_MAX * leaf.count) this.#closeHoles(leaf, moved);
  }

  /** Yields the places of the items with creation numbers in [`from`, `end`), oldest first. */
  *places(from = 0, end = Number.POSITIVE_INFINITY): Generator<number> {
    for (let at = this.#indexOf(from); at < this.#inOrder.length; at++) {
      const { id, first, creationNumbers, addresses, size } = this.#inOrder[at] as Leaf;
      for (let offset = offsetOf(this.#inOrder[at] as Leaf, from); offset < size; offset++) {
        if (first + (creationNumbers[offset] as number) >= end) return;
        if (addresses[offset] !== NOTHING) yield id * PLACES + offset;
      }
    }
  }

  /** Yields the places of the items with creation numbers below `end`, newest first. */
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

  /** Yields the items as they were when the walk began. */
  *walked(walk: Walk): Generator<readonly [address: number, creationNumber: number]> {
    for (const leaf of walk.leaves) {
      walk.from = leaf.first;
      const { creationNumbers, addresses, size } = walk.kept.get(leaf) ?? leaf;
      for (let offset = 0; offset < size; offset++) {
        const creationNumber = leaf.first + (creationNumbers[offset] as number);
        if (creationNumber > walk.to) break;
        const address = addresses[offset] as number;
        if (address !== NOTHING) yield [address, creationNumber];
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

  #begin(creationNumber: number): Leaf {
    const id = this.#freeIds.pop() ?? this.#byId.length;
    const leaf: Leaf = {
      id,
      first: creationNumber,
      creationNumbers: new Uint32Array(PLACES_FIRST),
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

  /** Called before a leaf changes. Saves its contents for the walks that still need them. */
  #keep(leaf: Leaf): void {
    let isNeeded = false;
    for (const walk of this.#walks) {
      if (leaf.era >= walk.era || !isAhead(walk, leaf)) continue;
      const { creationNumbers, addresses, size } = leaf;
      walk.kept.set(leaf, { creationNumbers, addresses, size });
      isNeeded = true;
    }
    if (!isNeeded) return;
    leaf.addresses = leaf.addresses.slice();
    leaf.fresh = new Uint8Array(PLACES);
    leaf.era = this.#era;
  }

  #closeHoles(leaf: Leaf, moved: (from: number, to: number) => void): void {
    const { id, creationNumbers, addresses, size, fresh } = leaf;
    resize(leaf, leaf.count);
    leaf.size = 0;
    const places: [number, number][] = [];
    for (let offset = 0; offset < size; offset++) {
      if (addresses[offset] === NOTHING) continue;
      const to = leaf.size++;
      leaf.addresses[to] = addresses[offset] as number;
      leaf.creationNumbers[to] = creationNumbers[offset] as number;
      if (fresh !== undefined) fresh[to] = fresh[offset] as number;
      if (to !== offset) places.push([id * PLACES + offset, id * PLACES + to]);
    }
    for (const [from, to] of places) moved(from, to);
  }

  /** Returns the index of the last leaf that starts at or before this creation number, or 0. */
  #indexOf(creationNumber: number): number {
    let low = 0;
    let high = this.#inOrder.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#inOrder[middle] as Leaf).first <= creationNumber) low = middle + 1;
      else high = middle;
    }
    return Math.max(0, low - 1);
  }
}

/** Returns true if the walk has yet to finish this leaf. */
function isAhead({ from, to }: Walk, { first }: Leaf): boolean {
  return first >= from && first <= to;
}

/** Returns the first slot with this creation number or a higher one. It may be a hole. */
function offsetOf({ first, creationNumbers, size }: Leaf, creationNumber: number): number {
  let low = 0;
  let high = size;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (first + (creationNumbers[middle] as number) < creationNumber) low = middle + 1;
    else high = middle;
  }
  return low;
}

function resize(leaf: Leaf, places: number): void {
  const size = Math.min(leaf.size, places);
  const [creationNumbers, addresses] = [new Uint32Array(places), new Float64Array(places)];
  creationNumbers.set(leaf.creationNumbers.subarray(0, size));
  addresses.set(leaf.addresses.subarray(0, size));
  leaf.creationNumbers = creationNumbers;
  leaf.addresses = addresses;
}
