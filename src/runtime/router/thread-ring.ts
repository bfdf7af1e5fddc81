/**
 * A ring buffer in shared memory that carries frames from one thread to another. It has one writer
 * and one reader. The writer publishes a group of whole frames with a single atomic store, so the
 * reader never sees part of a frame, even if the writer is killed while it copies.
 */

/**
 * The capacity is a power of two, so that positions may wrap around at 2^32. It is small because
 * `postMessage` transfers a large buffer faster than two threads copy it.
 */
const CAPACITY_WORDS = 4 * 1024;
const MASK = CAPACITY_WORDS - 1;
export const RING_BYTES = 4 * CAPACITY_WORDS;

/** The number of words that have been written. Only the writer changes it. */
const WRITTEN = 0;
/** The number of words that have been read. Only the reader changes it. */
const READ = 1;
/** The number of buffers that the reader has received from the writer's port instead. */
const POSTS_RECEIVED = 2;
/** 1 while a wake-up message is on its way to the reader. */
const WAKING = 3;
const HEADER_WORDS = 4;

/** Small reads share one allocation, like Node.js's `Buffer` pool. */
const POOL_WORDS = 2 * 1024;
const POOLED_WORDS_MAX = POOL_WORDS / 4;

export class FrameRing {
  readonly buffer: SharedArrayBuffer;
  readonly #shared: Int32Array;
  #pool = new Int32Array(0);
  #poolBuffer = this.#pool.buffer;
  #poolUsed = 0;

  /** Creates an empty ring, or opens the ring in `buffer`. */
  constructor(buffer = new SharedArrayBuffer(4 * HEADER_WORDS + RING_BYTES)) {
    this.buffer = buffer;
    this.#shared = new Int32Array(buffer);
  }

  get isEmpty(): boolean {
    return Atomics.load(this.#shared, WRITTEN) === this.#shared[READ];
  }

  /** Appends the first `count` words. Returns false, and appends nothing, if they do not fit. */
  write(words: Int32Array, count: number): boolean {
    const shared = this.#shared;
    const start = shared[WRITTEN] as number;
    if (((start - Atomics.load(shared, READ)) | 0) + count > CAPACITY_WORDS) return false;
    for (let i = 0; i < count; i++) {
      shared[HEADER_WORDS + ((start + i) & MASK)] = words[i] as number;
    }
    Atomics.store(shared, WRITTEN, (start + count) | 0);
    return true;
  }

  /** Removes all frames and returns a private copy of them, or undefined if there are none. */
  read(): Uint8Array | undefined {
    const shared = this.#shared;
    const start = shared[READ] as number;
    const count = (Atomics.load(shared, WRITTEN) - start) | 0;
    if (count === 0) return undefined;
    const isPooled = count <= POOLED_WORDS_MAX;
    const at = isPooled ? this.#reserve(count) : 0;
    const copy = isPooled ? this.#pool : new Int32Array(count);
    for (let i = 0; i < count; i++) {
      copy[at + i] = shared[HEADER_WORDS + ((start + i) & MASK)] as number;
    }
    Atomics.store(shared, READ, (start + count) | 0);
    return new Uint8Array(isPooled ? this.#poolBuffer : copy.buffer, 4 * at, 4 * count);
  }

  /** The number of buffers, modulo 2^32, that the reader has received from the writer's port. */
  get postsReceived(): number {
    return Atomics.load(this.#shared, POSTS_RECEIVED);
  }

  set postsReceived(count: number) {
    Atomics.store(this.#shared, POSTS_RECEIVED, count);
  }

  /** Returns true if the writer must send a wake-up message, and false if one is on its way. */
  beginWakeUp(): boolean {
    return Atomics.exchange(this.#shared, WAKING, 1) === 0;
  }

  /** The reader calls this when the wake-up message arrives, before it reads the ring. */
  endWakeUp(): void {
    Atomics.store(this.#shared, WAKING, 0);
  }

  #reserve(count: number): number {
    if (this.#poolUsed + count > this.#pool.length) {
      this.#pool = new Int32Array(POOL_WORDS);
      this.#poolBuffer = this.#pool.buffer;
      this.#poolUsed = 0;
    }
    this.#poolUsed += count;
    return this.#poolUsed - count;
  }
}
