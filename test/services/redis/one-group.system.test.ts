/** With one replica group, the default, the server behaves like a standalone Redis. */
import { t as file, test } from 'tap';
import { startServer } from '../../../src/services/redis/index.js';
import { asArray, type Shown, WireClient } from './wire-client.js';

file.setTimeout(0);

const server = await startServer({ replicas: 1, memory: true, port: 0 });
file.teardown(() => server.close());
const open = (): WireClient => new WireClient(server.port);

/** In shards 11 and 4 of 16. */
const [a, b] = ['foo', 'bar'] as const;

test('one group: commands across shards are atomic', async (t) => {
  const [client, other] = [open(), open()];
  t.equal(server.groups.length, 1);
  t.equal(await client.ask('MSETNX', a, '1', b, '2'), 1);
  t.equal(await client.ask('MSETNX', a, '3', 'none', '4'), 0);
  t.equal(await client.ask('RENAME', a, 'baz'), 'OK');
  t.equal(await client.ask('COPY', 'baz', a), 1);
  t.equal(await client.ask('WATCH', a, b), 'OK');
  client.send(Buffer.concat([['MULTI'], ['INCR', a], ['INCR', b], ['DBSIZE']].map(asArray)));
  t.same(await client.ask('EXEC'), 'OK');
  for (const reply of ['QUEUED', 'QUEUED', 'QUEUED', [2, 3, 3]])
    t.same(await client.reply(), reply);
  t.equal(await client.ask('WATCH', a, b), 'OK');
  t.equal(await other.ask('INCR', b), 4);
  t.equal(await client.ask('MULTI'), 'OK');
  t.equal(await client.ask('SET', a, 'x'), 'QUEUED');
  t.equal(await client.ask('EXEC'), null, 'a key of another shard has changed');
  const script = "return {redis.call('DBSIZE'), redis.call('GET', ARGV[1])}";
  t.same(await client.ask('EVAL', script, '1', a, b), [3, '4'], 'also keys that it did not name');
  const once = ['CONCLAVE.SESSION', 'me', '1', 'DEL', a, b, 'baz'];
  t.equal(await client.ask(...once), 3);
  t.equal(await client.ask(...once), 3);
  for (const it of [client, other]) it.close();
});

test('one group: no client sees a partial write', async (t) => {
  const [writer, reader] = [open(), open()];
  const keys = Array.from({ length: 8 }, (_, at) => `half${at}`);
  let isOver = false;
  const write = async (): Promise<void> => {
    for (let value = 0; value < 200; value++) {
      t.equal(await writer.ask('MSET', ...keys.flatMap((key) => [key, `${value}`])), 'OK');
    }
    isOver = true;
  };
  const read = async (): Promise<void> => {
    while (!isOver) t.equal(new Set((await reader.ask('MGET', ...keys)) as string[]).size, 1);
  };
  await Promise.all([write(), read()]);
  for (const it of [writer, reader]) it.close();
});

test('one group: databases have keys of their own', async (t) => {
  const [client, other] = [open(), open()];
  t.equal(await client.ask('FLUSHALL'), 'OK');
  t.equal(await client.ask('SET', a, 'first'), 'OK');
  t.equal(await client.ask('SELECT', '15'), 'OK');
  t.equal(await client.ask('GET', a), null);
  t.equal(await client.ask('MSET', a, 'last', b, 'last'), 'OK');
  t.match(await client.ask('CLIENT', 'INFO'), / db=15 /);
  t.match(await client.ask('INFO', 'keyspace'), /\r\ndb0:keys=1,.*\r\ndb15:keys=2,/);
  t.same(await client.ask('SCAN', '0', 'MATCH', 'f*'), ['0', [a]]);
  t.equal(await client.ask('MOVE', b, '0'), 1);
  t.equal(await other.ask('GET', b), 'last');
  t.equal(await client.ask('WATCH', a), 'OK');
  t.equal(await client.ask('MULTI'), 'OK');
  t.equal(await client.ask('SELECT', '3'), 'QUEUED');
  t.equal(await client.ask('SET', a, 'third'), 'QUEUED');
  t.equal(await other.ask('SWAPDB', '0', '15'), 'OK');
  t.equal(await client.ask('EXEC'), null);
  t.equal(await client.ask('GET', a), 'first', 'it has not selected another');
  t.same(await other.ask('GET', a), 'last');
  t.equal(await other.ask('FLUSHDB'), 'OK');
  t.equal(await other.ask('DBSIZE'), 0);
  t.equal(await client.ask('DBSIZE'), 2);
  t.equal(await client.ask('RESET'), 'RESET');
  t.equal(await client.ask('DBSIZE'), 0);
  for (const it of [client, other]) it.close();
});

test('one group: the memory limit can be lowered at runtime, and errors are counted', async (t) => {
  const client = open();
  t.equal(await client.ask('CONFIG', 'RESETSTAT'), 'OK');
  t.equal(await client.ask('CONFIG', 'SET', 'maxmemory', '1'), 'OK');
  t.match(await client.ask('SET', a, '1'), { message: /^OOM / });
  t.equal(await client.ask('EXISTS', a), 0);
  t.match(await client.ask('CONFIG', 'SET', 'maxmemory', 'much'), { message: /memory value/ });
  t.equal(await client.ask('CONFIG', 'SET', 'maxmemory', '0'), 'OK');
  t.equal(await client.ask('SET', a, '1'), 'OK');
  t.match(await client.ask('INFO', 'errorstats'), /^errorstat_OOM:count=1\r$/m);
  t.equal(await client.ask('FUNCTION', 'FLUSH'), 'OK');
  t.same(await client.ask('FUNCTION', 'LIST'), []);
  client.close();
});

test('one group: single-group behavior ends when a second group joins, and returns when it leaves', async (t) => {
  const client = open();
  const both = async (): Promise<Shown> => {
    client.send(Buffer.concat([['MULTI'], ['INCR', a], ['INCR', b]].map(asArray)));
    for (let left = 3; left > 0; left--) await client.reply();
    return client.ask('EXEC');
  };
  t.equal(await client.ask('MSET', a, '0', b, '0'), 'OK');
  t.same(await both(), [1, 1]);
  t.equal(await client.ask('CONCLAVE.ADMIN', 'join', '2'), 'OK');
  t.match(await both(), { message: /^CROSSSLOT .*'conclave admin leave'/ });
  t.same(await client.ask('MGET', a, b), ['1', '1'], 'nothing of it was executed');
  t.equal(await client.ask('CONCLAVE.ADMIN', 'leave', '1'), 'OK');
  t.same(await both(), [2, 2]);
  client.close();
});
