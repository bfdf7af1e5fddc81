/**
 * Atomic file replacement: write to a temporary file, sync it, rename it, and sync the directory.
 * Without the last step a power failure could undo the rename.
 */

import { randomBytes } from 'node:crypto';
import { closeSync, fsyncSync, openSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { SYNCS_DIRECTORIES, SYNCS_WRITERS_ONLY } from '../../platform/system.js';
import { codeOf } from '../../support/errors.js';
import { queueMicrotask } from '../../support/timers.js';
import { writeFully } from './full-transfers.js';
import { removeFile, renameFile } from './held-files.js';
import { ioThreads } from './io-threads.js';

/** The suffix of `writeFileAtomic`'s temporary files. The directory's owner may delete them. */
export const TEMPORARY_SUFFIX = '.atomic.tmp';

/**
 * Atomically and durably replaces the contents of `path` with `chunks`. If writing fails, it
 * removes the temporary file and throws the system's error. `mode` sets the permissions, subject to
 * the umask.
 */
export function writeFileAtomic(path: string, chunks: Iterable<Uint8Array>, mode?: number): void {
  const temporary = temporaryPath(path);
  const fd = openSync(temporary, 'wx', mode);
  let isOpen = true;
  try {
    for (const chunk of chunks) writeFully(fd, chunk);
    fsyncSync(fd);
    isOpen = false;
    closeSync(fd);
    renameFile(temporary, path);
  } catch (error) {
    if (isOpen) closeSync(fd);
    removeFile(temporary);
    throw error;
  }
  syncDirectory(dirname(path));
}

/**
 * Like `writeFileAtomic`, but syncs in the background. Calls `done` once, asynchronously. If
 * `isCurrent` returns false just before the rename, `path` stays unchanged.
 */
export function writeFileAtomicSoon(
  path: string,
  { bytes, mode, isCurrent }: { bytes: Uint8Array; mode: number; isCurrent: () => boolean },
  done: (error: Error | null) => void,
): void {
  const temporary = temporaryPath(path);
  const end = (error: Error | null): void => {
    try {
      removeFile(temporary);
    } catch {
      // A leftover temporary file is harmless, and an exception would end the whole thread.
    }
    done(error);
  };
  let fd: number | undefined;
  const synced = (error: Error | null): void => {
    if (fd !== undefined) closeAfterUse(fd);
    if (error !== null || !isCurrent()) end(error);
    else syncDirectorySoon(dirname(path), end, () => renameFile(temporary, path));
  };
  try {
    fd = openSync(temporary, 'wx', mode);
    writeFully(fd, bytes);
    ioThreads.urgent(['fsync', fd], synced);
  } catch (error) {
    queueMicrotask(() => synced(error as Error));
  }
}

function temporaryPath(path: string): string {
  const name = `.${basename(path)}-${randomBytes(6).toString('hex')}${TEMPORARY_SUFFIX}`;
  return join(dirname(path), name);
}

/**
 * Error codes of file systems that cannot sync a directory, such as a virtual machine's shared
 * folders. These are ignored because there is no alternative. A failing disk reports other codes.
 */
const HAS_NO_SYNC = ['EINVAL', 'EBADF', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS'];

function hasNoSync(error: unknown): boolean {
  return HAS_NO_SYNC.includes(codeOf(error) ?? '');
}

/**
 * Opens a directory for a sync, if the system can sync one, and then calls `change`. The order
 * matters: Linux does not report a write error to a descriptor that is opened after a concurrent
 * sync has received that error.
 */
function openAndChange(path: string, change?: () => void): number | undefined {
  const fd = SYNCS_DIRECTORIES ? openSync(path, 'r') : undefined;
  try {
    change?.();
  } catch (error) {
    if (fd !== undefined) closeSync(fd);
    throw error;
  }
  return fd;
}

/**
 * Makes changes to a directory's entries durable, if the file system supports that. If another sync
 * of the directory may be in flight, make the change in the callback `change`.
 */
export function syncDirectory(path: string, change?: () => void): void {
  const fd = openAndChange(path, change);
  if (fd === undefined) return;
  try {
    fsyncSync(fd);
  } catch (error) {
    if (!hasNoSync(error)) throw error;
  } finally {
    closeSync(fd);
  }
}

/** Makes a file's contents durable, including writes through other descriptors. */
export function syncFile(path: string): void {
  const fd = openSync(path, SYNCS_WRITERS_ONLY ? 'r+' : 'r');
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

/** Like `syncDirectory`, but in the background. Calls `done` once, asynchronously. */
export function syncDirectorySoon(
  path: string,
  done: (error: Error | null) => void,
  change?: () => void,
): void {
  let fd: number | undefined;
  try {
    fd = openAndChange(path, change);
  } catch (error) {
    queueMicrotask(() => done(error as Error));
    return;
  }
  if (fd === undefined) {
    queueMicrotask(() => done(null));
    return;
  }
  ioThreads.urgent(['fsync', fd], (error) => {
    closeAfterUse(fd);
    done(hasNoSync(error) ? null : error);
  });
}

/**
 * Closes a descriptor in the callback of a background operation. An error is ignored, because the
 * operation has reported its own result, and an exception would end the whole thread.
 */
export function closeAfterUse(fd: number): void {
  try {
    closeSync(fd);
  } catch {
    // The system releases the descriptor even if it reports an error.
  }
}
