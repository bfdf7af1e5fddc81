/**
 * The directory lock on Windows: a file that only one process can have open. Windows holds the lock
 * until that process exits, and enforces it between machines that share the directory.
 */
import { closeSync, constants, openSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { codeOf } from '../../support/errors.js';

export const EXCLUSIVE_NAME = 'lock-open';

/** Returns a release function, or undefined if the lock is held. `flag` is the exclusive flag. */
export function lockExclusively(directory: string, flag: number): (() => void) | undefined {
  const path = join(directory, EXCLUSIVE_NAME);
  let fd: number;
  try {
    fd = openSync(path, constants.O_RDWR | constants.O_CREAT | flag);
  } catch (error) {
    if (codeOf(error) === 'EBUSY') return undefined;
    throw error;
  }
  return () => {
    closeSync(fd);
    try {
      rmSync(path, { force: true });
    } catch (error) {
      // `EBUSY` means that another process has already taken the lock.
      if (codeOf(error) !== 'EBUSY') throw error;
    }
  };
}
