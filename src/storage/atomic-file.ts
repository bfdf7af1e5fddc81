/**
 * Files that are there whole or not at all: written under another name, synced, renamed, and the
 * directory synced too, without which the rename may be lost.
 */

import { randomBytes } from 'node:crypto';
import { close, closeSync, fsync, fsyncSync, open, openSync, writeSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { codeOf } from '../errors.js';
import { SYNCS_DIRECTORIES, SYNCS_WRITERS_ONLY } from '../system.js';
import { queueMicrotask } from '../timers.js';
import { removeFile, renameFile } from './held-files.js';

/** The temporary files of `writeFileAtomic` end so; whoever owns the directory may remove them. */
export const TEMPORARY_SUFFIX = '.atomic.tmp';

/**
 * Makes `path` hold exactly the bytes of `chunks`, durably; what it held before stays until then.
 * Leaves nothing behind if it throws (the operating system's own error). `mode`: who may do what
 * with it; default: what the process gives to new files.
 */
export function writeFileAtomic(path: string, chunks: Iterable<Uint8Array>, mode?: number): void {
  const name = `.${basename(path)}-${randomBytes(6).toString('hex')}${TEMPORARY_SUFFIX}`;
  const temporary = join(dirname(path), name);
  const fd = openSync(temporary, 'wx', mode);
  let isOpen = true;
  try {
    for (const chunk of chunks) writeWhole(fd, chunk);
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
 * What file systems say that have no sync of directories, such as shared folders of a virtual
 * machine: there is nothing that anybody could do about it. A disk that fails says something else.
 */
const HAS_NO_SYNC = ['EINVAL', 'EBADF', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS'];

function hasNoSync(error: unknown): boolean {
  return HAS_NO_SYNC.includes(codeOf(error) ?? '');
}

/** Makes what was created, renamed or removed in a directory durable, where that can be had. */
export function syncDirectory(path: string): void {
  if (!SYNCS_DIRECTORIES) return;
  try {
    syncFile(path);
  } catch (error) {
    if (!hasNoSync(error)) throw error;
  }
}

/** Makes what was written to a file durable, by whomever. */
export function syncFile(path: string): void {
  const fd = openSync(path, SYNCS_WRITERS_ONLY ? 'r+' : 'r');
  try {
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

/** As `syncDirectory`, by the thread pool: calls `done` once, later, with what went wrong. */
export function syncDirectorySoon(path: string, done: (error: Error | null) => void): void {
  if (!SYNCS_DIRECTORIES) {
    queueMicrotask(() => done(null));
    return;
  }
  open(path, 'r', (failure, fd) => {
    if (failure !== null) done(failure);
    else fsync(fd, (error) => close(fd, () => done(hasNoSync(error) ? null : error)));
  });
}

function writeWhole(fd: number, bytes: Uint8Array): void {
  let done = 0;
  while (done < bytes.length) done += writeSync(fd, bytes, done, bytes.length - done);
}
