/**
 * A copy of a shard for its new owner, made while the shard is served: the content as it was when
 * the copy was begun, in chunks, and then what has been executed since. Whoever executes that too
 * has the same content, so only the last entries are missing when the shard is frozen, however
 * large it is.
 *
 * It lives in the memory of the leader that was asked for it, and only there. When that leader is
 * gone the new owner begins another one; nothing in the log depends on it.
 */
import { ByteReader, ByteWriter } from '../codec/bytes.js';
import { MalformedMessage } from '../codec/fields.js';
import type { Replicated } from '../rsm/replicated.js';
import type { ApplyContext } from '../rsm/state-machine.js';
import type { Chunk, StepResult, WantedChunk } from './group-commands.js';

export interface CopyLimits {
  /** Chunks that may be asked for again, because an answer was lost. */
  readonly keptChunks: number;
  /** One piece of content: a value may be larger than an entry of the log. */
  readonly contentBytesMax: number;
  /** A chunk of entries has at most about this many bytes, or one entry. */
  readonly entriesBytes: number;
  /** A new owner that does not keep up with what is written has to begin anew. */
  readonly waitingBytesMax: number;
}

const LIMITS: CopyLimits = {
  keptChunks: 64,
  contentBytesMax: 1024 * 1024,
  entriesBytes: 256 * 1024,
  waitingBytesMax: 64 * 1024 * 1024,
};

/** Stands for an entry that says nothing but the time. */
const NO_ENTRY = new Uint8Array();

export class ShardCopy {
  readonly id: number;
  /** That of the content when the copy was begun: Unix time may be set meanwhile. */
  readonly offsetMicros: number;
  readonly #limits: CopyLimits;
  readonly #content: Iterator<Uint8Array>;
  /** What is left of the piece that came from there last. */
  #piece: Uint8Array = NO_ENTRY;
  /** The next chunk of the content: who takes one must know whether it is the last. */
  #ahead: Uint8Array | undefined;
  /** Executed since, and in no chunk yet. */
  #entries: Uint8Array[] = [];
  #waitingBytes = 0;
  /** The latest chunks. */
  readonly #kept: Chunk[] = [];
  #count = 0;

  constructor(id: number, content: Replicated, limits = LIMITS) {
    this.id = id;
    this.#limits = limits;
    this.offsetMicros = content.offsetMicros;
    const state = content.snapshot();
    this.#content = (state instanceof Uint8Array ? [state] : state)[Symbol.iterator]();
    this.#ahead = this.#pull();
  }

  /** Nobody has more of it than the first chunk. */
  get isFresh(): boolean {
    return this.#count <= 1;
  }

  get isTooLong(): boolean {
    return this.#waitingBytes > this.#limits.waitingBytesMax;
  }

  /** An entry is being executed, or time passes without one. */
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

  /** What still holds its content as it was lets it go. It is asked no more afterwards. */
  drop(): void {
    this.#content.return?.();
  }

  #contentAt(at: number): Chunk | StepResult {
    let chunk: Chunk | undefined;
    while (this.#count <= at && this.#ahead !== undefined) {
      const bytes = this.#ahead;
      this.#ahead = this.#pull();
      chunk = this.#keep(this.#ahead === undefined ? 'contentEnd' : 'content', bytes);
    }
    // Beyond the last: those before it say so.
    return chunk?.at === at ? chunk : 'notYet';
  }

  #takeEntries(): Uint8Array {
    let count = 0;
    let sizeBytes = 0;
    for (const { length } of this.#entries) {
      if (count > 0 && sizeBytes + length > this.#limits.entriesBytes) break;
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
    if (this.#kept.length > this.#limits.keptChunks) this.#kept.shift();
    return chunk;
  }

  #pull(): Uint8Array | undefined {
    if (this.#piece.length === 0) {
      const { done, value } = this.#content.next();
      if (done === true) return undefined;
      this.#piece = value;
    }
    const bytes = this.#piece.subarray(0, this.#limits.contentBytesMax);
    this.#piece = this.#piece.subarray(this.#limits.contentBytesMax);
    return bytes;
  }
}

/** Executes what a chunk of entries holds, as the source did. */
export function replay(content: Replicated, bytes: Uint8Array): void {
  const reader = new ByteReader(bytes);
  while (!reader.isAtEnd) {
    const context = { index: reader.count(), timeMicros: reader.count() };
    const entry = reader.bytes();
    if (entry.length === 0) passTime(content, context);
    else execute(content, context, entry);
  }
}

/** What made no sense to the source makes none here, as far as it came. */
function execute(content: Replicated, { index, timeMicros }: ApplyContext, entry: Uint8Array) {
  try {
    content.apply(index, entry, false, timeMicros);
  } catch (error) {
    if (!(error instanceof MalformedMessage)) throw error;
  }
}

/** Time passes in a shard without an operation. */
export function passTime(content: Replicated, { index, timeMicros }: ApplyContext): void {
  const { offsetMicros } = content;
  content.machine.advance?.({ index, timeMicros: content.advanceTo(timeMicros), offsetMicros });
}
