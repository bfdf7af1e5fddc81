/** A deploy that changes only the number of a delay. Either deploy may step every instance. */
import { test } from 'tap';
import { clientAddress } from '../../../actors/client-address.js';
import { deploy, GO, LEASE_MS, notesOf, outcomeOf, untyped } from './fixtures.js';
import { TestCluster, type TestProcess } from './test-cluster.js';

const { assign, createMachine } = untyped;
const CALLER = clientAddress('caller', 'web');
const MINUTE_MS = 60_000;

const noting = (text: string) => ({
  actions: assign({ notes: ({ context }: { context: { notes: [] } }) => [...context.notes, text] }),
});

function order(after: object) {
  const open = { after, on: { go: {}, pay: 'paid' } };
  const states = { open, paid: { on: { reopen: 'open' } }, expired: {} };
  return createMachine({ context: { notes: [] }, initial: 'open', states });
}

async function delaysOf(process: TestProcess): Promise<number[]> {
  return (await process.get('1').timers()).map(({ delayMs }) => delayMs / MINUTE_MS);
}

test('only the sweep changes a pending timer, once all processes agree', async (t) => {
  const cluster = new TestCluster();
  cluster.sweeps = true;
  const old = await deploy(cluster, order({ [30 * MINUTE_MS]: 'expired' }));
  await old.create('1');
  const next = await deploy(cluster, order({ [45 * MINUTE_MS]: 'expired' }));
  for (const process of [next, old, next]) {
    await process.get('1').send(GO);
    await cluster.advance(MINUTE_MS);
    t.same([await delaysOf(old), await delaysOf(next)], [[30], [30]]);
  }
  old.kill();
  await cluster.advance(MINUTE_MS);
  t.match(await next.get('1').timers(), [{ delayMs: 45 * MINUTE_MS, remainingMs: 41 * MINUTE_MS }]);
  t.same(cluster.errors, []);
});

test('either deploy fires and cancels the timers that the other has started', async (t) => {
  const cluster = new TestCluster();
  const worker = await deploy(cluster, order({ 1000: noting('first'), 9000: 'expired' }));
  const after = { 2000: noting('first'), 20000: 'expired' };
  const caller = await deploy(cluster, order(after), {}, CALLER);
  const [expiring, paid] = [await caller.create('1'), await caller.create('2')];
  await cluster.advance(1_999);
  t.same(await notesOf(worker), []);
  await worker.get('2').send({ type: 'pay' });
  t.same(await paid.timers(), []);
  await cluster.advance(LEASE_MS);
  for (const process of [caller, worker, caller]) await process.get('1').send(GO);
  await cluster.advance(20_000);
  t.match(await expiring.getSnapshot(), { value: 'expired', context: { notes: ['first'] } });
  t.same(cluster.errors, []);
});

test('a timer never takes the transition of a delay that has passed it in the order', async (t) => {
  const cluster = new TestCluster();
  const old = await deploy(cluster, order({ 1000: noting('reminder'), 5000: 'expired' }));
  await old.create('1');
  await old.close();
  const next = await deploy(cluster, order({ 5000: 'expired', 7000: noting('reminder') }));
  await cluster.advance(4_000);
  t.match(await next.get('1').getSnapshot(), { value: 'open', context: { notes: [] } });
});

test('a fired timer does not stand for a new one that ends the state', async (t) => {
  const cluster = new TestCluster();
  const old = await deploy(cluster, order({ 1000: noting('reminder') }));
  await old.create('1');
  await cluster.advance(2_000);
  const next = await deploy(cluster, order({ 5000: 'expired' }));
  t.equal(await outcomeOf(next.get('1').getSnapshot()), 'INCOMPATIBLE');
});

test('delays whose numbers overlap keep their transitions in both deploys', async (t) => {
  const cluster = new TestCluster();
  const machine = (a: number, b: number) => order({ [a]: noting('reminder'), [b]: 'expired' });
  const old = await deploy(cluster, machine(10_000, 50_000), {}, CALLER);
  const next = await deploy(cluster, machine(50_000, 90_000));
  await next.create('1');
  await cluster.advance(55_000);
  t.equal((await old.get('1').send(GO)).value, 'open');
  await cluster.advance(35_000);
  t.match(await next.get('1').getSnapshot(), {
    value: 'expired',
    context: { notes: ['reminder'] },
  });
});

test('a new transition never runs at the deadline of the one that it replaces', async (t) => {
  for (const transition of ['expired', { actions: 'refund' }]) {
    const cluster = new TestCluster();
    const old = await deploy(cluster, order({ [MINUTE_MS]: noting('reminder') }));
    await old.create('1');
    await old.close();
    const next = await deploy(cluster, order({ [60 * MINUTE_MS]: transition }));
    await cluster.advance(2 * MINUTE_MS);
    t.same(await delaysOf(next), [60]);
  }
});

test('the sweep reaches the timers of all machines right after one lease', async (t) => {
  const cluster = new TestCluster();
  cluster.sweeps = true;
  const start = (ms: number) => {
    const machines = Object.fromEntries([...'abcdm'].map((it) => [it, order({ [ms]: 'expired' })]));
    return deploy(cluster, order({}), { machines });
  };
  const old = await start(30 * MINUTE_MS);
  for (const machine of 'abcdm') await old.create('1', undefined, machine);
  old.kill();
  const next = await start(45 * MINUTE_MS);
  await cluster.advance(LEASE_MS + 1_500);
  t.same(await delaysOf(next), [45]);
});

test('two inline actions whose delays change places keep their own timers', async (t) => {
  for (const [remindMs, chargeMs] of [
    [30_000, 20_000],
    [30_000, 25_000],
  ] as const) {
    const cluster = new TestCluster();
    const machine = (a: number, b: number) =>
      order({ [a]: noting('remind'), [b]: noting('charge') });
    const old = await deploy(cluster, machine(10_000, 20_000));
    await old.create('1');
    await old.close();
    const next = await deploy(cluster, machine(remindMs, chargeMs));
    await cluster.advance(chargeMs - 1);
    t.same(await notesOf(next), []);
    await cluster.advance(MINUTE_MS);
    t.same(await notesOf(next), ['charge', 'remind']);
  }
});
