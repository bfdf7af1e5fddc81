/** A long task, a stalled sync or an exception must not harm the rest of a shared thread. */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { t as file, test } from 'tap';
import { startServer } from '../../../src/services/redis/index.js';
import { holdBackgroundCalls } from '../../runtime/storage/background-calls.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { until } from '../../until.js';
import { ask, Fleet } from '../bootstrap/fleet.js';
import { KEY_OF_1, KEY_OF_2 } from './two-keys.js';

file.setTimeout(0);

const SCRIPTS = [
  'while true do end',
  "while true do redis.call('INCR', KEYS[1]) end",
  "return string.find(string.rep('a', 100000), '.-.-.-b')",
];
/** Twice the longest election timeout of a cluster. */
const BLOCKED_MS = 2_400;
const QUIET_MS = 1_000;

test('shared threads: a long script deposes no neighbour', async (t) => {
  // An explicit timeout turns off the silence detector, which other programs' load can trigger.
  const words = ['--groups', '2', '--shards', '2', '--threads', '1', '--election', '600'];
  const fleet = await Fleet.of(t, ['a', 'b', 'c'], ...words);
  const servers = ['a', 'b', 'c'].map((name) => fleet.start(name));
  const [port = 0] = await Promise.all(servers.map((it) => it.ready()));
  const client = new WireClient(port);
  t.teardown(() => client.close());
  /** The status lacks the groups that are too busy to answer. */
  const leaderOf2 = async (): Promise<{ leader: string; term: number }> => {
    let found = { leader: '', term: 0 };
    await until(async () => {
      const { groups } = JSON.parse(String(await ask(port, 'CONCLAVE.ADMIN', 'status')));
      const { leader, term } = groups.find(({ group }: { group: number }) => group === 2) ?? {};
      found = { leader, term };
      return term > 0;
    });
    return found;
  };
  await ask(port, 'SET', KEY_OF_2, 'before');
  // Leader balancing would move this leader if its server came to lead the other group too.
  // It leaves a leader that an operator has chosen.
  const { leader } = await leaderOf2();
  t.notOk((await ask(port, 'CONCLAVE.ADMIN', 'transfer', '2', leader)) instanceof Error);
  const before = await leaderOf2();

  // One transaction blocks each server's thread for all of its scripts.
  const started = performance.now();
  for (const script of SCRIPTS) await client.ask('EVAL', script, '1', KEY_OF_1);
  const rounds = Math.ceil(BLOCKED_MS / (performance.now() - started));
  await client.ask('MULTI');
  for (let round = 0; round < rounds; round++) {
    for (const script of SCRIPTS) await client.ask('EVAL', script, '1', KEY_OF_1);
  }
  await ask(port, 'SET', KEY_OF_2, 'awake');
  await client.ask('EXEC');
  for (const server of servers) await ask(server.port, 'SET', KEY_OF_2, 'after');
  t.same(await leaderOf2(), before);
});

test('shared threads: a short script deposes no sleeping neighbour', async (t) => {
  const server = await startServer({ port: 0, memory: true, groups: 2, shards: 2, threads: 3 });
  t.teardown(() => server.close());
  const leader = await server.leader(2);
  /** Resolves when the leader has received nothing for longer than an election timeout. */
  const asleep = (): Promise<void> =>
    until(async () => {
      const { sent } = server.network.totalsInto(leader);
      await sleep(QUIET_MS);
      return server.network.totalsInto(leader).sent === sent;
    });
  const termOf2 = async (): Promise<number> => (await server.store.status(leader)).currentTerm;
  const term = await termOf2();
  await asleep();
  await ask(server.port, 'EVAL', 'for i = 1, 5e6 do end', '1', KEY_OF_1);
  await asleep();
  t.equal(await termOf2(), term);
});

/** Throws in the callback of a client's socket, when the client sends the word CRASH. */
const CRASH = `
  const { Socket } = require('node:net');
  const { emit } = Socket.prototype;
  Socket.prototype.emit = function (name, data, ...rest) {
    if (name === 'data' && String(data) === 'CRASH') throw new Error('injected crash');
    return emit.call(this, name, data, ...rest);
  };`;

test('shared threads: an exception in the Redis server crashes no replica', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c'], '--threads', '1');
  const preload = join(t.testdirName, 'crash.cjs');
  writeFileSync(preload, CRASH);
  const server = fleet.start('a', { nodeOptions: `--require ${preload}` });
  const others = [fleet.start('b'), fleet.start('c')];
  const [port = 0] = await Promise.all([server, ...others].map((it) => it.ready()));
  const client = new WireClient(port);
  client.send('CRASH');
  await t.rejects(client.reply(), /the connection ended/);
  await until(async () => (await ask(port, 'SET', 'k', 'v').catch(() => '')) === 'OK');
  const crashes = server.stderr.split('\n').filter((it) => it.includes('[thread_failed]'));
  t.match(crashes.join('\n'), /redis-port/);
  t.notMatch(crashes.join('\n'), /\] (g1n|c)\d/);
});

test('shared threads: a long command deposes no neighbour', async (t) => {
  const server = await startServer({ port: 0, memory: true, groups: 2, shards: 2, threads: 3 });
  t.teardown(() => server.close());
  await ask(server.port, 'SET', `{${KEY_OF_1}}${'a'.repeat(60_000)}`, 'v');
  // The n-th replicas of all groups share a thread.
  const leader = (await server.leader(1)).replace('g1', 'g2');
  await ask(server.port, 'CONCLAVE.ADMIN', 'transfer', '2', leader);
  const { currentTerm } = await server.store.status(leader);
  const client = new WireClient(server.port);
  t.teardown(() => client.close());
  // The time to match this pattern grows with its length.
  for (let [length, tookMs] = [500, 0]; tookMs < BLOCKED_MS && length <= 32_000; length *= 2) {
    const started = performance.now();
    await client.ask('KEYS', `*${'a'.repeat(length)}b`);
    tookMs = performance.now() - started;
  }
  await ask(server.port, 'SET', KEY_OF_2, 'after');
  t.match(await server.store.status(leader), { currentTerm, isLeader: true });
});

/**
 * Holds the directory sync that follows a matching rename, for as long as the file `trigger`
 * exists. It writes the file `trigger.held` when it starts to hold one.
 */
const holdAfterRename = (renamed: RegExp, trigger: string): string => `
  const fs = require('node:fs');
  const { fsyncSync, renameSync } = fs;
  let directory;
  fs.renameSync = (from, to) => {
    if (${renamed}.test(from + ' to ' + to)) directory = require('node:path').dirname(to);
    renameSync(from, to);
  };
  const isHeld = (fd) => {
    if (fs.readlinkSync('/proc/self/fd/' + fd) !== directory) return false;
    fs.writeFileSync('${trigger}.held', '');
    return fs.existsSync('${trigger}');
  };
  ${holdBackgroundCalls('fsync', 'isHeld')}
  fs.fsyncSync = (fd) => {
    while (isHeld(fd));
    fsyncSync(fd);
  };
  require('node:module').syncBuiltinESMExports();`;

const RENAMES = { 'a snapshot': /g1n.*\.snapshot$/, 'a deletion': /g1n\S*\.log to / };

for (const [what, renamed] of Object.entries(RENAMES)) {
  const skip = existsSync('/proc/self/fd') ? false : 'it needs /proc';
  test(`shared threads: the stalled sync of ${what} blocks no neighbour`, { skip }, async (t) => {
    const words = ['--groups', '2', '--shards', '2', '--threads', '1'];
    const fleet = await Fleet.of(t, ['a', 'b', 'c'], ...words);
    const [preload, trigger] = [join(t.testdirName, 'hold.cjs'), join(t.testdirName, 'trigger')];
    writeFileSync(preload, holdAfterRename(renamed, trigger));
    writeFileSync(trigger, '');
    const server = fleet.start('a', { nodeOptions: `--require ${preload}` });
    const others = [fleet.start('b'), fleet.start('c')];
    const [port = 0] = await Promise.all([server, ...others].map((it) => it.ready()));
    for (let n = 0; n < 8; n++) await ask(port, 'SET', `{${KEY_OF_1}}${n}`, 'v'.repeat(500_000));
    const snapshot = ask(port, 'CONCLAVE.ADMIN', 'snapshot', '1').catch(() => {});
    await until(async () => existsSync(`${trigger}.held`));
    t.equal(await ask(port, 'SET', KEY_OF_2, 'v'), 'OK');
    rmSync(trigger);
    await snapshot;
    t.notMatch(server.stderr, /thread_failed/);
  });
}

/** Blocks the thread of a client's socket while the file that the client names exists. */
const BLOCK = `
  const { existsSync, writeFileSync } = require('node:fs');
  const { Socket } = require('node:net');
  const { emit } = Socket.prototype;
  Socket.prototype.emit = function (name, data, ...rest) {
    const [, file] = (name === 'data' && /^BLOCK (.*)/.exec(data)) || [];
    if (file === undefined) return emit.call(this, name, data, ...rest);
    writeFileSync(file, '');
    while (existsSync(file));
  };`;

test('shared threads: /livez and /metrics answer while the only thread is busy', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c'], '--threads', '1', '--health-port', '0');
  const [preload, blocked] = [join(t.testdirName, 'block.cjs'), join(t.testdirName, 'blocked')];
  writeFileSync(preload, BLOCK);
  const server = fleet.start('a', { nodeOptions: `--require ${preload}` });
  const others = [fleet.start('b'), fleet.start('c')];
  const [port = 0] = await Promise.all([server, ...others].map((it) => it.ready()));
  const get = (path: string) => fetch(`http://${/health=(\S+)/.exec(server.stdout)?.[1]}${path}`);
  const client = new WireClient(port);
  t.teardown(() => client.close());
  client.send(`BLOCK ${blocked}`);
  await until(async () => existsSync(blocked));
  t.equal((await get('/livez')).status, 200);
  const isUp = async () => /replica_up.*g1n.* 1$/m.test(await (await get('/metrics')).text());
  await until(async () => !(await isUp()));
  rmSync(blocked);
  await until(isUp);
});
