/** A process whose action outlasts its lock may commit until other work needs the instance. */
import { test } from 'tap';
import { clientAddress } from '../../../actors/client-address.js';
import { instanceRef } from '../../../src/entry/durable.js';
import { deploy, GO, Jobs, LEASE_MS, note, notesOf, outcomeOf, untyped } from './fixtures.js';
import { TestCluster, type TestProcess } from './test-cluster.js';

const { createMachine, sendTo } = untyped;
const CALLER = clientAddress('caller', 'web');
const KEY = { idempotencyKey: 'request-1' };

/** The caller is cut off in the action of a send, as if that action blocked its thread. */
async function stalledSend(config = {}) {
  const cluster = new TestCluster();
  let runs = 0;
  const stall = () => runs++ === 0 && caller.disconnect();
  const tell = { actions: sendTo(instanceRef('m', '1'), { type: 'other' }) };
  const on = { go: { actions: [note, stall] }, other: { actions: note }, tell };
  const machine = createMachine({ on, ...config });
  const caller: TestProcess = await deploy(cluster, machine, {}, CALLER);
  const worker = await deploy(cluster, machine);
  const outcome = outcomeOf((await caller.create('1')).send(GO, KEY));
  await cluster.advance();
  const resume = async () => {
    caller.reconnect();
    await cluster.advance(LEASE_MS);
    return [await outcome, await notesOf(worker)];
  };
  return { cluster, worker, resume, runs: () => runs };
}

test('a slow send commits long after its lock has expired, although others read', async (t) => {
  const { cluster, worker, resume, runs } = await stalledSend();
  await cluster.advance(2 * LEASE_MS);
  t.same(await notesOf(worker), [], 'a read shows the state before the send');
  const seen: unknown[] = [];
  worker.get('1').subscribe(({ context }) => seen.push(context.notes));
  cluster.store.move(0);
  await cluster.advance(100 * LEASE_MS);
  t.same(await resume(), ['ok', ['go']]);
  await t.resolves(worker.get('1').send(GO, KEY));
  t.same([runs(), seen.slice(0, 2), cluster.errors], [1, [undefined, ['go']], []]);
});

const OTHER_WORK = {
  'a send': (worker: TestProcess) => worker.get('1').send({ type: 'other' }),
  'a message': async (worker: TestProcess) => (await worker.create('2')).send({ type: 'tell' }),
};

for (const [name, work] of Object.entries(OTHER_WORK)) {
  test(`${name} undoes the slow send, which can then never commit`, async (t) => {
    const { cluster, worker, resume, runs } = await stalledSend();
    await cluster.advance(3 * LEASE_MS);
    await work(worker);
    await cluster.advance();
    t.match(cluster.errors, [{ message: /was undone/ }]);
    t.same(await resume(), ['STEP_FAILED', ['other']]);
    await t.rejects(worker.get('1').send(GO, KEY), { message: /was undone/ });
    t.equal(runs(), 1);
  });
}

test('a timer undoes the slow send at its deadline, and not before', async (t) => {
  const after = { [4 * LEASE_MS]: { actions: note } };
  const { cluster, resume } = await stalledSend({ id: 'm', after });
  await cluster.advance(4 * LEASE_MS - 10);
  t.same(cluster.errors, []);
  await cluster.advance(20);
  t.match(cluster.errors, [{ message: /was undone/ }]);
  t.same(await resume(), ['STEP_FAILED', ['xstate.after.20000.m']]);
});

test("the send is undone without other work if its caller's connection has closed", async (t) => {
  const { cluster, worker, resume } = await stalledSend();
  worker.backend.host.departures.add(CALLER);
  await cluster.advance(2 * LEASE_MS);
  t.match(cluster.errors, [{ message: /was undone/ }]);
  t.same(await resume(), ['STEP_FAILED', []]);
});

test('a slow creation commits after its lock has expired', async (t) => {
  const cluster = new TestCluster();
  const machine = createMachine({ entry: [note, () => caller.disconnect()] });
  const caller: TestProcess = await deploy(cluster, machine, {}, CALLER);
  const worker = await deploy(cluster, machine);
  const created = caller.create('1');
  await cluster.advance(3 * LEASE_MS);
  await t.rejects(worker.get('1').getSnapshot(), { code: 'NOT_FOUND' });
  caller.reconnect();
  await created;
  t.same([await notesOf(worker), cluster.errors], [['xstate.init'], []]);
});

test("an old worker undoes the send of a later deploy, to keep its callback's events", async (t) => {
  const [cluster, jobs] = [new TestCluster(), new Jobs()];
  const on = { go: { actions: () => caller.kill() }, other: { actions: note } };
  const machine = (rest: object) =>
    createMachine({ invoke: { src: jobs.callback }, on: { ...on, ...rest } });
  await (await deploy(cluster, machine({}))).create('1');
  const next = await deploy(cluster, machine({ added: {} }));
  const caller: TestProcess = await deploy(cluster, machine({ added: {} }), {}, CALLER);
  void caller.get('1').send(GO);
  await cluster.advance(3 * LEASE_MS);
  jobs.sendBack({ type: 'other' });
  await cluster.advance();
  t.same(await notesOf(next), ['other']);
});
