/**
 * The log on files: gathers a turn's records in one reusable buffer, writes them as one batch, and
 * moves to a new segment when one is full. Pure: `disk-log.ts` gives it Node's files, the simulator
 * a disk with faults.
 *
 * `sync()` is `flush()` (the write) and `settle()` (the sync). A host whose disk takes time calls
 * them apart; between them records may be appended, but not flushed: a batch is written only after
 * the sync of the one before, which is what recovery relies on (`log-format.ts`). With
 * `settleSoon()` between them the thread pool waits for the disk, and nobody else does.
 */
import { ConclaveError } from '../errors.js';
import {
  type ActorLog,
  assertRecordBytes,
  type FsyncPolicy,
  type LogStats,
  NO_STATS,
  recordBytes,
} from './actor-log.js';
import type { Crc32 } from './crc32.js';
import { GatheredBatches } from './gathered-batches.js';
import type { LogFiles, SegmentFile } from './log-files.js';
import {
  encodeSegmentHeader,
  SEGMENT_HEADER_BYTES,
  type SegmentHeader,
  sealBatch,
  segmentSeed,
} from './log-format.js';
import {
  type LogEnd,
  layGhost,
  type OpenSegment,
  openSegments,
  recoverRecords,
  segmentName,
} from './log-recovery.js';
import { SEGMENT_SIZES, type SegmentSizes } from './segment-sizes.js';
import { storageError } from './storage-error.js';
import { StoredRecords } from './stored-records.js';
import { type SyncedAway, syncAway, syncNow } from './sync-away.js';

/**
 * A log whose batches are larger than this does not prepare segments: a large batch gains little
 * from allocated blocks, and filling them with zeros doubles what the disk has to write.
 */
const PREPARE_BELOW_BYTES = 32 * 1024;
/** A log that has just been opened has the disk for itself until it has grown to so much. */
const PREPARE_FROM_BYTES = 64 * 1024;

export interface SegmentedLogOptions {
  readonly files: LogFiles;
  readonly crc: Crc32;
  /** Eight random bytes; used only if the log is new. */
  readonly logId: Uint8Array;
  /** Default `always`. With `never`, `files` are `UnsyncedFiles`. */
  readonly fsync?: FsyncPolicy;
  /** Default `SEGMENT_SIZES`. */
  readonly segmentSizes?: SegmentSizes;
}

export class SegmentedLog implements ActorLog {
  readonly #files: LogFiles;
  readonly #crc: Crc32;
  readonly #durable: boolean;
  readonly #sizes: SegmentSizes;
  /** Oldest first, at least one; the last is written to. */
  readonly #segments: OpenSegment[];
  #recovery: Generator<Uint8Array, LogEnd> | undefined;
  #recordsTaken = false;
  /** The last segment; undefined until recovery has found its end. */
  #file: SegmentFile | undefined;
  #offset = 0;
  /** The next batch begins another segment, however much room there is in the last. */
  #isClosed = false;
  /** Where the last batch known to be durable begins in it. */
  #lastOffset = SEGMENT_HEADER_BYTES;
  #tornBytes = 0;
  /** A segment that holds a flushed first batch and has no name yet. */
  #unnamed: { file: SegmentFile; segment: OpenSegment } | undefined;
  readonly #gathered = new GatheredBatches();
  /** What it has written, and what earlier lives have. */
  readonly archive: StoredRecords;
  #flushed = 0;
  #settled = 0;
  /** A batch is flushed and not settled. */
  #inFlight = false;
  /** That batch's sync, if the thread pool has it; `syncing` until it has said how that ended. */
  #away: 'syncing' | SyncedAway | undefined;
  /** This life has made sure that the segment before the oldest is gone. */
  #isRowSure = false;
  /** Batches written before the present segment. */
  #batchesBefore = 0;
  #flushedBytes = 0;
  #failure: ConclaveError | undefined;
  readonly #stats = { ...(NO_STATS as { -readonly [K in keyof LogStats]: number }) };

  /** Opens or begins the log. Throws `DATA_CORRUPT`, `DATA_VERSION`, `STORAGE`. */
  constructor(options: SegmentedLogOptions) {
    this.#files = options.files;
    this.#crc = options.crc;
    this.#durable = (options.fsync ?? 'always') === 'always';
    this.#sizes = options.segmentSizes ?? SEGMENT_SIZES;
    const disk = { files: this.#files, crc: this.#crc };
    this.#segments = this.#attempt('open', () => openSegments(disk));
    const isNew = this.#segments.length === 0;
    if (isNew) this.#attempt('begin', () => this.#begin(options.logId));
    this.#recovery = recoverRecords(disk, this.#segments, {
      durable: this.#durable,
      isNew,
      clearedBytesMax: this.#sizes.firstBytes,
    });
    this.archive = new StoredRecords(disk, this.#segments);
  }

  records(): Iterable<Uint8Array> {
    this.#assertUsable();
    if (this.#recordsTaken || this.#recovery === undefined) {
      throw new Error('the records of a log can be read once, before the first append');
    }
    this.#recordsTaken = true;
    // Not the generator itself: a loop that breaks off would end it before the log's end is found.
    return { [Symbol.iterator]: () => ({ next: () => this.#nextRecord() }) };
  }

  append(record: Uint8Array | readonly Uint8Array[], token: number): number {
    if (this.#file === undefined || this.#failure !== undefined) this.#ready();
    const length = recordBytes(record);
    assertRecordBytes(length);
    // A turn that writes more than one batch may hold is cut: no record is in two batches.
    if (!this.#gathered.hasRoomFor(length)) {
      if (this.#away === undefined) this.sync();
      else this.#gathered.cut();
    }
    this.#stats.recordCount++;
    return this.archive.appended(this.#gathered.append(record, length, token));
  }

  sync(): number {
    if (this.#inFlight) this.settle();
    while (this.flush()) this.settle();
    return this.#settled;
  }

  /**
   * Writes what was appended, as a batch. Returns false if that was nothing, or if the batch before
   * still waits for `settle()`. Throws `STORAGE`.
   */
  flush(): boolean {
    this.#ready();
    if (this.#inFlight || this.#gathered.isEmpty) return false;
    const bytes = this.#sealed();
    this.#attempt('write', () => this.#write(bytes));
    this.#inFlight = true;
    const { oldest } = this.#gathered;
    this.#flushed = oldest.upTo;
    this.archive.flushed(oldest);
    this.#stats.batchCount++;
    this.#gathered.drop();
    return true;
  }

  /**
   * Has the flushed batch synced by the thread pool. Calls `done` once, soon: then `settle()` says
   * what has come of it, without waiting, and not before.
   */
  settleSoon(done: () => void): void {
    this.#assertUsable();
    this.#away = 'syncing';
    const file = this.#unnamed?.file ?? (this.#file as SegmentFile);
    const name = this.#unnamed?.segment.name;
    syncAway(this.#files, { file, name, isDurable: this.#durable }, (synced) => {
      this.#away = synced;
      done();
    });
  }

  /** Makes the flushed batch durable; returns the last token that is. Throws `STORAGE`. */
  settle(): number {
    this.#assertUsable();
    if (!this.#inFlight) return this.#settled;
    if (this.#away === 'syncing') throw new Error('the disk has not said what became of a batch');
    this.#attempt('sync', () => this.#settle());
    this.#inFlight = false;
    this.#away = undefined;
    this.#settled = this.#flushed;
    this.archive.settled(this.#lastOffset);
    return this.#settled;
  }

  truncateBefore(sequence: number, segmentsMax = Number.POSITIVE_INFINITY): boolean {
    this.#ready();
    return this.#attempt('drop a segment', () => {
      for (let left = segmentsMax; ; left--) {
        const [oldest, next] = this.#segments;
        if (oldest === undefined || next === undefined) return false;
        if (next.header.firstSequence > sequence) return false;
        if (left === 0) return true;
        if (this.#durable && !this.#isRowSure) {
          layGhost({ files: this.#files, crc: this.#crc }, oldest);
        }
        this.#isRowSure = true;
        // Each removal is durable before the next: a crash must not leave a gap in the row.
        this.#files.remove(oldest.name);
        this.#segments.shift();
      }
    });
  }

  secure(): void {
    this.#assertUsable();
    if (!this.#durable) this.#attempt('sync', () => this.#files.syncDirectory());
  }

  firstSequence(): number {
    return (this.#segments[0] as OpenSegment).header.firstSequence;
  }

  /** Where the last durable batch begins: damage before it is no torn write. For tests. */
  lastBatchOffset(): number {
    this.#ready();
    return this.#lastOffset;
  }

  /** How many bytes of a torn tail recovery has cut. */
  tornBytes(): number {
    this.#ready();
    return this.#tornBytes;
  }

  /** Whether recovery has left something of a torn tail where the log goes on. For tests. */
  hasDebris(): boolean {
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
      }
    } finally {
      this.#failure ??= new ConclaveError('CLOSED', `the log in ${this.#files.path} is closed`);
      this.#file?.close();
      this.#unnamed?.file.close();
      this.#files.close();
    }
  }

  /** The first segment: its header is durable before it gets its name. */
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
    this.#gathered.begin(end.nextSequence);
    this.archive.recovered(end.nextSequence);
    this.#offset = end.offset;
    this.#lastOffset = end.lastOffset;
    this.#tornBytes = end.tornBytes;
    this.#isClosed = end.isClosed;
    const last = this.#segments.at(-1) as OpenSegment;
    this.#file = this.#attempt('open', () => this.#files.open(last.name));
    if (!end.isClosed && end.offset >= PREPARE_FROM_BYTES) this.#prepareFor(0);
    return { done: true, value: undefined };
  }

  /** Throws if the log has failed; reads what recovery has left. */
  #ready(): void {
    this.#assertUsable();
    while (this.#recovery !== undefined) this.#nextRecord();
  }

  #assertUsable(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** The oldest batch, completed for the place where it will stand. */
  #sealed(): Uint8Array {
    const { recordsBytes, recordCount, firstSequence, bytes } = this.#gathered.oldest;
    let segment = this.#segments.at(-1) as OpenSegment;
    let offset = this.#offset;
    if (this.#isClosed || offset + bytes.length > segment.header.capacityBytes) {
      segment = this.#turnOver(segment, bytes.length);
      offset = SEGMENT_HEADER_BYTES;
    }
    const { seed } = segment;
    const batch = { recordsBytes, firstSequence, recordCount, seed, offset };
    sealBatch(bytes, batch, this.#crc);
    return bytes;
  }

  /** Begins a segment, which gets its name only once its first batch is durable. */
  #turnOver(last: OpenSegment, bytesNeeded: number): OpenSegment {
    const size = Math.max(this.#sizeAfter(last), SEGMENT_HEADER_BYTES + bytesNeeded);
    const header = {
      number: last.header.number + 1,
      firstSequence: this.#gathered.oldest.firstSequence,
      logId: last.header.logId,
      capacityBytes: size,
    };
    const segment = this.#segmentOf(header);
    this.#attempt('begin a segment', () => {
      const file = this.#files.create(size);
      this.#unnamed = { file, segment };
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
    if (this.#unnamed !== undefined) this.#unnamed.file.write(SEGMENT_HEADER_BYTES, bytes);
    else {
      (this.#file as SegmentFile).write(this.#offset, bytes);
      this.#offset += bytes.length;
    }
    this.#stats.writtenBytes += bytes.length;
    this.#flushedBytes = bytes.length;
  }

  #settle(): void {
    const file = this.#unnamed?.file ?? (this.#file as SegmentFile);
    const away = this.#away as SyncedAway | undefined;
    if (away?.error != null) throw away.error;
    if (this.#durable) this.#noteSync(away?.micros ?? syncNow(this.#files, file));
    if (this.#unnamed === undefined) {
      this.#lastOffset = this.#offset - this.#flushedBytes;
      const isFirst = this.#lastOffset < PREPARE_FROM_BYTES && this.#offset >= PREPARE_FROM_BYTES;
      if (isFirst) this.#prepareFor(this.#flushedBytes);
      return;
    }
    const { segment } = this.#unnamed;
    const meanBatchBytes = this.#offset / Math.max(1, this.#stats.batchCount - this.#batchesBefore);
    this.#batchesBefore = this.#stats.batchCount;
    if (away?.isPublished !== true) this.#files.publish(file, segment.name);
    this.#unnamed = undefined;
    this.#file?.close();
    this.#file = file;
    this.#offset = SEGMENT_HEADER_BYTES + this.#flushedBytes;
    this.#lastOffset = SEGMENT_HEADER_BYTES;
    this.#segments.push(segment);
    this.#prepareFor(meanBatchBytes);
  }

  #prepareFor(batchBytes: number): void {
    if (batchBytes >= PREPARE_BELOW_BYTES) return;
    this.#files.prepare(this.#sizeAfter(this.#segments.at(-1) as OpenSegment));
  }

  #noteSync(micros: number): void {
    this.#stats.syncCount++;
    this.#stats.syncMicrosTotal += micros;
    if (micros > this.#stats.syncMicrosMax) this.#stats.syncMicrosMax = micros;
  }

  /** Whatever fails in here ends the log for good: nobody knows any more what the disk holds. */
  #attempt<T>(what: string, run: () => T): T {
    try {
      return run();
    } catch (error) {
      this.#failure = storageError(this.#files.path, what, error);
      throw this.#failure;
    }
  }
}
