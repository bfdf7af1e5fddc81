/** A replica's file in `log-ids`, on a real disk. `log-identity.ts` defines its bytes. */

import { existsSync, fdatasync, openSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { codeOf, storageError } from '../../support/errors.js';
import { clearTimeout, setTimeout } from '../../support/timers.js';
import { isUnreadable } from '../corruption.js';
import { closeAfterUse, syncDirectory, syncFile, writeFileAtomic } from '../files/atomic-file.js';
import { PRIVATE_DIRECTORY, PRIVATE_FILE } from '../files/file-modes.js';
import { writeFully } from '../files/full-transfers.js';
import { removeFile } from '../files/held-files.js';
import { makeSubdirectory } from '../files/make-directories.js';
import { readWithRetry } from '../files/retried-reads.js';
import type { LogIdentityFile } from '../log/log-identity.js';

export const LOG_IDS = 'log-ids';
/** The time from a write to its sync. A power failure sets the record back by about this much. */
const SYNC_MS = 3_000;

/**
 * This thread's syncs run one at a time on Node's thread pool. No write waits for them, so they do
 * not justify the memory of an I/O worker.
 */
let lastSync: Promise<unknown> = Promise.resolve();

/** The path of the file for the replica in this directory. */
export function identityPath(directory: string): string {
  return join(dirname(dirname(directory)), LOG_IDS, basename(directory));
}

/** The empty file that marks a replica as new. Without it, an empty record was emptied later. */
export function newMarkPath(directory: string): string {
  return `${identityPath(directory)}.new`;
}

export function removeNewMark(directory: string): void {
  const path = newMarkPath(directory);
  if (existsSync(path)) syncDirectory(dirname(path), () => removeFile(path));
}

export function makeFolderFor(path: string): void {
  makeSubdirectory(dirname(path), (made) => syncDirectory(dirname(made)), PRIVATE_DIRECTORY);
}

/** Returns undefined if the file is missing. Throws `STORAGE`. */
export function readIdentityFile(directory: string): Uint8Array | undefined {
  const path = identityPath(directory);
  try {
    return readWithRetry(path, () => readFileSync(path));
  } catch (cause) {
    if (codeOf(cause) === 'ENOENT') return undefined;
    throw storageError(`${path} cannot be read`, cause);
  }
}

export class DiskIdentityFile implements LogIdentityFile {
  readonly path: string;
  readonly #directory: string;
  /** Set from a write until its sync starts. An idle replica has no descriptor and no timer. */
  #unsynced: { readonly fd: number; readonly timer: NodeJS.Timeout } | undefined;
  #wasOverwritten = false;

  /** `directory` is the replica's own directory. */
  constructor(directory: string) {
    this.#directory = directory;
    this.path = identityPath(directory);
  }

  read(): Uint8Array {
    const bytes = readIdentityFile(this.#directory) ?? new Uint8Array();
    try {
      // The previous incarnation may have died within `replace`, before the rename was durable.
      if (bytes.length > 0) {
        syncDirectory(dirname(this.path));
        removeNewMark(this.#directory);
      }
    } catch (cause) {
      throw storageError(`${dirname(this.path)} cannot be synced`, cause);
    }
    return bytes;
  }

  reread(): Uint8Array | undefined {
    try {
      return readIdentityFile(this.#directory) ?? new Uint8Array();
    } catch (error) {
      if (isUnreadable(error)) throw error;
      return undefined;
    }
  }

  replace(bytes: Uint8Array): void {
    this.close();
    try {
      // A log without fsync has not synced the entry of its directory.
      syncDirectory(dirname(this.#directory));
      makeFolderFor(this.path);
      writeFileAtomic(this.path, [bytes], PRIVATE_FILE);
      removeNewMark(this.#directory);
    } catch (cause) {
      throw storageError(`${this.path} cannot be written`, cause);
    }
  }

  overwrite(bytes: Uint8Array): void {
    if (this.#unsynced === undefined) {
      const fd = openSync(this.path, 'r+');
      this.#unsynced = { fd, timer: setTimeout(() => this.#syncSoon(fd), SYNC_MS).unref() };
      this.#wasOverwritten = true;
    }
    writeFully(this.#unsynced.fd, bytes, 0);
  }

  sync(): void {
    this.close();
    try {
      if (this.#wasOverwritten) syncFile(this.path);
    } catch {
      // The disk keeps an earlier record, which still holds.
    }
  }

  /** Closes the file without a sync. */
  close(): void {
    if (this.#unsynced === undefined) return;
    clearTimeout(this.#unsynced.timer);
    closeAfterUse(this.#unsynced.fd);
    this.#unsynced = undefined;
  }

  #syncSoon(fd: number): void {
    // While the pool is busy, writes go on through this descriptor, so no second sync queues up.
    lastSync = lastSync.then(async () => {
      if (this.#unsynced?.fd !== fd) return;
      clearTimeout(this.#unsynced.timer);
      this.#unsynced = undefined;
      await new Promise((resolve) => fdatasync(fd, resolve));
      closeAfterUse(fd);
    });
  }
}
