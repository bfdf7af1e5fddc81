/** Workloads that run whole stores, with their threads. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { type KvStore, recover, restore, startStore } from '../../../../src/entry/lazy.js';
import { openDiskLog } from '../../../../src/runtime/storage/disk/disk-log.js';
import { syncMarkOf } from '../../../../src/runtime/storage/disk/sync-mark.js';
import { agreeAfterPowerFailure } from '../../../../src/store/replicas/power-failure-recovery.js';
import { rebuildReplicas } from '../../../../src/store/replicas/rebuild-replicas.js';
import { acknowledged, durable, newValue, released } from './promises.js';

/** Makes a few concurrent writes, and returns their values. */
function putValues(store: KvStore, dataDir: string, quorum = 1): Promise<string[]> {
  const writes = Array.from({ length: 6 }, async () => {
    const value = newValue();
    // The end of a snapshot's block may split one of the two.
    await store.clerk().put(value, value);
    acknowledged(value, dataDir, quorum);
    return value;
  });
  return Promise.all(writes);
}

/** Two groups share a journal. Snapshot files replace their segments, and then each other. */
export async function shardedStore(dataDir: string): Promise<void> {
  const store = await startStore({ dataDir, groups: 2, replicas: 1, threads: 1 });
  for (let round = 0; round < 3; round++) {
    await putValues(store, dataDir);
    await store.clerk().put('large', 'x'.repeat(1_100_000));
    for (const gid of [1, 2]) await store.admin().snapshot(gid);
  }
  await putValues(store, dataDir);
  await store.close();
}

/** A majority has each write. Afterward, the replicas are repaired from each other. */
export async function replicatedStore(dataDir: string): Promise<void> {
  const store = await startStore({ dataDir, replicas: 3 });
  const { nodes } = store;
  for (let round = 0; round < 4; round++) await putValues(store, dataDir, 2);
  await store.close();
  durable(dataDir);
  released();
  const directory = join(dataDir, 'actors', 'n1');
  rmSync(directory, { recursive: true });
  rebuildReplicas([{ nodes, founders: nodes }], { dataDir, fsync: 'always', warn: () => {} });
  durable(dataDir);
  // An unusable log is replaced by a copy, or set aside if its group has no other log.
  for (const group of [nodes, ['n1']]) {
    const log = openDiskLog({ directory });
    log.append(Buffer.from('not a Raft record'), 1);
    log.close();
    syncMarkOf(directory).write(false);
    agreeAfterPowerFailure({ dataDir, nodes: group, fsync: false, warn: () => {} });
    durable(dataDir);
  }
}

/** Takes a backup, restores it, starts the restored store, and recovers that store. */
export async function backup(directory: string): Promise<void> {
  const original = join(directory, 'original');
  const from = join(directory, 'store.backup');
  const store = await startStore({ dataDir: original, replicas: 1 });
  const values = await putValues(store, original);
  await store.backup(from);
  durable(from);
  await store.close();
  const dataDir = join(directory, 'restored');
  await restore({ from, dataDir });
  durable(dataDir);
  for (const value of values) acknowledged(value, dataDir);
  await (await startStore({ dataDir, replicas: 1 })).close();
  durable(dataDir);
  await recover({ dataDir, confirm: () => true });
  durable(dataDir);
}
