/**
 * Segment files on a real disk. Writes and syncs are synchronous: a turn of an actor waits for its
 * disk anyway, and the thread pool would add 0.06–0.08 ms to each. Only the next segment is filled
 * with zeros behind the actor's back: overwriting allocated blocks and syncing is 1.7 times as fast
 * as growing a file, because no metadata changes.
 */

import { randomBytes } from 'node:crypto';
import {
  close,
  closeSync,
  fdatasyncSync,
  fstatSync,
  fsync,
  ftruncateSync,
  openSync,
  readdirSync,
  readSync,
  unlink,
  write,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { isDiskFull } from '../errors.js';
import { performance, setTimeout } from '../timers.js';
import { syncDirectory, syncDirectorySoon } from './atomic-file.js';
import { freeBytesNow } from './disk-room.js';
import { PRIVATE_FILE } from './file-modes.js';
import { removeFile, renameFile } from './held-files.js';
import type { LogFiles, SegmentFile } from './log-files.js';
import { SyncThread } from './sync-thread.js';

const SEGMENT_NAME = /^\d{8,}\.log$/;
const UNNAMED = /^segment-[0-9a-f]+\.tmp$/;
/**
 * A piece of zeros, and how many times as long as it took the next one waits. Three replicas begin
 * a segment at the same moment: filled at once, 32 MiB each kept two cores busy for a tenth of a
 * second, and clients waited.
 */
const ZEROS_BYTES = 128 * 1024;
const PAUSE_FACTOR = 2;
/** Where a piece takes so long the thread pool is for others. */
const SLOW_PIECE_MS = 50;
const SLOW_PAUSE_FACTOR = 20;

/** Files up to this size are filled with zeros at once, larger ones only when prepared ahead. */
const FILL_NOW_BYTES = 1024 * 1024;
/** A file that is not filled grows by so much with a write that is not larger than the other. */
const GROWTH_BYTES = 256 * 1024;
const GROWN_BY_BYTES_MAX = 32 * 1024;

/**
 * A prepared segment takes at most this part of what is free: it is a hint, and snapshots are not
 * to lack the room. Many actors prepare theirs at the same time.
 */
const SPARE_OF_FREE_MAX = 1 / 16;

class NodeFile implements SegmentFile {
  path: string;
  readonly #fd: number;
  readonly #syncs: SyncThread;
  #isOpen = true;

  constructor(path: string, fd: number, syncs: SyncThread) {
    this.path = path;
    this.#fd = fd;
    this.#syncs = syncs;
  }

  sizeBytes(): number {
    return fstatSync(this.#fd).size;
  }

  read(offset: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    let done = 0;
    while (done < length) {
      const count = readSync(this.#fd, bytes, done, length - done, offset + done);
      if (count === 0) break;
      done += count;
    }
    return bytes;
  }

  write(offset: number, bytes: Uint8Array): void {
    writeFully(this.#fd, bytes, offset);
  }

  sync(): void {
    fdatasyncSync(this.#fd);
  }

  syncSoon(done: (error: Error | null) => void): void {
    this.#syncs.sync(this.#fd, done);
  }

  shorten(sizeBytes: number): void {
    ftruncateSync(this.#fd, sizeBytes);
  }

  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    closeSync(this.#fd);
  }
}

/**
 * A file that was not filled with zeros. Small writes have it grow ahead of them: one in hundreds
 * then waits for the disk's metadata, and the others overwrite allocated blocks.
 */
class GrowingFile extends NodeFile {
  readonly #sizeBytes: number;
  readonly #zeros = new Uint8Array(GROWTH_BYTES);
  #endBytes = 0;

  constructor(path: string, fd: number, syncs: SyncThread, sizeBytes: number) {
    super(path, fd, syncs);
    this.#sizeBytes = sizeBytes;
  }

  override write(offset: number, bytes: Uint8Array): void {
    super.write(offset, bytes);
    const end = offset + bytes.length;
    if (end <= this.#endBytes) return;
    const growth = bytes.length > GROWN_BY_BYTES_MAX ? 0 : this.#sizeBytes - end;
    this.#endBytes = end + this.#grow(end, Math.min(growth, GROWTH_BYTES));
  }

  /** A full disk may still have room for what must be written. */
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

/** A file that is being filled with zeros by the thread pool. */
interface Spare {
  readonly path: string;
  readonly sizeBytes: number;
  readonly fd: number;
  state: 'filling' | 'ready' | 'abandoned';
}

export class NodeFiles implements LogFiles {
  readonly path: string;
  readonly #names: RegExp;
  readonly #syncs = new SyncThread();
  #spare: Spare | undefined;
  #zeros: Uint8Array | undefined;

  /**
   * The directory exists, durably, and nobody else uses it. `names` are those of published files;
   * they begin with a number.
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
    return new NodeFile(path, openSync(path, 'r+'), this.#syncs);
  }

  hasRoomFor(sizeBytes: number): boolean {
    return sizeBytes <= (freeBytesNow(this.path) ?? 0) * SPARE_OF_FREE_MAX;
  }

  create(sizeBytes: number): SegmentFile {
    const spare = this.#spare;
    if (spare?.state === 'ready' && spare.sizeBytes >= sizeBytes) {
      this.#spare = undefined;
      return new NodeFile(spare.path, spare.fd, this.#syncs);
    }
    const path = this.#unnamedPath();
    const fd = openSync(path, 'wx+', PRIVATE_FILE);
    try {
      // A larger one grows as it is written: filling it now would stop the actor, and writing into
      // a hole was measured to be slower than growing.
      const isFilled = sizeBytes <= FILL_NOW_BYTES;
      // Its size and its blocks become durable with its first batch, before it has a name.
      if (isFilled) writeFully(fd, new Uint8Array(sizeBytes), 0);
      if (isFilled) return new NodeFile(path, fd, this.#syncs);
      return new GrowingFile(path, fd, this.#syncs, sizeBytes);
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
    this.#rename(file, name);
    this.syncDirectory();
  }

  publishSoon(file: SegmentFile, name: string, done: (error: Error | null) => void): void {
    try {
      this.#rename(file, name);
    } catch (error) {
      done(error as Error);
      return;
    }
    syncDirectorySoon(this.path, done);
  }

  remove(name: string): void {
    // To free the blocks of a large file takes long: it loses its name now, and the rest later.
    const unnamed = this.#unnamedPath();
    renameFile(join(this.path, name), unnamed);
    this.syncDirectory();
    unlink(unnamed, () => {});
  }

  removeSoon(name: string): void {
    // What cannot be removed is met again by the next life.
    unlink(join(this.path, name), () => {});
  }

  syncDirectory(): void {
    syncDirectory(this.path);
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
      // Preparing is only a hint: `create` will meet the error, and report it.
      return;
    }
    this.#zeros ??= new Uint8Array(ZEROS_BYTES);
    this.#fill(this.#spare, 0);
  }

  close(): void {
    if (this.#spare !== undefined) this.#abandon(this.#spare);
    this.#spare = undefined;
    this.#syncs.close();
  }

  nowMicros(): number {
    return Math.round(performance.now() * 1000);
  }

  #rename(file: SegmentFile, name: string): void {
    const path = join(this.path, name);
    renameFile(file.path, path);
    (file as NodeFile).path = path;
  }

  #unnamedPath(): string {
    return join(this.path, `segment-${randomBytes(8).toString('hex')}.tmp`);
  }

  /**
   * One piece after the other, each synced before the next: zeros that pile up in the cache would
   * make a batch's sync wait for all of them.
   */
  #fill(spare: Spare, from: number): void {
    const zeros = this.#zeros as Uint8Array;
    const length = Math.min(zeros.length, spare.sizeBytes - from);
    const startedMs = performance.now();
    write(spare.fd, zeros, 0, length, from, (failure, count) => {
      this.#unless(failure, spare, () => {
        fsync(spare.fd, (error) => {
          this.#unless(error, spare, () => {
            const tookMs = performance.now() - startedMs;
            const factor = tookMs > SLOW_PIECE_MS ? SLOW_PAUSE_FACTOR : PAUSE_FACTOR;
            this.#fillSoon(spare, from + count, factor * tookMs);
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

  /** Goes on, if nothing has failed and the file is still wanted. */
  #unless(error: NodeJS.ErrnoException | null, spare: Spare, then: () => void): void {
    if (error !== null && spare.state !== 'abandoned') this.#abandon(spare);
    if (spare.state === 'abandoned') close(spare.fd, () => {});
    else then();
  }

  /** Gives the file up; its descriptor is closed here, or by the call that still uses it. */
  #abandon(spare: Spare): void {
    const wasReady = spare.state === 'ready';
    spare.state = 'abandoned';
    removeFile(spare.path);
    if (wasReady) closeSync(spare.fd);
  }
}

function writeFully(fd: number, bytes: Uint8Array, offset: number): void {
  let done = 0;
  while (done < bytes.length) {
    const count = writeSync(fd, bytes, done, bytes.length - done, offset + done);
    if (count === 0) throw new Error(`wrote 0 of ${bytes.length - done} bytes`);
    done += count;
  }
}

function byNumber(a: string, b: string): number {
  return Number.parseInt(a, 10) - Number.parseInt(b, 10);
}
