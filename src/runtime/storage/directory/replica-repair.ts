/**
 * Replaces the corrupt files of a replica that still has its state in memory. The new files are
 * written into a directory next to the old one, and then take its name.
 *
 * A crash before `install` leaves the old files, which have everything that was acknowledged or
 * fail the check at startup. A crash within `install` leaves an identity without its log, which
 * fails that check too.
 *
 * One cause often hits many files, so one bad file makes every replica of the server check all its
 * files and its journal. A clean stop waits for a repair as long as the repair makes progress. If
 * the repair fails, `close()` rejects, and `conclave serve` exits with code 1. A deleted data
 * directory is not repaired, and `close()` then resolves (`deletion.ts`).
 */

import { existsSync, lstatSync, mkdirSync, realpathSync, symlinkSync } from 'node:fs';
import { dirname } from 'node:path';
import { crc32 } from 'node:zlib';
import { storageError } from '../../support/errors.js';
import { unixMs } from '../../support/timers.js';
import { openDiskLog, openDiskSnapshots } from '../disk/disk-log.js';
import { DiskIdentityFile } from '../disk/log-identity-file.js';
import { NodeFiles } from '../disk/node-files.js';
import { syncMarkOf } from '../disk/sync-mark.js';
import { syncDirectory } from '../files/atomic-file.js';
import { PRIVATE_DIRECTORY } from '../files/file-modes.js';
import { removeTree, renameDirectory } from '../files/held-files.js';
import { makeSubdirectory } from '../files/make-directories.js';
import { keepCorruptDirectory } from '../files/retired-folder.js';
import type { FsyncPolicy } from '../log/actor-log.js';
import { LogIdentityRecorder, MemoryIdentityFile } from '../log/log-identity.js';
import { type SaveState, writeNewFiles } from '../log/new-files.js';
import { copyPath } from './actor-path.js';
import { RepairGuard } from './deletion.js';

/** No client waits for the replica's turns, so its snapshot needs few syncs. */
const SNAPSHOT_SYNC_BYTES = 8 * 1024 * 1024;

export interface RepairOptions {
  /** The replica's own directory. */
  readonly directory: string;
  readonly fsync: FsyncPolicy;
  readonly onProgress: () => void;
}

export class ReplicaRepair {
  readonly #options: RepairOptions;
  readonly #dataDir: string;
  readonly #guard: RepairGuard;
  /** The replica's directory, or its target if it is a link to another disk. */
  readonly #place: string;
  readonly #copy: string;
  readonly #identity = new MemoryIdentityFile();

  /** Call this at the replica's start, after its files have passed their check. */
  constructor(options: RepairOptions) {
    this.#options = options;
    this.#dataDir = dirname(dirname(options.directory));
    this.#guard = new RepairGuard(this.#dataDir);
    const isLink = lstatSync(options.directory).isSymbolicLink();
    this.#place = isLink ? realpathSync(options.directory) : options.directory;
    this.#copy = copyPath(this.#place);
    // A crash may have interrupted an earlier repair.
    removeTree(this.#copy);
  }

  /** Call before `write`. Throws `DATA_MISSING` if the whole data directory is being deleted. */
  waitForDeletions(): void {
    this.#guard.waitForDeletions(this.#options.onProgress);
  }

  /** Writes the new files. The old ones must still be open, because `save` may read them. */
  write(save: SaveState): void {
    const { fsync, onProgress } = this.#options;
    const directory = this.#copy;
    this.#guard.assertPresent();
    const actors = dirname(this.#options.directory);
    makeSubdirectory(actors, () => syncDirectory(this.#dataDir), PRIVATE_DIRECTORY);
    mkdirSync(directory, PRIVATE_DIRECTORY);
    const opened: { close(): void }[] = [];
    try {
      try {
        const snapshots = openDiskSnapshots(directory, false, SNAPSHOT_SYNC_BYTES);
        const files = new NodeFiles(directory);
        opened.push(snapshots, files);
        const identity = new LogIdentityRecorder(this.#identity, crc32);
        const log = openDiskLog({ directory, files, identity });
        writeNewFiles(save, { log, snapshots }, onProgress);
        if (fsync === 'never') syncMarkOf(directory).write(true);
      } finally {
        for (const files of opened) files.close();
      }
    } catch (error) {
      removeTree(directory);
      throw error;
    }
  }

  /** The old files must be closed. Returns a sentence for the log that says where they are. */
  install(): string {
    const { directory } = this.#options;
    this.#guard.assertPresent();
    try {
      // The identity comes first. An emptied one could allow a replica without a log to start.
      new DiskIdentityFile(directory).replace(this.#identity.read());
      const notice = keepCorruptDirectory(this.#dataDir, this.#place, unixMs());
      syncDirectory(dirname(this.#place), () => renameDirectory(this.#copy, this.#place));
      // A link may have been deleted, instead of its target.
      if (!existsSync(directory)) {
        syncDirectory(dirname(directory), () => symlinkSync(this.#place, directory));
      }
      return notice;
    } catch (cause) {
      throw storageError(`its new files in ${this.#copy} could not replace ${this.#place}`, cause);
    }
  }
}
