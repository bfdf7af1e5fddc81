/** The history and the times of an instance, and lists by time. */
import { test } from 'tap';
import { assign, createMachine, fromPromise, raise, sendTo } from 'xstate';
import { concatenate } from '../../../../actors/codec/bytes.js';
import { DurableMachine } from '../../../../actors/durable/durable-machine.js';
import {
  COMMIT,
  decodeReply,
  encodeRequest,
  HISTORY,
  PLAIN_COMMIT,
  TRACKED_COMMIT,
} from '../../../../actors/durable/protocol.js';
import type { DurableRef } from '../../../../src/services/durable/api/durable-ref.js';
import { viewsOf } from '../../../../src/services/durable/api/queries.js';
import type { ListRangeOptions } from '../../../../src/services/durable/api/stored-instances.js';
import { instanceRef } from '../../../../src/services/durable/references.js';
import { TestCluster, type TestProcess } from '../test-cluster.js';

function fail(): never {
  throw new Error('bug');
}

const charge = fromPromise(({ input }) => (input ? Promise.reject(input) : Promise.resolve('ok')));
const order = createMachine({
  id: 'order',
  initial: 'unpaid',
  on: {
    act: { actions: () => {} },
    badAssign: { target: '.paid', actions: assign(fail) },
    badAction: { target: '.paid', actions: fail },
    badTimer: { actions: raise({ type: 'badAssign' }, { delay: 1 }) },
    forward: { actions: sendTo(() => instanceRef('m', '1'), { type: 'note' }) },
  },
  states: {
    unpaid: { on: { pay: 'paying' } },
    paying: {
      invoke: {
        id: 'charge',
        src: charge,
        input: ({ event }) => event['error'],
        onDone: 'paid',
        onError: 'unpaid',
      },
    },
    paid: { after: { 100: 'checking' } },
    checking: { always: [{ guard: () => false, target: 'unpaid' }, 'shipped'] },
    shipped: {},
  },
});

async function linesOf(ref: DurableRef): Promise<string[]> {
  return (await ref.history()).map(({ source, sender, event, to, error }) => {
    return [source, sender, event.type, to, error].filter(Boolean).join(' ');
  });
}

async function numbersOf(ref: DurableRef): Promise<number[]> {
  return (await ref.history()).map(({ number }) => number);
}

async function listed({ backend }: TestProcess, range: ListRangeOptions, state?: string) {
  const query = { backend, machine: 'm', options: {}, isIndexStale: true };
  const page = { ids: [] as string[], cursor: '' };
  for await (const { view, cursor } of viewsOf(query, state ? [state] : [], range)) {
    page.ids.push(view.key.slice(2));
    page.cursor = cursor;
  }
  return page;
}

test('history has each step once, with its source, across conflicts and moves', async (t) => {
  const cluster = new TestCluster();
  const start = () => cluster.start(order, { history: true });
  const [ref, other] = [await start().create('1', { name: 'Zoë 🙂' }), start()];
  const { once } = cluster.requests;
  await ref.send({ type: 'note' }, { idempotencyKey: 'k' });
  t.equal(cluster.requests.once, once + 1, 'the step and its history share a commit');
  await other.get('1').send({ type: 'note' }, { idempotencyKey: 'k' });
  await Promise.all([ref, other.get('1')].map((it) => it.send({ type: 'act' })));
  await (await other.create('2')).send({ type: 'forward' });
  for (const error of [new Error('declined'), Object.create(null), undefined]) {
    await cluster.advance(10);
    cluster.store.move(0);
    await ref.send({ type: 'pay', error });
  }
  await cluster.advance(200);
  t.same(await linesOf(ref), [
    'create xstate.init unpaid',
    'send note unpaid',
    'send act unpaid',
    'send act unpaid',
    'message m/2 note unpaid',
    'send pay paying',
    'actor charge xstate.error.actor.charge unpaid declined',
    'send pay paying',
    'actor charge xstate.error.actor.charge unpaid an error without a message',
    'send pay paying',
    'actor charge xstate.done.actor.charge paid',
    'timer xstate.after.100.order.paid shipped',
  ]);
  t.same((await ref.history())[0]?.event['input'], { name: 'Zoë 🙂' });
  const [type, time] = ['xstate.after.100.order.paid', new Date(131)];
  const transitions = [
    { state: 'paid', event: type, index: 0, targets: ['checking'] },
    { state: 'checking', event: '', index: 1, targets: ['shipped'] },
  ];
  t.same(await ref.history({ limit: 1 }), [
    {
      number: 12,
      time,
      source: 'timer',
      event: { type },
      from: 'paid',
      to: 'shipped',
      transitions,
    },
  ]);
  t.same(await ref.times(), { createdAt: new Date(1), updatedAt: time });
  await ref.delete();
  await t.rejects(ref.history(), { code: 'NOT_FOUND' });
  t.same(await numbersOf(await other.create('1')), [1]);
});

test('history has failed steps and suspensions, and reads add nothing', async (t) => {
  const cluster = new TestCluster();
  const ref = await cluster.start(order, { history: true, maxAttempts: 2 }).create('1');
  await cluster.advance(10);
  for (const type of ['badAssign', 'badAction']) {
    await t.rejects(ref.send({ type }), { code: 'STEP_FAILED' });
  }
  t.same((await ref.times()).updatedAt, new Date(1));
  t.match(await ref.history({ limit: 1 }), [{ rolledBack: true, transitions: { length: 0 } }]);
  await Promise.allSettled(['badAssign', 'badTimer'].map((type) => ref.send({ type })));
  await cluster.advance(10);
  await ref.getSnapshot();
  await cluster.advance(6_000);
  const reason = await ref.suspension();
  await ref.skip();
  await ref.retry();
  t.same((await linesOf(ref)).slice(1), [
    'send badAssign unpaid bug',
    'send badAction unpaid bug',
    'send badAssign unpaid bug',
    'send badTimer unpaid',
    'timer badAssign unpaid bug',
    'timer badAssign unpaid bug',
    `suspension suspension unpaid ${reason}`,
    'skip skip unpaid',
  ]);
});

test('a failed instance keeps its history through retry(), and a failed creation has none', async (t) => {
  const cluster = new TestCluster();
  const m = createMachine({
    initial: 'a',
    states: { a: { invoke: { id: 'job', src: charge, input: 'down' } } },
  });
  const machines = { m, bad: createMachine({ entry: fail }) };
  const host = cluster.start(m, { machines, history: true });
  const ref = await host.create('1');
  await cluster.advance();
  await ref.retry();
  await cluster.advance();
  const failure = 'actor job xstate.error.actor.job a down';
  t.same((await linesOf(ref)).slice(1), [failure, 'retry retry a', failure]);
  await t.rejects(host.create('1', {}, 'bad'), { code: 'STEP_FAILED' });
  await t.rejects(host.get('1', 'bad').history(), { code: 'NOT_FOUND' });
});

test('an instance that a message creates has a creation time and both steps', async (t) => {
  const cluster = new TestCluster();
  const target = () => instanceRef('m', 'new', { create: {} });
  const parent = createMachine({ entry: sendTo(target, { type: 'note' }) });
  const host = cluster.start(order, { machines: { m: order, parent }, history: true });
  await host.create('1', {}, 'parent');
  await cluster.advance();
  const ref = host.get('new');
  t.same(await linesOf(ref), ['create xstate.init unpaid', 'message parent/1 note unpaid']);
  t.same((await ref.times()).createdAt, new Date(1));
});

test('history is bounded, hides what it must, and shows gaps', async (t) => {
  const cluster = new TestCluster();
  const constants = { database: new URL('postgres://user:secret@db') };
  const ref = await cluster.start(order, { constants, history: { maxBytes: 1024 } }).create('1');
  const cycle: unknown[] = [];
  cycle.push(cycle);
  for (const data of [cycle, 'x'.repeat(300), [constants.database, new Set([1n]), ref]]) {
    await ref.send({ type: 'note', data });
  }
  t.same(
    (await ref.history({ limit: 3 })).map((it) => it.truncated ?? it.event['data']),
    [true, true, ['[constant database]', ['1n'], '[actor 1]']],
  );
  for (let left = 6; left > 0; left--) await ref.send({ type: 'note', data: 'é'.repeat(90) });
  t.same(await numbersOf(ref), [7, 8, 9, 10]);
  await cluster.start(order).get('1').send({ type: 'note' });
  const brief = cluster.start(order, { history: { maxSteps: 2, eventData: false } });
  await brief.get('1').send({ type: 'note', card: 'secret' });
  t.same(await numbersOf(ref), [10, 12]);
  t.same((await ref.history())[1]?.event, { type: 'note' });
  t.same(await numbersOf(await cluster.start(order).create('2')), []);
  for (const history of [
    5,
    [],
    { maxSteps: 0 },
    { maxBytes: 1 },
    { eventData: 0 },
    { eventdata: false },
  ]) {
    t.throws(() => cluster.start(order, { history: history as never }), { code: 'USAGE' });
  }
});

test('a snapshot ignores later steps, and a deleted history frees its memory', async (t) => {
  const [shard, copy] = [new DurableMachine(0, () => {}), new DurableMachine(0, () => {})];
  const context = { index: 0, timeMicros: 1_000, nowMicros: 1_000, offsetMicros: 6_000 };
  let expected = 0;
  const commit = (record: string, operation: typeof COMMIT = TRACKED_COMMIT): void => {
    const history = { isUpdate: true, steps: [Buffer.from(record)], stepsMax: 8, bytesMax: 10_000 };
    const request = { ...PLAIN_COMMIT, host: 'h', key: 'm/1', expected, record, history };
    expected = decodeReply(COMMIT, shard.apply(encodeRequest(operation, request), context)).version;
  };
  commit('old', COMMIT);
  t.equal(concatenate([...shard.snapshot()])[0], 1, 'a `COMMIT` keeps snapshot version 1');
  commit('a');
  const snapshot = shard.snapshot();
  for (let left = 100; left > 0; left--) commit('b'.repeat(1_000));
  copy.restore(concatenate([...snapshot]));
  const reply = copy.read(encodeRequest(HISTORY, { key: 'm/1', limit: Infinity }), context);
  t.same(decodeReply(HISTORY, reply)[0]?.steps, [{ number: 1, atMs: 7, body: Uint8Array.of(97) }]);
  const { bufferBytes } = shard.memoryUse();
  t.ok(bufferBytes > 8_000 && bufferBytes < 11_000, `${bufferBytes} bytes`);
  commit('');
  t.equal(shard.memoryUse().bufferBytes, 0);
});

test('list pages and filters by time across shards, before and after a sweep', async (t) => {
  const cluster = new TestCluster(3);
  cluster.sweeps = true;
  const old = cluster.start(order);
  for (const id of '123456789') {
    await old.create(id);
    await cluster.advance(1);
  }
  await old.get('3').send({ type: 'pay' });
  await cluster.advance();
  old.kill();
  const host = cluster.start(createMachine({ initial: 'open', states: { open: {}, shut: {} } }), {
    history: true,
    migrate: { m: ({ value }) => ({ value: value === 'unpaid' ? 'open' : 'shut', context: {} }) },
  });
  const idsOf = async (range: ListRangeOptions, state?: string): Promise<string> => {
    const ids: string[] = [];
    for (let cursor: string | undefined; ;) {
      const page = await listed(host, { ...range, cursor, limit: 2 }, state);
      ids.push(...page.ids);
      if (page.ids.length < 2) return ids.sort().join('');
      t.equal(page.ids.length, 2);
      cursor = page.cursor;
      for (const shard of [0, 1, 2]) cluster.store.move(shard);
    }
  };
  for (const ms of [0, 20_000]) {
    await cluster.advance(ms);
    t.equal(await idsOf({}), '123456789');
    t.equal(await idsOf({ createdSince: 2, createdBefore: new Date(8) }, 'open'), '24567');
    t.equal(await idsOf({ updatedBefore: 5 }), '124');
    t.equal(await idsOf({ updatedSince: 9 }), '39');
  }
  t.match(await host.get('1').history(), [{ source: 'migration', from: 'unpaid', to: 'open' }]);
  const first = await listed(host, { limit: 1 });
  await host.get(first.ids[0] as string).delete();
  t.equal((await listed(host, { cursor: first.cursor })).ids.length, 8);
  for (const range of [{ limit: -1 }, { cursor: 'x.0.1' }, { createdBefore: new Date('x') }]) {
    await t.rejects(listed(host, range), { code: 'USAGE' });
  }
});

test('the events that a finished instance ignores leave no trace', async (t) => {
  const cluster = new TestCluster();
  const end = sendTo(instanceRef('m', '1'), { type: 'end' });
  const open = { on: { end: 'done', post: { actions: [end, end] } } };
  const m = createMachine({ initial: 'open', states: { open, done: { type: 'final' } } } as never);
  const worker = cluster.start(m, { history: true });
  const ref = await worker.create('1');
  await (await worker.create('2')).send({ type: 'post' });
  await cluster.advance(1_000);
  const times = await ref.times();
  t.equal((await ref.send({ type: 'end' }, { idempotencyKey: 'k' })).status, 'done');
  t.same([await numbersOf(ref), await ref.times()], [[1, 2], times]);
});

test('a rolled-back step gives no subscriber a snapshot', async (t) => {
  const cluster = new TestCluster();
  const on = { badAssign: { actions: assign(fail) }, badAction: { actions: fail } };
  const m = createMachine({ after: { 9000: {} }, on } as never);
  const ref = await cluster.start(m, { history: true }).create('1');
  const [local, remote] = [t.captureFn(() => {}), t.captureFn(() => {})];
  ref.subscribe(local);
  cluster.start(m).get('1').subscribe(remote);
  await cluster.advance();
  for (const type of Object.keys(on)) await t.rejects(ref.send({ type }), /bug/);
  await ref.send({ type: 'other' });
  await cluster.advance();
  t.same([local.calls.length, remote.calls.length], [2, 2]);
});
