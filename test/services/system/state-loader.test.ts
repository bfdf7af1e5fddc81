/** The rules by which a stored state continues under edited code. */
import { runInThisContext } from 'node:vm';
import { test } from 'tap';
import { assign, createMachine, fromPromise, raise } from 'xstate';
import { StateLoader } from '../../../src/services/system/deploys/state-loader.js';
import { TestHost } from './test-host.js';

// biome-ignore lint/suspicious/noExplicitAny: the machines and their stored states have no types.
type Any = any;

const actors = { pay: fromPromise(async () => {}), mail: fromPromise(async () => {}) };
const delays = { soon: ({ context }: Any) => context.ms };

function specOf(config: object, more: object = {}) {
  const machine = createMachine({ id: 'm', context: { ms: 70 }, ...config }, { actors, delays });
  return { machine, persist: true, ...more };
}

/** A machine with the single state `a`. */
const only = (a: object, root: object = {}) => ({ initial: 'a', states: { a }, ...root });
const after = (...keys: (number | string)[]) => ({
  after: Object.fromEntries(keys.map((key) => [key, { actions: () => {} }])),
});
const accept = { migrate: ({ value, context }: Any) => ({ value, context }) };

/** The record of an actor that has started at the time 0, after the timers `fired` have fired. */
function recordOf(spec: Any, { fired = [] as number[], events = [] as string[] } = {}): Uint8Array {
  const host = new TestHost(spec).turn(...events.map((type) => ({ type })));
  for (const ms of fired) {
    host.now = 1000 * ms;
    host.turn();
  }
  return host.settle().records.at(-1) as Uint8Array;
}

/** Loads the record at the time 50 ms. */
function load(spec: Any, record: Uint8Array, isDeploy = true) {
  const loader = new StateLoader(spec, { isDeploy, unixMs: () => 50 });
  return loader.load('f#k', record) as Any;
}

function dueTimes(loaded: Any): Record<string, number> {
  if (loaded.problem) return loaded.problem;
  return Object.fromEntries(
    loaded.state.timers.map((it: Any) => [it.event.type.split('.')[2], it.dueMs]),
  );
}

const TIMER_EDITS = [
  // The claim, the old keys, those that have fired, the new keys, and their due times.
  ['a kept key stays pending', [100], [], [100, 200], { 100: 100, 200: 250 }],
  ['a kept key stays fired', [10], [10], [10, 200], { 200: 250 }],
  ['a removed key is cancelled', [100, 200], [], [200], { 200: 200 }],
  ['a changed key counts from the start of the old one', [100], [], [150], { 150: 150 }],
  ['a shortened timer may be overdue', [100], [], [20, 30], { 20: 20, 30: 30 }],
  ['a new named delay reads the context', [], [], ['soon'], { soon: 120 }],
  ['a named delay may replace a number', [100], [], ['soon'], { soon: 70 }],
] as const;

for (const [claim, before, fired, keys, expected] of TIMER_EDITS) {
  test(`timer edits: ${claim}`, async (t) => {
    const record = recordOf(specOf(only(after(...before))), { fired: [...fired] });
    const edited = specOf(only(after(...keys)));
    const loaded = load(edited, record);
    t.strictSame(dueTimes(loaded), expected);
    t.equal(load(edited, loaded.record).record, undefined, 'the result fits as it is');
  });
}

test('timer edits: a changed key after a fired one needs migrate, which starts all afresh', async (t) => {
  const record = recordOf(specOf(only(after(10, 100, 300))), { fired: [10] });
  const config = only(after(10, 150, 300));
  t.match(load(specOf(config), record).problem, /'m.a' has lost and gained keys/);
  t.strictSame(dueTimes(load(specOf(config, accept), record)), { 10: 60, 150: 200, 300: 350 });
});

test('timer edits: a key that moves to another state or returns is new', async (t) => {
  const first = specOf(only(after(10)));
  const record = recordOf(first, { fired: [10] });
  t.strictSame(dueTimes(load(specOf(only({}, after(10))), record)), { 10: 60 });
  t.strictSame(dueTimes(load(first, load(specOf(only({})), record).record)), { 10: 60 });
});

test('timer edits: a pending named delay and a delayed raise keep their values', async (t) => {
  const entry = [raise({ type: 'x.y.raised' }, { delay: 500 })];
  const on = { set: { actions: assign({ ms: 1 }) } };
  const record = recordOf(specOf(only({ ...after('soon'), entry, on })), { events: ['set'] });
  const edited = specOf(only(after('soon', 5)));
  t.strictSame(dueTimes(load(edited, record)), { soon: 70, raised: 500, 5: 55 });
});

test('timer edits: with keepDeadlines: false, a new timer has no due time', async (t) => {
  const spec = (key: number) => specOf(only(after(key)), { keepDeadlines: false });
  t.strictSame(dueTimes(load(spec(150), recordOf(spec(100)))), { 150: undefined });
});

test('timer edits: another state id, or a delay without a value, is refused', async (t) => {
  const record = recordOf(specOf(only(after(10)), {}), { fired: [10] });
  t.match(load(specOf(only({ id: 'x', ...after(10) })), record).problem, /after 10 in x/);
  const lacking = recordOf(specOf(only({}, { context: {} })));
  t.match(load(specOf(only(after('soon'), { context: {} })), lacking).problem, /cannot start/);
  t.strictSame(dueTimes(load(specOf(only(after('soon'))), lacking)), { soon: 120 }, 'a new field');
  const migrate = ({ value }: Any) => ({ value, context: { ms: 1 } });
  t.strictSame(dueTimes(load(specOf(only(after('soon'), { context: {} }), { migrate }), lacking)), {
    soon: 51,
  });
});

test('a state that is no longer parallel needs migrate', async (t) => {
  const region = { initial: 'x', states: { x: {} } };
  const states = { p: region, q: region };
  const record = recordOf(specOf(only({ type: 'parallel', states })));
  const edited = only({ initial: 'p', states });
  t.match(load(specOf(edited), record).problem, /'a.p.x, a.q.x' was removed or restructured/);
  const migrate = ({ context }: Any) => ({ value: 'a.q.x', context });
  t.same(load(specOf(edited, { migrate }), record).state.snapshot.value, { a: { q: 'x' } });

  const spec = specOf(only({ initial: 'p', states, on: { both: { target: ['.p.x', '.q.x'] } } }));
  const { value } = load(spec, recordOf(spec, { events: ['both'] })).state.snapshot;
  t.same(value, { a: { p: 'x', q: 'x' } }, 'unchanged code loads the states that XState entered');
});

test('migrate: it gets the stored state, and runs no action', async (t) => {
  const invoke = { id: 'p', src: 'pay', input: 5 };
  const record = recordOf(specOf(only(after(100), { ...after(900), invoke, version: '1' })));
  const calls: unknown[] = [];
  const migrate = (stored: Any) => calls.push(stored) && { value: 'b.c', context: { ms: 2 } };
  const c = { ...after(100), entry: () => t.fail('an action has run') };
  const states = { b: { initial: 'd', states: { c, d: {} } } };
  const edited = specOf({ initial: 'b', states, ...after(900), invoke, version: '2' }, { migrate });
  const loaded = load(edited, record);
  const problem = "the state 'a' was removed or restructured";
  const context = { ms: 70 };
  t.strictSame(calls, [
    { id: 'k', path: [], version: '1', value: 'a', context, problem, inputs: { p: 5 } },
  ]);
  t.match(loaded.state, { snapshot: { value: { b: 'c' }, context: { ms: 2 } }, invokes: [invoke] });
  t.strictSame(dueTimes(loaded), { 900: 900, 100: 100 });
  t.equal(load(edited, loaded.record).record, undefined);
  t.equal(calls.length, 1, 'it does not run on its own result');
  t.match(load(edited, record, false).remedy, /A restart does not migrate/);
});

test('migrate: only its explicit input starts an invoke', async (t) => {
  const pay = { id: 'p', src: 'pay', input: 'old' };
  const first = specOf(only({ invoke: pay }));
  const pending = recordOf(first);
  const host = new TestHost(first).settle();
  host.promises.get('old')?.({ output: 1 });
  const ended = host.settle().records.at(-1) as Uint8Array;
  const inputsAfter = (record: Uint8Array, invoke: object, result: object) => {
    const migrate = ({ value, context }: Any) => ({ value, context, ...result });
    const { state, problem } = load(
      specOf(only({ invoke }, { version: '2' }), { migrate }),
      record,
    );
    return problem ?? state.invokes.map((it: Any) => it.input);
  };
  const inputs = { p: 'new' };
  t.same(inputsAfter(pending, pay, {}), ['old']);
  t.same(inputsAfter(pending, pay, { inputs }), ['new']);
  t.same(inputsAfter(ended, pay, { inputs }), [], 'an ended invoke stays ended');
  const mail = { ...pay, src: 'mail' };
  for (const record of [pending, ended]) {
    t.match(inputsAfter(record, mail, {}), /whether the new invoke 'p' should start/);
    t.match(inputsAfter(record, mail, { inputs: { p: undefined } }), /should start/);
    t.same(inputsAfter(record, mail, { inputs }), ['new']);
    t.same(inputsAfter(record, mail, { inputs, ended: ['p'] }), []);
  }
});

test('migrate: the suggested one continues a pending invoke that has another name', async (t) => {
  const record = recordOf(specOf(only({ invoke: { id: 'p', src: 'pay', input: 5 } })));
  const config = only({ invoke: { id: 'q', src: 'pay' } });
  const [, source] = load(specOf(config), record).remedy.split('migrate: ');
  const migrate = runInThisContext(source);
  t.same(load(specOf(config, { migrate }), record).state.invokes, [
    { id: 'q', src: 'pay', input: 5 },
  ]);
});

test('migrate: one suggestion covers a renamed field and a renamed state or invoke', async (t) => {
  const invoking = (id: string) => ({ invoke: { id, src: 'pay', input: 5 } });
  const record = recordOf(specOf(only(invoking('p'), { context: { cents: 7 } })));
  const context = { balance: 0 };
  for (const [state, id] of [
    ['b', 'p'],
    ['a', 'q'],
  ] as const) {
    const config = { initial: state, states: { [state]: invoking(id) }, context };
    const { problem, remedy } = load(specOf(config), record);
    t.match(problem, /'[ap]'.*Also, .* lost 'cents' and gained 'balance'/);
    const migrate = runInThisContext(remedy.split('migrate: ')[1].replace('NEW_STATE', state));
    const { snapshot, invokes } = load(specOf(config, { migrate }), record).state;
    t.same([snapshot.value, snapshot.context], [state, { balance: 7 }]);
    t.same(invokes, [{ id, src: 'pay', input: 5 }]);
  }
});

test('migrate: an unusable result refuses the state', async (t) => {
  const record = recordOf(specOf(only({})));
  const nested = {
    initial: 'x',
    states: { x: {}, end: { type: 'final' }, h: { type: 'history' } },
  };
  const states = { b: { always: [{ guard: () => false, target: 'n' }, 'n'] }, n: nested };
  const problemOf = (migrate: Any) =>
    load(specOf({ initial: 'n', states }, { migrate }), record).problem;
  const to = (value: unknown, context = {}) => problemOf(() => ({ value, context }));
  t.match(to('b'), /unguarded 'always' of the state 'b'/);
  t.match(to('n.end'), /completes the state 'n'/);
  for (const value of ['a', 'n.h', { n: 'y' }, { n: 'x', b: {} }, { n: { x: {}, end: {} } }]) {
    t.match(to(value), /the machine cannot be in/);
  }
  t.match(to('n', { f() {} }), /must be plain data/);
  t.equal(to('n'), undefined);
  for (const migrate of [() => {}, () => ({ value: 'n' }), () => Promise.reject(new Error('x'))]) {
    t.match(problemOf(migrate), /'a' was removed.*returned no state with a context/);
  }
  t.match(
    problemOf(({ context }: Any) => context.a.b),
    /migrate threw/,
  );
});

test('migrate: a region that was complete may stay so, but its parent may not become so', async (t) => {
  const region = (name: string, type?: string) => ({ initial: name, states: { [name]: { type } } });
  const parallel = (states: object) => only({ type: 'parallel', states });
  const record = recordOf(specOf(parallel({ x: region('end', 'final'), y: region('wait') })));
  const migrate = ({ context }: Any) => ({ value: { a: { x: 'over' } }, context });
  const x = region('over', 'final');
  const { state } = load(specOf(parallel({ x, y: region('wait') }), { migrate }), record);
  t.same(state.snapshot.value, { a: { x: 'over', y: 'wait' } });
  t.match(load(specOf(parallel({ x }), { migrate }), record).problem, /completes the state 'a'/);
});

test('migrate: a finished member keeps its output, and a finishing one loses its work', async (t) => {
  const final = (name: string) => ({
    initial: name,
    states: { [name]: { type: 'final' } },
    output: 7,
  });
  const migrate = ({ context }: Any) => ({ value: 'z', context });
  const edited = specOf(final('z'), { migrate });
  t.match(load(edited, recordOf(specOf(final('y')))).state.snapshot, { status: 'done', output: 7 });
  const entry = raise({ type: 'x' }, { delay: 5 });
  const { state } = load(edited, recordOf(specOf(only({ entry, invoke: { src: 'pay' } }))));
  t.same([state.snapshot.status, state.timers, state.invokes], ['done', [], []]);
});

test('migrate: members share nothing with its result', async (t) => {
  const items: string[] = [];
  const migrate = ({ value }: Any) => ({ value, context: { items } });
  const edited = specOf(only({}, { version: '2' }), { migrate });
  t.not(load(edited, recordOf(specOf(only({})))).state.snapshot.context.items, items);
});

test('migrate: a change to the context in place reaches no input and no delayed event', async (t) => {
  const orderOf = ({ context }: Any) => context.order;
  const invoke = ['p', 'q'].map((id) => ({ id, src: 'pay', input: orderOf }));
  const entry = raise((args) => ({ type: 'later', order: orderOf(args) }), { delay: 5 });
  const config = (version: string) =>
    only({ invoke, entry }, { version, context: { order: { amount: 5 } } });
  const migrate = ({ value, context, inputs }: Any) => {
    context.order.amount *= 100;
    inputs.p.amount *= 100;
    return { value, context, inputs: { p: inputs.p } };
  };
  t.match(load(specOf(config('2'), { migrate }), recordOf(specOf(config('1')))).state, {
    snapshot: { context: { order: { amount: 500 } } },
    invokes: [{ input: { amount: 500 } }, { input: { amount: 5 } }],
    timers: [{ event: { order: { amount: 5 } } }],
  });
});

test('migrate: timers and histories survive a new id of the machine, or a first id of a state', async (t) => {
  const config = (ids: Record<string, object> = {}) => {
    const states = { x: { on: { go: 'y' } }, y: { ...ids['y'] }, h: { type: 'history' } };
    const a = { initial: 'x', states, on: { leave: 'b' } };
    const b = { ...after(10, 100), ...ids['b'] };
    return { initial: 'a', states: { a, b }, ...after(900), ...ids['root'] };
  };
  const record = recordOf(specOf(config()), { events: ['go', 'leave'], fired: [10] });
  const edits = [
    [{ root: { id: 'n' } }, { 'n.a.h': 'n.a.y' }],
    [{ y: { id: 'y' }, b: { id: 'b' } }, { 'm.a.h': 'y' }],
  ] as const;
  for (const [ids, history] of edits) {
    const edited = specOf(config(ids), accept);
    const loaded = load(edited, record);
    t.strictSame(dueTimes(loaded), { 900: 900, 100: 100 }, 'the fired timer stays fired');
    const stored = Object.entries<Any>(loaded.state.snapshot.historyValue);
    t.strictSame(Object.fromEntries(stored.map(([id, [state]]) => [id, state.id])), history);
    for (const { event } of loaded.state.timers) t.ok(loaded.state.snapshot.can(event));
    t.equal(load(edited, loaded.record).record, undefined, 'the result fits as it is');
  }
});

test('versions: a state keeps its version until a migration, which binds it', async (t) => {
  const of = (version?: string, more = {}) => specOf(only({}, { version }), more);
  const restarted = (spec: Any, record: Any) =>
    new TestHost(spec, [record]).settle().records.at(-1);
  const plain = recordOf(of());
  t.same(restarted(of('2'), plain), plain, 'without migrate, the bytes stay');
  const second = load(of('2', accept), plain).record;
  for (const record of [second, recordOf(of('2', accept)), restarted(of('2'), second)]) {
    t.not(record[0], plain[0], 'release 0.8.0 refuses any other first byte');
    t.ok(load(of('2'), record).state);
    for (const other of [undefined, '1']) t.match(load(of(other), record).problem, /version '2'/);
  }
});

test('migrate: the only entered state with its key takes the timer of a removed state', async (t) => {
  const dueAfter = (old: object, config: object, value: unknown) => {
    const migrate = ({ context }: Any) => ({ value, context: { ...context, ms: 7 } });
    const { state } = load(specOf({ ...config, version: '2' }, { migrate }), recordOf(specOf(old)));
    return state.timers.map((it: Any) => `${it.id.slice('xstate.after.'.length)} ${it.dueMs}`);
  };
  const old = only(after(100, 'soon'));
  const named = (b: object, others = {}) => ({ initial: 'b', states: { b, ...others } });
  const regions = { type: 'parallel', states: { p: after(100), q: after(100) } };
  t.same(dueAfter(old, named(after(100, 'soon', 200)), 'b'), [
    '100.m.b 100',
    '200.m.b 250',
    'soon.m.b 70',
  ]);
  t.same(dueAfter(old, named(after(100), { a: {} }), 'b'), ['100.m.b 150'], 'its state exists');
  t.same(dueAfter(old, named(regions), 'b'), ['100.m.b.p 150', '100.m.b.q 150'], 'two states');
  t.same(dueAfter(old, { ...named(after(100)), ...after(100) }, 'b'), ['100.m 150', '100.m.b 100']);
  const withId = (id: string) => only({ id, ...after(100) });
  t.same(dueAfter(withId('x'), withId('y'), 'a'), ['100.y 100']);
});

test('keys: a record without one gets it before its invoke runs, and migrate keeps it', async (t) => {
  const invoking = (state: string, src: unknown) => {
    const invoke = [
      { src, input: { cents: 5 } },
      { id: 'note', src: 'mail' },
    ];
    return specOf({ initial: state, states: { [state]: { invoke } } });
  };
  for (const [src, next, expected] of [
    ['pay', 'pay', 'key 1'],
    [fromPromise(async () => {}), fromPromise(async () => {}), 'key 1'],
    ['pay', 'mail', 'key 1'],
  ]) {
    let count = 0;
    const old = invoking('a', src);
    const host = new TestHost(old, [recordOf(old)], { newInvokeKey: () => `key ${++count}` });
    t.equal(host.invokes.length, 0);
    const record = host.settle().records.at(-1) as Uint8Array;
    const migrate = ({ context, inputs }: Any) => {
      return { value: 'b', context, inputs: { '0.m.b': inputs['0.m.a'] } };
    };
    const { invokes } = load({ ...invoking('b', next), migrate }, record).state;
    t.same([host.invokes.length, ...invokes.map((it: Any) => it.key)], [2, expected, 'key 2']);
  }
});

test('keys: an invoke that migrate restarts in its backoff waits, and runs once', async (t) => {
  const paying = (state: string) => {
    const invoke = { id: 'charge', src: fromPromise(async () => {}), input: 5 };
    return specOf({ initial: state, states: { [state]: { invoke } } }, { retries: { charge: {} } });
  };
  const old = new TestHost(paying('a')).settle();
  old.invokes[0]?.settle({ error: new Error('busy') });
  const migrate = ({ context, inputs }: Any) => ({ value: 'b', context, inputs });
  const { record } = load({ ...paying('b'), migrate }, old.settle().records.at(-1) as Uint8Array);
  const host = new TestHost(paying('b'), [record]).settle();
  const before = host.invokes.length;
  host.now = 1_000_000;
  t.same([before, host.turn().settle().invokes.length], [0, 1]);
});

test('migrate: a refusal names the pending invoke that a new one may replace', async (t) => {
  const record = recordOf(specOf(only({ invoke: { id: 'p', src: 'pay' } })));
  const spec = specOf(only({ invoke: { id: 'q', src: 'pay' } }), accept);
  t.match(load(spec, record).remedy, /\{ 'q': inputs\['p'\] \?\? null \}.*idempotency key/);
});

test('migrate may not erase a field that has an initial value', async (t) => {
  const contextAfter = (stored: object, initial: object, convert: (context: Any) => object) => {
    const migrate = ({ value, context }: Any) => ({ value, context: convert(context) });
    const record = recordOf(specOf(only({}, { context: stored })));
    const loaded = load(specOf(only({}, { version: '2', context: initial }), { migrate }), record);
    return loaded.problem ?? loaded.state.snapshot.context;
  };
  const renamed = ({ balance, ...rest }: Any) => ({ ...rest, cents: balance });
  const scaled = ({ balance, ...rest }: Any) => ({ ...rest, cents: 100 * balance });
  const inPlace = (context: Any) => Object.assign(context, { cents: context.balance });
  for (const convert of [renamed, scaled, inPlace]) {
    for (const stored of [{ cents: 5 }, { balanse: 5 }]) {
      t.match(contextAfter(stored, { cents: 0 }, convert), /undefined or NaN for 'cents'/);
    }
  }
  const misspelt = ({ balanse }: Any) => ({ cents: balanse, currency: 'EUR' });
  const withBlank = { balance: 5, coupon: undefined };
  t.match(contextAfter(withBlank, { cents: 0 }, misspelt), /undefined or NaN for 'cents'/);
  t.strictSame(contextAfter({ balance: 5 }, { cents: 0 }, renamed), { cents: 5 });
  const blank = { cents: undefined };
  t.strictSame(contextAfter(blank, { cents: 0 }, renamed), blank, 'it was stored so');
  t.strictSame(contextAfter({ cents: 5 }, blank, renamed), blank, 'it starts so');
});
