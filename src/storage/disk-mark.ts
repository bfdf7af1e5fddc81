/**
 * Whether the disk has all that an actor's log was given: a small file beside the segments. A log
 * that does not wait for its disk says `unsynced` before its first write, and `synced` once it has
 * been closed and all of it is on the disk. So the next start knows whether a power failure may
 * have left holes in it. A log that always waits says nothing.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { FsyncPolicy } from './actor-log.js';
import { writeFileAtomic } from './atomic-file.js';
import { PRIVATE_FILE } from './file-modes.js';
import type { SyncMark } from './unsynced-files.js';

/** The name of the file. */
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
 * Whether a power failure may have left anything of the log in that directory, or nothing. Of a log
 * that says nothing the policy decides under which it is opened: older releases left no mark.
 */
export function isInDoubt(directory: string, fsync: FsyncPolicy): boolean {
  const isSynced = syncMarkOf(directory).read();
  if (isSynced !== undefined) return !isSynced;
  return fsync === 'never' && readdirSync(directory).some((name) => name.endsWith('.log'));
}
