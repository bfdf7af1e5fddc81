/**
 * The entries of a replicated log, encoded once and never decoded on the way: machines know the
 * log's metadata only, effects and messages name ranges of it. Entries come and go in packed
 * blocks: for each entry its length as four little-endian bytes, then its bytes.
 *
 * They are in memory. Where an archive can give them back, only the latest are: who lags by more
 * than that is served from the disk.
 */

/** Position of an entry, from 1. */
type Index = number;

const LENGTH_BYTES = 4;

/**
 * By default. Large, so that an entry costs no object of its own; a log that is short, or that has
 * just been compacted, begins with little: a simulated run makes thousands of them.
 */
const CHUNK_BYTES = 256 * 1024;
const CHUNK_BYTES_FIRST = 4096;
const CHUNK_GROWTH = 4;
/** Their ends fit into V8's own heap, where a list costs a tenth. */
const CHUNK_ENTRIES_FIRST = 16;

/** What the disk has of the entries: records that can be read again. */
export interface LogArchive {
  /**
   * The number of the record that is written next or, while the actor boots, of the one that it
   * was given last.
   */
  readonly position: number;
  /** Whether the disk has that record, and all before it. */
  has(position: number): boolean;
  /** The entries in those records, in their order, each block with the index of its first. */
  read(from: number, to: number): Iterable<readonly [first: Index, packed: Uint8Array]>;
}

export interface LogCacheOptions {
  /** Entries are copied into chunks that grow up to this size, or to what one append brings. */
  readonly chunkBytes?: number;
  readonly archive?: LogArchive | undefined;
  /** So much stays in memory where there is an archive, about. */
  readonly recentBytes?: number;
  /**
   * What goes from memory is written over, so that the collector of garbage need not find it first:
   * nobody may keep a view of an entry beyond the turn in which it was given.
   */
  readonly isReused?: boolean;
}

/** Chunks that wait to be written over. */
const FREE_CHUNKS_MAX = 4;

const RECENT_BYTES = 4 * 1024 * 1024;

/** A run of entries, back to back. */
interface Chunk {
  readonly first: Index;
  /** Undefined: the archive has them. */
  bytes: Uint8Array | undefined;
  /** The records of the archive that they are in; it is not asked for them when `isHeld`. */
  readonly from: number;
  to: number;
  isHeld: boolean;
  /** Where each entry ends in `bytes`; only the first `count` are meant. */
  ends: Uint32Array;
  count: number;
  usedBytes: number;
  /** Nothing is written behind its entries any more: somebody may hold views of what was there. */
  isSealed: boolean;
}

export class LogCache {
  /** In the order of the log, without gaps. */
  readonly #chunks: Chunk[] = [];
  readonly #chunkBytes: number;
  readonly #archive: LogArchive | undefined;
  readonly #recentBytes: number;
  readonly #isReused: boolean;
  /**
   * Memory that may be written over once that record is on the disk: then the turn is over in which
   * it was let go, and all that was sent in it has left.
   */
  readonly #free: { readonly bytes: Uint8Array; readonly after: number }[] = [];
  /** The chunk that was read again last. */
  #readAgain: { readonly chunk: Chunk; readonly bytes: Uint8Array } | undefined;
  #firstIndex: Index = 1;
  #lastIndex: Index = 0;

  constructor(options: LogCacheOptions = {}) {
    const { chunkBytes = CHUNK_BYTES, archive, recentBytes = RECENT_BYTES } = options;
    this.#isReused = options.isReused ?? false;
    this.#chunkBytes = chunkBytes;
    this.#archive = archive;
    this.#recentBytes = recentBytes;
  }

  /** The oldest entry that it has; `lastIndex + 1` when it has none. */
  get firstIndex(): Index {
    return this.#firstIndex;
  }

  /** The entry before `firstIndex` when empty; 0 in a new log. */
  get lastIndex(): Index {
    return this.#lastIndex;
  }

  /** What the entries take, their lengths included. */
  get sizeBytes(): number {
    let sizeBytes = 0;
    for (const chunk of this.#chunks) {
      sizeBytes += chunk.usedBytes - startOf(chunk, this.#firstIndex);
    }
    return sizeBytes;
  }

  /** Drops everything; the next entry to be appended is the one after `lastIndex`. */
  reset(lastIndex: Index): void {
    this.#chunks.length = 0;
    this.#firstIndex = lastIndex + 1;
    this.#lastIndex = lastIndex;
  }

  /** Drops the entries up to and with `index`; memory goes with whole chunks. */
  compactTo(index: Index): void {
    if (index < this.#firstIndex) return;
    if (index > this.#lastIndex) {
      throw new RangeError(`cannot compact to ${index}, beyond the last entry ${this.#lastIndex}`);
    }
    const keep = this.#chunks.findIndex(({ first, count }) => first + count > index + 1);
    this.#chunks.splice(0, keep < 0 ? this.#chunks.length : keep);
    this.#firstIndex = index + 1;
  }

  /** Copies entries in behind the last. Throws when `first` does not follow it. */
  append(first: Index, count: number, packed: Uint8Array): void {
    if (first !== this.#lastIndex + 1) {
      throw new RangeError(`entry ${first} does not follow entry ${this.#lastIndex}`);
    }
    const chunk = this.#chunkFor(first, packed.length);
    for (let at = 0; at < packed.length; ) {
      at = endOf(packed, at);
      noteEnd(chunk, chunk.usedBytes + at);
    }
    (chunk.bytes as Uint8Array).set(packed, chunk.usedBytes);
    chunk.usedBytes += packed.length;
    chunk.to = this.#archive?.position ?? 0;
    this.#lastIndex = chunk.first + chunk.count - 1;
    if (this.#lastIndex !== first + count - 1) {
      throw new RangeError(`a block of ${count} entries holds ${this.#lastIndex - first + 1}`);
    }
  }

  /** Drops all entries behind `index`, if there are any. Views that were given out stay valid. */
  cutAfter(index: Index): void {
    if (index >= this.#lastIndex) return;
    if (index + 1 < this.#firstIndex) {
      throw new RangeError(`entry ${index + 1} is compacted away, up to ${this.#firstIndex - 1}`);
    }
    while ((this.#chunks.at(-1)?.first ?? 0) > index) this.#chunks.pop();
    const last = this.#chunks.at(-1);
    if (last !== undefined) {
      last.usedBytes = startOf(last, index + 1);
      last.count = index + 1 - last.first;
      last.isSealed = true;
    }
    this.#lastIndex = index;
  }

  /** The archive lets go of the entries up to `index`: those that are still here stay in memory. */
  hold(index: Index): void {
    for (const chunk of this.#chunks) {
      if (chunk.first > index) return;
      chunk.bytes = this.#bytesOf(chunk);
      chunk.isHeld = true;
    }
  }

  /** The entries `first … last` packed, in one or more pieces; none when `last < first`. */
  slice(first: Index, last: Index): Uint8Array[] {
    const pieces: Uint8Array[] = [];
    if (last < first) return pieces;
    for (let at = this.#chunkOf(first); at < this.#chunks.length; at++) {
      const chunk = this.#chunks[at] as Chunk;
      if (chunk.first > last) break;
      const to = Math.min(last, chunk.first + chunk.count - 1);
      pieces.push(this.#bytesOf(chunk).subarray(startOf(chunk, first), startOf(chunk, to + 1)));
    }
    return pieces;
  }

  /** Calls `visit` with each entry `first … last`, in order. Views: copy what is kept. */
  forEach(first: Index, last: Index, visit: (index: Index, entry: Uint8Array) => void): void {
    let index = first;
    for (let at = this.#chunkOf(first); index <= last && at < this.#chunks.length; at++) {
      const chunk = this.#chunks[at] as Chunk;
      const to = Math.min(last, chunk.first + chunk.count - 1);
      const bytes = this.#bytesOf(chunk);
      for (; index <= to; index++) {
        const start = startOf(chunk, index) + LENGTH_BYTES;
        visit(index, bytes.subarray(start, startOf(chunk, index + 1)));
      }
    }
  }

  #chunkFor(first: Index, sizeBytes: number): Chunk {
    const last = this.#chunks.at(-1);
    const lastBytes = last?.bytes?.length ?? 0;
    const isRoomy = last !== undefined && !last.isSealed && last.usedBytes + sizeBytes <= lastBytes;
    if (isRoomy) return last;
    this.#letGo();
    const grown = CHUNK_GROWTH * lastBytes;
    const roomBytes = Math.min(this.#chunkBytes, Math.max(CHUNK_BYTES_FIRST, grown));
    const position = this.#archive?.position ?? 0;
    const chunk: Chunk = {
      first,
      bytes: this.#memory(Math.max(roomBytes, sizeBytes)),
      from: position,
      to: position,
      isHeld: this.#archive === undefined,
      ends: new Uint32Array(CHUNK_ENTRIES_FIRST),
      count: 0,
      usedBytes: 0,
      isSealed: false,
    };
    this.#chunks.push(chunk);
    return chunk;
  }

  /** What is not recent, and can be read again, goes from memory. */
  #letGo(): void {
    if (this.#archive === undefined) return;
    let recentBytes = 0;
    for (let at = this.#chunks.length - 1; at >= 0; at--) {
      const chunk = this.#chunks[at] as Chunk;
      recentBytes += chunk.usedBytes;
      if (recentBytes <= this.#recentBytes || chunk.isHeld) continue;
      // Those before it went when it did, or earlier.
      if (chunk.bytes === undefined) return;
      if (!this.#archive.has(chunk.to)) continue;
      const { bytes } = chunk;
      chunk.bytes = undefined;
      const isWanted = this.#isReused && bytes.length === this.#chunkBytes;
      if (!isWanted || this.#free.length === FREE_CHUNKS_MAX) continue;
      this.#free.push({ bytes, after: this.#archive.position });
    }
  }

  #memory(sizeBytes: number): Uint8Array {
    const [free] = this.#free;
    const isFree = sizeBytes === this.#chunkBytes && this.#archive?.has(free?.after ?? Infinity);
    if (free === undefined || isFree !== true) return new Uint8Array(sizeBytes);
    this.#free.shift();
    return free.bytes;
  }

  #bytesOf(chunk: Chunk): Uint8Array {
    if (chunk.bytes !== undefined) return chunk.bytes;
    if (this.#readAgain?.chunk === chunk) return this.#readAgain.bytes;
    const bytes = new Uint8Array(chunk.usedBytes);
    const end = chunk.first + chunk.count;
    const from = Math.max(chunk.first, this.#firstIndex);
    let next = from;
    for (const [first, packed] of (this.#archive as LogArchive).read(chunk.from, chunk.to)) {
      forEachPacked(packed, (entry, offset) => {
        const index = first + offset;
        if (index < from || index >= end) return;
        bytes.set(withLength(entry), startOf(chunk, index));
        next = index + 1;
      });
    }
    if (next !== end) throw new Error(`the disk has no entry ${next} any more`);
    this.#readAgain = { chunk, bytes };
    return bytes;
  }

  /** The position of the chunk that holds the entry, by binary search. */
  #chunkOf(index: Index): number {
    let low = 0;
    let high = this.#chunks.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      const { first, count } = this.#chunks[middle] as Chunk;
      if (first + count <= index) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** An entry of a packed block, as a view, with the length that stands before it. */
function withLength(entry: Uint8Array): Uint8Array {
  const { buffer, byteOffset, length } = entry;
  return new Uint8Array(buffer, byteOffset - LENGTH_BYTES, LENGTH_BYTES + length);
}

function noteEnd(chunk: Chunk, end: number): void {
  if (chunk.count === chunk.ends.length) {
    const ends = new Uint32Array(2 * chunk.count);
    ends.set(chunk.ends);
    chunk.ends = ends;
  }
  chunk.ends[chunk.count++] = end;
}

/** Where an entry starts; for the one behind the last, where the chunk's entries end. */
function startOf(chunk: Chunk, index: Index): number {
  const offset = index - chunk.first;
  return offset <= 0 ? 0 : (chunk.ends[offset - 1] as number);
}

/** The packed entries without their first `count`, as a view. */
export function skipPacked(packed: Uint8Array, count: number): Uint8Array {
  let at = 0;
  for (let skipped = 0; skipped < count; skipped++) at = endOf(packed, at);
  return at === 0 ? packed : packed.subarray(at);
}

/**
 * Calls `visit` with each of the packed entries and returns how many there are. Throws a
 * `RangeError` when an entry ends beyond the block.
 */
export function forEachPacked(
  packed: Uint8Array,
  visit: (entry: Uint8Array, offset: number) => void,
): number {
  let count = 0;
  for (let at = 0; at < packed.length; count++) {
    const end = endOf(packed, at);
    visit(packed.subarray(at + LENGTH_BYTES, end), count);
    at = end;
  }
  return count;
}

/** Packs entries for `LogCache.append`. */
export function packEntries(entries: readonly Uint8Array[]): Uint8Array {
  let sizeBytes = 0;
  for (const entry of entries) sizeBytes += LENGTH_BYTES + entry.length;
  const packed = new Uint8Array(sizeBytes);
  let at = 0;
  for (const entry of entries) {
    const length = entry.length;
    packed[at] = length;
    packed[at + 1] = length >>> 8;
    packed[at + 2] = length >>> 16;
    packed[at + 3] = length >>> 24;
    packed.set(entry, at + LENGTH_BYTES);
    at += LENGTH_BYTES + length;
  }
  return packed;
}

/** The entries of a packed block, as views. */
export function unpackEntries(packed: Uint8Array): Uint8Array[] {
  const entries: Uint8Array[] = [];
  for (let at = 0; at < packed.length; ) {
    const end = endOf(packed, at);
    entries.push(packed.subarray(at + LENGTH_BYTES, end));
    at = end;
  }
  return entries;
}

/** Where the entry that starts at `at` ends. */
function endOf(packed: Uint8Array, at: number): number {
  if (at + LENGTH_BYTES > packed.length) throw new RangeError('a length is cut off');
  const length =
    ((packed[at] as number) |
      ((packed[at + 1] as number) << 8) |
      ((packed[at + 2] as number) << 16) |
      ((packed[at + 3] as number) << 24)) >>>
    0;
  const end = at + LENGTH_BYTES + length;
  if (end > packed.length) throw new RangeError(`an entry ends beyond its block, at ${end}`);
  return end;
}
