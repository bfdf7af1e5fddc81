/** Applies `log-repair.ts` to a real disk. */
import { randomBytes } from 'node:crypto';
import { crc32 } from 'node:zlib';
import type { FsyncPolicy } from '../log/actor-log.js';
import { LOG_ID_BYTES } from '../log/log-format.js';
import { type RepairedLog, type RepairOptions, repairLog } from '../log/log-repair.js';
import { forgetActorLog } from './actor-log-files.js';
import { NodeFiles } from './node-files.js';
import { isInDoubt, syncMarkOf } from './sync-mark.js';

/** Runs `repairLog` on an actor's directory. */
export function repairDiskLog(directory: string, read?: RepairOptions['read']): RepairedLog {
  return repairLog({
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
export function repairIfInDoubt(directory: string, fsync: FsyncPolicy): string | undefined {
  if (!isInDoubt(directory, fsync)) return undefined;
  // The repair may delete the newest segments.
  forgetActorLog(directory);
  const { log, cutAt } = repairDiskLog(directory);
  log.close();
  syncMarkOf(directory).write(true);
  return cutAt;
}
