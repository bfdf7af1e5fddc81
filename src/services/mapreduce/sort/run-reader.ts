/** Reads one section of a sorted run as a stream of pairs, checking its length and checksum. */
import { closeSync, openSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import type { AttemptId, ResultFile } from '../../../../machines/mapreduce/job-spec.js';
import { readFully } from '../../../runtime/storage/files/full-transfers.js';
import { InputLostError } from '../attempt-errors.js';
import { allocateBlock, type ByteBlock, EMPTY_BLOCK } from './byte-block.js';
import { type RecordStream, VARINT_BYTES_MAX } from './record-stream.js';

const SHORT_PAIR_BYTES = 1 + 2 * 0x80;

export interface SectionOptions {
  readonly file: ResultFile;
  /** The attempt that wrote the section. The error names it if the section is corrupt. */
  readonly writer: AttemptId;
  /** The size of the read buffer, which grows if a pair is larger. */
  readonly bufferBytes: number;
  /** Called with the number of bytes after each read. */
  readonly onBytes?: ((bytes: number) => void) | undefined;
}

/** Opens the file on the first read, and closes it at the end of the section. */
export class SectionReader implements RecordStream {
  readonly #options: SectionOptions;
  block: ByteBlock;
  #fd: number | undefined;
  /** Buffer offsets: the end of the data, the start of the current pair, and the read position. */
  #filled = 0;
  #start = 0;
  #at = 0;
  #unread: number;
  #checksum = 0;
  sharedBytes = 0;
  keyStart = 0;
  keyEnd = 0;
  valueStart = 0;
  valueEnd = 0;

  constructor(options: SectionOptions) {
    this.#options = options;
    this.#unread = options.file.bytes;
    this.block = allocateBlock(Math.min(options.bufferBytes, options.file.bytes));
  }

  next(): boolean {
    return this.#nextShortPair() || this.#nextPair();
  }

  /** The fast path, for a pair that is in the buffer and whose lengths take one byte each. */
  #nextShortPair(): boolean {
    const { bytes } = this.block;
    const at = this.#at;
    if (at + SHORT_PAIR_BYTES > this.#filled) return false;
    const sharedBytes = bytes[at] as number;
    const keyLength = bytes[at + 1] as number;
    if (keyLength >= 0x80 || sharedBytes > keyLength) return false;
    const keyEnd = at + 2 + keyLength;
    const valueLength = bytes[keyEnd] as number;
    if (valueLength >= 0x80) return false;
    this.sharedBytes = sharedBytes;
    this.keyStart = at + 2;
    this.keyEnd = keyEnd;
    this.valueStart = keyEnd + 1;
    this.valueEnd = keyEnd + 1 + valueLength;
    this.#at = this.valueEnd;
    return true;
  }

  #nextPair(): boolean {
    if (this.#at === this.#filled && this.#unread === 0) {
      this.#end();
      return false;
    }
    this.#start = this.#at;
    this.sharedBytes = this.#length();
    const keyLength = this.#length();
    if (this.sharedBytes > keyLength) throw this.#corrupt('has an impossible length');
    this.#need(keyLength);
    const keyOffset = this.#at - this.#start;
    this.#at += keyLength;
    const valueLength = this.#length();
    this.#need(valueLength);
    this.keyStart = this.#start + keyOffset;
    this.keyEnd = this.keyStart + keyLength;
    this.valueStart = this.#at;
    this.#at += valueLength;
    this.valueEnd = this.#at;
    return true;
  }

  #length(): number {
    let value = 0;
    let scale = 1;
    for (let size = 0; size < VARINT_BYTES_MAX; size++) {
      this.#need(1);
      const byte = this.block.bytes[this.#at++] as number;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
      scale *= 128;
    }
    throw this.#corrupt('has an impossible length');
  }

  #need(bytes: number): void {
    if (this.#at + bytes > this.#filled) this.#refill(bytes);
  }

  /**
   * Moves the current pair to the front of the buffer, and reads until `bytes` more are available.
   */
  #refill(bytes: number): void {
    const total = this.#at - this.#start + bytes;
    if (total - (this.#filled - this.#start) > this.#unread) {
      throw this.#corrupt('ends within a pair');
    }
    if (total > this.block.bytes.length) {
      const larger = allocateBlock(Math.max(total, this.block.bytes.length * 2));
      this.block.bytes.copy(larger.bytes, 0, this.#start, this.#filled);
      this.block = larger;
    } else {
      this.block.bytes.copyWithin(0, this.#start, this.#filled);
    }
    this.#at -= this.#start;
    this.#filled -= this.#start;
    this.#start = 0;
    while (this.#filled - this.#at < bytes) this.#read();
  }

  #read(): void {
    const { file } = this.#options;
    const wanted = Math.min(this.block.bytes.length - this.#filled, this.#unread);
    let count: number;
    try {
      this.#fd ??= openSync(file.path, 'r');
      const position = file.offset + file.bytes - this.#unread;
      count = readFully(
        this.#fd,
        this.block.bytes.subarray(this.#filled, this.#filled + wanted),
        position,
      );
    } catch (error) {
      throw this.#corrupt(`cannot be read: ${(error as Error).message}`);
    }
    if (count === 0) throw this.#corrupt('is truncated');
    const fresh = this.block.bytes.subarray(this.#filled, this.#filled + count);
    this.#checksum = crc32(fresh, this.#checksum);
    this.#filled += count;
    this.#unread -= count;
    this.#options.onBytes?.(count);
    // The checksum is verified only at the end, when earlier pairs have already been used. That is
    // safe, because the output of a failed attempt is discarded.
    if (this.#unread === 0 && this.#checksum !== file.checksum) {
      throw this.#corrupt('does not match its checksum');
    }
  }

  #end(): void {
    if (this.#fd !== undefined) closeSync(this.#fd);
    this.#fd = undefined;
    this.block = EMPTY_BLOCK;
    this.#at = 0;
    this.#filled = 0;
  }

  #corrupt(what: string): InputLostError {
    const { file, writer } = this.#options;
    return new InputLostError(writer, `map output ${file.path} (attempt ${writer}) ${what}`);
  }
}
