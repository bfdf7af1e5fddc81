// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** Actors with children, in the seeds and in the exhaustive search. */
import { test } from 'tap';
import { peer } from '../../../src/services/system/index.js';
import { chain, explored, increment, storyFound } from './exhaustive/explored.js';
import { actorOf, explained, search, x } from './runs.js';

const withActors = (actors: object, config: object) => x.setup({ actors }).createMachine(config);
const ticker = x.createMachine({
  context: { n: 0 },
  ...chain({ a: { after: { 10: 'b' } }, b: { after: { 10: 'c' }, entry: increment }, c: {} }),
});

const spawnTicker = ({ spawn }: any) => spawn('ticker', { id: 'kid', systemId: 'named' });
const middle = withActors(
  { ticker },
  { context: (it: any) => ({ ref: spawnTicker(it), self: it.self }) },
);
const holder = withActors(
  { middle },
  {
    context: ({ spawn }: any) => ({ box: new Map([['a', [spawn('middle', { id: 'mid' })]]]) }),
  },
);
const mid = (root: any) => root.children.mid.getSnapshot();

/** The ways in which a check reaches the grandchild. Only the grandchild ever changes. */
const ROUTES: Record<string, (root: any) => any> = {
  children: (root) => mid(root).children.kid,
  contexts: (root) => root.context.box.get('a')[0].getSnapshot().context.ref,
  "a child's self": (root) => mid(root).context.self.getSnapshot().children.kid,
};

for (const [name, route] of Object.entries(ROUTES)) {
  test(`children: a check reads its own state through ${name}`, async (t) => {
    for (const persist of [false, true]) {
      const actors = { a: { machine: holder, persist }, b: { machine: ticker, persist } };
      const pairs = new Set<string>();
      const pairOf = ({ a, b }: any) => `${route(a).getSnapshot().value}${b.value}`;
      const invariant = (all: any) => pairs.add(pairOf(all)).size > 0;
      const faults = { delay: true };
      t.has(explored({ actors, invariant, faults }), { verdict: 'complete', states: 9 });
      t.equal(pairs.size, 9);
      // The search reaches this pair after the stepper of `a` has been in a later state.
      const failing = { actors, faults, invariant: (all: any) => pairOf(all) !== 'ac' || 'found' };
      t.equal(explored(failing).failure, 'invariant: found');
      pairs.clear();
      t.same(search({ actors, invariant }).failures, []);
      t.ok(pairs.isSupersetOf(new Set(['aa', 'bb', 'cc'])));
    }
  });
}

test('children: a check gets copies, and a child may change its context in place', async (t) => {
  const push = (n: number) => ({ actions: ({ context }: any) => context.list.push(n) });
  const child = x.createMachine({ context: { list: [] }, on: { one: push(1), two: push(2) } });
  const invoke = { id: 'kid', src: 'child' };
  const machine = withActors({ child }, { invoke, on: { '*': { actions: x.forwardTo('kid') } } });
  for (const persist of [false, true]) {
    const lists = new Set<string>();
    const config = {
      actors: { a: { machine, persist } },
      requests: { a: ['one', 'two'].map((send) => ({ send, times: 1 })) },
      invariant: ({ a }: any) => {
        lists.add(a.children.kid.getSnapshot().context.list.splice(0).join(''));
      },
    };
    t.has(explored(config), { verdict: 'complete' });
    t.same(search(config, { seeds: 10 }).failures, []);
    t.same([...lists].sort(), ['', '1', '12', '2', '21']);
  }
});

test('children: states that differ only in the owner of a timer stay apart', async (t) => {
  const on = { arm: { actions: x.raise({ type: 'ring' }, { delay: 5 }) }, ring: '.rung' };
  const bell = x.createMachine({ ...chain({ idle: {}, rung: {} }), on });
  const arm = (id: string) => ({ target: 'armed', actions: x.sendTo(id, { type: 'arm' }) });
  const machine = withActors(
    { bell },
    {
      invoke: ['p', 'q'].map((id) => ({ id, src: 'bell' })),
      ...chain({ idle: { on: { p: arm('p'), q: arm('q') } }, armed: {} }),
    },
  );
  for (const id of ['p', 'q']) {
    const invariant = ({ a }: any) => !a.children[id].getSnapshot().matches('rung') || id;
    const config = { actors: { a: { machine } }, requests: { a: ['p', 'q'] }, invariant };
    t.equal(explored(config).failure, `invariant: ${id}`);
  }
});

const payment = withActors(
  { charge: x.fromPromise(async () => {}) },
  chain({
    waiting: { on: { pay: 'charging' } },
    charging: { invoke: { src: 'charge', onDone: 'paid' } },
    paid: { type: 'final' },
    refunded: {},
  }),
);
const order = withActors(
  { payment },
  chain({
    open: {
      invoke: { id: 'payment', src: 'payment', onDone: { target: 'open', reenter: true } },
      on: { pay: { actions: x.forwardTo('payment') } },
    },
  }),
);
const shop = {
  families: { order: { machine: order, persist: true } },
  requests: { order: { keys: ['A'], events: ['pay'] } },
  stubs: { charge: () => {} },
  faults: { crash: true },
};

test('children: the search of a system that replaces its child for ever completes', async (t) => {
  t.has(explored(shop), { verdict: 'complete' });
  const replace = [x.stopChild(({ context }: any) => context.ref), x.assign({ ref: spawnTicker })];
  const anonymous = x.assign({ other: ({ spawn }: any) => spawn(ticker) });
  const actions = [...replace, x.stopChild(({ context }: any) => context.other), anonymous];
  const machine = withActors({ ticker }, { context: {}, on: { go: { actions } } });
  const config = { actors: { a: { machine, persist: true } }, requests: { a: ['go'] } };
  t.has(explored({ ...config, faults: { crash: true } }), { verdict: 'complete' });
});

test('children: stories and coverage name the child', async (t) => {
  const invariant = (_: unknown, { families }: any) => {
    return !families.order.get('A')?.children.payment.getSnapshot().matches('charging');
  };
  const row = 'order#A/payment: waiting → charging; order#A/payment invokes charge';
  t.match(storyFound({ ...shop, invariant }), row);
  t.match(explained({ ...shop, invariant })[0]?.text, row);
  t.has(search(shop, { seeds: 10 }), { unreached: ['refunded (order/payment)'], untaken: [] });
  const typo = (_: unknown, { families }: any) => {
    return !families.order.get('A')?.children.payment.getSnapshot().matches('chargin');
  };
  t.match(search({ ...shop, invariant: typo }, { seeds: 10 }).warnings, [/chargin.*charging/]);
});

test('children: a story names an invoke without an id by its logic', async (t) => {
  const middle = withActors({ ticker }, { invoke: { src: 'ticker' } });
  const machine = withActors({ middle }, { invoke: { src: 'middle' } });
  const only = (parent: any) => Object.values<any>(parent.children)[0].getSnapshot();
  const invariant = ({ a }: any) => !only(only(a)).matches('b');
  t.match(storyFound({ actors: { a: { machine } }, invariant }), 'a/middle/ticker: a → b');
});

test("children: a promise's stub does not replace a machine with the same name", async (t) => {
  for (const invoke of [{ id: 'charge', src: 'payment' }, { src: 'charge' }]) {
    const id = invoke.id ?? 'kid';
    const entry = x.sendTo(id, { type: 'pay' });
    const machine = withActors({ [invoke.src]: payment }, { invoke: { ...invoke, id }, entry });
    const invariant = ({ a }: any) => a.children[id].getSnapshot().value !== 'paid' || 'paid';
    const config = { actors: { a: { machine } }, stubs: { charge: () => {} }, invariant };
    t.equal(explored(config).failure, 'invariant: paid');
    t.match(search(config, { seeds: 1 }).failures, [/paid/]);
  }
});

test('children: a reply reaches the child that has asked, and a story shows its exception', async (t) => {
  const explode = (): never => {
    throw new Error('boom');
  };
  const child = x.createMachine({
    entry: x.sendTo(peer('b'), ({ self }: any) => ({ type: 'ask', self })),
    ...chain({ waiting: { on: { reply: 'replied' } }, replied: { always: { actions: explode } } }),
  });
  const states = { asking: { invoke: { id: 'kid', src: 'child', onError: 'failed' } }, failed: {} };
  const reply = x.sendTo(({ event }: any) => event.self, { type: 'reply' });
  const actors = {
    a: { machine: withActors({ child }, chain(states)) },
    b: actorOf({ on: { ask: { actions: reply } } }),
  };
  t.match(
    storyFound({ actors, invariant: ({ a }: any) => !a.matches('failed') }),
    'gets reply for the child kid from b: asking → failed; a/kid: waiting → replied, throws "boom"',
  );
  t.has(search({ actors }), { untaken: [], unsent: [] });
});

test('children: a reply does not reach the child of a later incarnation', async (t) => {
  const child = x.createMachine({
    context: { n: 0 },
    entry: x.sendTo(peer('b'), ({ self }: any) => ({ type: 'ask', self })),
    on: { reply: { actions: increment } },
  });
  const reply = x.sendTo(({ event }: any) => event.self, { type: 'reply' });
  const actors = {
    a: { machine: withActors({ child }, { invoke: { id: 'kid', src: 'child' } }) },
    b: actorOf({ on: { ask: { actions: reply } } }),
  };
  const counts = new Set<number>();
  const invariant = ({ a }: any) => void counts.add(a.children.kid.getSnapshot().context.n);
  const config = { actors, invariant, faults: { crash: ['a'], delay: true } };
  t.has(explored(config, { boundMax: 3 }), { bound: 3, unconfirmed: 0 });
  t.same([...counts], [0, 1]);
});

test('children: the search tries each result of a stub that replaces a machine', async (t) => {
  const onDone = { target: 'done', actions: x.assign({ n: ({ event }: any) => event.output }) };
  const states = { open: { invoke: { src: 'payment', onDone } }, done: {} };
  const machine = withActors({ payment }, { context: { n: 0 }, ...chain(states) });
  const config = {
    actors: { a: { machine, persist: true } },
    stubs: { payment: ({ choose }: any) => choose([1, 2]) },
    faults: { crash: true },
  };
  t.has(explored(config), { verdict: 'complete' });
  const invariant = ({ a }: any) => a.context.n !== 2 || 'two';
  t.equal(explored({ ...config, invariant }).failure, 'invariant: two');
  t.same(search(config).unreached, []);
});

test('children: the search says what it cannot model', async (t) => {
  const spawning = (logic: () => unknown, more = {}) => ({
    actors: { a: actorOf({ context: ({ spawn }: any) => ({ ref: spawn(logic(), { id: 'k' }) }) }) },
    ...more,
  });
  const callback = x.fromCallback(() => {});
  const promise = x.fromPromise(async () => {});
  const remembers = ({ a }: any, { memory }: any) => void Object.assign(memory, a.children);
  const sendsBack = { payment: ({ sendBack }: any) => sendBack({ type: 'a' }) };
  const cases = [
    [spawning(() => x.createMachine({})), /spawns logic that a function creates/],
    [spawning(() => callback, { stubs: { k: () => {} } }), /a callback or an observable/],
    [spawning(() => promise), /'k' has no stub/],
    [spawning(() => ticker, { invariant: remembers }), /the memory holds a reference/],
    [{ ...shop, stubs: sendsBack }, /the stub 'payment' runs like a callback/],
  ] as const;
  for (const [config, reason] of cases) t.match(explored(config), { verdict: 'skipped', reason });
  t.has(explored(spawning(() => promise, { stubs: { k: () => 1 } })), { verdict: 'complete' });
  t.has(explored(spawning(() => ticker)), { verdict: 'complete', states: 3 });
});

test('children: a story names the child that gets the outcome of a promise', async (t) => {
  const leg = withActors(
    { book: x.fromPromise(async () => {}) },
    chain({ booking: { invoke: { src: 'book', onDone: 'booked' } }, booked: {} }),
  );
  const machine = withActors({ leg }, { invoke: { id: 'hotel', src: 'leg' } });
  const invariant = ({ trip }: any) => !trip.children.hotel.getSnapshot().matches('booked');
  const actors = { trip: { machine, persist: false } };
  t.match(storyFound({ actors, invariant, stubs: { book: () => 1 } }), ' for the child hotel: ');
});
