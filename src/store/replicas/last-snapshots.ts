/**
 * Writes snapshots during a clean shutdown to speed up the next start. Replaying log entries takes
 * about three times as long as reading a snapshot of the same size.
 */

import type { Status } from '../../../actors/raft/clients.js';
import { clearTimeout, setTimeout } from '../../runtime/support/timers.js';
import { type DiskSpace, isShort } from './shortage.js';

/** The time limit for the snapshots. Docker kills a process 10 s after SIGTERM. */
const LIMIT_MS = 5_000;
/**
 * A snapshot is taken only if the log to replay is at least `REPLAYED_BYTES_MIN`, and at least
 * `REPLAYED_SHARE_MIN` of the size of the state.
 */
const REPLAYED_BYTES_MIN = 1024 * 1024;
const REPLAYED_SHARE_MIN = 1 / 16;

type LogSizes = Pick<Status, 'firstIndex' | 'lastIndex' | 'snapshotIndex' | 'persistBytes'>;

export interface LastSnapshotsOptions {
  /** The state size in bytes of each running replica on this server. */
  readonly sizes: ReadonlyMap<string, number>;
  readonly replicas: {
    status(node: string): Promise<LogSizes>;
    snapshot(nodes: readonly string[]): Promise<void>;
  };
  readonly space: () => Promise<DiskSpace>;
  readonly limitMs?: number;
}

/** Never rejects. If a snapshot fails, the log still has all the data. */
export async function takeLastSnapshots(options: LastSnapshotsOptions): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const limit = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, options.limitMs ?? LIMIT_MS);
  });
  await Promise.race([takeAll(options).catch(() => {}), limit]);
  clearTimeout(timer);
}

async function takeAll({ sizes, replicas, space }: LastSnapshotsOptions): Promise<void> {
  if (isShort(await space())) return;
  await Promise.allSettled(
    [...sizes].map(async ([node, dataBytes]) => {
      const bytesMin = Math.max(REPLAYED_BYTES_MIN, REPLAYED_SHARE_MIN * dataBytes);
      if (replayedBytes(await replicas.status(node)) >= bytesMin) await replicas.snapshot([node]);
    }),
  );
}

/** Estimates the bytes to replay. The log also retains some entries that the snapshot covers. */
function replayedBytes({ firstIndex, lastIndex, snapshotIndex, persistBytes }: LogSizes): number {
  return (persistBytes * (lastIndex - snapshotIndex)) / Math.max(1, lastIndex + 1 - firstIndex);
}
