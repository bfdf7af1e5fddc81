/** Cases in which a cache, a limit, a lost reply or a deploy could change what an instance does. */
import { test } from 'tap';
import {
  type AnyActorRef,
  type AnyEventObject,
  type AnyStateMachine,
  assign,
  createMachine,
  fromCallback,
  fromPromise,
  sendParent,
  sendTo,
  setup,
  spawnChild,
  stopChild,
} from 'xstate';
import { TRACKED_SYNC } from '../../../actors/durable/protocol.js';
import { instanceRef, type Migrate } from '../../../src/entry/durable.js';
import { order } from './machines.js';
import { TestCluster, type TestProcess } from './test-cluster.js';

const LEASE_MS = 5_000;
const pending = fromPromise<string, { cents: number }>(() => new Promise(() => {}));
const field =
  (name: string) =>
  ({ event }: { event: AnyEventObject }) =>
    event[name];

test('timers: no event overtakes an overdue timer', async (t) => {
  const reports: (() => void)[] = [];
  const invoke = [
    { src: fromPromise(() => new Promise<void>((done) => reports.push(done))), onDone: 'taken' },
    { src: fromCallback(({ sendBack }) => void reports.push(() => sendBack({ type: 'take' }))) },
  ];
  const offer = createMachine({
    initial: 'open',
    states: {
      open: { invoke, after: { 100: 'expired' }, on: { take: 'taken' } },
      taken: {},
      expired: {},
    },
  });
  type Ref = Awaited<ReturnType<TestProcess['create']>>;
  const ways: Record<string, (ref: Ref) => unknown> = {
    send: (ref) => ref.send({ type: 'take' }),
    'ignored event': async (ref) => t.equal((await ref.send({ type: '?' })).value, 'expired'),
    getSnapshot: () => {},
    waitFor: async (ref) => t.equal((await ref.waitFor(() => true)).value, 'expired'),
    promise: () => reports[0]?.(),
    callback: () => reports[1]?.(),
  };
  for (const [name, act] of Object.entries(ways)) {
    const cluster = new TestCluster();
    reports.length = 0;
    // The deadline passes while the reply is in flight, so the host's clock cannot show it.
    const process = cluster.start(offer);
    await cluster.advance();
    cluster.replyDelayMs = 100;
    const created = process.create('1');
    await Promise.resolve();
    cluster.replyDelayMs = 0;
    const ref = await created;
    await act(ref);
    await cluster.advance();
    t.equal((await ref.getSnapshot()).value, 'expired', name);
  }
});

test('leases: a callback reports nothing after its lease, though no timer has fired', async (t) => {
  let [report, isRunning] = [(): void => {}, false];
  const listen = fromCallback(({ sendBack }) => {
    [report, isRunning] = [() => sendBack({ type: 'report' }), true];
    return () => {
      isRunning = false;
    };
  });
  const states = { waiting: { on: { report: 'reported' } }, reported: {} };
  const cluster = new TestCluster();
  const machine = createMachine({ invoke: { src: listen }, initial: 'waiting', states });
  const ref = await cluster.start(machine).create('1');
  await cluster.advance();
  cluster.stall(LEASE_MS);
  report();
  t.equal(isRunning, false);
  t.equal((await ref.getSnapshot()).value, 'waiting');
});

for (const cacheSize of [0, 10]) {
  test(`timers: an overdue timer precedes a call, with cacheSize ${cacheSize}`, async (t) => {
    const cluster = new TestCluster();
    const process = cluster.start(order, { cacheSize });
    const create = (id: string) => process.create(id, { cents: 1, timeoutMs: 100 });
    const [early, late, read] = await Promise.all([create('1'), create('2'), create('3')]);
    cluster.stall(99);
    t.equal((await early.send({ type: 'pay' })).value, 'paying');
    cluster.stall(1);
    t.equal((await late.send({ type: 'pay' })).value, 'cancelled');
    t.equal((await read.getSnapshot()).value, 'cancelled');
  });

  test(`send: an actor in an event is the live actor, with cacheSize ${cacheSize}`, async (t) => {
    const machine = setup({ actors: { child: createMachine({}) } }).createMachine({
      context: ({ spawn }) => ({ all: [spawn('child'), spawn('child')] }),
      on: {
        remove: {
          actions: [
            stopChild(field('child')),
            assign(({ context, event }) => ({
              all: context['all'].filter((it: unknown) => it !== event['child']),
            })),
          ],
        },
      },
    });
    const ref = await new TestCluster().start(machine, { cacheSize }).create('1');
    const [child, other] = (await ref.getSnapshot()).context.all;
    const { context, children } = await ref.send({ type: 'remove', child });
    t.equal(context.all.length, 1);
    t.same(Object.keys(children), [other.id]);
  });
}

test('send: a step that runs again after a conflict gets the event as it was sent', async (t) => {
  const machine = createMachine({
    context: { head: 0 },
    on: { take: { actions: assign({ head: ({ event }) => event['queue'].shift() }) } },
  });
  const cluster = new TestCluster();
  const ref = await cluster.start(machine).create('1');
  await cluster.start(machine).get('1').send({ type: 'other' });
  t.equal((await ref.send({ type: 'take', queue: [1, 2] })).context.head, 1);
});

test('callbacks: they see the latest state after a failed step and a remote commit', async (t) => {
  let look = (): unknown[] => [];
  const reader = fromCallback<AnyEventObject, AnyActorRef>(({ input, system }) => {
    look = () => {
      const { status, context } = input.getSnapshot();
      return [status, context.n, system.get('late') !== undefined];
    };
  });
  const machine = createMachine({
    context: { n: 0 },
    invoke: { src: reader, input: ({ self }) => self },
    on: {
      count: { actions: assign({ n: ({ context }) => context['n'] + 1 }) },
      spawn: { actions: spawnChild(createMachine({}), { systemId: 'late' }) },
      throw: { actions: assign(() => JSON.parse('')) },
    },
  });
  const cluster = new TestCluster();
  const ref = await cluster.start(machine).create('1');
  await t.rejects(ref.send({ type: 'throw' }), { code: 'STEP_FAILED' });
  t.same(look(), ['active', 0, false]);
  await ref.send({ type: 'count' });
  t.same(look(), ['active', 1, false]);
  const remote = cluster.start(machine).get('1');
  await Promise.all(['count', 'spawn'].map((type) => remote.send({ type })));
  await cluster.advance();
  t.same(look(), ['active', 2, true]);
});

test('limits: at maxInstances, the instances in memory still get timers and messages', async (t) => {
  const machine = createMachine({
    initial: 'idle',
    states: {
      idle: { on: { work: 'working', wait: 'waiting', poke: 'done' } },
      working: { invoke: { src: pending }, after: { 100: 'stuck' } },
      stuck: {
        entry: sendTo(instanceRef('m', 'watched'), { type: 'poke' }),
        invoke: { src: pending },
      },
      waiting: { after: { 50: 'done' } },
      done: {},
    },
  } as never) as AnyStateMachine;
  const cluster = new TestCluster();
  const process = cluster.start(machine, { maxInstances: 2 });
  await (await process.create('cached')).send({ type: 'wait' });
  await (await process.create('owned')).send({ type: 'work' });
  const seen: unknown[] = [];
  const subscription = (await process.create('watched')).subscribe((it) => seen.push(it.value));
  await cluster.advance(LEASE_MS);
  t.same(seen, ['idle', 'done']);
  t.same(
    cluster.errors.map(({ code }) => code),
    ['LIMIT'],
    'the timer that has to wait is reported once',
  );
  subscription.unsubscribe();
  await cluster.advance(LEASE_MS);
  t.same(await process.get('cached').timers(), []);
});

test('promises: a takeover whose reply is lost still starts the promise', async (t) => {
  const cluster = new TestCluster();
  const first = cluster.start(order.provide({ actors: { charge: pending } }));
  await (await first.create('1', { cents: 1 })).send({ type: 'pay' });
  await first.close();
  cluster.loseReplyOf = TRACKED_SYNC.code;
  const second = cluster.start(order);
  await cluster.advance(2 * LEASE_MS);
  t.equal(cluster.loseReplyOf, undefined);
  t.equal((await second.get('1').getSnapshot()).value, 'paid');
});

test('messages: a reply to a child does not reach a new instance with the same id', async (t) => {
  const ask = ({ self }: { self: AnyActorRef }) => ({ type: 'ask', from: self });
  const child = createMachine({
    entry: sendTo(instanceRef('server', '1'), ask),
    on: { answer: { actions: sendParent({ type: 'answered' }) } },
  });
  const m = createMachine({
    context: { answers: 0 },
    invoke: { src: child },
    on: { answered: { actions: assign({ answers: ({ context }) => context['answers'] + 1 }) } },
  });
  const server = createMachine({
    on: { ask: { actions: sendTo(field('from'), { type: 'answer' }, { delay: 100 }) } },
  });
  const cluster = new TestCluster();
  const process = cluster.start(m, { machines: { m, server }, cacheSize: 0 });
  await process.create('1', undefined, 'server');
  await (await process.create('1')).delete();
  const ref = await process.create('1');
  await cluster.advance(200);
  t.equal((await ref.getSnapshot()).context.answers, 1);
});

test('deploy: a process that cannot load an instance stops the callback that it lost', async (t) => {
  const log: string[] = [];
  const listening = (name: string) => ({
    invoke: {
      src: fromCallback(() => {
        log.push(`start ${name}`);
        return () => log.push(`stop ${name}`);
      }),
    },
  });
  const before = createMachine({ initial: 'a', states: { a: listening('a') } });
  const after = createMachine({
    initial: 'a',
    states: { a: { ...listening('a'), on: { go: 'b' } }, b: listening('b') },
  });
  const cluster = new TestCluster();
  await cluster.start(before).create('1');
  await cluster.start(after).get('1').send({ type: 'go' });
  await cluster.advance();
  t.same(log.toSorted(), ['start a', 'start b', 'stop a']);
});

test('deploy: a nested state made final needs migrate, which takes onDone', async (t) => {
  const receive = assign({ output: field('output') });
  const nested = (last: object, onDone: object) => ({ initial: 'a', states: { a: last }, onDone });
  const shapes = {
    compound: nested,
    parallel: (last: object, onDone: object) => ({
      type: 'parallel',
      states: {
        x: { initial: 'a', states: { a: last } },
        y: { initial: 'a', states: { a: { type: 'final' } } },
      },
      onDone,
    }),
  };
  for (const [name, shape] of Object.entries(shapes)) {
    const machine = (last: object, guard = () => true): AnyStateMachine => {
      const states = { work: shape(last, { target: 'next', guard, actions: receive }), next: {} };
      return createMachine({ context: {}, initial: 'work', states } as never);
    };
    const final = { type: 'final', output: () => 7 };
    const cluster = new TestCluster();
    await cluster.start(machine({})).create('1');
    await t.rejects(cluster.start(machine(final)).get('1').getSnapshot(), {
      code: 'INCOMPATIBLE',
      message: /'work'.*onDone/,
    });
    const migrating = cluster.start(machine(final), { migrate: { m: (it) => it } });
    const { value, context } = await migrating.get('1').getSnapshot();
    t.same([value, context.output], ['next', name === 'compound' ? 7 : undefined]);

    const declining = machine(final, () => false);
    const unchanged = await cluster.start(declining, { cacheSize: 0 }).create('2');
    t.ok((await unchanged.getSnapshot()).matches('work'), 'an unchanged machine still loads');
  }
});

test('deploy: a migrate that returns no context is refused, and the context is kept', async (t) => {
  const machine = (version: string) => createMachine({ version, context: { cents: 5 } });
  const cluster = new TestCluster();
  await cluster.start(machine('1')).create('1');
  const m = (({ value }) => ({ value })) as Migrate;
  await t.rejects(cluster.start(machine('2'), { migrate: { m } }).get('1').getSnapshot(), {
    code: 'INCOMPATIBLE',
    message: /no context/,
  });
  const ref = cluster.start(machine('2'), { migrate: { m: (it) => it } }).get('1');
  t.same((await ref.getSnapshot()).context, { cents: 5 });
});

test('restore: an error keeps a message that it inherits, as the errors of fetch do', async (t) => {
  const machine = createMachine({
    context: { error: new DOMException('too late', 'TimeoutError') },
  });
  const ref = await new TestCluster().start(machine, { cacheSize: 0 }).create('1');
  const { name, message } = (await ref.getSnapshot()).context.error;
  t.same([name, message], ['TimeoutError', 'too late']);
});
