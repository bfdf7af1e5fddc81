/**
 * The storage of a thread that hosts several actors. Their logs share the production journal
 * (`thread-journal.ts`), and sync and delete segments in the background, as they do on a server.
 *
 * An actor can crash alone, but a power failure hits all disks of the thread. A later sync often
 * hides a missing one, so the thread also checks what a power failure would leave at other moments.
 *
 * A failed sync is reported to every open handle of the file, as on Linux 4.13 and later.
 */

import type { Micros } from '../../../actors/ports.js';
import type { Prng } from '../../runtime/random/prng.js';
import { Journal, replayJournal, type Segments } from '../../runtime/storage/journal/journal.js';
import { type OpenJournal, ThreadJournal } from '../../runtime/storage/journal/thread-journal.js';
import { crc32 } from '../../runtime/storage/log/crc32.js';
import { openSegments, recoverRecords } from '../../runtime/storage/log/log-recovery.js';
import type { SegmentedLog } from '../../runtime/storage/log/segmented-log.js';
import { ConclaveError, messageOf, storageError } from '../../runtime/support/errors.js';
import type { DiskThread, Tenant, TenantDisk } from './disk.js';
import type { FileFault } from './file-faults.js';
import type { Kernel, ScheduledEvent } from './kernel.js';
import { type Crash, type DiskFaults, SimulatedDisk } from './simulated-disk.js';

const READ_ONLY = { durable: false, isNew: false, clearedBytesMax: 0 };
const JOURNAL_CORRUPT = new ConclaveError('DATA_CORRUPT', 'a file of the journal has gone bad');

/** The hooks of an injected bug. */
export interface JournalHooks {
  /** Modifies the journal's own log. */
  readonly log?: (log: SegmentedLog) => void;
  /** Wraps the journal's access to the other logs. */
  readonly segments?: (right: Segments) => Segments;
}

export interface SharedThreadOptions {
  /** The mean time from a copy to its checkpoint. */
  readonly checkpointMicros: Micros;
  /** If it returns false, the current batch bypasses the journal, as a large one does. */
  readonly mayCopy?: () => boolean;
  readonly hooks?: JournalHooks | undefined;
  /** The journal's log checks its files, as it does on a real disk. */
  readonly checksFiles?: boolean;
}

export class SharedThread implements DiskThread {
  readonly name: string;
  readonly #kernel: Kernel;
  readonly #random: Prng;
  readonly #options: SharedThreadOptions;
  /** The disks of all actors that have ever joined. */
  readonly #disks = new Map<string, TenantDisk>();
  /** The actors that have joined, and have not finished leaving. */
  readonly #tenants = new Set<string>();
  /** The pending background work. A crash cancels it. */
  readonly #jobs = new Set<ScheduledEvent>();
  /** Undefined while the thread is down. */
  #journal: ThreadJournal | undefined;
  /** Undefined while the journal's directory does not exist. */
  #journalDisk: SimulatedDisk | undefined;
  /** The logs that the journal's record lists. */
  #members: readonly string[] = [];
  #journalFaults: Partial<DiskFaults> = {};
  /** The process has crashed, and its next start must replay the journal. */
  #isProcessDown = false;
  #isCorrupt = false;

  constructor(name: string, kernel: Kernel, options: SharedThreadOptions) {
    this.name = name;
    this.#kernel = kernel;
    this.#random = kernel.stream(`thread.${name}`);
    this.#options = options;
  }

  /** Changes the given fault settings of the current journal and of later ones. */
  setJournalFaults(faults: Partial<DiskFaults>): void {
    this.#journalFaults = { ...this.#journalFaults, ...faults };
    if (this.#journalDisk !== undefined) Object.assign(this.#journalDisk.faults, faults);
  }

  join(disk: TenantDisk): Tenant {
    const { name } = disk;
    this.#disks.set(name, disk);
    // A supervisor restarts an actor only after its previous incarnation has left.
    this.#workUntil(() => !this.#tenants.has(name));
    this.#journal ??= this.#start();
    const thread = this.#journal;
    const journal = thread.join(name, true, () => this.#kernel.sometimes('journal: turned off'));
    this.#tenants.add(name);
    const { mayCopy = () => true } = this.#options;
    return {
      journal: {
        ...journal,
        commit: (batch, done) => (mayCopy() ? journal.commit(batch, done) : done(false)),
      },
      background: this.#background,
      workUntil: (isDone) => this.#workUntil(isDone),
      leave: () => {
        if (thread === this.#journal) thread.leave(name, () => this.#tenants.delete(name));
      },
    };
  }

  /** Ends all actors. After a crash of the thread alone, its journal stays on the disk. */
  crash(kind: Crash | 'thread'): void {
    for (const job of this.#jobs) job.run = undefined;
    this.#jobs.clear();
    this.#tenants.clear();
    this.#journal = undefined;
    for (const disk of this.#disks.values()) disk.kill(`${this.name} had a ${kind} failure`);
    if (kind === 'thread') return;
    this.#isProcessDown = true;
    this.#journalDisk?.crash(kind);
    for (const disk of this.#disks.values()) disk.current().crash(kind);
  }

  /** Whether the journal has a bad file, and has not been retired. */
  get isCorrupt(): boolean {
    return this.#isCorrupt;
  }

  /** Makes a file of the journal go bad. The thread must not crash until it is retired. */
  corruptJournal(fault: FileFault): void {
    this.#isCorrupt = this.#journalDisk?.corrupt('log', fault) === true || this.#isCorrupt;
  }

  /** Recovers a copy of the synced data, which must have every record that was reported durable. */
  checkDurability(): void {
    if (this.#isCorrupt) return;
    const intact = [...this.#disks].filter(([, disk]) => !disk.isCorrupt());
    const copies = new Map(intact.map(([name, it]) => [name, it.current().copy()]));
    let problem: string | undefined;
    try {
      const files = this.#journalDisk?.copy().files();
      const { open } = this.#segments((actor) => copies.get(actor));
      // The loss of a journal rebuilds only its members, so no other log may depend on it.
      const isMember = (name: string) => copies.has(name) && this.#members.includes(name);
      const skipped = [...this.#disks.keys()].filter((name) => !isMember(name));
      if (files !== undefined) replayJournal({ files, crc: crc32 }, { open, skipped });
      for (const [name, copy] of copies) {
        const disk = { files: copy.files(), crc: copy.crc };
        const found = openSegments(disk);
        const records = found.length > 0 ? [...recoverRecords(disk, found, READ_ONLY)] : [];
        const first = found[0]?.header.firstSequence ?? 1;
        const lost = this.#disks.get(name)?.firstMissing(first, records);
        if (lost !== undefined) problem ??= `lose record ${lost} of '${name}'`;
      }
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error;
      problem = `corrupt a log: ${messageOf(error)}`;
    }
    if (problem === undefined) return;
    this.#kernel.violate('disk.durability', `a power failure of ${this.name} would ${problem}`);
  }

  /** Starts the thread. A new process first replays the journal, as `DataDirectory.open` does. */
  #start(): ThreadJournal {
    if (this.#isProcessDown && this.#journalDisk !== undefined && this.#replay()) this.#remove();
    this.#isProcessDown = false;
    const { checkpointMicros } = this.#options;
    return new ThreadJournal({
      path: this.name,
      exists: () => this.#journalDisk !== undefined,
      create: () => this.#create(),
      replay: (actor) => this.#replay(actor),
      remove: () => this.#remove(),
      findCorruption: () => (this.#isCorrupt ? JOURNAL_CORRUPT : undefined),
      retire: () => {
        this.#kernel.sometimes('journal: retired');
        this.#isCorrupt = false;
        this.#remove();
      },
      removeMember: (actor) => {
        this.#members = this.#members.filter((it) => it !== actor);
      },
      setCheckpointTimer: (run) => this.#background(this.#random.below(2 * checkpointMicros), run),
    });
  }

  #create(): OpenJournal | undefined {
    const name = `journal@${this.name}`;
    const disk = new SimulatedDisk({
      name,
      random: this.#random,
      segmentSizes: { firstBytes: 1024, maxBytes: this.#random.pick([1024, 2048, 8192]) },
      allowsFailure: (what) =>
        this.#kernel.choices.allows('fault', 'disk-error', name, `gets an I/O error (${what})`),
      misused: (what) => this.#kernel.violate('S28', what),
      clock: this.#options.checksFiles ? () => this.#kernel.now : undefined,
    });
    Object.assign(disk.faults, this.#journalFaults);
    let log: SegmentedLog;
    try {
      log = disk.open({ background: this.#background }).log;
      log.sync();
    } catch (error) {
      if (!(error instanceof ConclaveError)) throw error;
      return undefined;
    }
    this.#journalDisk = disk;
    this.#options.hooks?.log?.(log);
    const defer = (run: () => void) => this.#background(this.#random.below(100), run);
    const journal = new Journal(log, this.#liveSegments(), defer);
    const checkpoint = journal.checkpoint.bind(journal);
    journal.checkpoint = (done) => {
      const first = log.firstSequence();
      checkpoint(() => {
        if (log.firstSequence() > first) this.#copiesDeleted('by a checkpoint');
        done();
      });
    };
    const recordMembers = (members: readonly string[]): boolean => {
      this.#members = members;
      return true;
    };
    return { journal, recordMembers, close: () => disk.crash('process') };
  }

  #replay(actor?: string): boolean {
    this.#kernel.sometimes(`journal: replayed for ${actor === undefined ? 'all logs' : 'one log'}`);
    const files = (this.#journalDisk as SimulatedDisk).files();
    try {
      return replayJournal({ files, crc: crc32 }, this.#liveSegments(), actor);
    } catch (cause) {
      throw storageError(`cannot replay ${files.path}`, cause);
    }
  }

  #remove(): void {
    this.#journalDisk = undefined;
    this.#members = [];
    this.#copiesDeleted('with the journal');
  }

  #copiesDeleted(how: string): void {
    this.#kernel.sometimes(`journal: copies deleted ${how}`);
    this.checkDurability();
  }

  #liveSegments(): Segments {
    const segments = this.#segments((actor) => this.#disks.get(actor)?.current());
    return this.#options.hooks?.segments?.(segments) ?? segments;
  }

  #segments(diskOf: (actor: string) => SimulatedDisk | undefined): Segments {
    const filesOf = (actor: string) => (diskOf(actor) as SimulatedDisk).files(this.#background);
    return {
      filesOf,
      open: (path) => {
        const [actor = '', name = ''] = path.split('/');
        return filesOf(actor).open(name);
      },
    };
  }

  /** Schedules background work. Returns a function that cancels it. */
  readonly #background = (micros: Micros, run: () => void): (() => void) => {
    const cancel = (): void => {
      job.run = undefined;
      this.#jobs.delete(job);
    };
    const job = this.#kernel.after(micros, () => {
      cancel();
      run();
    });
    this.#jobs.add(job);
    return cancel;
  };

  #workUntil(isDone: () => boolean): void {
    // The loop also visits the jobs that earlier jobs add.
    for (const job of this.#jobs) {
      if (isDone()) return;
      job.run?.();
    }
    if (!isDone()) this.#kernel.violate('S28', `a log of ${this.name} waits forever to close`);
  }
}
