/**
 * Holds a node's snapshots: the latest one, older ones pinned while they are being sent, and one
 * that is being received. A small snapshot is kept in memory and persisted as log records. A large
 * snapshot is a separate file that is written and read in chunks.
 */

import { limit } from '../../machines/limits.js';
import type { NodeId } from '../../machines/raft/configuration.js';
import type { SnapshotMetadata } from '../../machines/raft/log-metadata.js';
import type { SnapshotBytes } from '../../machines/raft/messages.js';
import { concatenate } from '../codec/bytes.js';

/** Read access to a snapshot in memory or on disk. */
export interface SnapshotSource {
  readonly sizeBytes: number;
  /** Reads `length` bytes, or fewer at the end. Throws `DATA_CORRUPT` if the data is corrupt. */
  read(offset: number, length: number): Uint8Array;
}

/** Writes a snapshot file. The file cannot be opened until `finish` returns. */
export interface SnapshotWriter {
  readonly sizeBytes: number;
  /** Appends bytes and syncs periodically, so that no single sync takes long. Throws `STORAGE`. */
  append(bytes: Uint8Array): void;
  /**
   * Returns true if appended bytes are still being written in the background, and calls `then` when
   * the write has finished. The caller should wait before it appends more, or the bytes accumulate
   * in memory. Throws `STORAGE`.
   */
  whenWritten(then: () => void): boolean;
  /** Marks the end of the data. Throws `STORAGE`. */
  end(): void;
  /** Runs the syncs of `finish` in the background, and calls `then`. Writes must be complete. */
  syncSoon?(then: () => void): void;
  /** Makes the file durable under its final name. Writes must be complete. Throws `STORAGE`. */
  finish(): SnapshotFile;
  /** Abandons the snapshot. */
  discard(): void;
}

export type SnapshotFile = Exclude<SnapshotBytes, Uint8Array>;

/** Storage for large snapshots. Each file is created atomically. */
export interface SnapshotFiles {
  /** If `inBackground`, writes run in the background (see `whenWritten`); otherwise they block. */
  create(inBackground?: boolean): SnapshotWriter;
  /** Throws `DATA_CORRUPT` if the file is missing or does not match `file`. */
  open(file: SnapshotFile): SnapshotSource & { close(): void };
  /** Deletes all snapshot files except `names`. */
  keepOnly(names: readonly string[]): void;
}

/** The recipient that a snapshot is pinned for: a follower, or a local reader. */
export type Holder = NodeId | object;

export interface StoredSnapshot {
  readonly metadata: SnapshotMetadata;
  readonly source: SnapshotSource;
  /** Null if the snapshot is in memory. */
  readonly file: string | null;
}

/**
 * A snapshot up to this size is stored in the log, so that it shares one write and one sync with
 * the other records.
 */
export const RECORD_SNAPSHOT_BYTES_MAX = limit('raft.recordSnapshotBytes', 1024 * 1024, [16, 1024]);

/** The snapshot bytes in one message. */
const PIECE_BYTES = limit('raft.snapshotPieceBytes', 256 * 1024, [512, 4096]);

export interface SnapshotStoreOptions {
  /** If omitted, all snapshots are kept in memory. */
  readonly files?: SnapshotFiles | undefined;
  /** Larger snapshots become files; default `RECORD_SNAPSHOT_BYTES_MAX`. */
  readonly recordBytesMax?: number;
  /** The size of the chunks sent to followers; default 256 KiB. */
  readonly pieceBytes?: number;
}

export class SnapshotStore {
  readonly pieceBytes: number;
  readonly #files: SnapshotFiles | undefined;
  readonly #recordBytesMax: number;
  #latest: StoredSnapshot | undefined;
  readonly #pinned = new Map<Holder, StoredSnapshot>();
  #pieces: Uint8Array[] = [];
  #piecesBytes = 0;
  #writer: SnapshotWriter | undefined;
  /**
   * The files of the last durable snapshot and of all later snapshots. After a crash, the log may
   * refer to any of them, so none can be deleted yet.
   */
  #named: { readonly index: number; readonly file: string }[] = [];
  /** Finished files that the machine has not processed yet. They must not be deleted. */
  readonly #announced = new Set<string>();

  constructor(options: SnapshotStoreOptions = {}) {
    const {
      files,
      recordBytesMax = RECORD_SNAPSHOT_BYTES_MAX(),
      pieceBytes = PIECE_BYTES(),
    } = options;
    this.pieceBytes = pieceBytes;
    this.#files = files;
    this.#recordBytesMax = recordBytesMax;
  }

  get latest(): StoredSnapshot | undefined {
    return this.#latest;
  }

  /** Sets the latest snapshot, without copying it. Throws `DATA_CORRUPT` for a corrupt file. */
  put(metadata: SnapshotMetadata, bytes: SnapshotBytes): void {
    const before = this.#latest;
    if (bytes instanceof Uint8Array) {
      this.#latest = { metadata, source: memorySource(bytes), file: null };
    } else {
      if (this.#files === undefined) throw new Error(`no disk has the file '${bytes.file}'`);
      this.#latest = { metadata, source: this.#files.open(bytes), file: bytes.file };
      this.#announced.delete(bytes.file);
      this.#named.push({ index: metadata.index, file: bytes.file });
    }
    if (before !== undefined) this.#close(before);
  }

  /** Pins the snapshot at `index` for a recipient. It stays readable until `release`. */
  pin(to: Holder, index: number): StoredSnapshot {
    const pinned = this.#pinned.get(to);
    if (pinned?.metadata.index === index) return pinned;
    if (this.#latest?.metadata.index !== index) {
      throw new Error(`there is no snapshot at ${index} to send to '${String(to)}'`);
    }
    this.#pinned.set(to, this.#latest);
    if (pinned !== undefined) this.#close(pinned);
    return this.#latest;
  }

  release(to: Holder): void {
    const pinned = this.#pinned.get(to);
    this.#pinned.delete(to);
    if (pinned === undefined) return;
    this.#close(pinned);
    if (pinned.file !== null) this.#removeOthers();
  }

  /**
   * Deletes unpinned snapshots older than `durableIndex` (default: the latest snapshot). Call it
   * only when the marker of that snapshot is durable.
   */
  forgetOlder(durableIndex = this.#latest?.metadata.index ?? 0): void {
    this.#named = this.#named.filter(({ index }) => index >= durableIndex);
    this.#removeOthers();
  }

  /**
   * Starts a snapshot file for the service, written in the background. Returns undefined if there
   * is no disk. The caller must report the finished file to the machine.
   */
  begin(): SnapshotWriter | undefined {
    const writer = this.#files?.create(true);
    if (writer === undefined) return undefined;
    return {
      get sizeBytes() {
        return writer.sizeBytes;
      },
      append: (bytes) => writer.append(bytes),
      whenWritten: (then) => writer.whenWritten(then),
      end: () => writer.end(),
      syncSoon: (then) => (writer.syncSoon ? writer.syncSoon(then) : then()),
      finish: () => {
        const file = writer.finish();
        this.#announced.add(file.file);
        return file;
      },
      discard: () => writer.discard(),
    };
  }

  /** Deletes a file from `begin` that a newer snapshot has superseded. */
  discard(bytes: SnapshotBytes): void {
    if (bytes instanceof Uint8Array) return;
    this.#announced.delete(bytes.file);
    this.#removeOthers();
  }

  #removeOthers(): void {
    const needed = [...this.#named, ...this.#pinned.values()].flatMap(({ file }) => file ?? []);
    this.#files?.keepOnly([...needed, ...this.#announced]);
  }

  /** Stores a copy of a received chunk. Offset 0 starts a new snapshot. */
  addPiece(offset: number, bytes: Uint8Array): void {
    if (offset === 0) this.dropPieces();
    if (this.#writer !== undefined) {
      this.#writer.append(bytes);
      return;
    }
    this.#pieces.push(bytes.slice());
    this.#piecesBytes += bytes.byteLength;
    if (this.#piecesBytes <= this.#recordBytesMax || this.#files === undefined) return;
    this.#writer = this.#files.create();
    for (const piece of this.#pieces) this.#writer.append(piece);
    this.#pieces = [];
    this.#piecesBytes = 0;
  }

  dropPieces(): void {
    this.#writer?.discard();
    this.#writer = undefined;
    this.#pieces = [];
    this.#piecesBytes = 0;
  }

  /** Returns the received chunks as one snapshot and clears them. A file is durable on return. */
  takePieces(): SnapshotBytes {
    const writer = this.#writer;
    this.#writer = undefined;
    if (writer !== undefined) return writer.finish();
    const bytes = concatenate(this.#pieces);
    this.dropPieces();
    return bytes;
  }

  #close(snapshot: StoredSnapshot): void {
    const isUsed = snapshot === this.#latest || [...this.#pinned.values()].includes(snapshot);
    if (!isUsed) (snapshot.source as { close?(): void }).close?.();
  }
}

/** Reads a whole snapshot into memory. */
export function wholeOf({ source }: StoredSnapshot): Uint8Array {
  return source.read(0, source.sizeBytes);
}

export function memorySource(bytes: Uint8Array): SnapshotSource {
  return {
    sizeBytes: bytes.byteLength,
    read: (offset, length) => bytes.subarray(offset, offset + length),
  };
}
