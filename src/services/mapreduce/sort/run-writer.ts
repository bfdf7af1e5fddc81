/**
 * Writes sorted runs. A run is a file of one or more sections, and a section is a sequence of
 * `varint key length, key, varint value length, value`. Each reduce task reads one section of each
 * map's output. The coordinator stores the length and CRC-32 of every section.
 */
import { closeSync, openSync, writeSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import type { ResultFile } from '../../../../machines/mapreduce/job-spec.js';
import { renameFile } from '../../../runtime/storage/held-files.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { IoError } from '../attempt-errors.js';
import { type RecordStream, VARINT_BYTES_MAX, writeVarint } from './record-stream.js';

const BUFFER_BYTES = 1 << 18;

/** A buffered, append-only file that has a temporary name until it is committed. */
export class AtomicFile {
  readonly #path: string;
  readonly #temporary: string;
  readonly #fd: number;
  #buffer = Buffer.allocUnsafeSlow(BUFFER_BYTES);
  #used = 0;
  #written = 0;
  #checksum = 0;

  constructor(path: string) {
    this.#path = path;
    this.#temporary = `${path}.tmp`;
    this.#fd = attempt(this.#temporary, () => openSync(this.#temporary, 'w'));
  }

  /** Bytes appended so far. */
  get size(): number {
    return this.#written + this.#used;
  }

  /** Returns the buffer with at least `sizeBytes` free. The caller writes at the offset `at`. */
  reserve(sizeBytes: number): Buffer {
    if (this.#used + sizeBytes > this.#buffer.length) {
      this.#flush();
      if (sizeBytes > this.#buffer.length) this.#buffer = Buffer.allocUnsafeSlow(sizeBytes);
    }
    return this.#buffer;
  }

  get at(): number {
    return this.#used;
  }

  /** Records that the caller has filled the reserved space up to `end`. */
  advance(end: number): void {
    this.#used = end;
  }

  /** Returns the CRC-32 of the bytes appended since the last call. */
  takeChecksum(): number {
    this.#flush();
    const checksum = this.#checksum;
    this.#checksum = 0;
    return checksum;
  }

  /** Closes the file and renames it, so that the final name always refers to a complete file. */
  commit(): void {
    this.#flush();
    attempt(this.#path, () => {
      closeSync(this.#fd);
      renameFile(this.#temporary, this.#path);
    });
  }

  #flush(): void {
    if (this.#used === 0) return;
    const bytes = this.#buffer.subarray(0, this.#used);
    this.#checksum = crc32(bytes, this.#checksum);
    attempt(this.#temporary, () => {
      for (let from = 0; from < bytes.length; ) from += writeSync(this.#fd, bytes, from);
    });
    this.#written += this.#used;
    this.#used = 0;
  }
}

function attempt<T>(path: string, work: () => T): T {
  try {
    return work();
  } catch (cause) {
    throw new IoError(`cannot write ${path}: ${messageOf(cause)}`, { cause });
  }
}

/** Writes sections one after another. `endSection` completes each one. */
export class RunWriter {
  readonly #path: string;
  readonly #file: AtomicFile;
  #sectionStart = 0;
  #records = 0;

  constructor(path: string) {
    this.#path = path;
    this.#file = new AtomicFile(path);
  }

  /** Appends a pair. Within a section, keys must be in ascending order. */
  write(
    keyBytes: Uint8Array,
    keyStart: number,
    keyEnd: number,
    valueBytes: Uint8Array,
    valueStart: number,
    valueEnd: number,
  ): void {
    const keyLength = keyEnd - keyStart;
    const valueLength = valueEnd - valueStart;
    const buffer = this.#file.reserve(keyLength + valueLength + 2 * VARINT_BYTES_MAX);
    let at = writeVarint(buffer, this.#file.at, keyLength);
    at = copy(keyBytes, keyStart, keyEnd, buffer, at);
    at = writeVarint(buffer, at, valueLength);
    at = copy(valueBytes, valueStart, valueEnd, buffer, at);
    this.#file.advance(at);
    this.#records++;
  }

  /** Appends the remaining pairs of a stream. */
  writeAll(stream: RecordStream): void {
    while (stream.next()) {
      const { bytes } = stream;
      this.write(bytes, stream.keyStart, stream.keyEnd, bytes, stream.valueStart, stream.valueEnd);
    }
  }

  /** Ends a section, which may be empty. */
  endSection(partition: number): ResultFile {
    const checksum = this.#file.takeChecksum();
    const offset = this.#sectionStart;
    const bytes = this.#file.size - offset;
    const section = {
      partition,
      path: this.#path,
      offset,
      bytes,
      records: this.#records,
      checksum,
    };
    this.#sectionStart = this.#file.size;
    this.#records = 0;
    return section;
  }

  commit(): void {
    this.#file.commit();
  }
}

/** Copies short ranges with a loop, which is faster than a native call. */
function copy(from: Uint8Array, start: number, end: number, to: Buffer, at: number): number {
  if (end - start > 64) {
    to.set(from.subarray(start, end), at);
    return at + end - start;
  }
  let i = at;
  for (let j = start; j < end; j++) to[i++] = from[j] as number;
  return i;
}
