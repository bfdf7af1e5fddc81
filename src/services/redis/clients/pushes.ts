/**
 * Buffers the push messages for one client and writes them together. Otherwise a pipeline of 1,000
 * `PUBLISH` commands would cost 1,000 socket writes per subscriber.
 */

import { limit } from '../../../../machines/limits.js';
import { concatBytes } from '../protocol/fresh-bytes.js';
import type { OutputLimit } from './output-limit.js';

/** Larger messages are written separately, because copying them costs more than a write. */
const COPIED_BYTES_MAX = limit('redis.copiedPushBytes', 16 * 1024, [1, 64]);

export class Pushes {
  readonly #write: (bytes: Uint8Array) => void;
  #pieces: Uint8Array[] = [];
  #sizeBytes = 0;
  /** The time at which the client began to exceed the soft limit. */
  #exceededAtMs: number | undefined;

  constructor(write: (bytes: Uint8Array) => void) {
    this.#write = write;
  }

  /** The number of buffered bytes. */
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** Buffers a message without copying it. Returns true if it is the first since `flush`. */
  add(bytes: Uint8Array): boolean {
    this.#sizeBytes += bytes.byteLength;
    return this.#pieces.push(bytes) === 1;
  }

  exceeds(limit: OutputLimit, unreadBytes: number, nowMs: number): boolean {
    const { hardBytes, softBytes, softSeconds } = limit;
    if (hardBytes > 0 && unreadBytes > hardBytes) return true;
    if (softBytes === 0 || unreadBytes <= softBytes) {
      this.#exceededAtMs = undefined;
      return false;
    }
    this.#exceededAtMs ??= nowMs;
    return nowMs - this.#exceededAtMs > 1000 * softSeconds;
  }

  flush(): void {
    const pieces = this.#pieces;
    if (pieces.length === 0) return;
    this.#pieces = [];
    this.#sizeBytes = 0;
    let small: Uint8Array[] = [];
    for (const piece of pieces) {
      if (piece.byteLength <= COPIED_BYTES_MAX()) small.push(piece);
      else {
        this.#writeAll(small);
        small = [];
        this.#write(piece);
      }
    }
    this.#writeAll(small);
  }

  #writeAll(pieces: readonly Uint8Array[]): void {
    const [first] = pieces;
    if (first === undefined) return;
    this.#write(pieces.length === 1 ? first : concatBytes(pieces));
  }
}
