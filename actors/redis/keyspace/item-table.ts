/**
 * The keys of a keyspace and what they hold: records in slabs (`item.ts`, `slabs.ts`), found by the
 * hash of a key (`key-index.ts`), and in the order in which the keys came to be there
 * (`item-leaves.ts`). That order is the same on every replica and in every copy, and each item has
 * a number in it, its birth. A cursor of SCAN is such a number.
 *
 * An item is changed where it stands, so that a write costs no more than its bytes; but not while a
 * walk needs it as it was. However large the table is, no call takes long: nothing in it is moved
 * as a whole.
 */
import { type ClosingIterator, closing } from '../../rsm/closing.js';
import { Item, type ItemState, NEVER, STRING, unitsOf } from './item.js';
import { Leaves, type Walk } from './item-leaves.js';
import { type HashSeed, hashOf } from './key-hash.js';
import { KeyIndex, NOWHERE } from './key-index.js';
import { addressIn, NOTHING, Slabs, unitAt } from './slabs.js';
import type { WarmMemory } from './warm-memory.js';

export interface ItemTableOptions {
  /** See `key-hash.ts`. */
  readonly hashSeed?: HashSeed | undefined;
  readonly warm?: WarmMemory | undefined;
  /** Hears that an item has another place. */
  readonly moved?: (item: Item) => void;
}

/** A large value that grows gets so much more room, as a share: an append then costs its bytes. */
const SPARE_SHARE = 1 / 2;

export class ItemTable {
  readonly #hashSeed: HashSeed;
  readonly #moved: (item: Item) => void;
  readonly #warm: WarmMemory | undefined;
  #slabs: Slabs;
  #leaves = new Leaves();
  #index = new KeyIndex();
  #size = 0;
  #lastBirth = 0;

  constructor({ hashSeed = [0, 0], moved = () => {}, warm }: ItemTableOptions = {}) {
    this.#warm = warm;
    this.#slabs = new Slabs(warm);
    this.#hashSeed = hashSeed;
    this.#moved = moved;
  }

  get size(): number {
    return this.#size;
  }

  get lastBirth(): number {
    return this.#lastBirth;
  }

  /** What the records take, with gaps and what is free. */
  get memoryBytes(): number {
    return this.#slabs.sizeBytes;
  }

  get(key: Uint8Array): Item | undefined {
    if (this.#size === 0) return undefined;
    const index = this.#index;
    for (let at = index.first(this.#hashOf(key)); at !== NOWHERE; at = index.next()) {
      const item = this.#itemAt(at);
      if (item.hasKey(key)) return item;
    }
    return undefined;
  }

  /** The item at a place, if it is the one of that birth. */
  at(place: number, birth: number): Item | undefined {
    const isThere = this.#leaves.addressAt(place) !== NOTHING;
    return isThere && this.#leaves.birthAt(place) === birth ? this.#itemAt(place) : undefined;
  }

  /** An item for a key that is not there; its value is yet to be written. */
  add(key: Uint8Array, state: ItemState, birth = this.#lastBirth + 1): Item {
    const address = this.#slabs.allocate(unitsOf(key.length, state));
    const place = this.#leaves.add(address, birth);
    const item = new Item(place, birth, this.#slabs.slabOf(address), unitAt(address));
    item.write(STRING, key.length, state);
    item.setKey(key);
    this.#index.add(this.#hashOf(key), place);
    this.#size++;
    this.#lastBirth = Math.max(this.#lastBirth, birth);
    return item;
  }

  /** The first `kept` bytes of the value stay; what is behind them is yet to be written. */
  change(item: Item, state: ItemState, kept: number): void {
    const { place, type, keyLength, roomUnits } = item;
    const units = unitsOf(keyLength, state);
    const isOpen = this.#leaves.isOpen(place);
    const isRoomy =
      units <= roomUnits && (item.isLarge ? 2 * units >= roomUnits : units === roomUnits);
    if (isOpen && isRoomy && item.isTimed === (state.expiresMs !== NEVER)) {
      item.write(type, keyLength, state);
      return;
    }
    const [key, value] = [item.key, item.value.subarray(0, kept)];
    const isGrowing = kept > 0 && units > roomUnits;
    const address = this.#slabs.allocate(units, isGrowing ? Math.ceil(SPARE_SHARE * units) : 0);
    item.point(this.#slabs.slabOf(address), unitAt(address));
    item.write(type, keyLength, state);
    item.setKey(key);
    item.setValue(value);
    this.#letGo(place, roomUnits, isOpen);
    this.#leaves.set(place, address);
  }

  /** Other items may have another place then: what is held of them is to be asked for again. */
  delete({ place, key, roomUnits }: Item): void {
    this.#index.remove(this.#hashOf(key), place);
    this.#letGo(place, roomUnits, this.#leaves.isOpen(place));
    this.#size--;
    this.#leaves.delete(place, (from, to) => {
      const item = this.#itemAt(to);
      this.#index.move(this.#hashOf(item.key), from, to);
      this.#moved(item);
    });
  }

  /** The next birth comes after that one, and after all that there are. */
  bearAfter(birth: number): void {
    this.#lastBirth = Math.max(this.#lastBirth, birth);
  }

  /** The table is empty, and births begin with 1. */
  bearAnew(): void {
    this.#lastBirth = 0;
  }

  /** Births go on from where they were. Walks that are under way go on with what was there. */
  clear(): void {
    this.#slabs = new Slabs(this.#warm);
    this.#leaves = new Leaves();
    this.#index = new KeyIndex();
    this.#size = 0;
  }

  /** Closes gaps in the memory, if there are many: those of one slab, which does not take long. */
  tidy(): void {
    const slabs = this.#slabs;
    const slab = slabs.worst(this.#leaves.isWalked);
    if (slab === undefined) return;
    for (let unit = 0; unit < slab.used; ) {
      const item = new Item(NOWHERE, 0, slab, unit);
      const { roomUnits } = item;
      const place = this.#placeOf(item.key, addressIn(slab, unit));
      if (place !== NOWHERE) this.#leaves.set(place, slabs.copy(slab, unit, roomUnits));
      unit += roomUnits;
    }
    slabs.empty(slab);
  }

  /**
   * All items as they are now, whenever they are asked for. Must be walked to its end, or given up
   * by `return()`.
   */
  freeze(): ClosingIterator<Item> {
    const [leaves, slabs] = [this.#leaves, this.#slabs];
    const walk = leaves.beginWalk(this.#lastBirth);
    slabs.beginWalk();
    return closing(walked(walk, leaves, slabs), () => {
      leaves.endWalk(walk);
      if (!leaves.isWalked) slabs.endWalks();
    });
  }

  /** Items as they stand; not to be changed meanwhile. */
  *items(): Generator<Item> {
    for (const place of this.#leaves.places()) yield this.#itemAt(place);
  }

  /**
   * Items of a smaller birth, the youngest first: what comes to be there later is not among them,
   * so that a scan ends.
   */
  *before(birth: number): Generator<Item> {
    for (const place of this.#leaves.placesBefore(birth)) yield this.#itemAt(place);
  }

  /**
   * All items once, from one that `random` (below 2^32) chooses. By its birth: where an item stands
   * depends on what was deleted since this replica began.
   */
  *from(random: number): Generator<Item> {
    const first = 1 + (random % Math.max(1, this.#lastBirth));
    for (const place of this.#leaves.places(first)) yield this.#itemAt(place);
    for (const place of this.#leaves.places(0, first)) yield this.#itemAt(place);
  }

  #hashOf(key: Uint8Array): number {
    return hashOf(key, this.#hashSeed);
  }

  #itemAt(place: number): Item {
    const address = this.#leaves.addressAt(place);
    const birth = this.#leaves.birthAt(place);
    return new Item(place, birth, this.#slabs.slabOf(address), unitAt(address));
  }

  /** Where the key has its record at that address; nowhere if that is an old one. */
  #placeOf(key: Uint8Array, address: number): number {
    const index = this.#index;
    let place = index.first(this.#hashOf(key));
    while (place !== NOWHERE && this.#leaves.addressAt(place) !== address) place = index.next();
    return place;
  }

  /** The record at that place is not needed any more, but by walks that have it. */
  #letGo(place: number, units: number, isOpen: boolean): void {
    const address = this.#leaves.addressAt(place);
    if (isOpen) this.#slabs.free(address, units);
    else this.#slabs.hold(address, units);
  }
}

function* walked(walk: Walk, leaves: Leaves, slabs: Slabs): Generator<Item> {
  for (const [address, birth] of leaves.walked(walk)) {
    yield new Item(NOWHERE, birth, slabs.slabOf(address), unitAt(address));
  }
}
