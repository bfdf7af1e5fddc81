/**
 * A map that can be walked as it was at one moment while it goes on changing: how a snapshot of a
 * large state is written a piece at a time. What a walk still needs is kept aside when it changes,
 * so freezing costs nothing, and what changes meanwhile costs one entry each.
 *
 * Entries are walked in the order in which their keys came to be there. That is the same on every
 * replica, and in a table that was filled from a walk.
 *
 * However large it is, no call takes long: nothing in it is moved as a whole.
 */
import { type ClosingIterator, closing } from './closing.js';
import { StepwiseMap } from './stepwise-map.js';

interface Walk<V> {
  /** Slots from here to `end` are still needed as they were. */
  next: number;
  readonly end: number;
  /** What changed in those slots meanwhile, as it was. */
  readonly kept: Map<number, Entry<V>>;
}

type Entry<V> = readonly [key: string, value: V];

/** The entries of `BLOCK_SLOTS` slots; a deleted one leaves a hole. */
interface Block<V> {
  /** The slot of its first entry. */
  readonly first: number;
  entries: (Entry<V> | undefined)[];
  /** How many entries are there. */
  count: number;
}

const BLOCK_SLOTS = 1024;
/** A block closes its holes when there are so many times more slots than entries. */
const SLOTS_PER_ENTRY_MAX = 4;

export class FrozenTable<V> {
  readonly #blockSlots: number;
  readonly #slots = new StepwiseMap<number>();
  /** By the number of the block, in that order. */
  #blocks = new Map<number, Block<V>>();
  /** The one that new entries go to. */
  #last: Block<V> = { first: 0, entries: [], count: 0 };
  /** Those that are under way on these entries. */
  #walks: Walk<V>[] = [];

  constructor(blockSlots = BLOCK_SLOTS) {
    this.#blockSlots = blockSlots;
    this.#blocks.set(0, this.#last);
  }

  get size(): number {
    return this.#slots.size;
  }

  /** What the keys take of the heap, about. */
  get heapBytes(): number {
    return this.#slots.heapBytes;
  }

  /** How full each block is; for the simulator. */
  get fill(): readonly (readonly [count: number, slots: number])[] {
    return [...this.#blocks.values()].map(({ count, entries }) => [count, entries.length]);
  }

  /** Entries that are kept aside for walks; for the simulator. */
  get keptCount(): number {
    return this.#walks.reduce((sum, { kept }) => sum + kept.size, 0);
  }

  get(key: string): V | undefined {
    const slot = this.#slots.get(key);
    return slot === undefined ? undefined : this.#entryAt(slot)?.[1];
  }

  /** Whether the value may be changed where it is; otherwise it must be replaced by another. */
  isOpen(key: string): boolean {
    const slot = this.#slots.get(key);
    if (slot === undefined) return false;
    // Also one that was kept aside may share something with what stands here now.
    return this.#walks.every(({ next, end }) => slot < next || slot >= end);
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

  /** Walks that are under way go on with what was there. */
  clear(): void {
    this.#slots.clear();
    this.#last = { first: 0, entries: [], count: 0 };
    this.#blocks = new Map([[0, this.#last]]);
    this.#walks = [];
  }

  /**
   * All entries as they are now, whenever they are asked for. Must be walked to its end, or given
   * up by `return()`.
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

  /** Returns its slot. */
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

  /** If there are many, and no walk still needs to know what stood where. */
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
