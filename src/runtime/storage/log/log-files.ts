/**
 * The interface between a segmented log and its disk: a directory of segment files. `node-files.ts`
 * implements it for real disks and the simulator with faults, so both run the same log code.
 */

export interface SegmentFile {
  /** The path to use in messages. */
  readonly path: string;
  /** The file's current length. */
  sizeBytes(): number;
  /**
   * Reads `length` bytes at `offset` into a new buffer. Bytes past the end of the file are zero.
   */
  read(offset: number, length: number): Uint8Array;
  /** Writes all of `bytes` or throws. The caller may reuse `bytes` afterwards. */
  write(offset: number, bytes: Uint8Array): void;
  /** Makes earlier writes durable. If it throws, the contents of the disk are unknown. */
  sync(): void;
  /** Like `sync`, but in the background. Calls `done` once, asynchronously. */
  syncSoon?(done: (error: Error | null) => void): void;
  /** Truncates trailing zeros so that the next start need not read them. Not synced. */
  shorten?(sizeBytes: number): void;
  /** Throws `DATA_MISSING` if `path` no longer names this file. */
  assertPresent?(): void;
  close(): void;
}

export interface LogFiles {
  /** The directory's path, to use in messages. */
  readonly path: string;
  /** Returns the sorted names of the published segments, and deletes unpublished files. */
  list(): readonly string[];
  open(name: string): SegmentFile;
  /** Whether the disk reports that it can easily spare this many bytes. */
  hasRoomFor(sizeBytes: number): boolean;
  /** Creates an unpublished file of which at least `sizeBytes` read as zeros. */
  create(sizeBytes: number): SegmentFile;
  /** Deletes a file that was created but not published. */
  discard(file: SegmentFile): void;
  /** Durably gives a created and synced file its final name. */
  publish(file: SegmentFile, name: string): void;
  /** Like `publish`, but in the background; see `SegmentFile.syncSoon`. */
  publishSoon?(file: SegmentFile, name: string, done: (error: Error | null) => void): void;
  /** Durably deletes a published file. */
  remove(name: string): void;
  /** Like `remove`, but syncs in the background. Calls `done` once, asynchronously. */
  removeThen?(name: string, done: (error: Error | null) => void): void;
  /**
   * Deletes a published file in the background, because that takes about 300 ms per gigabyte. The
   * file may still exist after a crash.
   */
  removeSoon(name: string): void;
  /** Makes earlier renames and deletions durable. */
  syncDirectory(): void;
  /**
   * Throws `DATA_MISSING` if one of these published files has been deleted, and `DATA_CORRUPT` if
   * one has fewer than `bytesMin` bytes. Without this method, an open log does not check its files.
   */
  readonly assertPresent?: ((names: readonly string[], bytesMin?: number) => void) | undefined;
  /** Returns `DATA_MISSING` if the error means that a file or the directory has been deleted. */
  asMissing?(error: unknown): Error | undefined;
  /** A hint that `create` will soon be called with this size. */
  prepare(sizeBytes: number): void;
  close(): void;
  /** A monotonic clock in microseconds, for the statistics. */
  nowMicros(): number;
}

/** Opens a published file for the duration of `use`. */
export function withFile(files: LogFiles, name: string, use: (file: SegmentFile) => void): void {
  const file = files.open(name);
  try {
    use(file);
  } finally {
    file.close();
  }
}
