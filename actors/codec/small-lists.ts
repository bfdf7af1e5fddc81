/**
 * A fast path for small lists of unsigned integers, booleans and nested lists. Nearly every Raft
 * message and record is such a list or starts with one. The encoding is byte for byte the same as
 * msgpackr's, without that library's setup cost per call.
 */

/** Longer or more deeply nested lists are left to msgpackr. */
const SCRATCH_BYTES = 128;
const ITEMS_MAX = 15;
const DEPTH_MAX = 3;

export class SmallLists {
  readonly #scratch = new Uint8Array(SCRATCH_BYTES);
  /** The index of the next byte to write or read. */
  #at = 0;

  /**
   * Encodes into a new buffer, leaving the first `free` bytes for the caller. Returns undefined if
   * `value` is not a small list.
   */
  encode(value: unknown, free: number): Uint8Array | undefined {
    this.#at = 0;
    if (!Array.isArray(value) || !this.#writeList(value, 1) || this.#at > SCRATCH_BYTES)
      return undefined;
    const bytes = new Uint8Array(free + this.#at);
    for (let from = 0; from < this.#at; from++) bytes[free + from] = this.#scratch[from] as number;
    return bytes;
  }

  #writeList(list: readonly unknown[], depth: number): boolean {
    if (list.length > ITEMS_MAX || depth > DEPTH_MAX) return false;
    this.#scratch[this.#at++] = 0x90 | list.length;
    for (let at = 0; at < list.length; at++) {
      const item = list[at];
      if (typeof item === 'boolean') this.#scratch[this.#at++] = item ? 0xc3 : 0xc2;
      else if (typeof item === 'number' && (item & 0x7f) === item) this.#scratch[this.#at++] = item;
      else if (typeof item === 'number' && item >>> 0 === item) this.#writeNumber(item);
      else if (!Array.isArray(item) || !this.#writeList(item, depth + 1)) return false;
    }
    return true;
  }

  #writeNumber(value: number): void {
    const bytes = value < 0x100 ? 1 : value < 0x10000 ? 2 : 4;
    this.#scratch[this.#at++] = bytes === 1 ? 0xcc : bytes === 2 ? 0xcd : 0xce;
    for (let shift = 8 * (bytes - 1); shift >= 0; shift -= 8) {
      this.#scratch[this.#at++] = value >>> shift;
    }
  }

  /** Returns undefined unless the range from `start` to `end` is exactly one small list. */
  decode(bytes: Uint8Array, start: number, end: number): unknown[] | undefined {
    this.#at = start;
    const list = this.#readList(bytes, 1);
    return this.#at === end ? list : undefined;
  }

  #readList(bytes: Uint8Array, depth: number): unknown[] | undefined {
    const head = bytes[this.#at++] as number;
    if ((head & 0xf0) !== 0x90 || depth > DEPTH_MAX) return undefined;
    const list = new Array<unknown>(head & 0x0f);
    for (let at = 0; at < list.length; at++) {
      const item = this.#readItem(bytes, depth);
      if (item === undefined) return undefined;
      list[at] = item;
    }
    return list;
  }

  /**
   * This method needs no bounds check. After a read past the end, the position differs from `end`,
   * so `decode` discards the result.
   */
  #readItem(bytes: Uint8Array, depth: number): unknown {
    const kind = bytes[this.#at++] as number;
    if (kind < 0x80) return kind;
    switch (kind) {
      case 0xc2:
        return false;
      case 0xc3:
        return true;
      case 0xcc:
        return bytes[this.#at++];
      case 0xcd:
        return this.#readNumber(bytes, 2);
      case 0xce:
        return this.#readNumber(bytes, 4);
      default:
        this.#at--;
        return this.#readList(bytes, depth + 1);
    }
  }

  #readNumber(bytes: Uint8Array, length: number): number {
    let value = 0;
    for (let left = length; left > 0; left--) value = (value << 8) | (bytes[this.#at++] as number);
    return value >>> 0;
  }
}
