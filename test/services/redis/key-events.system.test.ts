/** Keyspace notifications match those of Redis. */
import { t as file, test } from 'tap';
import { stream } from '../../../src/runtime/random/prng.js';
import { type RedisServer, startServer } from '../../../src/services/redis/index.js';
import { compareKeyEvents } from './differential/key-events.js';
import { startServed } from './differential/served.js';
import { startRedis, whyNoRedis } from './differential/servers.js';
import { type Shown, WireClient } from './wire-client.js';

file.setTimeout(0);

const seed = Number(process.env['SEED'] ?? 1);
const commands = Number(process.env['COMMANDS'] ?? 500);

test('key events: they match those of Redis', { skip: whyNoRedis() ?? false }, async (t) => {
  const redis = await startRedis();
  // With more replicas, a busy machine can cause an election, which may lose events.
  const ours = await startServed({ groups: 1, shards: 1, replicas: 1 });
  t.teardown(() => Promise.all([redis.stop(), ours.stop()]));
  const random = stream(seed, 'key events');
  t.equal(await compareKeyEvents([ours, redis], commands, random), undefined, `SEED=${seed}`);
});

/** Subscribes a client to all events. `ask` uses a second client. */
async function listen(server: RedisServer, events: string) {
  const [listener, client] = [new WireClient(server.port), new WireClient(server.port)];
  await listener.ask('PSUBSCRIBE', '*');
  const ask = (...words: string[]): Promise<Shown> => client.ask(...words);
  await ask('CONFIG', 'SET', 'notify-keyspace-events', events);
  const next = async (): Promise<string> => {
    const [, , channel, message] = (await listener.reply()) as string[];
    return `${channel} ${message}`;
  };
  const close = (): void => {
    for (const it of [listener, client]) it.close();
  };
  return { ask, next, close };
}

test('key events: expiry is published even for a key that is never accessed', async (t) => {
  const server = await startServer({ replicas: 1, memory: true, port: 0 });
  t.teardown(() => server.close());
  const { ask, next, close } = await listen(server, 'Ex');
  t.teardown(close);
  await ask('PSETEX', 'k', '20', 'v');
  t.equal(await next(), '__keyevent@0__:expired k');
});

test('key events: they continue across a failover and replica restarts', async (t) => {
  const server = await startServer({ groups: 2, dataDir: t.testdir(), port: 0 });
  t.teardown(() => server.close());
  const { ask, next, close } = await listen(server, 'K$');
  t.teardown(close);
  for (const { gid } of [...server.groups, ...server.groups]) {
    const dead = await server.leader(gid);
    await server.kill(dead);
    for (const key of ['a', 'b', 'c', 'd']) {
      t.equal(await ask('SET', key, 'v'), 'OK');
      t.equal(await next(), `__keyspace@0__:${key} set`);
    }
    await server.restart(dead);
  }
});

test('key events: the setting is written as Redis writes it', async (t) => {
  const server = await startServer({ replicas: 1, memory: true, port: 0 });
  t.teardown(() => server.close());
  const client = new WireClient(server.port);
  t.teardown(() => client.close());
  const name = 'notify-keyspace-events';
  const written = [
    ...[
      ['gKE', 'gKE'],
      ['$lshzxeKE', '$lshzxeKE'],
      ['KA', 'AK'],
      ['EA', 'AE'],
      ['KEAn', 'AKE'],
    ],
    ...[['', '']],
  ] as const;
  for (const [given, shown] of written) {
    t.equal(await client.ask('CONFIG', 'SET', name, given), 'OK');
    t.same(await client.ask('CONFIG', 'GET', name), [name, shown]);
  }
  t.match(await client.ask('CONFIG', 'SET', name, 'K!'), /Invalid event class character/);
  t.same(await client.ask('CONFIG', 'GET', name), [name, '']);
});
