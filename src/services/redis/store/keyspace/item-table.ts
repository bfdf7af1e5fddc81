/**
 * The keys and values of a keyspace. Records are stored in slabs (`item.ts`, `slabs.ts`), and are
 * indexed by key hash (`key-index.ts`) and by creation order (`item-leaves.ts`). Each new key gets
 * the next creation number, which is the same on every replica and in every snapshot. A `SCAN`
 * cursor is a creation number.
 *
 * Items are updated in place, unless a snapshot still needs the old record. No operation copies or
 * rehashes the whole table, so latency stays low at any size.
 */
import { type ClosingIterator, closing } from '../../../../../actors/rsm/closing.js';
import { Item, type ItemState, NEVER, unitsOf } from './item.js';
import { Leaves, type Walk } from './item-leaves.js';
import { type HashSeed, hashOf } from './key-hash.js';
import { KeyIndex, NOWHERE } from './key-index.js';
import { addressIn, NOTHING, Slabs, unitAt } from './slabs.js';
import type { WarmMemory } from './warm-memory.js';

export interface ItemTableOptions {
  /** See `key-hash.ts`. */
  readonly hashSeed?: HashSeed | undefined;
  readonly warm?: WarmMemory | undefined;
  /** Called when an item moves to another place. */
  readonly moved?: (item: Item) => void;
}

/** A growing large value gets this fraction of extra capacity, so appends are amortized. */
const SPARE_SHARE = 1 / 2;

export class ItemTable {
  readonly #hashSeed: HashSeed;
  readonly #moved: (item: Item) => void;
  readonly #warm: WarmMemory | undefined;
  #slabs: Slabs;
  #leaves = new Leaves();
  #index = new KeyIndex();
  #size = 0;
  #lastCreationNumber = 0;

  constructor({ hashSeed = [0, 0], moved = () => {}, warm }: ItemTableOptions = {}) {
    this.#warm = warm;
    this.#slabs = new Slabs(warm);
    this.#hashSeed = hashSeed;
    this.#moved = moved;
  }

  get size(): number {
    return this.#size;
  }

  get lastCreationNumber(): number {
    return this.#lastCreationNumber;
  }

  /** The total size of all slabs, including gaps and unused space. */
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

  /** Returns the item at a place, if it still has this creation number. */
  at(place: number, creationNumber: number): Item | undefined {
    const isThere = this.#leaves.addressAt(place) !== NOTHING;
    return isThere && this.#leaves.creationNumberAt(place) === creationNumber
      ? this.#itemAt(place)
      : undefined;
  }

  /** Adds an item for a key that does not exist. The caller must then write its value. */
  add(key: Uint8Array, state: ItemState, creationNumber = this.#lastCreationNumber + 1): Item {
    const address = this.#slabs.allocate(unitsOf(key.length, state));
    const place = this.#leaves.add(address, creationNumber);
    const item = new Item(place, creationNumber, this.#slabs.slabOf(address), unitAt(address));
    item.write(key.length, state);
    item.setKey(key);
    this.#index.add(this.#hashOf(key), place);
    this.#size++;
    this.#lastCreationNumber = Math.max(this.#lastCreationNumber, creationNumber);
    return item;
  }

  /** Updates an item and keeps the first `kept` bytes of its value. The caller writes the rest. */
  change(item: Item, state: ItemState, kept: number): void {
    const { place, keyLength, roomUnits } = item;
    const units = unitsOf(keyLength, state);
    const isOpen = this.#leaves.isOpen(place);
    const isRoomy =
      units <= roomUnits && (item.isLarge ? 2 * units >= roomUnits : units === roomUnits);
    if (isOpen && isRoomy && item.isTimed === (state.expiresMs !== NEVER)) {
      item.write(keyLength, state);
      return;
    }
    const [key, value] = [item.key, item.value.subarray(0, kept)];
    const isGrowing = kept > 0 && units > roomUnits;
    const address = this.#slabs.allocate(units, isGrowing ? Math.ceil(SPARE_SHARE * units) : 0);
    item.point(this.#slabs.slabOf(address), unitAt(address));
    item.write(keyLength, state);
    item.setKey(key);
    item.setValue(value);
    this.#letGo(place, roomUnits, isOpen);
    this.#leaves.set(place, address);
  }

  /** Deletes an item. Other items may move, so the caller must look them up again. */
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

  /** Ensures that future creation numbers are higher than this one. */
  skipCreationNumbersTo(creationNumber: number): void {
    this.#lastCreationNumber = Math.max(this.#lastCreationNumber, creationNumber);
  }

  /**
   * Removes all items. Creation numbers are not reset, and running walks still see the old items.
   */
  clear(): void {
    this.#slabs = new Slabs(this.#warm);
    this.#leaves = new Leaves();
    this.#index = new KeyIndex();
    this.#size = 0;
  }

  /**
   * Compacts one slab if there are many gaps. The limit of one slab bounds the duration of a call.
   */
  compact(): void {
    const slabs = this.#slabs;
    const slab = slabs.worst(this.#leaves.isWalked);
    if (slab === undefined) return;
    for (let unit = 0; unit < slab.used;) {
      const item = new Item(NOWHERE, 0, slab, unit);
      const { roomUnits } = item;
      const place = this.#placeOf(item.key, addressIn(slab, unit));
      if (place !== NOWHERE) this.#leaves.set(place, slabs.copy(slab, unit, roomUnits));
      unit += roomUnits;
    }
    slabs.drop(slab);
  }

  /**
   * Returns a point-in-time iterator over all items. The caller must exhaust it or call `return()`.
   */
  freeze(): ClosingIterator<Item> {
    const [leaves, slabs] = [this.#leaves, this.#slabs];
    const walk = leaves.beginWalk(this.#lastCreationNumber);
    slabs.beginWalk();
    return closing(walked(walk, leaves, slabs), () => {
      leaves.endWalk(walk);
      if (!leaves.isWalked) slabs.endWalks();
    });
  }

  /** Yields all items, oldest first. The table must not change during the iteration. */
  *items(): Generator<Item> {
    for (const place of this.#leaves.places()) yield this.#itemAt(place);
  }

  /**
   * Yields the items with a lower creation number, newest first. New keys are never included, so a
   * scan always terminates.
   */
  *before(creationNumber: number): Generator<Item> {
    for (const place of this.#leaves.placesBefore(creationNumber)) yield this.#itemAt(place);
  }

  /**
   * Yields every item once, starting at one selected by `random`, an unsigned 32-bit integer. The
   * selection uses creation numbers, because places differ between replicas.
   */
  *from(random: number): Generator<Item> {
    const first = 1 + (random % Math.max(1, this.#lastCreationNumber));
    for (const place of this.#leaves.places(first)) yield this.#itemAt(place);
    for (const place of this.#leaves.places(0, first)) yield this.#itemAt(place);
  }

  #hashOf(key: Uint8Array): number {
    return hashOf(key, this.#hashSeed);
  }

  #itemAt(place: number): Item {
    const address = this.#leaves.addressAt(place);
    const creationNumber = this.#leaves.creationNumberAt(place);
    return new Item(place, creationNumber, this.#slabs.slabOf(address), unitAt(address));
  }

  /** Returns the place that points to this address, or `NOWHERE` if the record is obsolete. */
  #placeOf(key: Uint8Array, address: number): number {
    const index = this.#index;
    let place = index.first(this.#hashOf(key));
    while (place !== NOWHERE && this.#leaves.addressAt(place) !== address) place = index.next();
    return place;
  }

  /** Releases the record at a place. If a walk still needs it, freeing is deferred. */
  #letGo(place: number, units: number, isOpen: boolean): void {
    const address = this.#leaves.addressAt(place);
    if (isOpen) this.#slabs.free(address, units);
    else this.#slabs.hold(address, units);
  }
}

function* walked(walk: Walk, leaves: Leaves, slabs: Slabs): Generator<Item> {
  for (const [address, creationNumber] of leaves.walked(walk)) {
    yield new Item(NOWHERE, creationNumber, slabs.slabOf(address), unitAt(address));
  }
}
