/** Converts a file error into the error that a log throws. */
import { ConclaveError, isDiskFull, messageOf } from '../support/errors.js';

/** Returns a `ConclaveError` such as `DATA_CORRUPT` unchanged, and wraps the rest as `STORAGE`. */
export function storageError(path: string, what: string, cause: unknown): ConclaveError {
  if (cause instanceof ConclaveError) return cause;
  const advice = isDiskFull(cause)
    ? 'the disk is full: free space on it, then restart'
    : messageOf(cause);
  return new ConclaveError('STORAGE', `the log in ${path} failed to ${what}: ${advice}`, { cause });
}
