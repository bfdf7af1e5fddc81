/** A failing step or a lost lock loses no event, and repeats no action. */

import { test } from 'tap';
import {
  type AnyActorRef,
  type AnyEventObject,
  assign,
  createMachine,
  fromCallback,
  fromPromise,
  sendTo,
} from 'xstate';
import { instanceRef } from '../../../src/entry/durable.js';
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

test('a send whose lock was lost does not run its actions again after skip()', async (t) => {
  const cluster = new TestCluster();
  let runs = 0;
  const actions = (): void => {
    if (runs++ === 0) first.disconnect();
  };
  const machine = machineOf({ after: { 10: { actions: assign({}) } }, on: { go: { actions } } });
  const first = cluster.start(machine);
  const ref = await first.create('1');
  // The lock also covers the timer, so its expiry suspends the instance and undoes nothing.
  cluster.stall(20);
  const rejected = t.rejects(ref.send({ type: 'go' }, { idempotencyKey: 'k' }), {
    code: 'TIMEOUT',
  });
  const other = cluster.start(machine).get('1');
  await cluster.advance(2 * LEASE_MS);
  await other.skip();
  await t.rejects(other.send({ type: 'go' }), /or skip\(\).*the event 'go'/);
  await other.skip();
  first.reconnect();
  await rejected;
  t.equal(runs, 1);
});

test('an event that a failed instance refused can be sent again after retry()', async (t) => {
  const cluster = new TestCluster();
  let runs = 0;
  const src = fromPromise(async () => runs++ > 0 || Promise.reject(new Error('declined')));
  const states = { open: { invoke: { src }, on: { close: 'closed' } }, closed: {} };
  const ref = await cluster.start(machineOf({ initial: 'open', states })).create('1');
  const close = () => ref.send({ type: 'close' }, { idempotencyKey: 'k' });
  await cluster.advance();
  await t.rejects(close(), { code: 'INSTANCE_FAILED' });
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

test('skip() drops a result that two processes have reported', async (t) => {
  const [cluster, step] = [new TestCluster(), bug()];
  const finishers: ((output: unknown) => void)[] = [];
  const src = fromPromise(() => new Promise((done) => finishers.push(done)));
  const invoke = { src, onDone: { target: 'paid', actions: step.actions }, onError: 'unpaid' };
  const machine = machineOf({ initial: 'a', states: { a: { invoke }, paid: {}, unpaid: {} } });
  const first = cluster.start(machine, { maxAttempts: 1 });
  await first.create('1');
  first.disconnect();
  const ref = cluster.start(machine, { maxAttempts: 1 }).get('1');
  await cluster.advance(2 * LEASE_MS);
  for (const finish of finishers) finish(1);
  await cluster.advance();
  first.reconnect();
  await cluster.advance();
  step.isFixed = true;
  t.same([finishers.length, (await ref.skip({ force: true }))?.value], [2, 'unpaid']);
});

test('a failed instance keeps its messages and stored results for retry()', async (t) => {
  const [cluster, timer] = [new TestCluster(), bug()];
  const runs: { resolve(output: unknown): void; reject(error: unknown): void }[] = [];
  const src = fromPromise(() => new Promise((resolve, reject) => runs.push({ resolve, reject })));
  const actions = assign(({ context, event }) => ({
    all: context['all'] + (event as AnyEventObject)['output'],
  }));
  const m = machineOf({
    context: { all: '' },
    invoke: [{ src }, { src, onDone: { actions } }],
    after: { 10: { actions: timer.actions } },
    on: { memo: { actions } },
  });
  const relay = machineOf({
    on: { memo: { actions: sendTo(instanceRef('m', '1'), ({ event }) => event) } },
  });
  const process = cluster.start(m, { machines: { m, relay } });
  const [ref, sender] = [await process.create('1'), await process.create('1', {}, 'relay')];
  await cluster.advance(100);
  runs[0]?.reject(new Error('declined'));
  runs[1]?.resolve('a');
  await cluster.advance();
  await sender.send({ type: 'memo', output: 'b' });
  timer.isFixed = true;
  await cluster.advance(2 * LEASE_MS);
  await sender.send({ type: 'memo', output: 'c' });
  await cluster.advance(LEASE_MS);
  t.equal((await ref.getSnapshot()).status, 'error');
  cluster.store.move(0);
  await ref.retry();
  await cluster.advance();
  t.same([(await ref.getSnapshot()).context.all, runs.length], ['abc', 3]);
});

test('a subscription ends if its step is undone', async (t) => {
  const seen = new Set<string>();
  const watch = ({ self, event }: { self: AnyActorRef; event: AnyEventObject }): void => {
    self.subscribe(() => seen.add(event.type));
  };
  const on = { kept: { actions: watch }, undone: { actions: [watch, bug().actions] } };
  const ref = await new TestCluster().start(machineOf({ on })).create('1');
  await Promise.allSettled(['kept', 'undone', 'other'].map((type) => ref.send({ type })));
  t.same([...seen], ['kept']);
});

test('a result with a plain action is stepped once before its lock, and once after', async (t) => {
  const cluster = new TestCluster();
  let steps = 0;
  const onDone = { actions: [() => {}, assign(() => ({ steps: ++steps }))] };
  await cluster
    .start(machineOf({ invoke: { src: fromPromise(async () => 1), onDone } }))
    .create('1');
  await cluster.advance();
  t.equal(steps, 2);
});

test('skip() fails a job, whether or not its stored result can still be decoded', async (t) => {
  const format = (): string => 'text';
  for (const constants of [{ format }, {}]) {
    const cluster = new TestCluster();
    const src = fromPromise(async () => ({ format }));
    const invoke = { src, onDone: { target: 'paid', actions: bug().actions }, onError: 'unpaid' };
    const machine = machineOf({ initial: 'a', states: { a: { invoke }, paid: {}, unpaid: {} } });
    const first = cluster.start(machine, { maxAttempts: 1, constants: { format } });
    await first.create('1');
    await cluster.advance();
    await first.close();
    const ref = cluster.start(machine, { maxAttempts: 1, constants }).get('1');
    await t.rejects(ref.skip(), { code: 'REFUSED' });
    t.equal((await ref.skip({ force: true }))?.value, 'unpaid');
  }
});
