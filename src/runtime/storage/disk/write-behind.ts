/**
 * Writes the blocks of a file in the background, so that the actor's turns do not wait for the
 * disk. Queued blocks are written together, and each write is durable before the next one starts.
 * Otherwise dirty pages would pile up and be flushed all at once, delaying every other sync on the
 * disk.
 */
import { constants, openSync } from 'node:fs';
import { WRITE_THROUGH } from '../../platform/system.js';
import { closeAfterUse } from '../files/atomic-file.js';
import { ioThreads } from '../files/io-threads.js';
import type { BlockDisk } from '../log/snapshot-files.js';

interface Piece {
  readonly offset: number;
  readonly bytes: Uint8Array;
  /** The block's whole buffer. After a short write, `bytes` is only the unwritten part of it. */
  readonly memory: ArrayBufferLike;
}

export class WriteBehind implements BlockDisk {
  readonly #fd: number;
  readonly #queue: Piece[] = [];
  /** The buffers of written blocks, for reuse. They are shared, so the worker needs no copy. */
  readonly #free: ArrayBufferLike[] = [];
  #isWriting = false;
  #isClosed = false;
  #failure: Error | undefined;
  #then: (() => void) | undefined;

  /** The file must exist. */
  constructor(path: string) {
    this.#fd = openSync(path, constants.O_WRONLY | WRITE_THROUGH);
  }

  write(offset: number, bytes: Uint8Array): Uint8Array {
    this.#check();
    this.#queue.push({ offset, bytes, memory: bytes.buffer });
    if (!this.#isWriting) this.#next();
    return new Uint8Array(this.#free.pop() ?? new SharedArrayBuffer(bytes.buffer.byteLength));
  }

  whenWritten(then: () => void): boolean {
    this.#check();
    if (this.#isWriting) this.#then = then;
    return this.#isWriting;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#queue.length = 0;
    this.#then = undefined;
    if (!this.#isWriting) closeAfterUse(this.#fd);
  }

  /** A failed write is permanent, because the disk's contents are then unknown. */
  #check(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  #next(): void {
    const pieces = this.#takeContiguous();
    this.#isWriting = pieces.length > 0;
    if (this.#isWriting) {
      this.#write(pieces);
      return;
    }
    if (this.#isClosed) closeAfterUse(this.#fd);
    const then = this.#then;
    this.#then = undefined;
    then?.();
  }

  /** Takes the longest run of queued blocks that are contiguous in the file. */
  #takeContiguous(): Piece[] {
    let [end, count] = [this.#queue[0]?.offset, 0];
    for (const { offset, bytes } of this.#queue) {
      if (offset !== end) break;
      end = offset + bytes.byteLength;
      count++;
    }
    return this.#queue.splice(0, count);
  }

  #write(pieces: readonly Piece[]): void {
    const { offset } = pieces[0] as Piece;
    const parts = pieces.map(({ bytes }) => bytes);
    ioThreads.bulk(['writev', this.#fd, parts, offset], (error, count) => {
      if (error !== null) {
        this.#failure = error;
        this.#queue.length = 0;
      } else this.#written(pieces, offset + (count as number));
      this.#next();
    });
  }

  /** Handles a write that ended at `end`, and requeues whatever it did not write. */
  #written(pieces: readonly Piece[], end: number): void {
    const left: Piece[] = [];
    for (const { offset, bytes, memory } of pieces) {
      const done = end - offset;
      if (done <= 0) left.push({ offset, bytes, memory });
      else if (done < bytes.byteLength)
        left.push({ offset: end, bytes: bytes.subarray(done), memory });
      else if (memory instanceof SharedArrayBuffer) this.#free.push(memory);
    }
    if (!this.#isClosed) this.#queue.unshift(...left);
  }
}
