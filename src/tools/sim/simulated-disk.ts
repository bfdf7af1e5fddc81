/**
 * One actor's disk in the simulator. It survives the actor's restarts and fails as `DiskFaults`
 * describes. It runs the real log, so the simulator tests the real recovery code.
 *
 * The model has two layers. A write changes the cache, and a sync copies it to the platter. A
 * process crash loses neither layer. A power failure keeps the synced data and a random part of the
 * rest: nothing, a prefix, or any subset of the 512-byte sectors.
 *
 * A failed sync persists such a random part and drops the rest, but the cache still shows all the
 * data and the next sync succeeds (fsyncgate). As on Linux 4.13 and later, every other handle that
 * has the file open at that time also reports the failure once, at its next sync.
 *
 * All randomness comes from the stream passed to the constructor.
 */

import type { Micros } from '../../../actors/ports.js';
import type { Prng } from '../../runtime/random/prng.js';
import { unreadable } from '../../runtime/storage/corruption.js';
import type { FsyncPolicy } from '../../runtime/storage/log/actor-log.js';
import { type Crc32, crc32 } from '../../runtime/storage/log/crc32.js';
import type { LogFiles, SegmentFile } from '../../runtime/storage/log/log-files.js';
import { LOG_ID_BYTES } from '../../runtime/storage/log/log-format.js';
import { LogIdentityRecorder } from '../../runtime/storage/log/log-identity.js';
import { repairLog } from '../../runtime/storage/log/log-repair.js';
import {
  type LogJournal,
  SegmentedLog,
  type SegmentSizes,
} from '../../runtime/storage/log/segmented-log.js';
import { StoredSnapshots } from '../../runtime/storage/log/snapshot-files.js';
import { type SyncMark, UnsyncedFiles } from '../../runtime/storage/log/unsynced-files.js';
import { asMissing, assertPresent, corruptFile, type FileFault } from './file-faults.js';
import { Directory, DiskError, Image, SimulatedIdentityFile } from './simulated-files.js';

/**
 * The disk's latency and random faults. Probabilities are in millionths. May change at any time.
 */
export interface DiskFaults {
  /** The minimum duration of a sync. */
  syncMicrosMin: Micros;
  /** The mean of an exponentially distributed extra duration. */
  syncMicrosMean: Micros;
  /** The probability that a sync takes `stallMicros` longer. */
  stallChance: number;
  stallMicros: Micros;
  /** The probability that a sync fails. */
  syncFailureChance: number;
  /** The probability that a write fails after writing only a prefix. */
  writeFailureChance: number;
  /** Creating a file fails. Existing segments stay writable, because they are preallocated. */
  isFull: boolean;
}

export const HEALTHY_DISK: Readonly<DiskFaults> = {
  syncMicrosMin: 100,
  syncMicrosMean: 0,
  stallChance: 0,
  stallMicros: 0,
  syncFailureChance: 0,
  writeFailureChance: 0,
  isFull: false,
};

/** What ends an incarnation: a crash of the process, or a power failure. */
export type Crash = 'process' | 'power';

/** The operations that can fail: a write, the sync of a file, or the sync of the directory. */
export type Failure = 'write' | 'sync' | 'directory';

export interface SimulatedDiskOptions {
  /** Called before a random failure. Returning false prevents the failure. */
  readonly allowsFailure?: (what: Failure) => boolean;
  /** The disk's name in messages. */
  readonly name: string;
  readonly random: Prng;
  readonly faults?: Partial<DiskFaults>;
  readonly fsync?: FsyncPolicy;
  /** Small by default, so that a simulated log spans several segments. */
  readonly segmentSizes?: SegmentSizes;
  /** On Node, pass `zlib.crc32`, which gives the same values faster. */
  readonly crc?: Crc32;
  /** Wraps the files between the log and the disk, in every incarnation. */
  readonly files?: (inner: LogFiles) => LogFiles;
  /** Called on a programming error that the log would otherwise report as a disk failure. */
  readonly misused?: (what: string) => void;
  /** With a clock, the log checks its files as it does on a real disk. */
  readonly clock?: (() => Micros) | undefined;
}

/** Runs I/O after a delay, unless the thread that started it has crashed by then. */
type Background = (micros: Micros, run: () => void) => void;

/** The services of a thread that hosts several logs. */
export interface SharedIo {
  readonly background: Background;
  readonly journal?: LogJournal;
}

/** @internal */
export class SimulatedDisk {
  readonly name: string;
  readonly faults: DiskFaults;
  /** Recovery refuses a log that ends before this record, so no crash may leave it ahead. */
  readonly identityFile = new SimulatedIdentityFile();
  readonly #options: SimulatedDiskOptions;
  readonly #random: Prng;
  #directory = new Directory();
  /** The directory of snapshot files. */
  #snapshots = new Directory();
  #logFiles: IncarnationFiles | undefined;
  #snapshotFiles: IncarnationFiles | undefined;
  #willFail: Failure | undefined;
  /** The sync mark of a log with the policy `never`. */
  #isSynced: boolean | undefined;

  constructor(options: SimulatedDiskOptions) {
    this.#options = options;
    this.#random = options.random;
    this.name = options.name;
    this.faults = { ...HEALTHY_DISK, ...options.faults };
  }

  get crc(): Crc32 {
    return this.#options.crc ?? crc32;
  }

  get clock(): SimulatedDiskOptions['clock'] {
    return this.#options.clock;
  }

  /** Gives access to the log's files that does not end with the actor's incarnation. */
  files(background?: Background): LogFiles {
    if (background === undefined) return new IncarnationFiles(this, this.#directory);
    return new BackgroundFiles(this, this.#directory, (run) => {
      // The kernel syncs at some moment between the call and its callback.
      const micros = this.#sampleSyncMicros();
      const syncAt = this.#random.pick([0, micros >> 1, micros]);
      background(syncAt, () => background(micros - syncAt, run()));
    });
  }

  /** Opens the log for a new incarnation. The previous one must have crashed or been closed. */
  open(shared?: SharedIo): SimulatedLog {
    if (this.#logFiles?.isOver === false) throw new Error(`disk ${this.name} has a writer already`);
    const incarnation = new IncarnationFiles(this, this.#directory);
    this.#logFiles = incarnation;
    const { fsync = 'always', crc = crc32 } = this.#options;
    // On a shared thread, a sync in flight continues after its actor has crashed.
    const right = shared === undefined ? incarnation : this.files(shared.background);
    const inner = this.#options.files?.(right) ?? right;
    const files = fsync === 'always' ? inner : new UnsyncedFiles(inner, this.#mark());
    const segmentSizes = this.#options.segmentSizes ?? { firstBytes: 16_384, maxBytes: 65_536 };
    const logId = this.#randomBytes(LOG_ID_BYTES);
    try {
      const journal = shared?.journal;
      // The checkers must see the effects of an injected storage bug, which the record would hide.
      const identity =
        inner === right ? new LogIdentityRecorder(this.identityFile, crc) : undefined;
      const log = new SegmentedLog({ files, crc, logId, fsync, segmentSizes, journal, identity });
      return new SimulatedLog(log, () => this.#sampleSyncMicros());
    } catch (error) {
      incarnation.isOver = true;
      throw error;
    }
  }

  /**
   * Repairs a log without fsync, as a system does when it starts. Returns the position at which the
   * log was truncated, if any.
   */
  mend(): string | undefined {
    if (this.#isSynced !== false) return undefined;
    const { log, cutAt } = repairLog({
      files: () => this.files(),
      crc: this.crc,
      logId: this.#randomBytes(LOG_ID_BYTES),
    });
    log.close();
    this.#isSynced = true;
    return cutAt;
  }

  /** Opens the current incarnation's snapshot files, which get the same faults as the log. */
  openSnapshots(blockBytes: number): StoredSnapshots {
    const incarnation = new IncarnationFiles(this, this.#snapshots);
    this.#snapshotFiles = incarnation;
    const randomId = () => this.#randomBytes(8);
    return new StoredSnapshots({
      files: incarnation,
      crc: this.crc,
      randomId,
      blockBytes,
    });
  }

  misused(what: string): void {
    this.#options.misused?.(what);
    throw new Error(what);
  }

  /** The number of snapshot files that the current incarnation has open. */
  get openSnapshotFiles(): number {
    return this.#snapshotFiles?.openFiles ?? 0;
  }

  /**
   * Ends the current incarnation immediately. If its log has thrown, the caller must also end it
   * this way, with `process`, before opening the disk again.
   */
  crash(kind: Crash): void {
    this.#willFail = undefined;
    if (this.#logFiles !== undefined) this.#logFiles.isOver = true;
    if (this.#snapshotFiles !== undefined) this.#snapshotFiles.isOver = true;
    if (kind !== 'power') return;
    this.#directory.losePower(this.#random);
    this.#snapshots.losePower(this.#random);
    this.identityFile.losePower();
  }

  /** Returns a new disk with the synced contents of this one, like a backup. */
  copy(): SimulatedDisk {
    const copy = new SimulatedDisk(this.#options);
    copy.#directory = this.#directory.copy();
    copy.#snapshots = this.#snapshots.copy();
    copy.#isSynced = this.#isSynced;
    return copy;
  }

  /** Makes this incarnation's next such operation fail, regardless of the probabilities. */
  failNext(what: Failure): void {
    this.#willFail = what;
  }

  /**
   * Flips a random bit on the disk and returns its position, or undefined if there is no data. In
   * the last segment, only bytes before the offset `before` are candidates.
   */
  rot(before = Number.POSITIVE_INFINITY): { path: string; offset: number } | undefined {
    const names = this.#directory.names();
    if (names.length === 0) return undefined;
    const name = this.#random.pick(names);
    const image = this.#directory.find(name);
    const isLast = name === names.at(-1);
    const length = isLast ? Math.min(before, image.sizeBytes) : image.sizeBytes;
    if (length === 0) return undefined;
    const offset = this.#random.below(length);
    image.flip(offset, this.#random.below(8));
    return { path: `${this.name}/${name}`, offset };
  }

  /** Makes a file go bad while it is in use. Returns false if there is no such file. */
  corrupt(what: 'log' | 'snapshot' | 'identity', fault: FileFault): boolean {
    if (what !== 'identity') {
      return corruptFile(what === 'log' ? this.#directory : this.#snapshots, fault, this.#random);
    }
    this.identityFile.replace(new Uint8Array(0));
    return true;
  }

  /** Decides whether an operation on this disk's files fails. */
  drawFailure(what: Failure): boolean {
    if (this.#willFail === what) {
      this.#willFail = undefined;
      return true;
    }
    const { writeFailureChance, syncFailureChance } = this.faults;
    const fails = this.#happens(what === 'write' ? writeFailureChance : syncFailureChance);
    return fails && this.#options.allowsFailure?.(what) !== false;
  }

  /** The random stream, for this disk's files. */
  get random(): Prng {
    return this.#random;
  }

  #randomBytes(length: number): Uint8Array {
    return Uint8Array.from({ length }, () => this.#random.below(256));
  }

  #mark(): SyncMark {
    return {
      read: () => this.#isSynced,
      write: (isSynced) => {
        this.#isSynced = isSynced;
      },
    };
  }

  #sampleSyncMicros(): Micros {
    const { syncMicrosMin, syncMicrosMean, stallChance, stallMicros } = this.faults;
    const usual = syncMicrosMean > 0 ? this.#random.exponential(syncMicrosMean) : 0;
    return syncMicrosMin + usual + (this.#happens(stallChance) ? stallMicros : 0);
  }

  /** Takes no sample for a probability of 0, so that a disabled fault does not shift the stream. */
  #happens(millionths: number): boolean {
    return millionths > 0 && this.#random.bernoulli(millionths);
  }
}

/**
 * One incarnation's log, for a host in which syncs take virtual time. In each turn the host calls
 * `append` for each record and then `begin()`. After the returned delay it calls `complete()`, and
 * `begin()` again for the records appended in the meantime.
 *
 * @internal
 */
export class SimulatedLog {
  /** For reading, truncating and statistics. */
  readonly log: SegmentedLog;
  readonly #syncMicros: () => Micros;

  constructor(log: SegmentedLog, syncMicros: () => Micros) {
    this.log = log;
    this.#syncMicros = syncMicros;
  }

  /** See `ActorLog.records`. */
  records(): Iterable<Uint8Array> {
    return this.log.records();
  }

  /** See `ActorLog.append`. */
  append(record: Uint8Array | readonly Uint8Array[], token: number): number {
    return this.log.append(record, token);
  }

  /**
   * Writes the appended records and starts their sync. Returns the microseconds after which the
   * host must call `complete()`, or undefined if there is nothing to write or a sync is in flight.
   * Throws `STORAGE` if the write fails, which ends the incarnation.
   */
  begin(): Micros | undefined {
    return this.log.flush() ? this.#syncMicros() : undefined;
  }

  /** Finishes the sync and returns the last durable token. Throws `STORAGE`, like `begin`. */
  complete(): number {
    return this.log.settle();
  }
}

/** One incarnation's view of the files. Its handles stop working when the incarnation ends. */
class IncarnationFiles implements LogFiles, HandleOwner {
  readonly path: string;
  readonly assertPresent: LogFiles['assertPresent'];
  readonly #disk: SimulatedDisk;
  readonly #directory: Directory;
  isOver = false;
  openFiles = 0;

  constructor(disk: SimulatedDisk, directory: Directory) {
    this.#disk = disk;
    this.#directory = directory;
    this.path = disk.name;
    this.assertPresent = disk.clock && ((...given) => assertPresent(directory, ...given));
  }

  asMissing(error: unknown): Error | undefined {
    return this.#disk.clock && asMissing(error);
  }

  list(): readonly string[] {
    this.#assertAlive();
    return this.#directory.names();
  }

  open(name: string): SegmentFile {
    return this.#handle(`${this.path}/${name}`, this.#directory.find(name));
  }

  hasRoomFor(): boolean {
    return !this.#disk.faults.isFull;
  }

  create(): SegmentFile {
    this.#assertAlive();
    if (this.#disk.faults.isFull) throw new DiskError('ENOSPC', 'no space left on device');
    return this.#handle(`${this.path}/unnamed`, new Image());
  }

  discard(file: SegmentFile): void {
    this.#assertAlive();
    file.close();
  }

  publish(file: SegmentFile, name: string): void {
    this.#assertAlive();
    this.#directory.change({ name, image: (file as Handle).image });
    this.syncDirectory();
  }

  removeSoon(name: string): void {
    this.#assertAlive();
    this.#directory.change({ name, image: undefined });
  }

  remove(name: string): void {
    this.#assertAlive();
    this.#directory.change({ name, image: undefined });
    this.syncDirectory();
  }

  syncDirectory(): void {
    this.#assertAlive();
    if (!this.#disk.drawFailure('directory')) {
      this.#directory.sync();
      return;
    }
    this.#directory.loseChanges(this.#disk.random);
    this.#directory.failedSyncCount++;
    throw new DiskError('EIO', 'input/output error in a sync of the directory');
  }

  prepare(): void {}

  close(): void {
    this.isOver = true;
  }

  /** Syncs take virtual time, which the host tracks. */
  nowMicros(): number {
    return this.#disk.clock?.() ?? 0;
  }

  write(image: Image, offset: number, bytes: Uint8Array): void {
    this.#assertAlive();
    if (!this.#disk.drawFailure('write')) {
      image.write(offset, bytes);
      return;
    }
    image.write(offset, bytes.subarray(0, this.#disk.random.below(bytes.length)));
    throw new DiskError('EIO', 'input/output error in a write');
  }

  sync(image: Image): void {
    this.#assertAlive();
    if (!this.#disk.drawFailure('sync')) {
      image.sync();
      return;
    }
    image.failedSyncCount++;
    image.loseChanges(this.#disk.random);
    throw new DiskError('EIO', 'input/output error in a sync');
  }

  misused(what: string): void {
    this.#disk.misused(what);
  }

  #handle(path: string, image: Image): Handle {
    this.#assertAlive();
    return new Handle(this, path, image);
  }

  #assertAlive(): void {
    if (this.isOver) throw new Error(`a stopped incarnation used the disk ${this.path}`);
  }
}

type Done = (error: Error | null) => void;

/** Runs `sync` in the background, and later the callback that `sync` returns. */
type SyncScheduler = (sync: () => () => void) => void;

/** Adds the operations that `node-files.ts` runs on I/O threads. */
class BackgroundFiles extends IncarnationFiles {
  readonly #directory: Directory;
  readonly #schedule: SyncScheduler;

  constructor(disk: SimulatedDisk, directory: Directory, schedule: SyncScheduler) {
    super(disk, directory);
    this.#directory = directory;
    this.#schedule = schedule;
  }

  override open(name: string): SegmentFile {
    return this.#withSyncSoon(super.open(name));
  }

  override create(): SegmentFile {
    return this.#withSyncSoon(super.create());
  }

  publishSoon(file: SegmentFile, name: string, done: Done): void {
    this.#directory.change({ name, image: (file as Handle).image });
    this.#syncDirectorySoon(done);
  }

  removeThen(name: string, done: Done): void {
    this.removeSoon(name);
    this.#syncDirectorySoon(done);
  }

  /** The directory is open from now on, so this sync also reports the failure of another one. */
  #syncDirectorySoon(done: Done): void {
    const knownFailures = this.#directory.failedSyncCount;
    this.#soon(() => {
      this.syncDirectory();
      if (this.#directory.failedSyncCount === knownFailures) return;
      throw new DiskError('EIO', 'input/output error in another sync of the directory');
    }, done);
  }

  #withSyncSoon(file: SegmentFile): SegmentFile {
    const sync = file.sync.bind(file);
    file.syncSoon = (done) => this.#soon(sync, done);
    return file;
  }

  #soon(sync: () => void, done: Done): void {
    this.#schedule(() => {
      try {
        sync();
        return () => done(null);
      } catch (error) {
        return () => done(error as Error);
      }
    });
  }
}

// ---- An open file on a simulated disk. Valid until it is closed or its incarnation ends.

/** The incarnation that opened the file. */
interface HandleOwner {
  openFiles: number;
  write(image: Image, offset: number, bytes: Uint8Array): void;
  sync(image: Image): void;
  /** Reports a programming error and throws. */
  misused(what: string): void;
}

class Handle implements SegmentFile {
  readonly path: string;
  readonly image: Image;
  readonly #owner: HandleOwner;
  #isOpen = true;
  /** The file's failed syncs that this handle has reported, or that preceded the handle. */
  #knownFailures: number;

  constructor(owner: HandleOwner, path: string, image: Image) {
    owner.openFiles++;
    this.#owner = owner;
    this.path = path;
    this.image = image;
    this.#knownFailures = image.failedSyncCount;
  }

  sizeBytes(): number {
    return this.image.sizeBytes;
  }

  read(offset: number, length: number): Uint8Array {
    this.#assertOpen();
    if (this.image.isUnreadable) throw unreadable(this.path, new DiskError('EIO', 'a bad sector'));
    return this.image.read(offset, length);
  }

  write(offset: number, bytes: Uint8Array): void {
    this.#assertOpen();
    this.#owner.write(this.image, offset, bytes);
  }

  sync(): void {
    this.#assertOpen();
    try {
      this.#owner.sync(this.image);
      if (this.image.failedSyncCount > this.#knownFailures) {
        throw new DiskError('EIO', 'input/output error in a sync through another handle');
      }
    } finally {
      this.#knownFailures = this.image.failedSyncCount;
    }
  }

  close(): void {
    if (this.#isOpen) this.#owner.openFiles--;
    this.#isOpen = false;
  }

  #assertOpen(): void {
    if (!this.#isOpen) this.#owner.misused(`${this.path} is used after it was closed`);
  }
}
