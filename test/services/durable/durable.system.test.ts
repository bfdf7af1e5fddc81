import { test } from 'tap';
import { createMachine, fromPromise } from 'xstate';
import { idempotencyKeyOf, startDurable } from '../../../src/entry/durable.js';
import { account, DAY_MS, order } from './machines.js';

async function idsOf(listed: AsyncIterable<{ readonly id: string }>): Promise<string[]> {
  const ids: string[] = [];
  for await (const { id } of listed) ids.push(id);
  return ids.sort();
}

test('durable: instances are created, stepped, listed, counted and deleted', async (t) => {
  const durable = await startDurable({ machines: { order }, memory: true });
  t.teardown(() => durable.close());
  const ref = await durable.create('order', '42', { input: { cents: 1999 } });
  await durable.create('order', '42', { input: { cents: 1 } });
  await durable.create('order', '43', { input: { cents: 1 } });
  const [timer] = await ref.timers();
  t.match(timer, { actor: '42', delayMs: 30 * DAY_MS });

  const seen: unknown[] = [];
  ref.subscribe((snapshot) => seen.push(snapshot.value));
  ref.on('receipt', ({ receipt }) => seen.push(receipt));
  t.equal((await ref.send({ type: 'pay' })).value, 'paying');
  await ref.waitFor((snapshot) => snapshot.matches('paid'));
  t.same(seen, ['unpaid', 'paying', 'paid 1999', 'paid']);
  await t.rejects(
    ref.waitFor((it) => it.matches('cancelled')),
    { code: 'FINISHED' },
  );

  t.same(await durable.count('order'), {
    total: 2,
    failed: 0,
    suspended: 0,
    retrying: 0,
    retryingPromise: 0,
    waiting: 0,
    states: { unpaid: 1, paying: 0, paid: 1, cancelled: 0 },
  });
  t.same(await idsOf(durable.list('order')), ['42', '43']);
  t.same(await idsOf(durable.list('order', { state: 'unpaid' })), ['43']);
  await ref.delete();
  await t.rejects(ref.getSnapshot(), { code: 'NOT_FOUND' });
  await t.rejects(ref.send({ type: 'pay' }), { code: 'NOT_FOUND' });
  await t.rejects(
    ref.waitFor(() => true),
    { code: 'NOT_FOUND' },
  );
  await durable.close();
  await t.rejects(ref.getSnapshot(), { code: 'CLOSED' });
});

test('durable: an instance that cannot be loaded does not end a list', async (t) => {
  const dataDir = t.testdir();
  const before = createMachine({ initial: 'a', states: { a: { on: { next: 'b' } }, b: {} } });
  const first = await startDurable({ machines: { m: before }, dataDir });
  t.teardown(() => first.close());
  await first.create('m', 'old');
  await (await first.create('m', 'new')).send({ type: 'next' });
  await first.close();

  const after = createMachine({ initial: 'b', states: { b: {} } });
  const second = await startDurable({ machines: { m: after }, dataDir });
  t.teardown(() => second.close());
  t.same(await idsOf(second.list('m')), ['new', 'old']);
  for await (const item of second.list('m')) {
    if (item.id === 'new') t.equal(item.snapshot.value, 'b');
    else t.throws(() => item.snapshot, { code: 'INCOMPATIBLE' });
  }
});

test('durable: timers and promises continue after a restart', async (t) => {
  const dataDir = t.testdir();
  const keys: string[] = [];
  const charging = (result: Promise<string>) => {
    const charge = fromPromise<string, { cents: number }>(({ self }) => {
      keys.push(idempotencyKeyOf(self));
      return result;
    });
    return { machines: { order: order.provide({ actors: { charge } }) }, dataDir };
  };
  const first = await startDurable(charging(new Promise(() => {})));
  t.teardown(() => first.close());
  await (await first.create('order', 'a', { input: { cents: 1 } })).send({ type: 'pay' });
  await first.create('order', 'b', { input: { cents: 1, timeoutMs: 500 } });
  await first.close({ drainMs: 0 });

  const second = await startDurable(charging(Promise.resolve('done')));
  t.teardown(() => second.close());
  await second.get('order', 'a').waitFor((it) => it.matches('paid'));
  await second.get('order', 'b').waitFor((it) => it.matches('cancelled'));
  t.same(keys, [keys[0], keys[0]]);
});

test('durable: transfers keep their total across a failover and a shard move', async (t) => {
  const durable = await startDurable({ machines: { account }, groups: 1, shards: 4, memory: true });
  t.teardown(() => durable.close());
  const ids = ['a', 'b', 'c', 'd', 'e', 'f'];
  const refs = await Promise.all(ids.map((id) => durable.create('account', id)));
  const sink = await durable.create('account', 'sink');
  const transfer = () => refs.map((it) => it.send({ type: 'transfer', to: 'sink', cents: 1 }));
  await Promise.all([...transfer(), durable.store.kill(durable.store.leader()), ...transfer()]);
  const joined = durable.store.admin().join(2);
  for (let round = 0; round < 8; round++) await Promise.all(transfer());
  await joined;
  await sink.waitFor(({ context }) => context.cents >= 160);
  const balances: number[] = [];
  for await (const { snapshot } of durable.list('account')) balances.push(snapshot.context.cents);
  t.same(
    balances.sort((a, b) => a - b),
    [90, 90, 90, 90, 90, 90, 160],
  );
});
