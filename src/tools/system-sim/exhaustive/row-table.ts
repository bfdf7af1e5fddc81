/**
 * A map from rows of integers to integers. It stores each row whole, so two states never collide,
 * and it uses typed arrays, so millions of states cost the garbage collector nothing.
 */

const FIRST_SLOTS = 1024;
const LOAD = 0.75;

export class RowTable {
  size = 0;
  readonly #width: number;
  /** The rows in the order of their insertion, each followed by its value. */
  #cells: Int32Array;
  /** An open-addressing hash table of the rows' numbers plus one. */
  #slots = new Int32Array(FIRST_SLOTS);

  constructor(width: number) {
    this.#width = width;
    this.#cells = new Int32Array(LOAD * FIRST_SLOTS * (width + 1));
  }

  get bytes(): number {
    return this.#cells.byteLength + this.#slots.byteLength;
  }

  get(row: Int32Array): number | undefined {
    const entry = this.#slots[this.#slotOf(row, 0)] as number;
    return entry === 0 ? undefined : this.valueAt(entry - 1);
  }

  /** Returns false, and changes nothing, if the table has the row. */
  add(row: Int32Array, value: number): boolean {
    const slot = this.#slotOf(row, 0);
    if (this.#slots[slot] !== 0) return false;
    const start = this.size * (this.#width + 1);
    this.#cells.set(row, start);
    this.#cells[start + this.#width] = value;
    this.#slots[slot] = ++this.size;
    if (this.size >= LOAD * this.#slots.length) this.#grow();
    return true;
  }

  /** Copies the row with this number to `row`. */
  read(index: number, row: Int32Array): void {
    const start = index * (this.#width + 1);
    for (let at = 0; at < this.#width; at++) row[at] = this.#cells[start + at] as number;
  }

  valueAt(index: number): number {
    return this.#cells[index * (this.#width + 1) + this.#width] as number;
  }

  /** Returns the slot of the row that starts at `from`, or the free slot where it belongs. */
  #slotOf(source: Int32Array, from: number): number {
    const width = this.#width;
    const slots = this.#slots;
    const cells = this.#cells;
    let hash = 0;
    for (let at = 0; at < width; at++) {
      hash = Math.imul(hash ^ (source[from + at] as number), 0x9e3779b1);
      hash ^= hash >>> 15;
    }
    for (let slot = hash & (slots.length - 1); ; slot = (slot + 1) & (slots.length - 1)) {
      const entry = slots[slot] as number;
      if (entry === 0) return slot;
      const start = (entry - 1) * (width + 1);
      let at = 0;
      while (at < width && cells[start + at] === source[from + at]) at++;
      if (at === width) return slot;
    }
  }

  #grow(): void {
    const old = this.#cells;
    this.#cells = new Int32Array(2 * old.length);
    this.#cells.set(old);
    this.#slots = new Int32Array(2 * this.#slots.length);
    for (let index = 0; index < this.size; index++) {
      this.#slots[this.#slotOf(this.#cells, index * (this.#width + 1))] = index + 1;
    }
  }
}
