/**
 * The lifecycle of a shared thread's journal, from the opening of the thread's first log to the end
 * of its last. The code is pure: `disk-journal.ts` gives it real files and timers, and the
 * simulator gives it disks with faults.
 */
import { limit } from '../../../../machines/limits.js';
import type { LogJournal } from '../log/segmented-log.js';
import type { Journal } from './journal.js';

/** A larger batch is synced in its own segment, because the copy would cost more than the sync. */
const COPY_BYTES_MAX = limit('journal.copyBytes', 32 * 1024, [128, 1024]);

export interface OpenJournal {
  readonly journal: Journal;
  /** Durably lists the logs that may have copies (`journal-record.ts`). False if it fails. */
  recordMembers(actors: readonly string[]): boolean;
  /** Closes the journal's files without a sync. */
  close(): void;
}

/** The directory of one journal, and the timer of its thread. */
export interface JournalHost {
  /** The path to use in messages. */
  readonly path: string;
  /** Returns false while an earlier release may still open the data directory. */
  isAllowed(): boolean;
  /** Returns false while an earlier release could delete the journal and leave its record. */
  needsRecord(): boolean;
  exists(): boolean;
  /** Returns undefined after a disk error. The logs then sync, and report errors, themselves. */
  create(): OpenJournal | undefined;
  /** See `replayJournal`. Throws `DATA_CORRUPT` or `STORAGE`. */
  replay(actor: string): void;
  /** Deletes the whole journal, atomically and durably. */
  remove(): void;
  /** Calls `run` after the checkpoint interval. Returns a function that cancels the call. */
  setCheckpointTimer(run: () => void): () => void;
}

export class ThreadJournal {
  readonly #host: JournalHost;
  /** The open logs by directory name. The value is false for an actor that rarely writes. */
  readonly #logs = new Map<string, boolean>();
  #open: OpenJournal | undefined;
  /** The logs that have joined the open journal. A log that has left may still have copies. */
  readonly #members = new Set<string>();
  /** The members that the journal's record lists. Undefined until the first attempt to write it. */
  #recorded: ReadonlySet<string> | undefined;
  #hasWarned = false;
  /** Set from the first copy until the start of the checkpoint that covers it. */
  #cancelTimer: (() => void) | undefined;
  /** The work that waits for the running checkpoint. Undefined if none is running. */
  #waiting: (() => void)[] | undefined;

  constructor(host: JournalHost) {
    this.#host = host;
  }

  /** Call before the log in the directory `actor` is opened. Throws `DATA_CORRUPT` or `STORAGE`. */
  join(actor: string, isBusy: boolean, warn: (message: string) => void): LogJournal {
    const host = this.#host;
    // A journal that is kept, or whose thread has died, stays until the next start of the process.
    const isLeftOver = this.#open?.journal.mustKeep ?? host.exists();
    if (isLeftOver) host.replay(actor);
    else if (isBusy && [...this.#logs.values()].includes(true)) this.#open ??= host.create();
    this.#logs.set(actor, isBusy);
    if (this.#open !== undefined) {
      for (const name of this.#logs.keys()) this.#members.add(name);
      if (host.needsRecord() && !this.#recorded?.has(actor)) this.#recordMembers();
    }
    return {
      commit: (batch, done) => {
        const isWanted = batch.bytes.length <= COPY_BYTES_MAX() && host.isAllowed();
        if (this.#open === undefined || !isWanted || !this.#mayCopy(actor)) return done(false);
        if (this.#open.journal.hasStopped && !this.#hasWarned) {
          this.#hasWarned = true;
          warn(`${host.path} is off after a disk error; writes are slower until the next start`);
        }
        this.#cancelTimer ??= host.setCheckpointTimer(() => this.#whenIdle(this.#checkpoint));
        this.#open.journal.commit(actor, batch, done);
      },
      keep: () => this.#open?.journal.keep(),
    };
  }

  /** Call once the log is closed. After `done`, its directory is complete and may be moved. */
  leave(actor: string, done: () => void): void {
    const released = (): void => {
      this.#logs.delete(actor);
      if (this.#logs.size > 0) done();
      else this.#stop(done);
    };
    if (this.#open === undefined) released();
    else this.#open.journal.release(actor, released);
  }

  #mayCopy(actor: string): boolean {
    if (this.#recorded === undefined) {
      if (!this.#host.needsRecord()) return true;
      // The cluster was upgraded while the journal was open.
      this.#recordMembers();
    }
    return this.#recorded?.has(actor) === true;
  }

  /** After a failure, the unlisted logs sync for themselves until one of them joins again. */
  #recordMembers(): void {
    if (this.#open?.recordMembers([...this.#members])) this.#recorded = new Set(this.#members);
    else this.#recorded ??= new Set();
  }

  #stop(done: () => void): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#whenIdle(() => {
      // A log may have joined during the checkpoint.
      if (this.#open !== undefined && this.#logs.size === 0) this.#close(this.#open);
      done();
    });
  }

  #close(open: OpenJournal): void {
    this.#open = undefined;
    this.#members.clear();
    this.#recorded = undefined;
    try {
      open.close();
      if (!open.journal.mustKeep) this.#host.remove();
    } catch {
      // The next start of the process replays the journal and removes it.
    }
  }

  /** Calls `run` as soon as no checkpoint is running. */
  #whenIdle(run: () => void): void {
    if (this.#waiting === undefined) run();
    else this.#waiting.push(run);
  }

  readonly #checkpoint = (): void => {
    this.#cancelTimer = undefined;
    if (this.#open === undefined) return;
    const waiting: (() => void)[] = [];
    this.#waiting = waiting;
    this.#open.journal.checkpoint(() => {
      this.#waiting = undefined;
      for (const run of waiting) this.#whenIdle(run);
    });
  };
}
