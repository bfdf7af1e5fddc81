/**
 * A hash set of the configurations that a search has visited. A configuration consists of the
 * position in the history, the set of in-flight operations already linearized, and the state. If
 * the search failed from a configuration once, it will fail from there again, regardless of the
 * path to it (Lowe, "Testing for linearizability", §5).
 */
const INITIAL_ROWS = 64;

export class ConfigurationTable {
  /** The number of 32-bit words per row: position, state, and the slot bitmask. */
  readonly #width: number;
  #rows: Int32Array;
  #count = 0;
  /**
   * An open-addressing hash index. Each slot holds a row number plus one, or 0 if it is empty. The
   * size is a power of two, and the index is at most half full.
   */
  #index: Int32Array;

  constructor(maskWords: number) {
    this.#width = maskWords + 2;
    this.#rows = new Int32Array(INITIAL_ROWS * this.#width);
    this.#index = new Int32Array(2 * INITIAL_ROWS);
  }

  get size(): number {
    return this.#count;
  }

  /** Adds a configuration. Returns false if it was already present. */
  add(position: number, state: number, mask: Int32Array): boolean {
    const size = this.#index.length - 1;
    let at = hashOf(position, state, mask) & size;
    for (;;) {
      const row = this.#index[at] as number;
      if (row === 0) break;
      if (this.#isRow(row - 1, position, state, mask)) return false;
      at = (at + 1) & size;
    }
    const start = this.#count * this.#width;
    if (start === this.#rows.length) this.#growRows();
    this.#rows[start] = position;
    this.#rows[start + 1] = state;
    this.#rows.set(mask, start + 2);
    this.#index[at] = ++this.#count;
    if (2 * this.#count > this.#index.length) this.#growIndex();
    return true;
  }

  #isRow(row: number, position: number, state: number, mask: Int32Array): boolean {
    const rows = this.#rows;
    const start = row * this.#width;
    if (rows[start] !== position || rows[start + 1] !== state) return false;
    for (let word = 0; word < mask.length; word++) {
      if (rows[start + 2 + word] !== mask[word]) return false;
    }
    return true;
  }

  #growRows(): void {
    const grown = new Int32Array(2 * this.#rows.length);
    grown.set(this.#rows);
    this.#rows = grown;
  }

  #growIndex(): void {
    const index = new Int32Array(2 * this.#index.length);
    for (let row = 0; row < this.#count; row++) {
      const start = row * this.#width;
      const mask = this.#rows.subarray(start + 2, start + this.#width);
      const [position, state] = [this.#rows[start] as number, this.#rows[start + 1] as number];
      let at = hashOf(position, state, mask) & (index.length - 1);
      while (index[at] !== 0) at = (at + 1) & (index.length - 1);
      index[at] = row + 1;
    }
    this.#index = index;
  }
}

function hashOf(position: number, state: number, mask: Int32Array): number {
  let hash = Math.imul(position, 0x9e3779b1) ^ Math.imul(state, 0x85ebca6b);
  for (let word = 0; word < mask.length; word++) {
    hash = Math.imul(hash ^ (hash >>> 15), 0x2c1b3c6d) ^ (mask[word] as number);
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x21f0aaad);
  return (hash ^ (hash >>> 15)) >>> 0;
}
