/** Clients discover a server through Redis Sentinel commands, and fail over when it dies. */
import { Redis } from 'ioredis';
import { createSentinel } from 'redis';
import { t as file, type Test, test } from 'tap';
import { startServer } from '../../../src/services/redis/index.js';
import { Fleet } from '../../store/bootstrap/fleet.js';
import { masterOfRedisPy, whyNoRedisPy } from './redis-py.js';
import { WireClient } from './wire-client.js';

file.setTimeout(0);

const name = 'conclave';
const host = '127.0.0.1';

/** The operations that an application uses, with any client library. */
interface Store {
  set(key: string, value: string): Promise<unknown>;
  get(key: string): Promise<unknown>;
  /** `INFO server` of the one in use. */
  info(): Promise<string>;
}

function ofIoredis(t: Test, ports: readonly number[]): Store {
  const client = new Redis({ name, sentinels: ports.map((port) => ({ host, port })) });
  t.teardown(() => client.disconnect());
  // A server that is gone is an event, too.
  client.on('error', () => {});
  return {
    set: (key, value) => client.set(key, value),
    get: (key) => client.get(key),
    info: () => client.info('server'),
  };
}

async function ofNodeRedis(t: Test, ports: readonly number[]): Promise<Store> {
  const sentinelRootNodes = ports.map((port) => ({ host, port }));
  const client = createSentinel({ name, sentinelRootNodes });
  client.on('error', () => {});
  await client.connect();
  t.teardown(() => client.destroy());
  return {
    set: (key, value) => client.set(key, value),
    get: (key) => client.get(key),
    info: async () => String(await client.use((master) => master.info('server'))),
  };
}

test('sentinel: a single server returns its own announced address', async (t) => {
  const server = await startServer({ memory: true, port: 0, groups: 1, replicas: 1 });
  t.teardown(() => server.close());
  const { port } = server;
  const client = new WireClient(port);
  t.teardown(() => client.close());
  t.same(await client.ask('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', name), [host, `${port}`]);
  t.same(await client.ask('SENTINEL', 'SENTINELS', name), []);
  t.same(await client.ask('SENTINEL', 'REPLICAS', name), []);
  t.same(await client.ask('ROLE'), ['master', 0, []]);
  for (const store of [ofIoredis(t, [port]), await ofNodeRedis(t, [port])]) {
    t.equal(await store.set('k', 'v'), 'OK');
    t.equal(await store.get('k'), 'v');
  }
  const announce = 'redis.example:7000';
  const behind = await startServer({ memory: true, port: 0, groups: 1, replicas: 1, announce });
  t.teardown(() => behind.close());
  const other = new WireClient(behind.port);
  t.teardown(() => other.close());
  t.same(await other.ask('SENTINEL', 'get-master-addr-by-name', 'any'), ['redis.example', '7000']);
  t.match(await other.ask('SENTINEL', 'nothing'), { message: /^ERR unknown subcommand/ });
});

test('sentinel: redis-py finds a master under the configured names', {
  skip: whyNoRedisPy(),
}, async (t) => {
  const server = await startServer({
    memory: true,
    port: 0,
    replicas: 1,
    sentinelNames: ['orders'],
  });
  t.teardown(() => server.close());
  const addresses = [`${host}:${server.port}`];
  t.equal(await masterOfRedisPy('orders', addresses), process.pid);
  t.equal(await masterOfRedisPy('mymaster', addresses), 0);
});

test('sentinel: a client that loses its server continues with another', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c']);
  await fleet.startAll();
  const processes = ['a', 'b', 'c'].map((it) => fleet.get(it));
  const ports = processes.map(({ port }) => port);
  const asked = new WireClient(ports[0] as number);
  const known = (await asked.ask('SENTINEL', 'SENTINELS', name)) as readonly string[][];
  asked.close();
  t.same(known.map((it) => Number(it[it.indexOf('port') + 1])).sort(), ports.slice(1).sort());
  // Both clients know only one server, and discover the others through it.
  const stores = [ofIoredis(t, ports.slice(0, 1)), await ofNodeRedis(t, ports.slice(0, 1))];
  for (const [at, store] of stores.entries()) t.equal(await store.set(`k${at}`, 'before'), 'OK');
  const pids = await Promise.all(
    stores.map(async (it) => /process_id:(\d+)/.exec(await it.info())),
  );
  t.same(
    pids.map((it) => Number(it?.[1])),
    stores.map(() => processes[0]?.child.pid),
  );
  // Jedis asks each server once, and from then on moves only on this event.
  const subscribers = ports.slice(1).map((port) => new WireClient(port));
  for (const subscriber of subscribers) {
    t.teardown(() => subscriber.close());
    await subscriber.ask('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'orders');
    await subscriber.ask('SUBSCRIBE', '+switch-master');
  }
  await processes[0]?.end('SIGKILL');
  for (const [at, subscriber] of subscribers.entries()) {
    const event = `orders ${host} ${ports[0]} ${host} ${ports[at + 1]}`;
    while (((await subscriber.reply()) as readonly string[])[2] !== event);
  }
  await t.test('redis-py', { skip: whyNoRedisPy() }, async (t) => {
    const addresses = ports.map((port) => `${host}:${port}`);
    for (const it of [name, 'mymaster']) {
      t.equal(await masterOfRedisPy(it, addresses), processes[1]?.child.pid, it);
    }
  });
  for (const [at, store] of stores.entries()) {
    t.equal(await store.get(`k${at}`), 'before');
    t.equal(await store.set(`k${at}`, 'after'), 'OK');
    t.equal(await store.get(`k${at}`), 'after');
  }
});
