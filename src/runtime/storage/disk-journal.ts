/**
 * The journals of a data directory on a real disk: one for each shared thread that hosts several
 * groups. A journal exists only while its thread runs, and after a crash.
 */
import { existsSync, lstatSync, readdirSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { ConclaveError, storageError } from '../support/errors.js';
import { clearTimeout, setImmediate, setTimeout } from '../support/timers.js';
import { syncDirectory, TEMPORARY_SUFFIX } from './atomic-file.js';
import { openDiskLog } from './disk-log.js';
import { PRIVATE_DIRECTORY } from './file-modes.js';
import { removeTree, renameDirectory } from './held-files.js';
import { Journal, replayJournal } from './journal.js';
import type { SegmentFile } from './log-files.js';
import { CorruptLogError } from './log-recovery.js';
import { makeDirectories } from './make-directories.js';
import { NodeFiles } from './node-files.js';
import type { LogJournal } from './segmented-log.js';

/**
 * The journals are next to the actors' directories, and are moved and copied with them. No actor's
 * directory has a dot in its name.
 */
const JOURNAL_NAME = /^journal\.\d+$/;
const SEGMENT_SIZES = { firstBytes: 256 * 1024, maxBytes: 4 * 1024 * 1024 } as const;
/** A larger batch is synced in its own segment, because the copy would cost more than the sync. */
const COPY_BYTES_MAX = 32 * 1024;
/** The time from a copy to the checkpoint that deletes it. */
const CHECKPOINT_MS = 2_000;

/** The paths of the journals in the folder `actors` of a data directory. */
export function journalsIn(actors: string): string[] {
  const names = existsSync(actors) ? readdirSync(actors) : [];
  return names.filter((name) => JOURNAL_NAME.test(name)).map((name) => join(actors, name));
}

/** See `replayJournal`. Throws `DATA_CORRUPT` or `STORAGE`. */
export function replayDiskJournal(path: string, actor?: string): void {
  const actors = new NodeFiles(dirname(path));
  const open = (segment: string): SegmentFile => {
    const directory = join(actors.path, dirname(segment));
    // Unlike a deleted directory, this one may come back, and would then lack the copies.
    if (!existsSync(directory) && lstatSync(directory, { throwIfNoEntry: false })) {
      throw new Error(`${directory} is a broken link; mount its disk, or delete the link`);
    }
    return actors.open(segment);
  };
  try {
    replayJournal({ files: new NodeFiles(path), crc: crc32 }, { open }, actor);
  } catch (cause) {
    if (!(cause instanceof CorruptLogError)) throw storageError(`cannot replay ${path}`, cause);
    throw new ConclaveError(
      'DATA_CORRUPT',
      `${cause.path} is corrupt at byte ${cause.offset}, so replicas may lack their last writes. ` +
        'In a cluster, use admin replace; otherwise run conclave recover, or restore a backup.',
      { cause },
    );
  }
}

/** Renames the journal first, because a partly deleted journal would look corrupt. */
export function removeJournal(path: string): void {
  const renamed = path + TEMPORARY_SUFFIX;
  removeTree(renamed);
  renameDirectory(path, renamed);
  syncDirectory(dirname(path));
  removeTree(renamed);
}

/** The journal of one shared thread, from the opening of its first log to the end of its last. */
export class ThreadJournal {
  readonly #path: string;
  readonly #isAllowed: () => boolean;
  /** The open logs by directory name. The value is false for an actor that rarely writes. */
  readonly #logs = new Map<string, boolean>();
  #open: { readonly journal: Journal; readonly files: readonly NodeFiles[] } | undefined;
  #hasWarned = false;
  #timer: NodeJS.Timeout | undefined;
  #checkpoint: Promise<void> = Promise.resolve();

  /** `isAllowed` returns false while an earlier release may still open the directory. */
  constructor(actors: string, thread: number, isAllowed: () => boolean) {
    this.#path = join(actors, `journal.${thread}`);
    this.#isAllowed = isAllowed;
  }

  /** Call before the log in `directory` is opened. Throws `DATA_CORRUPT` or `STORAGE`. */
  join(directory: string, isBusy: boolean, warn: (message: string) => void): LogJournal {
    const actor = basename(directory);
    // A journal that is kept, or whose thread has died, stays until the next start of the process.
    const isLeftOver = this.#open?.journal.mustKeep ?? existsSync(this.#path);
    if (isLeftOver) replayDiskJournal(this.#path, actor);
    else if (isBusy && !this.#open && [...this.#logs.values()].includes(true)) this.#create();
    this.#logs.set(actor, isBusy);
    return {
      commit: (batch, done) => {
        const isWanted = batch.bytes.length <= COPY_BYTES_MAX && this.#isAllowed();
        if (this.#open === undefined || !isWanted) return done(false);
        if (this.#open.journal.hasStopped && !this.#hasWarned) {
          this.#hasWarned = true;
          warn(`${this.#path} is off after a disk error; writes are slower until the next start`);
        }
        this.#timer ??= setTimeout(this.#startCheckpoint, CHECKPOINT_MS).unref();
        this.#open.journal.commit(actor, batch, done);
      },
      keep: () => this.#open?.journal.keep(),
    };
  }

  /** Call once the log is closed. Its directory is then complete, and may be moved. */
  async leave(directory: string): Promise<void> {
    const actor = basename(directory);
    await this.#open?.journal.release(actor);
    this.#logs.delete(actor);
    if (this.#logs.size > 0) return;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    await this.#checkpoint;
    if (this.#open === undefined || this.#logs.size > 0) return;
    const { journal, files } = this.#open;
    this.#open = undefined;
    for (const it of files) it.close();
    if (!journal.mustKeep) removeJournal(this.#path);
  }

  #create(): void {
    const directory = this.#path;
    const [files, segments] = [new NodeFiles(directory), new NodeFiles(dirname(directory))];
    try {
      makeDirectories(directory, undefined, PRIVATE_DIRECTORY);
      const log = openDiskLog({ directory, files, segmentSizes: SEGMENT_SIZES });
      // Opening ends with a blocking sync, which must not wait for the first copy.
      log.sync();
      this.#open = { journal: new Journal(log, segments, setImmediate), files: [files, segments] };
    } catch {
      // The logs work without a journal, and report a full or faulty disk themselves.
      files.close();
      removeTree(directory);
    }
  }

  readonly #startCheckpoint = (): void => {
    this.#checkpoint = this.#checkpoint.then(() => {
      this.#timer = undefined;
      return this.#open?.journal.checkpoint();
    });
  };
}
