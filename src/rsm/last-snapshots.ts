/**
 * What a clean stop does for the next start. That would execute again all that the last snapshots
 * do not have, which takes some three times as long as to read as many bytes of a snapshot.
 */

import type { Status } from '../../actors/raft/clients.js';
import { clearTimeout, setTimeout } from '../timers.js';
import { type DiskSpace, isShort } from './disk-space.js';

/** Docker kills ten seconds after its SIGTERM. A snapshot that is not done by then is given up. */
const LIMIT_MS = 5_000;
/** Less to execute than this, or than that share of the state, is not worth a snapshot. */
const REPLAYED_BYTES_MIN = 1024 * 1024;
const REPLAYED_SHARE_MIN = 1 / 16;

type LogSizes = Pick<Status, 'firstIndex' | 'lastIndex' | 'snapshotIndex' | 'persistBytes'>;

export interface LastSnapshotsOptions {
  /** The living replicas of this server, and the bytes of their states. */
  readonly sizes: ReadonlyMap<string, number>;
  readonly replicas: {
    status(node: string): Promise<LogSizes>;
    snapshot(nodes: readonly string[]): Promise<void>;
  };
  readonly space: () => Promise<DiskSpace>;
  readonly limitMs?: number;
}

/** Never rejects: whatever fails here, the logs have all. */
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

/** About: a log keeps some entries that its snapshot has too. */
function replayedBytes({ firstIndex, lastIndex, snapshotIndex, persistBytes }: LogSizes): number {
  return (persistBytes * (lastIndex - snapshotIndex)) / Math.max(1, lastIndex + 1 - firstIndex);
}
