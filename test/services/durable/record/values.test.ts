/** The user's values and actors after a restore, and their copies in calls and for display. */
import { deepStrictEqual } from 'node:assert';
import { runInNewContext } from 'node:vm';
import { test } from 'tap';
import { instanceRef } from '../../../../src/entry/durable.js';
import { Constants } from '../../../../src/services/durable/record/constants.js';
import {
  copyOf,
  decode,
  displayed,
  encode,
  flattener,
  isEquivalent,
  rebind,
  reviver,
} from '../../../../src/services/durable/record/values.js';
import { contentsOf } from '../../../../src/services/durable/xstate/record.js';
import { fail, GO, Jobs, storedView, type Untyped, untyped } from '../fixtures.js';
import { TestCluster } from '../test-cluster.js';

const { assign, createMachine, raise } = untyped;

class Money {
  cents: unknown = 5;
  toJSON() {
    return 'without fromJSON, this is not stored';
  }
}
class Secret {
  #value: unknown;
  toJSON() {
    return this.#value;
  }
  static fromJSON(value: unknown) {
    const secret = new Secret();
    secret.#value = value;
    return secret;
  }
}
class Declined extends RangeError {}
class Coded extends Error {
  #code = 1;
  get code() {
    return this.#code;
  }
}
class Stack extends Array {}
class Registry extends Map {}

const api = { calls: [fail], token: Symbol('token'), pool: new WeakMap(), self: {} };
api.self = api;
const constants = new Constants().add('all', { Money, Secret, Declined, Coded, Registry, api });
const flat = (value: unknown) => flattener({ constants, dataOf: fail }, (it) => it)(value);
const restored = (value: unknown, known = constants): Untyped =>
  reviver({ constants: known, resolve: fail, snapshot: fail })(decode(encode(flat(value))));

test('a restored value is equal to the original, and stays shared', async (t) => {
  const values = {
    collections: new Map([[new Money(), new Set([new Money(), fail])]]),
    constants: [fail, api.token, api.pool, Symbol.for('registered')],
    bytes: [new Uint16Array([1, 300]), new ArrayBuffer(2)],
    buffer: Buffer.from('bytes'),
    url: new URL('https://example.com/a?b'),
    query: new URLSearchParams('a=1'),
    instance: Object.assign(new Money(), { cents: new Money() }),
    json: Secret.fromJSON(1),
    error: Object.assign(new Declined('no'), { amount: new Money() }),
    'like a snapshot': [
      { _nodes: [], matches: 1 },
      { _nodes: [], hasTag: fail },
      { matches: 1, hasTag: fail },
    ],
  };
  for (const [name, value] of Object.entries(values)) {
    const [first, second] = restored([value, value]);
    t.doesNotThrow(() => deepStrictEqual(first, value), name);
    t.equal(first, second, name);
  }
  t.type(restored(Secret.fromJSON(new Money())).toJSON(), Money);
  t.same(
    Object.getOwnPropertyDescriptors(restored(new Money())),
    Object.getOwnPropertyDescriptors(new Money()),
  );
  t.equal(restored(runInNewContext('({ list: [1] })')).list[0], 1);
  t.equal(restored(runInNewContext('new Error("other realm")')).message, 'other realm');
});

test('a restored error has its class, stack and cause', async (t) => {
  const cause = { status: 503 };
  const types = [Error, EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError];
  const errors = [
    ...types.map((type) => new type('no', { cause })),
    new AggregateError([cause], 'no'),
    new DOMException('no', 'AbortError'),
  ];
  const factsOf = (it: Untyped) => [
    it.constructor.name,
    String(it),
    it.stack,
    it.cause,
    it.errors,
    it.code,
    Object.keys(it),
  ];
  for (const error of errors) t.strictSame(factsOf(restored(error)), factsOf(error), error.name);
});

test('an error that was stored whole stays whole', async (t) => {
  const stored = flat(Object.assign(new Declined('no'), { reply: { code: 1 } })) as object;
  const revive = reviver({ constants, resolve: fail, snapshot: fail });
  t.same(restored(revive({ ...stored, name: undefined })).reply, { code: 1 });
});

test('a value that would not work after a restore is refused', async (t) => {
  const run = () => {};
  const cases: [unknown, RegExp][] = [
    [{ id: Symbol('local') }, /a symbol at 'id'/],
    [{ conclave$ref: 1 }, /reserved field/],
    [new Stack(), /instance of Stack/],
    [new Registry(), /private state/],
    [new (class Link extends URL {})('https://example.com'), /instance of Link/],
    [new (class Euro extends Money {})(), /list { Euro }/],
    [{ price: Object.assign(new Money(), { run }) }, /or list the Money at 'price'/],
    [{ price: new Money(), run }, /a function at 'run'.*'constants'$/],
    [{ error: new Error('only its own fields may be lost'), run }, /a function at 'run'/],
  ];
  for (const [value, message] of cases) t.throws(() => flat(value), message);
  t.throws(() => restored(new Money(), new Constants()), /the constant 'all.Money'/);
});

test('the first name of a constant and the first constant of a name count', async (t) => {
  const named = new Constants().add('a', fail).add('b', fail).add('a', Money);
  t.same(
    [named.nameOf(fail), named.get('a'), named.get('b'), named.nameOf(Money)],
    ['a', fail, fail, undefined],
  );
  t.equal(
    new Constants().addCodeOf('context', { none: null, price: new Money() }).get('context.price'),
    Money,
  );
});

test('a copy shares no plain data with the original, and keeps everything else', async (t) => {
  const inner = { n: 1 };
  const wrap = (it: object) => [it, { it }, [it], new Set([it]), new Map([[it, it]])];
  const copies = wrap(inner).map(copyOf);
  inner.n++;
  t.strictSame(copies, wrap({ n: 1 }));
  for (const it of [null, 'text', new Money(), instanceRef('m', '1'), fail])
    t.equal(copyOf(it), it);
});

test('values are equivalent if only their stack traces differ', async (t) => {
  const cases: [unknown, unknown, boolean][] = [
    [new Error('a', { cause: new Error('b') }), new Error('a', { cause: new Error('b') }), true],
    [new Error('a'), new Error('b'), false],
    [fail, fail, true],
    [Secret.fromJSON([0, { stack: 1 }]), Secret.fromJSON([0, { stack: 2 }]), false],
  ];
  for (const [a, b, expected] of cases) t.equal(isEquivalent(flat(a), flat(b)), expected);
});

test('a record can be displayed without its machine', async (t) => {
  const cluster = new TestCluster();
  const context = ({ self, spawn }: Untyped) => ({
    values: [fail, new Money(), Object.assign(new Error('no'), { name: 'Refusal' })],
    actors: [self, spawn('job', { id: 'child' }), instanceRef('m', '2')],
  });
  const states = {
    open: { entry: raise(GO, { delay: 500 }), after: { 100: 'done' } },
    done: { type: 'final' },
  };
  const machine = createMachine(
    { id: 'm', context, initial: 'open', states, output: 7 },
    { actors: { job: new Jobs().callback } },
  );
  await cluster.start(machine, { constants: { fail, Money } }).create('1');
  cluster.stall(200);
  t.strictSame(contentsOf(storedView(cluster)), {
    status: 'active',
    value: 'open',
    context: {
      values: ['[constant fail]', { cents: 5 }, 'Refusal: no'],
      actors: ['[actor m/1]', '[actor child]', '[actor m/2]'],
    },
    timers: [
      { event: { type: 'xstate.after.100.m.open' }, remainingMs: 0 },
      { event: GO, remainingMs: 300 },
    ],
    setAside: [],
  });
  await cluster.advance();
  t.hasStrict(contentsOf(storedView(cluster)), { status: 'done', output: 7 });
  t.strictSame(contentsOf(storedView(cluster, 'missing')).timers, []);
});

test('the history describes the event data that JSON would lose', async (t) => {
  const ref = await new TestCluster().start(createMachine({}), { history: true }).create('1');
  for (const [data, shown] of [
    [1n, '1n'],
    [Infinity, 'Infinity'],
    [
      [1, null, true],
      [1, null, true],
    ],
    [new Map([[1, new Set([2])]]), [[1, [2]]]],
    [
      [/a/, new Error('no'), ref],
      ['/a/', 'Error: no', '[actor 1]'],
    ],
    [api.pool, '[constant all.api.pool]'],
  ]) {
    await ref.send({ ...GO, data });
    t.strictSame((await ref.history({ limit: 1 }))[0]?.event, { ...GO, data: shown });
  }
});

test('the history has the transitions that a step took, and its states', async (t) => {
  const on = {
    plain: 'b',
    second: [{ guard: () => false }, 'b'],
    'any.*': 'b',
    nested: 'c',
    twice: 'd',
    both: { target: ['c.x', 'c.y'] },
    none: {},
    broken: 'e',
  };
  const states = {
    a: { on },
    b: {},
    c: { type: 'parallel', states: { x: {}, y: {} } },
    d: { always: 'b' },
    e: { always: { target: 'b', actions: assign(fail) } },
  };
  const process = new TestCluster().start(
    createMachine({ initial: 'a', states, on: { root: '.b' } }),
    { history: true },
  );
  const regions = { c: { x: {}, y: {} } };
  for (const [type, to, transitions] of [
    ['plain', 'b', 'a plain 0 b'],
    ['second', 'b', 'a second 1 b'],
    ['any.thing', 'b', 'a any.* 0 b'],
    ['root', 'b', ' root 0 b'],
    ['nested', regions, 'a nested 0 c'],
    ['both', regions, 'a both 0 c.x,c.y'],
    ['twice', 'b', 'a twice 0 d; d  0 b'],
    ['none', 'a', ''],
    ['broken', 'a', ''],
  ] as const) {
    const ref = await process.create(type);
    await Promise.allSettled([ref.send({ type })]);
    const [, step] = await ref.history();
    const taken = step?.transitions.map((it) => Object.values(it).join(' ')).join('; ');
    t.strictSame([step?.from, step?.to, taken], ['a', to, transitions], type);
  }
});

/** Sends events to an instance that is restored before each step, and returns its context. */
async function contextAfter(config: object, ...types: string[]): Promise<Untyped> {
  const cluster = new TestCluster();
  const ref = await cluster.start(createMachine(config), { cacheSize: 0 }).create('1', 7);
  for (const type of types) await ref.send({ type });
  await cluster.advance(100);
  return (await ref.getSnapshot()).context;
}

test('the snapshot of another machine keeps its state and tags', async (t) => {
  const other = createMachine({ context: { n: 1 }, initial: 'a', states: { a: { tags: 'tag' } } });
  const { held } = await contextAfter({
    context: () => ({ held: untyped.createActor(other).getSnapshot() }),
  });
  t.same(
    [held.status, held.context, held.matches('a'), held.matches('b'), held.hasTag('tag')],
    ['active', { n: 1 }, true, false, true],
  );
});

test('a finished child keeps its machine, and loses only a result that is not storable', async (t) => {
  const child = createMachine({ initial: 'a', states: { a: { type: 'final' } }, output: 7 });
  const job = untyped.fromPromise(async () => fail);
  const context = await contextAfter({
    context: ({ spawn }: Untyped) => ({ child: spawn(child), job: spawn(job) }),
  });
  t.same([context.child.getSnapshot().matches('a'), context.child.getSnapshot().output], [true, 7]);
  t.same(context.job.getSnapshot(), { status: 'done' });
});

test('restored inline logic has the values that it captured when it was spawned', async (t) => {
  const counter = untyped.fromTransition((count: number) => count + 1, 0);
  const countOf = (actor: Untyped) => actor.getSnapshot().context;
  const captures: [(args: Untyped) => unknown, unknown][] = [
    [({ context }) => context.input, 7],
    [({ system }) => countOf(system.get('counter')), 1],
    [({ system }) => Object.keys(system.getAll()), ['counter']],
    [({ spawn, system }) => spawn(counter, { systemId: 'new' }) && countOf(system.get('new')), 0],
    [() => new Date(Date.parse('2020-01-01')).getUTCFullYear(), 2020],
  ];
  for (const [capture, expected] of captures) {
    const ref = (args: Untyped) => {
      const value = capture(args);
      return args.spawn(
        untyped.fromTransition(() => value, undefined),
        { id: 'inline', systemId: 'inline' },
      );
    };
    const config = {
      context: ({ input }: Untyped) => ({ input }),
      invoke: { id: 'counter', systemId: 'counter', src: counter },
      on: {
        count: { actions: untyped.sendTo('counter', GO) },
        spawn: { actions: assign({ ref }) },
        ask: { actions: untyped.sendTo('inline', GO) },
      },
    };
    const context = await contextAfter(config, 'count', 'spawn', 'count', 'ask');
    t.strictSame(countOf(context.ref), expected, String(capture));
  }
});

test('a spawn that depends on the clock or on random values is refused', async (t) => {
  const [a, b] = [createMachine({ id: 'a' }), createMachine({ id: 'b' })];
  let calls = 0;
  const spawners: ((spawn: Untyped) => unknown)[] = [
    (spawn) => spawn(Math.random() < 0.5 ? a : b),
    (spawn) => [spawn(a), calls++ === 0 && spawn(b)],
    (spawn) => spawn(createMachine({}), { input: new Date().getFullYear() }),
    (spawn) => spawn(createMachine({}), { input: Temporal.Now.plainDateISO().year }),
    (spawn) => spawn(createMachine({}), { id: `${Math.random()}` }),
  ];
  for (const spawner of spawners) {
    const context = ({ spawn }: Untyped) => spawner(spawn) && {};
    await t.rejects(contextAfter({ context }), /cannot repeat that step/, String(spawner));
  }
});

test('an ordinary XState actor can receive an event, but not a delayed one', async (t) => {
  const outside = untyped
    .createActor(untyped.fromTransition((count: number) => count + 1, 0))
    .start();
  await contextAfter({ entry: untyped.sendTo(() => outside, GO) });
  await t.rejects(
    contextAfter({ entry: untyped.sendTo(() => outside, GO, { delay: 1 }) }),
    /durable recipient/,
  );
  t.equal(outside.getSnapshot().context, 1);
});

test("an error's fields take no more space than those of a plain object", async (t) => {
  const body = 'x'.repeat(50_000);
  t.ok(encode(flat(Object.assign(new Error('no'), { body }))).length < 1.5 * body.length);
});

test('dates and class instances pass through displays, comparisons and events', async (t) => {
  t.strictSame(displayed(flat([new Date(1)]), fail), [new Date(1)]);
  t.notOk(isEquivalent(flat(new Date(1)), flat(new Date(2))));
  t.strictSame(
    rebind([new Money(), instanceRef('m', '1')], ({ key }) => key),
    [new Money(), 'm/1'],
  );
});

test('each loss causes one warning, and an exact value causes none', async (t) => {
  const warnings = t.capture(process, 'emitWarning');
  const hiding = (it: object) => Object.defineProperty(it, 'id', { value: 1 });
  const values = {
    first: hiding({}),
    exact: [new Declined(), new TypeError(), new Money(), new Uint8Array(1), Array(2), /a/],
    many: Array.from({ length: 10 }, () => ({})),
    late: hiding({}),
    price: hiding(new Money()),
    point: new (class Point {})(),
    coded: new Coded(),
    error: Object.assign(new Declined(), { retry: () => {} }),
  };
  flat(values);
  flat(values);
  t.same(
    warnings.args().map(([it]) => /(?:at '|a restored )(\w+)/.exec(String(it))?.[1]),
    ['first', 'late', 'price', 'Point', 'coded', 'retry'],
  );
});
