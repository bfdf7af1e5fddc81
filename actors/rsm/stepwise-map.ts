/**
 * A map of strings that grows in small steps. V8 moves all entries of a `Map` when it is full, and
 * half a second for a million of them would cost a leader its office. Here many maps hold a part
 * each, and one after the other is split in two (linear hashing).
 */

/** What an entry takes of the heap, with a value of some fields, beside its key's characters. */
const ENTRY_HEAP_BYTES = 400;

/** Entries in a part, on average, before the next one is split: that takes about a millisecond. */
const PART_SIZE = 4096;

export class StepwiseMap<V> {
  readonly #partSize: number;
  #parts: Map<string, V>[] = [new Map()];
  /** The lowest bits of a hash that number all parts, and maybe some that are not there yet. */
  #mask = 0;
  #size = 0;
  #keyBytes = 0;
  /** The key that was asked for last, which is often the next one too, and its part. */
  #lastKey: string | undefined;
  #lastPart: Map<string, V> | undefined;

  constructor(partSize = PART_SIZE) {
    this.#partSize = partSize;
  }

  get size(): number {
    return this.#size;
  }

  /** What the entries take of the heap, about. */
  get heapBytes(): number {
    return this.#keyBytes + ENTRY_HEAP_BYTES * this.#size;
  }

  /** For the simulator. */
  get partSizes(): readonly number[] {
    return this.#parts.map(({ size }) => size);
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
    // A small map costs what a `Map` does.
    if (this.#parts.length === 1) return this.#parts[0] as Map<string, V>;
    if (key === this.#lastKey) return this.#lastPart as Map<string, V>;
    const part = this.#parts[this.#numberOf(key)] as Map<string, V>;
    this.#lastKey = key;
    this.#lastPart = part;
    return part;
  }

  /** What belongs to a part that is not there yet is in the one that will be split for it. */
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

/** FNV-1a; its lowest bits are mixed with the others, for they number the parts. */
function hashOf(key: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at++) {
    hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  }
  hash = Math.imul(hash ^ (hash >>> 15), 0x85ebca6b);
  return hash ^ (hash >>> 13);
}
