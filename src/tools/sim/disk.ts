/**
 * An actor's disk in virtual time. It runs the production log (`segmented-log.ts`) on a
 * simulated disk with faults, so every simulated crash tests the real recovery code. This file
 * schedules the syncs, and `synced-records.ts` checks the result of each recovery.
 */

import { concatenate } from '../../../actors/codec/bytes.js';
import type { RecordArchive } from '../../../actors/ports.js';
import { isSmall } from '../../../machines/limits.js';
import type { Prng } from '../../runtime/random/prng.js';
import { corruptionBehind, isCorruption } from '../../runtime/storage/corruption.js';
import type { Crc32 } from '../../runtime/storage/log/crc32.js';
import type { LogFiles } from '../../runtime/storage/log/log-files.js';
import { type SaveState, writeNewFiles } from '../../runtime/storage/log/new-files.js';
import { FULL_BATCH_BYTES } from '../../runtime/storage/log/pending-batches.js';
import type { StoredSnapshots } from '../../runtime/storage/log/snapshot-files.js';
import type { SyncMeter } from '../../runtime/storage/log/sync-meter.js';
import { ConclaveError, isDiskFull, messageOf } from '../../runtime/support/errors.js';
import { checkOptions } from '../../runtime/support/misspelt.js';
import type { FileFault } from './file-faults.js';
import type { Kernel, ScheduledEvent } from './kernel.js';
import {
  type Crash,
  type Failure,
  HEALTHY_DISK,
  type SharedIo,
  SimulatedDisk,
  type SimulatedLog,
  type DiskFaults as StorageFaults,
} from './simulated-disk.js';
import { SyncTimer } from './sync-timer.js';
import { NOTHING_SYNCED, type SyncedCopy, SyncedRecords } from './synced-records.js';

/**
 * The latency and failure settings of a simulated disk.
 *
 * @example
 * const faults: Partial<DiskFaults> = { isFull: true };
 * new Simulation({ seed: 1 }).spawn('a', binding).disk.setFaults(faults);
 */
export interface DiskFaults extends StorageFaults {
  /** While true, no sync completes. */
  isHung: boolean;
}

/**
 * The settings of a disk without faults, whose syncs take 1 ms.
 *
 * @example
 * const { disk } = new Simulation({ seed: 1 }).spawn('a', binding);
 * disk.setFaults({ isHung: true });
 * disk.setFaults(GOOD_DISK); // repairs it
 */
export const GOOD_DISK: Readonly<DiskFaults> = {
  ...HEALTHY_DISK,
  syncMicrosMin: 1000,
  isHung: false,
};

/** Small segments, so that even short runs create several. */
const SEGMENT_SIZES = { firstBytes: 1024, maxBytes: 8192 };

const REPAIR_BLOCK_BYTES = 4096;

/** Callbacks to the actor that has the disk open. Each runs in a separate event. */
export interface DiskOwner {
  synced(upTo: number): void;
  failed(reason: string, error?: Error): void;
}

/** A thread whose actors share a journal. `shared-thread.ts` implements it. */
export interface DiskThread {
  /** Call before the log is opened. Throws `DATA_CORRUPT` or `STORAGE`. */
  join(disk: TenantDisk): Tenant;
  crash(kind: Crash): void;
}

/** A shared thread's access to the disk of one actor. */
export interface TenantDisk {
  readonly name: string;
  current(): SimulatedDisk;
  /** Whether a file has gone bad, so that a crash may lose records. */
  isCorrupt(): boolean;
  /** Ends the actor's incarnation, if there is one. */
  kill(reason: string): void;
  /** See `SyncedRecords.firstMissing`. */
  firstMissing(first: number, found: readonly Uint8Array[]): number | undefined;
}

/** One incarnation's access to its shared thread. */
export interface Tenant extends SharedIo {
  /** Runs background work ahead of its time, because a simulated stop or start cannot wait. */
  workUntil(isDone: () => boolean): void;
  /** Call once the log has ended, and its last sync has finished. */
  leave(): void;
}

export interface SimDiskOptions {
  /** By default, the actor has its own thread and no journal. */
  readonly thread?: DiskThread | undefined;
  readonly crc?: Crc32 | undefined;
  /** Wraps the log's file operations. Scenarios use it to inject storage bugs. */
  readonly files?: ((right: LogFiles) => LogFiles) | undefined;
  /** Creates the meter of each incarnation. Injected bugs replace it. */
  readonly meter?: (() => SyncMeter) | undefined;
  /**
   * The actor checks its files while it runs, and repairs them as a replica of a store does.
   * @internal
   */
  readonly repairsFiles?: boolean | undefined;
}

/** A backup of a disk. */
export interface DiskCopy extends SyncedCopy {
  readonly disk: SimulatedDisk;
}

/**
 * A simulated actor's disk, which survives its restarts.
 *
 * @example
 * const sim = new Simulation({ seed: 1 });
 * const disk: SimDisk = sim.spawn('a', binding).disk;
 * sim.kill('a');
 * disk.wipe(); // the actor restarts with an empty disk
 * sim.restart('a');
 */
export class SimDisk {
  readonly #name: string;
  readonly #kernel: Kernel;
  readonly #random: Prng;
  readonly #options: SimDiskOptions;
  #disk: SimulatedDisk;
  #isHung = false;
  #owner: DiskOwner | undefined;
  #log: SimulatedLog | undefined;
  /** The completion event of the sync in flight. */
  #completion: ScheduledEvent | undefined;
  /** Measures the syncs of the current incarnation. */
  #timer: SyncTimer;
  /** True if a sync should have completed, but the disk is hung. */
  #isDue = false;
  readonly #synced: SyncedRecords;
  /** The number of leading records of `#waiting` whose sync has started. */
  #flushedCount = 0;
  /** The log has a small limit on its batches, so one sync may cover only some waiting records. */
  readonly #splitsBatches = isSmall(FULL_BATCH_BYTES);
  /** The records that are not durable yet, with their tokens. */
  #waiting: (readonly [record: Uint8Array, token: number])[] = [];
  /** The token of the last batch. */
  #writtenUpTo = 0;
  #isRotten = false;
  /** The files that replace the current ones when the incarnation has ended, with their records. */
  #repaired: { readonly disk: SimulatedDisk; readonly records: readonly Uint8Array[] } | undefined;
  #tenant: Tenant | undefined;
  /** A background sync is in flight. It has no completion event until it finishes. */
  #isSyncing = false;
  /** The sequence number at which the running background truncation ends, or 0. */
  #obsoleteBefore = 0;

  constructor(name: string, kernel: Kernel, options: SimDiskOptions = {}) {
    this.#name = name;
    this.#kernel = kernel;
    this.#random = kernel.stream(`disk.${name}`);
    this.#options = options;
    this.#synced = new SyncedRecords(name, kernel);
    this.#disk = this.#newDisk();
    this.#timer = new SyncTimer(options.meter?.());
  }

  get faults(): Readonly<DiskFaults> {
    return { ...this.#disk.faults, isHung: this.#isHung };
  }

  /** Changes the given fault settings. They also apply to a sync in flight. */
  setFaults(changes: Partial<DiskFaults>): void {
    checkOptions('setFaults', changes, GOOD_DISK);
    const { isHung, ...faults } = changes;
    Object.assign(this.#disk.faults, faults);
    if (isHung === undefined) return;
    this.#isHung = isHung;
    if (isHung || !this.#isDue) return;
    this.#isDue = false;
    this.#completion = this.#kernel.after(0, () => this.#end());
  }

  /** Makes the current incarnation's next operation of this kind fail. */
  failNext(what: Failure): void {
    this.#disk.failNext(what);
  }

  /** The sync times of the current incarnation. */
  get timer(): SyncTimer {
    return this.#timer;
  }

  /** The sync latency as the current incarnation has measured it. */
  get syncMicros(): number {
    return this.#timer.measuredMicros;
  }

  /** Returns the durable records, oldest first. */
  records(): readonly Uint8Array[] {
    return this.#synced.durable;
  }

  /** @internal */
  get hasUnsynced(): boolean {
    return this.#waiting.length > 0;
  }

  /** The sequence number of the next record, counted across restarts. */
  get nextSequence(): number {
    return this.#synced.nextSequence + this.#waiting.length;
  }

  /** The records that the current incarnation can reread. */
  get archive(): RecordArchive {
    return this.#openLog().log.archive;
  }

  /** Calls `watcher` for each record that becomes durable, before the actor is notified. */
  watch(watcher: (record: Uint8Array) => void): void {
    this.#synced.watch(watcher);
  }

  /** Drops records below `sequence`, as far as the log can. Throws `STORAGE` on failure. */
  truncateBefore(sequence: number): void {
    const { log } = this.#openLog();
    this.#synced.forget(sequence);
    if (this.#tenant === undefined) {
      log.truncateBefore(sequence);
      this.#synced.truncated(log.firstSequence());
      return;
    }
    const isDeleting = this.#obsoleteBefore > 0;
    this.#obsoleteBefore = Math.max(this.#obsoleteBefore, sequence);
    if (!isDeleting) this.#removeSegment();
  }

  /** Deletes one segment at a time in the background, as an actor on a shared thread does. */
  #removeSegment(): void {
    const { log } = this.#openLog();
    const next = (): void => {
      if (this.#log?.log === log) this.#guard(() => this.#removeSegment());
    };
    if (log.truncateSoon(this.#obsoleteBefore, () => this.#kernel.after(0, next))) return;
    this.#obsoleteBefore = 0;
    this.#synced.truncated(log.firstSequence());
  }

  /**
   * Opens the log for a new incarnation and returns the recovered records. Throws a `ConclaveError`
   * and stays closed if recovery fails: `STORAGE` is transient, `DATA_CORRUPT` is permanent.
   */
  open(owner: DiskOwner): readonly Uint8Array[] {
    if (this.#owner !== undefined) throw new Error(`the disk of '${this.#name}' is already open`);
    const found = this.#recover();
    this.#owner = owner;
    this.#timer = new SyncTimer(this.#options.meter?.());
    this.#synced.recovered(this.#openLog().log.firstSequence(), found);
    return found;
  }

  get openSnapshotFiles(): number {
    return this.#disk.openSnapshotFiles;
  }

  /** Opens the current incarnation's snapshot files. Their syncs take no virtual time. */
  openSnapshots(blockBytes: number): StoredSnapshots {
    const snapshots = this.#disk.openSnapshots(blockBytes);
    if (this.#log !== undefined) this.#log.log.snapshots = snapshots;
    return snapshots;
  }

  /**
   * Writes a batch and syncs it after the previous sync. A log with a full buffer may sync in the
   * middle of a batch, so `tokens` gives each record its own token. By default, only the last
   * record has a new one, `upTo`. Throws `STORAGE` on failure.
   */
  write(records: readonly Uint8Array[], upTo: number, tokens: readonly number[] = []): void {
    const log = this.#openLog();
    for (const [at, record] of records.entries()) {
      const token = at === records.length - 1 ? upTo : (tokens[at] ?? this.#writtenUpTo);
      log.append(record, token);
      this.#waiting.push([record, upTo]);
    }
    // A log with a full batch has synced it already.
    this.#keepDurable(-1);
    this.#writtenUpTo = upTo;
    this.#begin();
  }

  /**
   * Closes the log on a clean stop. Syncs all pending writes, unless the disk fails. `onError` is
   * called while the log is still open.
   */
  close(onError?: (error: unknown) => void): void {
    const log = this.#openLog();
    this.#tenant?.workUntil(() => !this.#isSyncing);
    try {
      if (this.#completion !== undefined || this.#isDue) this.#complete();
      while (this.#waiting.length > 0) {
        this.#flush();
        this.#complete();
      }
      if (this.#options.repairsFiles) this.checkFiles();
      log.log.close();
    } catch (error) {
      this.#count(error);
      onError?.(error);
    }
    this.crash('process');
  }

  /** Simulates a process crash or a power failure. Also works while the disk is closed. */
  crash(kind: Crash): void {
    if (this.#completion !== undefined) this.#completion.run = undefined;
    this.#completion = undefined;
    this.#isDue = false;
    if (this.#waiting.length > 0) {
      const written = this.#waiting.slice(0, this.#splitsBatches ? undefined : this.#flushedCount);
      this.#synced.uncertain = written.map(([record]) => record);
      this.#synced.isSplit = this.#splitsBatches;
    }
    this.#waiting = [];
    this.#flushedCount = 0;
    this.#writtenUpTo = 0;
    this.#owner = undefined;
    this.#log = undefined;
    if (!this.#isSyncing) this.#tenant?.leave();
    this.#tenant = undefined;
    this.#isSyncing = false;
    this.#obsoleteBefore = 0;
    this.#disk.crash(kind);
    if (this.#repaired !== undefined) {
      const { disk, records } = this.#repaired;
      this.#repaired = undefined;
      this.putBack({ disk, ...NOTHING_SYNCED });
      for (const record of records) this.#synced.keep(record);
    }
    if (kind === 'power') this.#options.thread?.crash(kind);
  }

  /**
   * Whether a file has gone bad, and has not been replaced.
   * @internal
   */
  get isCorrupt(): boolean {
    return this.#isRotten;
  }

  /** @internal */
  corrupt(what: Parameters<SimulatedDisk['corrupt']>[0], fault: FileFault): void {
    this.#isRotten = this.#disk.corrupt(what, fault) || this.#isRotten;
  }

  /** @internal */
  checkFiles(): void {
    this.#openLog().log.checkFiles();
  }

  /**
   * If corrupt files have caused the error, saves the actor's state in new files. They replace the
   * old ones when the incarnation ends. Returns undefined if the error has another cause.
   *
   * @internal
   */
  repair(error: unknown, save: SaveState): 'repaired' | 'lost' | undefined {
    if (!this.#options.repairsFiles) return undefined;
    if (corruptionBehind(error, () => this.checkFiles()) === undefined) return undefined;
    if (!this.#isRotten) this.#kernel.violate('disk.recovery', messageOf(error));
    const disk = this.#newDisk();
    const records: Uint8Array[] = [];
    const recorded: SaveState = (files) =>
      save({
        ...files,
        write: (record) => {
          records.push(concatenate([record].flat()).slice());
          files.write(record);
        },
      });
    try {
      const files = { log: disk.open().log, snapshots: disk.openSnapshots(REPAIR_BLOCK_BYTES) };
      writeNewFiles(recorded, files, () => {});
    } catch (failure) {
      if (isCorruption(failure)) return 'lost';
      throw failure;
    }
    // Everything must be durable already.
    disk.crash('power');
    this.#repaired = { disk, records };
    return 'repaired';
  }

  /**
   * Flips a bit in data that was synced before the last batch. The next recovery must detect the
   * corruption. Returns false if there is no such data.
   */
  rot(): boolean {
    const before = this.#log?.log.lastBatchOffset();
    if (before === undefined || this.records().length < 2) return false;
    this.#isRotten = this.#disk.rot(before) !== undefined || this.#isRotten;
    return this.#isRotten;
  }

  /** Erases all data, as if the disk were replaced. */
  wipe(): void {
    this.putBack({ disk: this.#newDisk(), ...NOTHING_SYNCED });
  }

  /** Returns a backup of the synced data. It can be restored once. */
  backUp(): DiskCopy {
    return { disk: this.#disk.copy(), ...this.#synced.copy() };
  }

  /** Restores a backup, discarding all later writes. The actor must be dead. */
  putBack(copy: DiskCopy): void {
    if (this.#owner !== undefined) throw new Error(`'${this.#name}' is alive: its disk is in use`);
    const { faults } = this.#disk;
    this.#disk = copy.disk;
    Object.assign(this.#disk.faults, faults);
    this.#synced.putBack(copy);
    this.#isRotten = false;
  }

  #newDisk(): SimulatedDisk {
    const { isHung: _, ...faults } = GOOD_DISK;
    const { crc, files, repairsFiles } = this.#options;
    return new SimulatedDisk({
      name: this.#name,
      random: this.#random,
      faults,
      segmentSizes: SEGMENT_SIZES,
      allowsFailure: (what) => {
        return this.#kernel.choices.allows(
          'fault',
          'disk-error',
          this.#name,
          `gets an I/O error (${what})`,
        );
      },
      misused: (what) => this.#kernel.violate('S28', what),
      clock: repairsFiles ? () => this.#kernel.now : undefined,
      ...(crc !== undefined && { crc }),
      ...(files !== undefined && { files }),
    });
  }

  #recover(): Uint8Array[] {
    try {
      this.#tenant = this.#options.thread?.join({
        name: this.#name,
        current: () => this.#disk,
        isCorrupt: () => this.#isRotten && this.#options.repairsFiles === true,
        kill: (reason) => this.#owner?.failed(reason),
        firstMissing: (first, found) => this.#synced.firstMissing(first, found),
      });
      const log = this.#disk.open(this.#tenant);
      const found = [...log.records()];
      this.#log = log;
      if (log.log.tornBytes() > 0) this.#kernel.sometimes('disk: torn tail');
      if (log.log.hasTornRemains()) {
        this.#kernel.violate(
          'disk.recovery',
          `${this.#name} recovered its log, but did not erase the partly written record at its end`,
        );
      }
      return found;
    } catch (error) {
      this.crash('process');
      this.#count(error);
      throw error;
    }
  }

  #openLog(): SimulatedLog {
    if (this.#log === undefined) throw new Error(`'${this.#name}' uses a disk that is not open`);
    return this.#log;
  }

  #begin(): void {
    const isBusy = this.#completion !== undefined || this.#isDue || this.#isSyncing;
    if (isBusy || this.#waiting.length === 0) return;
    try {
      const micros = this.#flush();
      this.#timer.begin(this.#kernel.now);
      // The only busy actor of a shared thread blocks on its sync, as on a thread of its own.
      if (this.#tenant !== undefined && this.#random.bernoulli(15, 16))
        this.#syncSoon(this.#tenant);
      else this.#completion = this.#kernel.after(micros, () => this.#end());
    } catch (error) {
      this.#count(error);
      throw error;
    }
  }

  #syncSoon(tenant: Tenant): void {
    this.#isSyncing = true;
    this.#openLog().log.settleSoon(() => {
      if (this.#tenant !== tenant) return tenant.background(0, () => tenant.leave());
      this.#isSyncing = false;
      this.#completion = this.#kernel.after(0, () => this.#end());
    });
  }

  #flush(): number {
    this.#flushedCount = this.#waiting.length;
    const micros = this.#openLog().begin() ?? 0;
    const { stallMicros } = this.#disk.faults;
    if (stallMicros > 0 && micros >= stallMicros) this.#kernel.sometimes('disk: stall');
    return micros;
  }

  /** Completes the sync in flight, unless the disk is hung. */
  #end(): void {
    this.#completion = undefined;
    if (this.#isHung) {
      this.#kernel.sometimes('disk: hung');
      this.#isDue = true;
      return;
    }
    this.#guard(() => {
      const upTo = this.#complete();
      this.#begin();
      this.#owner?.synced(upTo);
    });
  }

  /** Runs work between the actor's turns. A disk error ends the incarnation. */
  #guard(work: () => void): void {
    const owner = this.#owner;
    try {
      work();
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error;
      if (error.code !== 'STORAGE' && !this.#options.repairsFiles) throw error;
      this.#count(error);
      owner?.failed(messageOf(error), error);
    }
  }

  #complete(): number {
    const upTo = this.#openLog().complete();
    const { hash, now } = this.#kernel;
    this.#timer.end(now);
    hash.fold(0xd15c);
    hash.foldInteger(now);
    hash.foldInteger(upTo);
    this.#keepDurable(upTo);
    return upTo;
  }

  /** Notes the records that the log reports as durable, by their token or by their position. */
  #keepDurable(upTo: number): void {
    const { archive } = this;
    const first = this.#synced.nextSequence;
    const count =
      1 + this.#waiting.findLastIndex(([, token], at) => token <= upTo || archive.has(first + at));
    if (count > 0) this.#flushedCount = 0;
    for (const [record] of this.#waiting.splice(0, count)) {
      this.#kernel.hash.foldBytes(record);
      this.#synced.keep(record);
    }
  }

  #count(error: unknown): void {
    if (!(error instanceof ConclaveError)) throw error;
    if (error.code === 'STORAGE') {
      this.#kernel.sometimes(isDiskFull(error) ? 'disk: full' : 'disk: write or sync failed');
      return;
    }
    this.#kernel.sometimes('disk: damage refused');
    if (!this.#isRotten) this.#kernel.violate('disk.recovery', error.message);
  }
}
