/** Upgrades in the background, and the attempts that the store counts for them. */

import { test } from 'tap';
import { clientAddress } from '../../../../actors/client-address.js';
import {
  COMMIT,
  COUNT,
  LIST,
  PLAIN_COMMIT,
  READ,
  TRACKED_COMMIT,
  type View,
} from '../../../../actors/durable/protocol.js';
import type { Migrate } from '../../../../src/entry/durable.js';
import { dryRun } from '../../../../src/services/durable/api/queries.js';
import { readerOf } from '../../../../src/services/durable/host/calls.js';
import { Sweeper } from '../../../../src/services/durable/host/sweeper.js';
import { type MachineOptions, settingsOf } from '../../../../src/services/durable/options.js';
import { headerOf } from '../../../../src/services/durable/record/header.js';
import {
  deploy,
  errorCodes,
  fail,
  HEARTBEAT_MS,
  Jobs,
  KEEP,
  LEASE_MS,
  loseRequests,
  storedView,
  untyped,
} from '../fixtures.js';
import { TestCluster, type TestProcess } from '../test-cluster.js';

const only = (state: string, config = {}) => ({ initial: state, states: { [state]: config } });
const toB: Migrate = ({ context }) => ({ value: 'b', context });
const TO_B = { migrate: { m: toB } };

async function start(
  cluster: TestCluster,
  config: object,
  options: Partial<MachineOptions> = {},
  address?: string,
) {
  const m = untyped.createMachine(config);
  const process = cluster.start(m, options, address);
  const sweeper = new Sweeper(process.backend, settingsOf({ machines: { m }, ...options }));
  await sweeper.announcement;
  return {
    ...process,
    isIndexStale: () => sweeper.isIndexStale(process.backend, 'm'),
    stop: () => {
      sweeper.close();
      return process.close();
    },
  };
}

/** Returns a cluster with the instances `1` to `count`, and without a process. */
async function stored(config: object, count = 1, options = {}, cluster = new TestCluster()) {
  const process = await start(cluster, config, options);
  await Promise.all(Array.from({ length: count }, (_, at) => process.create(`${at + 1}`)));
  await process.stop();
  await cluster.advance(1);
  return cluster;
}

test('the index is stale only while a deploy may change states', async (t) => {
  const timed = { after: { 1e9: {} } };
  const cases: [string, deploys: object[], options: object, isStale: boolean][] = [
    ['no edit', [only('a')], KEEP, false],
    ['a timer', [only('a', timed)], {}, false],
    ['a timer, with migrate', [only('a', timed)], KEEP, true],
    ['a state', [only('a', only('x'))], {}, true],
    [
      'a state, and a timer before its sweep',
      [only('a', only('x')), only('a', only('x', timed))],
      {},
      true,
    ],
  ];
  for (const [name, deploys, options, isStale] of cases) {
    const cluster = await stored(only('a'), 1, options);
    for (const it of deploys.slice(0, -1)) await (await start(cluster, it, options)).stop();
    const process = await start(cluster, deploys.at(-1) as object, options);
    await cluster.advance(LEASE_MS - 1);
    const before = await process.isIndexStale();
    await cluster.advance(HEARTBEAT_MS);
    t.same([before, await process.isIndexStale()], [isStale, false], name);
  }
});

test('a sweep reads every page of every shard, and then stops', async (t) => {
  const cluster = await stored(
    { ...only('a'), context: { text: 'x'.repeat(300_000) } },
    12,
    {},
    new TestCluster(2),
  );
  const process = await start(cluster, only('a', only('x')));
  let pages = 0;
  loseRequests(process, 'request', (code) => {
    if (code === LIST.code) pages++;
    return false;
  });
  await cluster.advance(2 * LEASE_MS);
  t.same((await process.count()).states, { a: 12, 'a.x': 12 });
  t.ok(pages > 2, 'a shard has several pages');
  pages = 0;
  await cluster.advance(LEASE_MS);
  t.equal(pages, 0);
});

test('call-only processes do not sweep', async (t) => {
  const cluster = await stored(only('a'), 1);
  const process = await start(cluster, only('b'), TO_B, clientAddress('caller', 'test'));
  await cluster.advance(3 * LEASE_MS);
  t.same(
    [(await process.count()).states, (await process.count(true)).states],
    [{ a: 1 }, { b: 1 }],
  );
});

test('a deploy during a sweep starts the sweep again', async (t) => {
  const cluster = await stored(only('a'), 6);
  const first = await start(cluster, only('a', only('x')), { upgradesPerSecond: 1 });
  await cluster.advance(LEASE_MS + 1_500);
  t.equal((await first.count()).states['a.x'], 2);
  const second = await start(cluster, only('a', only('x', only('y'))));
  await cluster.advance(2 * LEASE_MS);
  t.same([await second.isIndexStale(), errorCodes(cluster)], [true, []]);
  await first.stop();
  await cluster.advance(2 * LEASE_MS);
  t.equal((await second.count()).states['a.x.y'], 6);
});

test('a refused upgrade suspends the instance once, until a deploy repairs it', async (t) => {
  const keeping =
    (value: unknown): Migrate =>
    () => ({ value: 'b', context: { value } });
  for (const [m, code] of [
    [fail, 'INCOMPATIBLE'],
    [keeping(fail), 'STEP_FAILED'],
    [keeping('x'.repeat(2_000)), 'LIMIT'],
  ] as const) {
    const jobs = new Jobs();
    const rest = { invoke: { src: jobs.callback }, after: { 1e6: {} } };
    const cluster = await stored({ ...only('a'), ...rest });
    const broken = await start(
      cluster,
      { ...only('b'), ...rest },
      { migrate: { m }, maxRecordBytes: 1_000 },
    );
    await cluster.advance(6 * LEASE_MS);
    t.same([...new Set(errorCodes(cluster))], [code]);
    t.same([(await broken.count()).suspended, await broken.isIndexStale()], [1, false]);
    const settled = () => [storedView(cluster).version, cluster.errors.length];
    const before = settled();
    await cluster.advance(14 * LEASE_MS);
    t.same(settled(), before);
    await broken.stop();
    const fixed = await start(cluster, { ...only('b'), ...rest }, TO_B);
    await cluster.advance(LEASE_MS);
    t.same([(await fixed.count()).states, jobs.log], [{ b: 1 }, ['start', 'stop', 'start']]);
    t.match(await fixed.get('1').timers(), [{ remainingMs: 1e6 - 21 * LEASE_MS - 1 }]);
  }
});

test('a process repairs the instances that another process suspends later', async (t) => {
  const context = () => ({ fail });
  const options = { constants: { fail } };
  const config = { context, after: { [LEASE_MS]: {} } };
  const cluster = await stored(config, 1, options);
  const complete = await start(cluster, config, options);
  await cluster.advance();
  complete.disconnect();
  const lacking = await start(cluster, config);
  await cluster.advance(9 * LEASE_MS);
  t.match(await lacking.get('1').suspension(), /the constant 'fail'/);
  t.equal(headerOf(storedView(cluster).record).loading?.attempts, 5);
  complete.reconnect();
  await cluster.advance(4 * LEASE_MS);
  t.equal(await lacking.get('1').suspension(), undefined);
  t.equal(lacking.backend.host.freeCapacity, complete.backend.host.freeCapacity);
});

test('a finished instance expires on time, whether or not its upgrade succeeds', async (t) => {
  for (const m of [toB, fail]) {
    const expireAfterMs = 4 * LEASE_MS;
    const cluster = await stored(only('a', { type: 'final' }), 1, { expireAfterMs });
    await start(cluster, only('b', { type: 'final' }), { migrate: { m }, expireAfterMs });
    await cluster.advance(expireAfterMs - 2);
    t.not(storedView(cluster).record, '');
    await cluster.advance(2);
    t.equal(storedView(cluster).record, '');
  }
});

test('a dry run counts the instances of each outcome, with ten examples', async (t) => {
  const { backend } = await start(await stored(only('a'), 11), only('a'));
  const cases: [string, config: object, options: object, upgraded: number, broken: number][] = [
    ['m', only('a'), {}, 0, 0],
    ['m', only('b'), TO_B, 11, 0],
    ['m', only('b'), { ...TO_B, maxRecordBytes: 1 }, 0, 11],
    ['m', only('a', { always: { target: 'a', actions: untyped.assign(fail) } }), {}, 0, 11],
    ['renamed', only('a'), {}, 0, 11],
  ];
  for (const [name, config, options, upgraded, broken] of cases) {
    const settings = settingsOf({
      machines: { [name]: untyped.createMachine(config) },
      ...options,
    });
    const { examples, ...counts } = await dryRun(readerOf(backend, {}), settings, ['m']);
    t.same([counts, examples.length], [{ total: 11, upgraded, broken }, Math.min(broken, 10)]);
  }
});

test('processes that start together migrate each instance once', async (t) => {
  const cluster = await stored(only('a'), 3);
  const migrated: string[] = [];
  const m: Migrate = (it) => {
    migrated.push(it.id);
    return toB(it);
  };
  const options = { migrate: { m }, upgradesPerSecond: 1 };
  const [first] = await Promise.all([
    start(cluster, only('b'), options),
    start(cluster, only('b'), options),
  ]);
  await cluster.advance(3 * LEASE_MS);
  t.same([migrated, await first.isIndexStale(), errorCodes(cluster)], [[...'123'], false, []]);
});

test('a sweep waits for a lock, and undoes its call when the lock expires', async (t) => {
  const cluster = new TestCluster();
  const on = { go: { actions: (): void => old.kill() } };
  const old = await start(cluster, { ...only('a'), on }, { leaseMs: 2 * LEASE_MS });
  void (await old.create('1')).send({ type: 'go' });
  await cluster.advance();
  const { version } = storedView(cluster);
  const next = await start(cluster, { ...only('b'), on }, TO_B);
  await cluster.advance(2 * LEASE_MS - 1);
  t.same([storedView(cluster).version, await next.isIndexStale()], [version, true]);
  await cluster.advance(2 * HEARTBEAT_MS);
  t.match(cluster.errors, [{ message: /was undone/ }]);
  t.equal(await next.isIndexStale(), false);
});

/** Makes one attempt to upgrade an instance. Resolves with the outcome, or with its error code. */
function upgrade({ backend }: TestProcess, view: View, isAgreed = true): Promise<string> {
  return new Promise((resolve) => {
    backend.host.loads.upgrade(view, isAgreed, (it) =>
      resolve(typeof it === 'string' ? it : it.code),
    );
  });
}

function overwrite(cluster: TestCluster, id: string, record = storedView(cluster, id).record) {
  const { key, version: expected } = storedView(cluster, id);
  cluster.store.ask(0, COMMIT, {
    ...PLAIN_COMMIT,
    host: 'test',
    key,
    expected,
    record,
    state: 'a',
  });
}

const B = untyped.createMachine(only('b'));
const DAY_MS = 86_400_000;
const isCommit = (code: number) => code === TRACKED_COMMIT.code;

test('migrate does not run unless the store has counted the attempt', async (t) => {
  const faults: Record<string, (process: TestProcess, cluster: TestCluster) => unknown> = {
    'a lost commit': (process) => loseRequests(process, 'request', isCommit),
    'a conflict': (_, cluster) => overwrite(cluster, '1'),
    'a closed host': (process) => process.close(),
  };
  for (const [name, inject] of Object.entries(faults)) {
    const [cluster, m] = [await stored(only('a')), t.captureFn(toB)];
    const process = await deploy(cluster, B, { migrate: { m } });
    const view = storedView(cluster);
    await inject(process, cluster);
    await cluster.advance(HEARTBEAT_MS);
    t.same(
      [await upgrade(process, view), m.calls.length, storedView(cluster).record],
      ['busy', 0, view.record],
      name,
    );
  }
});

test('a migration whose commit is lost is not suspended, and repeats after a lease', async (t) => {
  const cluster = await stored(only('a'));
  cluster.stall(DAY_MS);
  const process = await deploy(cluster, B, TO_B);
  let commits = 0;
  loseRequests(process, 'request', (code) => isCommit(code) && ++commits === 2);
  t.equal(await upgrade(process, storedView(cluster)), 'busy');
  await cluster.advance(LEASE_MS - 1);
  t.equal(await upgrade(process, storedView(cluster)), 'busy');
  const { isOwner } = cluster.store.ask(0, READ, { host: process.backend.host.name, key: 'm/1' });
  t.same([(await process.count()).states, isOwner], [{ a: 1 }, false]);
  await cluster.advance(HEARTBEAT_MS);
  t.same([(await process.count()).states, errorCodes(cluster)], [{ b: 1 }, []]);
  t.equal(headerOf(storedView(cluster).record).hold, undefined);
});

test('a suspension needs agreement, and shows the error of the latest migrate', async (t) => {
  const cluster = await stored(only('a'), 2);
  const first = await deploy(cluster, B, { migrate: { m: fail } });
  await upgrade(first, storedView(cluster, '2'), false);
  await upgrade(first, storedView(cluster));
  t.equal(await first.get('2').suspension(), undefined);
  t.match(await first.get('1').suspension(), /a bug/);
  t.equal(await upgrade(first, storedView(cluster)), 'done');
  loseRequests(first, 'request', () => true);
  t.equal(await upgrade(first, storedView(cluster)), 'busy');
  const second = await deploy(cluster, B, { migrate: { m: () => JSON.parse('{') } });
  await upgrade(second, storedView(cluster));
  t.match(await second.get('1').suspension(), /JSON/);
});

test('a sweep copes with instances that change after it has listed them', async (t) => {
  const cluster = await stored(only('a'), 6);
  cluster.stall(DAY_MS);
  const process = await start(cluster, only('b'), { ...TO_B, upgradesPerSecond: 1 });
  await process.get('5').send({ type: 'touch' });
  await cluster.advance(LEASE_MS);
  t.same((await process.count()).states, { a: 4, b: 2 }, 'the sweep has waited for a lease');
  overwrite(cluster, '2');
  overwrite(cluster, '3', 'corrupt');
  await process.get('4').delete();
  await process.get('6').getSnapshot();
  const versions = () => [...'56'].map((id) => storedView(cluster, id).version);
  const before = versions();
  await cluster.advance(2 * LEASE_MS);
  t.same([(await process.count()).states, await process.isIndexStale()], [{ a: 1, b: 4 }, false]);
  t.same([versions(), cluster.errors.map(({ id }) => id)], [before, ['3']]);
  t.equal(await upgrade(process, storedView(cluster, '4')), 'done');
});

test('a process reports 100 broken instances, and does not keep loading them', async (t) => {
  const cluster = await stored(only('a'), 101);
  const process = await start(cluster, only('b'));
  await cluster.advance(14 * LEASE_MS);
  t.same([(await process.count()).suspended, cluster.errors.length], [101, 100]);
  const calls = t.capture(process.backend.host, 'call');
  const codes: number[] = [];
  loseRequests(process, 'request', (code) => codes.push(code) === 0);
  await cluster.advance(12 * LEASE_MS);
  t.same([calls().length, codes.filter((it) => it === COUNT.code).length], [0, 1]);
});

test('the first process of a store needs no sweep until another deploy has run', async (t) => {
  const cluster = new TestCluster();
  const first = await start(cluster, only('a'));
  t.equal(await first.isIndexStale(), false);
  await cluster.advance(121 * LEASE_MS);
  await (await start(cluster, only('b'))).stop();
  await cluster.advance(HEARTBEAT_MS);
  t.same([await first.isIndexStale(), errorCodes(cluster)], [true, []]);
});
