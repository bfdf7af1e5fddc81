/**
 * Classifies the errors that mean that a file has gone bad. Only these start a repair or a rebuild.
 * Any other system error, such as `EACCES` or a failed write, says nothing about a file's data.
 */
import { ConclaveError, hasCode, messageWithRemedy } from '../support/errors.js';

/** Whether a file is corrupt or missing. Trying again cannot help. */
export function isDataLost(error: unknown): boolean {
  return hasCode(error, 'DATA_CORRUPT') || hasCode(error, 'DATA_MISSING');
}

/**
 * The error for a read that keeps failing with `EIO`, which is how a bad sector and a file system
 * with checksums report corruption. The cause may also be a loose cable, so the code is `STORAGE`:
 * a replica that cannot be repaired or rebuilt tries again.
 */
export function unreadable(path: string, eio: unknown): ConclaveError {
  const message = `${path} cannot be read: ${messageWithRemedy(eio)}`;
  const cause = Object.assign(new Error(message, { cause: eio }), { code: 'ERR_UNREADABLE' });
  return new ConclaveError('STORAGE', message, { cause });
}

export function isUnreadable(error: unknown): error is ConclaveError {
  return hasCode(error, 'ERR_UNREADABLE');
}

/** Whether a file is corrupt, missing or unreadable. */
export function isCorruption(error: unknown): error is ConclaveError {
  return isDataLost(error) || isUnreadable(error);
}

/**
 * Returns the corruption that has caused an actor's crash, if any. A failed write may have such a
 * cause too, for example a deleted directory, so `checkFiles` gets to look for one.
 */
export function corruptionBehind(crash: unknown, checkFiles: () => void): Error | undefined {
  if (isCorruption(crash)) return crash;
  try {
    if (hasCode(crash, 'STORAGE')) checkFiles();
  } catch (error) {
    if (isCorruption(error)) return error;
  }
  return undefined;
}

/** Returns the result of `read`, or `fallback` if a file is unreadable. */
export function unlessUnreadable<T>(read: () => T, fallback: T): T {
  try {
    return read();
  } catch (error) {
    if (isUnreadable(error)) return fallback;
    throw error;
  }
}

/**
 * The error that ends an incarnation after it has saved its state in new files. The corruption is
 * not its cause, because the next incarnation can start.
 */
export function repaired(message: string): ConclaveError {
  const cause = Object.assign(new Error('the files were repaired'), { code: 'ERR_REPAIRED' });
  return new ConclaveError('STORAGE', message, { cause });
}

export function isRepaired(error: unknown): boolean {
  return hasCode(error, 'ERR_REPAIRED');
}
