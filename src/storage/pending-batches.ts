/**
 * The records that have been appended to a log but not yet written. They normally form one batch.
 * During a slow background sync more may arrive than one batch can hold, and the batches then queue
 * up.
 */
import { BATCH_HEADER_BYTES, BODY_BYTES_MAX, batchBytes, RECORD_HEADER_BYTES } from './log-format.js';

// Collects the records of one batch in a reusable buffer, leaving space for the header and trailer
// that `sealBatch` adds.


const BUFFER_BYTES_FIRST = 64 * 1024;
/** A buffer that has grown beyond this size is released after its batch is written. */
const BUFFER_BYTES_KEPT = 4 * 1024 * 1024;

class BatchBuffer {
  #buffer = new Uint8Array(BUFFER_BYTES_FIRST);
  #view = new DataView(this.#buffer.buffer);
  /** The offset of the next record. */
  #at = BATCH_HEADER_BYTES;
  #count = 0;

  get recordCount(): number {
    return this.#count;
  }

  /** The size of the records, including their headers. */
  get recordsBytes(): number {
    return this.#at - BATCH_HEADER_BYTES;
  }

  /** Whether one more record of this length fits in the batch. */
  hasRoomFor(length: number): boolean {
    return this.recordsBytes + RECORD_HEADER_BYTES + length <= BODY_BYTES_MAX;
  }

  /** `length` is the total of all parts. The caller must have checked that the record fits. */
  append(record: Uint8Array | readonly Uint8Array[], length: number): void {
    this.#reserve(RECORD_HEADER_BYTES + length);
    this.#view.setUint32(this.#at, length, true);
    this.#at += RECORD_HEADER_BYTES;
    if (record instanceof Uint8Array) this.#put(record);
    else for (const part of record) this.#put(part);
    this.#count++;
  }

  /** The whole batch, not yet sealed. Valid until the next `append`. */
  bytes(): Uint8Array {
    return this.#buffer.subarray(0, batchBytes(this.recordsBytes));
  }

  clear(): void {
    this.#at = BATCH_HEADER_BYTES;
    this.#count = 0;
    if (this.#buffer.length > BUFFER_BYTES_KEPT) this.#resize(BUFFER_BYTES_FIRST);
  }

  #put(part: Uint8Array): void {
    this.#buffer.set(part, this.#at);
    this.#at += part.length;
  }

  /** Grows the buffer to hold `length` more bytes and the trailer. */
  #reserve(length: number): void {
    const needed = batchBytes(this.recordsBytes + length);
    if (needed <= this.#buffer.length) return;
    const old = this.#buffer;
    this.#resize(Math.max(needed, 2 * old.length));
    this.#buffer.set(old.subarray(0, this.#at));
  }

  #resize(length: number): void {
    this.#buffer = new Uint8Array(length);
    this.#view = new DataView(this.#buffer.buffer);
  }
}


/** A batch that is ready to be written. */
export interface PendingBatch {
  readonly recordCount: number;
  /** The size of the records, including their headers. */
  readonly recordsBytes: number;
  readonly firstSequence: number;
  /** The token of the batch's last record. */
  readonly upTo: number;
  /** The whole batch, not yet sealed. Valid until the next `append` or `drop`. */
  readonly bytes: Uint8Array;
}

interface Full {
  readonly batch: BatchBuffer;
  readonly endSequence: number;
  readonly upTo: number;
}

export class PendingBatches {
  #batch = new BatchBuffer();
  #nextSequence = 0;
  #appended = 0;
  /** Full batches, oldest first. All of them precede `#batch`. */
  readonly #full: Full[] = [];

  /** Sets the sequence number of the next record. */
  begin(sequence: number): void {
    this.#nextSequence = sequence;
  }

  get isEmpty(): boolean {
    return this.#full.length === 0 && this.#batch.recordCount === 0;
  }

  /** Whether a record of this length fits in the newest batch. */
  hasRoomFor(length: number): boolean {
    return this.#batch.hasRoomFor(length);
  }

  /** Ends the newest batch and starts another. */
  cut(): void {
    const endSequence = this.#nextSequence;
    this.#full.push({ batch: this.#batch, endSequence, upTo: this.#appended });
    this.#batch = new BatchBuffer();
  }

  /** See `ActorLog.append`. `length` is the total of all parts. */
  append(record: Uint8Array | readonly Uint8Array[], length: number, token: number): number {
    this.#batch.append(record, length);
    this.#appended = token;
    return this.#nextSequence++;
  }

  /** The next batch to write. It may be empty. */
  get oldest(): PendingBatch {
    const [full] = this.#full;
    const batch = full?.batch ?? this.#batch;
    const { recordCount, recordsBytes } = batch;
    return {
      recordCount,
      recordsBytes,
      firstSequence: (full?.endSequence ?? this.#nextSequence) - recordCount,
      upTo: full?.upTo ?? this.#appended,
      bytes: batch.bytes(),
    };
  }

  /** Discards the oldest batch after it has been written. */
  drop(): void {
    if (this.#full.shift() === undefined) this.#batch.clear();
  }
}
