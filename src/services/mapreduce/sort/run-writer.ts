/**
 * Writes sorted runs. A run is a file of one or more sections, and a section is a sequence of
 * `varint key length, key, varint value length, value`. Each reduce task reads one section of each
 * map's output. The coordinator stores the length and CRC-32 of every section.
 */
import { closeSync, openSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import type { ResultFile } from '../../../../machines/mapreduce/job-spec.js';
import { writeFully } from '../../../runtime/storage/full-transfers.js';
import { renameFile } from '../../../runtime/storage/held-files.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { IoError } from '../attempt-errors.js';
import { copy, type RecordStream, VARINT_BYTES_MAX, writeVarint } from './record-stream.js';

const BUFFER_BYTES = 1 << 18;

/** A buffered, append-only file of sections. It has a temporary name until it is committed. */
export class SectionFile {
  readonly #path: string;
  readonly #temporary: string;
  readonly #fd: number;
  #buffer = Buffer.allocUnsafeSlow(BUFFER_BYTES);
  #used = 0;
  readonly #sections: ResultFile[] = [];
  /** The open section. `bytes` and `checksum` cover only the part that has been flushed. */
  #section = { offset: 0, bytes: 0, records: 0, checksum: 0 };

  constructor(path: string) {
    this.#path = path;
    this.#temporary = `${path}.tmp`;
    this.#fd = attempt(this.#temporary, () => openSync(this.#temporary, 'w'));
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

  /** Appends the record that the caller has written to the reserved space, up to `end`. */
  endRecord(end: number): void {
    this.#used = end;
    this.#section.records++;
  }

  /** Ends a section, which may be empty. */
  endSection(partition: number): ResultFile {
    this.#flush();
    const section = { partition, path: this.#path, ...this.#section };
    this.#section = { offset: section.offset + section.bytes, bytes: 0, records: 0, checksum: 0 };
    this.#sections.push(section);
    return section;
  }

  /** Closes the file and renames it, so that the final name always refers to a complete file. */
  commit(): ResultFile[] {
    this.#flush();
    attempt(this.#path, () => {
      closeSync(this.#fd);
      renameFile(this.#temporary, this.#path);
    });
    return this.#sections;
  }

  #flush(): void {
    if (this.#used === 0) return;
    const bytes = this.#buffer.subarray(0, this.#used);
    this.#section.checksum = crc32(bytes, this.#section.checksum);
    attempt(this.#temporary, () => writeFully(this.#fd, bytes));
    this.#section.bytes += this.#used;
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
export class RunWriter extends SectionFile {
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
    const buffer = this.reserve(keyLength + valueLength + 2 * VARINT_BYTES_MAX);
    let at = writeVarint(buffer, this.at, keyLength);
    at = copy(keyBytes, keyStart, keyEnd, buffer, at);
    at = writeVarint(buffer, at, valueLength);
    at = copy(valueBytes, valueStart, valueEnd, buffer, at);
    this.endRecord(at);
  }

  /** Appends the remaining pairs of a stream. */
  writeAll(stream: RecordStream): void {
    while (stream.next()) {
      const { bytes } = stream;
      this.write(bytes, stream.keyStart, stream.keyEnd, bytes, stream.valueStart, stream.valueEnd);
    }
  }
}
