/**
 * The records that have been appended to a log but not yet written. They normally form one batch.
 * During a slow background sync more may arrive than one batch can hold, and the batches then queue
 * up.
 */
import { BatchBuffer } from './batch-buffer.js';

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
