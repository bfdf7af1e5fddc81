/**
 * Pre-faults the memory for one large value. The operating system maps new memory on first access,
 * and doing so for 32 MiB at once can take as long as an election timeout. The pages are therefore
 * touched gradually while the value is being uploaded.
 */
const PAGE_BYTES = 4096;

export class WarmMemory {
  #bytes: Uint8Array | undefined;
  #touchedBytes = 0;

  /** Allocates a buffer of `neededBytes` if necessary, and touches its pages up to `untilBytes`. */
  prepare(neededBytes: number, untilBytes: number): void {
    // Round up to whole pages, which also allows the buffer to be viewed as 32-bit words.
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

  /** Hands over the buffer, or returns undefined if its size does not match closely. */
  take(sizeBytes: number): Uint8Array | undefined {
    const bytes = this.#bytes;
    const spareBytes = (bytes?.length ?? 0) - sizeBytes;
    if (bytes === undefined || spareBytes < 0 || spareBytes > sizeBytes / 8) return undefined;
    this.#bytes = undefined;
    return bytes;
  }

  /** Releases an unused buffer. */
  drop(): void {
    this.#bytes = undefined;
  }
}
