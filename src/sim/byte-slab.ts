/**
 * Copies of payloads and records, many in one buffer: the engine allocates and collects a buffer of
 * more than 64 bytes outside its heap, which costs more than all else that a message needs. A
 * smaller one moves there too, as soon as somebody takes a view of it.
 */
import { payloadBytes, payloadCopy } from '../router/payload.js';

/** Small, because one copy that is kept keeps the whole of it. */
const SLAB_BYTES = 16 * 1024;
/** What is larger gets a buffer of its own. */
const COPY_BYTES_MAX = 2 * 1024;

export class ByteSlab {
  #buffer = new ArrayBuffer(SLAB_BYTES);
  #bytes = new Uint8Array(this.#buffer);
  #used = 0;

  /** The payload in one piece of its own, as `payloadCopy` makes it. */
  copy(payload: Uint8Array | readonly Uint8Array[]): Uint8Array {
    const length = payloadBytes(payload);
    if (length > COPY_BYTES_MAX) return payloadCopy(payload);
    if (this.#used + length > SLAB_BYTES) {
      this.#buffer = new ArrayBuffer(SLAB_BYTES);
      this.#bytes = new Uint8Array(this.#buffer);
      this.#used = 0;
    }
    const start = this.#used;
    if (payload instanceof Uint8Array) this.#put(payload);
    else for (const part of payload) this.#put(part);
    return new Uint8Array(this.#buffer, start, length);
  }

  #put(part: Uint8Array): void {
    this.#bytes.set(part, this.#used);
    this.#used += part.length;
  }
}
