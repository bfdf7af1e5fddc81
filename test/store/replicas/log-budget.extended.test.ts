import { test } from 'tap';
import { startStore } from '../../../src/services/kv/start-store.js';
import { until } from '../../until.js';

const MB = 1024 * 1024;

test('log budget: a log grows beyond 64 MiB with the state, unless the disk is small', async (t) => {
  const space = { freeBytes: 10_000 * MB, reserveBytes: 100 * MB };
  const options = { dataDir: t.testdir(), replicas: 1, groups: 1, fsync: false };
  await using store = await startStore({ ...options, diskSpace: async () => space });
  const clerk = store.clerk();
  const write = async (megabytes: number): Promise<void> => {
    for (let n = 0; n < 2 * megabytes; n++) await clerk.put(`k${n}`, new Uint8Array(MB / 2));
  };
  const status = async () => {
    const { groups } = await store.admin().status();
    return groups[0]?.replicas[0]?.status ?? { snapshotIndex: 0, commitIndex: 0 };
  };
  await write(96);
  await store.admin().snapshot(1);
  const first = await status();
  await write(70);
  const written = await status();
  space.freeBytes = 250 * MB;
  await until(async () => (await status()).snapshotIndex > first.snapshotIndex);
  const { snapshotIndex } = await status();
  t.ok(snapshotIndex >= written.commitIndex, 'only the lack of disk space caused a snapshot');
});
