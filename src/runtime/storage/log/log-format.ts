/**
 * The on-disk format of the log, and the rule that distinguishes a torn write from corruption. This
 * code is pure, and shared by the real disk and the simulator.
 *
 * A log is a sequence of segment files. A segment is preallocated with zeros, starts with a header
 * of one sector, and holds batches. A batch is usually the records of one turn, and takes one write
 * and one sync. All integers are little-endian.
 *
 *     segment  magic 8 · version 4 · number 4 · first sequence 8 · log id 8 · capacity 4 · 0… ·
 *              crc 4
 *     batch    magic 4 · length 4 · first sequence 8 · record count 4 · body crc 4 · header crc 4
 *              then `length` bytes: (record length 4 · record)…, and 1 to 8 bytes 0xA5 that pad
 *              the batch to a multiple of 8
 *
 * Checksums cover batches, not records. A batch is acknowledged as a whole, so it can be checked as
 * a whole, and a turn of 1,000 records needs only one checksum of its body. The header's checksum
 * is seeded with the log's id, the segment's number and the batch's offset. A batch from another
 * log, from an earlier use of the file or from another offset therefore fails the check.
 *
 * The torn-write rule: a batch is written only after the previous batch's sync has returned, and a
 * new segment gets its name only after its first batch is synced. A crash can therefore affect only
 * the last batch of the last segment. Either each of that batch's 512-byte sectors is written or
 * still zero, or the batch stops at some byte and is zero from there on. If the last valid batch is
 * followed by anything but zeros, that tail counts as torn only if one interrupted write explains
 * it:
 *
 * - The header is valid, nothing follows the batch, and either its last byte (which is never
 *   zero) is missing or one of its sectors is all zeros.
 * - Or the header is lost: its first byte is zero, its part in the second of two sectors is zero,
 *   or the data ends inside it. In addition no valid batch header follows, and the tail is no
 *   longer than the largest batch.
 *
 * Anything else is corruption of synced data, and truncating there would lose that data. The rule
 * also detects bit rot in the last batch, unless the payload contains a whole sector of zeros or
 * the rot has zeroed a whole sector.
 */
import { RECORD_BYTES_MAX } from './actor-log.js';
import type { Crc32 } from './crc32.js';

export const FORMAT_VERSION = 1;
export const SECTOR_BYTES = 512;
export const SEGMENT_HEADER_BYTES = SECTOR_BYTES;
export const BATCH_HEADER_BYTES = 28;
export const RECORD_HEADER_BYTES = 4;
/** The maximum size of a batch's records. A turn that writes more is split into several batches. */
export const BODY_BYTES_MAX = 2 * RECORD_BYTES_MAX;
export const LOG_ID_BYTES = 8;

/** "CONCLOG" and a non-ASCII byte, which a transfer in text mode would alter. */
const SEGMENT_MAGIC = Uint8Array.of(0x43, 0x4f, 0x4e, 0x43, 0x4c, 0x4f, 0x47, 0x8a);
/** The first byte on disk is 0xC5, which a single bit flip cannot turn into zero. */
const BATCH_MAGIC = 0x1d6ba7c5;
const TRAILER = 0xa5;
const ALIGNMENT = 8;
/** The maximum size of a batch, including its header. */
export const BATCH_BYTES_MAX = BATCH_HEADER_BYTES + BODY_BYTES_MAX + ALIGNMENT;

export interface SegmentHeader {
  /** Segments are numbered from 1. The file's name contains the same number. */
  readonly number: number;
  /** The sequence number of the first record that the segment holds or will hold. */
  readonly firstSequence: number;
  /** A random id shared by all segments of one log. */
  readonly logId: Uint8Array;
  /** The maximum size of the segment, including its header. */
  readonly capacityBytes: number;
}

export interface BatchHeader {
  readonly firstSequence: number;
  readonly recordCount: number;
  /** Bytes after the header: records and trailer. */
  readonly length: number;
  readonly bodyCrc: number;
}

/** The position of a batch, which seeds its header checksum. */
export interface BatchPlace {
  /** The `segmentSeed()` of the batch's segment. */
  readonly seed: number;
  /** Offset in the segment file. */
  readonly offset: number;
}

export function encodeSegmentHeader(header: SegmentHeader, crc: Crc32): Uint8Array {
  const bytes = new Uint8Array(SEGMENT_HEADER_BYTES);
  const view = viewOf(bytes);
  bytes.set(SEGMENT_MAGIC);
  view.setUint32(8, FORMAT_VERSION, true);
  view.setUint32(12, header.number, true);
  setUint53(view, 16, header.firstSequence);
  bytes.set(header.logId, 24);
  view.setUint32(32, header.capacityBytes, true);
  const crcAt = SEGMENT_HEADER_BYTES - 4;
  view.setUint32(crcAt, crc(bytes.subarray(0, crcAt)), true);
  return bytes;
}

/**
 * Decodes a segment header. Returns `damaged` if it is invalid, and `version` if it is valid but
 * has another format version. The magic, version and checksum keep their offsets in all versions.
 */
export function decodeSegmentHeader(
  bytes: Uint8Array,
  crc: Crc32,
): SegmentHeader | 'damaged' | 'version' {
  const view = viewOf(bytes);
  const crcAt = SEGMENT_HEADER_BYTES - 4;
  if (SEGMENT_MAGIC.some((byte, at) => bytes[at] !== byte)) return 'damaged';
  if (view.getUint32(crcAt, true) !== crc(bytes.subarray(0, crcAt))) return 'damaged';
  if (view.getUint32(8, true) !== FORMAT_VERSION) return 'version';
  return {
    number: view.getUint32(12, true),
    firstSequence: getUint53(view, 16),
    logId: bytes.slice(24, 24 + LOG_ID_BYTES),
    capacityBytes: view.getUint32(32, true),
  };
}

/** The seed for the header checksums of all batches in a segment. */
export function segmentSeed(header: SegmentHeader, crc: Crc32): number {
  const number = new Uint8Array(4);
  viewOf(number).setUint32(0, header.number, true);
  return crc(number, crc(header.logId));
}

/** The size on disk of a batch whose records, including their lengths, take `recordsBytes`. */
export function batchBytes(recordsBytes: number): number {
  const bare = BATCH_HEADER_BYTES + recordsBytes;
  return bare + ALIGNMENT - (bare % ALIGNMENT);
}

/**
 * Fills in a batch's header and trailer in place. `bytes` must be exactly `batchBytes()` long, and
 * hold the records after the space for the header.
 */
export function sealBatch(
  bytes: Uint8Array,
  batch: BatchPlace & { recordsBytes: number; firstSequence: number; recordCount: number },
  crc: Crc32,
): void {
  const view = viewOf(bytes);
  bytes.fill(TRAILER, BATCH_HEADER_BYTES + batch.recordsBytes);
  view.setUint32(0, BATCH_MAGIC, true);
  view.setUint32(4, bytes.length - BATCH_HEADER_BYTES, true);
  setUint53(view, 8, batch.firstSequence);
  view.setUint32(16, batch.recordCount, true);
  view.setUint32(20, crc(bytes.subarray(BATCH_HEADER_BYTES)), true);
  view.setUint32(24, headerCrc(bytes, 0, batch, crc), true);
}

/** Reads the batch header at index `at`. Returns undefined unless it is valid for `place`. */
export function readBatchHeader(
  bytes: Uint8Array,
  at: number,
  place: BatchPlace,
  crc: Crc32,
): BatchHeader | undefined {
  if (at + BATCH_HEADER_BYTES > bytes.length) return undefined;
  const view = viewOf(bytes);
  if (view.getUint32(at, true) !== BATCH_MAGIC) return undefined;
  if (view.getUint32(at + 24, true) !== headerCrc(bytes, at, place, crc)) return undefined;
  const length = view.getUint32(at + 4, true);
  if (length === 0 || length > BODY_BYTES_MAX + ALIGNMENT) return undefined;
  return {
    length,
    firstSequence: getUint53(view, at + 8),
    recordCount: view.getUint32(at + 16, true),
    bodyCrc: view.getUint32(at + 20, true),
  };
}

/**
 * Splits a batch body with a valid checksum into views of its records. Returns undefined if the
 * record lengths do not add up to the body, which a correct writer never produces.
 */
export function splitBody(body: Uint8Array, recordCount: number): Uint8Array[] | undefined {
  const view = viewOf(body);
  const records: Uint8Array[] = [];
  let at = 0;
  for (let n = 0; n < recordCount; n++) {
    if (at + RECORD_HEADER_BYTES > body.length) return undefined;
    const length = view.getUint32(at, true);
    at += RECORD_HEADER_BYTES;
    if (length > RECORD_BYTES_MAX || at + length > body.length) return undefined;
    records.push(body.subarray(at, at + length));
    at += length;
  }
  const rest = body.length - at;
  return rest >= 1 && rest <= ALIGNMENT ? records : undefined;
}

/** The data after the last valid batch of a segment. */
export interface Tail extends BatchPlace {
  /** The bytes from `offset` through the file's last nonzero byte. Never empty. */
  readonly bytes: Uint8Array;
}

/**
 * Applies the torn-write rule at the top of this file to the end of the last segment. Returns
 * undefined if the tail is torn and may be discarded, or else describes the corruption.
 */
export function corruptionInTail(tail: Tail, crc: Crc32): string | undefined {
  const { bytes, offset } = tail;
  const header = readBatchHeader(padded(bytes), 0, tail, crc);
  if (header !== undefined) {
    const end = BATCH_HEADER_BYTES + header.length;
    if (bytes.length > end) return 'a batch fails its checksum, and more follows it';
    // `bytes` ends at the last nonzero byte, and a complete batch ends with a nonzero byte.
    if (bytes.length < end || hasZeroSector(bytes, offset)) return undefined;
    return 'a batch fails its checksum, and no torn write explains it';
  }
  if (bytes.length > BATCH_BYTES_MAX) {
    return 'more data follows the last valid batch than one write could leave';
  }
  if (!isHeaderLost(bytes, offset)) return 'the header of a batch is damaged';
  if (hasLaterHeader(tail, crc)) return 'this batch is missing, but a later one exists';
  return undefined;
}

/** Whether the header is incomplete in one of the ways that a torn write can cause. */
function isHeaderLost(bytes: Uint8Array, offset: number): boolean {
  if (bytes[0] === 0 || bytes.length < BATCH_HEADER_BYTES) return true;
  const boundary = SECTOR_BYTES - (offset % SECTOR_BYTES);
  return boundary < BATCH_HEADER_BYTES && isZero(bytes, boundary, BATCH_HEADER_BYTES);
}

function hasLaterHeader({ bytes, seed, offset }: Tail, crc: Crc32): boolean {
  for (let at = ALIGNMENT; at + BATCH_HEADER_BYTES <= bytes.length; at += ALIGNMENT) {
    if (bytes[at] !== (BATCH_MAGIC & 0xff)) continue;
    if (readBatchHeader(bytes, at, { seed, offset: offset + at }, crc) !== undefined) return true;
  }
  return false;
}

function hasZeroSector(bytes: Uint8Array, offset: number): boolean {
  let from = 0;
  while (from < bytes.length) {
    const to = Math.min(bytes.length, from + SECTOR_BYTES - ((offset + from) % SECTOR_BYTES));
    if (isZero(bytes, from, to)) return true;
    from = to;
  }
  return false;
}

/** Whether all bytes of [from, to) are zero. */
export function isZero(bytes: Uint8Array, from: number, to: number): boolean {
  for (let at = from; at < to; at++) if (bytes[at] !== 0) return false;
  return true;
}

/** Pads a partial header with zeros to its full length. */
function padded(bytes: Uint8Array): Uint8Array {
  if (bytes.length >= BATCH_HEADER_BYTES) return bytes;
  const whole = new Uint8Array(BATCH_HEADER_BYTES);
  whole.set(bytes);
  return whole;
}

/** A CRC is a bijection of its seed, so two different offsets never give the same checksum. */
function headerCrc(bytes: Uint8Array, at: number, place: BatchPlace, crc: Crc32): number {
  return crc(bytes.subarray(at + 4, at + 24), (place.seed ^ place.offset) >>> 0);
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Stores an integer up to 2^53 in 8 bytes. */
function setUint53(view: DataView, at: number, value: number): void {
  view.setUint32(at, value % 2 ** 32, true);
  view.setUint32(at + 4, Math.floor(value / 2 ** 32), true);
}

function getUint53(view: DataView, at: number): number {
  return view.getUint32(at, true) + view.getUint32(at + 4, true) * 2 ** 32;
}
