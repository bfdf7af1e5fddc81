/**
 * A map with point-in-time iteration, used to snapshot a large state in chunks while writes
 * continue. It is copy-on-write: `freeze` copies nothing, and a write saves the old entry only if
 * an iterator still needs it.
 *
 * Entries are iterated in insertion order. That order is the same on every replica, including one
 * that restored a snapshot. No operation rehashes or copies the whole table, so no call is slow.
 */

import { limit } from '../../machines/limits.js';
import { type ClosingIterator, closing } from './closing.js';
import { StepwiseMap } from './stepwise-map.js';

interface Walk<V> {
  /** The iterator has yet to visit the slots from `next` up to, but excluding, `end`. */
  next: number;
  readonly end: number;
  /** The original entries of the unvisited slots that have changed since the freeze. */
  readonly kept: Map<number, Entry<V>>;
}

type Entry<V> = readonly [key: string, value: V];

/** The entries of `BLOCK_SLOTS` consecutive slots. A deleted entry leaves a hole. */
interface Block<V> {
  /** The slot of its first entry. */
  readonly first: number;
  entries: (Entry<V> | undefined)[];
  /** The number of entries, excluding holes. */
  count: number;
}

const BLOCK_SLOTS = limit('table.blockSlots', 1024, [1, 8]);
/** A block is compacted when it has this many slots for each remaining entry. */
const SLOTS_PER_ENTRY_MAX = 4;

export class FrozenTable<V> {
  readonly #blockSlots: number;
  readonly #slots = new StepwiseMap<number>();
  /** The blocks by number, in ascending order. */
  #blocks = new Map<number, Block<V>>();
  /** The block that receives new entries. */
  #last: Block<V> = { first: 0, entries: [], count: 0 };
  /** The active iterators over the current blocks. */
  #walks: Walk<V>[] = [];

  constructor(blockSlots = BLOCK_SLOTS()) {
    this.#blockSlots = blockSlots;
    this.#blocks.set(0, this.#last);
  }

  get size(): number {
    return this.#slots.size;
  }

  /** The approximate heap size of the keys and their entries. */
  get heapBytes(): number {
    return this.#slots.heapBytes;
  }

  get(key: string): V | undefined {
    const slot = this.#slots.get(key);
    return slot === undefined ? undefined : this.#entryAt(slot)?.[1];
  }

  set(key: string, value: V): void {
    const slot = this.#slots.get(key);
    if (slot === undefined) {
      this.#slots.set(key, this.#add([key, value]));
    } else {
      this.#keep(slot);
      const { entries, first } = this.#blockOf(slot);
      entries[slot - first] = [key, value];
    }
  }

  delete(key: string): boolean {
    const slot = this.#slots.get(key);
    if (slot === undefined) return false;
    this.#keep(slot);
    this.#slots.delete(key);
    const block = this.#blockOf(slot);
    block.entries[slot - block.first] = undefined;
    block.count--;
    this.#closeHoles(block);
    return true;
  }

  /** Removes all entries. Active iterators continue over the old ones. */
  clear(): void {
    this.#slots.clear();
    this.#last = { first: 0, entries: [], count: 0 };
    this.#blocks = new Map([[0, this.#last]]);
    this.#walks = [];
  }

  /**
   * Returns an iterator over the entries as they are now, unaffected by later writes. The caller
   * must exhaust it or call `return()`.
   */
  freeze(): ClosingIterator<Entry<V>> {
    const end = this.#last.first + this.#last.entries.length;
    const walk: Walk<V> = { next: 0, end, kept: new Map() };
    this.#walks.push(walk);
    return closing(this.#walked(walk, this.#blocks), () => {
      this.#walks = this.#walks.filter((it) => it !== walk);
    });
  }

  *#walked(walk: Walk<V>, blocks: ReadonlyMap<number, Block<V>>): Generator<Entry<V>> {
    for (const block of blocks.values()) {
      const { first, entries } = block;
      const end = Math.min(walk.end, first + entries.length);
      for (let slot = first; slot < end; slot++) {
        walk.next = slot + 1;
        const entry = walk.kept.get(slot) ?? entries[slot - first];
        walk.kept.delete(slot);
        if (entry !== undefined) yield entry;
      }
      walk.next = first + this.#blockSlots;
      if (blocks === this.#blocks) this.#closeHoles(block);
      if (walk.next >= walk.end) break;
    }
  }

  #blockOf(slot: number): Block<V> {
    return this.#blocks.get(Math.floor(slot / this.#blockSlots)) as Block<V>;
  }

  #entryAt(slot: number): Entry<V> | undefined {
    const { entries, first } = this.#blockOf(slot);
    return entries[slot - first];
  }

  /** Appends an entry and returns its slot. */
  #add(entry: Entry<V>): number {
    if (this.#last.entries.length === this.#blockSlots) {
      this.#last = { first: this.#last.first + this.#blockSlots, entries: [], count: 0 };
      this.#blocks.set(this.#last.first / this.#blockSlots, this.#last);
    }
    const { first, entries } = this.#last;
    this.#last.count++;
    return first + entries.push(entry) - 1;
  }

  #keep(slot: number): void {
    for (const { next, end, kept } of this.#walks) {
      const isNeeded = slot >= next && slot < end && !kept.has(slot);
      if (isNeeded) kept.set(slot, this.#entryAt(slot) as Entry<V>);
    }
  }

  /** Compacts a sparse block, unless an iterator still depends on its slot positions. */
  #closeHoles(block: Block<V>): void {
    const { first, entries, count } = block;
    if (count * SLOTS_PER_ENTRY_MAX > entries.length) return;
    const isOver = ({ next, end }: Walk<V>) => next >= first + this.#blockSlots || end <= first;
    if (!this.#walks.every(isOver)) return;
    block.entries = entries.filter((entry) => entry !== undefined);
    for (const [at, entry] of block.entries.entries()) {
      this.#slots.set((entry as Entry<V>)[0], first + at);
    }
    if (count === 0 && block !== this.#last) this.#blocks.delete(first / this.#blockSlots);
  }
}
