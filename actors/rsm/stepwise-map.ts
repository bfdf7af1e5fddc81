/**
 * A string-keyed map that grows incrementally. V8 rehashes a whole `Map` when it is full, which
 * takes about 0.5 s for a million entries and would trigger an election. This map spreads its
 * entries over many small maps and splits one at a time (linear hashing).
 */
import { limit } from '../../machines/limits.js';

/**
 * The heap overhead of an entry with a small object as its value, excluding the key's characters.
 */
const ENTRY_HEAP_BYTES = 400;

/** The mean number of entries per part that triggers a split. A split takes about 1 ms. */
const PART_SIZE = limit('table.partSize', 4096, [1, 4]);

export class StepwiseMap<V> {
  readonly #partSize: number;
  #parts: Map<string, V>[] = [new Map()];
  /** The hash bits that select a part. They may select a part that does not exist yet. */
  #mask = 0;
  #size = 0;
  #keyBytes = 0;
  /** Caches the part of the last key, because the same key is often used again. */
  #lastKey: string | undefined;
  #lastPart: Map<string, V> | undefined;

  constructor(partSize = PART_SIZE()) {
    this.#partSize = partSize;
  }

  get size(): number {
    return this.#size;
  }

  /** The approximate heap size of the entries. */
  get heapBytes(): number {
    return this.#keyBytes + ENTRY_HEAP_BYTES * this.#size;
  }

  get(key: string): V | undefined {
    return this.#partOf(key).get(key);
  }

  set(key: string, value: V): void {
    const part = this.#partOf(key);
    const before = part.size;
    part.set(key, value);
    if (part.size === before) return;
    this.#size++;
    this.#keyBytes += key.length;
    if (this.#size > this.#partSize * this.#parts.length) this.#split();
  }

  delete(key: string): boolean {
    const isDeleted = this.#partOf(key).delete(key);
    if (isDeleted) {
      this.#size--;
      this.#keyBytes -= key.length;
    }
    return isDeleted;
  }

  clear(): void {
    this.#parts = [new Map()];
    this.#mask = 0;
    this.#size = 0;
    this.#keyBytes = 0;
    this.#lastKey = undefined;
    this.#lastPart = undefined;
  }

  #partOf(key: string): Map<string, V> {
    // Skip hashing while there is only one part.
    if (this.#parts.length === 1) return this.#parts[0] as Map<string, V>;
    if (key === this.#lastKey) return this.#lastPart as Map<string, V>;
    const part = this.#parts[this.#numberOf(key)] as Map<string, V>;
    this.#lastKey = key;
    this.#lastPart = part;
    return part;
  }

  /**
   * Returns the number of the key's part. If that part does not exist yet, returns the part that it
   * will be split from.
   */
  #numberOf(key: string): number {
    const number = hashOf(key) & this.#mask;
    return number < this.#parts.length ? number : number & (this.#mask >>> 1);
  }

  #split(): void {
    const added = this.#parts.length;
    if (added > this.#mask) this.#mask = 2 * this.#mask + 1;
    const from = added & (this.#mask >>> 1);
    const [staying, going] = [new Map<string, V>(), new Map<string, V>()];
    for (const [key, value] of this.#parts[from] as Map<string, V>) {
      const isGoing = (hashOf(key) & this.#mask) === added;
      (isGoing ? going : staying).set(key, value);
    }
    this.#parts[from] = staying;
    this.#parts.push(going);
    this.#lastKey = undefined;
  }
}

/** FNV-1a with a final mix, because only the lowest bits select the part. */
function hashOf(key: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) {
    hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  }
  hash = Math.imul(hash ^ (hash >>> 15), 0x85ebca6b);
  return hash ^ (hash >>> 13);
}
