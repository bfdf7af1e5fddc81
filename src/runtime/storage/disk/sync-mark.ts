/**
 * A small file next to the segments that records whether the whole log is on disk. A log without
 * fsync writes `unsynced` before its first write, and `synced` after it has been closed and fully
 * synced. The next start then knows whether a power failure may have left holes in the log. A log
 * with fsync does not write the file.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { writeFileAtomic } from '../files/atomic-file.js';
import { PRIVATE_FILE } from '../files/file-modes.js';
import type { FsyncPolicy } from '../log/actor-log.js';
import type { SyncMark } from '../log/unsynced-files.js';

/** The file's name. */
export const SYNC_MARK = 'sync-state';
const [SYNCED, UNSYNCED] = ['synced', 'unsynced'];

export function syncMarkOf(directory: string): SyncMark {
  const path = join(directory, SYNC_MARK);
  return {
    read: () => {
      try {
        return readFileSync(path, 'utf8').trim() === SYNCED;
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
        throw error;
      }
    },
    write: (isSynced) => {
      writeFileAtomic(
        path,
        [new TextEncoder().encode(`${isSynced ? SYNCED : UNSYNCED}\n`)],
        PRIVATE_FILE,
      );
    },
  };
}

/**
 * Whether a power failure may have lost any part of the log in this directory. An old log may have
 * no mark, and then the current fsync policy decides.
 */
export function isInDoubt(directory: string, fsync: FsyncPolicy): boolean {
  const isSynced = syncMarkOf(directory).read();
  if (isSynced !== undefined) return !isSynced;
  return fsync === 'never' && readdirSync(directory).some((name) => name.endsWith('.log'));
}
