/**
 * `node record-cluster.js redis|store|durable|system`: fills a cluster of three servers in the
 * folder of that name, and kills this process. Each kind of data is in the snapshots, and in the
 * logs after them. `released-clusters.extended.test.ts` opens the clusters.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { fromPromise } from 'xstate';
import { type KvStore, startDurable, startServer, startStore } from '../../src/entry/lazy.js';
import { startSystem } from '../../src/services/system/index.js';
import {
  bracedKeysOf,
  courier,
  KEYS,
  lockRecordedPorts,
  mailbox,
  membersOf,
} from '../runtime/storage/released-clusters.js';
import { order, PLACES, TEN_YEARS_MS } from '../runtime/storage/released-contents.js';
import type ledger from '../runtime/storage/released-ledger.js';
import { HOLDS_PAYOUTS, LEDGER_MODULE } from '../runtime/storage/released-ledger.js';
import { fillLedger } from '../runtime/storage/released-ledger-contents.js';
import { WireClient } from '../services/redis/wire-client.js';

type Admin = Pick<ReturnType<KvStore['admin']>, 'move' | 'query' | 'snapshot'>;
type Three<T> = [T, T, T];

const [, , kind = ''] = process.argv;

function startAll<T>(start: (options: object) => Promise<T>): Promise<Three<T>> {
  const starts = membersOf(kind).map((member) => start({ ...member, groups: 2, shards: 8 }));
  return Promise.all(starts as Three<Promise<T>>);
}

/** Moves a shard and calls `write`, once before the snapshots and once after them. */
async function fill(admins: Admin[], write: (place: string, keys: string[]) => Promise<void>) {
  const [first] = admins as Three<Admin>;
  for (const [at, place] of PLACES.entries()) {
    const keys = KEYS.filter((_, index) => index % PLACES.length === at);
    await write(place, keys);
    const { owners } = await first.query();
    await first.move([at], owners[at] === 1 ? 2 : 1);
    if (place !== 'snapshot') continue;
    for (const admin of admins) await Promise.all([0, 1, 2].map((gid) => admin.snapshot(gid)));
  }
  const { owners } = await first.query();
  writeFileSync(`${kind}.json`, JSON.stringify({ owners, startedMs: performance.timeOrigin }));
}

async function recordRedis(): Promise<void> {
  const servers = await startAll((options) => startServer({ ...options, port: 0 }));
  const wire = new WireClient(servers[0].port);
  const send = async (...words: string[]): Promise<void> => {
    const reply = await wire.ask(...words);
    if (reply instanceof Error) throw reply;
  };
  const admins = servers.map(({ store }) => store.admin);
  await fill(admins, async (place, keys) => {
    for (const key of keys) await send('SET', key, key);
    await send('SET', `expiring-${place}`, 'x', 'PX', `${TEN_YEARS_MS}`);
    await send('MULTI');
    await send('SET', place, 'a');
    await send('APPEND', place, 'b');
    await send('EXEC');
    await send('EVAL', "redis.call('APPEND', KEYS[1], ARGV[1])", '1', place, 'c');
  });
}

async function recordStore(): Promise<void> {
  const stores = await startAll(startStore);
  const clerk = stores[0].clerk();
  const admins = stores.map((store) => store.admin());
  await fill(admins, async (place, keys) => {
    for (const key of [...keys, ...bracedKeysOf(place)]) await clerk.put(key, key);
    for (const part of 'abc') await clerk.append(place, part);
    await clerk.lock(`lock-${place}`).acquire({ ttlMs: TEN_YEARS_MS });
  });
  await stores[0].backup('store.backup');
}

async function recordDurable(): Promise<void> {
  const first = await startAll((options) => startDurable({ ...options, machines: { mailbox } }));
  for (const place of PLACES) await first[0].create('mailbox', place);
  await Promise.all(first.map((server) => server.close()));

  const charge = fromPromise(() => new Promise<string>(() => {}));
  const machines = { order: order.provide({ actors: { charge } }), courier };
  const servers = await startAll((options) => {
    return startDurable({ ...options, machines, history: true });
  });
  const admins = servers.map(({ store }) => store.admin());
  await fill(admins, async (place) => {
    const unpaid = await servers[0].create('order', `unpaid-${place}`, { input: new Date(1) });
    await unpaid.send({ type: 'note' }, { idempotencyKey: 'once' });
    const paying = await servers[1].create('order', `paying-${place}`, { input: new Date(2) });
    await paying.send({ type: 'pay' });
    await servers[2].create('courier', place, { input: place });
  });
  const timers = await servers[0].get('courier', 'snapshot').timers();
  assert.equal(timers.length, 2, 'a timer has fired: record again');
}

/** A system has one group, so no shard moves. */
async function recordSystem(): Promise<void> {
  process.env[HOLDS_PAYOUTS] = '1';
  const starts = membersOf(kind).map((member) => {
    return startSystem<typeof ledger>({ ...member, module: LEDGER_MODULE, onEvent: () => {} });
  });
  const servers = await Promise.all(starts as Three<(typeof starts)[number]>);
  for (const place of PLACES) {
    await fillLedger(servers[0], place, kind);
    if (place !== 'snapshot') continue;
    for (const server of servers)
      await Promise.all([0, 1].map((gid) => server.admin().snapshot(gid)));
  }
  await servers[0].backup('system-backup');
}

const RECORDERS = {
  redis: recordRedis,
  store: recordStore,
  durable: recordDurable,
  system: recordSystem,
};

await lockRecordedPorts();
await RECORDERS[kind as keyof typeof RECORDERS]();
process.kill(process.pid, 'SIGKILL');
