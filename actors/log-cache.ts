/**
 * Stores the entries of a replicated log in encoded form. They are never decoded in transit:
 * machines see only the log's metadata, and effects and messages refer to ranges of indexes.
 * Entries are passed in packed blocks, in which each entry is a four-byte little-endian length
 * followed by its bytes.
 *
 * Without an archive all entries stay in memory. With one, only the recent entries do, and a
 * follower that lags further behind is served from disk.
 */
import { limit } from '../machines/limits.js';

/** The index of an entry, starting at 1. */
type Index = number;

const LENGTH_BYTES = 4;

/**
 * The default maximum size of a chunk. Large chunks avoid an object per entry. A new or freshly
 * compacted log starts with a small chunk, because a simulation creates thousands of logs.
 */
const CHUNK_BYTES = limit('logCache.chunkBytes', 256 * 1024, [64, 1024]);
const CHUNK_BYTES_FIRST = limit('logCache.firstChunkBytes', 4096, [16, 128]);
const CHUNK_GROWTH = 4;
/** Small enough for V8 to allocate `ends` on its own heap, which costs a tenth as much. */
const CHUNK_ENTRIES_FIRST = 16;

/** Reads entries back from the log's records on disk. */
export interface LogArchive {
  /** The number of the next record to be written or, during boot, of the last record read. */
  readonly position: number;
  /** Whether this record and all earlier ones are on disk. */
  has(position: number): boolean;
  /** Yields the packed entries of these records in order, each block with its first index. */
  read(from: number, to: number): Iterable<readonly [first: Index, packed: Uint8Array]>;
}

export interface LogCacheOptions {
  /** The maximum size of a chunk, unless a single append is larger. */
  readonly chunkBytes?: number;
  readonly archive?: LogArchive | undefined;
  /** With an archive, roughly this many bytes of recent entries stay in memory. */
  readonly recentBytes?: number;
  /**
   * Reuse the buffers of evicted chunks, to reduce garbage collection. Callers must then not keep a
   * view of an entry beyond the turn in which they got it.
   */
  readonly isReused?: boolean;
}

/** The maximum number of buffers kept for reuse. */
const FREE_CHUNKS_MAX = 4;

export const RECENT_BYTES = limit('logCache.recentBytes', 4 * 1024 * 1024, [64, 2048]);

/** Consecutive entries in one buffer. */
interface Chunk {
  readonly first: Index;
  /** Undefined if the chunk has been evicted and must be read from the archive. */
  bytes: Uint8Array | undefined;
  /** The range of archive records that hold these entries. Unused if `isHeld` pins the chunk. */
  readonly from: number;
  to: number;
  isHeld: boolean;
  /** The end offset of each entry in `bytes`. Only the first `count` are valid. */
  ends: Uint32Array;
  count: number;
  usedBytes: number;
  /**
   * True after a truncation. The chunk then accepts no more entries, because callers may still hold
   * views of the removed entries.
   */
  isSealed: boolean;
}

export class LogCache {
  /**
   * The space that the host can spare for entries that a leader retains for lagging followers
   * (`machines/raft/retention.ts`). The host may change it at any time. Undefined: no limit.
   */
  retainedBytesMax: number | undefined;
  /** In log order, without gaps. */
  readonly #chunks: Chunk[] = [];
  readonly #chunkBytes: number;
  readonly #archive: LogArchive | undefined;
  readonly #recentBytes: number;
  readonly #isReused: boolean;
  /**
   * Buffers that may be reused once the record `after` is on disk. By then the turn that evicted
   * the chunk has ended, and its messages have been sent.
   */
  readonly #free: { readonly bytes: Uint8Array; readonly after: number }[] = [];
  /** The chunk most recently read from the archive. */
  #lastRead: { readonly chunk: Chunk; readonly bytes: Uint8Array } | undefined;
  #firstIndex: Index = 1;
  #lastIndex: Index = 0;
  /** The sum of `usedBytes` over all chunks. The oldest chunk may begin with compacted entries. */
  #usedBytes = 0;

  constructor(options: LogCacheOptions = {}) {
    const { chunkBytes = CHUNK_BYTES(), archive, recentBytes = RECENT_BYTES() } = options;
    this.#isReused = options.isReused ?? false;
    this.#chunkBytes = chunkBytes;
    this.#archive = archive;
    this.#recentBytes = recentBytes;
  }

  /** The index of the oldest entry, or `lastIndex + 1` if there is none. */
  get firstIndex(): Index {
    return this.#firstIndex;
  }

  /** The index of the newest entry, or `firstIndex - 1` if there is none. 0 in a new log. */
  get lastIndex(): Index {
    return this.#lastIndex;
  }

  /** The total size of the entries, including their length prefixes. */
  get sizeBytes(): number {
    const oldest = this.#chunks[0];
    return oldest === undefined ? 0 : this.#usedBytes - startOf(oldest, this.#firstIndex);
  }

  /** The part of `sizeBytes` that the entries after `index` take. */
  bytesAfter(index: Index): number {
    const chunks = this.#chunks.slice(this.#chunkOf(index + 1));
    const [oldest] = chunks;
    if (oldest === undefined) return 0;
    const usedBytes = chunks.reduce((sum, chunk) => sum + chunk.usedBytes, 0);
    return usedBytes - startOf(oldest, Math.max(index + 1, this.#firstIndex));
  }

  /** Drops all entries. The next entry to be appended is `lastIndex + 1`. */
  reset(lastIndex: Index): void {
    this.#chunks.length = 0;
    this.#usedBytes = 0;
    this.#firstIndex = lastIndex + 1;
    this.#lastIndex = lastIndex;
  }

  /** Drops the entries up to and including `index`. Memory is freed in whole chunks. */
  compactTo(index: Index): void {
    if (index < this.#firstIndex) return;
    if (index > this.#lastIndex) {
      throw new RangeError(`cannot compact to ${index}, beyond the last entry ${this.#lastIndex}`);
    }
    const keep = this.#chunks.findIndex(({ first, count }) => first + count > index + 1);
    this.#chunks.splice(0, keep < 0 ? this.#chunks.length : keep);
    this.#firstIndex = index + 1;
    this.#recount();
  }

  /** Copies entries to the end of the log. Throws unless `first` is `lastIndex + 1`. */
  append(first: Index, count: number, packed: Uint8Array): void {
    if (first !== this.#lastIndex + 1) {
      throw new RangeError(`entry ${first} does not follow entry ${this.#lastIndex}`);
    }
    const chunk = this.#chunkFor(first, packed.length);
    for (let at = 0; at < packed.length;) {
      at = endOf(packed, at);
      noteEnd(chunk, chunk.usedBytes + at);
    }
    (chunk.bytes as Uint8Array).set(packed, chunk.usedBytes);
    chunk.usedBytes += packed.length;
    this.#usedBytes += packed.length;
    chunk.to = this.#archive?.position ?? 0;
    this.#lastIndex = chunk.first + chunk.count - 1;
    if (this.#lastIndex !== first + count - 1) {
      throw new RangeError(`a block of ${count} entries holds ${this.#lastIndex - first + 1}`);
    }
  }

  /** Drops all entries after `index`. Views that were returned earlier stay valid. */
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
    this.#recount();
  }

  /** Pins the entries up to `index` in memory, because the archive is about to delete them. */
  hold(index: Index): void {
    for (const chunk of this.#chunks) {
      if (chunk.first > index) return;
      chunk.bytes = this.#bytesOf(chunk);
      chunk.isHeld = true;
    }
  }

  /** Returns the entries `first … last` as packed blocks. Returns none if `last < first`. */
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

  /** Calls `visit` with a view of each entry `first … last`, in order. Copy a view to keep it. */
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

  #recount(): void {
    this.#usedBytes = this.#chunks.reduce((sum, { usedBytes }) => sum + usedBytes, 0);
  }

  #chunkFor(first: Index, sizeBytes: number): Chunk {
    const last = this.#chunks.at(-1);
    const lastBytes = last?.bytes?.length ?? 0;
    const hasSpace =
      last !== undefined && !last.isSealed && last.usedBytes + sizeBytes <= lastBytes;
    if (hasSpace) return last;
    this.#evict();
    const grown = CHUNK_GROWTH * lastBytes;
    const capacityBytes = Math.min(this.#chunkBytes, Math.max(CHUNK_BYTES_FIRST(), grown));
    const position = this.#archive?.position ?? 0;
    const chunk: Chunk = {
      first,
      bytes: this.#memory(Math.max(capacityBytes, sizeBytes)),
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

  /** Evicts the chunks that are not recent and can be read back from the archive. */
  #evict(): void {
    if (this.#archive === undefined) return;
    let recentBytes = 0;
    for (let at = this.#chunks.length - 1; at >= 0; at--) {
      const chunk = this.#chunks[at] as Chunk;
      recentBytes += chunk.usedBytes;
      if (recentBytes <= this.#recentBytes || chunk.isHeld) continue;
      // All older chunks have been evicted already.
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
    if (this.#lastRead?.chunk === chunk) return this.#lastRead.bytes;
    const bytes = new Uint8Array(chunk.usedBytes);
    const end = chunk.first + chunk.count;
    const from = Math.max(chunk.first, this.#firstIndex);
    let next = from;
    for (const [first, packed] of (this.#archive as LogArchive).read(chunk.from, chunk.to)) {
      forEachPacked(packed, (entry, offset) => {
        const index = first + offset;
        if (index < from || index >= end) return;
        bytes.set(withLength(entry), startOf(chunk, index));
        next = Math.max(next, index + 1);
      });
    }
    if (next !== end) throw new Error(`entry ${next} is no longer on disk`);
    this.#lastRead = { chunk, bytes };
    return bytes;
  }

  /** Returns the position of the chunk that holds the entry, by binary search. */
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

/** Extends the view of a packed entry to include its length prefix. */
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

/** The offset at which an entry starts. For the index after the last entry, the end of the data. */
function startOf(chunk: Chunk, index: Index): number {
  const offset = index - chunk.first;
  return offset <= 0 ? 0 : (chunk.ends[offset - 1] as number);
}

/** Returns a view of the packed entries after the first `count`. */
export function skipPacked(packed: Uint8Array, count: number): Uint8Array {
  let at = 0;
  for (let skipped = 0; skipped < count; skipped++) at = endOf(packed, at);
  return at === 0 ? packed : packed.subarray(at);
}

/**
 * Calls `visit` with each packed entry and returns their number. Throws a `RangeError` if an entry
 * extends beyond the block.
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

/** Returns views of the entries in a packed block. */
export function unpackEntries(packed: Uint8Array): Uint8Array[] {
  const entries: Uint8Array[] = [];
  for (let at = 0; at < packed.length;) {
    const end = endOf(packed, at);
    entries.push(packed.subarray(at + LENGTH_BYTES, end));
    at = end;
  }
  return entries;
}

/** The offset after the entry that starts at `at`. */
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
