/**
 * Orders keys by expiry time, as a binary heap in typed arrays. When an item's expiry changes or
 * the item moves, its old entry stays in the heap. Such stale entries are skipped, and are purged
 * once they outnumber the valid ones.
 */

import { limit } from '../../../../../machines/limits.js';
import { type Item, NEVER } from './item.js';
import type { ItemTable } from './item-table.js';

/** Stale entries are purged when they outnumber the valid ones by more than this. */
const STALE_MIN = limit('redis.staleExpiries', 1024, [0, 4]);
const ENTRIES_FIRST = 16;

export class ExpiryQueue {
  readonly #table: Pick<ItemTable, 'at'>;
  /** Ordered by time and then by creation number, so all replicas delete keys in the same order. */
  #times = new Float64Array(0);
  #creationNumbers = new Float64Array(0);
  #places = new Uint32Array(0);
  #length = 0;
  /** The number of items that have an expiry time. */
  #size = 0;

  constructor(table: Pick<ItemTable, 'at'>) {
    this.#table = table;
  }

  get size(): number {
    return this.#size;
  }

  /** Records that the item's expiry time has changed from `beforeMs`, which may be `NEVER`. */
  changed(item: Item, beforeMs: number): void {
    const { expiresMs } = item;
    if (expiresMs === beforeMs) return;
    if (beforeMs === NEVER) this.#size++;
    if (expiresMs === NEVER) this.#size--;
    else this.#push(expiresMs, item.creationNumber, item.place);
    this.#clearStale();
  }

  /** Records that the item has moved to another place. */
  moved({ expiresMs, creationNumber, place }: Item): void {
    if (expiresMs === NEVER) return;
    this.#push(expiresMs, creationNumber, place);
    this.#clearStale();
  }

  /** Records that the item is about to be deleted. */
  removed({ isTimed }: Item): void {
    if (isTimed) this.#size--;
  }

  /** Returns the item that expires first. */
  next(): Item | undefined {
    while (this.#length > 0) {
      const item = this.#itemOf(0);
      if (item !== undefined) return item;
      this.#pop();
    }
    return undefined;
  }

  /** Counts the items whose expiry time is before `nowMs`. */
  countBefore(nowMs: number): number {
    const creationNumbers = new Set<number>();
    const ahead = [0];
    for (let at = ahead.pop(); at !== undefined; at = ahead.pop()) {
      if (at >= this.#length || (this.#times[at] as number) >= nowMs) continue;
      if (this.#itemOf(at) !== undefined) creationNumbers.add(this.#creationNumbers[at] as number);
      ahead.push(2 * at + 1, 2 * at + 2);
    }
    return creationNumbers.size;
  }

  /** Returns the item of a heap entry, or undefined if the entry is stale. */
  #itemOf(at: number): Item | undefined {
    const item = this.#table.at(this.#places[at] as number, this.#creationNumbers[at] as number);
    return item?.expiresMs === this.#times[at] ? item : undefined;
  }

  #push(time: number, creationNumber: number, place: number): void {
    if (this.#length === this.#times.length) this.#grow();
    let at = this.#length++;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (!this.#isBefore(time, creationNumber, parent)) break;
      this.#move(parent, at);
      at = parent;
    }
    this.#put(at, time, creationNumber, place);
  }

  /** Removes the root of the heap. */
  #pop(): void {
    this.#length--;
    const last = this.#length;
    if (last > 0) this.#sink(0, last);
  }

  /** Takes the entry at position `from` and sifts it down the heap, starting at position `top`. */
  #sink(top: number, from: number): void {
    const time = this.#times[from] as number;
    const creationNumber = this.#creationNumbers[from] as number;
    const place = this.#places[from] as number;
    let at = top;
    for (let below = 2 * at + 1; below < this.#length; below = 2 * at + 1) {
      const other = below + 1;
      const isOther = other < this.#length && this.#isEntryBefore(other, below);
      const least = isOther ? other : below;
      if (this.#isBefore(time, creationNumber, least)) break;
      this.#move(least, at);
      at = least;
    }
    this.#put(at, time, creationNumber, place);
  }

  /** If there are too many stale entries, removes them and rebuilds the heap. */
  #clearStale(): void {
    if (this.#length <= 2 * this.#size + STALE_MIN()) return;
    let kept = 0;
    for (let at = 0; at < this.#length; at++) {
      if (this.#itemOf(at) !== undefined) this.#move(at, kept++);
    }
    this.#length = kept;
    for (let at = (kept >> 1) - 1; at >= 0; at--) this.#sink(at, at);
  }

  #isBefore(time: number, creationNumber: number, other: number): boolean {
    const otherTime = this.#times[other] as number;
    return (
      time < otherTime ||
      (time === otherTime && creationNumber < (this.#creationNumbers[other] as number))
    );
  }

  #isEntryBefore(at: number, other: number): boolean {
    return this.#isBefore(this.#times[at] as number, this.#creationNumbers[at] as number, other);
  }

  #move(from: number, to: number): void {
    this.#put(
      to,
      this.#times[from] as number,
      this.#creationNumbers[from] as number,
      this.#places[from] as number,
    );
  }

  #put(at: number, time: number, creationNumber: number, place: number): void {
    this.#times[at] = time;
    this.#creationNumbers[at] = creationNumber;
    this.#places[at] = place;
  }

  #grow(): void {
    const entries = Math.max(ENTRIES_FIRST, 2 * this.#length);
    const [times, creationNumbers, places] = [this.#times, this.#creationNumbers, this.#places];
    this.#times = new Float64Array(entries);
    this.#creationNumbers = new Float64Array(entries);
    this.#places = new Uint32Array(entries);
    this.#times.set(times);
    this.#creationNumbers.set(creationNumbers);
    this.#places.set(places);
  }
}
