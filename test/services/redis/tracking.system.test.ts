/** `CLIENT TRACKING`: clients cache their reads and receive invalidations. */
import { BasicClientSideCache, createClient } from 'redis';
import { t as file, test } from 'tap';
import { startServer } from '../../../src/services/redis/index.js';
import { WireClient } from './wire-client.js';

file.setTimeout(0);

test('tracking: only clients that have read a key are notified when it changes', async (t) => {
  const server = await startServer({ replicas: 1, memory: true, port: 0 });
  t.teardown(() => server.close());
  const [reader, writer] = [new WireClient(server.port), new WireClient(server.port)];
  t.teardown(() => {
    for (const client of [reader, writer]) client.close();
  });
  await reader.ask('HELLO', '3');
  t.equal(await reader.ask('CLIENT', 'TRACKING', 'ON'), 'OK');
  const changes = [
    ['SET', 'k', 'v'],
    ['APPEND', 'k', 'w'],
    ['EXPIRE', 'k', '100'],
    ['PSETEX', 'k', '20', 'brief'],
    ['MSET', 'a', '1', 'k', '2'],
    ['EVAL', "return redis.call('DEL', KEYS[1])", '1', 'k'],
  ];
  for (const change of changes) {
    await reader.ask('GET', 'k');
    await writer.ask('SET', 'other', 'v');
    await writer.ask(...change);
    t.same(await reader.reply(), ['invalidate', ['k']], change.join(' '));
  }
  await writer.ask('PSETEX', 'k', '20', 'brief');
  await reader.ask('GET', 'k');
  t.same(await reader.reply(), ['invalidate', ['k']], 'it expires');
  await reader.ask('MGET', 'a', 'b');
  await writer.ask('FLUSHALL');
  t.same(await reader.reply(), ['invalidate', null]);
  await writer.ask('SET', 'a', '2');
  t.equal(await reader.ask('PING'), 'PONG', 'it has forgotten that');
});

test('tracking: in RESP2, invalidations go to another connection', async (t) => {
  const server = await startServer({ replicas: 1, memory: true, port: 0 });
  t.teardown(() => server.close());
  const [reader, listener] = [new WireClient(server.port), new WireClient(server.port)];
  t.teardown(() => {
    for (const client of [reader, listener]) client.close();
  });
  const id = String(await listener.ask('CLIENT', 'ID'));
  await listener.ask('SUBSCRIBE', '__redis__:invalidate');
  await reader.ask('CLIENT', 'TRACKING', 'ON', 'BCAST', 'PREFIX', 'a', 'REDIRECT', id);
  await reader.ask('SET', 'b', 'v');
  await reader.ask('SET', 'abc', 'v');
  t.same(await listener.reply(), ['message', '__redis__:invalidate', ['abc']]);
});

test('tracking: node-redis keeps no value that has changed, while leaders die', async (t) => {
  const server = await startServer({ dataDir: t.testdir(), port: 0 });
  t.teardown(() => server.close());
  const url = `redis://127.0.0.1:${server.port}`;
  const cache = new BasicClientSideCache();
  const reader = await createClient({ url, RESP: 3, clientSideCache: cache }).connect();
  t.teardown(() => reader.close());
  const writer = await createClient({ url }).connect();
  t.teardown(() => writer.close());
  for (let round = 0; round < 9; round++) {
    const dead = round % 4 === 2 ? await server.leader() : undefined;
    if (dead !== undefined) await server.kill(dead);
    await writer.set('k', `${round}`);
    // The invalidation may be slightly late, but it must arrive.
    while ((await reader.get('k')) !== `${round}`) await reader.ping();
    if (dead !== undefined) await server.restart(dead);
  }
  const { hitCount } = cache.stats();
  for (let count = 0; count < 5; count++) await reader.get('k');
  t.ok(cache.stats().hitCount >= hitCount + 4, 'an unchanged key is not fetched again');
});
