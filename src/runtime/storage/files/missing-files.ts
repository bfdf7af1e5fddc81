/**
 * Detects files that were deleted, renamed or replaced while they were in use. Writes to an open
 * file keep succeeding after its deletion, but the next start would not find them.
 */
import {
  closeSync,
  existsSync,
  type FSWatcher,
  fstatSync,
  openSync,
  type Stats,
  statSync,
  watch,
} from 'node:fs';
import { join } from 'node:path';
import { SYNCS_DIRECTORIES } from '../../platform/system.js';
import { ConclaveError, codeOf } from '../../support/errors.js';

/**
 * Throws `DATA_MISSING` if `path` does not exist, or names another file than the open file `open`.
 * Other errors, such as a lack of permission, say nothing about the file and are ignored. Returns
 * the file's size, if it is known.
 */
export function assertPresent(path: string, open?: Stats): number | undefined {
  try {
    const { ino, dev, size } = statSync(path);
    if (open === undefined || (ino === open.ino && dev === open.dev)) return size;
  } catch (error) {
    if (codeOf(error) !== 'ENOENT' && codeOf(error) !== 'ENOTDIR') return undefined;
  }
  throw dataMissing(path);
}

/** The end of the message of `dataMissing`. A repair replaces it with what it has done. */
export const MISSING_ADVICE =
  ', so writes to it would be lost: put it back and restart, or restore a backup; in a ' +
  "store's cluster, use admin replace";

export function dataMissing(path: string, cause?: unknown): ConclaveError {
  const problem = `${path} was deleted, renamed or replaced while in use`;
  return new ConclaveError('DATA_MISSING', problem + MISSING_ADVICE, { cause });
}

/** Watches a directory and those of its entries that are in `names` and exist now. */
export class DirectoryWatch {
  readonly #path: string;
  readonly #entries: readonly string[];
  readonly #onMissing: (error: ConclaveError) => void;
  /** While the directory is open, no new directory can get its inode number. */
  #fd: number | undefined;
  #stats: Stats | undefined;
  #watcher: FSWatcher | undefined;
  #isOpen = true;

  /** `onMissing` is called at most once. */
  constructor(path: string, names: readonly string[], onMissing: (error: ConclaveError) => void) {
    this.#path = path;
    this.#entries = names.map((name) => join(path, name)).filter((it) => existsSync(it));
    this.#onMissing = onMissing;
    // Windows cannot open a directory, and does not delete or rename one that has open files.
    if (!SYNCS_DIRECTORIES) return;
    try {
      this.#fd = openSync(path, 'r');
      this.#stats = fstatSync(this.#fd);
      this.#watcher = watch(path, { persistent: false }, () => this.check()).on('error', () => {});
    } catch {
      // The system limits the number of watches. Each log still checks its files when it writes.
    }
  }

  check(): void {
    const error = this.#isOpen ? this.findMissing() : undefined;
    if (error === undefined) return;
    this.close();
    this.#onMissing(error);
  }

  /** Returns an error if the directory or an entry is gone. It also works after `close`. */
  findMissing(): ConclaveError | undefined {
    try {
      assertPresent(this.#path, this.#stats);
      for (const entry of this.#entries) assertPresent(entry);
      return undefined;
    } catch (error) {
      return error as ConclaveError;
    }
  }

  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#watcher?.close();
    if (this.#fd !== undefined) closeSync(this.#fd);
  }
}
