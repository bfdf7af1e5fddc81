/**
 * The lifecycle of a shared thread's journal, from the opening of the thread's first log to the end
 * of its last. The code is pure: `disk-journal.ts` gives it real files and timers, and the
 * simulator gives it disks with faults.
 *
 * A journal holds only copies, so it needs no data to be repaired. If its files go bad, a
 * checkpoint syncs the logs and the journal is retired. The next log that opens starts a new one.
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
  exists(): boolean;
  /** Returns undefined after a disk error. The logs then sync, and report errors, themselves. */
  create(): OpenJournal | undefined;
  /** See `replayJournal`. Throws `DATA_CORRUPT` or `STORAGE`. */
  replay(actor: string): void;
  /** Deletes the whole journal, atomically and durably. */
  remove(): void;
  /**
   * Returns an error if a file is missing or truncated. With `member`, does so only if the record
   * lists that log. Never throws.
   */
  findCorruption(member?: string): Error | undefined;
  /** Like `remove`, but keeps the corrupt files aside, and reports the repair. */
  retire(corruption: Error): void;
  /** Durably removes a log from the record of a journal that takes no more copies. */
  removeMember(actor: string): void;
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
  /** The members that the journal's record lists. Only they may have copies. */
  #recorded: ReadonlySet<string> = new Set();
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
    if (this.#isLeftOver()) host.replay(actor);
    else if (isBusy && [...this.#logs.values()].includes(true)) this.#open ??= host.create();
    this.#logs.set(actor, isBusy);
    if (this.#open !== undefined) {
      for (const name of this.#logs.keys()) this.#members.add(name);
      if (!this.#recorded.has(actor)) this.#recordMembers();
    }
    return {
      commit: (batch, done) => {
        const isWanted = batch.bytes.length <= COPY_BYTES_MAX() && this.#recorded.has(actor);
        if (this.#open === undefined || !isWanted) return done(false);
        const { journal } = this.#open;
        if (journal.hasStopped && journal.corruption === undefined && !this.#hasWarned) {
          this.#hasWarned = true;
          warn(`${host.path} is off after a disk error; writes are slower until the next start`);
        }
        this.#cancelTimer ??= host.setCheckpointTimer(() => this.#whenIdle(this.#checkpoint));
        journal.commit(actor, batch, (isDurable) => {
          // Until a corrupt journal is retired, a crash would cost all its logs.
          if (journal.corruption === undefined) done(isDurable);
          else this.#checkpointNow(() => done(false));
        });
      },
      keep: () => this.#open?.journal.keep(),
      checkFiles: () => this.#checkFiles(actor),
    };
  }

  /** Call after a log that has left was replaced by a new one, which needs none of its copies. */
  forget(actor: string): void {
    if (this.#isLeftOver()) this.#host.removeMember(actor);
  }

  /** A journal that is kept, or whose thread has died, stays until the process starts again. */
  #isLeftOver(): boolean {
    return this.#open?.journal.mustKeep ?? this.#host.exists();
  }

  /** A leftover journal cannot be retired, because a log may need it. Each log must leave it. */
  #checkFiles(actor: string): void {
    if (this.#open?.journal.mustKeep !== false) {
      const corruption = this.#host.findCorruption(actor);
      if (corruption !== undefined) throw corruption;
    } else if (this.#corruptionOf(this.#open) !== undefined) this.#checkpointNow(() => {});
  }

  #corruptionOf({ journal }: OpenJournal): Error | undefined {
    const found = journal.corruption ?? this.#host.findCorruption();
    if (found !== undefined) journal.stop(found);
    return found;
  }

  #checkpointNow(done: () => void): void {
    this.#whenIdle(this.#checkpoint);
    this.#whenIdle(done);
  }

  /** Call once the log is closed. After `done`, its directory is complete and may be moved. */
  leave(actor: string, done: () => void): void {
    const released = (): void => {
      this.#logs.delete(actor);
      if (this.#logs.size > 0) done();
      else this.#stop(done);
    };
    if (this.#open === undefined) released();
    // The log's repair is complete only when no corrupt journal lists it.
    else if (this.#corruptionOf(this.#open) !== undefined) this.#checkpointNow(released);
    else this.#open.journal.release(actor, released);
  }

  /** After a failure, the unlisted logs sync for themselves until one of them joins again. */
  #recordMembers(): void {
    if (this.#open?.recordMembers([...this.#members])) this.#recorded = new Set(this.#members);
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
    const corruption = this.#corruptionOf(open);
    this.#open = undefined;
    this.#members.clear();
    this.#recorded = new Set();
    try {
      open.close();
      if (open.journal.mustKeep) return;
      if (corruption === undefined) this.#host.remove();
      else this.#host.retire(corruption);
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
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    const open = this.#open;
    if (open === undefined) return;
    // A corrupt journal takes no more copies, so this checkpoint covers all of them.
    const isLast = this.#corruptionOf(open) !== undefined;
    const waiting: (() => void)[] = [];
    this.#waiting = waiting;
    open.journal.checkpoint(() => {
      if (isLast) this.#close(open);
      this.#waiting = undefined;
      for (const run of waiting) this.#whenIdle(run);
    });
  };
}
