/** A single server's version rises before any actor starts, but not if the start is refused. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { CLUSTER_VERSION, RUNNING_VERSION_MIN } from '../../actors/cluster-version.js';
import { ActorSystem, restore, startStore } from '../../src/entry/lazy.js';
import {
  DataDirectory,
  supportedVersionOf,
  VERSION_FILE,
} from '../../src/runtime/storage/directory/data-directory.js';
import { bankModule } from '../services/system/lost-files.js';
import { starterOf } from '../services/system/module-project.js';

file.setTimeout(0);

function lowerVersion(dataDir: string): void {
  const content = { format: 'conclave-data', version: RUNNING_VERSION_MIN };
  writeFileSync(join(dataDir, VERSION_FILE), JSON.stringify(content));
}

test('refused start: a store keeps its version until its options fit', async (t) => {
  const root = t.testdir();
  const [dataDir, from, restored] = [join(root, 'a'), join(root, 'backup'), join(root, 'b')];
  await (await startStore({ dataDir })).close();
  lowerVersion(dataDir);
  for (const wrong of [{ sessionTtlMs: 123_456 }, { groups: 2 }, { join: ['127.0.0.1:1'] }]) {
    await t.rejects(startStore({ dataDir, ...wrong }), { code: 'USAGE' });
    t.equal(supportedVersionOf(dataDir), RUNNING_VERSION_MIN, JSON.stringify(wrong));
  }
  const store = await startStore({ dataDir });
  t.teardown(() => store.close());
  t.equal(supportedVersionOf(dataDir), CLUSTER_VERSION);

  await store.backup(from);
  await store.close();
  (await DataDirectory.open(restored)).close();
  lowerVersion(restored);
  await restore({ from, dataDir: restored });
  t.equal(supportedVersionOf(restored), CLUSTER_VERSION, 'the directory holds a new backup');
});

test('refused start: a system keeps its version while it has unclaimed state', async (t) => {
  const start = starterOf(t, { bank: bankModule(), renamed: bankModule({ actor: 'clerk' }) });
  const root = t.testdir();
  for (const [name, more] of Object.entries({ a: {}, b: { server: 'b', listen: ':0' } })) {
    const options = { dataDir: join(root, name), shareThreads: true, ...more };
    const first = await start('bank', options);
    await first.actors.teller.send({ type: 'note', bytes: 1 });
    await first.close();
    lowerVersion(options.dataDir);
    await t.rejects(start('renamed', options), { message: /Nothing was changed/ });
    t.equal(supportedVersionOf(options.dataDir), RUNNING_VERSION_MIN);
    const bank = await start('bank', options);
    t.equal(supportedVersionOf(options.dataDir), CLUSTER_VERSION);
    t.equal(bank.actorSystem.clusterVersion, CLUSTER_VERSION);
    await bank.close();
  }
});

test('refused start: the version rises before a peer can connect', async (t) => {
  const dataDir = t.testdir();
  (await DataDirectory.open(dataDir)).close();
  lowerVersion(dataDir);
  const system = await ActorSystem.start({ dataDir, server: 'a', listen: ':0' });
  t.equal(supportedVersionOf(dataDir), CLUSTER_VERSION);
  await system.close();
});
