/**
 * Logs that hosts have written at the cluster versions 2 to 5, with each reply and the final
 * snapshots. Today's hosts cannot write such entries, so the fixture must never be regenerated.
 */
import { readFileSync } from 'node:fs';
import { brotliDecompressSync } from 'node:zlib';
import { TestCluster } from './test-cluster.js';

/** Commands, replies and snapshots are in Base64. */
interface OldLog {
  readonly entries: readonly { shard: number; atMs: number; command: string; reply: string }[];
  /** By shard. */
  readonly snapshots: readonly string[];
}

const FIXTURE = new URL('../../../../test/fixtures/durable-logs.json.br', import.meta.url);

export const OLD_LOGS: Readonly<Record<string, OldLog>> = JSON.parse(
  brotliDecompressSync(readFileSync(FIXTURE)).toString(),
);

/** Applies a log to empty shards. The hosts that have written the log count as crashed. */
export function replay(name: string): { cluster: TestCluster; replies: string[] } {
  const { entries, snapshots } = OLD_LOGS[name] as OldLog;
  const cluster = new TestCluster(snapshots.length, 6);
  // New hosts must not repeat the lock tokens of the recorded hosts.
  cluster.lastRandom = 1_000_000;
  const replies = entries.map(({ shard, atMs, command }) => {
    cluster.stall(atMs - cluster.nowMs);
    const bytes = Uint8Array.from(Buffer.from(command, 'base64'));
    return Buffer.from(cluster.store.execute(shard, 'once', bytes)).toString('base64');
  });
  return { cluster, replies };
}
