// biome-ignore-all lint/suspicious/noExplicitAny: the modules have no types.
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { partitionsOf } from '../../../src/services/system/messaging/addresses.js';
import { until } from '../../until.js';
import { FOREVER, starterOf } from './module-project.js';

const SHOP = `import { appendFileSync, existsSync } from 'node:fs';
import { enqueueActions } from 'xstate';
const charge = fromPromise(async ({ input }) => {
  appendFileSync(input.folder + '/' + input.key, 'x');
  if (input.key === 'slow') await new Promise(() => {});
  if (!existsSync(input.folder + '/repaired')) throw new TypeError('fetch failed');
  return { body: { id: 7 } };
});
const order = createMachine({
  id: 'order',
  context: ({ self }) => ({ key: self.id.split('#')[1] ?? self.id, cents: 4200 }),
  initial: 'open',
  states: {
    open: {
      after: { 900000: 'expired', 600000: { actions: () => {} } },
      on: { pay: 'paying', ship: 'shipping', expire: 'expired', throw: { actions: () => JSON.parse('{') } },
    },
    paying: {
      after: { 700000: 'expired' },
      invoke: {
        id: 'payment',
        src: 'charge',
        input: ({ context, event }) => ({ key: context.key, folder: event.folder }),
        onDone: { target: 'paid', actions: assign({ id: ({ event }) => event.output.body.id }) },
      },
    },
    shipping: { initial: 'packed', states: { packed: {}, sent: {} } },
    paid: {},
    expired: { type: 'final' },
  },
}, { actors: { charge } });
const targetOf = (to) => (to.includes('#') ? member(...to.split('#')) : peer(to));
const flood = createMachine({ on: { go: { actions: enqueueActions(({ event, enqueue }) => {
  for (let n = 0; n < event.count; n++) enqueue.sendTo(targetOf(event.to), { type: 'noise' });
}) } } });
export default defineSystem({
  actors: { single: { machine: order, persist: true }, plain: { machine: order, persist: false }, flood: { machine: flood, persist: false } },
  families: {
    order: { machine: order, persist: true, keepDeadlines: false },
    kept: { machine: order, persist: true },
    cart: { machine: order, persist: false, membersMax: 1 },
  },
});`;

test('a failed member can be read and retried, and the others are not repeated', async (t) => {
  const folder = t.testdir();
  const system = await starterOf(t, { shop: SHOP })('shop');
  const orders = system.families.order;
  const order = orders.get('A');
  for (const key of ['slow', 'A']) await orders.get(key).send({ type: 'pay', folder }, FOREVER);
  await t.rejects(
    order.waitFor(() => false),
    { code: 'ACTOR_FAILED' },
  );
  await t.rejects(order.getSnapshot(FOREVER), { code: 'ACTOR_FAILED', message: /retry\(\)/ });
  const { status, isRunning, snapshot, error, invokes, timers } = await order.inspect(FOREVER);
  t.same(
    [status, isRunning, snapshot.value, snapshot.context.cents],
    ['failed', false, 'paying', 4200],
  );
  t.match(error, { name: 'TypeError', message: /fetch failed/ });
  t.has(invokes, [{ id: 'payment', src: 'charge', input: { key: 'A', folder } }]);
  t.equal(invokes[0].outcome.error.message, 'fetch failed');
  t.has(timers, [{ delayMs: 700_000, remainingMs: 700_000, dueAt: undefined }]);
  const keys = async (options: object) =>
    (await orders.list({ ...options, ...FOREVER })).map((it: any) => it.key);
  t.same(await keys({ state: 'paying' }), ['slow']);
  t.same(await keys({ state: 'paying', status: 'failed' }), ['A']);
  t.has(await orders.count(FOREVER), { total: 2, failed: 1, states: { paying: 1, open: 0 } });
  t.has(system.health().families.order, { status: 'running', exceptions: 1 });

  writeFileSync(join(folder, 'repaired'), '');
  t.equal((await order.retry(FOREVER)).value, 'paying');
  t.equal((await order.waitFor((it: any) => it.matches('paid'))).context.id, 7);
  t.equal((await orders.get('slow').retry(FOREVER)).value, 'paying');
  t.has(await orders.get('slow').inspect(FOREVER), {
    isRunning: true,
    invokes: [{ id: 'payment' }],
  });
  t.equal(readFileSync(join(folder, 'slow'), 'utf8'), 'x');
  await t.rejects(orders.get('none').retry(FOREVER), { code: 'NOT_FOUND' });
  t.equal(await orders.get('none').inspect(FOREVER), undefined);

  const { single } = system.actors;
  rmSync(join(folder, 'repaired'));
  await single.send({ type: 'pay', folder }, FOREVER);
  await t.rejects(
    single.waitFor(() => false),
    { code: 'ACTOR_FAILED' },
  );
  t.has(await single.inspect(FOREVER), {
    status: 'failed',
    snapshot: { value: 'paying' },
    error: { name: 'TypeError' },
  });
  t.has(system.health(), {
    isRunning: false,
    actors: { single: { status: 'failed', exceptions: 1 } },
  });
  t.match(JSON.stringify(system.health().actors.single.lastError), /fetch failed/);
  t.match(JSON.stringify((await single.inspect(FOREVER)).error), /fetch failed/);
});

test('list filters and pages, count adds up, and timers have due times', async (t) => {
  const system = await starterOf(t, { shop: SHOP })('shop');
  const { order: orders, kept, cart } = system.families;
  const keys = ['', '#@%', ...Array.from({ length: 60 }, (_, at) => `k${at}`)];
  const types = ['noise', 'ship', 'expire'];
  await Promise.all(keys.map((key, at) => orders.get(key).send({ type: types[at % 3] }, FOREVER)));
  t.same((await orders.list(FOREVER))[0], { key: '', status: 'active' });
  for (const [options, rest] of [
    [{ state: 'open' }, 0],
    [{ state: 'shipping.packed' }, 1],
    [{ state: { shipping: 'packed' } }, 1],
    [{ status: 'done' }, 2],
  ] as const) {
    const listed: any[] = [];
    for (let length = -1; listed.length > length;) {
      length = listed.length;
      listed.push(
        ...(await orders.list({ ...options, limit: 2, cursor: listed.at(-1)?.cursor, ...FOREVER })),
      );
    }
    t.same(
      listed.map((it) => it.key),
      keys.filter((_, at) => at % 3 === rest).sort(),
    );
    t.same(listed[0].state, ['open', { shipping: 'packed' }, 'expired'][rest]);
  }
  for (const bad of [
    { state: 'opne' },
    { state: 3 },
    { status: 'open' },
    { limit: -1 },
    { cursor: 'k1' },
  ]) {
    await t.rejects(orders.list(bad), { code: 'USAGE' });
  }
  const counts = await orders.count(FOREVER);
  t.same(counts, {
    total: 62,
    failed: 0,
    states: {
      open: 21,
      paying: 0,
      shipping: 21,
      'shipping.packed': 21,
      'shipping.sent': 0,
      paid: 0,
      expired: 20,
    },
  });

  for (const ref of [
    orders.get('new'),
    kept.get('new'),
    cart.get('new'),
    system.actors.single,
    system.actors.plain,
  ]) {
    await ref.send({ type: 'noise' }, FOREVER);
    const timers = await ref.timers(FOREVER);
    t.same(
      timers.map((it: any) => it.event.type),
      ['xstate.after.600000.order.open', 'xstate.after.900000.order.open'],
    );
    t.ok(Math.abs(timers[1].dueAt - timers[0].dueAt - 300_000) < 60_000, ref.name);
    t.ok(timers[0].dueAt > Date.now() && timers[0].remainingMs <= 600_000, ref.name);
  }
  const dueTimes = async () => (await kept.get('new').timers(FOREVER)).map((it: any) => it.dueAt);
  const before = await dueTimes();
  await system.kill('kept');
  t.has(await kept.get('new').inspect(), { status: 'active', isRunning: false });
  t.same(await dueTimes(), before);
  t.equal(await kept.get('none').inspect(), undefined);
});

test('health counts waiting and dropped messages, also those of a crash', async (t) => {
  const system = await starterOf(t, { shop: SHOP })('shop');
  const flood = (to: string, count: number) =>
    system.actors.flood.send({ type: 'go', to, count }, FOREVER);
  const messages = { waiting: 0, outgoing: 0, deadLetters: 0, dropped: 0, ignored: 0 };
  const counts = { ...messages, retryingPromises: 0, waitingPromises: 0, exceptions: 0 };
  const idle = { status: 'running', ...counts, lastError: undefined };
  await flood('single', 5);
  await until(() => system.health().actors.single.waiting === 0);
  t.same(system.health(), {
    isRunning: true,
    actors: { single: idle, plain: idle, flood: idle },
    families: { order: idle, kept: idle, cart: idle },
  });
  for (const [name, placed, to] of [
    ['single', ['single'], 'single'],
    ['order', partitionsOf('order'), 'order#A'],
  ] as const) {
    const health = () => system.health().actors[name] ?? system.health().families[name];
    for (const it of placed) system.actorSystem.pause(it);
    await flood(to, 100);
    t.has(health(), { waiting: 100, dropped: 0 });
    await system.kill(name);
    await flood(to, 10);
    t.has(health(), { status: 'stopped', waiting: 0, dropped: 110 });
    await system.restart(name);
    await (system.actors[name] ?? system.families[name].get('A'))
      .send({ type: 'throw' }, FOREVER)
      .catch(() => {});
    await until(() => health().lastError !== undefined);
    t.has(health(), { status: 'running', waiting: 0, dropped: 110, exceptions: 1 });
  }
  await flood('cart#A', 1);
  await until(() => system.health().families.cart.waiting === 0);
  await flood('cart#B', 3);
  await until(() => system.health().families.cart.waiting === 0);
  t.equal(system.health().families.cart.dropped, 3);
});
