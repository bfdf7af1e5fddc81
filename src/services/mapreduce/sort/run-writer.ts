/**
 * Writes sorted runs. A run is a file of one or more sections, and a section is a sequence of
 * `shared bytes, key length, key, value length, value`, with the numbers as varints. Each reduce
 * task reads one section of each map's output. The coordinator stores the length and CRC-32 of
 * every section. Only the version of Conclave that planned a job reads its runs.
 */
import { closeSync, mkdirSync, openSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import type { ResultFile } from '../../../../machines/mapreduce/job-spec.js';
import { writeFully } from '../../../runtime/storage/files/full-transfers.js';
import { renameFile } from '../../../runtime/storage/files/held-files.js';
import { messageOf } from '../../../runtime/support/errors.js';
import { IoError } from '../attempt-errors.js';
import { allocateBlock, type ByteBlock, copy } from './byte-block.js';
import {
  addCounts,
  COUNT_BYTES_MAX,
  type RecordStream,
  readCount,
  repeatsKey,
  VARINT_BYTES_MAX,
  writeCount,
  writeVarint,
} from './record-stream.js';

const BUFFER_BYTES = 1 << 18;

/** A buffered, append-only file of sections. It has a temporary name until it is committed. */
export class SectionFile {
  readonly #path: string;
  readonly #temporary: string;
  readonly #fd: number;
  readonly #onWrite: (() => void) | undefined;
  #buffer = allocateBlock(BUFFER_BYTES);
  #used = 0;
  readonly #sections: ResultFile[] = [];
  /** The open section. `bytes` and `checksum` cover only the part that has been flushed. */
  #section = { offset: 0, bytes: 0, records: 0, checksum: 0 };

  constructor(path: string, onWrite?: () => void) {
    this.#onWrite = onWrite;
    this.#path = path;
    this.#temporary = `${path}.tmp`;
    this.#fd = attempt(this.#temporary, () => openSync(this.#temporary, 'w'));
  }

  /** Returns the buffer with at least `sizeBytes` free. The caller writes at the offset `at`. */
  reserve(sizeBytes: number): ByteBlock {
    if (this.#used + sizeBytes > this.#buffer.bytes.length) {
      this.#flush();
      if (sizeBytes > this.#buffer.bytes.length) this.#buffer = allocateBlock(sizeBytes);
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
    const bytes = this.#buffer.bytes.subarray(0, this.#used);
    this.#section.checksum = crc32(bytes, this.#section.checksum);
    attempt(this.#temporary, () => writeFully(this.#fd, bytes));
    this.#section.bytes += this.#used;
    this.#used = 0;
    this.#onWrite?.();
  }
}

/** Creates the directory for temporary runs. */
export function makeScratch(path: string): void {
  attempt(path, () => mkdirSync(path, { recursive: true }));
}

function attempt<T>(path: string, work: () => T): T {
  try {
    return work();
  } catch (cause) {
    throw new IoError(`cannot write ${path}: ${messageOf(cause)}`, { cause });
  }
}

export type RunKey = Pick<RecordStream, 'block' | 'keyStart' | 'keyEnd' | 'sharedBytes'>;

/** Writes sections one after another. `endSection` completes each one. */
export class RunWriter extends SectionFile {
  /** Appends a pair. Within a section, keys must be in ascending order. */
  write(key: RunKey, value: ByteBlock, valueStart: number, valueEnd: number): void {
    const valueLength = valueEnd - valueStart;
    const buffer = this.reserve(key.keyEnd - key.keyStart + valueLength + 3 * VARINT_BYTES_MAX);
    const at = writeVarint(buffer.bytes, this.#writeKey(key, buffer), valueLength);
    this.endRecord(copy(value, valueStart, valueEnd, buffer, at));
  }

  /** Appends all pairs of a stream. */
  writeAll(stream: RecordStream): void {
    while (stream.next()) this.write(stream, stream.block, stream.valueStart, stream.valueEnd);
  }

  /** Appends each key of a stream once, with the sum of its counts. */
  writeSums(stream: RecordStream): void {
    for (let hasPair = stream.next(); hasPair;) {
      const keyLength = stream.keyEnd - stream.keyStart;
      const buffer = this.reserve(keyLength + COUNT_BYTES_MAX + 3 * VARINT_BYTES_MAX);
      const at = this.#writeKey(stream, buffer);
      let sum = 0;
      do {
        sum = addCounts(sum, readCount(stream.block.bytes, stream.valueStart, stream.valueEnd));
        hasPair = stream.next();
      } while (hasPair && repeatsKey(stream));
      const end = writeCount(buffer.bytes, at + 1, sum);
      buffer.bytes[at] = end - at - 1;
      this.endRecord(end);
    }
  }

  #writeKey({ block, keyStart, keyEnd, sharedBytes }: RunKey, buffer: ByteBlock): number {
    const at = writeVarint(buffer.bytes, this.at, sharedBytes);
    return copy(block, keyStart, keyEnd, buffer, writeVarint(buffer.bytes, at, keyEnd - keyStart));
  }
}
