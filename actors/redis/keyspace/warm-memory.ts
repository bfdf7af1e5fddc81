/**
 * Memory for one long value that is about to be written. What is new is given by the system a page
 * at a time, when it is first touched: for 32 MiB at once that takes as long as an election may. So
 * it is touched bit by bit before, while the value still comes.
 */
const PAGE_BYTES = 4096;

export class WarmMemory {
  #bytes: Uint8Array | undefined;
  #touchedBytes = 0;

  /** From now on, or further, up to so many of its bytes. */
  prepare(neededBytes: number, untilBytes: number): void {
    // Whoever takes it looks at it as words, too.
    const sizeBytes = Math.ceil(neededBytes / PAGE_BYTES) * PAGE_BYTES;
    if (this.#bytes?.length !== sizeBytes) {
      this.#bytes = new Uint8Array(sizeBytes);
      this.#touchedBytes = 0;
    }
    const bytes = this.#bytes;
    for (; this.#touchedBytes < untilBytes; this.#touchedBytes += PAGE_BYTES) {
      bytes[this.#touchedBytes] = 0;
    }
  }

  /** Undefined: there is none of about that size. It is not cleared. */
  take(sizeBytes: number): Uint8Array | undefined {
    const bytes = this.#bytes;
    const spareBytes = (bytes?.length ?? 0) - sizeBytes;
    if (bytes === undefined || spareBytes < 0 || spareBytes > sizeBytes / 8) return undefined;
    this.#bytes = undefined;
    return bytes;
  }

  /** Nobody has needed it. */
  drop(): void {
    this.#bytes = undefined;
  }
}
