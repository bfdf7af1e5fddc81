/** A plain action can keep using its actors after its step, although later steps replace them. */
import { test } from 'tap';
import { type AnyActorRef, assign, createActor, createMachine, spawnChild } from 'xstate';
import { TestCluster } from './test-cluster.js';

type Action = (self: AnyActorRef) => unknown;

const add = assign({ n: ({ context }) => context['n'] + 1 });
const counter = createMachine({ context: { n: 0 }, on: { add: { actions: add } } } as never);
const act = ({ event, self }: { event: { action: Action }; self: AnyActorRef }) =>
  event.action(self);
const machine = createMachine(
  {
    context: { n: 0 },
    on: {
      add: { actions: [add, act] },
      spawn: { actions: [spawnChild('counter', { systemId: 'counter' }), act] },
    },
  } as never,
  { actors: { counter } },
);
const event = (type: string, action: Action = () => {}) => ({ type, action });
const FAILING = event('add', () => {
  throw new Error('declined');
});

for (const others of [[], [FAILING]]) {
  test(`an action reads its own step, before ${others.length} failing steps`, async (t) => {
    const ref = await new TestCluster().start(machine).create('1');
    const seen: unknown[] = [];
    const reading = event('add', async (self) => {
      await undefined;
      seen.push(self.getSnapshot().status, self.getSnapshot().context.n);
    });
    await Promise.allSettled([reading, ...others].map((it) => ref.send(it)));
    t.same(seen, ['active', 1]);
  });
}

test('an action finds later actors, and stops its machine durably', async (t) => {
  const cluster = new TestCluster();
  const ref = await cluster.start(machine).create('1');
  const kept: AnyActorRef[] = [];
  await ref.send(event('add', (self) => kept.push(self)));
  await ref.send(event('spawn'));
  t.ok(kept[0]?.system.get('counter'));
  t.same(Object.keys(kept[0]?.system.getAll() ?? {}), ['counter']);
  kept[0]?.stop();
  await cluster.advance();
  t.equal((await cluster.start(machine).get('1').getSnapshot()).status, 'stopped');
});

test('an action subscribes to a child that has not started yet', async (t) => {
  const durable = await new TestCluster().start(machine).create('1');
  for (const ref of [createActor(machine).start(), durable]) {
    const seen: unknown[] = [];
    const listener = (it: { context: { n: number } }) => seen.push(it.context.n);
    await ref.send(event('spawn', ({ system }) => system.get('counter').subscribe(listener)));
    await ref.send(event('add', ({ system }) => system.get('counter').send({ type: 'add' })));
    t.same(seen, [0, 1]);
  }
});

test('onSnapshot runs inside the step, if an action causes the invocation', async (t) => {
  const busy = { invoke: { src: counter, onSnapshot: 'seen' } };
  const src = createMachine({
    initial: 'idle',
    states: { idle: { on: { go: 'busy' } }, busy, seen: { type: 'final' } },
  });
  const parent = createMachine({
    invoke: { src, systemId: 'child' },
    on: { go: { actions: ({ system }) => system.get('child').send({ type: 'go' }) } },
  });
  const ref = await new TestCluster().start(parent).create('1');
  const [child] = Object.values<AnyActorRef>((await ref.send({ type: 'go' })).children);
  t.equal(child?.getSnapshot().value, 'seen');
});

const ADD_TO_CHILD = event('add', ({ system }) => system.get('counter').send({ type: 'add' }));

function listening(seen: unknown[]) {
  const next = (it: { context: { n: number } }) => seen.push(it.context.n);
  const complete = () => seen.push('complete');
  return event('spawn', ({ system }) => system.get('counter').subscribe({ next, complete }));
}

test('a full cache keeps the instances that listeners and async actions observe', async (t) => {
  const cluster = new TestCluster();
  const process = cluster.start(machine, { cacheSize: 1 });
  const [listened, awaited] = [await process.create('1'), await process.create('2')];
  const seen: unknown[] = [];
  let resume = () => {};
  await listened.send(listening(seen));
  await awaited.send(
    event('add', async (self) => {
      await new Promise<void>((resolve) => {
        resume = resolve;
      });
      seen.push(`awaited ${self.getSnapshot().context.n}`);
    }),
  );
  for (const id of 'abc') await process.create(id);
  await listened.send(ADD_TO_CHILD);
  await awaited.send(event('add'));
  resume();
  await cluster.advance();
  t.same(seen, [0, 1, 'awaited 2']);
});

test('a listener catches up with other processes when its process uses the instance', async (t) => {
  const cluster = new TestCluster();
  const ref = await cluster.start(machine).create('1');
  const other = cluster.start(machine).get('1');
  const seen: unknown[] = [];
  await ref.send(listening(seen));
  await other.send(ADD_TO_CHILD);
  await ref.getSnapshot();
  t.same(seen, [0, 1]);
  await other.send(event('add', (self) => self.stop()));
  await ref.getSnapshot();
  t.same(seen, [0, 1, 'complete']);
});

test('deleting an instance completes its listeners', async (t) => {
  const ref = await new TestCluster().start(machine).create('1');
  const seen: unknown[] = [];
  await ref.send(listening(seen));
  await ref.delete();
  t.same(seen, [0, 'complete']);
});
