/** An expired lock applies no event twice, and drops no call unnoticed. */

import { test } from 'tap';
import { assign, createMachine, sendTo } from 'xstate';
import { TRACKED_COMMIT } from '../../../actors/durable/protocol.js';
import { instanceRef } from '../../../src/entry/durable.js';
import { errorCodes, fail, Jobs } from './fixtures.js';
import { TestCluster, type TestProcess } from './test-cluster.js';

test('an event that a lost lock has stored is applied once', async (t) => {
  const cluster = new TestCluster();
  let runs = 0;
  const disconnect = (): void => {
    if (++runs === 1) first.disconnect();
  };
  const large = { type: 'large', text: 'x'.repeat(600_000) };
  const machine = createMachine({
    context: { n: 0 },
    on: {
      fill: { actions: [disconnect, sendTo(instanceRef('m', '2'), large)] },
      add: { actions: assign({ n: ({ context }) => context.n + 1 }) },
    },
  });
  const first = cluster.start(machine, { repeatActions: true });
  const ref = await first.create('1');
  const sent = Promise.allSettled(['fill', 'fill', 'add'].map((type) => ref.send({ type })));
  cluster.start(machine, { repeatActions: true });
  await cluster.advance(10_000);
  first.reconnect();
  await sent;
  t.equal((await ref.getSnapshot()).context.n, 1);
});

test('a lock that is resent after another host took its event applies nothing', async (t) => {
  const cluster = new TestCluster();
  const machine = createMachine({
    context: { n: 0 },
    on: { add: { actions: [() => {}, assign({ n: ({ context }) => context.n + 1 })] } },
  });
  const first = cluster.start(machine, { repeatActions: true });
  const ref = await first.create('1');
  cluster.loseReplyOf = TRACKED_COMMIT.code;
  cluster.onLostReply = first.disconnect;
  const rejected = t.rejects(ref.send({ type: 'add' }), { code: 'TIMEOUT' });
  cluster.start(machine, { repeatActions: true });
  await cluster.advance(10_000);
  first.reconnect();
  await rejected;
  t.equal((await ref.getSnapshot()).context.n, 1);
});

test('with repeatActions, an interrupted creation keeps its input and messages', async (t) => {
  const cluster = new TestCluster();
  let runs = 0;
  const machine = createMachine({
    types: { context: {} as { n: number } },
    context: ({ input }) => ({ n: input as number }),
    entry: ({ self }) => self.id === 'new' && ++runs === 1 && first.kill(),
    on: {
      post: { actions: sendTo(instanceRef('m', 'new'), { type: 'add' }) },
      add: { actions: assign({ n: ({ context }) => context.n + 1 }) },
    },
  });
  const first: TestProcess = cluster.start(machine);
  const second = cluster.start(machine, { repeatActions: true });
  const sender = await second.create('sender');
  void first.create('new', 7);
  await cluster.advance();
  await sender.send({ type: 'post' });
  await cluster.advance(10_000);
  t.equal((await second.get('new').getSnapshot()).context.n, 8);
});

for (const lost of ['lock', 'unlock']) {
  test(`after a lost reply to its ${lost}, a send reports an unknown outcome`, async (t) => {
    const codes = new Set<string>();
    for (const how of ['close', 'abort']) {
      for (let turns = 0; turns < 6; turns++) {
        const [cluster, stop] = [new TestCluster(), new AbortController()];
        const lose = (commit: string) => {
          if (commit === lost) cluster.loseReplyOf = TRACKED_COMMIT.code;
        };
        const machine = createMachine({ on: { go: { actions: () => lose('unlock') } } });
        const first = cluster.start(machine);
        const ref = await first.create('1');
        cluster.onLostReply = async () => {
          cluster.onLostReply = () => {};
          for (let turn = 0; turn < turns; turn++) await undefined;
          first.disconnect();
          // Another process breaks the lock, if it still exists.
          cluster.start(machine, { repeatActions: true });
          await cluster.advance(10_000);
          if (how === 'close') void first.close();
          else stop.abort();
          first.reconnect();
        };
        lose('lock');
        const options = { idempotencyKey: 'k', signal: stop.signal };
        await ref.send({ type: 'go' }, options).catch(({ code, message }) => {
          codes.add(code);
          t.match(message, /may have taken effect/, `${how} after ${turns} turns`);
        });
      }
    }
    t.same([...codes], ['CLOSED', 'INTERRUPTED']);
  });
}

for (const [call, fate] of [
  ['send', 'suspended'],
  ['create', 'suspended'],
  ['create', 'completed'],
]) {
  test(`a ${call} that is ${fate} after a lost lock reports an unknown outcome`, async (t) => {
    const cluster = new TestCluster();
    let victim: TestProcess | undefined;
    const crash = () => victim?.kill();
    const actions = [crash, assign({ n: ({ context }) => context['n'] + 1 })];
    const machine = createMachine({ context: { n: 0 }, entry: actions, on: { add: { actions } } });
    const options = { repeatActions: true, maxAttempts: 2 };
    const first = cluster.start(machine, options);
    const ref = call === 'send' ? await first.create('1') : first.get('1');
    cluster.loseReplyOf = TRACKED_COMMIT.code;
    cluster.onLostReply = first.disconnect;
    const result: Promise<unknown> =
      call === 'send' ? ref.send({ type: 'add' }, { idempotencyKey: 'k' }) : first.create('1');
    const rejected = t.rejects(result, { code: 'TIMEOUT', message: /may have taken effect/ });
    await cluster.advance();
    const second = cluster.start(machine, options);
    if (fate === 'suspended') victim = second;
    await cluster.advance(30_000);
    victim = undefined;
    first.reconnect();
    await rejected;
    if (fate === 'suspended') await ref.retry();
    t.equal((await ref.getSnapshot()).context.n, call === 'send' ? 2 : 1);
  });
}

test('after a resent lock, a send still reports that its action threw', async (t) => {
  const cluster = new TestCluster();
  const machine = createMachine({ on: { go: { actions: () => JSON.parse('') } } });
  const ref = await cluster.start(machine).create('1');
  cluster.loseReplyOf = TRACKED_COMMIT.code;
  await t.rejects(ref.send({ type: 'go' }), { message: /JSON/ });
});

test('a crash loses no unstorable result, because its promise runs again', async (t) => {
  const [cluster, jobs] = [new TestCluster(), new Jobs()];
  const onDone = { actions: () => first.kill() };
  const machine = createMachine({ invoke: { src: jobs.promise, onDone } });
  const first: TestProcess = cluster.start(machine);
  await first.create('1');
  jobs.resolve(fail);
  cluster.start(machine, { repeatActions: true });
  await cluster.advance(10_000);
  t.same([jobs.runs.length, errorCodes(cluster)], [2, []]);
});
