/** A failing step or a lost lock loses no event, and repeats no action. */
import { test } from 'tap';
import { type AnyEventObject, assign, createMachine, fromCallback, fromPromise } from 'xstate';
import { TestCluster } from './test-cluster.js';

const LEASE_MS = 5_000;
const machineOf = (config: object) => createMachine(config as never);
const keepOutput = assign(({ event }) => ({ output: (event as AnyEventObject)['output'] }));

/** An `assign` that throws until the test fixes it. */
function bug() {
  const it = {
    isFixed: false,
    actions: assign(() => {
      if (!it.isFixed) throw new Error('a bug');
      return {};
    }) as unknown,
  };
  return it;
}

test('a result that is too large runs only the actions of onError, once', async (t) => {
  const ran: string[] = [];
  const invoke = {
    src: fromPromise(async () => 'x'.repeat(9_000)),
    onDone: { target: 'paid', actions: [() => ran.push('ship'), keepOutput] },
    onError: 'unpaid',
  };
  const states = { paying: { invoke, exit: () => ran.push('release') }, paid: {}, unpaid: {} };
  const [cluster, machine] = [new TestCluster(), machineOf({ initial: 'paying', states })];
  const ref = await cluster.start(machine, { maxRecordBytes: 8_000 }).create('1');
  await cluster.advance();
  t.same([(await ref.getSnapshot()).value, ran], ['unpaid', ['release']]);
});

for (const source of ['an unstorable result', "a callback's event"]) {
  test(`${source} waits for a failing timer`, async (t) => {
    const [cluster, timer] = [new TestCluster(), bug()];
    let finish = (): void => {};
    const promise = fromPromise(() => new Promise((done) => (finish = () => done(new WeakMap()))));
    const callback = fromCallback(({ sendBack }) => {
      finish = () => sendBack({ type: 'paid' });
    });
    const src = source.includes('result') ? promise : callback;
    const paying = {
      invoke: { src, onDone: 'paid', onError: 'unpaid' },
      on: { paid: 'paid' },
      after: { 10: { actions: timer.actions } },
    };
    const states = { paying, paid: {}, unpaid: {} };
    const ref = await cluster.start(machineOf({ initial: 'paying', states })).create('1');
    await cluster.advance(100);
    finish();
    await cluster.advance(100);
    timer.isFixed = true;
    await cluster.advance(3 * LEASE_MS);
    t.equal((await ref.getSnapshot()).value, 'paid');
  });
}

test('an overdue timer keeps its place when a deploy changes its delay', async (t) => {
  const cluster = new TestCluster();
  let bid = (_: unknown): void => {};
  const invoke = { src: fromPromise(() => new Promise((done) => (bid = done))), onDone: 'sold' };
  const auction = (after: object) =>
    machineOf({ initial: 'open', states: { open: { invoke, after }, sold: {}, closed: {} } });
  const old = cluster.start(auction({ 10: { actions: bug().actions } }), { maxAttempts: 1 });
  await old.create('1');
  await cluster.advance(100);
  bid(1);
  await cluster.advance(100);
  await old.close();
  const ref = cluster.start(auction({ 20: 'closed' })).get('1');
  await ref.retry();
  await cluster.advance(100);
  t.equal((await ref.getSnapshot()).value, 'closed');
});

for (const call of ['create', 'send']) {
  test(`a ${call} whose lock was lost does not run its actions again`, async (t) => {
    const cluster = new TestCluster();
    let runs = 0;
    const actions = (): void => {
      if (runs++ === 0) first.disconnect();
    };
    const machine = machineOf(call === 'create' ? { entry: actions } : { on: { go: { actions } } });
    const first = cluster.start(machine);
    const sent = first.create('1').then((it) => it.send({ type: 'go' }, { idempotencyKey: 'k' }));
    const rejected = t.rejects(sent, { code: 'TIMEOUT' });
    const other = cluster.start(machine).get('1');
    await cluster.advance(2 * LEASE_MS);
    if (call === 'send') await other.skip();
    first.reconnect();
    await rejected;
    t.equal(runs, 1);
  });
}

test('an event that a failed instance ignored can be sent again after retry()', async (t) => {
  const cluster = new TestCluster();
  let runs = 0;
  const src = fromPromise(async () => runs++ > 0 || Promise.reject(new Error('declined')));
  const states = { open: { invoke: { src }, on: { close: 'closed' } }, closed: {} };
  const ref = await cluster.start(machineOf({ initial: 'open', states })).create('1');
  const close = () => ref.send({ type: 'close' }, { idempotencyKey: 'k' });
  await cluster.advance();
  await close();
  await ref.retry();
  t.equal((await close()).value, 'closed');
});

for (const kind of ['always', 'onDone']) {
  test(`a validation in an ${kind} that a deploy enables is not skipped`, async (t) => {
    const cluster = new TestCluster();
    const ran: string[] = [];
    const actions = ({ self }: { self: { id: string } }): void => {
      ran.push(self.id);
      if (self.id === 'bad') throw new Error('declined');
    };
    const payout = { target: '#paid', actions };
    const claim = (checking: object) => {
      const open = { initial: 'checking', states: { checking }, onDone: payout };
      return machineOf({ initial: 'open', states: { open, paid: { id: 'paid' } } });
    };
    const old = cluster.start(claim({}));
    for (const id of ['good', 'bad']) await old.create(id);
    await old.close();
    const changed = claim(kind === 'always' ? { always: payout } : { type: 'final' });
    const process = cluster.start(changed, { migrate: { m: (it) => it }, cacheSize: 0 });
    t.equal((await process.get('good').getSnapshot()).value, 'paid');
    t.same((await process.get('bad').getSnapshot()).value, { open: 'checking' });
    await cluster.advance(3 * LEASE_MS);
    t.match(await process.get('bad').suspension(), /declined/);
    t.same(ran, ['good', 'bad']);
  });
}

/** An instance with three interrupted events. The first one crashes every process that takes it. */
async function interrupted() {
  const cluster = new TestCluster();
  const crash = (): void => {
    process.kill();
    process = cluster.start(machine);
  };
  const add = assign(({ context }) => ({ n: context['n'] + 1 }));
  const machine = machineOf({
    context: { n: 0 },
    on: { crash: { actions: crash }, add: { actions: add } },
  });
  let process = cluster.start(machine);
  const ref = await process.create('1');
  for (const type of ['crash', 'add', 'add']) void ref.send({ type });
  await cluster.advance(2 * LEASE_MS);
  return { cluster, machine, get: () => process.get('1') };
}

test('two operators who skip the same step drop only that step', async (t) => {
  const { cluster, machine, get } = await interrupted();
  await Promise.all([get().skip(), cluster.start(machine).get('1').skip()]);
  t.equal((await get().retry()).context.n, 2);
});

test('after a retry has crashed, one skip() continues with the steps that did not run', async (t) => {
  const { cluster, get } = await interrupted();
  void get().retry();
  await cluster.advance(2 * LEASE_MS);
  t.equal((await get().skip()).context.n, 2);
});
