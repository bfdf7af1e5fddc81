/** With a short `busy-reply-threshold`, scripts can be killed and still give the same results. */
import { t as file, type Test, test } from 'tap';
import { startServer } from '../../../src/services/redis/index.js';
import { asArray, type Shown, WireClient } from './wire-client.js';

file.setTimeout(0);

const ENDLESS = 'while true do pcall(function() while true do end end) end';
const LIBRARY = `#!lua name=l\nredis.register_function('f', function() ${ENDLESS} end)`;
const COUNT = 'local n = 0 for i = 1, tonumber(ARGV[1]) do n = n + 1 end';

const said = (reply: Shown): Shown => (reply instanceof Error ? reply.message : reply);

async function clientsOf(t: Test, groups = 1): Promise<readonly [WireClient, WireClient]> {
  // A script takes seconds of CPU time, and its result must not depend on the machine's speed.
  const times = { requestMs: 600_000 };
  const server = await startServer({ memory: true, port: 0, groups, times });
  const clients = [new WireClient(server.port), new WireClient(server.port)] as const;
  t.teardown(() => {
    for (const client of clients) client.close();
    return server.close();
  });
  await clients[0].ask('CONFIG', 'SET', 'lua-time-limit', '1');
  return clients;
}

/** The replies to commands that are sent together, after the first `BUSY`. */
async function whenBusy(client: WireClient, lines: readonly string[]): Promise<Shown[]> {
  while ((await client.ask('PING')) === 'PONG');
  client.send(lines.map((line) => `${line}\r\n`).join(''));
  const replies: Shown[] = [];
  for (const _ of lines) replies.push(said(await client.reply()));
  return replies;
}

test('slow scripts: other clients get BUSY, and the matching KILL command stops the script', async (t) => {
  const [runner, other] = await clientsOf(t);
  await runner.ask('FUNCTION', 'LOAD', LIBRARY);
  for (const [call, own, wrong] of [
    [['EVAL', ENDLESS, '0'], 'SCRIPT', 'FUNCTION'],
    [['FCALL', 'f', '0'], 'FUNCTION', 'SCRIPT'],
  ] as const) {
    await other.ask('SET', 'n', '1');
    runner.send(Buffer.concat([asArray(call), asArray(['GET', 'n'])]));
    const busy = `BUSY Redis is busy running a script. You can only call ${own} KILL.`;
    const lines = ['MULTI', 'INCR n', 'EXEC', `${wrong} KILL`, `${own} KILL`, `${own} KILL`];
    t.same(await whenBusy(other, lines), [
      ...['OK', busy, `EXECABORT Transaction discarded because of: ${busy}`, busy, 'OK'],
      'NOTBUSY No scripts in execution right now.',
    ]);
    t.match(said(await runner.reply()), /^ERR Script killed by user/);
    t.equal(await runner.reply(), '1');
  }
});

test('slow scripts: FUNCTION STATS names the function', async (t) => {
  const [runner, other] = await clientsOf(t);
  await runner.ask('FUNCTION', 'LOAD', LIBRARY);
  runner.send('FCALL f 0 x\r\n');
  const [statistics, killed] = await whenBusy(other, ['FUNCTION STATS', 'FUNCTION KILL']);
  const running = ['name', 'f', 'command', ['FCALL', 'f', '0', 'x'], 'duration_ms', Number];
  t.match(statistics, ['running_script', running, 'engines', Array]);
  t.equal(killed, 'OK');
});

for (const groups of [1, 2]) {
  test(`slow scripts: a trial has no effect, with ${groups} groups`, async (t) => {
    const [client, listener] = await clientsOf(t, groups);
    await listener.ask('SUBSCRIBE', 'news');
    const run = async (body: string, turns = 0): Promise<Shown> => {
      return said(await client.ask('EVAL', `${COUNT} ${body}`, '1', 'k', `${turns}`));
    };
    await client.ask('SELECT', '3');
    t.equal(await run("return redis.call('INCR', KEYS[1])"), 1);
    t.equal(await run("return redis.call('INCR', KEYS[1])", 3e6), 2, 'late, and once');
    t.equal(await run("redis.pcall('INCR', KEYS[1]) return 0"), 0, 'whatever it answers');
    t.same(await run("return {n, redis.call('GET', KEYS[1])}", 3e6), [3e6, '3']);
    t.equal(await run('return nil'), null);
    t.equal(await run("redis.call('PUBLISH', 'news', 'one') return 1"), 1);
    await client.ask('PUBLISH', 'news', 'two');
    t.same(await listener.reply(), ['message', 'news', 'one']);
    t.same(await listener.reply(), ['message', 'news', 'two']);
    t.match(said(await client.ask('EVALSHA', 'f'.repeat(40), '0')), /^NOSCRIPT/);
    const apart = said(await client.ask('EVAL', 'return 1', '8', ...'abcdefgh'));
    t.match(`${apart}`, groups === 1 ? /^1$/ : /^CROSSSLOT/);
  });
}

test('slow scripts: the server charges commands for their work, also in MULTI', async (t) => {
  const [client] = await clientsOf(t);
  await client.ask('SETRANGE', 'large', '1000000', 'x');
  const loop = `local dump = redis.call('DUMP', 'large')
    for i = 1, 100 do redis.call('RESTORE', 'large', 0, dump, 'REPLACE') end`;
  t.match(said(await client.ask('EVAL', loop, '0')), /too many steps/);
  await client.ask('MULTI');
  await client.ask('EVAL', loop, '0');
  t.match(String(await client.ask('EXEC')), /too many steps/);
});
