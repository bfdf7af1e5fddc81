/**
 * Limits the log that a leader retains for lagging followers by the free disk space, so that the
 * nodes can still write their next snapshots. A store has a disk monitor for this purpose.
 */
import type { LogCache } from '../../../actors/log-cache.js';
import type { Micros } from '../../../actors/ports.js';
import { membersOf } from '../../../machines/raft/configuration.js';
import { configurationOf, type RaftContext } from '../../../machines/raft/state.js';
import { freeBytesNow } from '../../runtime/storage/files/free-space.js';

const READ_INTERVAL_MICROS = 1_000_000;

/** Returns a function to call after each turn. It reads the disk only during retention. */
export function retentionLimiter(
  log: LogCache,
  dataDir: string,
  readFree: (path: string) => number | undefined = freeBytesNow,
): (context: RaftContext, now: Micros) => void {
  let readAt: Micros = 0;
  return (context, now) => {
    if (context.retention === null || now < readAt) return;
    readAt = now + READ_INTERVAL_MICROS;
    // All members share the disk.
    const members = membersOf(configurationOf(context)).length;
    const reserveBytes = members * context.retention.snapshotBytes;
    try {
      log.retainedBytesMax = Math.max(0, (readFree(dataDir) ?? Infinity) - reserveBytes);
    } catch {
      // The previous limit stays. The log itself reports a missing or faulty disk.
    }
  };
}
