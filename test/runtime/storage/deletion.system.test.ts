/** A repair does not undo the deletion of a data directory, and its cleanup deletes no data. */
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { startStore } from '../../../src/entry/lazy.js';
import { RepairCleanup } from '../../../src/runtime/storage/directory/deletion.js';

file.setTimeout(0);

const VERSION = 'conclave-data.json';
const LAYOUTS = {
  'own thread': { replicas: 1 },
  'shared thread': { replicas: 1, groups: 2, threads: 1 },
};

async function openStore(t: Test, layout: object) {
  const dataDir = join(t.testdir(), 'data');
  const options = { ...layout, dataDir, onEvent: () => {} };
  const store = await startStore(options);
  t.teardown(() => store.close());
  await store.clerk().put('key', 'value');
  const remove = (name: string): void => rmSync(join(dataDir, name), { recursive: true });
  const readAfterRestart = async () => {
    await using again = await startStore(options);
    return await again.clerk().get('key');
  };
  return { dataDir, store, remove, readAfterRestart };
}

for (const [name, layout] of Object.entries(LAYOUTS)) {
  test(`${name}: no final repair starts without the version file`, async (t) => {
    const { dataDir, store, remove } = await openStore(t, layout);
    const closed = store.close();
    for (const entry of [VERSION, 'actors']) remove(entry);
    await closed;
    t.notMatch(readdirSync(dataDir).join(), /actors|retired/);
  });

  test(`${name}: a delete that outlasts a repair leaves an empty directory`, async (t) => {
    const { dataDir, store, remove, readAfterRestart } = await openStore(t, layout);
    const files = readdirSync(dataDir).filter((it) => it !== 'actors' && it !== 'log-ids');
    // A rename is atomic, so the repair cannot make this step fail.
    renameSync(join(dataDir, 'actors'), `${dataDir}.actors`);
    await store.clerk().put('key', 'repaired');
    for (const entry of files) remove(entry);
    await store.close();
    t.same(readdirSync(dataDir), []);
    t.equal(await readAfterRestart(), null);
  });
}

test('close() resolves if the directory is deleted meanwhile', async (t) => {
  const { dataDir, store, remove } = await openStore(t, LAYOUTS['shared thread']);
  await Promise.all([store.close(), remove('')]);
  t.notOk(existsSync(dataDir));
});

test('repaired data survives if the version file is put back', async (t) => {
  const { dataDir, store, remove, readAfterRestart } = await openStore(t, LAYOUTS['own thread']);
  remove('actors');
  await store.clerk().put('key', 'repaired');
  renameSync(join(dataDir, VERSION), `${dataDir}.json`);
  await store.close();
  renameSync(`${dataDir}.json`, join(dataDir, VERSION));
  t.equal(await readAfterRestart(), 'repaired');
});

test('the cleanup keeps a finished repair unless everything else is gone', async (t) => {
  const root = t.testdir();
  const finished = ['actors/n1/00000001.log', 'log-ids/n1', 'retired/n1.1.corrupt/00000001.log'];
  const ofRepair = [...finished, 'actors/n1.copy/00000001.log'];
  const others = [VERSION, 'raft.json', 'lock-1-a', 'actors/n2/00000001.log'];
  let count = 0;
  const leftAfter = async (paths: string[], change = (_dataDir: string): void => {}) => {
    const dataDir = join(root, `${count++}`);
    mkdirSync(dataDir);
    const cleanup = new RepairCleanup(dataDir);
    cleanup.add(join(dataDir, 'actors', 'n1'));
    change(dataDir);
    for (const path of [...paths, ...others]) {
      mkdirSync(dirname(join(dataDir, path)), { recursive: true });
      writeFileSync(join(dataDir, path), '');
    }
    const done = cleanup.run();
    // The delete reaches these files only during the shutdown.
    for (const path of others) if (!paths.includes(path)) rmSync(join(dataDir, path));
    await done;
    return paths.filter((path) => existsSync(join(dataDir, path)));
  };
  const replace = (dataDir: string): void => renameSync(dataDir, `${dataDir}.old`);
  await Promise.all([
    leftAfter(ofRepair).then((left) => t.same(left, [])),
    leftAfter(ofRepair, replace).then((left) => t.same(left, ofRepair, 'another directory')),
    ...others.map(async (other) => {
      const kept = other === VERSION ? ofRepair : finished;
      t.same(await leftAfter([...ofRepair, other]), [...kept, other], other);
    }),
  ]);
});
