/**
 * Stores large snapshots in separate files. A file is written under a temporary name, synced in
 * chunks, and published by a rename and a directory sync. The log therefore only ever refers to
 * complete files. This code is pure, and shared by the real disk and the simulator.
 *
 * A file is a header followed by blocks. All integers are little-endian.
 *
 *     header  magic 8 · version 4 · block size 4 · id 8 · 0 4 · crc 4
 *     block   length 4 · crc 4 · `length` bytes; all but the last have the block size
 *
 * A block's checksum is seeded with the header's checksum and the block's number, so a block from
 * another file or position fails the check. The log record that refers to the file stores the
 * snapshot's total size and the header's checksum.
 */

import type {
  SnapshotFile,
  SnapshotFiles,
  SnapshotSource,
  SnapshotWriter,
} from '../../../../actors/raft/snapshot-store.js';
import { limit } from '../../../../machines/limits.js';
import { ConclaveError, storageError } from '../../support/errors.js';
import type { Crc32 } from './crc32.js';
import type { LogFiles, SegmentFile } from './log-files.js';
import { CORRUPTION_ADVICE } from './log-recovery.js';

export const SNAPSHOT_NAME = /^\d{8,}\.snapshot$/;
const VERSION = 1;
const HEADER_BYTES = 32;
const BLOCK_HEADER_BYTES = 8;
/** A block is read as a whole, so this is also how much one turn restores. */
export const BLOCK_BYTES = 128 * 1024;
const SYNC_BYTES = limit('snapshot.syncBytes', 512 * 1024, [64, 1024]);
/** "CONCSNP" and a non-ASCII byte, which a transfer in text mode would alter. */
const MAGIC = Uint8Array.of(0x43, 0x4f, 0x4e, 0x43, 0x53, 0x4e, 0x50, 0x8a);

export interface StoredSnapshotsOptions {
  /** A directory for snapshots only. Its `list` must match names with `SNAPSHOT_NAME`. */
  readonly files: LogFiles;
  readonly crc: Crc32;
  /** Returns eight random bytes as the id of a new file. */
  readonly randomId: () => Uint8Array;
  /** Default 128 KiB. */
  readonly blockBytes?: number;
  /** Bytes written between two syncs, which bounds how long a turn blocks. Default 512 KiB. */
  readonly syncBytes?: number;
  /** Opens a background writer for the file, for callers that can wait asynchronously. */
  readonly writeBehind?: (path: string) => BlockDisk;
}

/** Writes the blocks of a file to disk. */
export interface BlockDisk {
  /** Takes ownership of `block` and returns a buffer for the next block. */
  write(offset: number, block: Uint8Array): Uint8Array;
  /** See `SnapshotWriter.whenWritten`. */
  whenWritten?(then: () => void): boolean;
  /** Called after the last write. */
  close?(): void;
}

/** The result of publishing a file in the background. */
interface Published {
  readonly name: string;
  readonly error: Error | null;
}

/** @internal */
export class StoredSnapshots implements SnapshotFiles {
  readonly #files: LogFiles;
  readonly #crc: Crc32;
  readonly #options: StoredSnapshotsOptions;
  /** The published files, oldest first, with their sizes. A size is 0 until the file is opened. */
  readonly #sizes: Map<string, number>;
  #number: number;

  /** Deletes unpublished files. Throws `STORAGE`. */
  constructor(options: StoredSnapshotsOptions) {
    this.#files = options.files;
    this.#crc = options.crc;
    this.#options = options;
    const names = this.#guard('list', () => this.#files.list());
    this.#sizes = new Map(names.map((name) => [name, 0]));
    this.#number = Number.parseInt(names.at(-1) ?? '0', 10);
  }

  create(canWait = false): SnapshotWriter {
    const { blockBytes = BLOCK_BYTES, randomId, writeBehind } = this.#options;
    const header = headerOf(blockBytes, randomId(), this.#crc);
    const file = this.#guard('create', () => this.#files.create(0));
    this.#guard('write', () => file.write(0, header));
    const disk = this.#guard('open', () =>
      canWait && writeBehind !== undefined ? writeBehind(file.path) : this.#synchronousWriter(file),
    );
    const blocks = new BlockWriter(disk, header, blockBytes, this.#crc);
    let published: Published | undefined;
    /** Throws if a write has failed, so that an incomplete file is never published. */
    const endWrites = (): void => {
      this.#guard('write', () => blocks.end());
      const isEarly = this.#guard('write', () => disk.whenWritten?.(() => {}) === true);
      if (isEarly) throw new Error('finish() was called before the snapshot was fully written');
    };
    return {
      get sizeBytes() {
        return blocks.sizeBytes;
      },
      append: (bytes) => this.#guard('write', () => blocks.append(bytes)),
      whenWritten: (then) => this.#guard('write', () => disk.whenWritten?.(then) ?? false),
      end: () => this.#guard('write', () => blocks.end()),
      syncSoon: (then) => {
        endWrites();
        const files = this.#files;
        if (file.syncSoon === undefined) return then();
        file.syncSoon((failure) => {
          const name = this.#nextName();
          const done = (error: Error | null): void => {
            published = { name, error };
            then();
          };
          if (failure !== null) done(failure);
          else if (files.publishSoon === undefined) then();
          else files.publishSoon(file, name, done);
        });
      },
      finish: () => {
        endWrites();
        disk.close?.();
        return {
          file: this.#publish(file, published),
          sizeBytes: blocks.sizeBytes,
          headerCrc: seedOf(header),
        };
      },
      discard: () => {
        disk.close?.();
        this.#files.discard(file);
      },
    };
  }

  /** A synchronous writer. It syncs every `syncBytes`, so that no single sync takes long. */
  #synchronousWriter(file: SegmentFile): BlockDisk {
    const { syncBytes = SYNC_BYTES() } = this.#options;
    let unsynced = 0;
    return {
      write: (offset, block) => {
        file.write(offset, block.subarray(0, BLOCK_HEADER_BYTES));
        file.write(offset + BLOCK_HEADER_BYTES, block.subarray(BLOCK_HEADER_BYTES));
        unsynced += block.byteLength;
        if (unsynced >= syncBytes) {
          file.sync();
          unsynced = 0;
        }
        return block;
      },
    };
  }

  open(expected: SnapshotFile): SnapshotSource & { close(): void } {
    const name = expected.file;
    const path = `${this.#files.path}/${name}`;
    if (!this.#sizes.has(name)) throw damaged(path, 0, 'the file is missing');
    const file = this.#guard('open', () => this.#files.open(name));
    try {
      return this.#sourceOf(file, expected);
    } catch (error) {
      // Windows cannot rename a directory while a file in it is open.
      file.close();
      throw error;
    }
  }

  #sourceOf(file: SegmentFile, { file: name, sizeBytes, headerCrc }: SnapshotFile) {
    const { path } = file;
    const header = this.#guard('read', () => file.read(0, HEADER_BYTES));
    const blockBytes = checkHeader(path, header, this.#crc);
    if (headerCrc !== undefined && headerCrc !== seedOf(header)) {
      throw damaged(path, 0, 'it is not the snapshot that the log refers to');
    }
    const blocks = Math.ceil(sizeBytes / blockBytes);
    const wanted = HEADER_BYTES + blocks * BLOCK_HEADER_BYTES + sizeBytes;
    const found = file.sizeBytes();
    if (found < wanted) throw damaged(path, found, `it should have ${wanted} bytes`);
    this.#sizes.set(name, wanted);
    const read = (number: number): Uint8Array => {
      const at = HEADER_BYTES + number * (BLOCK_HEADER_BYTES + blockBytes);
      const length = Math.min(blockBytes, sizeBytes - number * blockBytes);
      const block = this.#guard('read', () => file.read(at, BLOCK_HEADER_BYTES + length));
      const view = new DataView(block.buffer, block.byteOffset);
      const bytes = block.subarray(BLOCK_HEADER_BYTES);
      const isValid =
        view.getUint32(0, true) === length &&
        view.getUint32(4, true) === blockCrc(this.#crc, seedOf(header), number, bytes);
      if (!isValid) throw damaged(path, at, `block ${number} fails its checksum`);
      return bytes;
    };
    return {
      sizeBytes,
      read: (offset: number, length: number) =>
        readBlocks({ read, blockBytes, sizeBytes }, offset, length),
      close: () => file.close(),
    };
  }

  /** Throws if a snapshot that the log may refer to has been deleted or truncated. */
  assertPresent(): void {
    for (const [name, sizeBytes] of this.#sizes) this.#files.assertPresent?.([name], sizeBytes);
  }

  /** Closes all open snapshots. */
  close(): void {
    this.#files.close();
  }

  keepOnly(names: readonly string[]): void {
    for (const name of this.#sizes.keys()) {
      if (names.includes(name)) continue;
      this.#sizes.delete(name);
      this.#files.removeSoon(name);
    }
  }

  #nextName(): string {
    return `${String(++this.#number).padStart(8, '0')}.snapshot`;
  }

  #publish(file: SegmentFile, published: Published | undefined): string {
    const name = published?.name ?? this.#nextName();
    this.#guard('sync', () => {
      if (published === undefined) {
        file.sync();
        this.#files.publish(file, name);
      } else if (published.error !== null) throw published.error;
      file.close();
    });
    this.#sizes.set(name, 0);
    return name;
  }

  #guard<T>(what: string, run: () => T): T {
    try {
      return run();
    } catch (cause) {
      const { path } = this.#files;
      throw (
        this.#files.asMissing?.(cause) ??
        storageError(`the snapshots in ${path} failed to ${what}`, cause)
      );
    }
  }
}

/** Splits a stream of bytes into blocks and checksums each one. */
class BlockWriter {
  readonly #disk: BlockDisk;
  readonly #seed: number;
  readonly #crc: Crc32;
  /** The current block, including space for its header. */
  #block: Uint8Array;
  #used = BLOCK_HEADER_BYTES;
  #offset = HEADER_BYTES;
  #number = 0;
  sizeBytes = 0;

  constructor(disk: BlockDisk, header: Uint8Array, blockBytes: number, crc: Crc32) {
    this.#disk = disk;
    this.#seed = seedOf(header);
    this.#crc = crc;
    this.#block = new Uint8Array(BLOCK_HEADER_BYTES + blockBytes);
  }

  append(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.byteLength;) {
      const part = bytes.subarray(at, at + this.#block.byteLength - this.#used);
      this.#block.set(part, this.#used);
      this.#used += part.byteLength;
      at += part.byteLength;
      if (this.#used === this.#block.byteLength) this.#flush();
    }
    this.sizeBytes += bytes.byteLength;
  }

  /** Writes the last block, which may be shorter than the others. */
  end(): void {
    if (this.#used > BLOCK_HEADER_BYTES) this.#flush();
  }

  #flush(): void {
    const block = this.#block.subarray(0, this.#used);
    const bytes = block.subarray(BLOCK_HEADER_BYTES);
    const view = new DataView(block.buffer, block.byteOffset);
    view.setUint32(0, bytes.byteLength, true);
    view.setUint32(4, blockCrc(this.#crc, this.#seed, this.#number++, bytes), true);
    this.#block = this.#disk.write(this.#offset, block);
    this.#offset += block.byteLength;
    this.#used = BLOCK_HEADER_BYTES;
  }
}

interface Blocks {
  readonly read: (number: number) => Uint8Array;
  readonly blockBytes: number;
  readonly sizeBytes: number;
}

function readBlocks(
  { read, blockBytes, sizeBytes }: Blocks,
  offset: number,
  length: number,
): Uint8Array {
  const end = Math.min(sizeBytes, offset + length);
  const isOne = Math.floor(offset / blockBytes) === Math.floor((end - 1) / blockBytes);
  const bytes = isOne || end <= offset ? undefined : new Uint8Array(end - offset);
  for (let at = offset; at < end;) {
    const number = Math.floor(at / blockBytes);
    const start = at - number * blockBytes;
    const part = read(number).subarray(start, start + end - at);
    if (bytes === undefined) return part;
    bytes.set(part, at - offset);
    at += part.byteLength;
  }
  return bytes ?? new Uint8Array(0);
}

function headerOf(blockBytes: number, id: Uint8Array, crc: Crc32): Uint8Array {
  const header = new Uint8Array(HEADER_BYTES);
  const view = new DataView(header.buffer);
  header.set(MAGIC);
  view.setUint32(8, VERSION, true);
  view.setUint32(12, blockBytes, true);
  header.set(id, 16);
  view.setUint32(HEADER_BYTES - 4, crc(header.subarray(0, HEADER_BYTES - 4)), true);
  return header;
}

/** Returns the block size. Throws `DATA_CORRUPT` and `DATA_VERSION`. */
function checkHeader(path: string, header: Uint8Array, crc: Crc32): number {
  const view = new DataView(header.buffer, header.byteOffset);
  const isValid =
    MAGIC.every((byte, at) => header[at] === byte) &&
    view.getUint32(HEADER_BYTES - 4, true) === crc(header.subarray(0, HEADER_BYTES - 4));
  if (!isValid) throw damaged(path, 0, 'its header fails its checksum');
  const version = view.getUint32(8, true);
  if (version === VERSION) return view.getUint32(12, true);
  const message = `${path} was written by version ${version} of the format, this is ${VERSION}`;
  throw new ConclaveError('DATA_VERSION', message);
}

function seedOf(header: Uint8Array): number {
  return new DataView(header.buffer, header.byteOffset).getUint32(HEADER_BYTES - 4, true);
}

function blockCrc(crc: Crc32, seed: number, number: number, bytes: Uint8Array): number {
  const place = new Uint8Array(4);
  new DataView(place.buffer).setUint32(0, number, true);
  return crc(bytes, crc(place, seed));
}

function damaged(path: string, offset: number, what: string): ConclaveError {
  return new ConclaveError(
    'DATA_CORRUPT',
    `${path} is damaged at byte ${offset}: ${what}${CORRUPTION_ADVICE}`,
  );
}
