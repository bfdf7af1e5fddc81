/**
 * A hash table for in-flight requests, keyed by number. A `Map` is a poor fit when entries come and
 * go constantly. V8 keeps rehashing it into new tables, and each old table keeps the next one
 * alive. Once one table reaches the old generation, all later ones are promoted too and survive
 * until a full garbage collection. Replacing the `Map` cut the Redis server's p99 read latency from
 * 7 ms to 3 ms.
 */

const BITS_MIN = 4;
const FREE = -1;

/** Keys must be non-negative integers. */
export class NumberTable<V> {
  /** Open addressing with linear probing. */
  #numbers: number[] = new Array(2 ** BITS_MIN).fill(FREE);
  #values: (V | undefined)[] = new Array(2 ** BITS_MIN).fill(undefined);
  #bits = BITS_MIN;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  has(number: number): boolean {
    return this.#numbers[this.#slotOf(number)] === number;
  }

  get(number: number): V | undefined {
    return this.#values[this.#slotOf(number)];
  }

  set(number: number, value: V): void {
    let slot = this.#slotOf(number);
    if (this.#numbers[slot] === FREE) {
      if (2 * (this.#size + 1) > this.#numbers.length) {
        this.#grow();
        slot = this.#slotOf(number);
      }
      this.#numbers[slot] = number;
      this.#size++;
    }
    this.#values[slot] = value;
  }

  delete(number: number): boolean {
    const numbers = this.#numbers;
    const values = this.#values;
    const mask = numbers.length - 1;
    let hole = this.#slotOf(number);
    if (numbers[hole] === FREE) return false;
    // Shift back any following entries that would otherwise become unreachable.
    for (let at = (hole + 1) & mask; numbers[at] !== FREE; at = (at + 1) & mask) {
      const home = this.#homeSlot(numbers[at] as number);
      if (((at - home) & mask) < ((at - hole) & mask)) continue;
      numbers[hole] = numbers[at] as number;
      values[hole] = values[at];
      hole = at;
    }
    numbers[hole] = FREE;
    values[hole] = undefined;
    this.#size--;
    return true;
  }

  clear(): void {
    this.#numbers.fill(FREE);
    this.#values.fill(undefined);
    this.#size = 0;
  }

  /** Returns a copy of the entries, sorted by key. */
  entries(): (readonly [number: number, value: V])[] {
    const numbers = this.#numbers.filter((number) => number !== FREE).sort((a, b) => a - b);
    return numbers.map((number) => [number, this.get(number) as V] as const);
  }

  /** Returns the values, sorted by key. */
  values(): V[] {
    return this.entries().map(([, value]) => value);
  }

  /**
   * The hash function. It scatters consecutive keys, because they would otherwise form a long run
   * of full slots, which every deletion would scan.
   */
  #homeSlot(number: number): number {
    return Math.imul(number, 0x9e3779b1) >>> (32 - this.#bits);
  }

  /** The slot that holds the key, or the free slot where it would be inserted. */
  #slotOf(number: number): number {
    const numbers = this.#numbers;
    const mask = numbers.length - 1;
    let slot = this.#homeSlot(number);
    while (numbers[slot] !== number && numbers[slot] !== FREE) slot = (slot + 1) & mask;
    return slot;
  }

  #grow(): void {
    const numbers = this.#numbers;
    const values = this.#values;
    this.#bits++;
    this.#numbers = new Array(2 * numbers.length).fill(FREE);
    this.#values = new Array(2 * numbers.length).fill(undefined);
    for (const [at, number] of numbers.entries()) {
      if (number === FREE) continue;
      const slot = this.#slotOf(number);
      this.#numbers[slot] = number;
      this.#values[slot] = values[at];
    }
  }
}
