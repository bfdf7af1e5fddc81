/**
 * The write-ahead log on segment files. It collects a turn's records in a reusable buffer, writes
 * them as one batch, and starts a new segment when the current one is full. The code is pure:
 * `disk-log.ts` gives it real files, and the simulator gives it a disk with faults.
 *
 * `sync()` is `flush()` (the write) followed by `settle()` (the fsync). A host with a slow disk
 * calls the two separately. Records may be appended in between but not flushed, because recovery
 * relies on each batch being written only after the previous one is synced (`log-format.ts`).
 * Calling `settleSoon()` in between runs the fsync in the background.
 */
import { ConclaveError, storageError } from '../../support/errors.js';
import {
  type ActorLog,
  assertRecordBytes,
  type FsyncPolicy,
  type LogStats,
  NO_STATS,
  recordBytes,
} from './actor-log.js';
import type { Crc32 } from './crc32.js';
import type { LogFiles, SegmentFile } from './log-files.js';
import {
  encodeSegmentHeader,
  SEGMENT_HEADER_BYTES,
  type SegmentHeader,
  sealBatch,
  segmentSeed,
} from './log-format.js';
import type { LogIdentityRecorder } from './log-identity.js';
import {
  assertDataBefore,
  type LogEnd,
  type OpenSegment,
  openSegments,
  recoverRecords,
  redoLastDeletion,
  segmentName,
} from './log-recovery.js';
import { PendingBatches } from './pending-batches.js';
import { StoredRecords } from './stored-records.js';

/**
 * Segments are not preallocated when batches are this large. Large batches gain little from it, and
 * writing the zeros would double the disk traffic.
 */
const PREPARE_BELOW_BYTES = 32 * 1024;
/** Preallocation waits until the segment has this much data, so that it does not slow startup. */
const PREPARE_FROM_BYTES = 64 * 1024;

/**
 * Before a batch counts as durable, the log checks that the batch before it is still there, and
 * that its files still exist. These are the least intervals between the checks of the current
 * segment's name, and of all files. They bound the cost.
 */
const CHECK_MICROS = { current: 1_000, all: 250_000 } as const;

/** Each segment is twice the size of the last, up to `maxBytes`, so small logs use little space. */
export interface SegmentSizes {
  readonly firstBytes: number;
  readonly maxBytes: number;
}

const SEGMENT_SIZES: SegmentSizes = {
  firstBytes: 1024 * 1024,
  maxBytes: 32 * 1024 * 1024,
};

/** A batch that is in its segment but not yet durable. `bytes` is valid until the next append. */
export interface WrittenBatch {
  readonly segment: OpenSegment;
  readonly offset: number;
  readonly bytes: Uint8Array;
}

/** A log's access to a journal that it shares with other logs (`journal.ts`). */
export interface LogJournal {
  /** Makes a copy of the batch durable. If `done` gets false, the log must sync its segment. */
  commit(batch: WrittenBatch, done: (isDurable: boolean) => void): void;
  /** Reports a failed sync, which may have dropped earlier batches from the segment. */
  keep(): void;
  /** Checks the journal's files. Throws if they are corrupt, and the log cannot do without them. */
  checkFiles?(): void;
}

export interface SegmentedLogOptions {
  readonly files: LogFiles;
  readonly crc: Crc32;
  /** Eight random bytes, used only if the log is new. */
  readonly logId: Uint8Array;
  /** Default `always`. With `never`, `files` must be an `UnsyncedFiles`. */
  readonly fsync?: FsyncPolicy;
  /** Default `SEGMENT_SIZES`. */
  readonly segmentSizes?: SegmentSizes;
  /** Replaces the syncs of `settleSoon`. */
  readonly journal?: LogJournal | undefined;
  /** Records how far the log is durable. Recovery refuses a log that ends before its record. */
  readonly identity?: LogIdentityRecorder | undefined;
}

interface BackgroundSyncResult {
  readonly error: Error | null;
  /** The duration of the sync. */
  readonly micros: number;
  /** The file was also renamed to its final name. The rename is durable unless `error` is set. */
  readonly isPublished: boolean;
}

/** @internal */
export class SegmentedLog implements ActorLog {
  readonly #files: LogFiles;
  readonly #crc: Crc32;
  readonly #durable: boolean;
  readonly #sizes: SegmentSizes;
  readonly #journal: LogJournal | undefined;
  readonly #identity: LogIdentityRecorder | undefined;
  /** The flushed batch, while the journal can still copy it from the buffer. */
  #written: WrittenBatch | undefined;
  /** The journal took the last batch offered. Segments are then rarely synced. */
  #isJournaled = false;
  /** Oldest first, and never empty. Writes go to the last one. */
  readonly #segments: OpenSegment[];
  #recovery: Generator<Uint8Array, LogEnd> | undefined;
  #recordsTaken = false;
  /** The last segment's file. Undefined until recovery has found the end of the log. */
  #file: SegmentFile | undefined;
  #offset = 0;
  /** The next batch must start a new segment, even if it would fit in the last one. */
  #isClosed = false;
  /** The offset of the last durable batch in the last segment. */
  #lastOffset = SEGMENT_HEADER_BYTES;
  #tornBytes = 0;
  /** A new segment whose first batch is flushed, and which is not yet published. */
  #unpublished: { file: SegmentFile; segment: OpenSegment } | undefined;
  readonly #pending = new PendingBatches();
  /** Reads durable records back from disk, including those of earlier incarnations. */
  readonly archive: StoredRecords;
  #flushed = 0;
  /** The sequence number after the last flushed record. */
  #flushedEnd = 0;
  #settled = 0;
  /** A batch has been flushed but not yet settled. */
  #inFlight = false;
  /** That batch's background sync, if any: `syncing` while it runs, then its result. */
  #backgroundSync: 'syncing' | BackgroundSyncResult | undefined;
  /** This incarnation has made sure that the segment before the oldest one is durably deleted. */
  #isLastDeletionDurable = false;
  /** The number of batches written before the current segment. */
  #batchesBefore = 0;
  #flushedBytes = 0;
  #failure: Error | undefined;
  #checkAt = { current: 0, all: 0 };
  /** The snapshot files that this log's records refer to. They are checked with the segments. */
  snapshots: { assertPresent(): void } | undefined;
  readonly #stats = { ...(NO_STATS as { -readonly [K in keyof LogStats]: number }) };

  /** Opens or creates the log. Throws `DATA_CORRUPT`, `DATA_VERSION` or `STORAGE`. */
  constructor(options: SegmentedLogOptions) {
    this.#files = options.files;
    this.#crc = options.crc;
    this.#durable = (options.fsync ?? 'always') === 'always';
    this.#sizes = options.segmentSizes ?? SEGMENT_SIZES;
    this.#journal = options.journal;
    this.#identity = options.identity;
    const disk = { files: this.#files, crc: this.#crc };
    this.#segments = this.#attempt('open', () => openSegments(disk));
    const isNew = this.#segments.length === 0;
    if (isNew) this.#attempt('begin', () => this.#begin(options.logId));
    this.#recovery = recoverRecords(disk, this.#segments, {
      durable: this.#durable,
      isNew,
      clearedBytesMax: this.#sizes.firstBytes,
      syncedEnd: this.#identity?.syncedEnd,
    });
    this.archive = new StoredRecords(disk, this.#segments);
  }

  /** Whether a sync waits for the disk. */
  get isDurable(): boolean {
    return this.#durable;
  }

  records(): Iterable<Uint8Array> {
    this.#assertUsable();
    if (this.#recordsTaken || this.#recovery === undefined) {
      throw new Error('the records of a log can be read once, before the first append');
    }
    this.#recordsTaken = true;
    // Wrap the generator, because a `break` in the caller's loop would end recovery early.
    return { [Symbol.iterator]: () => ({ next: () => this.#nextRecord() }) };
  }

  append(record: Uint8Array | readonly Uint8Array[], token: number): number {
    if (this.#file === undefined || this.#failure !== undefined) this.#ready();
    const length = recordBytes(record);
    assertRecordBytes(length);
    // Split a turn that overflows a batch. A record never spans two batches.
    if (!this.#pending.newest.hasRoomFor(length)) {
      if (this.#backgroundSync === undefined) this.sync();
      else this.#pending.cut();
    }
    this.#stats.recordCount++;
    this.#written = undefined;
    return this.archive.appended(this.#pending.newest.append(record, length, token));
  }

  sync(): number {
    if (this.#inFlight) this.settle();
    while (this.flush()) this.settle();
    return this.#settled;
  }

  /**
   * Writes the appended records as a batch. Returns false if there are none, or if the previous
   * batch still needs `settle()`. Throws `STORAGE`.
   */
  flush(): boolean {
    this.#ready();
    if (this.#inFlight || this.#pending.oldest.recordCount === 0) return false;
    const bytes = this.#sealed();
    this.#attempt('write', () => this.#write(bytes));
    this.#inFlight = true;
    const { oldest } = this.#pending;
    this.#flushed = oldest.upTo;
    this.#flushedEnd = oldest.firstSequence + oldest.recordCount;
    this.archive.flushed(oldest);
    this.#stats.batchCount++;
    this.#pending.drop();
    return true;
  }

  /**
   * Syncs the flushed batch in the background and calls `done` once. After that, and not earlier,
   * `settle()` returns the result without blocking. If there is nothing to wait for, `done` is
   * called immediately.
   */
  settleSoon(done: () => void): void {
    this.#assertUsable();
    this.#backgroundSync = 'syncing';
    const file = this.#unpublished?.file ?? (this.#file as SegmentFile);
    const name = this.#unpublished?.segment.name;
    const files = this.#files;
    const started = files.nowMicros();
    let micros = 0;
    const end = (error: Error | null, isPublished: boolean): void => {
      this.#backgroundSync = { error, micros, isPublished };
      done();
    };
    if (!this.#durable || file.syncSoon === undefined) {
      end(null, false);
      return;
    }
    const synced = (error: Error | null): void => {
      micros = files.nowMicros() - started;
      if (error !== null) this.#journal?.keep();
      if (error !== null || name === undefined || !files.publishSoon) end(error, false);
      else files.publishSoon(file, name, (failure) => end(failure, true));
    };
    if (this.#journal === undefined || this.#written === undefined) file.syncSoon(synced);
    else {
      this.#journal.commit(this.#written, (isDurable) => {
        this.#isJournaled = isDurable;
        if (isDurable) synced(null);
        else file.syncSoon?.(synced);
      });
    }
  }

  /** Makes the flushed batch durable and returns the last durable token. Throws `STORAGE`. */
  settle(): number {
    this.#assertUsable();
    if (!this.#inFlight) return this.#settled;
    if (this.#backgroundSync === 'syncing')
      throw new Error('settle() was called during a background sync');
    this.#attempt('sync', () => {
      this.#settle();
      this.#assertPresent(this.#lastOffset);
      this.#recordEnd(this.#flushedEnd);
    });
    this.#inFlight = false;
    this.#written = undefined;
    this.#backgroundSync = undefined;
    this.#settled = this.#flushed;
    this.archive.settled(this.#lastOffset);
    return this.#settled;
  }

  /**
   * Deletes at most one segment, with the sync in the background. Returns true if it has started a
   * deletion. It then calls `done`, and no other deletion may start before that.
   */
  truncateSoon(sequence: number, done: () => void): boolean {
    const files = this.#files;
    const { length } = this.#segments;
    if (files.removeThen === undefined) return false;
    this.truncateBefore(sequence, 1, (name) => {
      files.removeThen?.(name, (error) => {
        if (error !== null) this.#failure ??= this.#errorOf('drop a segment', error);
        done();
      });
    });
    return this.#segments.length < length;
  }

  truncateBefore(
    sequence: number,
    segmentsMax = Number.POSITIVE_INFINITY,
    remove = (name: string): void => this.#files.remove(name),
  ): boolean {
    this.#ready();
    return this.#attempt('drop a segment', () => {
      for (let left = segmentsMax; ; left--) {
        if (!this.hasSegmentBefore(sequence)) return false;
        if (left === 0) return true;
        const oldest = this.#segments[0] as OpenSegment;
        this.#isLastDeletionDurable ||=
          !this.#durable || redoLastDeletion({ files: this.#files, crc: this.#crc }, oldest);
        if (!this.#isLastDeletionDurable) return false;
        // Each deletion is durable before the next, so a crash cannot leave a gap between segments.
        remove(oldest.name);
        this.#segments.shift();
      }
    });
  }

  /** Whether the oldest segment holds only records below `sequence`, and is not the last. */
  hasSegmentBefore(sequence: number): boolean {
    const next = this.#segments[1];
    return next !== undefined && next.header.firstSequence <= sequence;
  }

  /**
   * Checks the presence and length of all files now, without reading their contents. Throws
   * `DATA_MISSING` or `DATA_CORRUPT`. An idle log makes no check on its own. The log must be
   * recovered and open, but may have failed.
   */
  checkFiles(): void {
    this.#checkAt = { current: 0, all: 0 };
    this.#attempt('check its files', () => {
      this.#assertPresent(this.#offset);
      // The write of a batch in flight may have extended the file beyond a hole.
      const isExtended = this.#inFlight && this.#unpublished === undefined;
      if (isExtended) this.#assertPresent(this.#offset - this.#flushedBytes);
      this.#journal?.checkFiles?.();
    });
  }

  secure(): void {
    this.#assertUsable();
    if (!this.#durable) this.#attempt('sync', () => this.#files.syncDirectory());
  }

  firstSequence(): number {
    return (this.#segments[0] as OpenSegment).header.firstSequence;
  }

  /**
   * For tests: the offset of the last durable batch. Invalid data before this offset is corruption,
   * not a torn write.
   */
  lastBatchOffset(): number {
    this.#ready();
    return this.#lastOffset;
  }

  /** The size of the torn tail that recovery discarded. */
  tornBytes(): number {
    this.#ready();
    return this.#tornBytes;
  }

  /** For tests: whether recovery left part of a torn tail at the write position. */
  hasTornRemains(): boolean {
    return this.#file?.read(this.#offset, this.#tornBytes).some(Boolean) === true;
  }

  stats(): LogStats {
    return { ...this.#stats };
  }

  close(): void {
    try {
      if (this.#failure === undefined && this.#file !== undefined) {
        this.sync();
        this.#file.shorten?.(this.#offset);
        this.#identity?.sync();
      }
    } finally {
      this.#failure ??= new ConclaveError('CLOSED', `the log in ${this.#files.path} is closed`);
      this.#file?.close();
      this.#unpublished?.file.close();
      this.#files.close();
    }
  }

  /** Creates the first segment. Its header is synced before the file is published. */
  #begin(logId: Uint8Array): void {
    const header = { number: 1, firstSequence: 1, logId, capacityBytes: this.#sizes.firstBytes };
    const file = this.#files.create(header.capacityBytes);
    try {
      this.#writeHeader(file, header);
      if (this.#durable) file.sync();
      this.#files.publish(file, segmentName(1));
    } finally {
      file.close();
    }
    this.#segments.push(this.#segmentOf(header));
  }

  #nextRecord(): IteratorResult<Uint8Array, undefined> {
    const recovery = this.#recovery;
    if (recovery === undefined) return { done: true, value: undefined };
    const result = this.#attempt('read', () => recovery.next());
    if (result.done !== true) return this.archive.given(result);
    this.#recovery = undefined;
    const end = result.value;
    this.#pending.newest.firstSequence = end.nextSequence;
    this.archive.recovered(end.nextSequence);
    this.#offset = end.offset;
    this.#lastOffset = end.lastOffset;
    this.#tornBytes = end.tornBytes;
    this.#isClosed = end.isClosed;
    const last = this.#segments.at(-1) as OpenSegment;
    this.#file = this.#attempt('open', () => this.#files.open(last.name));
    this.#attempt('open', () => this.#recordEnd(end.nextSequence));
    if (!end.isClosed && end.offset >= PREPARE_FROM_BYTES) this.#prepareFor(0);
    return { done: true, value: undefined };
  }

  /** Throws if the log has failed, and finishes recovery if the caller did not read all records. */
  #ready(): void {
    this.#assertUsable();
    while (this.#recovery !== undefined) this.#nextRecord();
  }

  #assertUsable(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Seals the oldest pending batch for the position at which it will be written. */
  #sealed(): Uint8Array {
    const { recordsBytes, recordCount, firstSequence, bytes } = this.#pending.oldest;
    let segment = this.#segments.at(-1) as OpenSegment;
    let offset = this.#offset;
    if (this.#isClosed || offset + bytes.length > segment.header.capacityBytes) {
      segment = this.#startSegment(segment, bytes.length);
      offset = SEGMENT_HEADER_BYTES;
    }
    const { seed } = segment;
    const batch = { recordsBytes, firstSequence, recordCount, seed, offset };
    sealBatch(bytes, batch, this.#crc);
    return bytes;
  }

  /** Starts a new segment, which is published only once its first batch is durable. */
  #startSegment(last: OpenSegment, bytesNeeded: number): OpenSegment {
    const size = Math.max(this.#sizeAfter(last), SEGMENT_HEADER_BYTES + bytesNeeded);
    const header = {
      number: last.header.number + 1,
      firstSequence: this.#pending.oldest.firstSequence,
      logId: last.header.logId,
      capacityBytes: size,
    };
    const segment = this.#segmentOf(header);
    this.#attempt('begin a segment', () => {
      const file = this.#files.create(size);
      this.#unpublished = { file, segment };
      this.#writeHeader(file, header);
    });
    this.#isClosed = false;
    return segment;
  }

  #writeHeader(file: SegmentFile, header: SegmentHeader): void {
    const bytes = encodeSegmentHeader(header, this.#crc);
    file.write(0, bytes);
    this.#stats.writtenBytes += bytes.length;
  }

  #segmentOf(header: SegmentHeader): OpenSegment {
    return { name: segmentName(header.number), header, seed: segmentSeed(header, this.#crc) };
  }

  #sizeAfter(last: OpenSegment): number {
    if (this.#isClosed) return this.#sizes.firstBytes;
    return Math.min(this.#sizes.maxBytes, 2 * last.header.capacityBytes);
  }

  #write(bytes: Uint8Array): void {
    if (this.#unpublished !== undefined) this.#unpublished.file.write(SEGMENT_HEADER_BYTES, bytes);
    else {
      (this.#file as SegmentFile).write(this.#offset, bytes);
      const segment = this.#segments.at(-1) as OpenSegment;
      this.#written = { segment, offset: this.#offset, bytes };
      this.#offset += bytes.length;
    }
    this.#stats.writtenBytes += bytes.length;
    this.#flushedBytes = bytes.length;
  }

  #settle(): void {
    const file = this.#unpublished?.file ?? (this.#file as SegmentFile);
    const background = this.#backgroundSync as BackgroundSyncResult | undefined;
    if (background?.error != null) throw background.error;
    if (this.#durable) {
      const started = this.#files.nowMicros();
      if (background === undefined) this.#syncNow(file);
      this.#noteSync(background?.micros ?? this.#files.nowMicros() - started);
    }
    if (this.#unpublished === undefined) {
      this.#lastOffset = this.#offset - this.#flushedBytes;
      const isFirst = this.#lastOffset < PREPARE_FROM_BYTES && this.#offset >= PREPARE_FROM_BYTES;
      if (isFirst) this.#prepareFor(this.#flushedBytes);
      return;
    }
    const { segment } = this.#unpublished;
    const meanBatchBytes = this.#offset / Math.max(1, this.#stats.batchCount - this.#batchesBefore);
    this.#batchesBefore = this.#stats.batchCount;
    if (background?.isPublished !== true) this.#files.publish(file, segment.name);
    this.#unpublished = undefined;
    this.#file?.close();
    (this.#segments.at(-1) as OpenSegment).endOffset = this.#offset;
    this.#file = file;
    this.#offset = SEGMENT_HEADER_BYTES + this.#flushedBytes;
    this.#lastOffset = SEGMENT_HEADER_BYTES;
    this.#segments.push(segment);
    this.#prepareFor(meanBatchBytes);
  }

  /** Without fsync, only the start of the newest segment is durable. */
  #recordEnd(end: number): void {
    const { header } = this.#segments.at(-1) as OpenSegment;
    this.#identity?.record(header, this.#durable ? end : 0);
  }

  #syncNow(file: SegmentFile): void {
    try {
      file.sync();
    } catch (error) {
      this.#journal?.keep();
      throw error;
    }
  }

  /** `offset` is the end of a batch, or of the header, in the last segment. */
  #assertPresent(offset: number): void {
    const files = this.#files;
    if (files.assertPresent === undefined) return;
    const file = this.#file as SegmentFile;
    assertDataBefore(file, offset, this.#crc);
    const now = files.nowMicros();
    if (now < this.#checkAt.current) return;
    this.#checkAt.current = now + CHECK_MICROS.current;
    file.assertPresent?.();
    if (now < this.#checkAt.all) return;
    this.#checkAt.all = now + CHECK_MICROS.all;
    for (const { name, endOffset = offset } of this.#segments) {
      files.assertPresent([name], endOffset);
    }
    this.snapshots?.assertPresent();
    this.#identity?.assertPresent();
  }

  #prepareFor(batchBytes: number): void {
    if (batchBytes >= PREPARE_BELOW_BYTES || this.#isJournaled) return;
    this.#files.prepare(this.#sizeAfter(this.#segments.at(-1) as OpenSegment));
  }

  #noteSync(micros: number): void {
    this.#stats.syncCount++;
    this.#stats.syncMicrosTotal += micros;
    if (micros > this.#stats.syncMicrosMax) this.#stats.syncMicrosMax = micros;
  }

  /** Any error in `run` fails the log permanently, because the disk's contents are then unknown. */
  #attempt<T>(what: string, run: () => T): T {
    try {
      return run();
    } catch (error) {
      this.#failure = this.#errorOf(what, error);
      throw this.#failure;
    }
  }

  #errorOf(what: string, error: unknown): Error {
    const failed = `the log in ${this.#files.path} failed to ${what}`;
    return this.#files.asMissing?.(error) ?? storageError(failed, error);
  }
}
