/** Pub/sub matches Redis and works with real clients. */
import { once } from 'node:events';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { t as file, test } from 'tap';
import { stream } from '../../../src/runtime/random/prng.js';
import { startServer } from '../../../src/services/redis/index.js';
import { startServed } from './differential/served.js';
import { startRedis, whyNoRedis } from './differential/servers.js';
import { compareSubscribers } from './differential/subscribers.js';
import { asArray, WireClient } from './wire-client.js';

file.setTimeout(0);

const seed = Number(process.env['SEED'] ?? 1);
const steps = Number(process.env['COMMANDS'] ?? 500);

test('publishing: subscribers receive the same bytes as from Redis', {
  skip: whyNoRedis() ?? false,
}, async (t) => {
  const [redis, ours] = [await startRedis(), await startServed()];
  t.teardown(() => Promise.all([redis.stop(), ours.stop()]));
  const random = stream(seed, 'subscribers');
  t.equal(await compareSubscribers([ours, redis], steps, random), undefined, `SEED=${seed}`);
});

test('publishing: a client receives its own message after the reply', async (t) => {
  const server = await startServer({ replicas: 1, memory: true, port: 0 });
  t.teardown(() => server.close());
  const client = new WireClient(server.port);
  t.teardown(() => client.close());
  await client.ask('HELLO', '3');
  t.same(await client.ask('SUBSCRIBE', 'a'), ['subscribe', 'a', 1]);
  t.same(await client.ask('PUBLISH', 'a', 'alone'), 1);
  t.same(await client.reply(), ['message', 'a', 'alone']);
  const commands = [['MULTI'], ['SET', 'k', 'v'], ['PUBLISH', 'a', 'one'], ['EXEC']];
  client.send(Buffer.concat(commands.map(asArray)));
  for (const expected of ['OK', 'QUEUED', 'QUEUED', ['OK', 1]]) {
    t.same(await client.reply(), expected);
  }
  t.same(await client.reply(), ['message', 'a', 'one']);
  const script = "redis.call('SET', KEYS[1], 'w') return redis.call('PUBLISH', 'a', 'script')";
  t.same(await client.ask('EVAL', script, '1', 'k'), 0);
  t.same(await client.reply(), ['message', 'a', 'script']);
});

test('publishing: a subscriber can read the writes that preceded a message', async (t) => {
  const server = await startServer({ memory: true, port: 0 });
  t.teardown(() => server.close());
  const [writer, reader, listener] = [1, 2, 3].map(() => new WireClient(server.port)) as [
    WireClient,
    WireClient,
    WireClient,
  ];
  t.teardown(() => {
    for (const client of [writer, reader, listener]) client.close();
  });
  await listener.ask('SUBSCRIBE', 'written');
  for (let round = 0; round < 20; round++) {
    const commands = [
      ['SET', `k${round}`, 'v'],
      ['PUBLISH', 'written', `k${round}`],
    ];
    writer.send(Buffer.concat(commands.map(asArray)));
    const [, , key] = (await listener.reply()) as [string, string, string];
    t.equal(await reader.ask('GET', key), 'v');
  }
});

test('publishing: a client that does not read is disconnected without affecting others', async (t) => {
  const server = await startServer({ replicas: 1, memory: true, port: 0 });
  t.teardown(() => server.close());
  const [publisher, slow, quick] = [1, 2, 3].map(() => new WireClient(server.port)) as [
    WireClient,
    WireClient,
    WireClient,
  ];
  t.teardown(() => {
    for (const client of [publisher, slow, quick]) client.close();
  });
  await slow.ask('SUBSCRIBE', 'a');
  await quick.ask('SUBSCRIBE', 'a');
  const limit = ['CONFIG', 'SET', 'client-output-buffer-limit', 'pubsub 4mb 0 0'];
  t.equal(await publisher.ask(...limit), 'OK');
  slow.socket.pause();
  const message = 'x'.repeat(500_000);
  let told = 2;
  for (let count = 0; told === 2 && count < 200; count++) {
    told = Number(await publisher.ask('PUBLISH', 'a', message));
    t.same(await quick.reply(), ['message', 'a', message]);
  }
  t.equal(told, 1);
  slow.socket.resume();
  await slow.closed();
});

test('publishing: ioredis and node-redis, while a leader dies', async (t) => {
  const server = await startServer({ memory: true, port: 0 });
  t.teardown(() => server.close());
  const url = `redis://127.0.0.1:${server.port}`;
  const [publisher, subscriber] = [new Redis(url), new Redis(url)];
  t.teardown(() => Promise.all([publisher.quit(), subscriber.quit()]));
  const other = await createClient({ url, RESP: 3 }).connect();
  t.teardown(() => other.close());
  await subscriber.subscribe('a');
  const received: string[] = [];
  await other.pSubscribe('a*', (message) => received.push(message));
  await server.kill(server.leader());
  const messages = Array.from({ length: 50 }, (_, at) => `m${at}`);
  const came: string[] = [];
  subscriber.on('message', (_, message) => came.push(message));
  for (const message of messages) t.equal(await publisher.publish('a', message), 2);
  while (came.length < messages.length) await once(subscriber, 'message');
  t.same(came, messages);
  // Behind all that was published.
  await other.ping();
  t.same(received, messages);
});
