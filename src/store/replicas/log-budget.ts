/**
 * Limits a replica's log by the space that its server has. By default a log on disk grows as large
 * as the last snapshot (`SnapshotRule`). On a small disk such a log would use up the reserve, and
 * the store would refuse writes although its data fits. The replica then takes snapshots earlier.
 *
 * `SnapshotRule` allows 4 MiB of log even if the replica's share of the allowance is smaller. The
 * allowance does not apply if the log is in memory or `maxRaftState` is set. That option also
 * replaces the limits for a small or nearly full disk, and for a log in memory.
 */
import { DEFAULT_RSM_OPTIONS } from '../../../actors/rsm/rsm.js';
import { type DiskSpace, isShort } from './shortage.js';

/** While the reserve is free, lack of disk space triggers no snapshot for a smaller log. */
const COMPACTED_BYTES_MIN = 64 * 1024 * 1024;
/**
 * Deletes, locks and refusals still enter the log of a nearly full disk. That log may take this
 * fraction of the free space, but no less than `bytesMin`. The snapshot needs the rest.
 */
const FULL_DISK_LOG = { share: 1 / 16, bytesMin: 1024 * 1024 } as const;
/**
 * The log that a server's replicas may accumulate together, however small their snapshots are. It
 * keeps a small store from writing snapshots continuously under load. A restart after a crash
 * replays it.
 */
const ALLOWANCE_BYTES = 32 * 1024 * 1024;
/** The allowance takes at most this fraction of the free space beyond the reserve. */
const ALLOWANCE_DISK_SHARE = 1 / 8;

/** The message that reports a replica's share of the data disk on the replica's channel. */
export interface DiskShare extends DiskSpace {
  readonly type: 'diskShare';
  /** The log size below which the replica needs no snapshot. */
  readonly allowanceBytes: number;
}

/**
 * The default of `maxRaftState`. A log on disk has no fixed limit, because rewriting a large state
 * after every so many bytes of log would multiply the bytes written.
 */
export function defaultMaxRaftState(dataDir: string | undefined, logMemoryBytes: number): number {
  if (dataDir !== undefined) return Number.POSITIVE_INFINITY;
  return Math.min(DEFAULT_RSM_OPTIONS.maxRaftState, logMemoryBytes);
}

/** Divides the free space, the reserve and the allowance equally among a server's replicas. */
export function diskShareOf(space: DiskSpace, replicaCount: number): DiskShare {
  const freeBytes = space.freeBytes / replicaCount;
  const reserveBytes = space.reserveBytes / replicaCount;
  const spareBytes = ALLOWANCE_DISK_SHARE * Math.max(0, freeBytes - reserveBytes);
  const allowanceBytes = Math.min(ALLOWANCE_BYTES / replicaCount, spareBytes);
  return { type: 'diskShare', freeBytes, reserveBytes, allowanceBytes };
}

/**
 * The size at which a log must be compacted. The reserve counts twice, because the reserve must
 * still be free while the snapshot, which can be as large, is being written.
 */
export function logBytesMaxOn(space: DiskSpace, snapshotBytes = 0, logBytes = 0): number {
  const { freeBytes, reserveBytes } = space;
  // An earlier snapshot helps only if it fits. The state may have grown by the size of the log.
  if (isShort(space) && snapshotBytes + logBytes < freeBytes) {
    const shareBytes = Math.max(FULL_DISK_LOG.bytesMin, FULL_DISK_LOG.share * freeBytes);
    return Math.min(COMPACTED_BYTES_MIN, shareBytes);
  }
  return Math.max(COMPACTED_BYTES_MIN, freeBytes - 2 * reserveBytes);
}

/**
 * The most log that a leader may retain for lagging followers. Retained entries use free space and
 * add to the reserve, so the leader drops them well before the store would refuse writes.
 */
export function retainedBytesMaxOn({ freeBytes, reserveBytes }: DiskSpace): number {
  return Math.max(0, freeBytes - reserveBytes);
}
