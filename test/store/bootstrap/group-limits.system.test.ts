/** A group refuses writes that add data when any voter is full, wherever the writes enter. */

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test } from 'tap';
import { assign, createMachine } from 'xstate';
import {
  connectStore,
  startDurable,
  startReplicated,
  startServer,
  startStore,
} from '../../../src/entry/lazy.js';
import { repeatTest, test } from '../../repeats.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { until } from '../../until.js';
import { ask, freePorts } from './fleet.js';

file.setTimeout(0);

const MB = 2 ** 20;
const codeOf = (call: Promise<unknown>) =>
  call.then(
    () => 'accepted',
    (error) => error.code,
  );

/** Three servers in this process. Only the last one can fill its disk, or has a memory limit. */
async function cluster<Server extends { close(): Promise<void> }>(
  t: Test,
  start: (options: object) => Promise<Server>,
  limits: object = {},
) {
  const folder = t.testdir();
  const ports = await freePorts(3);
  const addresses = ports.map((port) => `127.0.0.1:${port}`);
  const disk = { freeBytes: 1e12, reserveBytes: 100 };
  const servers = await Promise.all(
    ['a', 'b', 'c'].map((name, at) => {
      const own = name === 'c' ? { diskSpace: async () => disk, ...limits } : {};
      const dataDir = join(folder, name);
      return start({ name, join: addresses, peerPort: ports[at], dataDir, ...own });
    }),
  );
  t.teardown(() => Promise.all(servers.map((it) => it.close())));
  return { a: servers[0] as Server, c: servers[2] as Server, addresses, disk, folder };
}

const REFUSED = 'a refused value';

/** The files of the full server that contain `REFUSED`. */
function filesWithRefused(folder: string): string[] {
  const actors = join(folder, 'c', 'actors');
  const names = readdirSync(actors, { recursive: true, encoding: 'utf8' });
  return names.filter(
    (it) => it.endsWith('.log') && readFileSync(join(actors, it)).includes(REFUSED),
  );
}

test('limits: a full voter stops the writes of clerks on other servers', async (t) => {
  const { a, c, addresses, disk, folder } = await cluster(t, startStore);
  await using remote = await connectStore({ servers: addresses.slice(0, 1) });
  await a.admin().transfer(1, a.nodes.find((it) => /^g.*@b$/.test(it)) as string);
  await a.clerk().put('old', 'v');
  disk.freeBytes = 99;
  await until(async () => (await codeOf(a.clerk().put('probe', 'v'))) === 'DISK_FULL');
  await a.admin().transfer(1, a.nodes.find((it) => /^g.*@a$/.test(it)) as string);
  for (const clerk of [a.clerk(), remote.clerk()]) {
    const writes = [
      clerk.put('new', 'v'),
      clerk.putIf('new', 'v', 0),
      clerk.append('old', 'v'),
      clerk.fetchAppend('old', 'v'),
      clerk.lock('large').acquire({ owner: 'o'.repeat(100_000) }),
      clerk.lock('large').tryAcquire({ owner: 'o'.repeat(100_000) }),
    ];
    t.same(await Promise.all(writes.map(codeOf)), Array(6).fill('DISK_FULL'));
    await t.rejects(clerk.put('new', REFUSED), { code: 'DISK_FULL', message: /server 'c'/ });
    const large = REFUSED.repeat(5_000);
    for (const write of [
      () => clerk.lock('large').acquire({ owner: large }),
      () => clerk.lock('large').tryAcquire({ owner: large }),
      () => clerk.election('large').campaign({ value: large }),
      () => clerk.atomic({ puts: [{ key: 'new', value: REFUSED }] }),
    ]) {
      await t.rejects<unknown>(write(), { code: 'DISK_FULL', message: /server 'c'/ });
    }
    t.same([await clerk.get('new'), await clerk.get('old')], [null, 'v']);
    await (await clerk.lock('cleanup').acquire()).release();
  }
  t.ok(await a.clerk().delete('old'));
  disk.freeBytes = 1e12;
  await until(async () => (await codeOf(a.clerk().put('probe', 'v'))) === 'accepted');
  t.equal(await c.clerk().get('probe'), 'v');
  await c.close();
  t.same(filesWithRefused(folder), []);
});

test('limits: refused Redis writes stay off the full disk, and other groups accept writes', async (t) => {
  const start = (options: object) => startServer({ ...options, port: 0, groups: 3, replicas: 1 });
  const { a, c, disk, folder } = await cluster(t, start);
  const keys = Array.from({ length: 32 }, (_, at) => `k${at}`);
  const setAll = (value: string) =>
    Promise.all(keys.map(async (key) => String(await ask(a.port, 'SET', key, value))));
  await setAll('v');
  disk.freeBytes = 99;
  await until(async () => /DISKFULL The disk of server 'c'/.test((await setAll('v')).join()));
  const replies = await setAll(REFUSED);
  t.ok(replies.includes('OK'));
  const key = keys[replies.findIndex((it) => it !== 'OK')] as string;
  t.match(String(await ask(a.port, 'SET', key, REFUSED.repeat(200_000))), /server 'c'/);
  const wire = new WireClient(a.port);
  t.teardown(() => wire.close());
  const script = ['EVAL', 'return redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))', '1', key];
  const library = `#!lua name=lib\nredis.register_function('f', function() return '${REFUSED}' end)`;
  for (const words of [
    [...script, 'SET', REFUSED],
    [...script, 'SET', REFUSED.repeat(80_000)],
    ['EVAL', '#!lua\nreturn 1', '1', key, REFUSED],
    ['CONCLAVE.SESSION', 'client', '1', ...script, 'SET', REFUSED],
    ['FUNCTION', 'LOAD', library],
  ]) {
    t.match(
      String(await wire.ask(...words)),
      /DISKFULL The disk of server 'c'/,
      words[0] as string,
    );
    t.match(String(await ask(c.port, ...words)), /DISKFULL/, 'also on the full server');
  }
  await wire.ask('MULTI');
  await wire.ask(...script, 'SET', REFUSED);
  t.match(String(await wire.ask('EXEC')), /EXECABORT.*server 'c'/);
  const other = keys[replies.findLastIndex((it) => it !== 'OK')] as string;
  const remove = ['EVAL', "return {redis.call('DEL', KEYS[1]), #ARGV[1]}", '1', other];
  t.match(String(await wire.ask(...remove, 'x'.repeat(12 * MB))), /DISKFULL.*server 'c'/);
  t.same(await wire.ask(...remove, 'x'.repeat(MB + 1)), [1, MB + 1], 'an uploaded script deletes');
  const pipeline = ['STRLEN', 'DEL', 'STRLEN'].map((name) => wire.ask(...script, name));
  t.same(await Promise.all(pipeline), [1, 1, 0], 'the refused script can still read and delete');
  disk.freeBytes = 1e12;
  await until(async () => (await ask(a.port, 'SET', key, 'v')) === 'OK');
  await c.close();
  t.same(filesWithRefused(folder), []);
});

repeatTest(
  'limits: clerks keep refused writes off a full disk that has only some groups',
  async (t) => {
    const start = (options: object) => startStore({ ...options, groups: 3, replicas: 1 });
    const { a, c, addresses, disk, folder } = await cluster(t, start);
    const putAll = (store: Pick<typeof a, 'clerk'>, value: string) => {
      const clerk = store.clerk();
      const puts = Array.from({ length: 32 }, (_, at) => clerk.put(`k${at}`, value));
      return Promise.all(puts.map((it) => it.then(() => 'accepted', String)));
    };
    await putAll(a, 'v');
    disk.freeBytes = 99;
    await until(async () => /server 'c'/.test((await putAll(a, 'v')).join()));
    const outcomes = await putAll(a, REFUSED);
    t.ok(outcomes.includes('accepted'));
    await using remote = await connectStore({ servers: addresses.slice(0, 1) });
    t.same(await putAll(remote, REFUSED), outcomes);
    disk.freeBytes = 1e12;
    await until(async () => (await putAll(remote, 'v')).every((it) => it === 'accepted'));
    await c.close();
    t.same(filesWithRefused(folder), []);
  },
);

repeatTest('limits: the other servers log which voter is full', async (t) => {
  const warnings: string[] = [];
  const { disk } = await cluster(t, (options) => {
    return startStore({
      ...options,
      onEvent: (it) => it.type === 'log' && warnings.push(`${it.actor}: ${it.message}`),
    });
  });
  disk.freeBytes = 0;
  await until(async () => warnings.some((it) => /^g1.*@a: server 'c' is low on disk/.test(it)));
  t.notMatch(warnings.join('\n'), /server '[ab]' is low/);
});

test('limits: locks count toward the memory limit', async (t) => {
  await using store = await startStore({ replicas: 1, maxMemory: 2 * MB, memory: true });
  const options = { owner: 'o'.repeat(100_000), ttlMs: 600_000, releaseOnClose: false };
  let code = 'accepted';
  for (let at = 0; at < 2_000 && code === 'accepted'; at++) {
    code = await codeOf(store.clerk().lock(`lock${at}`).acquire(options));
  }
  t.equal(code, 'MEMORY_FULL');
  t.equal(await codeOf(store.clerk().put('k', 'v')), 'MEMORY_FULL');
});

repeatTest('limits: a full voter stops Redis commands on other servers', async (t) => {
  const start = (options: object) => startServer({ ...options, port: 0 });
  const { a } = await cluster(t, start, { maxMemory: 4 * MB });
  const wire = new WireClient(a.port);
  t.teardown(() => wire.close());
  const reply = async (...words: string[]) => String(await wire.ask(...words));
  const value = 'v'.repeat(20_000);
  let count = 0;
  while (count < 5_000 && (await reply('SET', `k${count}`, value)) === 'OK') count++;
  t.ok(count < 5_000, 'the server without a limit refuses a write');
  const library = "#!lua name=lib\nredis.register_function('f', function() return 1 end)";
  for (const words of [
    ['SET', 'new', 'v'],
    ['SET', 'new', 'v'.repeat(2 * MB)],
    ['MSET', 'new', 'v', 'other', 'v'],
    ['SETRANGE', 'new', '1000', 'v'],
    ['COPY', 'k0', 'new'],
    ['CONCLAVE.SESSION', 'client', '1', 'INCR', 'new'],
    ['EVAL', "return redis.call('SET', KEYS[1], 'v')", '1', 'new'],
    ['FUNCTION', 'LOAD', library],
  ]) {
    t.match(await reply(...words), /OOM/, words[0] as string);
  }
  await reply('MULTI');
  await reply('DEL', 'k0');
  await reply('SET', 'new', 'v');
  t.match(await reply('EXEC'), /EXECABORT.*OOM/);
  t.equal(await reply('EXISTS', 'k0', 'new'), '1');
  await reply('MULTI');
  for (let at = 0; at < 100; at++) await reply('DEL', String(at).padEnd(60_000, 'k'));
  t.match(await reply('EXEC'), /^0,0,/, 'a transaction that is uploaded in chunks may delete');
  t.equal(await reply('FLUSHALL'), 'OK');
  await until(async () => (await ask(a.port, 'SET', 'new', 'v')) === 'OK');
});

repeatTest('limits: a full voter stops operations on other servers, unless forced', async (t) => {
  const stateMachine = new URL('../../fixtures/notes.js', import.meta.url);
  const { a, disk } = await cluster(t, (it) => startReplicated({ ...it, stateMachine }));
  disk.freeBytes = 0;
  await until(async () => (await codeOf(a.submit('probe'))) === 'DISK_FULL');
  await t.rejects(a.submit('refused'), { code: 'DISK_FULL', message: /server 'c'.*force: true/ });
  t.equal(await a.submit('forced', { force: true }), 'forced');
  t.same(
    ((await a.read(null)) as string[]).filter((it) => it !== 'probe'),
    ['forced'],
  );
});

repeatTest(
  'limits: a full voter stops the calls of durable statecharts on other servers',
  async (t) => {
    const counter = createMachine({
      context: { count: 0 },
      on: { add: { actions: assign({ count: ({ context }) => context.count + 1 }) } },
    });
    const { a, disk } = await cluster(t, (it) => startDurable({ ...it, machines: { counter } }));
    const [probe, ref] = [await a.create('counter', 'probe'), await a.create('counter', 'old')];
    disk.freeBytes = 0;
    await until(async () => (await codeOf(probe.send({ type: 'add' }))) === 'DISK_FULL');
    t.equal(await codeOf(ref.send({ type: 'add' })), 'DISK_FULL');
    t.equal(await codeOf(a.create('counter', 'new')), 'DISK_FULL');
    t.equal((await ref.getSnapshot()).context.count, 0);
    t.equal(await codeOf(ref.delete()), 'accepted');
  },
);
