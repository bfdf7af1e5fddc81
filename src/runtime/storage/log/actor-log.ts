/**
 * The write-ahead log behind `StoragePort`. It stores an actor's records in order and returns them
 * after a restart. There are three implementations: on disk, in memory, and on a simulated disk
 * with faults.
 *
 * In one turn an actor appends any number of records and then syncs once. Those records form a
 * batch, which takes one write and one sync. After a crash the log holds a prefix of the batches
 * that includes every batch whose sync returned. A full batch can end in the middle of a turn, so
 * only a single record is atomic.
 */

/** The maximum size of a record. Appending a larger one is a programmer error. */
export const RECORD_BYTES_MAX = 16 * 1024 * 1024;

/**
 * Whether `sync` waits for the disk. With `never`, a power failure may lose any part of the latest
 * writes, and the next start truncates the log after its valid prefix (`log-repair.ts`).
 */
export type FsyncPolicy = 'always' | 'never';

/** Counters since the log was opened. */
export interface LogStats {
  /** Records appended, including those not yet written. */
  readonly recordCount: number;
  /** Batches written. */
  readonly batchCount: number;
  /** Bytes written, including headers but not the zeros of preallocation. */
  readonly writtenBytes: number;
  readonly syncCount: number;
  /** The duration of the longest sync, excluding its write. Always 0 in memory. */
  readonly syncMicrosMax: number;
  readonly syncMicrosTotal: number;
}

/** The counters of a log that has just been opened. */
export const NO_STATS: LogStats = {
  recordCount: 0,
  batchCount: 0,
  writtenBytes: 0,
  syncCount: 0,
  syncMicrosMax: 0,
  syncMicrosTotal: 0,
};

export interface ActorLog {
  /**
   * Returns the records of earlier incarnations, oldest first. May be called once, before the first
   * append. Reading is lazy and holds one batch at a time. Records are views of buffers that are
   * never reused.
   *
   * Throws `DATA_CORRUPT`, without changing the log, on corruption that a torn write cannot
   * explain. The first `append` checks any records that the caller did not read.
   */
  records(): Iterable<Uint8Array>;
  /**
   * Copies a record into the log, given whole or in parts. `token` is an increasing number of the
   * caller's choice. Returns the record's sequence number, which starts at 1.
   */
  append(record: Uint8Array | readonly Uint8Array[], token: number): number;
  /**
   * Makes all appended records durable and returns the token of the last one. Throws `STORAGE` on
   * failure. After that every method throws, because the contents of the disk are unknown until a
   * new incarnation reads them.
   */
  sync(): number;
  /**
   * Deletes the segments that hold only records with a sequence number below `sequence`. Before
   * calling this, make the data that replaces those records durable. If any of them are still
   * needed, append them again and sync. Deletes at most `segmentsMax` segments, and returns true if
   * more could be deleted. On a full disk, the segments may stay until a later call.
   */
  truncateBefore(sequence: number, segmentsMax?: number): boolean;
  /**
   * Forces everything passed to `sync` so far onto the disk, even with the policy `never`. Use it
   * for records that must survive a power failure because other actors rely on them. Throws
   * `STORAGE`.
   */
  secure?(): void;
  /** The sequence number of the oldest record, or of the next record if the log is empty. */
  firstSequence(): number;
  stats(): LogStats;
  /** Syncs the appended records, unless the log has failed, and closes all files. */
  close(): void;
}

/**
 * Returns the total length of a record's parts. Throws a `TypeError` if a part is not a
 * `Uint8Array`, because the elements of another typed array would be truncated to bytes.
 */
export function recordBytes(record: Uint8Array | readonly Uint8Array[]): number {
  if (record instanceof Uint8Array) return record.length;
  let length = 0;
  for (const part of record) {
    if (!(part instanceof Uint8Array))
      throw new TypeError('a record must be a Uint8Array or an array of them');
    length += part.length;
  }
  return length;
}

/** Throws a `RangeError` if the record is too large. */
export function assertRecordBytes(length: number): void {
  if (length > RECORD_BYTES_MAX) {
    throw new RangeError(`a record of ${length} bytes exceeds the limit of ${RECORD_BYTES_MAX}`);
  }
}
