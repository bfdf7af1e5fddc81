/**
 * Renaming and removing, also where somebody else has the file open for a moment: on Windows virus
 * scanners and indexers look at each new file, and meanwhile neither it nor its directory can lose
 * its name.
 */
import { existsSync, renameSync, rmSync, unlinkSync } from 'node:fs';
import { codeOf } from '../errors.js';
import { RENAMES_OPEN_FILES } from '../system.js';

/** The last: a file that was removed may stay in its directory until all have closed it. */
const HELD = ['EPERM', 'EACCES', 'EBUSY', 'ENOTEMPTY'];
/** Each pause is twice the one before; together they take five seconds. */
const PAUSE_MS = 5;
const PAUSE_MS_MAX = 2_560;
const NOTHING = new Int32Array(new SharedArrayBuffer(4));

/** As `renameSync`: replaces a file that is there. */
export function renameFile(from: string, to: string): void {
  whenFree(() => renameSync(from, to));
}

/** Throws `EEXIST` or `ENOTEMPTY` where a directory with files has that name, on every system. */
export function renameDirectory(from: string, to: string): void {
  whenFree(() => {
    try {
      renameSync(from, to);
    } catch (error) {
      // Windows has one word for that and for a file that is held.
      const isTaken = codeOf(error) === 'EPERM' && existsSync(to);
      throw isTaken ? Object.assign(error as Error, { code: 'EEXIST' }) : error;
    }
  });
}

/** Removes a file, if it is there. */
export function removeFile(path: string): void {
  try {
    whenFree(() => unlinkSync(path));
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw error;
  }
}

/** Removes a file, or a directory with all in it, if it is there. */
export function removeTree(path: string): void {
  whenFree(() => rmSync(path, { recursive: true, force: true }));
}

/** Does it again for as long as a file may be held for a moment. The options are for tests. */
export function whenFree(
  change: () => void,
  { isPatient = !RENAMES_OPEN_FILES, pause = standStill } = {},
): void {
  for (let pauseMs = PAUSE_MS; ; pauseMs *= 2) {
    try {
      change();
      return;
    } catch (error) {
      const mayPass = isPatient && HELD.includes(codeOf(error) ?? '');
      if (!mayPass || pauseMs > PAUSE_MS_MAX) throw error;
      pause(pauseMs);
    }
  }
}

function standStill(ms: number): void {
  Atomics.wait(NOTHING, 0, 0, ms);
}
