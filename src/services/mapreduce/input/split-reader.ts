/**
 * Reads a split of an input file, either whole or in chunks of whole lines. A split `[start, end)`
 * owns the lines that start in it. Each line therefore belongs to exactly one split, and the
 * planner can cut a file without looking for line boundaries.
 */
import { closeSync, fstatSync, openSync } from 'node:fs';
import type { Split } from '../../../../machines/mapreduce/job-spec.js';
import { readFully } from '../../../runtime/storage/files/full-transfers.js';
import { codeOf, messageOf } from '../../../runtime/support/errors.js';
import { BadInputError, IoError } from '../attempt-errors.js';
import { inputChanged, requireUnchanged } from './input-fingerprint.js';

const LINE_FEED = 10;

export interface Chunk {
  /** Whole lines, valid until the next chunk. The file's last line may lack a line feed. */
  readonly bytes: Buffer;
  /** The chunk's offset in the file. */
  readonly offset: number;
}

/** Opens the split's file and checks it against the plan. */
export function openInput(split: Split): number {
  const fd = reading(split, () => openSync(split.path, 'r'));
  try {
    checkInput(split, fd);
    return fd;
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}

export function checkInput(split: Split, fd: number): void {
  reading(split, () => requireUnchanged(fd, split.file, split.fingerprint));
}

/** Fills `buffer` from `position`. The caller knows that the file had these bytes. */
export function fill(split: Split, fd: number, buffer: Buffer, position: number): void {
  const count = reading(split, () => readFully(fd, buffer, position));
  if (count < buffer.length) throw inputChanged(split.file, 'it was truncated');
}

/** Runs a file operation, and turns a system error into an IoError that names the input. */
function reading<T>(split: Split, operation: () => T): T {
  try {
    return operation();
  } catch (cause) {
    if (cause instanceof BadInputError) throw cause;
    const hint = ['ENOENT', 'ESTALE'].includes(codeOf(cause) ?? '')
      ? '; the file was deleted, renamed or replaced after the job started, or this machine ' +
        'cannot see it'
      : '';
    throw new IoError(`cannot read ${split.file}: ${messageOf(cause)}${hint}`, { cause });
  }
}

/** Reads the file from `start` to `end`. Throws BadInputError if the file has changed. */
export function readWhole(split: Split): Buffer {
  const fd = openInput(split);
  try {
    const bytes = reading(split, () => Buffer.allocUnsafeSlow(split.end - split.start));
    fill(split, fd, bytes, split.start);
    checkInput(split, fd);
    return bytes;
  } finally {
    closeSync(fd);
  }
}

/** Reads a split in chunks. The buffer grows only if a line does not fit into it. */
export class ChunkReader {
  readonly #split: Split;
  readonly #fd: number;
  /** The file's size when it was opened. The split's last line may extend up to here. */
  readonly #fileEnd: number;
  #buffer: Buffer;
  #filled = 0;
  /** The number of bytes at the front of the buffer that were returned as the last chunk. */
  #taken = 0;
  /** File offset of the buffer's first byte. */
  #base: number;

  constructor(split: Split, buffer: Buffer) {
    this.#split = split;
    this.#buffer = buffer;
    this.#base = split.start;
    this.#fd = openInput(split);
    try {
      const { size } = reading(split, () => fstatSync(this.#fd));
      this.#fileEnd = Math.max(size, split.end);
      if (split.start > 0) this.#skipLineBegunBefore();
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /** The buffer, which may have grown. The next reader can reuse it. */
  get buffer(): Buffer {
    return this.#buffer;
  }

  /**
   * Returns the next whole lines, or undefined at the end of the split. Throws BadInputError if the
   * file has changed. A change may not be detected until the end of the split.
   */
  next(): Chunk | undefined {
    this.#dropTaken();
    while (this.#base < this.#split.end) {
      this.#fill();
      const end = this.#endOfLines();
      if (end > 0) {
        this.#taken = end;
        return { bytes: this.#buffer.subarray(0, end), offset: this.#base };
      }
      const larger = Buffer.allocUnsafeSlow(this.#buffer.length * 2);
      this.#buffer.copy(larger, 0, 0, this.#filled);
      this.#buffer = larger;
    }
    checkInput(this.#split, this.#fd);
    return undefined;
  }

  close(): void {
    closeSync(this.#fd);
  }

  /** Skips to the split's first line, which follows the first line feed at or after `start` - 1. */
  #skipLineBegunBefore(): void {
    this.#base = this.#split.start - 1;
    while (this.#base < this.#split.end) {
      this.#fill();
      const at = this.#buffer.subarray(0, this.#filled).indexOf(LINE_FEED);
      this.#taken = at < 0 ? this.#filled : at + 1;
      this.#dropTaken();
      if (at >= 0) return;
    }
  }

  #dropTaken(): void {
    this.#buffer.copyWithin(0, this.#taken, this.#filled);
    this.#base += this.#taken;
    this.#filled -= this.#taken;
    this.#taken = 0;
  }

  #fill(): void {
    const end = Math.min(this.#buffer.length, this.#fileEnd - this.#base);
    if (end <= this.#filled) return;
    const free = this.#buffer.subarray(this.#filled, end);
    fill(this.#split, this.#fd, free, this.#base + this.#filled);
    this.#filled = end;
  }

  /** Returns the end of the split's whole lines in the buffer, or 0 if more must be read first. */
  #endOfLines(): number {
    const bytes = this.#buffer.subarray(0, this.#filled);
    const splitEnd = this.#split.end - this.#base;
    const lastLineEnd = splitEnd <= bytes.length ? bytes.indexOf(LINE_FEED, splitEnd - 1) : -1;
    if (lastLineEnd >= 0) return lastLineEnd + 1;
    const isFileEnd = this.#base + bytes.length >= this.#fileEnd;
    return isFileEnd ? bytes.length : bytes.lastIndexOf(LINE_FEED) + 1;
  }
}

/** A line feed in each byte of a word, and the mask for comparing four bytes at once. */
const LINE_FEEDS = 0x0a0a0a0a;
const LOW_BITS = 0x7f7f7f7f;
/** The four one-byte counters in a word would overflow after more additions than this. */
const ADDITIONS_MAX = 255;

/** Counts the line feeds, four bytes at a time. */
export function countLineFeeds(bytes: Uint8Array): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const end = bytes.length & ~3;
  let count = 0;
  let i = 0;
  while (i < end) {
    const stop = Math.min(end, i + 4 * ADDITIONS_MAX);
    let sums = 0;
    for (; i < stop; i += 4) {
      // A byte of `other` is zero exactly where the input has a line feed. `~(…)` sets the high bit
      // of those bytes.
      const other = view.getInt32(i, true) ^ LINE_FEEDS;
      sums = (sums + (~(((other & LOW_BITS) + LOW_BITS) | other | LOW_BITS) >>> 7)) | 0;
    }
    count += (sums & 255) + ((sums >>> 8) & 255) + ((sums >>> 16) & 255) + (sums >>> 24);
  }
  for (; i < bytes.length; i++) if (bytes[i] === LINE_FEED) count++;
  return count;
}
