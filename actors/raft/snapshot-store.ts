/**
 * The snapshots of a node: the latest, those that are being sent (each pinned until its transfer
 * has ended, whatever newer ones there are), and one that is coming in. Small ones are in memory,
 * and on disk records of the log; a large one is a file from its first piece on, and is read piece
 * by piece.
 */
import type { NodeId } from '../../machines/raft/configuration.js';
import type { SnapshotMetadata } from '../../machines/raft/log-metadata.js';
import type { SnapshotBytes } from '../../machines/raft/messages.js';

/** The bytes of a snapshot, wherever they are. */
export interface SnapshotSource {
  readonly sizeBytes: number;
  /** A part of them; fewer at the end. Throws `DATA_CORRUPT` when the disk has something else. */
  read(offset: number, length: number): Uint8Array;
}

/** A snapshot that is being written. Nobody finds it before it is finished. */
export interface SnapshotWriter {
  readonly sizeBytes: number;
  /** Writes, and now and then syncs, so that neither call takes long. Throws `STORAGE`. */
  append(bytes: Uint8Array): void;
  /**
   * Whether what was appended is still being written behind the caller's back; `then` is called
   * once that is over. Whoever does not wait has it pile up in memory. Throws `STORAGE`.
   */
  whenWritten(then: () => void): boolean;
  /** That was all. Throws `STORAGE`. */
  end(): void;
  /** Makes it durable and gives it its name. All of it must have been written. Throws `STORAGE`. */
  finish(): SnapshotFile;
  /** It is not wanted any more. */
  discard(): void;
}

export type SnapshotFile = Exclude<SnapshotBytes, Uint8Array>;

/** Where large snapshots are: files that are there whole or not at all. */
export interface SnapshotFiles {
  /** `isPatient`: the caller waits by `whenWritten`. For others everything is written at once. */
  create(isPatient?: boolean): SnapshotWriter;
  /** Throws `DATA_CORRUPT` when the file is missing or is not that one. */
  open(file: SnapshotFile): SnapshotSource & { close(): void };
  /** Removes all files but those. */
  keepOnly(names: readonly string[]): void;
}

/** Who is being sent a snapshot: a follower, or somebody on this machine. */
export type Holder = NodeId | object;

export interface StoredSnapshot {
  readonly metadata: SnapshotMetadata;
  readonly source: SnapshotSource;
  /** Null: in memory. */
  readonly file: string | null;
}

/** A snapshot up to this size is written with the log: one write and one sync for both. */
export const RECORD_SNAPSHOT_BYTES_MAX = 1024 * 1024;

/** What one message carries of a snapshot. */
const PIECE_BYTES = 256 * 1024;

export interface SnapshotStoreOptions {
  /** Without them all snapshots are in memory. */
  readonly files?: SnapshotFiles | undefined;
  /** Larger ones become files; default `RECORD_SNAPSHOT_BYTES_MAX`. */
  readonly recordBytesMax?: number;
  /** Followers are sent pieces of so many bytes; default 256 KiB. */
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
   * The snapshots that the log on disk may name last: all since the one that it is known to name.
   * Where they follow each other quickly a crash may leave any as the latest.
   */
  #named: { readonly index: number; readonly file: string }[] = [];
  /** Finished files of which the machine has not heard yet. */
  readonly #announced = new Set<string>();

  constructor(options: SnapshotStoreOptions = {}) {
    const { files, recordBytesMax = RECORD_SNAPSHOT_BYTES_MAX, pieceBytes = PIECE_BYTES } = options;
    this.pieceBytes = pieceBytes;
    this.#files = files;
    this.#recordBytesMax = recordBytesMax;
  }

  get latest(): StoredSnapshot | undefined {
    return this.#latest;
  }

  /** Bytes are kept, not copied. Throws `DATA_CORRUPT` when a file is not what was written. */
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

  /** The snapshot at that index, pinned for that holder from its first piece on. */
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
   * The log names the snapshot at that index (default: the latest), and does so durably: no older
   * one is needed but what is pinned. Newer ones may be named already.
   */
  forgetOlder(durableIndex = this.#latest?.metadata.index ?? 0): void {
    this.#named = this.#named.filter(({ index }) => index >= durableIndex);
    this.#removeOthers();
  }

  /**
   * Begins a file for the service's own state, which is written behind the back of the node;
   * undefined when there is no disk for it. When it is finished, the machine is to hear of it next.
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
      finish: () => {
        const file = writer.finish();
        this.#announced.add(file.file);
        return file;
      },
      discard: () => writer.discard(),
    };
  }

  /** What `begin` wrote is not wanted: the machine has a newer one. */
  discard(bytes: SnapshotBytes): void {
    if (bytes instanceof Uint8Array) return;
    this.#announced.delete(bytes.file);
    this.#removeOthers();
  }

  #removeOthers(): void {
    const needed = [...this.#named, ...this.#pinned.values()].flatMap(({ file }) => file ?? []);
    this.#files?.keepOnly([...needed, ...this.#announced]);
  }

  /** Keeps a copy of a piece; the one at offset 0 begins anew. */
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

  /** All pieces as one, which are let go; a file is durable then. */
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

/** All bytes of a snapshot as one. */
export function wholeOf({ source }: StoredSnapshot): Uint8Array {
  return source.read(0, source.sizeBytes);
}

export function memorySource(bytes: Uint8Array): SnapshotSource {
  return {
    sizeBytes: bytes.byteLength,
    read: (offset, length) => bytes.subarray(offset, offset + length),
  };
}

export function concatenate(parts: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.byteLength, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.byteLength;
  }
  return bytes;
}
