/** `serve --cluster --join`: clients of Redis Cluster on three servers, of which one dies. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { Cluster } from 'ioredis';
import { createCluster } from 'redis';
import { t as file, test } from 'tap';
import { isInstalled } from '../../../bench/systems/installed.js';
import { ask, Fleet } from '../../store/bootstrap/fleet.js';
import { until } from '../../until.js';

file.setTimeout(0);

const NAMES = ['a', 'b', 'c'];
const KEYS = Array.from({ length: 24 }, (_, at) => `key-${at}`);
const skip = !isInstalled('redis-cli') && 'there is no redis-cli: install the package redis-tools';

async function cli(...words: readonly (string | number)[]): Promise<string> {
  return (await promisify(execFile)('redis-cli', words.map(String))).stdout.trim();
}

/** Resolves when all servers agree that slots are at their leaders, on that many servers. */
function agreed(fleet: Fleet, names: readonly string[], leadingMin: number): Promise<void> {
  const ports = names.map((name) => fleet.get(name).port);
  return until(async () => {
    const maps = await Promise.all(ports.map((port) => ask(port, 'CLUSTER', 'SLOTS')));
    const ranges = maps[0] as [number, number, [string, number]][];
    const { groups } = JSON.parse(String(await ask(ports[0] ?? 0, 'CONCLAVE.STATUS'))) as {
      groups: { leader: string | null; shards: [number] }[];
    };
    const isAtLeaders = groups.every(({ leader, shards: [shard] }) => {
      const port = ranges.find(([, last]) => 1024 * shard <= last)?.[2][1];
      return leader !== null && port === fleet.get(leader.slice(-1)).port;
    });
    const isSpread = new Set(ranges.map(([, , [, port]]) => port)).size >= leadingMin;
    return isAtLeaders && isSpread && new Set(maps.map(String)).size === 1;
  });
}

test('cluster of servers: slots follow leaders, and clients follow slots', { skip }, async (t) => {
  const fleet = await Fleet.of(t, NAMES, '--cluster');
  await fleet.startAll();
  await agreed(fleet, NAMES, 3);
  const [a = 0, b = 0, c = 0] = NAMES.map((name) => fleet.get(name).port);
  const nodes = [a, b, c].map((port) => ({ host: '127.0.0.1', port }));
  const io = new Cluster(nodes).on('error', () => {});
  const node = createCluster({ rootNodes: nodes.map((socket) => ({ socket })) });
  t.teardown(() => {
    io.disconnect();
    node.destroy();
  });
  await node.on('error', () => {}).connect();
  await Promise.all(KEYS.map((key) => io.set(key, key)));
  t.same(await Promise.all(KEYS.map((key) => node.get(key))), KEYS);
  const direct = await Promise.all(KEYS.map((key) => ask(a, 'GET', key)));
  const ofA = KEYS.filter((key) => direct.includes(key));
  t.match(
    direct.find((it) => it instanceof Error),
    { message: /^MOVED \d+ 127\.0\.0\.1:\d+$/ },
  );
  // It asks one port after the other, and on a busy machine a leader may change in between.
  const sound = /24 keys in 3 masters.*All nodes agree.*All 16384 slots covered/s;
  const check = () => cli('--cluster', 'check', `127.0.0.1:${a}`).catch(String);
  await until(async () => sound.test(await check()));
  const [key = 'key-0'] = ofA;
  t.equal(await cli('-c', '-p', b, 'GET', key), key);

  await fleet.get('a').end('SIGKILL');
  await agreed(fleet, ['b', 'c'], 1);
  t.match(
    await ask(b, 'CLUSTER', 'NODES'),
    new RegExp(`:${a}@${a} master,fail .* disconnected\\n`),
  );
  t.same(await Promise.all(KEYS.map((it) => io.get(it))), KEYS, 'ioredis keeps working');
  t.equal(await cli('-c', '-p', c, 'SET', key, 'later'), 'OK');
  // node-redis fails the commands queued for a node when it drops that node.
  await until(async () => (await node.get(key).catch(() => null)) === 'later');

  await fleet.start('a').ready();
  await agreed(fleet, NAMES, 3);
  t.equal(await io.get(key), 'later', 'a restarted server leads a group again');
});
