/** XState patterns whose state includes code: unnamed actor logic, classes and functions. */
// biome-ignore-all lint/suspicious/noExplicitAny: these machines are written as in JavaScript.
import { test } from 'tap';
import * as xstate from 'xstate';
import { instanceRef, type MachineOptions } from '../../../src/entry/durable.js';
import { TestCluster } from './test-cluster.js';

const { assign, createMachine, enqueueActions, fromCallback, fromPromise } = xstate as any;
const { emit, fromTransition, sendTo, stopChild } = xstate as any;

/** Starts a process without a cache, so each call restores the instance from its bytes. */
function create(machine: any, options: Partial<MachineOptions> = {}, input?: unknown) {
  return new TestCluster().start(machine, { cacheSize: 0, ...options }).create('1', input);
}

const spawning = (logicOf: (args: any) => unknown) => ({
  actions: assign((args: any) => ({ ref: args.spawn(logicOf(args)) })),
});
const forwarded = { actions: sendTo(({ context }: any) => context.ref, { type: 'go' }) };
const toggle = (id = 'toggle') =>
  createMachine({ id, initial: 'a', states: { a: { on: { go: 'b' } }, b: { tags: 'last' } } });

test('spawn: another process runs an inline callback with its captured values', async (t) => {
  const build = (isWorking: boolean) =>
    createMachine({
      context: { price: 3 },
      on: {
        order: {
          actions: assign(({ context, event, spawn, self }: any) => {
            const sum = spawn(fromTransition((n: number, it: any) => n + it.amount, 0));
            const report = fromCallback(() => {
              if (!isWorking) return;
              sum.send({ type: 'add', amount: context.price * event.count });
              self.send({ type: 'reported' });
            });
            return { sum, report: spawn(report), price: 100 };
          }),
        },
        reported: { actions: assign({ isReported: true }) },
      },
    });
  const cluster = new TestCluster();
  const first = cluster.start(build(false));
  await (await first.create('1')).send({ type: 'order', count: 7 });
  first.kill();
  const ref = cluster.start(build(true)).get('1');
  await cluster.advance(10_000);
  const { context } = await ref.getSnapshot();
  t.same([context.sum.getSnapshot().context, context.isReported], [21, true]);
  t.same(cluster.errors, []);
});

test('spawn: the record does not grow with the children that came before', async (t) => {
  const child = toggle();
  const stop = stopChild(({ context }: any) => context.ref);
  const machine = createMachine({
    context: { list: [] },
    on: {
      replace: { actions: [stop, spawning(() => toggle()).actions] },
      add: {
        actions: assign(({ context, spawn }: any) => {
          return { list: [...context.list, spawn(child, { id: `${Math.random()}` })] };
        }),
      },
    },
  });
  for (const [type, maxRecordBytes] of [
    ['replace', 2_000],
    ['add', 9_000],
  ] as const) {
    const ref = await create(machine, { maxRecordBytes });
    await t.resolves(Promise.all(Array.from({ length: 25 }, () => ref.send({ type }))));
  }
});

test('spawn: a restore repeats no action, and ignores later changes to other actors', async (t) => {
  const [gate, child] = [toggle(), toggle('child')];
  let actions = 0;
  const machine = createMachine({
    context: ({ spawn }: any) => ({ ref: spawn(gate), log: [] }),
    on: {
      go: forwarded,
      open: {
        guard: ({ context }: any) => context.ref.getSnapshot().matches('a'),
        actions: enqueueActions(({ context, enqueue }: any) => {
          context.log.push('opened');
          enqueue(() => actions++);
          enqueue.spawnChild(child, { id: 'child' });
        }),
      },
    },
  });
  const ref = await create(machine);
  for (const type of ['open', 'go']) await ref.send({ type });
  const { context, children } = await ref.getSnapshot();
  t.same(
    [children['child'].getSnapshot().machine.id, context.log, actions],
    ['child', ['opened'], 1],
  );
});

test('spawn: logic that a restart could not reproduce is refused at once', async (t) => {
  const [left, right, variant] = [toggle('left'), toggle('right'), toggle('left')];
  const capturing = (next: () => unknown) => ({
    actions: assign(({ spawn }: any) => {
      const token = next();
      return { token, ref: spawn(fromPromise(async () => token)) };
    }),
  });
  const on = {
    time: capturing(() => Date.now()),
    date: capturing(() => new Date()),
    uuid: capturing(() => crypto.randomUUID()),
    choice: spawning(() => (Math.random() < 0.999 ? left : right)),
    variant: spawning(() => (Math.random() < 0.999 ? left : variant)),
  };
  const ref = await create(createMachine({ context: {}, on }));
  for (const type of Object.keys(on)) {
    const message = new RegExp(`on the event '${type}'.*setup\\({ actors }\\)`);
    await t.rejects(ref.send({ type }), { code: 'STEP_FAILED', message });
  }
  t.same((await ref.getSnapshot()).context, {});
});

test('spawn: after a deploy, unnamed logic is found again or refused', async (t) => {
  const machine = (...logics: unknown[]) =>
    createMachine({
      context: ({ spawn }: any) => ({ ref: logics.map((it) => spawn(it))[0] }),
      on: { go: forwarded },
    });
  const [add, double] = [
    fromTransition((n: number) => n + 1, 5),
    fromTransition((n: number) => 2 * n, 5),
  ];
  const subtract = fromTransition((n: number) => n - 1, 0);
  const cluster = new TestCluster();
  await cluster.start(machine(add, double)).create('1');
  const go = async (deployed: unknown, options = {}) => {
    const process = cluster.start(deployed as any, options);
    const { context } = await process.get('1').send({ type: 'go' }).finally(process.close);
    return context.ref.getSnapshot().context;
  };
  t.equal(await go(machine(double, add)), 6, 'reordered');
  t.equal(await go(machine(subtract, double)), 5, 'edited');
  await t.rejects(go(machine(double, subtract)), { code: 'INCOMPATIBLE' }, 'reordered and edited');
  await t.rejects(go(machine(double)), { code: 'INCOMPATIBLE', message: /'reducer@start#0'/ });
  t.equal(await go(machine(double), { actors: { 'reducer@start#0': add } }), 6, 'named');
  t.equal(await go(machine(add, double), { actors: { add } }), 7, 'given a new name');
});

test('spawn: ids from the clock or from random values work, and no clock runs ahead', async (t) => {
  const [child, wait] = [toggle(), () => new Promise(() => {})];
  const globals = [Date, Math.random];
  // Like a generator of version 7 UUIDs, this function never returns an earlier time.
  let lastMs = 0;
  const nextId = () => {
    lastMs = Math.max(lastMs + 1, Date.now());
    return `${lastMs}-${crypto.randomUUID()}`;
  };
  const adding = (logicOf: () => unknown) => ({
    actions: assign({
      items: ({ context, spawn }: any) => [...context.items, spawn(logicOf(), { id: nextId() })],
    }),
  });
  const ref = await create(
    createMachine({
      context: ({ spawn }: any) => ({ items: [spawn(fromPromise(() => wait()))] }),
      on: { machine: adding(() => child), promise: adding(() => fromPromise(wait)) },
    }),
  );
  for (const type of ['machine', 'promise', 'machine', 'promise']) await ref.send({ type });
  t.equal(Object.keys((await ref.getSnapshot()).children).length, 5);
  t.ok(lastMs < Date.now() + 1_000);
  t.ok(Date === globals[0] && Math.random === globals[1]);
});

test('spawn: a restore replays the transition at its original time', async (t) => {
  const [early, late, deadlineMs] = [toggle('early'), toggle('late'), Date.now() + 3_600_000];
  const open = spawning(() => (Date.now() < deadlineMs ? early : late));
  const ref = await create(createMachine({ context: {}, on: { open } }));
  await ref.send({ type: 'open' });
  t.capture(Date, 'now', () => deadlineMs);
  t.equal((await ref.getSnapshot()).context.ref.getSnapshot().machine.id, 'early');
});

test('spawn: a replay sends no message to another instance', async (t) => {
  const child = toggle();
  const open = enqueueActions(({ context, enqueue }: any) => {
    context.peer.send({ type: 'count' });
    enqueue.spawnChild(child);
  });
  const count = assign({ n: ({ context }: any) => context.n + 1 });
  const machine = createMachine({
    context: { n: 0, peer: instanceRef('m', '2') },
    on: { open: { actions: open }, count: { actions: count } },
  });
  const cluster = new TestCluster();
  const host = cluster.start(machine, { cacheSize: 0 });
  const [ref, peer] = [await host.create('1'), await host.create('2')];
  await ref.getSnapshot();
  await ref.send({ type: 'open' });
  await ref.getSnapshot();
  await cluster.advance(10_000);
  t.equal((await peer.getSnapshot()).context.n, 1);
});

test("spawn: a child's own child survives when an older sibling stops", async (t) => {
  const leaf = toggle();
  const worker = createMachine({ context: {}, on: { go: spawning(() => leaf) } });
  const machine = createMachine({
    context: {},
    entry: enqueueActions(({ enqueue }: any) => {
      for (const id of ['old', 'new']) enqueue.spawnChild(worker, { id });
    }),
    on: { go: { actions: sendTo('new', { type: 'go' }) }, stop: { actions: stopChild('old') } },
  });
  const ref = await create(machine);
  for (const type of ['go', 'stop']) await ref.send({ type });
  const { context } = (await ref.getSnapshot()).children['new'].getSnapshot();
  t.equal(context.ref.getSnapshot().value, 'a');
});

test('spawn: a warning reports a record with many copies of the context', async (t) => {
  const warnings = t.capture(process, 'emitWarning', () => {});
  const ref = await create(createMachine({ context: {}, on: { add: spawning(() => toggle()) } }));
  await Promise.all(Array.from({ length: 21 }, () => ref.send({ type: 'add' })));
  t.match(warnings.args(), [[/'toggle'.*copy of the context.*define the logic once/, Object]]);
});

class Money {
  cents: number;
  self = this;
  constructor(cents: number) {
    this.cents = cents;
  }
  get euros() {
    return this.cents / 100;
  }
}

class Secret {
  readonly #text: string;
  constructor(text: string) {
    this.#text = text;
  }
  toJSON() {
    return this.#text;
  }
}

class PortableSecret extends Secret {
  static fromJSON(text: string) {
    return new PortableSecret(text);
  }
}

class HttpError extends Error {
  status = 503;
}

const holder = createMachine({
  context: { format: (n: number) => `#${n}` },
  on: { keep: { actions: assign({ value: ({ event }: any) => event.value }) } },
});

async function restored(value: unknown, constants = {}): Promise<any> {
  const ref = await create(holder, { constants });
  await ref.send({ type: 'keep', value });
  return (await ref.getSnapshot()).context.value;
}

test('values: built-in classes and the functions of the initial context survive', async (t) => {
  const values = [
    new URL('file:///a?b'),
    new URLSearchParams('a=1'),
    Buffer.from('a'),
    Symbol.for('a'),
  ];
  for (const value of values) {
    const copy = await restored(value);
    t.same([copy.constructor.name, String(copy)], [value.constructor.name, String(value)]);
  }
  t.equal((await (await create(holder)).getSnapshot()).context.format(1), '#1');
});

test('values: data with the field names of a snapshot stays data', async (t) => {
  const graph = { _nodes: [], matches: 2, edges: 3 };
  t.strictSame(await restored(graph), graph);
});

test('values: constants keep classes, functions and shared objects', async (t) => {
  const [pool, api] = [new WeakMap(), { fetch: () => 1 }];
  const value = { money: new Money(250), secret: new PortableSecret('s'), pool, api };
  const copy = await restored(value, { Money, PortableSecret, pool, api });
  t.same([copy.money.euros, copy.secret.toJSON(), copy.api.fetch()], [2.5, 's', 1]);
  t.ok(copy.money.self === copy.money && copy.pool === pool);

  const cluster = new TestCluster();
  const ref = await cluster.start(holder, { constants: { Money } }).create('1');
  await ref.send({ type: 'keep', value: value.money });
  const refusal = { code: 'INCOMPATIBLE', message: /constant 'Money'/ };
  await t.rejects(cluster.start(holder).get('1').getSnapshot(), refusal);
});

test('values: a subscriber that lacks the class of an emitted event gets an error', async (t) => {
  const machine = createMachine({
    on: { pay: { actions: emit({ type: 'paid', sum: new Money(1) }) } },
  });
  const cluster = new TestCluster();
  const ref = await cluster.start(machine, { constants: { Money } }).create('1');
  cluster
    .start(machine)
    .get('1')
    .on('*', () => {});
  await cluster.advance();
  await ref.send({ type: 'pay' });
  await cluster.advance();
  t.match(cluster.errors, [{ code: 'INCOMPATIBLE', message: /constant 'Money'/ }]);
});

test('values: an object that a restore would break is refused, with the remedy', async (t) => {
  class Registry extends Map {}
  await t.rejects(restored(new Money(1)), { message: /at 'value'.*list { Money } in the option/ });
  const holding = Object.assign(new Money(1), { round: () => 0 });
  await t.rejects(restored(holding, { Money }), { message: /'round'.*the Money at 'value'/ });
  await t.rejects(restored(new Secret('s'), { Secret }), { message: /static fromJSON/ });
  await t.rejects(restored(new Registry(), { Registry }), { message: /private state/ });
});

test('values: an error keeps its nested data only if its class is listed', async (t) => {
  const warnings = t.capture(process, 'emitWarning', () => {});
  const error = new HttpError('busy', {
    cause: new AggregateError([new DOMException('a', 'AbortError')]),
  });
  const listed = await restored(error, { HttpError });
  t.ok(listed instanceof HttpError && listed.cause instanceof AggregateError);
  t.same([listed.status, listed.stack, listed.cause.errors[0].code], [503, error.stack, 20]);
  t.same(warnings(), []);
  const unlisted = await restored(Object.assign(error, { reply: { code: 1, retry: () => {} } }));
  t.same([unlisted.message, unlisted.status, unlisted.reply], ['busy', 503, undefined]);
  t.same(warnings(), []);
  t.equal((await restored(error, { HttpError })).reply.code, 1);
  t.match(warnings()[0]?.args[0], /function at 'retry'/);
});

test('values: a function in the input object of an invoke survives', async (t) => {
  const src = fromPromise(async ({ input }: any) => input.answer());
  const onDone = { actions: assign(({ event }: any) => ({ answer: event.output })) };
  const ref = await create(createMachine({ invoke: { src, input: { answer: () => 42 }, onDone } }));
  t.equal((await ref.waitFor(({ context }) => context.answer)).context.answer, 42);
});

test('actions: a plain action may modify the context, as in XState', async (t) => {
  const append = ({ context }: any) => context.items.push(1);
  const ref = await create(createMachine({ context: () => ({ items: [] }), entry: append }));
  t.same((await ref.getSnapshot()).context.items, [1]);
});

test('logic: a wrapped machine keeps its state, and a context keeps its snapshot', async (t) => {
  const inner = toggle();
  const wrapped = { ...inner, transition: (...given: unknown[]) => inner.transition(...given) };
  const onSnapshot = { actions: assign({ last: ({ event }: any) => event.snapshot }) };
  const ref = await create(
    createMachine({
      context: {},
      invoke: { id: 'child', src: wrapped, onSnapshot },
      on: { go: { actions: sendTo('child', { type: 'go' }) } },
    }),
  );
  t.ok((await ref.getSnapshot()).context.last.can({ type: 'go' }));
  await ref.send({ type: 'go' });
  t.ok((await ref.getSnapshot()).context.last.hasTag('last'));
});

test('logic: custom logic continues from its stored snapshot after a failover', async (t) => {
  const counter = { ...fromTransition((n: number) => n + 1, 0), start: () => {} };
  const machine = createMachine({
    invoke: { id: 'child', src: counter },
    on: { go: { actions: sendTo('child', { type: 'go' }) } },
  });
  const cluster = new TestCluster();
  for (const count of [1, 2]) {
    const host = cluster.start(machine);
    await cluster.advance(10_000);
    const ref = await host.create('1');
    await ref.send({ type: 'go' });
    await cluster.advance();
    t.equal((await ref.getSnapshot()).children['child'].getSnapshot().context, count);
    host.kill();
  }
});

test('send: a route event enters its state', async (t) => {
  const machine = createMachine({ initial: 'a', states: { a: {}, b: { id: 'b', route: {} } } });
  t.equal((await (await create(machine)).send({ type: 'xstate.route', to: '#b' })).value, 'b');
});
