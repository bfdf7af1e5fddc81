/** A send can create its target, exactly once. */
import { test } from 'tap';
import { type AnyEventObject, assign, createMachine, sendTo } from 'xstate';
import { clientAddress } from '../../../actors/client-address.js';
import { DELIVER, TRACKED_COMMIT } from '../../../actors/durable/protocol.js';
import { instanceRef, startDurable } from '../../../src/entry/durable.js';
import { call } from '../../../src/services/durable/host/calls.js';
import { TestCluster } from './test-cluster.js';

const CALLER = clientAddress('caller', 'test');
const ADD = { type: 'add' };

function counter(entry: readonly (() => void)[] = []) {
  return createMachine({
    context: ({ input }) => ({ n: (input as Buffer).readUInt8() }),
    entry,
    on: { add: { actions: assign({ n: ({ context }) => context['n'] + 1 }) } },
  });
}

/** Its reference is stored, so the input must survive a restore. */
const sender = createMachine({
  types: { events: {} as AnyEventObject },
  context: ({ input }) => ({ to: instanceRef('m', '1', { create: { input } }) }),
  on: { add: { actions: sendTo(({ context }) => context['to'], ADD) } },
});

for (const via of ['calls', 'messages']) {
  test(`concurrent ${via} create their target once`, async (t) => {
    for (const runs of [0, 1]) {
      const [cluster, entry, input] = [new TestCluster(3), t.captureFn(() => {}), Buffer.of(10)];
      const options = { machines: { m: counter([entry].slice(0, runs)), sender }, cacheSize: 0 };
      const processes = ['a', 'b', CALLER].map((it) => cluster.start(sender, options, it));
      cluster.loseReplyOf = DELIVER.code;
      const sends = processes.map(async (it, at) => {
        if (via === 'messages') await (await it.create(`${at}`, input, 'sender')).send(ADD);
        const send = () => it.get('1').send(ADD, { create: { input }, idempotencyKey: `${at}` });
        if (via === 'calls') await send().then(send);
      });
      await Promise.all([...sends, cluster.advance(11_000)]);
      const snapshot = await processes[0]?.get('1').getSnapshot();
      t.same([snapshot?.context.n, entry.calls.length, cluster.errors], [13, runs, []]);
    }
  });
}

test('a message with a bad input is suspended, and skip() keeps the later ones', async (t) => {
  const cluster = new TestCluster();
  const senders = cluster.start(sender, { machines: { sender } });
  for (const input of ['bad', Buffer.of(10)]) {
    await senders.get(typeof input, 'sender').send(ADD, { create: { input } });
  }
  await cluster.advance();
  cluster.store.move(0);
  const ref = cluster.start(counter(), { maxAttempts: 1 }).get('1');
  await cluster.advance();
  t.match(await ref.suspension(), /not created.*readUInt8/);
  await t.rejects(ref.send(ADD), /retry\(\) or skip\(\)/);
  t.equal((await ref.skip())?.context.n, 11);
});

test('a message creates its target although a concurrent create fails', async (t) => {
  const cluster = new TestCluster();
  const fail = (): never => {
    first.disconnect();
    throw new Error('declined');
  };
  const first = cluster.start(counter([fail]), {}, CALLER);
  const failed = t.rejects(first.create('1', Buffer.of(0)), /declined/);
  await cluster.advance();
  const second = cluster.start(sender, { machines: { m: counter(), sender } });
  await second.get('1', 'sender').send(ADD, { create: { input: Buffer.of(10) } });
  await cluster.advance();
  first.reconnect();
  await failed;
  t.same([(await second.get('1').getSnapshot()).context.n, cluster.errors], [11, []]);
});

test('create says whether it created the instance', async (t) => {
  const durable = await startDurable({
    machines: { m: createMachine({}) },
    replicas: 1,
    memory: true,
  });
  t.teardown(() => durable.close());
  const refs = await Promise.all([durable.create('m', '1'), durable.create('m', '1')]);
  t.same(
    refs.map(({ created }) => created),
    [true, false],
  );
  const create = { cents: 1 } as never;
  await t.rejects(durable.get('m', '2').send(ADD, { create }), { code: 'USAGE' });
});

test('the creator is known although the reply to its second commit is lost', async (t) => {
  const cluster = new TestCluster();
  const entry = t.captureFn(() => {
    cluster.loseReplyOf = TRACKED_COMMIT.code;
  });
  const { backend } = cluster.start(counter([entry]));
  const create = () => call(backend, 'm/1', {}, () => ({ type: 'create', input: Buffer.of(1) }));
  const results = await Promise.all([create(), create()]);
  t.same([results.map(Boolean), entry.calls.length], [[true, false], 1]);
});

test('a migration can send a creating message', async (t) => {
  const cluster = new TestCluster();
  const old = cluster.start(createMachine({ initial: 'a', states: { a: {} } }));
  await old.create('1');
  await old.close();
  const actions = sendTo(instanceRef('counter', '1', { create: { input: Buffer.of(10) } }), ADD);
  const states = { a: { always: { target: 'b', actions } }, b: {} };
  const m = createMachine({ version: '2', initial: 'a', states } as never);
  const { get } = cluster.start(m, {
    machines: { m, counter: counter() },
    migrate: { m: () => ({ value: 'a', context: {} }) },
  });
  await get('1').getSnapshot();
  await cluster.advance();
  t.equal((await get('1', 'counter').getSnapshot()).context.n, 11);
});
