import { test } from 'tap';
import {
  type AnyActorRef,
  type AnyEventObject,
  assign,
  createMachine,
  emit,
  forwardTo,
  fromCallback,
  fromPromise,
  sendTo,
} from 'xstate';
import { READ, TRACKED_COMMIT } from '../../../../actors/durable/protocol.js';
import { idempotencyKeyOf, instanceRef, startDurable } from '../../../../src/entry/durable.js';
import { previewOf } from '../../../../src/services/durable/api/queries.js';
import { COMMANDS } from '../../../../src/services/durable/definition.js';
import { call } from '../../../../src/services/durable/host/calls.js';
import { collect } from '../../../garbage.js';
import {
  deploy,
  errorCodes,
  HEARTBEAT_MS,
  Jobs,
  KEEP,
  LEASE_MS,
  loseRequests,
  outcomeOf,
  storedView,
} from '../fixtures.js';
import { account, order } from '../machines.js';
import { TestCluster } from '../test-cluster.js';

const BOOM = new Error('boom');
const boom = (): never => {
  throw BOOM;
};

/** Appends the item of each `add` event to a list. */
const list = createMachine({
  context: { items: [] as unknown[] },
  on: {
    add: { actions: assign({ items: ({ context, event }) => [...context.items, event['item']] }) },
    throw: { actions: [assign({ items: ['lost'] }), assign(boom)] },
  },
});
const add = (item: unknown) => ({ type: 'add', item });

/** A machine whose promise the test settles. */
function paying() {
  const runs: { key: string; signal: AbortSignal; resolve(value: string): void }[] = [];
  const charge = fromPromise<string, { cents: number }>(({ self, signal }) => {
    return new Promise((resolve) => runs.push({ key: idempotencyKeyOf(self), signal, resolve }));
  });
  return { runs, machine: order.provide({ actors: { charge } }) };
}

test('send: a cached instance needs one commit and no read, and calls share a commit', async (t) => {
  const cluster = new TestCluster();
  const ref = await cluster.start(list).create('1');
  const { once, read } = cluster.requests;
  await ref.send(add(0));
  const snapshots = await Promise.all([1, 2, 3].map((item) => ref.send(add(item))));
  t.same(cluster.requests, { once: once + 2, read });
  t.same(
    snapshots.map(({ context }) => context.items.join('')),
    ['01', '012', '0123'],
  );
});

test('send: two processes lose no event, and deduplicate by idempotency key', async (t) => {
  const cluster = new TestCluster();
  const a = await cluster.start(list).create('1');
  const b = cluster.start(list).get('1');
  await Promise.all([a.send(add('a')), b.send(add('b'))]);
  await Promise.all([a, a, b].map((ref) => ref.send(add('c'), { idempotencyKey: 'k' })));
  for (const ref of [a, b]) t.same((await ref.getSnapshot()).context.items, ['a', 'b', 'c']);
});

test('send: a failed step rejects alone and stores nothing', async (t) => {
  const cluster = new TestCluster();
  const ref = await cluster.start(list, { maxRecordBytes: 500 }).create('1');
  const bad = [{ type: 'throw' }, add(() => {}), add(new WeakMap()), add('x'.repeat(500))];
  const results = await Promise.allSettled([add(1), ...bad, add(2)].map((it) => ref.send(it)));
  t.match(results.slice(1, -1), [
    { reason: { code: 'STEP_FAILED', cause: { message: 'boom' } } },
    { reason: { code: 'STEP_FAILED', message: /a function at 'items' cannot be stored/ } },
    { reason: { code: 'STEP_FAILED', message: /an instance of WeakMap/ } },
    { reason: { code: 'LIMIT', message: /maxRecordBytes is 500/ } },
  ]);
  t.same((await cluster.start(list).get('1').getSnapshot()).context.items, [1, 2]);
});

test('send: the event is copied, and an aborted call that is still queued has no effect', async (t) => {
  const ref = await new TestCluster().start(list).create('1');
  const [item, abort] = [{ n: 1 }, new AbortController()];
  const aborted = ref.send(add('never'), { signal: abort.signal });
  const sent = ref.send(add(item));
  abort.abort();
  item.n = 2;
  await t.rejects(aborted, { code: 'INTERRUPTED', message: /no effect/ });
  t.same((await sent).context.items, [{ n: 1 }]);
});

test('timers: each instance has its own, which fires on time in another process', async (t) => {
  const cluster = new TestCluster();
  const first = cluster.start(order);
  for (const id of ['1', '2']) await first.create(id, { cents: 1, timeoutMs: 2_500 });
  await first.get('1').send({ type: 'pay' });
  await cluster.advance(1_000);
  first.kill();
  const ref = cluster.start(order).get('2');
  const seen: unknown[] = [];
  ref.subscribe(({ value }) => seen.push(value));
  await cluster.advance(1_499);
  t.match(await ref.timers(), [{ remainingMs: 1 }]);
  t.same(seen, ['unpaid']);
  await cluster.advance(1);
  t.same(seen, ['unpaid', 'cancelled']);
});

test('timers: a process without the machine leaves them, and they precede a send', async (t) => {
  const cluster = new TestCluster();
  const first = cluster.start(order);
  await first.create('1', { cents: 1, timeoutMs: 100 });
  first.kill();
  cluster.start(list, { machines: { list } });
  await cluster.advance(3 * LEASE_MS);
  t.same(cluster.errors, []);
  t.equal((await cluster.start(order).get('1').send({ type: 'pay' })).value, 'cancelled');
});

test('timers: a step that throws is reported, and retried until a fix is deployed', async (t) => {
  const cluster = new TestCluster();
  const machine = createMachine({
    initial: 'a',
    states: { a: { after: { 10: { target: 'b', actions: 'work' } } }, b: {} },
  });
  const broken = cluster.start(machine.provide({ actions: { work: assign(boom) } }));
  await broken.create('1');
  await cluster.advance(LEASE_MS + 10);
  t.same(
    cluster.errors.map(({ cause }) => cause),
    [BOOM, BOOM],
  );
  await broken.close();
  const waiting = cluster.start(machine).get('1');
  t.equal((await waiting.getSnapshot()).value, 'b');
});

test('promises: another process takes over after the lease, with the same key', async (t) => {
  const cluster = new TestCluster();
  const { runs, machine } = paying();
  const [first, second] = [cluster.start(machine), cluster.start(machine)];
  await (await first.create('1', { cents: 1 })).send({ type: 'pay' });
  await cluster.advance(3 * LEASE_MS);
  t.equal(runs.length, 1, 'a live process keeps its job');
  first.kill();
  await cluster.advance(LEASE_MS + 1_000);
  t.same(
    runs.map(({ key }) => key),
    [runs[0]?.key, runs[0]?.key],
  );
  runs[1]?.resolve('second');
  const { context } = await second.get('1').waitFor((it) => it.matches('paid'));
  t.equal(context.receipt, 'second');
});

test('promises: leaving the state aborts the signal, and a stale result is ignored', async (t) => {
  const cluster = new TestCluster();
  const { runs, machine } = paying();
  const [first, second] = [cluster.start(machine), cluster.start(machine)];
  await (await first.create('1', { cents: 1 })).send({ type: 'pay' });
  await second.get('1').delete();
  await (await second.create('1', { cents: 2 })).send({ type: 'pay' });
  runs[0]?.resolve('stale');
  await cluster.advance();
  t.not(runs[0]?.key, runs[1]?.key);
  t.equal((await first.get('1').getSnapshot()).value, 'paying');
  await first.get('1').send({ type: 'cancel' });
  await cluster.advance();
  t.same(
    runs.map(({ signal }) => signal.aborted),
    [true, true],
  );
});

test('promises: a rejection that no state handles is stored as the error', async (t) => {
  const cluster = new TestCluster();
  const machine = createMachine({ invoke: { src: fromPromise(async () => boom()) } });
  await cluster.start(machine).create('1');
  await cluster.advance();
  const ref = cluster.start(machine).get('1');
  t.match(await ref.getSnapshot(), { status: 'error', error: { message: 'boom' } });
  const failure = { code: 'INSTANCE_FAILED', cause: { message: 'boom' } };
  await t.rejects(ref.send({ type: 'late' }), failure);
  await cluster.advance(60_000);
  t.match(cluster.errors, { 0: failure, length: 1 }, 'the failure is reported once');
});

test('create: an instance whose context throws is not created', async (t) => {
  const host = new TestCluster().start(createMachine({ context: () => boom() }));
  await t.rejects(host.create('1'), { code: 'STEP_FAILED', message: /m\/1 was not created.*boom/ });
  await t.rejects(host.get('1').getSnapshot(), { code: 'NOT_FOUND' });
});

test('callbacks: events cross processes, and close() hands the callback over', async (t) => {
  const cluster = new TestCluster();
  const log: string[] = [];
  const echoIn = (name: string) => {
    const src = fromCallback(({ receive, sendBack }) => {
      log.push(`start ${name}`);
      receive(() => sendBack({ type: 'pong', name }));
      return () => log.push(`stop ${name}`);
    });
    return createMachine({
      invoke: { id: 'echo', src },
      on: { ping: { actions: forwardTo('echo') }, pong: { actions: emit(({ event }) => event) } },
    });
  };
  const first = cluster.start(echoIn('a'));
  await first.create('1');
  const ref = cluster.start(echoIn('b')).get('1');
  ref.on('pong', (event) => log.push(`pong ${event.name}`));
  await ref.send({ type: 'ping' });
  await cluster.advance();
  await first.close();
  await cluster.advance(1_000);
  await ref.send({ type: 'ping' });
  await cluster.advance();
  t.same(log, ['start a', 'pong a', 'stop a', 'start b', 'pong b']);
});

test('messages: references travel in inputs and events, so an instance can reply', async (t) => {
  const cluster = new TestCluster();
  const asker = createMachine({
    context: ({ input }) => ({ peer: input as AnyActorRef, answers: 0 }),
    on: {
      go: {
        actions: sendTo(
          ({ context }) => context['peer'],
          ({ self }) => ({ type: 'ask', replyTo: self }),
          { delay: 10 },
        ),
      },
      ask: {
        actions: sendTo(({ event }) => (event as AnyEventObject)['replyTo'], { type: 'answer' }),
      },
      answer: { actions: assign({ answers: ({ context }) => context['answers'] + 1 }) },
    },
  });
  const process = cluster.start(asker, { cacheSize: 0 });
  const b = await process.create('b', instanceRef('m', 'a'));
  const a = await process.create('a', b);
  await Promise.all([a.send({ type: 'go' }), b.send({ type: 'go' })]);
  await cluster.advance(10);
  for (const ref of [a, b]) t.equal((await ref.getSnapshot()).context.answers, 1);
});

test('messages: one to a missing instance waits, and blocks no other', async (t) => {
  const cluster = new TestCluster();
  const process = cluster.start(account, { machines: { account } });
  const [a, b] = await Promise.all(
    ['a', 'b'].map((id) => process.create(id, undefined, 'account')),
  );
  for (const to of ['missing', 'b']) await a?.send({ type: 'transfer', to, cents: 1 });
  await b?.waitFor(({ context }) => context.cents === 101);
  const late = await process.create('missing', undefined, 'account');
  t.same([(await late.getSnapshot()).context.cents, cluster.errors], [101, []]);
});

test('expiry: only finished instances are deleted, after their time', async (t) => {
  const cluster = new TestCluster();
  const process = cluster.start(order, { expireAfterMs: 1_000 });
  const done = await process.create('1', { cents: 1 });
  await done.send({ type: 'cancel' });
  await cluster.advance(999);
  const active = await process.create('2', { cents: 1 });
  t.equal((await done.send({ type: 'pay' })).status, 'done');
  await cluster.advance(1);
  await t.rejects(done.send({ type: 'pay' }), { code: 'NOT_FOUND' });
  t.equal((await active.getSnapshot()).status, 'active');
});

test('limits: calls beyond maxPending or maxInstances are refused until there is capacity', async (t) => {
  const cluster = new TestCluster();
  const process = cluster.start(list, { maxPending: 2, maxInstances: 1 });
  const ref = await process.create('1');
  const sends = [ref.send(add(1)), ref.send(add(2))];
  await t.rejects(ref.send(add(3)), { code: 'LIMIT', message: /maxPending/ });
  await Promise.all(sends);
  const subscription = ref.subscribe(() => {});
  await t.rejects(process.create('2'), { code: 'LIMIT', message: /maxInstances/ });
  subscription.unsubscribe();
  await cluster.advance();
  await t.resolves(process.create('2'));
  t.same((await ref.getSnapshot()).context.items, [1, 2]);
});

test('bad input is refused with advice', async (t) => {
  const machines = { list };
  const options: [unknown, RegExp][] = [
    [undefined, /at least one machine/],
    [{ machines: list }, /at least one machine/],
    [{ machines: [list] }, /must be an object, not an array/],
    [{ machines: { list: list.config } }, /not an XState 5 machine/],
    [{ machines: { 'a/b': list } }, /slash/],
    [{ machines, datadir: 'x' }, /did you mean 'dataDir'/],
    [{ machines, migrate: () => {} }, /for each machine name/],
    [{ machines, expireAfterMs: { other: 1 } }, /not in 'machines'/],
    [{ machines, leaseMs: Number.NaN }, /leaseMs must be a whole number/],
  ];
  for (const [given, message] of options) {
    await t.rejects(startDurable(given as never), { code: 'USAGE', message });
  }
  const ref = await new TestCluster().start(list).create('1');
  for (const event of ['add', null, { type: 'xstate.stop' }]) {
    await t.rejects(ref.send(event), { code: 'USAGE' });
  }
  await t.rejects(ref.send(add(1), { idempotencyKey: '' }), { code: 'USAGE' });
  await t.rejects(ref.send(add(1), { timeoutMs: -1 }), { code: 'USAGE' });
  t.throws(() => instanceRef('m', 42 as never), { code: 'USAGE' });
  t.same((await ref.getSnapshot()).context.items, []);
});

/** Stores an instance with a callback and a timer, which the machine `next` must migrate. */
async function beforeTakeover(settings: Partial<TestCluster> = {}, timerMs = 500) {
  const [cluster, jobs] = [Object.assign(new TestCluster(), settings), new Jobs()];
  const config = { invoke: { src: jobs.callback }, after: { [timerMs]: {} } };
  const old = cluster.start(createMachine({ ...config, version: '1' }));
  await old.create('1');
  await old.close();
  jobs.log.length = 0;
  return { cluster, log: jobs.log, next: createMachine({ ...config, version: '2' }) };
}

test('takeover: close() at any request ends the lease, and reports no error', async (t) => {
  for (let closesAt = 0; closesAt < 10; closesAt++) {
    const { cluster, log, next } = await beforeTakeover();
    const process = cluster.start(next, KEEP);
    let requests = 0;
    loseRequests(process, 'request', () => {
      if (requests++ === closesAt)
        queueMicrotask(() => process.close().then(() => log.push('closed')));
      return false;
    });
    await cluster.advance(LEASE_MS);
    const { name: host, usage } = process.backend.host;
    const { isOwner } = cluster.store.ask(0, READ, { host, key: 'm/1' });
    t.match(log.join(), /^(start,stop,)?closed$/);
    t.same([isOwner, usage.pendingCalls, cluster.errors], [false, 0, []], `request ${closesAt}`);
  }
});

test('takeover: it continues after an outage, and uses the capacity of one instance', async (t) => {
  const [cluster, jobs] = [new TestCluster(), new Jobs()];
  const machineOf = (version: string) => createMachine({ version, invoke: { src: jobs.callback } });
  const old = cluster.start(machineOf('1'));
  await old.create('1');
  await old.close();
  const process = cluster.start(machineOf('2'), { ...KEEP, maxInstances: 3 });
  const lost = new Set([TRACKED_COMMIT.code, READ.code]);
  loseRequests(process, 'request', (code) => lost.has(code));
  await cluster.advance(2 * LEASE_MS);
  lost.clear();
  await cluster.advance(2 * LEASE_MS);
  t.same([jobs.runs.length, process.backend.host.freeCapacity], [2, 2]);
});

test('takeover: the retries during an outage do not accumulate timers', async (t) => {
  const { cluster, next } = await beforeTakeover({}, 100 * LEASE_MS);
  const process = cluster.start(next, KEEP);
  const { loop } = process.backend.host.ports;
  const { after } = loop;
  const timers: WeakRef<object>[] = [];
  loop.after = (delayMs, run) => {
    const timer = after(delayMs, run);
    timers.push(new WeakRef(timer));
    return timer;
  };
  loseRequests(process, 'request', (code) => code === TRACKED_COMMIT.code || code === READ.code);
  const retainedAfterOutage = async (): Promise<number> => {
    await cluster.advance(5 * LEASE_MS);
    await collect();
    return timers.filter((it) => it.deref()).length;
  };
  const retained = await retainedAfterOutage();
  t.ok(retained > 0);
  t.equal(await retainedAfterOutage(), retained);
});

test('takeover: a failed migration is reported', async (t) => {
  const { cluster, next } = await beforeTakeover();
  await deploy(cluster, next, { migrate: { m: boom } });
  t.match(cluster.errors[0], { message: /boom/ });
});

test('preview: a new always may fail, and does not overtake a failed step', async (t) => {
  const cluster = new TestCluster();
  const after = { 10: { actions: assign(boom) } };
  const machineOf = (a: object) => createMachine({ initial: 'a', states: { a, b: {} } });
  const old = cluster.start(machineOf({ after }), { maxAttempts: 1 });
  await Promise.all([old.create('blocked'), cluster.advance(10)]);
  await old.create('healthy');
  await old.close();
  const preview = (id: string, always: unknown) => {
    const { host } = cluster.start(machineOf({ after, always }), KEEP).backend;
    return previewOf(host, storedView(cluster, id)).value;
  };
  t.same([preview('blocked', 'b'), preview('healthy', 'b')], ['a', 'b']);
  t.throws(() => preview('healthy', { target: 'b', actions: assign(boom) }), /boom/);
});

test('commands: only a host of the latest deploy that can run them claims them', async (t) => {
  const cluster = new TestCluster();
  const { host } = (await deploy(cluster, createMachine({ version: '1' }))).backend;
  const claims = () => host.claimedQueues(host.link(0)).includes(`${COMMANDS}m`);
  t.notOk(claims());
  host.onCommand = () => {};
  t.ok(claims());
  cluster.start(createMachine({ version: '2' }));
  await cluster.advance(HEARTBEAT_MS);
  t.notOk(claims());
});

test('limits: work that has started ignores maxPending, but not close()', async (t) => {
  const cluster = new TestCluster();
  const process = cluster.start(list, { maxPending: 1, maxInstances: 1 });
  const ref = await process.create('1');
  const requests = [
    { type: 'read' },
    { type: 'upgrade' },
    { type: 'read', isFollowUp: true },
  ] as const;
  const outcomes = () =>
    Promise.all(requests.map((it) => outcomeOf(call(process.backend, 'm/1', {}, () => it))));
  t.same(await outcomes(), ['ok', 'ok', 'ok']);
  ref.subscribe(() => {});
  await cluster.advance(HEARTBEAT_MS);
  t.same(errorCodes(cluster), [], 'a full host without due work reports nothing');
  await process.close();
  t.same(await outcomes(), ['CLOSED', 'CLOSED', 'CLOSED']);
});

test('concurrency: a result whose commit fails does not delay the next promise', async (t) => {
  const [cluster, { runs, machine }] = [new TestCluster(), paying()];
  const process = cluster.start(machine, { concurrency: { charge: 1 } });
  for (const id of '12') await (await process.create(id, { cents: 1 })).send({ type: 'pay' });
  loseRequests(process, 'request', (code) => code === TRACKED_COMMIT.code);
  runs[0]?.resolve('paid');
  await cluster.advance();
  t.equal(runs.length, 2);
});
