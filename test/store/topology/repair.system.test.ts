/** Stores that release 0.1.1 damaged. Each had 64 keys in 8 shards before a group was deleted. */

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { shardOf, slotOf } from '../../../actors/shards/slots.js';
import { type GroupLayout, groupOf, isChanging } from '../../../machines/topology/layout.js';
import { startServer } from '../../../src/services/redis/index.js';
import { RedisServer } from '../../../src/services/redis/server/serve-redis.js';
import { unpackReleased } from '../../runtime/storage/released-data.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { until } from '../../until.js';

file.setTimeout(0);

const root = file.testdir();
unpackReleased(root, 'damaged-0.1.1');
const KEYS = Array.from({ length: 64 }, (_, at) => `key${at}`);

const LOST_SHARDS: Readonly<Record<string, readonly number[]>> = {
  deleted: [4, 5, 6, 7],
  'deleted-and-left': [4, 5, 6, 7],
  'deleted-and-rejoined': [4, 5, 6, 7],
  'deleted-while-joining': [],
  'only-group-deleted': [0, 1, 2, 3, 4, 5, 6, 7],
};

for (const [name, lost] of Object.entries(LOST_SHARDS)) {
  test(`repair: '${name}' opens with the shards that remain, and names the others`, async (t) => {
    const dataDir = join(root, name);
    const logged: string[] = [];
    const onEvent = (event: object) => void ('message' in event && logged.push(`${event.message}`));
    const isLost = (key: string) => lost.includes(shardOf(slotOf(Buffer.from(key)), 8));
    const expected = KEYS.map((key) => (isLost(key) ? null : key.replace('key', 'v')));

    const first = await startServer({ dataDir, port: 0, onEvent });
    t.teardown(() => first.close());
    const wire = new WireClient(first.port);
    t.same(await Promise.all(KEYS.map((key) => wire.ask('GET', key))), expected);
    const named = lost.length > 0 ? `shards ${lost.join(', ')} are lost` : 'still had every shard';
    t.match(logged.join('\n'), named);
    t.same(JSON.parse(`${await wire.ask('CONCLAVE.ADMIN', 'status')}`).lostShards ?? [], lost);
    t.equal(await wire.ask('CONCLAVE.ADMIN', 'join', '3'), 'OK', 'shards can move again');
    for (const key of KEYS.filter(isLost)) t.equal(await wire.ask('SET', key, 'new'), 'OK');
    wire.close();
    await first.close();

    const second = await startServer({ dataDir, port: 0 });
    t.teardown(() => second.close());
    const again = new WireClient(second.port);
    const values = await Promise.all(KEYS.map((key) => again.ask('GET', key)));
    t.same(
      values,
      expected.map((it) => it ?? 'new'),
    );
    again.close();
  });
}

test('migration: an interrupted join and add-replica are cleaned up, and files move aside', async (t) => {
  const dataDir = join(root, 'interrupted');
  const server = await startServer({ dataDir, port: 0 });
  t.teardown(() => server.close());
  const { topology } = RedisServer.storeOf(server);
  const group = () => groupOf(topology.placement.current, 1) as GroupLayout;
  await until(() => !isChanging(group()));
  t.same(group().nodes, ['g1n1']);
  await topology.stopped();
  t.same(server.nodes, ['c1', 'g1n1']);
  t.same(readdirSync(join(dataDir, 'actors')).sort(), ['c1', 'g1n1', 'journal.0', 'redis-port']);
  const retired = () => readdirSync(join(dataDir, 'retired')).map((it) => it.split('.')[0]);
  topology.deleteRetired(60 * 60_000);
  t.same(retired().sort(), ['g1n2', 'g2n1'], 'they are kept for an hour');
  topology.deleteRetired(0);
  t.same(retired(), []);
  const wire = new WireClient(server.port);
  t.equal(await wire.ask('DBSIZE'), 64);
  wire.close();
});
