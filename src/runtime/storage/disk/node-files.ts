/**
 * Segment files on a real disk. Writes and syncs are normally synchronous, because an actor's turn
 * has to wait for the disk anyway and another thread would add 0.06–0.08 ms to each call.
 *
 * The next segment is preallocated with zeros in the background. Overwriting allocated blocks and
 * syncing is 1.7× as fast as growing a file, because no metadata changes.
 */

import { randomBytes } from 'node:crypto';
import {
  closeSync,
  existsSync,
  fdatasyncSync,
  fstatSync,
  ftruncateSync,
  openSync,
  readdirSync,
  type Stats,
} from 'node:fs';
import { basename, join, sep } from 'node:path';
import { codeOf, isDiskFull } from '../../support/errors.js';
import { performance, setTimeout } from '../../support/timers.js';
import { closeAfterUse, syncDirectory, syncDirectorySoon } from '../files/atomic-file.js';
import { PRIVATE_FILE } from '../files/file-modes.js';
import { freeBytesNow } from '../files/free-space.js';
import { readFully, writeFully } from '../files/full-transfers.js';
import { removeFile, renameFile } from '../files/held-files.js';
import { ioThreads } from '../files/io-threads.js';
import { assertPresent, dataMissing } from '../files/missing-files.js';
import { readWithRetry } from '../files/retried-reads.js';
import type { LogFiles, SegmentFile } from '../log/log-files.js';
import { truncated } from '../log/log-recovery.js';

export const SEGMENT_NAME = /^\d{8,}\.log$/;
/** The name of a temporary file, but not of a start mark (`actor-log-files.ts`). */
const UNNAMED = /^segment-(?!\d{8,15}\.)[0-9a-f]+\.tmp$/;
/**
 * Preallocation writes chunks of this size. After each chunk it pauses for `PAUSE_FACTOR` times the
 * duration of the write. The pauses matter because all replicas start a segment at the same moment.
 * Without them, three replicas that zeroed 32 MiB each kept two cores busy for 100 ms and delayed
 * clients.
 */
const ZEROS_BYTES = 128 * 1024;
const PAUSE_FACTOR = 2;
/** A chunk slower than this causes a longer pause, to leave the disk free for other work. */
const SLOW_PIECE_MS = 50;
const SLOW_PAUSE_FACTOR = 20;

/** `create` zeroes a file up to this size immediately. Larger ones need `prepare` for that. */
const FILL_NOW_BYTES = 1024 * 1024;
/**
 * When a small write extends a file that is not preallocated, the file grows by this much. A write
 * is small if it has at most `GROWN_BY_BYTES_MAX` bytes.
 */
const GROWTH_BYTES = 256 * 1024;
const GROWN_BY_BYTES_MAX = 32 * 1024;

/**
 * The largest share of the free space that a preallocated segment may take. Preallocation is
 * optional and must leave space for snapshots, even when many actors do it at the same time.
 */
const SPARE_OF_FREE_MAX = 1 / 16;

/** The open files of one directory. */
type OpenFiles = Set<NodeFile>;

class NodeFile implements SegmentFile {
  path: string;
  #fd: number;
  readonly #owner: OpenFiles;
  /** The device and inode, which do not change while the file is open. */
  #stats: Stats | undefined;
  #isSyncing = false;

  constructor(path: string, fd: number, owner: OpenFiles) {
    this.path = path;
    this.#fd = fd;
    this.#owner = owner;
    owner.add(this);
  }

  sizeBytes(): number {
    return fstatSync(this.#fd).size;
  }

  read(offset: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    readWithRetry(this.path, () => readFully(this.#fd, bytes, offset));
    return bytes;
  }

  write(offset: number, bytes: Uint8Array): void {
    writeFully(this.#fd, bytes, offset);
  }

  sync(): void {
    fdatasyncSync(this.#fd);
  }

  syncSoon(done: (error: Error | null) => void): void {
    const fd = this.#fd;
    this.#isSyncing = true;
    ioThreads.urgent(['fdatasync', fd], (error) => {
      this.#isSyncing = false;
      if (this.#fd === fd) return done(error);
      closeAfterUse(fd);
      done(new Error(`${this.path} was closed during a sync`));
    });
  }

  shorten(sizeBytes: number): void {
    ftruncateSync(this.#fd, sizeBytes);
  }

  assertPresent(): void {
    this.#stats ??= fstatSync(this.#fd);
    assertPresent(this.path, this.#stats);
  }

  close(): void {
    if (!this.#owner.delete(this)) return;
    const fd = this.#fd;
    // The descriptor's number is reused. A late write must fail, and not reach another file.
    this.#fd = -1;
    // A queued sync must not reach another file either, so its callback closes the descriptor.
    if (!this.#isSyncing) closeSync(fd);
  }
}

/**
 * A file that was not preallocated. Small writes extend it in large steps, so only one write in
 * hundreds waits for a metadata update and the others overwrite allocated blocks.
 */
class GrowingFile extends NodeFile {
  readonly #sizeBytes: number;
  readonly #zeros = new Uint8Array(GROWTH_BYTES);
  #endBytes = 0;

  constructor(path: string, fd: number, owner: OpenFiles, sizeBytes: number) {
    super(path, fd, owner);
    this.#sizeBytes = sizeBytes;
  }

  override write(offset: number, bytes: Uint8Array): void {
    super.write(offset, bytes);
    const end = offset + bytes.length;
    if (end <= this.#endBytes) return;
    const growth = bytes.length > GROWN_BY_BYTES_MAX ? 0 : this.#sizeBytes - end;
    this.#endBytes = end + this.#grow(end, Math.min(growth, GROWTH_BYTES));
  }

  /**
   * Extends the file with zeros. A disk-full error is ignored, because the disk may still have
   * space for the actual data.
   */
  #grow(from: number, length: number): number {
    if (length <= 0) return 0;
    try {
      super.write(from, this.#zeros.subarray(0, length));
      return length;
    } catch (error) {
      if (isDiskFull(error)) return 0;
      throw error;
    }
  }
}

/** A file that is being preallocated in the background. */
interface Spare {
  readonly path: string;
  readonly sizeBytes: number;
  readonly fd: number;
  state: 'filling' | 'ready' | 'abandoned';
}

export class NodeFiles implements LogFiles {
  readonly path: string;
  readonly #names: RegExp;
  readonly #owner: OpenFiles = new Set();
  /** The paths that are being deleted in the background. */
  readonly #deleting = new Set<string>();
  #spare: Spare | undefined;
  #zeros: Uint8Array | undefined;

  /**
   * The directory must exist durably and have no other user. `names` matches the names of published
   * files, which must start with a number.
   */
  constructor(path: string, names: RegExp = SEGMENT_NAME) {
    this.path = path;
    this.#names = names;
  }

  list(): readonly string[] {
    const names = readdirSync(this.path);
    for (const name of names) if (UNNAMED.test(name)) removeFile(join(this.path, name));
    return names.filter((name) => this.#names.test(name)).sort(byNumber);
  }

  open(name: string): SegmentFile {
    const path = join(this.path, name);
    return new NodeFile(path, openSync(path, 'r+'), this.#owner);
  }

  hasRoomFor(sizeBytes: number): boolean {
    return sizeBytes <= (freeBytesNow(this.path) ?? 0) * SPARE_OF_FREE_MAX;
  }

  create(sizeBytes: number): SegmentFile {
    const spare = this.#spare;
    if (spare?.state === 'ready' && spare.sizeBytes >= sizeBytes) {
      this.#spare = undefined;
      return new NodeFile(spare.path, spare.fd, this.#owner);
    }
    const path = this.#unnamedPath();
    const fd = openSync(path, 'wx+', PRIVATE_FILE);
    try {
      // A larger file grows as it is written. Zeroing it now would block the actor, and writing
      // into a sparse file measured slower than growing one.
      const isFilled = sizeBytes <= FILL_NOW_BYTES;
      // The size and blocks become durable with the first batch, before the file is published.
      if (isFilled) writeFully(fd, new Uint8Array(sizeBytes), 0);
      if (isFilled) return new NodeFile(path, fd, this.#owner);
      return new GrowingFile(path, fd, this.#owner, sizeBytes);
    } catch (error) {
      closeSync(fd);
      removeFile(path);
      throw error;
    }
  }

  discard(file: SegmentFile): void {
    file.close();
    removeFile(file.path);
  }

  publish(file: SegmentFile, name: string): void {
    syncDirectory(this.path, () => this.#rename(file, name));
  }

  publishSoon(file: SegmentFile, name: string, done: (error: Error | null) => void): void {
    syncDirectorySoon(this.path, done, () => this.#rename(file, name));
  }

  remove(name: string): void {
    // Freeing the blocks of a large file is slow, so rename it now and delete it in the background.
    const unnamed = this.#unnamedPath();
    syncDirectory(this.path, () => renameFile(join(this.path, name), unnamed));
    this.#unlinkSoon(unnamed);
  }

  removeThen(name: string, done: (error: Error | null) => void): void {
    const unnamed = this.#unnamedPath();
    const synced = (error: Error | null): void => {
      if (error === null) this.#unlinkSoon(unnamed);
      done(error);
    };
    syncDirectorySoon(this.path, synced, () => renameFile(join(this.path, name), unnamed));
  }

  removeSoon(name: string): void {
    // The rename keeps a late deletion from reaching a new file of the same name.
    const path = join(this.path, name);
    const unnamed = this.#unnamedPath();
    try {
      renameFile(path, unnamed);
      this.#unlinkSoon(unnamed);
    } catch (error) {
      // A full disk may refuse the rename, but not the deletion. If the file is missing, a repair
      // may soon create another one with its name.
      if (codeOf(error) !== 'ENOENT') ioThreads.bulk(['unlink', path], () => {});
    }
  }

  syncDirectory(): void {
    syncDirectory(this.path);
  }

  assertPresent(names: readonly string[], bytesMin = 0): void {
    for (const name of names) {
      const path = this.path + sep + name;
      if ((assertPresent(path) ?? bytesMin) < bytesMin) throw truncated(path, bytesMin);
    }
  }

  asMissing(error: unknown): Error | undefined {
    if (codeOf(error) !== 'ENOENT') return undefined;
    const { path = this.path } = error as NodeJS.ErrnoException;
    // A new incarnation does not need an unpublished file, as long as the directory is there.
    if (!UNNAMED.test(basename(path))) return dataMissing(path, error);
    return existsSync(this.path) ? undefined : dataMissing(this.path, error);
  }

  prepare(sizeBytes: number): void {
    if (this.#spare !== undefined) {
      if (this.#spare.sizeBytes >= sizeBytes && this.#spare.state !== 'abandoned') return;
      this.#abandon(this.#spare);
    }
    this.#spare = undefined;
    const path = this.#unnamedPath();
    try {
      if (!this.hasRoomFor(sizeBytes)) return;
      const fd = openSync(path, 'wx+', PRIVATE_FILE);
      this.#spare = { path, sizeBytes, fd, state: 'filling' };
    } catch {
      // Preallocation is optional. `create` will get the same error and report it.
      return;
    }
    this.#zeros ??= new Uint8Array(new SharedArrayBuffer(ZEROS_BYTES));
    this.#fill(this.#spare, 0);
  }

  /** Also closes the files that are still open, and finishes the deletions. */
  close(): void {
    for (const file of this.#owner) file.close();
    const spare = this.#spare;
    this.#spare = undefined;
    if (spare !== undefined && spare.state !== 'abandoned') this.#abandon(spare);
    // The thread may end next, and its queued deletions with it.
    for (const path of this.#deleting) {
      try {
        removeFile(path);
      } catch {
        // The next incarnation tries again.
      }
    }
  }

  nowMicros(): number {
    return Math.round(performance.now() * 1000);
  }

  #rename(file: SegmentFile, name: string): void {
    const path = join(this.path, name);
    renameFile(file.path, path);
    (file as NodeFile).path = path;
  }

  /** If the deletion fails, the next incarnation finds the file and tries again. */
  #unlinkSoon(path: string): void {
    this.#deleting.add(path);
    ioThreads.bulk(['unlink', path], () => this.#deleting.delete(path));
  }

  #unnamedPath(): string {
    return join(this.path, `segment-${randomBytes(8).toString('hex')}.tmp`);
  }

  /**
   * Writes and syncs one chunk at a time. If zeros piled up in the page cache, the sync of a batch
   * would have to wait for all of them.
   */
  #fill(spare: Spare, from: number): void {
    const zeros = this.#zeros as Uint8Array;
    const length = Math.min(zeros.length, spare.sizeBytes - from);
    const startedMs = performance.now();
    ioThreads.bulk(['writev', spare.fd, [zeros.subarray(0, length)], from], (failure, count) => {
      this.#unless(failure, spare, () => {
        ioThreads.bulk(['fsync', spare.fd], (error) => {
          this.#unless(error, spare, () => {
            const tookMs = performance.now() - startedMs;
            const factor = tookMs > SLOW_PIECE_MS ? SLOW_PAUSE_FACTOR : PAUSE_FACTOR;
            this.#fillSoon(spare, from + (count as number), factor * tookMs);
          });
        });
      });
    });
  }

  #fillSoon(spare: Spare, from: number, pauseMs: number): void {
    if (from >= spare.sizeBytes) spare.state = 'ready';
    else
      setTimeout(() => this.#unless(null, spare, () => this.#fill(spare, from)), pauseMs).unref();
  }

  /** Calls `then` unless an error has occurred or the file has been abandoned. */
  #unless(error: NodeJS.ErrnoException | null, spare: Spare, then: () => void): void {
    if (error !== null && spare.state !== 'abandoned') this.#abandon(spare);
    if (spare.state === 'abandoned') closeAfterUse(spare.fd);
    else then();
  }

  /** Deletes the file. If it is still being filled, the pending callback closes its descriptor. */
  #abandon(spare: Spare): void {
    const wasReady = spare.state === 'ready';
    spare.state = 'abandoned';
    removeFile(spare.path);
    if (wasReady) closeSync(spare.fd);
  }
}

function byNumber(a: string, b: string): number {
  return Number.parseInt(a, 10) - Number.parseInt(b, 10);
}
