/** What waits and what runs while the backlog is full, in `testSystem` with a small limit. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines have no types.
import { type Test, test } from 'tap';
import { assign, createMachine, fromCallback, fromObservable, fromPromise, sendTo } from 'xstate';
import { defineSystem, peer } from '../../../src/services/system/index.js';
import { SYSTEM_CELLS } from '../../../src/services/system/links/link-host.js';
import { testSystem } from '../../../src/tools/system-test/index.js';
import { TestHost } from '../../../src/tools/system-test/test-host.js';

/** The backlog is full with 4 pages. */
const PAGE = 'x'.repeat(10_000);
const LIMIT_BYTES = 35_000;

const unused = (() => {}) as never;
const sendPage = sendTo(peer('sink'), { type: 'page', text: PAGE });
const note = (entry: (event: any) => unknown) =>
  assign({ seen: ({ context, event }: any) => [...context.seen, entry(event)] });
const onError = { target: 'idle', actions: note(({ error }) => error.code) };

const source = createMachine({
  context: { seen: [] },
  initial: 'idle',
  states: {
    idle: {},
    poll: {
      invoke: {
        id: 'fetch',
        src: fromPromise(unused),
        onDone: { target: 'poll', reenter: true, actions: [note(() => 'page'), sendPage] },
      },
    },
    listen: {
      invoke: { id: 'feed', src: fromCallback(unused), input: ({ self }: any) => self, onError },
    },
    race: {
      invoke: { id: 'feed', src: fromCallback(unused) },
      after: { 5000: { target: 'idle', actions: note(() => 'timeout') } },
      on: { paid: { target: 'idle', actions: note(() => 'paid') } },
    },
    watch: {
      invoke: {
        id: 'stream',
        src: fromObservable(unused),
        onSnapshot: { actions: note(({ snapshot }) => snapshot.context) },
        onDone: { target: 'idle', actions: note(() => 'end') },
      },
    },
    finish: { type: 'final' },
  },
  on: {
    ...Object.fromEntries(
      ['idle', 'poll', 'listen', 'race', 'watch', 'finish'].map((it) => [it, `.${it}`]),
    ),
    item: { actions: [note(({ n }) => n), sendPage] },
  },
} as any);

const sink = createMachine({ on: { page: {} } });
/** Its messages to the source run even while the backlog is full. */
const helper = createMachine({
  on: {
    fill: { actions: [sendPage, sendPage, sendPage, sendPage] },
    relay: { actions: sendTo(({ event }: any) => peer(event.to), { type: 'idle' }) },
  },
});

/** The sink is down at first. */
async function setUp(t: Test, name: string, more: object = {}) {
  const { start } = TestHost.prototype;
  t.capture(TestHost.prototype, 'start', function (this: TestHost) {
    const [placement] = this.hosted.placements.values();
    (placement as any).input.links.system[SYSTEM_CELLS.backlogShare] = LIMIT_BYTES;
    start.call(this);
  });
  const world: any = { fetches: [], cleanups: 0, warnings: t.capture(console, 'error') };
  const stubs = {
    fetch: () => new Promise((resolve) => world.fetches.push(resolve)),
    feed: (tools: any) => {
      world.feed = tools;
      world.onStart?.(tools);
      return () => world.cleanups++;
    },
    stream: (tools: any) => {
      world.stream = tools;
    },
  };
  const actors = { one: source, sink, helper };
  const definition = defineSystem({
    actors: Object.fromEntries(
      Object.entries(actors).map(([it, machine]) => [it, { machine, persist: true }]),
    ),
    families: { box: { machine: source, persist: true, expireAfterMs: 1000 } },
    ...more,
  });
  const system: any = testSystem(definition, { stubs } as any);
  const ref = system.actors[name] ?? system.families.box.get('A');
  await system.kill('sink');
  return {
    system,
    world,
    ref,
    seen: async () => (await ref.getSnapshot()).context.seen,
    fill: () => system.actors.helper.send({ type: 'fill' }),
    repair: () => system.restart('sink').then(() => system.advance(1000)),
  };
}

const range = (length: number) => Array.from({ length }, (_, at) => at);

for (const name of ['one', 'box#A']) {
  for (const [paidAtMs, winner] of [
    [1000, 'paid'],
    [6000, 'timeout'],
  ] as const) {
    test(`backlog: a held event and a held timer of ${name} keep their order: ${winner}`, async (t) => {
      const { system, world, ref, seen, fill, repair } = await setUp(t, name);
      await ref.send({ type: 'race' });
      await fill();
      await system.advance(paidAtMs);
      world.feed.sendBack({ type: 'paid' });
      await system.advance(10_000);
      t.same(await seen(), []);
      await repair();
      t.same(await seen(), [winner]);
    });
  }

  for (const more of [{}, { concurrency: { fetch: 1 } }]) {
    test(`backlog: ${name} takes results, but starts no promise, with ${JSON.stringify(more)}`, async (t) => {
      const { system, world, ref, seen, fill, repair } = await setUp(t, name, more);
      await ref.send({ type: 'poll' });
      await fill();
      await t.rejects(ref.send({ type: 'idle' }), { reason: 'full', message: /exceed 0.03 MiB/ });
      world.fetches[0]();
      await system.advance(60_000);
      t.same([await seen(), world.fetches.length], [['page'], 1]);
      await repair();
      t.equal(world.fetches.length, 2);
    });
  }

  for (const [how, send] of Object.entries({
    sendBack: (tools: any, n: number) => tools.sendBack({ type: 'item', n }),
    'self.send': (tools: any, n: number) => tools.input.send({ type: 'item', n }),
  })) {
    test(`backlog: the events of ${how} to ${name} stop at the limit, and keep their order`, async (t) => {
      const { system, world, ref, seen, repair } = await setUp(t, name);
      world.onStart = (tools: any) => {
        for (const n of range(10)) send(tools, n);
        tools.after(1000, () => send(tools, 10));
      };
      await ref.send({ type: 'listen' });
      await system.advance(60_000);
      t.same(await seen(), range(4));
      await repair();
      t.same(await seen(), range(11));
    });
  }

  test(`backlog: the end of an observable of ${name} follows its waiting values`, async (t) => {
    const { system, world, ref, seen, fill, repair } = await setUp(t, name);
    await ref.send({ type: 'watch' });
    await fill();
    const before = await seen();
    world.stream.next(1);
    world.stream.complete();
    await system.advance(1000);
    t.same(await seen(), before);
    await repair();
    t.same(await seen(), [...before, 1, 'end']);
  });

  test(`backlog: a callback of ${name} fails above 16 MiB of waiting events`, async (t) => {
    const { world, ref, seen, repair } = await setUp(t, name);
    const text = 'x'.repeat(2 ** 20);
    world.onStart = ({ sendBack }: any) => {
      for (const n of range(4 + 15 + 3)) sendBack({ type: 'item', n, text });
    };
    await ref.send({ type: 'listen' });
    t.same([await seen(), world.cleanups], [[...range(4), 'LIMIT'], 1]);
    await repair();
    t.same(await seen(), [...range(4), 'LIMIT']);
  });

  test(`backlog: ${name} takes messages, and the work of a state that it leaves ends`, async (t) => {
    for (const type of ['poll', 'listen']) {
      const { system, world, ref, seen, fill, repair } = await setUp(t, name);
      await ref.send({ type });
      await system.kill(ref.name.split('#')[0]);
      await system.actors.helper.send({ type: 'relay', to: name });
      await fill();
      world.fetches.length = 0;
      world.onStart = ({ sendBack }: any) => sendBack({ type: 'item', n: 1 });
      await system.restart(ref.name.split('#')[0]);
      t.equal((await ref.getSnapshot()).value, 'idle');
      await repair();
      t.same([await seen(), world.fetches], [[], []]);
    }
  });
}

test('backlog: a finished member expires', async (t) => {
  const { system, ref, fill } = await setUp(t, 'box#A');
  await ref.send({ type: 'finish' });
  await fill();
  await system.advance(1200);
  t.same(await system.families.box.list(), []);
});

test('backlog: close reports the waiting events that it drops', async (t) => {
  const { system, world, ref, fill } = await setUp(t, 'one');
  await ref.send({ type: 'listen' });
  await fill();
  world.feed.sendBack({ type: 'item', n: 1 });
  await system.advance(1);
  await system.close();
  t.match(world.warnings.args().join(), /dropped 1 waiting events of callbacks/);
});
