/** Function libraries, and scripts on a full store, through the Redis server. */
import { t as file, test } from 'tap';
import { startServer } from '../../../src/services/redis/index.js';
import { startServed } from './differential/served.js';
import { type Connection, startRedis, whyNoRedis } from './differential/servers.js';
import { WireClient } from './wire-client.js';

file.setTimeout(0);

const skip = whyNoRedis() ?? false;

const library = (name: string, body: string): string => `#!lua name=${name}\n${body}`;
const counter = (name: string): string => {
  const body = "function(keys, args) return redis.call('INCRBY', keys[1], args[1]) end";
  return library(name, `redis.register_function('add', ${body})`);
};
const load = (body: string): string[] => ['FUNCTION', 'LOAD', 'REPLACE', library('other', body)];
const flagged = (flag: string, body: string): string[] => {
  const fields = `function_name='f', description='d', flags={'${flag}'}`;
  return load(`redis.register_function{${fields}, callback=function() ${body} end}`);
};
const script = (body: string): string[] => ['EVAL', body, '0'];
const lines = (text: string): string[][] => text.split('/').map((it) => it.split(' '));

const SET = "return redis.call('SET', 'k', '1')";

const TALK: readonly (readonly string[])[] = [
  ...['a', 'a', 'b', 'b-c', 'b x=1'].map((name) => ['FUNCTION', 'LOAD', counter(name)]),
  ...lines('FCALL ADD 1 k 2/FCALL add 1 k x/FCALL add x/FCALL add 2 k/FCALL_RO add 0/FCALL no 0'),
  ...lines('FLUSHALL/FUNCTION LIST WITHCODE/FUNCTION STATS/FUNCTION KILL/DBSIZE/FUNCTION LOAD x'),
  ...['return 1', 'a b', 'x = 1', "redis.call('PING')", 'math.random()'].map(load),
  ...['', "'f'", "'f', 1", '{}', '{x=1}'].map((it) => load(`redis.register_function(${it})`)),
  flagged('nothing', ''),
  flagged('no-writes', SET),
  ...lines('FCALL f 0/FCALL_RO f 0/FUNCTION LIST LIBRARYNAME O*/FUNCTION RESTORE x'),
  flagged('allow-oom', SET),
  ...lines('CONFIG SET maxmemory 1/FCALL f 0/FCALL add 1 k 1'),
  load('return 1'),
  ...[SET, "return redis.call('GET', 'k')", `redis.call('DEL', 'k') ${SET}`].map(script),
  ...['', 'no-writes', 'allow-oom'].map((flag) => script(`#!lua flags=${flag}\nreturn 1`)),
  ...lines('CONFIG SET maxmemory 0/MULTI/FCALL f 0/FUNCTION DELETE other/FCALL f 0/EXEC'),
  ...lines('FUNCTION DELETE other/MULTI/SAVE/EXEC/CLUSTER NODES/CLUSTER INFO/READONLY/ASKING'),
];

function send(connection: Connection, words: readonly (string | Buffer)[]) {
  return connection.send(words.map((word) => Buffer.from(word)));
}

test("functions: replies are Redis's, and each restores the other's dump", { skip }, async (t) => {
  const servers = [await startServed(), await startRedis()] as const;
  t.teardown(() => Promise.all(servers.map((it) => it.stop())));
  const [ours, theirs] = [await servers[0].connect(), await servers[1].connect()];
  for (const words of TALK) {
    const [found, wanted] = [await send(ours, words), await send(theirs, words)];
    t.equal(String(found.raw), String(wanted.raw), JSON.stringify(words));
  }
  for (const [from, to] of [
    [ours, theirs],
    [theirs, ours],
  ] as const) {
    const { value } = await send(from, ['FUNCTION', 'DUMP']);
    await send(to, ['FUNCTION', 'FLUSH']);
    t.equal((await send(to, ['FUNCTION', 'RESTORE', value as Buffer])).value, 'OK');
    t.equal((await send(to, ['FCALL', 'add', '1', 'new', '7'])).value, 7);
  }
});

test('functions: they move with shards, and outlive the server', async (t) => {
  const dataDir = t.testdir();
  let server = await startServer({ dataDir, replicas: 1, port: 0 });
  let client = new WireClient(server.port);
  const close = (): Promise<void> => {
    client.close();
    return server.close();
  };
  t.teardown(close);
  // In shards 11 and 4 of 16.
  const add = async () => [
    await client.ask('FCALL', 'add', '1', 'foo', '1'),
    await client.ask('FCALL', 'add', '1', 'bar', '1'),
  ];
  t.equal(await client.ask('FUNCTION', 'LOAD', counter('a')), 'a');
  t.equal(await client.ask('CONCLAVE.ADMIN', 'join', '2'), 'OK');
  t.same(await add(), [1, 1]);
  t.equal(await client.ask('FUNCTION', 'DELETE', 'a'), 'OK');
  t.match(await add(), [{ message: /not found/ }, { message: /not found/ }]);
  t.equal(await client.ask('FUNCTION', 'LOAD', counter('b')), 'b');
  t.equal(await client.ask('SAVE'), 'OK');
  await close();
  server = await startServer({ dataDir, port: 0 });
  client = new WireClient(server.port);
  t.same(await add(), [2, 2]);
});
