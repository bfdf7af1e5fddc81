/** The log and the snapshots on a real disk, as worker threads use them. */
import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { ConclaveError, messageOf } from '../errors.js';
import type { FsyncPolicy } from './actor-log.js';
import { syncDirectory } from './atomic-file.js';
import { syncMarkOf } from './disk-mark.js';
import { PRIVATE_DIRECTORY } from './file-modes.js';
import { LOG_ID_BYTES } from './log-format.js';
import { NodeFiles } from './node-files.js';
import type { SegmentSizes } from './segment-sizes.js';
import { SegmentedLog } from './segmented-log.js';
import { SNAPSHOT_NAME, StoredSnapshots } from './snapshot-files.js';
import { UnsyncedFiles } from './unsynced-files.js';
import { WriteBehind } from './write-behind.js';

export interface DiskLogOptions {
  /** An existing directory of the actor's own (`DataDirectory.actorDirectory`). */
  readonly directory: string;
  /** Default `always`. */
  readonly fsync?: FsyncPolicy;
  readonly segmentSizes?: SegmentSizes;
}

/**
 * Opens the log in a directory, or begins one. An actor's earlier life must be over: two writers
 * destroy a log. Throws `DATA_CORRUPT`, `DATA_VERSION`, `STORAGE`.
 */
export function openDiskLog(options: DiskLogOptions): SegmentedLog {
  const { directory, ...rest } = options;
  const files = new NodeFiles(directory);
  const isLazy = options.fsync === 'never';
  if (!isLazy) syncEntry(directory);
  return new SegmentedLog({
    ...rest,
    files: isLazy ? new UnsyncedFiles(files, syncMarkOf(directory)) : files,
    crc: crc32,
    logId: randomBytes(LOG_ID_BYTES),
  });
}

/** The directory itself is durable before there is a log in it. */
function syncEntry(directory: string): void {
  try {
    if (!readdirSync(directory).some((name) => name.endsWith('.log'))) {
      syncDirectory(dirname(directory));
    }
  } catch (cause) {
    const message = `${directory} cannot be used: ${messageOf(cause)}`;
    throw new ConclaveError('STORAGE', message, { cause });
  }
}

const SNAPSHOTS = 'snapshots';
const SNAPSHOT_ID_BYTES = 8;
/** A disk of 40 MB/s has it in 6 ms. */
const SNAPSHOT_SYNC_BYTES = 256 * 1024;

/**
 * Opens the large snapshots of an actor in its directory. `isLogAhead`: a log there that waits for
 * its disk is yet to be recovered, which makes the directory durable. Throws `STORAGE`.
 */
export function openDiskSnapshots(directory: string, isLogAhead = false): StoredSnapshots {
  const path = join(directory, SNAPSHOTS);
  try {
    mkdirSync(path, { recursive: true, mode: PRIVATE_DIRECTORY });
    // Always: the life that made it may have been over before it could sync this.
    if (!isLogAhead) syncDirectory(directory);
  } catch (cause) {
    const message = `${path} cannot be used: ${messageOf(cause)}`;
    throw new ConclaveError('STORAGE', message, { cause });
  }
  return new StoredSnapshots({
    files: new NodeFiles(path, SNAPSHOT_NAME),
    crc: crc32,
    drawId: () => randomBytes(SNAPSHOT_ID_BYTES),
    syncBytes: SNAPSHOT_SYNC_BYTES,
    writeBehind: (path) => new WriteBehind(path),
  });
}
