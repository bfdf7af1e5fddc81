/**
 * Writes the blocks of a file on the thread pool, so that no turn waits for its disk. What was
 * given meanwhile is written in one go, and is durable before more is begun: dirty pages that pile
 * up are written all at once one day, and every other sync of that disk waits for them.
 */
import { close, constants, openSync, writev } from 'node:fs';
import { WRITE_THROUGH } from '../system.js';
import type { BlockDisk } from './snapshot-files.js';

interface Piece {
  readonly offset: number;
  readonly bytes: Uint8Array;
  /** The memory that it is in, of which a part may have been written. */
  readonly memory: ArrayBufferLike;
}

export class WriteBehind implements BlockDisk {
  readonly #fd: number;
  readonly #queue: Piece[] = [];
  /** Memory of blocks that have been written. */
  readonly #free: ArrayBufferLike[] = [];
  #isWriting = false;
  #isClosed = false;
  #failure: Error | undefined;
  #then: (() => void) | undefined;

  /** A file that is there. */
  constructor(path: string) {
    this.#fd = openSync(path, constants.O_WRONLY | WRITE_THROUGH);
  }

  write(offset: number, bytes: Uint8Array): Uint8Array {
    this.#check();
    this.#queue.push({ offset, bytes, memory: bytes.buffer });
    if (!this.#isWriting) this.#next();
    return new Uint8Array(this.#free.pop() ?? new ArrayBuffer(bytes.buffer.byteLength));
  }

  whenWritten(then: () => void): boolean {
    this.#check();
    if (this.#isWriting) this.#then = then;
    return this.#isWriting;
  }

  close(): void {
    this.#isClosed = true;
    this.#queue.length = 0;
    this.#then = undefined;
    if (!this.#isWriting) close(this.#fd, () => {});
  }

  /** After a write that failed nobody knows what the disk holds. */
  #check(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  #next(): void {
    const pieces = this.#takeRow();
    this.#isWriting = pieces.length > 0;
    if (this.#isWriting) {
      this.#write(pieces);
      return;
    }
    if (this.#isClosed) close(this.#fd, () => {});
    const then = this.#then;
    this.#then = undefined;
    then?.();
  }

  /** What waits and stands in a row in the file. */
  #takeRow(): Piece[] {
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
    writev(this.#fd, parts, offset, (error, count) => {
      if (error !== null) {
        this.#failure = error;
        this.#queue.length = 0;
      } else this.#written(pieces, offset + count);
      this.#next();
    });
  }

  /** The file has everything before `end`; what is left of a piece is written next. */
  #written(pieces: readonly Piece[], end: number): void {
    const left: Piece[] = [];
    for (const { offset, bytes, memory } of pieces) {
      const done = end - offset;
      if (done >= bytes.byteLength) this.#free.push(memory);
      else if (done <= 0) left.push({ offset, bytes, memory });
      else left.push({ offset: end, bytes: bytes.subarray(done), memory });
    }
    if (!this.#isClosed) this.#queue.unshift(...left);
  }
}
