/**
 * `npm run release:record`: records the data of this version in `test/fixtures`.
 * The tests `test/runtime/storage/released-*` open the data of every recorded release.
 */
import assert from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { fromPromise } from 'xstate';
import { CLUSTER_VERSION } from '../../actors/cluster-version.js';
import { idempotencyKeyOf } from '../../src/entry/durable.js';
import { startDurable, startReplicated, startStore } from '../../src/index.js';
import { packageVersion } from '../../src/runtime/platform/package-version.js';
import { startSystem } from '../../src/services/system/index.js';
import { run } from '../installation/forms.js';
import { courier, mailbox } from '../runtime/storage/released-clusters.js';
import {
  LONG,
  order,
  PENDING_MS,
  PLACES,
  range,
  TEN_YEARS_MS,
  TICKER_BYTES_MAX,
  TICKS,
  ticker,
} from '../runtime/storage/released-contents.js';
import { packReleased } from '../runtime/storage/released-data.js';
import type family from '../runtime/storage/released-family.js';
import { FAMILY_MODULE, KEYS, REMOVED_KEY } from '../runtime/storage/released-family.js';
import type ledger from '../runtime/storage/released-ledger.js';
import { HOLDS_PAYOUTS, LEDGER_MODULE } from '../runtime/storage/released-ledger.js';
import { fillLedger } from '../runtime/storage/released-ledger-contents.js';
import type migrated from '../runtime/storage/released-migrated.js';
import { FINISHED_KEY, MIGRATED_MODULE } from '../runtime/storage/released-migrated.js';
import type recorded from '../runtime/storage/released-system.js';
import { RECORDING, SYSTEM_MODULE, VALUES } from '../runtime/storage/released-system.js';
import { WireClient } from '../services/redis/wire-client.js';
import { ServerProcess } from '../store/bootstrap/fleet.js';
import { MAIN } from '../tools/cli/child.js';
import { until } from '../until.js';
import { PREVIOUS } from './previous-release.js';
import { recordSharedDurable } from './record-shared-durable.js';

/** With this small log limit, a store has both a snapshot and a log tail. */
const maxRaftState = 8192;

const LIBRARY = `#!lua name=recorded
redis.register_function('twice', function(keys, args) return args[1] .. args[1] end)`;

const TALLY = `export default class {
  seen = new Map();
  apply({ key, at }) { this.seen.set(key, { at, weights: new Float64Array([key / 2]) }); }
  read() { return this.seen; }
  snapshot() { return this.seen; }
  restore(seen) { this.seen = seen; }
}`;

const RAFFLE = `export default class {
  tickets = [];
  apply() { this.tickets.push([crypto.randomUUID(), Math.random(), Date.now()]); }
  read() { return this.tickets; }
  snapshot() { return this.tickets; }
  restore(tickets) { this.tickets = tickets; }
}`;

/** The server is killed, so the writes after its snapshots are only in its logs. */
async function recordServer(name: string, groups: number): Promise<void> {
  const flags = ['--data', name, '--groups', `${groups}`, '--port', '0', '--no-http'];
  const server = new ServerProcess(flags);
  try {
    const port = await server.ready();
    const wire = new WireClient(port);
    const send = async (...words: string[]): Promise<void> => {
      const reply = await wire.ask(...words);
      if (reply instanceof Error) throw reply;
    };
    for (const at of range(500)) await send('SET', `k${at}`, `v${at}`);
    await send('SET', 'long', LONG);
    await send('SET', 'expiring', 'x', 'PX', `${TEN_YEARS_MS}`);
    await send('FUNCTION', 'LOAD', LIBRARY);
    await send('CONCLAVE.PUT', 'ver', 'v1', '0');
    for (const at of range(groups)) await send('CONCLAVE.ADMIN', 'snapshot', `${at + 1}`);
    for (const at of range(1000).slice(500)) await send('SET', `k${at}`, `v${at}`);
    await send('SET', 'long2', `${LONG}2`);
    await send('SET', 'binary', '\x00\xff');
    await send('CONCLAVE.PUT', 'ver', 'v2', '1');
    await send('INCRBY', 'a', '42');
    await send('EVAL', "redis.call('SET', KEYS[1], ARGV[1] .. '!')", '1', 'scripted', 'hi');
    await send('SELECT', '7');
    await send('SET', 'k1', 'of seven');
    await run('.', process.execPath, MAIN, 'admin', 'backup', `${name}.backup`, `--port=${port}`);
  } finally {
    await server.end('SIGKILL');
  }
}

async function recordStore(dataDir: string, layout: { groups?: number }): Promise<void> {
  await using store = await startStore({ dataDir, maxRaftState, ...layout });
  const clerk = store.clerk();
  for (const at of range(400)) await clerk.put(`key-${at}`, `value-${at}`);
}

/** Has transactions, TTLs and kept changes, both in a snapshot and in the log after it. */
async function recordEntries(): Promise<void> {
  await using store = await startStore({ dataDir: 'entries-data', groups: 1 });
  const clerk = store.clerk();
  // The first watch makes the shards keep their changes.
  for await (const { type } of clerk.watch()) if (type === 'synced') break;
  for (const place of ['{snapshot}', '{log}']) {
    await clerk.put(`${place}deleted`, 'old');
    await clerk.put(`${place}expired`, 'old', { ttlMs: PENDING_MS });
    const puts = [
      { key: `${place}plain`, value: 'a' },
      { key: `${place}expiring`, value: 'b', ttlMs: TEN_YEARS_MS },
    ];
    const checks = [{ key: `${place}plain`, revision: null }];
    await clerk.atomic({ checks, puts, deletes: [`${place}deleted`] });
    if (place === '{snapshot}') await store.admin().snapshot(1);
  }
  await store.backup('entries.backup');
  const entries = [];
  for await (const entry of clerk.list()) entries.push(entry);
  assert.equal(entries.length, 6, 'a key expired during the recording: record again');
  writeFileSync('entries.json', JSON.stringify(entries));
}

async function recordChanges(): Promise<void> {
  const pathOf = (file: string): string => fileURLToPath(new URL(file, import.meta.url));
  const NODE_OPTIONS = `--require ${JSON.stringify(pathOf('../fixtures/machine-clocks.cjs'))}`;
  const env = { ...process.env, NODE_OPTIONS };
  await promisify(execFile)(process.execPath, [pathOf('record-changes.js')], { env });
}

async function recordStateMachine(): Promise<void> {
  writeFileSync('tally.mjs', TALLY);
  await using tally = await startReplicated({ stateMachine: 'tally.mjs', dataDir: 'tally-data' });
  for (const key of range(200)) await tally.submit({ key, at: new Date(key) });
}

/** Has no snapshot, so a start derives the random values from the seeds in the log again. */
async function recordSeeds(): Promise<void> {
  writeFileSync('raffle.mjs', RAFFLE);
  const options = { stateMachine: 'raffle.mjs', dataDir: 'raffle-data', maxRaftState: -1 };
  await using raffle = await startReplicated(options);
  for (const at of range(3)) await raffle.submit(at);
  writeFileSync('raffle.json', JSON.stringify(await raffle.read(undefined)));
}

/** Leaves messages that wait for a missing instance, both in a snapshot and in the log. */
async function recordWaitingMessages(): Promise<void> {
  const options = { machines: { courier, mailbox }, groups: 1 };
  await using durable = await startDurable({ ...options, dataDir: 'waiting-data' });
  for (const [at, place] of PLACES.entries()) {
    await durable.create('courier', place, { input: place });
    await until(async () => (await durable.count('mailbox')).waiting > at);
    if (place === 'snapshot') await durable.store.admin().snapshot(1);
  }
  await durable.backup('waiting.backup');
}

/** Leaves order 190 with a running promise, and order 199 with a used idempotency key. */
async function recordDurable(): Promise<void> {
  const charge = fromPromise(() => new Promise<string>(() => {}));
  const machines = { order: order.provide({ actors: { charge } }) };
  const options = { machines, groups: 2, history: true, maxRaftState };
  await using durable = await startDurable({ ...options, dataDir: 'durable-data' });
  for (const at of range(200)) await durable.create('order', `${at}`, { input: new Date(at) });
  await durable.get('order', '190').send({ type: 'pay' });
  await durable.get('order', '199').send({ type: 'note' }, { idempotencyKey: 'once' });
  await durable.backup('durable.backup');
}

/** Leaves an order in the backoff after its first attempt, and saves that attempt's key. */
async function recordRetry(): Promise<void> {
  const charge = fromPromise<string>(async ({ self }) => {
    writeFileSync('retry-key', idempotencyKeyOf(self));
    throw new Error('unavailable');
  });
  await using durable = await startDurable({
    machines: { order: order.provide({ actors: { charge } }) },
    retries: { charge: { backoff: { initialMs: PENDING_MS } } },
    dataDir: 'retry-data',
  });
  const ref = await durable.create('order', '1', { input: new Date(1) });
  await ref.send({ type: 'pay' });
  await until(async () => (await ref.timers()).length === 1);
}

/** Leaves delayed events that share their handlers, in both encodings of a record. */
async function recordSharedHandlers(): Promise<void> {
  const options = { machines: { ticker }, maxRecordBytes: TICKER_BYTES_MAX };
  await using durable = await startDurable({ ...options, dataDir: 'ticker-data' });
  const first = await durable.create('ticker', 'plain', { input: 1 });
  await durable.create('ticker', 'structured', { input: new Date(1) });
  await durable.backup('ticker.backup');
  assert.equal((await first.timers()).length, TICKS, 'a timer has fired: record again');
}

/**
 * Leaves a finished actor, one in parallel states, and one with a history, pending timers and a
 * running promise.
 */
async function recordActors(): Promise<void> {
  process.env[RECORDING] = '1';
  const options = { module: SYSTEM_MODULE, dataDir: 'actors-data' };
  await using system = await startSystem<typeof recorded>(options);
  const { inbox, pending, finished, parallel } = system.actors;
  await inbox.send({ type: 'recorded' });
  await finished.send({ type: 'finish' });
  await parallel.send({ type: 'pay' });
  await pending.send({ type: 'fill' });
  await pending.send({ type: 'send', values: VALUES });
  const { received } = (await inbox.getSnapshot()).context;
  assert.deepEqual(received, ['recorded'], 'a timer has fired: record again');
  await system.close({ finishPromises: false });
}

/** Leaves members with several records each, a removed member, and a timer with a due time. */
async function recordFamily(): Promise<void> {
  const options = { module: FAMILY_MODULE, dataDir: 'family-data' };
  await using system = await startSystem<typeof family>(options);
  const { basket } = system.families;
  for (const key of [...KEYS, REMOVED_KEY]) {
    for (const item of ['first', key]) await basket.get(key).send({ type: 'add', item });
  }
  await basket.remove(REMOVED_KEY);
  await basket.get('a').send({ type: 'reserve' });
  await system.backup('family-backup');
  const member = await basket.get('a').getSnapshot();
  assert.equal(member?.value, 'reserved', 'a timer has fired: record again');
}

/** Leaves members with records of both versions, and one that waits for its expiry. */
async function recordMigration(): Promise<void> {
  cpSync('family-data', 'migrated-data', { recursive: true });
  const options = { module: MIGRATED_MODULE, dataDir: 'migrated-data' };
  await using system = await startSystem<typeof migrated>(options);
  const member = system.families.basket.get(FINISHED_KEY);
  await member.send({ type: 'pay' });
  await system.backup('migrated-backup');
  assert.equal((await member.getSnapshot())?.value, 'paid', 'it has expired: record again');
}

async function recordLedger(): Promise<void> {
  process.env[HOLDS_PAYOUTS] = '1';
  const options = { module: LEDGER_MODULE, dataDir: 'ledger-data', onEvent: () => {} };
  const system = await startSystem<typeof ledger>(options);
  for (const place of PLACES) await fillLedger(system, place, 'ledger');
  await system.backup('ledger-backup');
  await system.close({ drainMs: 0 });
}

function recordClusters(cwd: string): void {
  mkdirSync(cwd);
  const program = fileURLToPath(new URL('record-cluster.js', import.meta.url));
  for (const kind of ['redis', 'store', 'durable', 'system']) {
    const { signal } = spawnSync(process.execPath, [program, kind], { cwd, stdio: 'inherit' });
    assert.equal(signal, 'SIGKILL', `the ${kind} cluster was not recorded`);
  }
}

const release = packageVersion();
if (release === PREVIOUS.version || !/^\d+\.\d+\.\d+$/.test(release)) {
  console.error(`${release} is not a new release: set the version in package.json first.`);
  process.exit(2);
}
const root = mkdtempSync(join(tmpdir(), 'conclave-release-'));
process.chdir(root);
try {
  writeFileSync('cluster-version', `${CLUSTER_VERSION}`);
  await recordServer('serve-killed', 1);
  await recordServer('serve-sharded', 2);
  await recordStore('store-data', {});
  await recordStore('shard-data', { groups: 2 });
  await recordEntries();
  await recordChanges();
  await recordStateMachine();
  await recordSeeds();
  await recordDurable();
  await recordWaitingMessages();
  await recordRetry();
  await recordSharedDurable();
  await recordSharedHandlers();
  await recordActors();
  await recordFamily();
  await recordMigration();
  await recordLedger();
  packReleased(root, `released-${release}`);
  recordClusters(join(root, 'clusters'));
  packReleased(join(root, 'clusters'), `clusters-${release}`);
  console.log(`Recorded the data of ${release} in test/fixtures.`);
} finally {
  process.chdir(tmpdir());
  rmSync(root, { recursive: true });
}
