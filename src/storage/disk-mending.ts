/** Applies `log-mending.ts` to a real disk. */
import { randomBytes } from 'node:crypto';
import { crc32 } from 'node:zlib';
import type { FsyncPolicy } from './actor-log.js';
import { isInDoubt, syncMarkOf } from './disk-mark.js';
import { LOG_ID_BYTES } from './log-format.js';
import { type MendedLog, type MendingOptions, mendLog } from './log-mending.js';
import { NodeFiles } from './node-files.js';

/** Runs `repairLog` on an actor's directory. */
export function mendDiskLog(directory: string, read?: MendingOptions['read']): MendedLog {
  return mendLog({
    files: () => new NodeFiles(directory),
    crc: crc32,
    logId: randomBytes(LOG_ID_BYTES),
    read,
  });
}

/**
 * Call before an actor's first incarnation. Repairs the log if a power failure may have corrupted
 * it, and then marks it as synced. Returns the position at which the log was truncated, if any.
 */
export function mendIfInDoubt(directory: string, fsync: FsyncPolicy): string | undefined {
  if (!isInDoubt(directory, fsync)) return undefined;
  const { log, cutAt } = mendDiskLog(directory);
  log.close();
  syncMarkOf(directory).write(true);
  return cutAt;
}
