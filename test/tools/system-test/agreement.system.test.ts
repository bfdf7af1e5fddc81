/** One suite runs against `startSystem` and `testSystem`. Both must give the same results. */
import { type Test, test } from 'tap';
import type { ConclaveError } from '../../../src/runtime/support/errors.js';
import { type RunningSystem, startSystem } from '../../../src/services/system/index.js';
import type { ThreadsOnly } from '../../../src/services/system/options.js';
import { type TestSystemOptions, testSystem } from '../../../src/tools/system-test/index.js';
import shop, { TIMER_MS } from '../../fixtures/shop-system.js';
import { until } from '../../until.js';

const module = new URL('../../fixtures/shop-system.js', import.meta.url);
const FOREVER = { timeoutMs: Infinity };
const tea = { type: 'add', name: 'tea' };

type System = Omit<RunningSystem<typeof shop>, ThreadsOnly>;

interface Subject extends System {
  /** Lets at least this much time pass while the call is pending. */
  within<T>(ms: number, call: Promise<T>): Promise<T>;
  /** Checks the code and the reason of a rejection. The two systems must have the same message. */
  rejects(call: Promise<unknown>, expected: string): Promise<void>;
}

interface Setup extends TestSystemOptions {
  /** The case has exceptions that no caller receives, which only `testSystem` turns into errors. */
  readonly throws?: true;
}

function agree(name: string, run: (t: Test, subject: Subject) => Promise<void>, setup: Setup = {}) {
  const { throws, ...options } = setup;
  const messagesOf = async (
    t: Test,
    system: System,
    within: Subject['within'],
  ): Promise<string[]> => {
    const messages: string[] = [];
    const rejects: Subject['rejects'] = async (call, expected) => {
      const error = (await call.then(
        () => new Error('resolved'),
        (it) => it,
      )) as ConclaveError;
      t.equal(`${error.code} ${error.reason ?? ''}`.trim(), expected, error.message);
      messages.push(`${error.message} <- ${Object(error.cause).message}`);
    };
    await run(t, Object.assign(system, { within, rejects }));
    return messages;
  };
  void test(`startSystem and testSystem: ${name}`, async (t) => {
    const real = await startSystem<typeof shop>({
      ...options,
      module,
      dataDir: t.testdir(),
      fsync: false,
      shareThreads: true,
      threads: 1,
      onEvent: () => {},
    });
    const expected = await messagesOf(t, real, (_, call) => call).finally(real.close);
    const fake = testSystem(shop, options);
    const within: Subject['within'] = async (ms, call) => {
      await fake.advance(ms).catch((error) => t.match([throws, error.code], [true, 'APP']));
      return call;
    };
    t.same(await messagesOf(t, fake, within), expected);
    if (throws) await t.rejects(fake.close(), { code: 'APP', cause: { message: 'broken' } });
    else await fake.close();
  });
}

agree('messages, replies, invokes and subscriptions', async (t, { actors, families }) => {
  const order = families.order.get('a#1');
  const states: unknown[] = [];
  const completed = new Promise<void>((complete) => {
    order.subscribe({ next: ({ value }) => states.push(value), complete });
  });
  t.equal(await order.getSnapshot(FOREVER), undefined);
  await order.send(tea, FOREVER);
  t.same(await order.ask({ type: 'name' }, FOREVER), { type: 'name', id: 'a#1' });
  await order.send({ type: 'pay' }, FOREVER);
  await actors.stock.waitFor(({ context }) => context['left'] === 9);
  await completed;
  t.same(states, ['open', 'open', 'charging', 'paid']);
  t.same((await order.getSnapshot(FOREVER))?.context, { id: 'a#1', items: ['tea'], price: 1 });
  t.same(await families.order.list(FOREVER), [{ key: 'a#1', status: 'done' }]);
  await families.order.remove('a#1', FOREVER);
  t.same(await families.order.list(FOREVER), []);
  await actors.line.send({ type: 'say' }, FOREVER);
  await actors.line.waitFor(({ context }) => context['echoes'] === 1);
});

agree('rejected calls', async (t, { actors, families, rejects, within, kill }) => {
  const order = families.order.get('a');
  await rejects(order.send(tea, { ...FOREVER, create: false }), 'NOT_FOUND absent');
  await rejects(order.send({ type: 'x' }, { ...FOREVER, strict: true }), 'EVENT_IGNORED ignored');
  await rejects(order.send({ type: 'add' }, FOREVER), 'STEP_FAILED threw');
  await rejects(actors.stock.send({ type: 'throw' }, FOREVER), 'STEP_FAILED threw');
  await rejects(actors.line.send({ type: 'throw' }, FOREVER), 'STEP_FAILED threw');
  await rejects(order.send({ type: 'add', name: () => {} }), 'USAGE');
  await rejects(order.send(tea, { timeoutMs: -1 }), 'USAGE');
  await rejects(order.send(tea, { signal: AbortSignal.abort() }), 'INTERRUPTED unanswered');
  await rejects(within(5, order.ask(tea, { timeoutMs: 5 })), 'TIMEOUT unanswered');
  const never = (timeoutMs = Infinity) => order.waitFor(() => false, { timeoutMs });
  await rejects(within(5, never(5)), 'TIMEOUT');
  await order.send({ type: 'abandon' }, FOREVER);
  await rejects(within(TIMER_MS, never()), 'FINISHED');
  await rejects(order.send(tea, FOREVER), 'FINISHED ignored');
  for (const key of 'bcd') await families.order.get(key).send(tea, FOREVER);
  await rejects(families.order.get('e').send(tea, FOREVER), 'LIMIT absent');
  await rejects(kill('order#a' as never), 'NO_SUCH_ACTOR');
  await rejects(kill('other' as never), 'NO_SUCH_ACTOR');
  t.throws(() => families.order.get('k'.repeat(513)), { code: 'USAGE' });
});

agree('kill and restart', async (t, { actors, families, kill, restart, rejects, within }) => {
  const order = families.order.get('a');
  await order.send(tea, FOREVER);
  await actors.stock.send({ type: 'take', count: 3 }, FOREVER);
  await actors.line.send({ type: 'say' }, FOREVER);
  await actors.line.waitFor(({ context }) => context['echoes'] === 1);
  for (const name of ['order', 'stock', 'line'] as const) await kill(name);
  await rejects(within(5, order.send(tea, { timeoutMs: 5 })), 'TIMEOUT unanswered');
  await rejects(within(5, actors.stock.getSnapshot({ timeoutMs: 5 })), 'TIMEOUT');
  const read = order.getSnapshot(FOREVER);
  for (const name of ['order', 'stock', 'line'] as const) await restart(name);
  t.same((await read)?.context.items, ['tea']);
  t.same((await actors.stock.getSnapshot(FOREVER)).context, { left: 7, restarts: 1 });
  t.same((await actors.line.getSnapshot(FOREVER)).context, { echoes: 0 });
});

agree(
  'crashes end with a failed actor and a failed member',
  async (t, { actors: { stock }, families, health, restart, rejects, within }) => {
    const order = families.order.get('a');
    for (const it of [stock, order]) {
      const failed: Promise<unknown> = it.waitFor(() => false);
      await it.send({ type: 'break' }, FOREVER);
      await rejects(within(1000, failed), 'ACTOR_FAILED');
      await rejects(it.send(tea, FOREVER), 'ACTOR_FAILED unanswered');
      await rejects(it.getSnapshot(FOREVER), 'ACTOR_FAILED');
      const inspection = { status: 'failed', snapshot: { value: 'broken' } };
      t.match(await it.inspect(FOREVER), { ...inspection, error: { message: 'broken' } });
    }
    t.same(await families.order.list(FOREVER), [{ key: 'a', status: 'failed' }]);
    t.match(health().actors.stock, { status: 'failed', exceptions: 3 });
    // The timer is still overdue. `testSystem` reports its next exception to the pending call.
    await restart('stock').catch((error) => t.equal(error.code, 'APP'));
    const failedAgain = stock.waitFor(() => false);
    await rejects(within(1000, failedAgain), 'ACTOR_FAILED');
    t.match(health().actors.stock, { status: 'failed', exceptions: 6 });
    await rejects(order.retry(FOREVER), 'ACTOR_FAILED');
  },
  { throws: true, supervision: { restartsMax: 2, backoffMs: 1 } },
);

agree('list, count, inspect and timers', async (t, { actors, families, kill, rejects }) => {
  const orders = families.order;
  for (const key of 'abc') await orders.get(key).send(tea, FOREVER);
  await orders.get('b').send({ type: 'pay' }, FOREVER);
  await actors.stock.waitFor(({ context }) => context['left'] === 9);
  const page = await orders.list({ ...FOREVER, state: 'open', limit: 1 });
  const times = await orders.get('a').times(FOREVER);
  t.same(page, [{ key: 'a', status: 'active', state: 'open', ...times, cursor: 'order#a' }]);
  t.match(await orders.list({ ...FOREVER, state: 'open', cursor: 'order#a' }), [{ key: 'c' }]);
  t.match(await orders.list({ ...FOREVER, status: 'done' }), [{ key: 'b', state: 'paid' }]);
  t.match(await orders.count(FOREVER), { total: 3, failed: 0, states: { open: 2, paid: 1 } });
  // @ts-expect-error: the machine has no such state.
  await rejects(orders.list({ state: 'opened' }), 'USAGE');
  await rejects(orders.get('d').retry(FOREVER), 'NOT_FOUND');
  const [timer] = await orders.get('a').timers(FOREVER);
  t.match(timer, { delayMs: 900_000, dueAt: Date });
  t.match(await actors.line.inspect(FOREVER), { isRunning: true, invokes: [{ id: 'wire' }] });
  await orders.remove('c', FOREVER);
  for (const name of ['order', 'stock', 'line'] as const) await kill(name);
  const stored = await orders.get('a').inspect(FOREVER);
  t.match(stored, { isRunning: false, snapshot: { context: { items: ['tea'] } } });
  t.same(stored?.timers[0]?.dueAt, timer?.dueAt);
  t.ok(Number(stored?.timers[0]?.remainingMs) > 0);
  t.equal(await orders.get('c').inspect(FOREVER), undefined);
  t.equal((await actors.stock.inspect(FOREVER)).snapshot?.context['left'], 9);
  t.equal((await actors.line.inspect(FOREVER)).snapshot, undefined);
});

agree('a finished member expires', async (t, { families: { ticket }, within }) => {
  await ticket.get('a').send({ type: 'use' }, FOREVER);
  await ticket.get('b').send({ type: 'look' }, FOREVER);
  await within(TIMER_MS, Promise.resolve());
  await until(async () => (await ticket.get('a').getSnapshot(FOREVER)) === undefined);
  t.same(await ticket.list(FOREVER), [{ key: 'b', status: 'active' }]);
});

agree('health', async (t, { actors: { stock }, health, kill, restart, rejects, within }) => {
  const healthy = { status: 'running', waiting: 0, dropped: 0, exceptions: 0 };
  t.match(health(), { isRunning: true, actors: { stock: healthy }, families: { order: healthy } });
  await rejects(stock.send({ type: 'throw' }, FOREVER), 'STEP_FAILED threw');
  // The thread reports the exception and its counts through other channels than the answer.
  await until(async () => health().actors.stock.lastError?.message === 'broken');
  await stock.inspect(FOREVER);
  await kill('stock');
  await rejects(within(5, stock.send(tea, { timeoutMs: 5 })), 'TIMEOUT unanswered');
  const counts = { waiting: 0, dropped: 1, exceptions: 1 };
  t.match(health(), { isRunning: false, actors: { stock: { ...counts, status: 'stopped' } } });
  await restart('stock');
  t.match(health(), { isRunning: true, actors: { stock: { ...counts, status: 'running' } } });
});

for (const command of ['kill', 'close'] as const) {
  agree(
    `${command} ends the wait for a restart`,
    async (t, { actors: { stock }, health, kill, close, within }) => {
      await stock.send({ type: 'break' }, FOREVER);
      await within(TIMER_MS, Promise.resolve());
      await until(async () => health().actors.stock.status === 'restarting');
      await (command === 'kill' ? kill('stock') : close().catch(() => {}));
      t.equal(health().actors.stock.status, 'stopped');
    },
    { throws: true, supervision: { backoffMs: 3_600_000, windowMs: 3_600_000 } },
  );
}

agree('close', async (_, { actors, families, close, restart, rejects }) => {
  const order = families.order.get('a');
  const pending = [
    rejects(order.ask(tea, FOREVER), 'CLOSED unanswered'),
    rejects(
      order.waitFor(() => false),
      'CLOSED',
    ),
  ];
  const sent = actors.stock.send({ type: 'take', count: 1 }, FOREVER);
  await close({ drainMs: 600_000 });
  await Promise.all([...pending, sent]);
  await rejects(order.send(tea), 'CLOSED unanswered');
  await rejects(families.order.list(), 'CLOSED');
  await rejects(restart('order'), 'CLOSED');
});
