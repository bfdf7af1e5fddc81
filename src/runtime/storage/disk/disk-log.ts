/** Opens an actor's log and snapshots on a real disk. Worker threads use this. */
import { randomBytes } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { storageError } from '../../support/errors.js';
import { syncDirectory } from '../files/atomic-file.js';
import { PRIVATE_DIRECTORY } from '../files/file-modes.js';
import { makeSubdirectory } from '../files/make-directories.js';
import type { FsyncPolicy } from '../log/actor-log.js';
import { LOG_ID_BYTES } from '../log/log-format.js';
import type { LogJournal, SegmentedLogOptions, SegmentSizes } from '../log/segmented-log.js';
import { SegmentedLog } from '../log/segmented-log.js';
import { SNAPSHOT_NAME, StoredSnapshots } from '../log/snapshot-files.js';
import { UnsyncedFiles } from '../log/unsynced-files.js';
import { NodeFiles } from './node-files.js';
import { syncMarkOf } from './sync-mark.js';
import { WriteBehind } from './write-behind.js';

export interface DiskLogOptions extends Pick<SegmentedLogOptions, 'identity'> {
  /** The actor's own directory, which must exist (`DataDirectory.actorDirectory`). */
  readonly directory: string;
  /** Default `always`. */
  readonly fsync?: FsyncPolicy;
  readonly segmentSizes?: SegmentSizes;
  /** The directory's files, for a caller that may have to close them without a flush. */
  readonly files?: NodeFiles;
  readonly journal?: LogJournal | undefined;
}

/**
 * Opens the log in a directory, or creates one. The actor's previous incarnation must have ended,
 * because two writers would corrupt the log. Throws `DATA_CORRUPT`, `DATA_VERSION` or `STORAGE`.
 */
export function openDiskLog(options: DiskLogOptions): SegmentedLog {
  const { directory, files = new NodeFiles(directory), ...rest } = options;
  const isLazy = options.fsync === 'never';
  if (!isLazy) syncEntry(directory);
  return new SegmentedLog({
    ...rest,
    files: isLazy ? new UnsyncedFiles(files, syncMarkOf(directory)) : files,
    crc: crc32,
    logId: randomBytes(LOG_ID_BYTES),
  });
}

/** Makes the directory's own entry durable before the first segment is created in it. */
function syncEntry(directory: string): void {
  try {
    if (!readdirSync(directory).some((name) => name.endsWith('.log'))) {
      syncDirectory(dirname(directory));
    }
  } catch (cause) {
    throw storageError(`${directory} cannot be used`, cause);
  }
}

const SNAPSHOTS = 'snapshots';
const SNAPSHOT_ID_BYTES = 8;
/** The snapshot bytes written between two syncs. Each sync takes about 6 ms at 40 MB/s. */
const SNAPSHOT_SYNC_BYTES = 256 * 1024;

/**
 * Opens the snapshot files in an actor's directory. Set `isLogAhead` if a log with fsync is about
 * to be recovered in the same directory. Log recovery syncs the directory, so this function can
 * skip that sync. Throws `STORAGE`.
 */
export function openDiskSnapshots(
  directory: string,
  isLogAhead = false,
  syncBytes = SNAPSHOT_SYNC_BYTES,
): StoredSnapshots {
  const path = join(directory, SNAPSHOTS);
  try {
    makeSubdirectory(path, undefined, PRIVATE_DIRECTORY);
    // Sync even if the snapshot directory already existed. The incarnation that created it may have
    // died before syncing.
    if (!isLogAhead) syncDirectory(directory);
  } catch (cause) {
    throw storageError(`${path} cannot be used`, cause);
  }
  return new StoredSnapshots({
    files: new NodeFiles(path, SNAPSHOT_NAME),
    crc: crc32,
    randomId: () => randomBytes(SNAPSHOT_ID_BYTES),
    syncBytes,
    writeBehind: (path) => new WriteBehind(path),
  });
}
