import { t as file, test } from 'tap';
import { packageVersion } from '../../../src/runtime/platform/package-version.js';
import { startServer } from '../../../src/services/redis/index.js';
import { until } from '../../until.js';
import { asArray, type Shown, WireClient } from './wire-client.js';

file.setTimeout(0);

const server = await startServer({ groups: 2, replicas: 3, memory: true, port: 0 });
file.teardown(() => server.close());
const open = (): WireClient => new WireClient(server.port);

const messageOf = (shown: Shown): string => (shown instanceof Error ? shown.message : '');

test('Redis server: commands are executed in the order of their client, pipelined or not', async (t) => {
  const client = open();
  const commands = [
    ['SET', 'order', '1'],
    ['GET', 'order'],
    ['PING'],
    ['INCR', 'order'],
    ['GET', 'order'],
    ['APPEND', 'order', '!'],
    ['nope', 'x'],
    ['GET', 'order', 'more'],
    ['MGET', 'order', 'none'],
    ['DEL', 'order'],
    ['GET', 'order'],
  ];
  const expected = [
    'OK',
    '1',
    'PONG',
    2,
    '2',
    2,
    new Error("ERR unknown command 'nope', with args beginning with: 'x' "),
    new Error("ERR wrong number of arguments for 'get' command"),
    ['2!', null],
    1,
    null,
  ];
  client.send(Buffer.concat(commands.map(asArray)));
  for (const reply of expected) t.same(await client.reply(), reply);
  for (const [at, words] of commands.entries()) t.same(await client.ask(...words), expected[at]);
  const whole = Buffer.concat(
    Array.from({ length: 700 }, (_, at) => asArray(['SET', 'n', `${at}`])),
  );
  client.send(Buffer.concat([whole, asArray(['GET', 'n'])]));
  for (let at = 0; at < 700; at++) t.equal(await client.reply(), 'OK');
  t.equal(await client.reply(), '699', 'a read sees the writes that its client sent before');
  client.close();
});

test('Redis server: a client that half-closes its connection still gets its replies', async (t) => {
  const client = open();
  client.socket.end(Buffer.concat([asArray(['SET', 'half', 'x']), asArray(['GET', 'half'])]));
  t.equal(await client.closed(), '+OK\r\n$1\r\nx\r\n');
});

test('Redis server: transactions take effect together, or not at all', async (t) => {
  const [client, other] = [open(), open()];
  t.same(await client.ask('EXEC'), new Error('ERR EXEC without MULTI'));
  t.same(await client.ask('DISCARD'), new Error('ERR DISCARD without MULTI'));
  client.send('MULTI\r\nSET t 1\r\nPING\r\nINCR t\r\nGET t\r\nTIME\r\nEXEC\r\n');
  for (const expected of ['OK', ...Array<string>(5).fill('QUEUED')]) {
    t.equal(await client.reply(), expected);
  }
  const replies = (await client.reply()) as readonly Shown[];
  t.same(replies.slice(0, 4), ['OK', 'PONG', 2, '2']);
  t.equal(
    (replies[4] as readonly Shown[]).length,
    2,
    'locally answered commands keep their position',
  );

  t.equal(await client.ask('WATCH', 't'), 'OK');
  t.equal(await other.ask('SET', 't', '7'), 'OK');
  t.equal(await client.ask('MULTI'), 'OK');
  t.same(await client.ask('WATCH', 't'), new Error('ERR WATCH inside MULTI is not allowed'));
  t.same(await client.ask('MULTI'), new Error('ERR MULTI calls can not be nested'));
  t.equal(await client.ask('SET', 't', '8'), 'QUEUED');
  t.equal(await client.ask('EXEC'), null, 'a key that was watched has changed');
  t.equal(await client.ask('GET', 't'), '7');

  t.equal(await client.ask('WATCH', 't'), 'OK');
  t.equal(await client.ask('MULTI'), 'OK');
  t.equal(await client.ask('INCR', 't'), 'QUEUED');
  t.same(await client.ask('EXEC'), [8]);
  t.equal(await client.ask('MULTI'), 'OK');
  t.match(messageOf(await client.ask('nope')), /^ERR unknown command/);
  t.equal(await client.ask('SET', 't', '9'), 'QUEUED');
  const aborted = 'EXECABORT Transaction discarded because of previous errors.';
  t.same(await client.ask('EXEC'), new Error(aborted));
  t.equal(await client.ask('GET', 't'), '8');
  t.equal(await client.ask('MULTI'), 'OK');
  t.same(await client.ask('EXEC'), []);
  client.close();
  other.close();
});

test('Redis server: the commands of a connection', async (t) => {
  const client = open();
  t.equal(await client.ask('ECHO', 'a\0\xff'), 'a\0\xff');
  t.equal(await client.ask('PING', 'hello'), 'hello');
  t.equal(await client.ask('SELECT', '0'), 'OK');
  t.same(await client.ask('SELECT', '16'), new Error('ERR DB index is out of range'));
  t.equal(await client.ask('CLIENT', 'SETNAME', 'me'), 'OK');
  t.equal(await client.ask('CLIENT', 'GETNAME'), 'me');
  t.equal(await client.ask('CLIENT', 'SETINFO', 'lib-name', 'test'), 'OK');
  t.match(await client.ask('CLIENT', 'INFO'), / name=me .* lib-name=test /);
  const unknown = "ERR unknown subcommand 'nope'. Try CLIENT HELP.";
  t.same(await client.ask('CLIENT', 'nope'), new Error(unknown));
  t.match(messageOf(await client.ask('HELLO', '4')), /^NOPROTO/);
  t.same((await client.ask('HELLO', '3')) as readonly Shown[], [
    ...['server', 'redis', 'version', '7.0.15', 'proto', 3, 'id'],
    await client.ask('CLIENT', 'ID'),
    ...['mode', 'standalone', 'role', 'master', 'modules', [], 'conclave', packageVersion()],
  ]);
  t.same(await client.ask('CONFIG', 'GET', 'append*'), [
    ...['appendfsync', 'always', 'appendonly', 'no'],
  ]);
  client.send('GET none\r\n');
  t.equal(await client.reply(), null);
  t.equal(await client.ask('RESET'), 'RESET');
  t.equal(await client.ask('CLIENT', 'GETNAME'), null);
  t.equal(await client.ask('SET', 'short', 'x', 'EX', '1000'), 'OK');
  const keyspace = /role:master\r\n(.*\r\n)*db0:keys=\d+,expires=1,/;
  t.match(await client.ask('INFO'), keyspace);
  t.same(await client.ask('COMMAND', 'INFO', 'get'), [
    ['get', 2, ['readonly', 'fast'], 1, 1, 1, ['@read', '@string', '@fast'], [], [], []],
  ]);
  t.same(await client.ask('COMMAND', 'GETKEYS', 'MSET', 'a', '1', 'b', '2'), ['a', 'b']);
  t.equal(await client.ask('CLUSTER', 'KEYSLOT', 'foo{bar}'), 5061);
  t.match(await client.ask('CLUSTER', 'SLOTS'), [
    [0, 16_383, ['127.0.0.1', server.port, String, []]],
  ]);
  t.match(await client.ask('CLUSTER', 'INFO'), /^cluster_enabled:0\r\ncluster_state:ok\r\n/);
  t.equal(await client.ask('READONLY'), 'OK');
  t.equal(await client.ask('WAIT', '2', '0'), 2);
  const status = JSON.parse(String(await client.ask('CONCLAVE.STATUS')));
  t.match(status, {
    groups: [{ group: 1, replicas: [{ node: 'g1n1' }, Object, Object] }, { group: 2 }],
  });
  const other = open();
  t.equal(await other.ask('PING'), 'PONG');
  const id = String(await other.ask('CLIENT', 'ID'));
  t.equal(await client.ask('CLIENT', 'KILL', 'ID', id), 1);
  await other.closed();
  client.send('QUIT\r\nPING\r\n');
  t.equal(await client.closed(), '+OK\r\n');
});

test('Redis server: commands across shards are answered as by a single server', async (t) => {
  const client = open();
  t.equal(await client.ask('FLUSHALL'), 'OK');
  const names = Array.from({ length: 40 }, (_, at) => `many:${at}`);
  t.equal(await client.ask('MSET', ...names.flatMap((name, at) => [name, `${at}`])), 'OK');
  t.same(await client.ask('MGET', 'many:7', 'none', 'many:31', 'many:7'), ['7', null, '31', '7']);
  t.equal(await client.ask('EXISTS', 'many:1', 'many:2', 'many:1', 'none'), 3);
  t.equal(await client.ask('TOUCH', 'many:1', 'many:2', 'none'), 2);
  t.equal(await client.ask('DBSIZE'), 40);
  t.same([...((await client.ask('KEYS', 'many:*')) as string[])].sort(), [...names].sort());
  t.ok(names.includes(String(await client.ask('RANDOMKEY'))));
  const scanned: Shown[] = [];
  let cursor: Shown = '0';
  do {
    const [next, found] = (await client.ask('SCAN', String(cursor), 'COUNT', '7')) as Shown[];
    cursor = next as Shown;
    scanned.push(...(found as readonly Shown[]));
  } while (cursor !== '0');
  t.same([...(scanned as string[])].sort(), [...names].sort(), 'each key once');
  t.equal(await client.ask('DEL', 'many:3', 'many:4', 'many:5', 'none'), 3);
  t.equal(await client.ask('UNLINK', 'many:5', 'many:6'), 1);
  // In one packet: each shard sees the commands in their order.
  const mixed = [['SET', 'many:7', 'x'], ['MGET', 'many:7', 'many:8'], ['DBSIZE'], ['FLUSHALL']];
  client.send(Buffer.concat([...mixed, ['DBSIZE'], ['GET', 'many:8']].map(asArray)));
  for (const reply of ['OK', ['x', '8'], 36, 'OK', 0, null]) t.same(await client.reply(), reply);
  t.equal(await client.ask('RANDOMKEY'), null);
  client.close();
});

test('Redis server: atomic commands across shards are refused', async (t) => {
  const client = open();
  const refused = { message: /^CROSSSLOT .* not executed.* \{tag\}.* 'conclave admin leave'/ };
  const refusedAll = { message: /^CROSSSLOT .* all keys.* not executed.* 'conclave admin leave'/ };
  // In shards 11 and 4 of 16.
  const [a, b] = ['foo', 'bar'];
  t.match(await client.ask('RENAME', a, b), refused);
  t.match(await client.ask('RENAMENX', a, b), refused);
  t.match(await client.ask('COPY', a, b), refused);
  t.match(await client.ask('MSETNX', a, '1', b, '2'), refused);
  t.match(await client.ask('WATCH', a, b), refused);
  t.match(await client.ask('SWAPDB', '0', '1'), refusedAll);
  for (const [words, why] of [
    [['SET', b, '1'], refused],
    [['DBSIZE'], refusedAll],
  ] as const) {
    t.equal(await client.ask('MULTI'), 'OK');
    t.equal(await client.ask('SET', a, '1'), 'QUEUED');
    t.equal(await client.ask(...words), 'QUEUED');
    t.match(await client.ask('EXEC'), why);
  }
  t.equal(await client.ask('EXISTS', a, b), 0, 'nothing of it was executed');
  t.same(await client.ask('MSET', a, '1', b), new Error(ARITY));
  t.match(messageOf(await client.ask('MSET', a, '1', 'k'.repeat(65_537), '2')), /too long/);
  t.equal(await client.ask('EXISTS', a), 0, 'nor of what is wrong in one shard only');
  t.equal(await client.ask('MSET', '{x}1', '1', '{x}2', '2'), 'OK');
  t.equal(await client.ask('RENAME', '{x}1', '{x}3'), 'OK');
  const once = ['CONCLAVE.SESSION', 'me', '1', 'DEL', '{x}3', '{x}2', a];
  t.equal(await client.ask(...once), 2);
  t.equal(await client.ask(...once), 2, 'once in every shard');
  t.match(messageOf(await client.ask(...once.slice(0, 3), 'SET', a, 'v')), /^REUSED /);
  client.close();
});

const ARITY = "ERR wrong number of arguments for 'mset' command";

test('Redis server: an error stays one frame, and invalid RESP closes the connection', async (t) => {
  const client = open();
  t.match(messageOf(await client.ask('a\r\nb')), /^ERR unknown command 'a {2}b'/);
  t.match(messageOf(await client.ask('__proto__')), /^ERR unknown command '__proto__'/);
  t.same(
    await client.ask('CLIENT', 'constructor'),
    new Error("ERR unknown subcommand 'constructor'. Try CLIENT HELP."),
  );
  t.equal(await client.ask('SET', '__proto__', 'constructor'), 'OK');
  t.equal(await client.ask('GET', '__proto__'), 'constructor');
  const large = 'x'.repeat(32 * 1024 * 1024 + 1);
  t.match(messageOf(await client.ask('SET', 'k', large)), /value is too long.*33554432/);
  t.match(messageOf(await client.ask('SET', 'k'.repeat(65_537), 'v')), /key is too long.*65536/);
  client.send('PING\r\n*1\r\n:3\r\nPING\r\n');
  const error = "-ERR Protocol error: expected '$', got ':'\r\n";
  t.equal(await client.closed(), `+PONG\r\n${error}`);
  const browser = open();
  browser.send('POST / HTTP/1.1\r\nHost: x\r\n\r\nSET a b\r\n');
  t.equal(await browser.closed(), '', 'a page in a browser cannot send commands');
  t.equal(await open().ask('GET', 'a'), null);
});

test('Redis server: a client that disconnects leaks no connection or request', async (t) => {
  for (let at = 0; at < 40; at++) {
    const client = open();
    await client.ask('PING');
    client.send(asArray(['SET', `left${at}`, 'x'.repeat(at * 100)]).subarray(0, 20 + at * 40));
    client.send(asArray(['INCR', 'left']));
    if (at % 2 === 0) client.close();
    else setImmediate(() => client.close());
  }
  const watcher = open();
  const clients = async (): Promise<number> => {
    const info = String(await watcher.ask('INFO', 'clients'));
    const [, connected, inFlight] =
      /connected_clients:(\d+)[\s\S]*requests_under_way:(\d+)/.exec(info) ?? [];
    return Number(connected) + Number(inFlight);
  };
  // This client and its question, which has no request to the store.
  await until(async () => (await clients()) <= 1 + 1);
  t.pass('nothing is left of them');
  watcher.close();
});
