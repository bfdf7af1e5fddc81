import { t as file, test } from 'tap';
import type { Clerk } from '../../../src/services/kv/clerk.js';
import { startKvServer, startReplicated, startStore } from '../../../src/services/kv/index.js';
import { until } from '../../until.js';

file.setTimeout(0);

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

test('store: clerks see consistent data during failovers, and acknowledged writes are durable', async (t) => {
  const dataDir = t.testdir();
  const options = { replicas: 3, dataDir, maxRaftState: 8192 };
  const store = await startStore(options);
  t.teardown(() => store.close());
  const clerk = store.clerk();
  t.equal(await clerk.get('k'), null);
  t.equal(await clerk.put('k', 'v'), 1);
  t.equal(await clerk.append('k', '!'), 2);
  t.equal(await clerk.get('k'), 'v!');
  t.equal(await clerk.fetchAppend('k', '?'), 'v!');
  t.same(await clerk.putIf('k', 'w', 2), { ok: false, error: 'version' });
  t.same(await clerk.putIf('k', 'w', 3), { ok: true, version: 4 });
  t.same(await clerk.putIf('none', 'w', 3), { ok: false, error: 'nokey' });
  t.same(await clerk.getVersioned('k'), { value: 'w', version: 4 });
  t.equal(await clerk.delete('k'), true);
  t.equal(await clerk.delete('k'), false);

  const clients = [1, 2, 3, 4, 5];
  let isOver = false;
  const counts = clients.map(async (client) => {
    const own = store.clerk();
    let at = 0;
    for (; !isOver; at++) await own.append(`k${client}`, `${at};`);
    return at;
  });
  for (let kill = 1; kill <= 3; kill++) {
    await pause(100);
    const leader = await store.leader();
    await store.kill(leader);
    await clerk.put('alive', String(kill));
    await store.restart(leader);
  }
  isOver = true;
  const wanted = (await Promise.all(counts)).map((count) => {
    return Array.from({ length: count }, (_, at) => `${at};`).join('');
  });
  const found = await Promise.all(clients.map((client) => clerk.get(`k${client}`)));
  t.same(found, wanted, 'each append once, in order');
  await store.close();

  const stateMachine = new URL('../../fixtures/bank.js', import.meta.url);
  const another = startReplicated({ stateMachine, ...options });
  await t.rejects(another, { code: 'USAGE', message: /made for 'kv', not for 'state machine'/ });
  await t.rejects(startStore({ ...options, groups: 1 }), {
    code: 'USAGE',
    message: /without shards/,
  });
  const again = await startStore(options);
  t.teardown(() => again.close());
  const late = again.clerk();
  const kept = await Promise.all(clients.map((client) => late.get(`k${client}`)));
  t.same(kept, wanted, 'from the disks');
});

test('store: locks are exclusive, expire and have increasing tokens; an election has one leader', async (t) => {
  const store = await startStore({ replicas: 3, memory: true });
  t.teardown(() => store.close());
  const [a, b] = [store.clerk(), store.clerk({ ownEndpoint: true })];
  const first = await a.lock('job').acquire({ ttlMs: 60_000 });
  await t.rejects(b.lock('job').acquire({ timeoutMs: 50 }), { code: 'TIMEOUT' });
  t.match(await b.lock('job').holder(), { token: first.token });
  t.equal(await first.renew(), true);
  t.equal(await first.release(), true);
  t.equal(await first.release(), false);
  const short = await b.lock('job').acquire({ ttlMs: 50 });
  t.ok(short.token > first.token);
  const next = await a.lock('job').acquire({ ttlMs: 60_000 });
  t.ok(next.token > short.token, 'the lock ended by itself');
  t.equal(await short.renew(), false, 'a holder that was late has lost the lock');

  const renewed = await a.election('renewed').campaign({ value: 'a', ttlMs: 9000 });
  const expiry = async () => (await b.lock('renewed').holder())?.untilMicros ?? 0;
  const firstExpiry = await expiry();
  await until(async () => (await expiry()) !== firstExpiry);
  t.ok((await expiry()) > firstExpiry, 'a leader renews its lock in the background');
  t.equal(renewed.isLeading, true);
  await renewed.resign();

  const one = await a.election('boss').campaign({ value: 'a', ttlMs: 60_000 });
  t.same(await b.election('boss').leader(), { value: 'a', token: one.token });
  const campaign = b.election('boss').campaign({ value: 'b', ttlMs: 5000 });
  await one.resign();
  const two = await campaign;
  t.ok(two.token > one.token);
  t.equal(one.isLeading, false);
  for (const node of store.nodes) store.network.cut('client-2', node);
  await until(() => two.signal.aborted);
  t.same(await a.election('boss').leader(), { value: 'b', token: two.token }, 'it stops in time');
  const stop = new AbortController();
  const never = a.election('boss').campaign({ value: 'a', ttlMs: 600, signal: stop.signal });
  stop.abort();
  await t.rejects(never, { code: 'INTERRUPTED' });
});

test('store: clerks share a connection but close independently', async (t) => {
  const store = await startStore({ replicas: 3, memory: true });
  t.teardown(() => store.close());
  const [a, b] = [store.clerk(), store.clerk()];
  const clerks = Array.from({ length: 500 }, () => store.clerk());
  await Promise.all(clerks.map((clerk, at) => clerk.put(`k${at}`, String(at))));
  t.equal(await a.get('k499'), '499');
  for (const node of store.nodes) store.network.cut('client-1', node);
  const [lost, late] = [a.append('k', 'a'), b.append('k', 'b')];
  const asked = a.get('k');
  await pause(20);
  void a.close();
  await t.rejects(lost, { code: 'CLOSED', message: /may have taken effect/ });
  await t.rejects(asked, { code: 'CLOSED' });
  await t.rejects(a.put('k', 'c'), { code: 'CLOSED', message: /no effect/ });
  store.network.heal();
  await late;
  t.match(await b.get('k'), /^a?ba?$/, 'the other clerk still works');
});

test('store: an unreplicated server on an unreliable network behaves the same', async (t) => {
  const server = await startKvServer({ network: { seed: 3, preset: 'labs-unreliable' } });
  t.teardown(() => server.close());
  const clerks = [1, 2, 3].map(() => server.clerk());
  const appends = clerks.map(async (clerk, client) => {
    for (let at = 0; at < 10; at++) await clerk.append('k', `${client}.${at};`);
  });
  await Promise.all(appends);
  const elements = ((await clerks[0]?.get('k')) ?? '').split(';').slice(0, -1);
  t.equal(elements.length, 30);
  t.equal(new Set(elements).size, 30, 'each once, although messages were lost and made again');
  for (const client of [0, 1, 2]) {
    const own = elements.filter((it) => it.startsWith(`${client}.`));
    t.same(
      own,
      Array.from({ length: 10 }, (_, at) => `${client}.${at}`),
      'in order',
    );
  }
});

test('store: invalid input is refused', async (t) => {
  await t.rejects(startStore({ groups: 0, memory: true }), { code: 'USAGE' });
  await t.rejects(startStore({ memory: true, dataDir: t.testdir() }), { code: 'USAGE' });
  for (const wrong of [
    { replicas: 1.5 },
    { maxRaftState: -5 },
    { maxRaftState: Number.NaN },
    { sessionTtlMs: -1 },
    { sessionTtlMs: 0, groups: 1 },
  ]) {
    await t.rejects(
      startStore({ memory: true, ...wrong }),
      { code: 'USAGE' },
      JSON.stringify(wrong),
    );
  }
  const store = await startStore({ replicas: 1, memory: true });
  await t.rejects(store.restart('n1'), { code: 'USAGE', message: /kept its log in memory/ });
  const clerk = store.clerk();
  await clerk.put('k', 'v');
  const huge = clerk.put('k', new Uint8Array(16 * 1024 * 1024));
  await t.rejects(huge, {
    code: 'INPUT',
    message: /more than 15728640 bytes; it has had no effect/,
  });
  await clerk.put('k', new Uint8Array(14 * 1024 * 1024));
  const nonsense: [() => Promise<unknown>, RegExp][] = [
    [() => clerk.put('k', 5 as never), /a value must be a string or a Uint8Array, not number/],
    [() => clerk.get(undefined as never), /a key or name must be a string, not undefined/],
    [() => clerk.put('half \ud800', 'v'), /lone surrogate/],
    [() => clerk.put('k', 'half \udfff'), /lone surrogate/],
    [() => clerk.putIf('k', 'v', -1), /a version must be a non-negative integer, not -1/],
    [() => clerk.lock('job').acquire({ ttlMs: 0 }), /ttlMs must be .* above 0, not 0/],
    [() => clerk.lock('job').acquire({ ttlMs: Number.NaN }), /ttlMs must be .* above 0, not NaN/],
  ];
  for (const [ask, message] of nonsense) {
    await t.rejects(ask, { code: 'USAGE', message });
  }
  t.throws(() => store.clerk({ timeoutMs: -1 }), { code: 'USAGE', message: /timeoutMs/ });
  const patient = store.clerk({ timeoutMs: Number.POSITIVE_INFINITY });
  t.equal(await patient.get('nobody'), null, 'to wait for as long as it takes is allowed');
  t.equal(await clerk.lock('job').holder(), null, 'and nothing of it reached the store');
  t.equal((await clerk.getBytes('k'))?.byteLength, 14 * 1024 * 1024, 'as large as it may be');
  await store.close();
  await t.rejects(clerk.get('k'), { code: 'CLOSED' });
});

for (const shards of [undefined, 2]) {
  const kind = shards === undefined ? 'one group' : 'shards';
  test(`store: when the disk is nearly full, only operations that add data are refused (${kind})`, async (t) => {
    const told: string[] = [];
    let freeBytes = 100;
    const store = await startStore({
      replicas: 1,
      memory: true,
      ...(shards !== undefined && { shards, groups: 1 }),
      diskSpace: async () => ({ freeBytes, reserveBytes: 100 }),
      onEvent: (event) => {
        if (event.type === 'log' && event.actor === 'store') told.push(event.message);
      },
    });
    t.teardown(() => store.close());
    const clerk = store.clerk();
    const alone = store.clerk({ ownEndpoint: true });
    const free = async (bytes: number): Promise<void> => {
      freeBytes = bytes;
      const before = told.length;
      await until(() => told.length !== before);
    };
    for (const key of ['a', 'b']) await clerk.put(key, '1');
    const lock = await clerk.lock('l').acquire();

    await free(99);
    t.match(told, [/free disk space, or delete keys/]);
    const full = { code: 'DISK_FULL', message: /free disk space, or delete keys/ };
    await t.rejects(clerk.put('a', '2'), full);
    await t.rejects(alone.append('a', '2'), full);
    await t.rejects(clerk.fetchAppend('a', '2'), full);
    await t.rejects(clerk.putIf('c', '2', 0), full);
    t.equal(await alone.get('a'), '1');
    t.ok(await clerk.delete('b'));
    t.ok(await lock.renew(), 'a lock holder can continue');

    await free(100);
    t.equal(await clerk.put('a', '2'), 2, 'it ends by itself');
  });
}

test('store: a stale putIf fails after a delete, from the first write on', async (t) => {
  const dataDir = t.testdir();
  const recreate = async (clerk: Clerk, key: string): Promise<void> => {
    const writes = [clerk.put(key, 'old'), clerk.delete(key), clerk.put(key, 'new')] as const;
    const [stale] = await Promise.all(writes);
    t.same(await clerk.putIf(key, 'stale', stale), { ok: false, error: 'version' });
  };
  for (const start of [() => startKvServer(), () => startStore({ memory: true, replicas: 1 })]) {
    await using store = await start();
    await recreate(store.clerk(), 'k');
  }
  const options = { dataDir, groups: 2, shards: 2, replicas: 1, fsync: false };
  await using store = await startStore(options);
  await recreate(store.clerk(), 'k');
  const version = await store.clerk().put('k', 'last');
  await store.clerk().delete('k');
  for (const gid of [1, 2]) await store.admin().move([0, 1], gid);
  await store.admin().snapshot(2);
  await store.close();
  await using restarted = await startStore(options);
  t.equal(await restarted.clerk().put('k', 'v'), version + 1, 'after a move and a restart');
});
