/**
 * The keys and values of a shard in key order, as a list of small sorted leaves. The small values
 * of a leaf share one buffer, because a buffer costs about 200 bytes. The table is copy-on-write,
 * so a snapshot can be written in chunks while writes continue.
 *
 * A key with 115 bytes of data takes 250 to 280 bytes, because V8 stores revisions, and versions
 * after a restore, as separate numbers.
 */
import { limit } from '../../machines/limits.js';
import { type ClosingIterator, closing } from '../rsm/closing.js';
import type { Deadline } from './deadline-queue.js';
import { floorIndex } from './key-order.js';

export interface Item {
  /** The value is `length` bytes of this buffer, from `start`. Only the table changes the three. */
  buffer: Uint8Array;
  start: number;
  length: number;
  /** The number of writes to the key since it was created, plus the version floor. */
  version: number;
  /** The shard's revision at the last write to the key, or 0; see `KeyStore.revisionOf`. */
  revision: number;
  deadline: Deadline | undefined;
}

export type KeyedItem = readonly [key: string, item: Item];

interface Leaf {
  keys: string[];
  items: Item[];
  /** A snapshot may be reading `keys` and `items`, so they must be copied before a change. */
  isShared: boolean;
  /** Holds the small values. New ones are added at `usedBytes`, and gaps are never reused. */
  buffer: Uint8Array;
  usedBytes: number;
  /** The total size of the small values. */
  liveBytes: number;
}

/** A leaf with more keys is split in half. */
const LEAF_KEYS_MAX = limit('kv.leafKeys', 128, [1, 4]);
/** A larger value has its own buffer. */
const SMALL_BYTES_MAX = limit('kv.smallValueBytes', 512, [1, 16]);
/** The size of a leaf's new buffer, relative to its values. */
const LEAF_GROWTH = 1.4;
/** The overhead of an item in a snapshot, and the approximate heap sizes of items and buffers. */
const ITEM_BYTES = 16;
const ITEM_HEAP_BYTES = 120;
const BUFFER_HEAP_BYTES = 200;
const EMPTY = new Uint8Array();

/** A view of the value, which is valid until the key's next write. */
export function contentOf({ buffer, start, length }: Item): Uint8Array {
  return buffer.subarray(start, start + length);
}

export class ItemTable {
  readonly #smallBytesMax = SMALL_BYTES_MAX();
  #leaves: Leaf[] = [leafOf([], [])];
  /** For each leaf but the first, the smallest key that belongs in it. */
  #bounds: string[] = [];
  #snapshotCount = 0;
  /** The result of the last search, because a command usually uses its key several times. */
  #foundKey: string | undefined;
  #leafIndex = 0;
  #keyIndex = 0;
  #foundItem: Item | undefined;
  /** The number of keys, and their approximate memory. */
  use = { keys: 0, heapBytes: 0, bufferBytes: 0 };

  get(key: string): Item | undefined {
    this.#find(key);
    return this.#foundItem;
  }

  /** Whether a snapshot is in progress, so that items and values must not change in place. */
  isFrozen(): boolean {
    return this.#snapshotCount > 0;
  }

  /** Returns the key's item for the caller to change. A new item is empty, and has version 0. */
  edit(key: string): Item {
    const found = this.get(key);
    if (found !== undefined && !this.isFrozen()) return found;
    const leaf = unshared(this.#find(key));
    const item = copyOf(found);
    this.#foundItem = item;
    if (found !== undefined) leaf.items[this.#keyIndex] = item;
    else {
      leaf.keys.splice(this.#keyIndex, 0, key);
      leaf.items.splice(this.#keyIndex, 0, item);
      this.#countKey(key, 1);
      if (leaf.keys.length > LEAF_KEYS_MAX()) this.#split(leaf);
    }
    return item;
  }

  /** Copies the value. Returns the item, like `edit`. */
  put(key: string, value: Uint8Array): Item {
    const item = this.edit(key);
    const leaf = this.#find(key);
    const { length } = value;
    // Reuse the space: allocating costs about 25 times as much as copying a few hundred bytes.
    if (!this.isFrozen() && this.#fits(item, length)) this.#setLength(leaf, item, length);
    else this.#allocate(leaf, item, length, length);
    item.buffer.set(value, item.start);
    return item;
  }

  /** Leaves the existing bytes unchanged, so views of the previous value stay valid. */
  append(key: string, value: Uint8Array): Item {
    const item = this.edit(key);
    const leaf = this.#find(key);
    const before = contentOf(item);
    const length = before.length + value.length;
    if (this.#isLarge(item) && length <= item.buffer.length) this.#setLength(leaf, item, length);
    else {
      this.#allocate(leaf, item, length, Math.max(length, Math.ceil(1.5 * before.length)));
      item.buffer.set(before, item.start);
    }
    item.buffer.set(value, item.start + before.length);
    return item;
  }

  /** Empties an existing key. Returns its value, which the table never changes again. */
  take(key: string): Uint8Array {
    const item = this.edit(key);
    // A view of a small value would keep the whole buffer of its leaf.
    const value = this.#isLarge(item) ? contentOf(item) : contentOf(item).slice();
    this.#allocate(this.#find(key), item, 0, 0);
    return value;
  }

  /** The key must exist. */
  delete(key: string): void {
    const leaf = unshared(this.#find(key));
    this.#countValue(leaf, this.#foundItem as Item, -1);
    this.#countKey(key, -1);
    leaf.keys.splice(this.#keyIndex, 1);
    leaf.items.splice(this.#keyIndex, 1);
    this.#foundKey = undefined;
    if (leaf.keys.length === 0 && this.#leaves.length > 1) {
      this.#leaves.splice(this.#leafIndex, 1);
      this.#bounds.splice(Math.max(0, this.#leafIndex - 1), 1);
    } else this.#reserve(leaf, 0);
  }

  /** Removes all keys. Snapshots in progress continue over the old ones. */
  clear(): void {
    this.#leaves = [leafOf([], [])];
    this.#bounds = [];
    this.#foundKey = undefined;
    this.use = { keys: 0, heapBytes: 0, bufferBytes: 0 };
  }

  /** Visits the keys from `first` on, until `visit` returns false. It must not change the table. */
  scan(first: string, visit: (key: string, item: Item) => boolean): void {
    this.#find(first);
    let at = this.#keyIndex;
    for (let index = this.#leafIndex; index < this.#leaves.length; index++, at = 0) {
      const { keys, items } = this.#leaves[index] as Leaf;
      for (; at < keys.length; at++) if (!visit(keys[at] as string, items[at] as Item)) return;
    }
  }

  /** Iterates over the items as they are now. The caller must exhaust it or call `return()`. */
  freeze(): ClosingIterator<KeyedItem> {
    for (const leaf of this.#leaves) leaf.isShared = true;
    this.#snapshotCount++;
    const stack = this.#leaves.map(({ keys, items }) => ({ keys, items })).reverse();
    return closing(drain(stack), () => this.#snapshotCount--);
  }

  /** Returns the key's leaf, and records the position at which the key is or would be. */
  #find(key: string): Leaf {
    if (key === this.#foundKey) return this.#leaves[this.#leafIndex] as Leaf;
    this.#leafIndex = floorIndex(this.#bounds, key) + 1;
    const leaf = this.#leaves[this.#leafIndex] as Leaf;
    const at = floorIndex(leaf.keys, key);
    const exists = at >= 0 && leaf.keys[at] === key;
    this.#foundKey = key;
    this.#keyIndex = exists ? at : at + 1;
    this.#foundItem = exists ? leaf.items[at] : undefined;
    return leaf;
  }

  #split({ keys, items }: Leaf): void {
    const half = keys.length >> 1;
    const low = leafOf(keys.slice(0, half), items.slice(0, half));
    const high = leafOf(keys.slice(half), items.slice(half));
    for (const leaf of [low, high]) {
      for (const item of leaf.items) if (!this.#isLarge(item)) leaf.liveBytes += item.length;
      this.#compact(leaf, leaf.liveBytes);
    }
    this.#leaves.splice(this.#leafIndex, 1, low, high);
    this.#bounds.splice(this.#leafIndex, 0, keys[half] as string);
    this.#foundKey = undefined;
  }

  #isLarge({ length }: Item): boolean {
    return length > this.#smallBytesMax;
  }

  #fits(item: Item, length: number): boolean {
    if (!this.#isLarge(item)) return length === item.length;
    const capacity = item.buffer.length;
    return length > this.#smallBytesMax && length <= capacity && capacity <= 2 * length;
  }

  /** Gives the item new space. `capacity` applies if that is a buffer of its own. */
  #allocate(leaf: Leaf, item: Item, length: number, capacity: number): void {
    const isLarge = length > this.#smallBytesMax;
    this.#setLength(leaf, item, 0);
    this.#reserve(leaf, isLarge ? 0 : length);
    item.buffer = isLarge ? new Uint8Array(capacity) : leaf.buffer;
    item.start = isLarge ? 0 : leaf.usedBytes;
    if (!isLarge) leaf.usedBytes += length;
    this.#setLength(leaf, item, length);
  }

  /** Compacts the leaf if it has no space for `length` more bytes, or is mostly unused. */
  #reserve(leaf: Leaf, length: number): void {
    const neededBytes = leaf.liveBytes + length;
    const capacity = leaf.buffer.length;
    if (leaf.usedBytes + length <= capacity && capacity <= 2 * neededBytes) return;
    this.#compact(leaf, Math.ceil(LEAF_GROWTH * neededBytes));
  }

  /** Moves the small values to a new buffer. A snapshot reads the same bytes there. */
  #compact(leaf: Leaf, capacity: number): void {
    leaf.buffer = new Uint8Array(capacity);
    leaf.usedBytes = 0;
    for (const item of leaf.items) {
      if (this.#isLarge(item)) continue;
      leaf.buffer.set(contentOf(item), leaf.usedBytes);
      item.buffer = leaf.buffer;
      item.start = leaf.usedBytes;
      leaf.usedBytes += item.length;
    }
  }

  #setLength(leaf: Leaf, item: Item, length: number): void {
    this.#countValue(leaf, item, -1);
    item.length = length;
    this.#countValue(leaf, item, 1);
  }

  #countValue(leaf: Leaf, item: Item, sign: 1 | -1): void {
    if (item.length === 0) return;
    this.use.bufferBytes += sign * item.length;
    if (this.#isLarge(item)) this.use.heapBytes += sign * BUFFER_HEAP_BYTES;
    else leaf.liveBytes += sign * item.length;
  }

  #countKey({ length }: string, sign: 1 | -1): void {
    this.use.keys += sign;
    this.use.heapBytes += sign * (ITEM_HEAP_BYTES + length);
    this.use.bufferBytes += sign * (ITEM_BYTES + length);
  }
}

function copyOf(item: Partial<Item> = {}): Item {
  const { buffer = EMPTY, start = 0, length = 0, version = 0, revision = 0, deadline } = item;
  return { buffer, start, length, version, revision, deadline };
}

function leafOf(keys: string[], items: Item[]): Leaf {
  return { keys, items, isShared: false, buffer: EMPTY, usedBytes: 0, liveBytes: 0 };
}

function unshared(leaf: Leaf): Leaf {
  if (!leaf.isShared) return leaf;
  return Object.assign(leaf, { keys: [...leaf.keys], items: [...leaf.items], isShared: false });
}

/** Drops each leaf once it is visited, so that its replaced values can be freed. */
function* drain(stack: Pick<Leaf, 'keys' | 'items'>[]): Generator<KeyedItem> {
  for (let leaf = stack.pop(); leaf !== undefined; leaf = stack.pop()) {
    const { keys, items } = leaf;
    for (let at = 0; at < keys.length; at++) yield [keys[at] as string, items[at] as Item];
  }
}
