/**
 * The records that have been appended to a log but not yet written. They normally form one batch.
 * During a slow background sync more may arrive than one batch can hold, and the batches then queue
 * up.
 */
import { limit } from '../../../../machines/limits.js';
import {
  BATCH_HEADER_BYTES,
  BODY_BYTES_MAX,
  batchBytes,
  RECORD_HEADER_BYTES,
} from './log-format.js';

/** A record that would take a batch beyond this size starts the next batch. */
export const FULL_BATCH_BYTES = limit('log.batchBytes', BODY_BYTES_MAX, [64, 2048]);
/** The buffer grows with the batches. It starts small, because a thread may have many logs. */
const BUFFER_BYTES_FIRST = limit('log.firstBufferBytes', 4 * 1024, [64, 512]);
/** A buffer that has grown beyond this size is released after its batch is written. */
const BUFFER_BYTES_KEPT = limit('log.keptBufferBytes', 4 * 1024 * 1024, [64, 1024]);

/**
 * Collects the records of one batch in a reusable buffer, leaving space for the header and trailer
 * that `sealBatch` adds.
 *
 * @internal
 */
export class PendingBatch {
  firstSequence = 0;
  recordCount = 0;
  /** The token of the batch's last record. */
  upTo = 0;
  #buffer = new Uint8Array(BUFFER_BYTES_FIRST());
  #view = new DataView(this.#buffer.buffer);
  /** The offset of the next record. */
  #at = BATCH_HEADER_BYTES;

  /** The size of the records, including their headers. */
  get recordsBytes(): number {
    return this.#at - BATCH_HEADER_BYTES;
  }

  /** Whether one more record of this length fits in the batch. */
  hasRoomFor(length: number): boolean {
    const sizeBytes = this.recordsBytes + RECORD_HEADER_BYTES + length;
    return this.recordCount === 0 || sizeBytes <= FULL_BATCH_BYTES();
  }

  /** See `ActorLog.append`. `length` is the total of all parts, and the record must fit. */
  append(record: Uint8Array | readonly Uint8Array[], length: number, token: number): number {
    this.#reserve(RECORD_HEADER_BYTES + length);
    this.#view.setUint32(this.#at, length, true);
    this.#at += RECORD_HEADER_BYTES;
    if (record instanceof Uint8Array) this.#put(record);
    else for (const part of record) this.#put(part);
    this.upTo = token;
    return this.firstSequence + this.recordCount++;
  }

  /** The whole batch, not yet sealed. Valid until the next `append`. */
  get bytes(): Uint8Array {
    return this.#buffer.subarray(0, batchBytes(this.recordsBytes));
  }

  clear(): void {
    this.#at = BATCH_HEADER_BYTES;
    this.firstSequence += this.recordCount;
    this.recordCount = 0;
    if (this.#buffer.length > BUFFER_BYTES_KEPT()) this.#resize(BUFFER_BYTES_FIRST());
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

export class PendingBatches {
  #batch = new PendingBatch();
  /** Full batches, oldest first. All of them precede `#batch`. */
  readonly #full: PendingBatch[] = [];

  /** The batch that receives new records. */
  get newest(): PendingBatch {
    return this.#batch;
  }

  /** The next batch to write. It may be empty. */
  get oldest(): PendingBatch {
    return this.#full[0] ?? this.#batch;
  }

  /** Ends the newest batch and starts another. */
  cut(): void {
    const full = this.#batch;
    this.#full.push(full);
    this.#batch = new PendingBatch();
    this.#batch.firstSequence = full.firstSequence + full.recordCount;
  }

  /** Discards the oldest batch after it has been written. */
  drop(): void {
    if (this.#full.shift() === undefined) this.#batch.clear();
  }
}
