/**
 * One growable buffer with an allocator, in which `packed-rows.ts` keeps rows. An address is the
 * index of a _cell_ of eight bytes. The address 0 means "none".
 *
 * One thread writes. If the buffer is shared, other threads read it under a sequence lock: the
 * version is odd during a write, and a reader repeats a read during which the version has changed.
 * A reader therefore holds nothing that the writer could wait for, and its thread may be killed.
 *
 * A block follows a cell with its own size and the size of the block before it. A free block has a
 * negative size, is merged with its free neighbors, and is in the list of its size class.
 */
import { assert } from '../../../../machines/assert.js';

/** The cells at the start of the buffer. The first one has the version of the sequence lock. */
const HEAD = { capacity: 1, top: 2, used: 3, seed: 4, root: 5, lists: 6 } as const;
/** Each power of two has eight size classes. */
const SIZE_CLASSES = 232;
const FIRST_BLOCK = HEAD.lists + SIZE_CLASSES + 1;
/** The two links of a free block's list. */
const NEXT = 0;
const PREVIOUS = 1;
/** Sizes are in cells, and include the cell before the block. They must fit into 31 bits. */
const BLOCK_CELLS = { least: 3, most: 2 ** 30 };
const FIRST_BYTES = 4096;
/** A larger private buffer reserves address space, so that it grows without a copy. */
const RESERVATION = { fromBytes: 1024 * 1024, factor: 1024 };
/** A reader spins this often before it sleeps, and gives up on a write after this many sleeps. */
const WRITE_WAIT = { spins: 1000, sleeps: 2000, sleepMs: 1 };
const DEAD_WRITER = "cannot read the stored rows, because this server's replica died in a write";

export class Arena {
  /** Views of the whole buffer. Each allocation and each `read` may replace them. */
  cells!: Float64Array;
  words!: Int32Array;
  bytes!: Uint8Array;
  #buffer: ArrayBuffer | SharedArrayBuffer;
  /** The version at the start of the last read. */
  #version = 0;
  /** The version of a write for which a reader has waited in vain. */
  #tornVersion = 0;

  /**
   * Creates an empty arena. `seed` changes the hashes of keys, and nothing that a user can observe.
   * With `sharedBytes`, other threads can read the arena, and it can grow up to that size.
   */
  static create(seed = 0, sharedBytes?: number): Arena {
    const arena = new Arena(
      sharedBytes === undefined
        ? new ArrayBuffer(FIRST_BYTES)
        : new SharedArrayBuffer(FIRST_BYTES, { maxByteLength: sharedBytes }),
    );
    arena.cells[HEAD.capacity] = arena.cells.length;
    arena.cells[HEAD.top] = FIRST_BLOCK;
    arena.cells[HEAD.seed] = seed;
    return arena;
  }

  /** Opens the `buffer` of another thread's arena, only for reading. */
  constructor(buffer: ArrayBuffer | SharedArrayBuffer) {
    this.#buffer = buffer;
    this.#createViews();
  }

  get buffer(): ArrayBufferLike {
    return this.#buffer;
  }

  get seed(): number {
    return this.cells[HEAD.seed] as number;
  }

  /** The size of the allocated blocks. The buffer never shrinks, but reuses its free blocks. */
  get usedBytes(): number {
    return 8 * (this.cells[HEAD.used] as number);
  }

  /** The address of the block from which a reader finds all others. */
  get root(): number {
    return this.cells[HEAD.root] as number;
  }

  set root(address: number) {
    this.cells[HEAD.root] = address;
  }

  /** Call this before each change of a block that readers can reach. */
  beginWrite(): void {
    assert((Atomics.add(this.words, 0, 1) & 1) === 0, 'the writes of an arena do not overlap');
  }

  endWrite(): void {
    Atomics.add(this.words, 0, 1);
  }

  /**
   * Returns the result of a run of `inspect` that no write has overlapped. The other runs may see
   * any bytes, so `inspect` must have no effects, and must end and not throw whatever it reads.
   */
  read<T>(inspect: () => T): T {
    for (;;) {
      const version = this.#awaitEvenVersion();
      if (version === undefined) throw new Error(DEAD_WRITER);
      this.#version = version;
      if (this.cells[HEAD.capacity] !== this.cells.length) this.#createViews();
      const result = inspect();
      if (this.isUnchanged) return result;
    }
  }

  /** Whether no write has begun since the last `read` began. */
  get isUnchanged(): boolean {
    // Unlike a load, this keeps the processor from moving earlier reads after it.
    return Atomics.add(this.words, 0, 0) === this.#version;
  }

  /** Whether the writer has died during a write, so that each `read` throws. This may block. */
  get isTorn(): boolean {
    return this.#awaitEvenVersion() === undefined;
  }

  /** Returns the address of a block of at least this many cells, with arbitrary content. */
  allocate(cellCount: number): number {
    const size = Math.max(BLOCK_CELLS.least, cellCount + 1);
    assert(size <= BLOCK_CELLS.most, 'the size of a block fits into its header');
    const block = this.#takeFree(size) || this.#takeTop(size);
    (this.cells[HEAD.used] as number) += this.#sizeOf(block);
    return block;
  }

  free(address: number): void {
    let block = address;
    let size = this.#sizeOf(block);
    assert(size > 0, 'a block is freed once');
    (this.cells[HEAD.used] as number) -= size;
    const nextSize = -this.#sizeOf(block + size);
    if (nextSize > 0 && size + nextSize <= BLOCK_CELLS.most) {
      this.#unlink(block + size);
      size += nextSize;
    }
    const previous = block - (this.words[2 * block - 1] as number);
    const previousSize = -this.#sizeOf(previous);
    if (previousSize > 0 && size + previousSize <= BLOCK_CELLS.most) {
      this.#unlink(previous);
      block = previous;
      size += previousSize;
    }
    this.#addFree(block, size);
  }

  /** The number of cells that the owner of an allocated block may use. */
  capacityOf(block: number): number {
    return this.#sizeOf(block) - 1;
  }

  /** Returns undefined if one write does not end. */
  #awaitEvenVersion(): number | undefined {
    const { spins, sleeps, sleepMs } = WRITE_WAIT;
    let version = Atomics.load(this.words, 0);
    for (let tries = 0; (version & 1) === 1; tries++) {
      if (tries >= spins + sleeps) this.#tornVersion = version;
      if (version === this.#tornVersion) return undefined;
      if (tries >= spins) Atomics.wait(this.words, 0, version, sleepMs);
      const earlier = version;
      version = Atomics.load(this.words, 0);
      if (version !== earlier) tries = 0;
    }
    return version;
  }

  /** Views with a fixed length are much faster than those that follow the buffer's. */
  #createViews(): void {
    const { byteLength } = this.#buffer;
    this.cells = new Float64Array(this.#buffer, 0, byteLength / 8);
    this.words = new Int32Array(this.#buffer, 0, byteLength / 4);
    this.bytes = new Uint8Array(this.#buffer, 0, byteLength);
  }

  /** Negative for a free block, and 0 at the top. */
  #sizeOf(block: number): number {
    return this.words[2 * block - 2] as number;
  }

  #setSize(block: number, signedSize: number): void {
    const size = Math.abs(signedSize);
    this.words[2 * block - 2] = signedSize;
    this.words[2 * (block + size) - 1] = size;
  }

  /** Returns 0 if no list starts with a block that is large enough. */
  #takeFree(size: number): number {
    for (let list = listOf(size); list < HEAD.lists + SIZE_CLASSES; list++) {
      const block = this.cells[list] as number;
      const rest = block === 0 ? -1 : -this.#sizeOf(block) - size;
      if (rest < 0) continue;
      this.#unlink(block);
      this.#setSize(block, rest < BLOCK_CELLS.least ? size + rest : size);
      if (rest >= BLOCK_CELLS.least) this.#addFree(block + size, rest);
      return block;
    }
    return 0;
  }

  #takeTop(size: number): number {
    const block = this.cells[HEAD.top] as number;
    if (block + size > this.cells.length) this.#grow(8 * (block + size));
    this.cells[HEAD.top] = block + size;
    this.#setSize(block, size);
    return block;
  }

  /** The operating system provides a page only once it is used. */
  #grow(neededBytes: number): void {
    const buffer = this.#buffer;
    let size = buffer.byteLength;
    while (size < neededBytes) size *= 2;
    if ('grow' in buffer) buffer.grow(size);
    else if (size <= buffer.maxByteLength) buffer.resize(size);
    else {
      const { fromBytes, factor } = RESERVATION;
      const options = size < fromBytes ? {} : { maxByteLength: size * factor };
      this.#buffer = new ArrayBuffer(size, options);
      new Uint8Array(this.#buffer).set(this.bytes);
    }
    this.#createViews();
    this.cells[HEAD.capacity] = this.cells.length;
  }

  #addFree(block: number, size: number): void {
    const { cells } = this;
    const list = listOf(size);
    const next = cells[list] as number;
    this.#setSize(block, -size);
    cells[block + NEXT] = next;
    cells[block + PREVIOUS] = 0;
    if (next !== 0) cells[next + PREVIOUS] = block;
    cells[list] = block;
  }

  #unlink(block: number): void {
    const { cells } = this;
    const next = cells[block + NEXT] as number;
    const previous = cells[block + PREVIOUS] as number;
    cells[previous === 0 ? listOf(-this.#sizeOf(block)) : previous + NEXT] = next;
    if (next !== 0) cells[next + PREVIOUS] = previous;
  }
}

/** The cell with the first free block of this size's class. */
function listOf(size: number): number {
  const shift = Math.max(0, 28 - Math.clz32(size));
  return HEAD.lists + 8 * shift + (size >> shift);
}
