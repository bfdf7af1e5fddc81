/**
 * Log recovery: verifies every batch, yields the records, and finds and repairs the end of the log.
 * It writes nothing until the whole log has been verified, so a corrupt log is left unchanged.
 */
import { limit } from '../../../../machines/limits.js';
import { ConclaveError, codeOf, isDiskFull } from '../../support/errors.js';
import type { Crc32 } from './crc32.js';
import { type LogFiles, type SegmentFile, withFile } from './log-files.js';
import {
  BATCH_BYTES_MAX,
  BATCH_HEADER_BYTES,
  corruptionInTail,
  decodeSegmentHeader,
  encodeSegmentHeader,
  FORMAT_VERSION,
  isZero,
  readBatchHeader,
  SEGMENT_HEADER_BYTES,
  type SegmentHeader,
  segmentSeed,
  splitBody,
} from './log-format.js';

/** The read-ahead size, which matters when batches are small. */
const WINDOW_BYTES = limit('log.readAheadBytes', 256 * 1024, [64, 2048]);
/** The size of each write that zeroes part of a segment. */
const ZEROS_BYTES = limit('log.zeroingBytes', 1024 * 1024, [1024, 4096]);

export interface OpenSegment {
  readonly name: string;
  readonly header: SegmentHeader;
  readonly seed: number;
  /** The end of the last batch. It is set once the log has moved on to a later segment. */
  endOffset?: number;
}

/** The position for the next batch. */
export interface LogEnd {
  /** Offset in the last segment. */
  readonly offset: number;
  /** The offset of that segment's last batch. Equals `offset` if the segment is empty. */
  readonly lastOffset: number;
  readonly nextSequence: number;
  /** The size of the torn tail that was discarded. */
  readonly tornBytes: number;
  /** The next batch must start a new segment. */
  readonly isClosed: boolean;
}

export interface Disk {
  readonly files: LogFiles;
  readonly crc: Crc32;
}

const NAME_DIGITS = 8;

export function segmentName(number: number): string {
  return `${String(number).padStart(NAME_DIGITS, '0')}.log`;
}

/** Reads the headers of all segments, oldest first. Throws `DATA_CORRUPT`, `DATA_VERSION`. */
export function openSegments({ files, crc }: Disk, names = files.list()): OpenSegment[] {
  const segments: OpenSegment[] = [];
  for (const name of names) {
    withFile(files, name, (file) => {
      const header = readHeader(file, crc);
      checkSegmentOrder(file, name, header, segments.at(-1)?.header);
      segments.push({ name, header, seed: segmentSeed(header, crc) });
    });
  }
  return segments;
}

function readHeader(file: SegmentFile, crc: Crc32): SegmentHeader {
  const header = decodeSegmentHeader(file.read(0, SEGMENT_HEADER_BYTES), crc);
  if (header === 'damaged') throw corrupt(file, 0, 'the header of the segment is damaged');
  if (header === 'version') {
    throw new ConclaveError(
      'DATA_VERSION',
      `${file.path} was not written by version ${FORMAT_VERSION} of the log's format; ` +
        'use the release that wrote it',
    );
  }
  return header;
}

/** Checks that a segment's number matches its name and follows the previous segment's. */
function checkSegmentOrder(
  file: SegmentFile,
  name: string,
  header: SegmentHeader,
  before: SegmentHeader | undefined,
): void {
  if (segmentName(header.number) !== name) {
    throw corrupt(file, 0, `the segment number ${header.number} does not match the file name`);
  }
  if (before === undefined) return;
  if (header.number !== before.number + 1) {
    throw corrupt(file, 0, `segment ${before.number + 1}, the one before, is missing`);
  }
  if (before.logId.some((byte, at) => header.logId[at] !== byte)) {
    throw corrupt(file, 0, 'the segment belongs to another log');
  }
}

export interface RecoveryOptions {
  /** Whether recovery syncs its writes. */
  readonly durable: boolean;
  /** This incarnation has just created the log, so there is nothing to repair. */
  readonly isNew: boolean;
  /**
   * If the last segment has more unused bytes than this, recovery starts a new segment instead of
   * zeroing them.
   */
  readonly clearedBytesMax: number;
  /** See `LogIdentity.syncedEnd`. A log that ends earlier is corrupt, and not torn. */
  readonly syncedEnd?: number | undefined;
}

/**
 * Yields all records, then prepares the end of the log for writing and returns its position.
 * `segments` must not be empty.
 */
export function* recoverRecords(
  disk: Disk,
  segments: readonly OpenSegment[],
  options: RecoveryOptions,
): Generator<Uint8Array, LogEnd> {
  let sequence = (segments[0] as OpenSegment).header.firstSequence;
  for (const [index, segment] of segments.entries()) {
    const isLast = index === segments.length - 1;
    const file = disk.files.open(segment.name);
    try {
      if (segment.header.firstSequence !== sequence) {
        const first = segment.header.firstSequence;
        throw corrupt(file, 0, `the segment begins at record ${first}, not ${sequence}`);
      }
      const reader = new SegmentReader(file, segment, disk.crc);
      // A segment ends where the next one starts. A tail that an earlier recovery discarded may
      // reappear after a power failure, and must not be read.
      const end = segments[index + 1]?.header.firstSequence ?? Number.POSITIVE_INFINITY;
      for (const records of reader.batches(end)) yield* records;
      sequence = reader.nextSequence;
      if (!isLast) {
        if (sequence < end) reader.assertNothingFollows();
        // Without a synced end, the next segment is reported, so that a repair removes it.
        reader.assertReaches(Math.min(end, options.syncedEnd ?? 0));
        segment.endOffset = reader.offset;
        continue;
      }
      reader.assertReaches(options.syncedEnd ?? 0);
      const repaired = repairTail(disk.files, reader, options);
      const { offset, lastOffset } = reader;
      return { offset, lastOffset, nextSequence: sequence, ...repaired };
    } finally {
      file.close();
    }
  }
  throw new Error('a log without segments has no end');
}

/**
 * Discards a torn tail, and makes sure that the recovered data is on disk and not only in the page
 * cache. After a failed sync the cache can hold data that never reached the disk and still be
 * marked clean (fsyncgate). Only the last batch can be in that state, so it is written again.
 *
 * The zeros after the last batch have the same problem. An earlier recovery may have zeroed a torn
 * tail in the cache only, and part of that tail could later reappear after the next batch. This
 * function therefore zeroes the space after the last batch again, up to `BATCH_BYTES_MAX` bytes.
 *
 * If the segment has more than `clearedBytesMax` unused bytes and the disk has space, only the torn
 * tail is zeroed, and the next batch starts a new segment.
 *
 * A crash during this repair leaves another torn tail, which the next recovery discards.
 */
function repairTail(
  files: LogFiles,
  reader: SegmentReader,
  { durable, isNew, clearedBytesMax }: RecoveryOptions,
): Pick<LogEnd, 'tornBytes' | 'isClosed'> {
  if (isNew) {
    // Subdirectories created next to the log must survive a power failure too.
    if (durable) files.syncDirectory();
    return { tornBytes: 0, isClosed: false };
  }
  const tornBytes = reader.tornBytes();
  const { file, segment, offset, lastOffset } = reader;
  if (durable && reader.batchCount <= 1) {
    rewriteSegment(files, reader);
    return { tornBytes, isClosed: false };
  }
  if (offset > lastOffset) file.write(lastOffset, file.read(lastOffset, offset - lastOffset));
  const unusedBytes = segment.header.capacityBytes - offset;
  const isClosed =
    durable && unusedBytes > clearedBytesMax && files.hasRoomFor(segment.header.capacityBytes);
  clear(file, offset, durable && !isClosed ? Math.min(unusedBytes, BATCH_BYTES_MAX) : tornBytes);
  if (durable) {
    file.sync();
    files.syncDirectory();
  }
  return { tornBytes, isClosed };
}

/** Overwrites part of a file with zeros. */
export function clear(file: SegmentFile, from: number, length: number): void {
  const zeros = new Uint8Array(Math.min(length, ZEROS_BYTES()));
  for (let done = 0; done < length; done += zeros.length) {
    file.write(from + done, zeros.subarray(0, Math.min(zeros.length, length - done)));
  }
}

/**
 * Replaces a segment that holds at most one batch with a copy of itself. The directory sync that
 * published the segment may have failed. The file name is then visible but may not be on disk.
 * Syncing again would not help, because the kernel considers the directory clean.
 */
function rewriteSegment(files: LogFiles, { file, segment, offset }: SegmentReader): void {
  const copy = files.create(segment.header.capacityBytes);
  try {
    copy.write(0, file.read(0, offset));
    copy.sync();
    // Windows cannot replace an open file.
    file.close();
    files.publish(copy, segment.name);
  } finally {
    copy.close();
  }
}

/**
 * Makes the previous segment deletion durable. Call this before an incarnation deletes its first
 * segment.
 *
 * The directory sync of that earlier deletion may have failed. The segment is then invisible but
 * may still be on disk, and another sync would find nothing to write (fsyncgate). After the next
 * deletion, a power failure could leave a gap in the segment numbers. To prevent that, this
 * function creates an empty segment with the old name and deletes it durably.
 *
 * Returns false if the disk has no space for that file. No segment may be deleted then.
 */
export function redoLastDeletion({ files, crc }: Disk, { header }: OpenSegment): boolean {
  // An interrupted call can leave its placeholder, whose name may not be on disk. A second one
  // could then cause a gap, and is not needed: the segment before it was deleted durably.
  if (header.number === 1 || isPlaceholder(header)) return true;
  const placeholder = { ...header, number: header.number - 1, capacityBytes: SEGMENT_HEADER_BYTES };
  let file: SegmentFile;
  try {
    file = files.create(placeholder.capacityBytes);
  } catch (error) {
    if (isDiskFull(error)) return false;
    throw error;
  }
  try {
    file.write(0, encodeSegmentHeader(placeholder, crc));
    file.sync();
    files.publish(file, segmentName(placeholder.number));
  } finally {
    file.close();
  }
  files.remove(segmentName(placeholder.number));
  return true;
}

/** Whether a segment is the empty file of an interrupted `redoLastDeletion`. */
export function isPlaceholder(header: SegmentHeader): boolean {
  return header.capacityBytes === SEGMENT_HEADER_BYTES;
}

/**
 * Makes sure that no deleted segment comes back. The log must not be open. Returns false if the
 * disk is too full for that.
 */
export function secureDeletions(disk: Disk): boolean {
  let oldest: OpenSegment | undefined;
  try {
    [oldest] = openSegments(disk);
  } catch (error) {
    // A missing or invalid log is reported when its actor starts.
    if (!(error instanceof ConclaveError) && codeOf(error) !== 'ENOENT') throw error;
  }
  if (oldest === undefined) return true;
  try {
    if (!isPlaceholder(oldest.header)) return redoLastDeletion(disk, oldest);
    disk.files.remove(oldest.name);
    return true;
  } catch (error) {
    // A rename can need space too, and some file systems report a full disk only in a sync.
    if (isDiskFull(error)) return false;
    throw error;
  }
}

/** Reads a segment's batches, starting at the first one or at the position given to `beginAt`. */
export class SegmentReader {
  readonly file: SegmentFile;
  readonly segment: OpenSegment;
  readonly #crc: Crc32;
  /** Cached, because a segment can hold 100,000 batches. */
  readonly #sizeBytes: number;
  /** The offset of the next batch. After reading, this is the end of the valid data. */
  offset = SEGMENT_HEADER_BYTES;
  /** The offset of the last valid batch. Equals `offset` if there is none. */
  lastOffset = SEGMENT_HEADER_BYTES;
  nextSequence: number;
  /** The number of valid batches read. */
  batchCount = 0;
  #window: Uint8Array = new Uint8Array(0);
  #windowAt = 0;

  constructor(file: SegmentFile, segment: OpenSegment, crc: Crc32) {
    this.file = file;
    this.#sizeBytes = file.sizeBytes();
    this.segment = segment;
    this.#crc = crc;
    this.nextSequence = segment.header.firstSequence;
  }

  /** `sequence` is the sequence number of the first record in the batch at `offset`. */
  beginAt(offset: number, sequence: number): void {
    this.offset = offset;
    this.nextSequence = sequence;
  }

  /** Yields the batches that begin below the sequence number `end`. */
  *batches(end: number): Generator<readonly Uint8Array[], void> {
    while (this.nextSequence < end) {
      const records = this.#nextBatch();
      if (records === undefined) return;
      yield records;
    }
  }

  #nextBatch(): Uint8Array[] | undefined {
    const { offset, file } = this;
    const place = { seed: this.segment.seed, offset };
    const header = readBatchHeader(this.#read(offset, BATCH_HEADER_BYTES), 0, place, this.#crc);
    if (header === undefined) return undefined;
    // A batch that extends past the end of the file is torn or corrupt. Do not allocate for it.
    const bodyAt = offset + BATCH_HEADER_BYTES;
    if (bodyAt + header.length > this.#sizeBytes) return undefined;
    const body = this.#read(bodyAt, header.length);
    if (this.#crc(body) !== header.bodyCrc) return undefined;
    const records = splitBody(body, header.recordCount);
    if (records === undefined) throw corrupt(file, offset, 'the lengths of records are wrong');
    if (header.firstSequence !== this.nextSequence) {
      const found = header.firstSequence;
      throw corrupt(file, offset, `a batch begins at record ${found}, not ${this.nextSequence}`);
    }
    this.lastOffset = offset;
    this.offset = bodyAt + header.length;
    this.nextSequence += records.length;
    this.batchCount++;
    return records;
  }

  #read(offset: number, length: number): Uint8Array {
    let from = offset - this.#windowAt;
    if (from < 0 || from + length > this.#window.length) {
      const left = Math.min(WINDOW_BYTES(), this.#sizeBytes - offset);
      this.#window = this.file.read(offset, Math.max(length, left));
      this.#windowAt = offset;
      from = 0;
    }
    return this.#window.subarray(from, from + length);
  }

  /** Throws `DATA_CORRUPT` unless all records below `end` have been read. */
  assertReaches(end: number): void {
    if (this.nextSequence >= end) return;
    const lost = `records ${this.nextSequence} to ${end - 1}`;
    throw corrupt(this.file, this.offset, `${lost} were synced, but are missing or invalid`);
  }

  assertNothingFollows(): void {
    const end = this.#lastByteEnd();
    if (end > this.offset) {
      throw corrupt(this.file, this.offset, 'this batch is invalid, but later segments exist');
    }
  }

  /** The size of the torn tail, or 0 if there is none. Throws `DATA_CORRUPT` on corruption. */
  tornBytes(): number {
    const { offset, file } = this;
    const length = this.#lastByteEnd() - offset;
    if (length === 0) return 0;
    const tail = { bytes: this.#read(offset, length), offset, seed: this.segment.seed };
    const corruption = corruptionInTail(tail, this.#crc);
    if (corruption !== undefined) throw corrupt(file, offset, corruption);
    return length;
  }

  /** The position after the file's last nonzero byte, but at least `offset`. */
  #lastByteEnd(): number {
    let to = this.#sizeBytes;
    while (to > this.offset) {
      const from = Math.max(this.offset, to - WINDOW_BYTES());
      const bytes = this.file.read(from, to - from);
      const length = lengthWithoutZeros(bytes);
      if (length > 0) return from + length;
      to = from;
    }
    return this.offset;
  }
}

/** The length of `bytes` without trailing zeros. */
function lengthWithoutZeros(bytes: Uint8Array): number {
  let length = bytes.length;
  // Scan by words first, because a new segment is megabytes of zeros. `bytes` has its own buffer,
  // so it is aligned.
  const words = new Int32Array(bytes.buffer, bytes.byteOffset, length >>> 2);
  if (isZero(bytes, words.length * 4, length)) {
    let word = words.length;
    while (word > 0 && words[word - 1] === 0) word--;
    length = word * 4;
  }
  while (length > 0 && bytes[length - 1] === 0) length--;
  return length;
}

/** The end of the message for a corrupt file. A store replaces it with what it does next. */
export const CORRUPTION_ADVICE =
  '. Nothing was changed; unless other replicas can rebuild the data, restore a backup.';

/** Corruption that a torn write cannot explain, with the position at which the valid data ends. */
export class CorruptLogError extends ConclaveError {
  /** The segment's path. */
  readonly path: string;
  /** The offset in the segment. 0 means that the whole segment is invalid. */
  readonly offset: number;

  constructor(path: string, offset: number, what: string) {
    super('DATA_CORRUPT', `${path} is damaged at byte ${offset}: ${what}${CORRUPTION_ADVICE}`);
    this.path = path;
    this.offset = offset;
  }
}

/** The error for a file that has lost its end while it was open. */
export function truncated(path: string, bytesMin: number): ConclaveError {
  const problem = `${path} was truncated while in use; it had at least ${bytesMin} bytes`;
  return new ConclaveError('DATA_CORRUPT', problem + CORRUPTION_ADVICE);
}

/**
 * Throws `DATA_CORRUPT` if a segment was truncated before `offset`, which is the end of its header
 * or of a batch. The file's size cannot show that, because a later write extends the file again.
 * The hole reads as zeros, though, and a batch never ends with a zero.
 */
export function assertDataBefore(file: SegmentFile, offset: number, crc: Crc32): void {
  const isThere =
    offset === SEGMENT_HEADER_BYTES
      ? decodeSegmentHeader(file.read(0, offset), crc) !== 'damaged'
      : file.read(offset - 1, 1)[0] !== 0;
  if (!isThere) throw truncated(file.path, offset);
}

function corrupt({ path }: SegmentFile, offset: number, what: string): CorruptLogError {
  return new CorruptLogError(path, offset, what);
}
