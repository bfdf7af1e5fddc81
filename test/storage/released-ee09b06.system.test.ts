/** Everything that commit ee09b06 stored still opens. Half is in snapshots, half in log tails. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { startReplicated, startStore } from '../../src/index.js';
import { startServer } from '../../src/redis/index.js';
import { WireClient } from '../redis/wire-client.js';
import { unpackReleased } from './released-data.js';

file.setTimeout(0);

const root = file.testdir();
unpackReleased(root, 'released-ee09b06');
const range = (length: number) => Array.from({ length }, (_, at) => at);
const LONG = `${'0123456789abcdef'.repeat(200_000)}end`;

async function checkRedisData(t: Test, port: number): Promise<void> {
  const wire = new WireClient(port);
  t.same(
    await wire.ask('MGET', ...range(1000).map((at) => `k${at}`)),
    range(1000).map((at) => `v${at}`),
  );
  t.ok((await wire.ask('GET', 'long')) === LONG && (await wire.ask('GET', 'long2')) === `${LONG}2`);
  t.equal(await wire.ask('FCALL', 'twice', '0', 'ab'), 'abab');
  t.same(await wire.ask('CONCLAVE.GET', 'ver'), ['v2', 2]);
  t.same(await wire.ask('MGET', 'a', 'scripted'), ['42', 'hi!']);
  t.equal(await wire.ask('DBSIZE'), 1007);
  await wire.ask('SELECT', '7');
  t.equal(await wire.ask('GET', 'k1'), 'of seven');
  wire.close();
}

for (const name of ['serve-killed', 'serve-stopped']) {
  test(`ee09b06: ${name} opens, and gets the new format version`, async (t) => {
    const dataDir = join(root, name);
    const version = () =>
      JSON.parse(readFileSync(join(dataDir, 'conclave-data.json'), 'utf8')).version;
    t.equal(version(), 1);
    const server = await startServer({ dataDir, port: 0 });
    t.teardown(() => server.close());
    await checkRedisData(t, server.port);
    t.equal(version(), 2, 'so that the earlier release refuses the directory');
  });
}

test('ee09b06: a cluster of three servers opens, and its topology can change', async (t) => {
  const peerPorts = [20_401, 20_402, 20_403];
  const list = peerPorts.map((port) => `127.0.0.1:${port}`);
  const servers = await Promise.all(
    peerPorts.map((peerPort, at) => {
      return startServer({
        dataDir: join(root, `server-${at + 1}`),
        port: 0,
        join: list,
        peerPort,
      });
    }),
  );
  t.teardown(() => Promise.all(servers.map((it) => it.close())));
  await checkRedisData(t, servers[1]?.port ?? 0);
  await servers[0]?.store.admin.join(2);
  await servers[2]?.store.admin.leave(1);
  await checkRedisData(t, servers[2]?.port ?? 0);
});

test('ee09b06: the stores and the state machine of a program open', async (t) => {
  for (const name of ['store-data', 'shard-data']) {
    const store = await startStore({ dataDir: join(root, name) });
    const clerk = store.clerk();
    t.same(
      await Promise.all(range(400).map((at) => clerk.get(`key-${at}`))),
      range(400).map((at) => `value-${at}`),
    );
    await store.close();
  }
  const stateMachine = join(root, 'tally.mjs');
  const tally = await startReplicated({ stateMachine, dataDir: join(root, 'tally-data') });
  t.teardown(() => tally.close());
  const entryOf = (key: number) => ({ at: new Date(key), weights: new Float64Array([key / 2]) });
  t.same(await tally.read(undefined), new Map(range(200).map((key) => [key, entryOf(key)])));
});
