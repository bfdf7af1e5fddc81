/** Values that exceed the maximum size of a log entry. */
import { Redis } from 'ioredis';
import { t as file, test } from 'tap';
import { startServer } from '../../../src/services/redis/index.js';
import { asArray, type Shown, WireClient } from './wire-client.js';

file.setTimeout(0);

const MIB = 1024 * 1024;

/** No part of it is like another. */
function textOf(sizeBytes: number, seed: number): string {
  const words = new Uint32Array(sizeBytes / 4);
  for (const at of words.keys()) words[at] = Math.imul(at + seed, 0x9e3779b1);
  return Buffer.from(words.buffer).toString('latin1');
}

test('long values: they are written and read whole, also while the leader dies', async (t) => {
  const server = await startServer({ dataDir: t.testdir(), groups: 2, port: 0 });
  t.teardown(() => server.close());
  const [client, other] = [new WireClient(server.port), new WireClient(server.port)];
  t.teardown(() => {
    for (const it of [client, other]) it.close();
  });
  const value = textOf(5 * MIB, 1);
  const dying = await server.leader();
  const [written] = await Promise.all([client.ask('SET', 'k', value), server.kill(dying)]);
  t.equal(written, 'OK');
  await server.restart(dying);
  t.ok((await other.ask('GET', 'k')) === value);
  t.equal(await client.ask('APPEND', 'k', 'end'), 5 * MIB + 3);
  t.equal(await other.ask('GETRANGE', 'k', '-4', '-1'), `${value.slice(-1)}end`);
  const next = textOf(2 * MIB, 2);
  t.ok((await client.ask('GETSET', 'k', next)) === `${value}end`);
  const script = "redis.call('SET', KEYS[1], ARGV[1]) return redis.call('STRLEN', KEYS[1])";
  t.equal(await client.ask('EVAL', script, '1', 'other', value), 5 * MIB);
  t.same(await client.ask('KEYS', '*'), ['k', 'other'], 'parts are no keys');
  t.equal(await client.ask('DBSIZE'), 2);
});

test('long values: the limit is exactly 32 MiB', async (t) => {
  const server = await startServer({ replicas: 1, memory: true, port: 0 });
  t.teardown(() => server.close());
  const client = new Redis(server.port);
  t.teardown(() => client.quit());
  const value = Buffer.from(textOf(32 * MIB, 3), 'latin1');
  t.equal(await client.set('k', value), 'OK');
  t.ok((await client.getBuffer('k'))?.equals(value));
  await t.rejects(client.append('k', 'x'), /string exceeds maximum allowed size/);
  const longer = Buffer.concat([value, Buffer.from('x')]);
  await t.rejects(client.set('k', longer), /value is too long, at most 33554432 bytes/);
  t.equal(await client.strlen('k'), 32 * MIB);
  t.ok((await client.mgetBuffer('k', 'none'))[0]?.equals(value));
  await t.rejects(client.mget('k', 'k'), /reply is too long/);
  const replies = await client.multi().set('other', value).getBuffer('other').exec();
  t.ok(value.equals(replies?.[1]?.[1] as Buffer));
  await t.rejects(client.multi().del('k').set('a', value).set('b', value).exec(), /EXECABORT/);
  t.equal(await client.dbsize(), 2);
});

test('long values: they work in transactions, scripts and sessions, and survive a restart', async (t) => {
  const options = { dataDir: t.testdir(), replicas: 1, port: 0 };
  let server = await startServer(options);
  t.teardown(() => server.close());
  let client = new WireClient(server.port);
  const value = textOf(5 * MIB, 6);
  const copy = "return redis.call('SET', KEYS[2], redis.call('GET', KEYS[1]))";
  const transaction = [
    ['MULTI'],
    ['FLUSHALL'],
    ['SET', 'a', value],
    ['APPEND', 'a', '1'],
    ['EXEC'],
  ];
  const run = async (commands: readonly string[][]): Promise<Shown> => {
    client.send(Buffer.concat(commands.map(asArray)));
    for (const _ of commands.slice(1)) await client.reply();
    return client.reply();
  };
  t.same(await run([['SELECT', '2'], ...transaction]), ['OK', 'OK', 5 * MIB + 1]);
  t.equal(await client.ask('EVAL', copy, '2', 'a', 'b'), 'OK');
  t.equal(await client.ask('CONCLAVE.SESSION', 'me', '1', 'APPEND', 'b', '2'), 5 * MIB + 2);
  t.equal(await client.ask('EVAL_RO', 'return #ARGV[1]', '0', value), 5 * MIB);
  await run([['WATCH', 'c'], ['SET', 'c', '1'], ...transaction.slice(0, -1)]);
  client.send('EXEC\r\nQUIT\r\n');
  t.equal(await client.closed(), '*-1\r\n+OK\r\n', 'a watched key has changed');
  await server.close();
  server = await startServer(options);
  client = new WireClient(server.port);
  t.ok(
    (await run([
      ['SELECT', '2'],
      ['GET', 'b'],
    ])) === `${value}12`,
  );
  t.equal(await client.ask('DBSIZE'), 3);
  client.close();
});

test('long values: a read restarts if the value changes', async (t) => {
  const server = await startServer({ replicas: 1, memory: true, port: 0 });
  t.teardown(() => server.close());
  const [reader, writer] = [new WireClient(server.port), new WireClient(server.port)];
  t.teardown(() => {
    for (const it of [reader, writer]) it.close();
  });
  const values = [textOf(3 * MIB, 4), textOf(2 * MIB, 5)];
  await writer.ask('SET', 'k', values[0] ?? '');
  for (let round = 0; round < 6; round++) {
    const [read] = await Promise.all([
      reader.ask('GET', 'k'),
      writer.ask('SET', 'k', values[(round + 1) % 2] ?? ''),
    ]);
    t.ok(values.includes(read as string), 'it is one or the other, whole');
  }
});
