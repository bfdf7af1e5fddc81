/** How long an instance remembers a key, and which events that key matches. */
import { test } from 'tap';
import { QUEUED_COMMIT, TRACKED_COMMIT } from '../../../actors/durable/protocol.js';
import { instanceRef } from '../../../src/entry/durable.js';
import { Constants } from '../../../src/services/durable/record/constants.js';
import { eventDigestOf } from '../../../src/services/durable/record/event-digest.js';
import { fail, LEASE_MS, outcomeOf, storedView, type Untyped, untyped } from './fixtures.js';
import { TestCluster } from './test-cluster.js';

const { assign, createMachine } = untyped;
const HOUR_MS = 3_600_000;
const PAY = { type: 'pay', cents: 5 };
const KEY = { idempotencyKey: 'k' };

/** An instance lists its last two keys. `crowd` pushes all earlier keys out of that list. */
async function start(cluster = new TestCluster()) {
  cluster.limits = { 'durable.idempotencyKeys': 2 };
  const hooks = { actions: 0, onAction: (): void => {} };
  const add = assign({ cents: ({ context, event }: Untyped) => context.cents + event.cents });
  const act = (): void => {
    hooks.actions++;
    hooks.onAction();
  };
  const once = { guard: ({ context }: Untyped) => context.cents === 0, actions: add };
  const on = {
    pay: { actions: add },
    act: { actions: [add, act] },
    once,
    throws: [once, { actions: assign(fail) }],
  };
  const machine = createMachine({ context: { cents: 0 }, on });
  const process = cluster.start(machine);
  const ref = await process.create('1');
  let count = 0;
  const crowd = async (to = ref): Promise<void> => {
    const other = () => to.send({ type: 'other' }, { idempotencyKey: `${count++}` });
    await Promise.all([other(), other(), other()]);
  };
  const cents = async (): Promise<number> => (await ref.getSnapshot()).context.cents;
  return { cluster, machine, process, ref, hooks, crowd, cents };
}

test('a key that has left the list still deduplicates every kind of step', async (t) => {
  for (const type of ['pay', 'act', 'once', 'throws']) {
    const { cluster, machine, ref, hooks, crowd, cents } = await start();
    const send = (to = ref) => to.send({ ...PAY, type }, { ...KEY, strict: true });
    await send();
    await crowd();
    t.same(storedView(cluster).idempotencyKeys, ['1', '2'], 'the list keeps its form');
    cluster.store.move(0);
    cluster.stall(HOUR_MS);
    await send();
    await Promise.all([send(cluster.start(machine).get('1')), crowd(), send()]);
    t.same([await cents(), hooks.actions], [5, type === 'act' ? 1 : 0], type);
  }
});

test('a key is forgotten only when it is both old and not among the last ones', async (t) => {
  const { cluster, ref, crowd, cents } = await start();
  await ref.send(PAY, KEY);
  cluster.stall(100 * HOUR_MS);
  await ref.send(PAY, KEY);
  t.equal(await cents(), 5);
  await crowd();
  const { length } = cluster.store.snapshotOf(0);
  cluster.stall(1.1 * HOUR_MS);
  t.equal(await cents(), 5);
  t.ok(cluster.store.snapshotOf(0).length < length, 'the shard frees the older keys');
  await ref.send(PAY, KEY);
  t.equal(await cents(), 10);
});

test('a new instance with the same id has none of the earlier keys', async (t) => {
  const { process, ref, crowd, cents } = await start();
  await ref.send(PAY, KEY);
  await crowd();
  await ref.delete();
  await process.create('1');
  await ref.send(PAY, KEY);
  t.equal(await cents(), 5);
});

test('a key that is reused for another event is refused, and runs no action', async (t) => {
  const { cluster, machine, ref, hooks, crowd, cents } = await start();
  const other = { type: 'act', cents: 5 };
  const together = [PAY, other, PAY].map((it) => outcomeOf(ref.send(it, KEY)));
  t.same(await Promise.all(together), ['ok', 'USAGE', 'ok']);
  for (const place of ['in the list', 'older']) {
    for (const to of [ref, cluster.start(machine).get('1')]) {
      await t.rejects(to.send(other, KEY), { code: 'USAGE', message: /key "k" was used/ }, place);
      await t.rejects(to.send({ ...PAY, cents: 6 }, KEY), { code: 'USAGE' }, place);
      await to.send({ cents: 5, type: 'pay' }, KEY);
    }
    await crowd();
    cluster.store.move(0);
  }
  t.same([await cents(), hooks.actions], [5, 0]);
});

test('a key from before the upgrade matches any event, and then stays for an hour', async (t) => {
  const { cluster, ref, crowd, cents } = await start(new TestCluster(1, 6));
  await ref.send(PAY, KEY);
  await ref.send({ ...PAY, cents: 6 }, KEY);
  cluster.store.upgrade();
  await ref.send(PAY, { idempotencyKey: 'new' });
  await ref.send({ ...PAY, cents: 7 }, KEY);
  await crowd();
  await ref.send({ ...PAY, cents: 8 }, KEY);
  await t.rejects(ref.send({ ...PAY, cents: 9 }, { idempotencyKey: 'new' }), { code: 'USAGE' });
  t.equal(await cents(), 10);
});

test('the shard finds an older key in the commit of a host that sends no extension', async (t) => {
  const { process, ref, crowd, cents } = await start();
  const link = process.backend.host.link(0);
  const request = link.request.bind(link);
  link.request = (operation, fields, ...rest) => {
    const isCommit = [TRACKED_COMMIT, QUEUED_COMMIT].some(({ code }) => code === operation.code);
    request(operation, isCommit ? { ...fields, extension: undefined } : fields, ...rest);
  };
  await ref.send(PAY, KEY);
  await crowd();
  await ref.send({ ...PAY, cents: 6 }, KEY);
  t.equal(await cents(), 5);
});

test('the key of an undone send stays refused after it has left the list', async (t) => {
  const { cluster, machine, process, ref, hooks, crowd } = await start();
  hooks.onAction = process.kill;
  void ref.send({ ...PAY, type: 'act' }, KEY);
  await cluster.advance();
  const next = cluster.start(machine).get('1');
  await cluster.advance(2 * LEASE_MS);
  await crowd(next);
  await t.rejects(next.send({ ...PAY, type: 'act' }, KEY), { message: /was undone/ });
  t.equal(hooks.actions, 1);
});

test("an event's digest depends on all of its data, and on nothing else", async (t) => {
  class Money {
    cents = 1;
  }
  const pool = { busy: new WeakMap() };
  const digestOf = (data: unknown) => eventDigestOf({ data }, new Constants().add('pool', pool));
  const cyclic = (n: number) => {
    const value = { n, self: {} };
    return Object.assign(value, { self: value });
  };
  const groups: unknown[][] = [
    [
      { a: 1, b: [2] },
      { b: [2], a: 1, c: undefined },
    ],
    [new Money(), { cents: 1 }],
    [new Error('a'), new Error('a')],
    [new Set([1, 2]), new Set([2, 1])],
    [Buffer.from('a'), Uint8Array.of(97), Uint8Array.of(97).buffer],
    [instanceRef('m', '1'), instanceRef('m', '1')],
    [cyclic(1), cyclic(1)],
    [fail, () => {}],
    ...[1, '1', 1n, [1], [[1]], [1, 2], [2, 1], ['1,2'], null, undefined, {}, []].map((it) => [it]),
    ...[new Date(1), new Date(2), /a/, /b/, new Error('b'), Buffer.from('b')].map((it) => [it]),
    ...[new Map([[1, 2]]), new Map([[2, 1]]), instanceRef('m', '2'), cyclic(2)].map((it) => [it]),
    ...[pool.busy, 'x'.repeat(999), 'x'.repeat(998), new URL('http://a')].map((it) => [it]),
  ];
  const digests = groups.map((group) => [...new Set(group.map(digestOf))]);
  t.equal(digests.flat().length, groups.length, 'equal events have one digest');
  t.equal(new Set(digests.flat()).size, groups.length, 'other events have other digests');
  t.equal(eventDigestOf(PAY, new Constants()), 211_555_548_041_334, 'shards store this number');
});
