/** A store keeps working while the application occupies every thread of Node's shared pool. */
import { execFileSync } from 'node:child_process';
import { closeSync, open, openSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { startStore } from '../../../src/services/kv/start-store.js';
import { diskSpaceReader } from '../../../src/store/replicas/disk-space.js';
import { until } from '../../until.js';

const POOL_THREADS = Number(process.env['UV_THREADPOOL_SIZE'] ?? 4);

/** Blocks each pool thread in opening a pipe that has no writer, until the result is disposed. */
function occupyThreadPool(folder: string): AsyncDisposable {
  const pipe = join(folder, 'pipe');
  execFileSync('mkfifo', [pipe]);
  const opening = Array.from({ length: POOL_THREADS }, () => {
    return new Promise<number>((resolve) => open(pipe, 'r', (_, fd) => resolve(fd)));
  });
  return {
    [Symbol.asyncDispose]: async () => {
      const writer = openSync(pipe, 'w');
      for (const fd of [...(await Promise.all(opening)), writer]) closeSync(fd);
      rmSync(pipe);
    },
  };
}

test('busy thread pool: writes, elections, snapshots and deletions continue', async (t) => {
  const folder = t.testdir();
  const dataDir = join(folder, 'data');
  await using store = await startStore({ dataDir, groups: 2, shards: 2, threads: 3 });
  const clerk = store.clerk();
  await clerk.put('first', 'v');
  await using _ = occupyThreadPool(folder);
  const filesOf = (node: string): string[] => {
    return readdirSync(join(dataDir, 'actors', node), { recursive: true, encoding: 'utf8' });
  };
  // Small writes go through the journal. Large ones bypass it, and start new segments.
  for (const sizeBytes of [10, 200_000]) {
    for (let key = 0; key < 24; key++) await clerk.put(`k${key}`, new Uint8Array(sizeBytes));
  }
  const leader = await store.leader(1);
  await store.admin().snapshot(1);
  t.match(filesOf(leader).join(), /\.snapshot/);
  await until(async () => !filesOf(leader).includes('00000001.log'));

  store.network.disconnect(leader);
  for (let key = 0; key < 8; key++) await clerk.put(`k${key}`, 'new');
  t.equal(await clerk.get('k0'), 'new', 'a new leader was elected');
  const { freeBytes, reserveBytes } = await diskSpaceReader(dataDir)();
  t.ok(freeBytes > 0 && reserveBytes > 0, 'the disk monitor gets its reading');
});
