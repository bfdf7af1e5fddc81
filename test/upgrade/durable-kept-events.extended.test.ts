/** Hosts of release 0.6.0 and of this release understand each other's timers and events. */
import { pathToFileURL } from 'node:url';
import { t as file, test } from 'tap';
import { CLUSTER_VERSION, CLUSTER_VERSION_5 } from '../../actors/cluster-version.js';
import { instanceRef } from '../../src/entry/durable.js';
import {
  deploy,
  GO,
  LEASE_MS,
  note,
  storedView,
  type Untyped,
  untyped,
} from '../services/durable/fixtures.js';
import { Operator } from '../services/durable/histories/operator.js';
import { TestCluster } from '../services/durable/test-cluster.js';
import { previousRelease, skip } from './previous-release.js';

file.setTimeout(0);

const MODULES = ['host/host', 'host/sweeper', 'host/calls', 'api/durable-ref', 'options'];
const DELAY_MS = 4 * LEASE_MS;
/** So many timers share their handlers in the record. */
const EVENTS = 100;
const centsOf = () => 100;
const REJECTING = [{ type: 'no', params: centsOf }, untyped.and(['no']), () => false];

async function releasedCode(): Promise<TestCluster['code']> {
  const paths = MODULES.map((it) => previousRelease(`src/services/durable/${it}.js`, '0.6.0'));
  return Object.assign(
    {},
    ...(await Promise.all(paths.map((it) => import(pathToFileURL(it).href)))),
  );
}

function machineOf(guards: readonly unknown[], context: object) {
  const actions = untyped.enqueueActions(({ enqueue }: Untyped) => {
    for (let left = EVENTS; left > 0; left--) {
      enqueue.raise({ type: 'remind' }, { delay: DELAY_MS });
      enqueue.sendTo(instanceRef('m', '2'), { type: 'remind' }, { delay: DELAY_MS });
    }
  });
  const on = { later: { actions }, remind: guards.map((guard) => ({ guard, actions: note })) };
  return untyped.createMachine({ context, on }, { guards: { no: () => false } });
}

/** One release sets the timers. The other one rewrites the record, and then fires them. */
async function handOver(from: string, guards: readonly unknown[], context: object, options = {}) {
  const cluster = new TestCluster();
  const codes = [cluster.code, await releasedCode()];
  if (from === '0.6.0') codes.reverse();
  cluster.code = codes[0] as TestCluster['code'];
  const sender = await deploy(cluster, machineOf(REJECTING, context), options);
  await sender.create('2');
  await (await sender.create('1')).send({ type: 'later' });
  sender.kill();
  cluster.code = codes[1] as TestCluster['code'];
  const worker = await deploy(cluster, machineOf(guards, context), options);
  await worker.get('1').send(GO);
  await cluster.advance(DELAY_MS + LEASE_MS);
  const statuses = async () => (await new Operator(cluster).list()).map(({ status }) => status);
  return { cluster, worker, statuses };
}

test('upgrade: one sweep stores the details of the timers of 0.6.0', { skip }, async (t) => {
  const count = (field: string) => ({
    actions: untyped.assign({ [field]: ({ context }: Untyped) => context[field] + 1 }),
  });
  const bill = (remindMs: number, feeMs: number) => {
    const after = { [remindMs]: count('reminders'), [feeMs]: count('fees') };
    return untyped.createMachine({ context: { reminders: 0, fees: 0 }, after });
  };
  const feeMs = 10 * DELAY_MS;
  const cluster = new TestCluster();
  cluster.sweeps = true;
  const { code } = cluster;
  cluster.code = await releasedCode();
  const old = await deploy(cluster, bill(200, feeMs));
  await old.create('1');
  await cluster.advance(DELAY_MS);
  const before = storedView(cluster).version;
  cluster.code = code;
  const unchanged = await deploy(cluster, bill(200, feeMs));
  await cluster.advance(DELAY_MS);
  const swept = storedView(cluster).version;
  t.ok(swept > before);
  await cluster.advance(4 * DELAY_MS);
  t.equal(storedView(cluster).version, swept, 'neither release writes the record again');
  for (const process of [old, unchanged]) process.kill();
  const reordered = await deploy(cluster, bill(feeMs + 500, feeMs + 200));
  await cluster.advance(feeMs);
  t.same((await reordered.get('1').getSnapshot()).context, { reminders: 1, fees: 1 });
});

test('upgrade: next to 0.6.0, an event is kept only after an edit', { skip }, async (t) => {
  for (const from of ['0.6.0', 'this release']) {
    for (const context of [{}, { since: new Date(0) }]) {
      t.same(
        await (await handOver(from, REJECTING, context)).statuses(),
        ['active', 'active'],
        from,
      );
      t.same(await (await handOver(from, [], context)).statuses(), ['retrying', 'set-aside'], from);
    }
  }
});

test('upgrade: 0.6.0 loses no message of a record that it could not store', { skip }, async (t) => {
  const options = { maxRecordBytes: 25_000 };
  const { cluster, worker, statuses } = await handOver(
    'this release',
    [],
    { since: new Date(0) },
    options,
  );
  t.same(await statuses(), ['active', 'retrying']);
  worker.kill();
  cluster.code = new TestCluster().code;
  await deploy(cluster, machineOf([], {}), options);
  await cluster.advance(DELAY_MS);
  t.same(await statuses(), ['retrying', 'set-aside']);
  t.equal(storedView(cluster, '2').inbox.length, EVENTS);
});

test('upgrade: retry() recovers a record that 0.6.0 has overfilled', { skip }, async (t) => {
  const entry = untyped.enqueueActions(({ enqueue }: Untyped) => {
    for (let at = 0; at < EVENTS; at++) {
      const delay = at === 0 ? LEASE_MS : 2 * DELAY_MS;
      enqueue.sendTo(instanceRef('recipient', '1'), { type: 'remind' }, { delay });
    }
  });
  const recipient = machineOf([...REJECTING, () => true], {});
  const m = untyped.createMachine({ entry });
  const options = { machines: { m, recipient }, maxRecordBytes: 10_000, maxAttempts: 1 };
  const cluster = new TestCluster();
  const { code } = cluster;
  cluster.clusterVersion = CLUSTER_VERSION_5;
  const sender = await deploy(cluster, m, options);
  await sender.create('1', undefined, 'recipient');
  await t.rejects(sender.create('1'), { code: 'LIMIT' }, 'version 5 has no shared strings');
  cluster.clusterVersion = CLUSTER_VERSION;
  await sender.create('1');
  sender.kill();
  cluster.code = await releasedCode();
  const old = await deploy(cluster, m, options);
  await cluster.advance(DELAY_MS);
  t.match(await new Operator(cluster).list(), [{ status: 'suspended', error: /maxRecordBytes/ }]);
  old.kill();
  cluster.code = code;
  const worker = await deploy(cluster, m, options);
  await worker.get('1').retry();
  await cluster.advance(2 * DELAY_MS);
  const { context } = await worker.get('1', 'recipient').getSnapshot();
  t.equal(context.notes.length, EVENTS, 'each message arrives once');
});
