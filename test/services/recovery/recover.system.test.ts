/** `recover` on old, incomplete and busy directories, and crashes in `recover` and `restore`. */
import {
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { t as file } from 'tap';
import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import {
  recover,
  restore,
  startReplicated,
  startServer,
  startStore,
  verifyBackup,
} from '../../../src/entry/lazy.js';
import { repeatTest, test } from '../../repeats.js';
import { unpackReleased } from '../../runtime/storage/released-data.js';
import { copyDirectory, filesOf } from '../../store/backup/directories.js';
import { conclave } from '../../tools/cli/child.js';
import { WireClient } from '../redis/wire-client.js';

file.setTimeout(0);

const range = (length: number) => Array.from({ length }, (_, at) => at);
const confirm = () => true;

/** The number of keys `key-N` that a store has, out of `count`. */
async function keysIn(dataDir: string, count: number): Promise<number> {
  await using store = await startStore({ dataDir, replicas: 1 });
  const values = await Promise.all(range(count).map((at) => store.clerk().get(`key-${at}`)));
  return values.filter((value, at) => value?.startsWith(`value-${at}`)).length;
}

async function askRedis(dataDir: string, ...words: string[]): Promise<unknown> {
  await using server = await startServer({ dataDir, port: 0, replicas: 1 });
  const wire = new WireClient(server.port);
  return await wire.ask(...words).finally(() => wire.close());
}

repeatTest(
  'recover: it reads the directories of earlier releases, and keeps their files',
  async (t) => {
    const root = t.testdir();
    const [first, second] = [join(root, 'first'), join(root, 'second')];
    unpackReleased(first);
    unpackReleased(second, 'released-0.1.1');
    const dataDir = join(second, 'server-2');
    const before = filesOf(dataDir);
    const { report } = await recover({ dataDir, output: join(root, 'backup') });
    t.equal(
      (await verifyBackup({ from: join(root, 'backup') })).createdAt,
      report?.groups
        .map(({ lastEntryAt }) => lastEntryAt)
        .sort()
        .at(-1),
      'the backup is as old as its data',
    );
    await t.rejects(recover({ dataDir, confirm: () => false }), { code: 'REFUSED' });
    t.same(filesOf(dataDir), before, 'neither a backup nor a refusal changes a file');
    await restore({ from: join(root, 'backup'), dataDir: join(root, 'restored') });
    t.equal(await askRedis(join(root, 'restored'), 'DBSIZE'), 1007);
    const { keptIn = '' } = await recover({ dataDir, confirm });
    for (const path of [dataDir, join(root, 'restored')]) {
      const { version } = JSON.parse(readFileSync(join(path, 'conclave-data.json'), 'utf8'));
      t.equal(version, CLUSTER_VERSION, 'earlier releases refuse the directory');
    }
    t.same(
      // The upgrade of the directory has added the log ids.
      filesOf(keptIn).filter((it) => !it.startsWith('log-ids')),
      before.filter((it) => !it.startsWith('lock')),
    );
    t.same(await askRedis(dataDir, 'MGET', 'a', 'scripted', 'k999'), ['42', 'hi!', 'v999']);

    await recover({ dataDir: join(first, 'serve-data'), confirm });
    t.equal(await askRedis(join(first, 'serve-data'), 'DBSIZE'), 457);
    for (const [path, count] of [
      [join(first, 'store-data'), 300],
      [join(second, 'shard-data'), 400],
    ] as const) {
      await recover({ dataDir: path, confirm });
      t.equal(await keysIn(path, count), count);
    }
    const tally = { dataDir: join(second, 'tally-data'), stateMachine: join(second, 'tally.mjs') };
    await recover({ ...tally, confirm });
    await using machine = await startReplicated({ ...tally, replicas: 1 });
    t.equal((await machine.read<Map<number, unknown>>()).size, 200);
  },
);

test('recover: it names missing groups and moving shards, and needs confirmation', async (t) => {
  const dataDir = join(t.testdir(), 'data');
  const store = await startStore({ dataDir, groups: 3, shards: 3, replicas: 1 });
  t.teardown(() => store.close());
  await Promise.all(range(90).map((at) => store.clerk().put(`key-${at}`, `value-${at}`)));
  const running = await conclave(['recover', '--data', dataDir, '--yes']);
  t.match(running, { code: 1, stderr: /a running server uses .*: stop it/ });
  // Group 1 offers shard 0 to group 2, which is down and cannot take it.
  await store.kill('g2n1');
  store
    .admin()
    .move(0, 2)
    .catch(() => {});
  const isOffered = async () => {
    const copy = `${dataDir}-copy`;
    rmSync(copy, { recursive: true, force: true });
    for (const name of ['conclave-data.json', 'shards.json', 'actors/g1n1']) {
      copyDirectory(join(dataDir, name), join(copy, name));
    }
    return (
      (await recover({ dataDir: copy, output: `${copy}.backup` })).report?.movingShards.length === 1
    );
  };
  while (!(await isOffered().catch(() => false)));
  await store.close();
  rmSync(join(dataDir, 'actors', 'g3n1'), { recursive: true });
  const before = filesOf(dataDir);
  const unconfirmed = await conclave(['recover', '--data', dataDir], { stdin: 'yes\n' });
  t.match(unconfirmed, { code: 2, stderr: /add --yes/ });
  t.match(unconfirmed.stdout, /no usable replica of group 3\.\nDATA LOSS: shards 2 will be empty/);
  t.match(unconfirmed.stdout, /Shards 0 were moving/);
  t.match(unconfirmed.stdout, /The 3 groups are not kept: .* start every server with --groups 3/);
  t.match(unconfirmed.stdout, /would still form the old cluster/);
  t.same(filesOf(dataDir), before);
  t.match(await conclave(['recover', '--data', dataDir, '--yes']), { code: 0 });
  const count = await keysIn(dataDir, 90);
  t.ok(count > 45 && count < 90, `two of three shards have ${count} keys`);
});

test('recover and restore: after a crash no server starts, and a repeat finishes', async (t) => {
  const root = t.testdir();
  unpackReleased(root);
  const source = join(root, 'store-data');
  const from = join(root, 'backup');
  const marker = () => readFileSync(join(source, 'conclave-data.json'), 'utf8');
  const markerBefore = marker();
  await recover({ dataDir: source, output: from });
  t.equal(marker(), markerBefore, 'the release that wrote the directory can still open it');
  // These steps rebuild the directory that a crash leaves after `moved` of the old files.
  for (const moved of range(3)) {
    const dataDir = join(root, `recovered-${moved}`);
    copyDirectory(source, dataDir);
    const { keptIn = '' } = await recover({ dataDir, confirm });
    rmSync(join(dataDir, 'restore.json'));
    for (const name of ['raft.json', 'actors'].slice(moved)) {
      renameSync(join(keptIn, name), join(dataDir, name));
    }
    await t.rejects(keysIn(dataDir, 1), /has not finished .*: run it again/);
    await t.rejects(restore({ from, dataDir }), /is not empty/);
    t.equal((await recover({ dataDir, confirm })).keptIn, keptIn);
    t.same(filesOf(join(keptIn, 'actors')), filesOf(join(source, 'actors')));
    t.equal(await keysIn(dataDir, 300), 300);
  }
  const dataDir = join(root, 'restored');
  await restore({ from, dataDir });
  await t.rejects(restore({ from, dataDir }), /is not empty/);
  rmSync(join(dataDir, 'restore.json'));
  truncateSync(join(dataDir, 'restore.backup'));
  await t.rejects(keysIn(dataDir, 1), /has not finished/);
  await restore({ from, dataDir });
  // A crash during the first start leaves replica files next to the pending restore.
  const pending = ['restore.json', 'restore.backup'].map((name) => join(dataDir, name));
  const contents = pending.map((path) => readFileSync(path));
  t.equal(await keysIn(dataDir, 300), 300);
  t.same(
    readdirSync(dataDir).filter((name) => pending.some((it) => basename(it) === name)),
    [],
  );
  for (const [at, path] of pending.entries()) writeFileSync(path, contents[at] as Buffer);
  t.equal(await keysIn(dataDir, 300), 300);
});

repeatTest(
  'recover: a second recovery of the same data keeps its files in a new folder',
  async (t) => {
    const root = t.testdir();
    unpackReleased(root, 'released-0.1.1');
    const dataDir = join(root, 'server-2');
    const { keptIn: first = '' } = await recover({ dataDir, confirm });
    // The operator goes back to the old files, and recovers again.
    for (const name of ['restore.backup', 'restore.json']) rmSync(join(dataDir, name));
    copyDirectory(first, dataDir);
    const { keptIn: second = '' } = await recover({ dataDir, confirm });
    t.not(second, first);
    t.same(filesOf(second), filesOf(first));
    t.notOk(readdirSync(dataDir).includes('shards.json'), 'the old files were moved aside');
  },
);
