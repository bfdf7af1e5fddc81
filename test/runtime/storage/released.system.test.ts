import { join } from 'node:path';
import { t as file, test } from 'tap';
import { startStore } from '../../../src/services/kv/index.js';
import { RaftCluster } from '../../../src/services/raft/index.js';
import { startServer } from '../../../src/services/redis/index.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { checkRevisions } from '../../upgrade/revisions.js';
import { unpackReleased } from './released-data.js';

file.setTimeout(0);

const root = file.testdir();
unpackReleased(root);

test('released: a store of one group has all its keys', async (t) => {
  const store = await startStore({ dataDir: join(root, 'store-data') });
  t.teardown(() => store.close());
  const clerk = store.clerk();
  const keys = Array.from({ length: 300 }, (_, at) => at);
  const values = await Promise.all(keys.map((at) => clerk.get(`key-${at}`)));
  t.same(
    values,
    keys.map((at) => (at === 0 ? 'value-0!?' : `value-${at}`)),
  );
  await checkRevisions(t, clerk, 300);
});

test('released: a store of two groups has all its keys, and its shards where they were', async (t) => {
  const store = await startStore({ dataDir: join(root, 'shard-data'), groups: 2 });
  t.teardown(() => store.close());
  const clerk = store.clerk();
  const keys = Array.from({ length: 200 }, (_, at) => at);
  const values = await Promise.all(keys.map((at) => clerk.get(`key-${at}`)));
  t.same(
    values,
    keys.map((at) => `value-${at}`),
  );
  await checkRevisions(t, clerk, 200);
  const { owners } = await store.admin().query();
  t.same([owners[4], owners[5]], [1, 1]);
});

test('released: a log has all its commands, in order', async (t) => {
  const raft = await RaftCluster.start({ nodes: 3, dataDir: join(root, 'raft-data') });
  t.teardown(() => raft.close());
  const commands: string[] = [];
  for await (const applied of raft.applied(await raft.leader())) {
    if (applied.type !== 'entry' || applied.command === null) continue;
    commands.push(Buffer.from(applied.command).toString());
    if (commands.length === 50) break;
  }
  t.same(
    commands,
    Array.from({ length: 50 }, (_, at) => `command ${at}`),
  );
});

test('released: a server has all its keys, with their versions and times', async (t) => {
  const server = await startServer({ dataDir: join(root, 'serve-data'), port: 0 });
  t.teardown(() => server.close());
  const client = new WireClient(server.port);
  const numbers = Array.from({ length: 450 }, (_, at) => at + 1);
  t.same(
    await client.ask('MGET', ...numbers.map((at) => `k${at}`)),
    numbers.map((at) => `v${at}`),
  );
  t.same(await client.ask('MGET', 'count', 'text', 'jobs', 'gone'), [
    '42',
    'hello world',
    '2',
    null,
  ]);
  t.same(await client.ask('CONCLAVE.GET', 'ver'), ['v2', 2]);
  t.equal(await client.ask('EXPIRETIME', 'exat'), 4_102_444_800);
  t.equal(await client.ask('DBSIZE'), 457);
  client.close();
});
