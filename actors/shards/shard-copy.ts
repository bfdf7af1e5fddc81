/**
 * The source's side of a shard move. While the shard is still served, the new owner receives a
 * snapshot in chunks, followed by the entries applied since. Replaying them yields the same
 * content. Only the last few entries remain to be sent after the freeze, however large the shard
 * is.
 *
 * A copy exists only in the memory of the source's leader. If that leader fails, the new owner
 * starts another copy. The source's log does not depend on it.
 *
 * The leader keeps the entries applied during a copy: up to 64 MiB plus the snapshot bytes sent so
 * far. Beyond that, copying starts again. Each new copy may use twice the rate of the last, so it
 * eventually outpaces the shard's writes.
 */
import { limit } from '../../machines/limits.js';
import { ByteReader, ByteWriter } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';
import type { Replicated } from '../rsm/replicated.js';
import type { ApplyContext } from '../rsm/state-machine.js';
import type { Chunk, StepResult, WantedChunk } from './group-commands.js';

/** The number of recent chunks kept for retransmission. */
const KEPT_CHUNKS = limit('copy.keptChunks', 64, [8, 16]);
/** The maximum size of a snapshot chunk. Larger pieces are split to fit in a log entry. */
const CONTENT_BYTES_MAX = limit('copy.contentBytes', 1024 * 1024, [32, 512]);
/** The maximum size of a chunk of entries, unless a single entry is larger. */
const ENTRIES_BYTES = limit('copy.entriesBytes', 256 * 1024, [1, 256]);
/**
 * If the entries that wait to be sent exceed the snapshot bytes sent so far by more than this, the
 * source drops the copy and the move must restart. A snapshot of any size therefore arrives if it
 * is sent as fast as the shard is written.
 */
const WAITING_BYTES_MAX = limit('copy.waitingBytes', 64 * 1024 * 1024, [256, 4096]);

/** An empty entry, which only advances the time. */
const NO_ENTRY = new Uint8Array();

export class ShardCopy {
  readonly id: number;
  /** The shard's clock offset when the copy started. The copy is dropped if the offset changes. */
  readonly offsetMicros: number;
  readonly #content: Iterator<Uint8Array>;
  /** The unsent part of the latest piece from `#content`. */
  #piece: Uint8Array = NO_ENTRY;
  /** The next snapshot chunk, read ahead so that the last chunk can be marked as such. */
  #ahead: Uint8Array | undefined;
  /** Entries applied since the snapshot that are not in a chunk yet. */
  #entries: Uint8Array[] = [];
  #waitingBytes = 0;
  /** The size of the snapshot chunks sent so far. */
  #contentBytes = 0;
  /** The most recent chunks, kept for retransmission. */
  readonly #kept: Chunk[] = [];
  #count = 0;

  constructor(id: number, content: Replicated) {
    this.id = id;
    this.offsetMicros = content.offsetMicros;
    const state = content.snapshot();
    this.#content = (state instanceof Uint8Array ? [state] : state)[Symbol.iterator]();
    this.#ahead = this.#pull();
  }

  /** Whether at most the first chunk has been sent. */
  get isFresh(): boolean {
    return this.#count <= 1;
  }

  get isTooLong(): boolean {
    return this.#waitingBytes > WAITING_BYTES_MAX() + this.#contentBytes;
  }

  /** Records an applied entry, or only the passage of time if `entry` is omitted. */
  note({ index, timeMicros }: ApplyContext, entry: Uint8Array = NO_ENTRY): void {
    const writer = new ByteWriter(20 + entry.length).number(index).number(timeMicros);
    this.#entries.push(writer.bytes(entry).finish());
    this.#waitingBytes += 20 + entry.length;
  }

  chunk({ at, isContent }: WantedChunk, isFrozen: boolean): Chunk | StepResult {
    if (at < this.#count) return this.#kept.find((it) => it.at === at) ?? 'over';
    if (isContent) return this.#contentAt(at);
    if (this.#ahead !== undefined || at > this.#count) return 'over';
    const bytes = this.#takeEntries();
    const isEnd = isFrozen && this.#entries.length === 0;
    return this.#keep(isEnd ? 'entriesEnd' : 'entries', bytes);
  }

  /** Releases the snapshot. The copy must not be used afterwards. */
  drop(): void {
    this.#content.return?.();
  }

  #contentAt(at: number): Chunk | StepResult {
    let chunk: Chunk | undefined;
    while (this.#count <= at && this.#ahead !== undefined) {
      const bytes = this.#ahead;
      this.#contentBytes += bytes.length;
      this.#ahead = this.#pull();
      chunk = this.#keep(this.#ahead === undefined ? 'contentEnd' : 'content', bytes);
    }
    // The request is past the last snapshot chunk. The requester learns that from `contentEnd`.
    return chunk?.at === at ? chunk : 'notYet';
  }

  #takeEntries(): Uint8Array {
    let count = 0;
    let sizeBytes = 0;
    for (const { length } of this.#entries) {
      if (count > 0 && sizeBytes + length > ENTRIES_BYTES()) break;
      sizeBytes += length;
      count++;
    }
    this.#waitingBytes -= sizeBytes;
    const writer = new ByteWriter(sizeBytes);
    for (const entry of this.#entries.splice(0, count)) writer.raw(entry);
    return writer.finish();
  }

  #keep(kind: Chunk['kind'], bytes: Uint8Array): Chunk {
    const chunk: Chunk = { copy: this.id, at: this.#count++, kind, bytes };
    this.#kept.push(chunk);
    if (this.#kept.length > KEPT_CHUNKS()) this.#kept.shift();
    return chunk;
  }

  #pull(): Uint8Array | undefined {
    if (this.#piece.length === 0) {
      const { done, value } = this.#content.next();
      if (done === true) return undefined;
      this.#piece = value;
    }
    const bytes = this.#piece.subarray(0, CONTENT_BYTES_MAX());
    this.#piece = this.#piece.subarray(CONTENT_BYTES_MAX());
    return bytes;
  }
}

/** Applies a chunk of entries exactly as the source did. */
export function replay(content: Replicated, bytes: Uint8Array): void {
  const reader = new ByteReader(bytes);
  while (!reader.isAtEnd) {
    const context = { index: reader.count(), timeMicros: reader.count() };
    const entry = reader.bytes();
    if (entry.length === 0) passTime(content, context);
    else execute(content, context, entry);
  }
}

/** A malformed entry fails at the same point as on the source, so the contents stay equal. */
function execute(content: Replicated, { index, timeMicros }: ApplyContext, entry: Uint8Array) {
  try {
    content.apply(index, entry, false, timeMicros);
  } catch (error) {
    if (!(error instanceof MalformedMessage)) throw error;
  }
}

/** Advances a shard's clock without applying an operation. */
export function passTime(content: Replicated, { index, timeMicros }: ApplyContext): void {
  const { offsetMicros } = content;
  content.machine.advance?.({ index, timeMicros: content.advanceTo(timeMicros), offsetMicros });
}
