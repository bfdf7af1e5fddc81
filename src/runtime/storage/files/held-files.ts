/**
 * Rename and delete operations that retry while another process has the file open. On Windows,
 * virus scanners and indexers briefly open each new file, and during that time neither the file nor
 * its directory can be renamed or deleted.
 */
import { existsSync, type RmOptions, renameSync, rmSync, unlinkSync } from 'node:fs';
import { RENAMES_OPEN_FILES } from '../../platform/system.js';
import { codeOf } from '../../support/errors.js';

/** `ENOTEMPTY` is included because a deleted file stays listed until every handle is closed. */
const HELD = ['EPERM', 'EACCES', 'EBUSY', 'ENOTEMPTY'];
/** Exponential backoff between retries, about five seconds in total. */
const PAUSE_MS = 5;
const PAUSE_MS_MAX = 2_560;
/** The cache of a network file system may still show a deleted directory. */
const PASSES_MAX = 10_000;
const NOTHING = new Int32Array(new SharedArrayBuffer(4));

type RmRetries = Pick<RmOptions, 'maxRetries' | 'retryDelay'>;

/** Like `renameSync`, this replaces an existing file. */
export function renameFile(from: string, to: string): void {
  retryWhileHeld(() => renameSync(from, to));
}

/** Throws `EEXIST` or `ENOTEMPTY` on every system if `to` is a directory that is not empty. */
export function renameDirectory(from: string, to: string): void {
  retryWhileHeld(() => {
    try {
      renameSync(from, to);
    } catch (error) {
      // Windows reports `EPERM` both for an existing target and for a file that is open.
      const isTaken = codeOf(error) === 'EPERM' && existsSync(to);
      throw isTaken ? Object.assign(error as Error, { code: 'EEXIST' }) : error;
    }
  });
}

/** Deletes a file if it exists. */
export function removeFile(path: string): void {
  try {
    retryWhileHeld(() => unlinkSync(path));
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw error;
  }
}

/**
 * Deletes a file or a whole directory tree if it exists. If another process deletes an entry first,
 * `rmSync` leaves the rest of the tree and reports no error, so it may need several passes.
 */
export function removeTree(path: string, retries: RmRetries = {}): void {
  for (let pass = 0; pass < PASSES_MAX; pass++) {
    retryWhileHeld(() => rmSync(path, { recursive: true, force: true, ...retries }));
    if (!existsSync(path)) return;
  }
}

/** Runs `change`, and retries while the file may be open elsewhere. The options are for tests. */
export function retryWhileHeld(
  change: () => void,
  { shouldRetry = !RENAMES_OPEN_FILES, pause = sleepSync } = {},
): void {
  for (let pauseMs = PAUSE_MS; ; pauseMs *= 2) {
    try {
      change();
      return;
    } catch (error) {
      const isTransient = shouldRetry && HELD.includes(codeOf(error) ?? '');
      if (!isTransient || pauseMs > PAUSE_MS_MAX) throw error;
      pause(pauseMs);
    }
  }
}

export function sleepSync(ms: number): void {
  Atomics.wait(NOTHING, 0, 0, ms);
}
