/**
 * One actor's disk in virtual time. The log on it is the real one (`src/storage/segmented-log.ts`)
 * on a simulated disk with faults, so that every crash in the simulator tests the real recovery.
 * This file gives syncs their time; `synced-records.ts` judges what each recovery gives back.
 */
import type { RecordArchive } from '../../actors/ports.js';
import { ConclaveError, isDiskFull, messageOf } from '../errors.js';
import type { Prng } from '../random/prng.js';
import type { Crc32 } from '../storage/crc32.js';
import type { LogFiles } from '../storage/log-files.js';
import {
  type Crash,
  type Failure,
  SimulatedDisk,
  type SimulatedLog,
  SOUND_DISK,
  type DiskFaults as StorageFaults,
} from '../storage/simulated-disk.js';
import type { StoredSnapshots } from '../storage/snapshot-files.js';
import type { SyncMeter } from '../storage/sync-meter.js';
import type { Kernel, ScheduledEvent } from './kernel.js';
import { SyncTimer } from './sync-timer.js';
import { NOTHING_SYNCED, type SyncedCopy, SyncedRecords } from './synced-records.js';

export interface DiskFaults extends StorageFaults {
  /** Syncs do not end, until this is false again. */
  isHung: boolean;
}

export const GOOD_DISK: Readonly<DiskFaults> = {
  ...SOUND_DISK,
  syncMicrosMin: 1000,
  isHung: false,
};

/** Small, so that even short runs pass through several segments. */
const SEGMENT_SIZES = { firstBytes: 1024, maxBytes: 8192 };

/** What the owner of a disk hears; both are called from events of their own. */
export interface DiskOwner {
  synced(upTo: number): void;
  failed(reason: string): void;
}

export interface SimDiskOptions {
  readonly crc?: Crc32 | undefined;
  /** Comes between the log and its disk. */
  readonly files?: ((right: LogFiles) => LogFiles) | undefined;
  /** Creates the meter of each incarnation. Injected bugs replace it. */
  readonly meter?: (() => SyncMeter) | undefined;
}

/** A disk as it was at an earlier time. */
export interface DiskCopy extends SyncedCopy {
  readonly disk: SimulatedDisk;
}

export class SimDisk {
  readonly #name: string;
  readonly #kernel: Kernel;
  readonly #random: Prng;
  readonly #options: SimDiskOptions;
  #disk: SimulatedDisk;
  #isHung = false;
  #owner: DiskOwner | undefined;
  #log: SimulatedLog | undefined;
  /** The end of the sync that is under way. */
  #completion: ScheduledEvent | undefined;
  /** Measures the syncs of the current incarnation. */
  #timer: SyncTimer;
  /** Its time has come, and the disk hangs. */
  #isDue = false;
  readonly #synced: SyncedRecords;
  /** Not written yet, as far as is known, with their tokens. */
  #waiting: (readonly [record: Uint8Array, token: number])[] = [];
  /** The token of the last batch. */
  #writtenUpTo = 0;
  #isRotten = false;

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

  /** Changes some of the faults; what is under way ends under the new ones. */
  setFaults({ isHung, ...faults }: Partial<DiskFaults>): void {
    Object.assign(this.#disk.faults, faults);
    if (isHung === undefined) return;
    this.#isHung = isHung;
    if (isHung || !this.#isDue) return;
    this.#isDue = false;
    this.#completion = this.#kernel.after(0, () => this.#end());
  }

  /** The next one of this life fails. */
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

  /** What has been synced, oldest first. */
  records(): readonly Uint8Array[] {
    return this.#synced.durable;
  }

  /** The number that the next record gets, of all that this disk was ever given. */
  get nextSequence(): number {
    return this.#synced.nextSequence + this.#waiting.length;
  }

  /** What the life that is open can read again. */
  get archive(): RecordArchive {
    return this.#openLog().log.archive;
  }

  /** Sees every record when it is known to be durable, before its owner hears of it. */
  watch(watcher: (record: Uint8Array) => void): void {
    this.#synced.watch(watcher);
  }

  /** Drops records with a number below `sequence`, as far as the log can. Throws `STORAGE`. */
  truncateBefore(sequence: number): void {
    const { log } = this.#openLog();
    this.#synced.forget(sequence);
    log.truncateBefore(sequence);
    this.#synced.truncated(log.firstSequence());
  }

  /**
   * A new life of the actor opens it, and gets what the log has. Throws the log's `ConclaveError`:
   * `STORAGE` for now, `DATA_CORRUPT` for good; then nothing is open.
   */
  open(owner: DiskOwner): readonly Uint8Array[] {
    if (this.#owner !== undefined) throw new Error(`two lives of '${this.#name}' write one disk`);
    const found = this.#recover();
    this.#owner = owner;
    this.#timer = new SyncTimer(this.#options.meter?.());
    this.#synced.recovered(this.#openLog().log.firstSequence(), found);
    return found;
  }

  get openSnapshotFiles(): number {
    return this.#disk.openSnapshotFiles;
  }

  /** The large snapshots of the life that is open. Their syncs take no virtual time. */
  openSnapshots(blockBytes: number): StoredSnapshots {
    return this.#disk.openSnapshots(blockBytes);
  }

  /**
   * Writes a batch, and syncs it as soon as the one before is done. Only its last record bears the
   * token: a log whose buffer is full syncs in between. Throws `STORAGE`.
   */
  write(records: readonly Uint8Array[], upTo: number): void {
    const log = this.#openLog();
    for (const [at, record] of records.entries()) {
      const token = at === records.length - 1 ? upTo : this.#writtenUpTo;
      log.append(record, token);
      this.#waiting.push([record, upTo]);
    }
    this.#writtenUpTo = upTo;
    this.#begin();
  }

  /** The owner stops cleanly: all that it wrote gets to disk, if the disk can. */
  close(): void {
    const log = this.#openLog();
    try {
      if (this.#completion !== undefined || this.#isDue) this.#complete();
      if (this.#waiting.length > 0) {
        this.#flush();
        this.#complete();
      }
      log.log.close();
    } catch (error) {
      this.#count(error);
    }
    this.crash('process');
  }

  /** The owner died, or the power failed; also when there was no owner. */
  crash(kind: Crash): void {
    if (this.#completion !== undefined) this.#completion.run = undefined;
    this.#completion = undefined;
    this.#isDue = false;
    this.#waiting = [];
    this.#writtenUpTo = 0;
    this.#owner = undefined;
    this.#log = undefined;
    this.#disk.crash(kind);
  }

  /**
   * Flips a bit in what was synced before the last batch: damage that the next life must see.
   * False when there is nothing that could rot so.
   */
  rot(): boolean {
    const before = this.#log?.log.lastBatchOffset();
    if (before === undefined || this.records().length < 2) return false;
    this.#isRotten = this.#disk.rot(before) !== undefined || this.#isRotten;
    return this.#isRotten;
  }

  /** Loses everything, as when a disk is replaced. */
  wipe(): void {
    this.putBack({ disk: this.#newDisk(), ...NOTHING_SYNCED });
  }

  /** What is synced now. It can be put back once. */
  backUp(): DiskCopy {
    return { disk: this.#disk.copy(), ...this.#synced.copy() };
  }

  /** Has what that copy has, and nothing that was written since. */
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
    const { crc, files } = this.#options;
    return new SimulatedDisk({
      name: this.#name,
      random: this.#random,
      faults,
      segmentSizes: SEGMENT_SIZES,
      misused: (what) => this.#kernel.violate('S28', what),
      ...(crc !== undefined && { crc }),
      ...(files !== undefined && { files }),
    });
  }

  #recover(): Uint8Array[] {
    try {
      const log = this.#disk.open();
      const found = [...log.records()];
      this.#log = log;
      if (log.log.tornBytes() > 0) this.#kernel.sometimes('disk: torn tail');
      if (log.log.hasDebris()) this.#kernel.violate('disk.recovery', 'a torn tail is left');
      return found;
    } catch (error) {
      this.#disk.crash('process');
      this.#count(error);
      throw error;
    }
  }

  #openLog(): SimulatedLog {
    if (this.#log === undefined) throw new Error(`'${this.#name}' uses a disk that is not open`);
    return this.#log;
  }

  #begin(): void {
    if (this.#completion !== undefined || this.#isDue || this.#waiting.length === 0) return;
    try {
      const micros = this.#flush();
      this.#timer.begin(this.#kernel.now);
      this.#completion = this.#kernel.after(micros, () => this.#end());
    } catch (error) {
      this.#count(error);
      throw error;
    }
  }

  #flush(): number {
    this.#synced.uncertain = this.#waiting.map((it) => it[0]);
    this.#waiting = [];
    const micros = this.#openLog().begin() ?? 0;
    const { stallMicros } = this.#disk.faults;
    if (stallMicros > 0 && micros >= stallMicros) this.#kernel.sometimes('disk: stall');
    return micros;
  }

  /** The time of the sync is over. */
  #end(): void {
    this.#completion = undefined;
    if (this.#isHung) {
      this.#kernel.sometimes('disk: hung');
      this.#isDue = true;
      return;
    }
    const owner = this.#owner;
    try {
      const upTo = this.#complete();
      this.#begin();
      owner?.synced(upTo);
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error;
      if (error.code !== 'STORAGE') throw error;
      this.#count(error);
      owner?.failed(messageOf(error));
    }
  }

  #complete(): number {
    const upTo = this.#openLog().complete();
    const { hash, now } = this.#kernel;
    this.#timer.end(now);
    hash.fold(0xd15c);
    hash.foldInteger(now);
    hash.foldInteger(upTo);
    for (const record of this.#synced.uncertain) this.#keep(record);
    this.#synced.uncertain = [];
    // A buffer that was full has brought earlier batches to the disk, too.
    const early = this.#waiting.filter((it) => it[1] <= upTo);
    if (early.length > 0) this.#waiting = this.#waiting.slice(early.length);
    for (const it of early) this.#keep(it[0]);
    return upTo;
  }

  #keep(record: Uint8Array): void {
    this.#kernel.hash.foldBytes(record);
    this.#synced.keep(record);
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
