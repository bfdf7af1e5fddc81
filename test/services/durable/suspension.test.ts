/** Work that keeps failing suspends its instance, and no other instance. */
import { test } from 'tap';
import {
  type AnyEventObject,
  assign,
  createMachine,
  fromCallback,
  fromPromise,
  sendTo,
} from 'xstate';
import { instanceRef } from '../../../src/entry/durable.js';
import { TestCluster, type TestProcess } from './test-cluster.js';

const LEASE_MS = 5_000;

/** A function that throws until the test fixes it. */
function bug() {
  const it = {
    isFixed: false,
    runs: 0,
    run: () => {
      it.runs++;
      if (!it.isFixed) throw new Error('a bug');
      return {};
    },
  };
  return it;
}

function auction(entry: unknown) {
  const open = { on: { bid: 'sold' }, after: { 100: 'closed' } };
  const states = { open, sold: {}, closed: { entry: entry as never } };
  return createMachine({ initial: 'open', states });
}

function asking(ask: (id: string) => unknown, actions: unknown = []) {
  return createMachine({
    initial: 'asking',
    states: {
      asking: {
        invoke: {
          id: 'ask',
          src: fromPromise(async ({ input }) => ask(input as string)),
          input: ({ self }) => self.id,
          onDone: { target: 'answered', actions: actions as never },
          onError: { target: 'sorry', actions: assign(({ event }) => ({ error: event.error })) },
        },
      },
      answered: {},
      sorry: {},
    },
  });
}

test('a failing timer backs off, is suspended, and lets no event overtake it', async (t) => {
  const [cluster, close] = [new TestCluster(), bug()];
  const process = cluster.start(auction(assign(close.run)), { maxAttempts: 3 });
  const ref = await process.create('1');
  await cluster.advance(3 * LEASE_MS);
  t.equal(close.runs, 2);
  t.same(await process.count(), {
    total: 1,
    failed: 0,
    suspended: 0,
    retrying: 1,
    retryingPromise: 0,
    waiting: 0,
    states: { open: 1 },
  });
  await t.rejects(ref.send({ type: 'bid' }), { code: 'STEP_FAILED', message: /earlier step/ });
  cluster.store.move(0);
  await cluster.advance(20 * LEASE_MS);
  t.same(
    cluster.errors.map(({ code }) => code),
    [...Array(3).fill('STEP_FAILED'), 'SUSPENDED'],
  );
  await t.rejects(ref.send({ type: 'bid' }), { code: 'SUSPENDED', machine: 'm', id: '1' });
  t.match(await process.count(), { suspended: 1, retrying: 0 });
  await t.rejects(ref.retry(), /a bug/);
  t.match(await process.count(), { suspended: 1, retrying: 0 }, 'a failed retry() changes nothing');
  close.isFixed = true;
  t.equal((await ref.retry()).value, 'closed');
});

test('a timer whose plain action throws is not repeated, and skip() drops it', async (t) => {
  const [cluster, close] = [new TestCluster(), bug()];
  const ref = await cluster.start(auction(close.run)).create('1');
  await cluster.advance(3 * LEASE_MS);
  t.match(await ref.suspension(), /a timer.*after\.100.*a bug/);
  await ref.skip();
  t.same([(await ref.send({ type: 'bid' })).value, close.runs], ['sold', 1]);
});

test('skip() drops a bad message, and keeps the later ones in order', async (t) => {
  const machine = createMachine({
    types: { events: {} as AnyEventObject },
    context: { all: '' },
    on: {
      post: {
        actions: sendTo(instanceRef('m', 'shop'), ({ event }) => ({ ...event, type: 'memo' })),
      },
      memo: {
        actions: assign({ all: ({ context, event }) => context.all + event['memo'].trim() }),
      },
    },
  });
  const cluster = new TestCluster();
  const process = cluster.start(machine, { maxAttempts: 1 });
  const [shop, customer] = [await process.create('shop'), await process.create('customer')];
  for (const memo of ['a', undefined, 'b', 'c']) await customer.send({ type: 'post', memo });
  await cluster.advance(2 * LEASE_MS);
  const { once } = cluster.requests;
  await cluster.advance(2 * LEASE_MS);
  t.equal(cluster.requests.once, once, 'a suspended instance causes no commands');
  t.match(await shop.suspension(), "a message ('memo')");
  await shop.skip();
  await cluster.advance();
  t.equal((await shop.getSnapshot()).context.all, 'abc');
});

test('a result that cannot be stored takes onError', async (t) => {
  const keep = assign(({ event }) => ({ answer: (event as AnyEventObject)['output'] }));
  const machine = asking((id) => (id === 'large' ? 'x'.repeat(9_000) : new WeakMap()), keep);
  const cluster = new TestCluster();
  for (const id of ['large', 'opaque']) {
    const ref = await cluster.start(machine, { maxRecordBytes: 8_000 }).create(id);
    await cluster.advance();
    t.equal((await ref.getSnapshot()).value, 'sorry');
  }
});

test('a result whose step fails is kept, so a restart does not repeat the promise', async (t) => {
  const [cluster, step, calls] = [new TestCluster(), bug(), [] as string[]];
  const machine = asking((id) => calls.push(id), assign(step.run));
  const first = cluster.start(machine, { maxAttempts: 1 });
  for (const id of ['1', '2']) await first.create(id);
  await cluster.advance();
  first.kill();
  const second = cluster.start(machine);
  await cluster.advance(2 * LEASE_MS);
  t.match(await second.get('1').suspension(), "the result of the actor 'ask'");
  step.isFixed = true;
  t.equal((await second.get('1').retry()).value, 'answered');
  await t.rejects(second.get('2').skip(), { code: 'REFUSED', message: /succeeded.*force: true/ });
  t.equal((await second.get('2').skip({ force: true }))?.value, 'sorry');
  const { error } = (await second.get('2').getSnapshot()).context;
  t.match(error.message, /^the actor 'ask' succeeded, but skip\(\) has dropped its result/);
  t.same(calls, ['1', '2']);
});

test('skip() keeps a result even if it is the first call to find the expired lock', async (t) => {
  const cluster = new TestCluster();
  const machine = asking(
    () => 'paid',
    (): void => first.kill(),
  );
  const first = cluster.start(machine);
  await first.create('1');
  const ref = cluster.start(machine).get('1');
  await cluster.advance();
  cluster.stall(LEASE_MS);
  await t.rejects(ref.skip(), { code: 'REFUSED' });
  t.equal((await ref.retry()).value, 'answered');
});

for (const delayMs of [0, 3 * LEASE_MS]) {
  test(`a promise that crashes its process after ${delayMs} ms is suspended alone`, async (t) => {
    const cluster = new TestCluster();
    const running = new Map<string, number>();
    let [nowMs, crashes] = [0, 0];
    const machine = asking((id) => new Promise(() => running.set(id, nowMs)));
    let process: TestProcess = cluster.start(machine);
    for (const id of ['a', 'bad', 'c']) await process.create(id);
    for (; nowMs < 90 * LEASE_MS; nowMs += 1_000) {
      await cluster.advance(1_000);
      if (nowMs < (running.get('bad') ?? Infinity) + delayMs) continue;
      crashes++;
      running.clear();
      process.kill();
      process = cluster.start(machine);
    }
    t.equal(crashes, delayMs === 0 ? 5 : 6);
    t.same(
      cluster.errors.map(({ code, id }) => [code, id]),
      [['SUSPENDED', 'bad']],
    );
    t.same([...running.keys()].sort(), ['a', 'c']);
    if (delayMs === 0) t.equal((await process.get('bad').skip())?.value, 'sorry');
    else {
      await process.get('bad').retry();
      await cluster.advance();
      t.ok(running.has('bad'));
    }
  });
}

test('a timer whose assign crashes its process is suspended alone', async (t) => {
  const cluster = new TestCluster();
  let crashes = 0;
  const crash = assign(({ self }) => {
    if (self.id !== 'bad') return {};
    crashes++;
    process.kill();
    process = cluster.start(auction(crash));
    return {};
  });
  let process: TestProcess = cluster.start(auction(crash));
  for (const id of ['bad', 'good']) await process.create(id);
  await cluster.advance(30 * LEASE_MS);
  t.equal(crashes, 5);
  t.match(await process.get('bad').suspension(), /a timer.*after\.100/);
  t.same(
    cluster.errors.map(({ code, id }) => [code, id]),
    [['SUSPENDED', 'bad']],
  );
  t.equal((await process.get('good').getSnapshot()).value, 'closed');
});

test('clean restarts do not count as attempts', async (t) => {
  const cluster = new TestCluster();
  let starts = 0;
  const machine = asking(() => new Promise(() => starts++));
  for (let left = 8; left > 0; left--) {
    const process = cluster.start(machine);
    await process.create('1');
    await cluster.advance();
    await process.close();
  }
  t.same([starts, cluster.errors], [8, []]);
});

test('retry() continues a failed instance, with its children and timers', async (t) => {
  const [cluster, ship] = [new TestCluster(), bug()];
  const src = createMachine({
    initial: 'a',
    states: {
      a: { invoke: { src: fromPromise(async () => ship.run()), onDone: 'b' } },
      b: { type: 'final' },
    },
  });
  const machine = createMachine({
    initial: 'shipping',
    after: { 9000: '.late' },
    states: { shipping: { invoke: { src, onDone: 'shipped' } }, shipped: {}, late: {} },
  });
  const ref = await cluster.start(machine, { expireAfterMs: 2_000, cacheSize: 0 }).create('1');
  await cluster.advance(1_000);
  t.equal((await ref.getSnapshot()).status, 'error');
  ship.isFixed = true;
  await ref.retry();
  await cluster.advance(2_000);
  t.match(await ref.getSnapshot(), { status: 'active', value: 'shipped' });
  t.match(await ref.timers(), [{ remainingMs: 6_000 }]);
});

for (const command of ['retry', 'skip'] as const) {
  /** Calls `interfere` after the command's commit, just before the read of its result. */
  const run = async (interfere: (process: TestProcess) => unknown, options = {}) => {
    const [cluster, close] = [new TestCluster(), bug()];
    const machine = auction(assign(close.run));
    const process = cluster.start(machine, { maxAttempts: 1, maxPending: 1 });
    const ref = await process.create('1');
    await cluster.advance(LEASE_MS);
    close.isFixed = true;
    const { host } = process.backend;
    const call = host.call.bind(host);
    host.call = (key, request, done) =>
      call(key, request, (result) => {
        done(result);
        if (request.type === command) interfere(process);
      });
    return ref[command](options);
  };

  test(`a committed ${command}() never reports that it had no effect`, async (t) => {
    const message = /^\w+\(\) of m.1 has taken effect(?!.*no effect)/;
    const stop = new AbortController();
    const aborted = run(() => stop.abort('why'), { signal: stop.signal });
    await t.rejects(aborted, { code: 'INTERRUPTED', message, cause: 'why' });
    const timedOut = run((it) => it.disconnect(), { timeoutMs: 1 });
    await t.rejects(timedOut, { code: 'TIMEOUT', message });
    const closed = run((it) => it.close());
    await t.rejects(closed, { code: 'CLOSED', message });
    const atLimit = run((it) => {
      it.disconnect();
      it.create('2');
      setImmediate(it.reconnect);
    });
    t.equal((await atLimit)?.value, command === 'retry' ? 'closed' : 'open');
  });
}

test('onError names the event that a suspended instance has no capacity for', async (t) => {
  const cluster = new TestCluster();
  let send = (_: AnyEventObject): void => {};
  const src = fromCallback(({ sendBack }) => {
    send = sendBack;
  });
  const after = { 100: { actions: assign(bug().run) as never } };
  const machine = createMachine({ invoke: { id: 'feed', src }, after });
  await cluster.start(machine, { maxAttempts: 1 }).create('1');
  await cluster.advance(LEASE_MS);
  for (const type of ['first', 'second']) send({ type, text: 'x'.repeat(600_000) });
  await cluster.advance();
  t.match(cluster.errors.at(-1), { code: 'SUSPENDED', message: /'second' .*'feed' was dropped/ });
});
