/** `history`, the times of members, `onStep` and `traceparent`, in `testSystem` and the search. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines have no types.
import { type Test, test } from 'tap';
import { stream } from '../../../src/runtime/random/prng.js';
import { StoredMembers } from '../../../src/services/system/families/stored-members.js';
import {
  appendStep,
  deleteHistory,
  readSteps,
} from '../../../src/services/system/history/history-rows.js';
import { defineSystem, member, peer } from '../../../src/services/system/index.js';
import {
  decodeMessage,
  encodeMessage,
  labelOf,
  withTraceparent,
} from '../../../src/services/system/messaging/messages.js';
import { liveRows } from '../../../src/services/system/storage/rows.js';
import { testSystem } from '../../../src/tools/system-test/index.js';
import { explored } from '../../tools/system-sim/exhaustive/explored.js';
import { search } from '../../tools/system-sim/runs.js';
import { call, x } from './test-family.js';
import { TestHost } from './test-host.js';

const TRACE = `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`;
const OTHER_TRACE = `00-${'c'.repeat(32)}-${'d'.repeat(16)}-01`;

const order = x.setup({ actors: { charge: x.fromPromise(async () => {}) } }).createMachine({
  context: { notes: 0 },
  initial: 'open',
  states: {
    open: { on: { pay: 'paying' } },
    paying: { invoke: { id: 'charge', src: 'charge', onDone: 'paid', onError: 'open' } },
    paid: {
      entry: [
        x.sendTo(peer('stock'), { type: 'take' }),
        x.sendTo(peer('stock'), { type: 'review' }, { delay: 500 }),
      ],
      after: { 1000: 'closed' },
    },
    closed: { type: 'final' },
  },
  on: {
    note: { actions: x.assign({ notes: ({ context }: any) => context.notes + 1 }) },
    bug: { target: '.closed', actions: () => JSON.parse('a bug') },
    cancel: '.closed',
  },
});
const stock = x.createMachine({
  on: { take: { actions: x.sendTo(member('order', 'A'), { type: 'note' }) } },
});

/** The provider fails as often as `provider.failures` says. */
function setUp(t: Test, spec: object = { history: true }) {
  const provider = { failures: 0 };
  const steps: any[] = [];
  const charge = () => {
    if (provider.failures-- > 0) throw { message: 'busy', request: { token: 'secret' } };
  };
  const own = { machine: order, persist: true, retries: { charge: {} }, ...spec };
  const definition = defineSystem({
    actors: {
      stock: { machine: stock, persist: false },
      one: { machine: order, persist: true, history: true },
    },
    families: { order: own },
  });
  const system: any = testSystem(definition, { stubs: { charge }, onStep: (it) => steps.push(it) });
  t.teardown(() => system.close());
  return {
    system,
    provider,
    steps,
    orders: system.families.order,
    a: system.families.order.get('A'),
  };
}

const brief = ({ source, sender, event, from, to }: any): string =>
  `${source}${sender ? `(${sender})` : ''} ${event.type} ${JSON.stringify(from)}>${to}`;

test('history: it has each step with its cause, also the failed and the ignored', async (t) => {
  const { system, provider, a } = setUp(t);
  const printed = t.capture(console, 'error');
  provider.failures = 1;
  await t.rejects(a.send({ type: 'bug' }), { code: 'STEP_FAILED' });
  await a.send({ type: 'unknown' });
  await a.send({ type: 'pay', card: 'visa' });
  await system.advance(2000);
  await t.rejects(a.send({ type: 'pay' }), { code: 'FINISHED' });
  await system.actors.stock.send({ type: 'take' });
  t.match(printed()[0]?.args[0], /ignored 'note'/);
  const steps = await a.history();
  t.same(steps.map(brief), [
    'create xstate.init {}>open',
    'send bug "open">open',
    'send unknown "open">open',
    'send pay "open">paying',
    'actor(charge) xstate.error.actor.charge "paying">paying',
    'actor(charge) xstate.done.actor.charge "paying">paid',
    'message(stock) note "paid">paid',
    'timer xstate.after.1000.(machine).paid "paid">closed',
    'send pay "closed">closed',
    'message(stock) note "closed">closed',
  ]);
  const numbersWith = (field: string) =>
    steps.filter((it: any) => it[field]).map((it: any) => it.number);
  t.same(['rolledBack', 'error', 'ignored'].map(numbersWith), [[2], [2, 5], [3, 9, 10]]);
  t.same(steps[3].event, { type: 'pay', card: 'visa' });
  t.same(steps[3].transitions, [{ state: 'open', event: 'pay', index: 0, targets: ['paying'] }]);
  t.same(
    [steps[4].error, steps[4].attempt, steps[4].event.error],
    ['busy', 1, { message: 'busy' }],
  );
  t.equal(steps[7].time - steps[3].time, 2000);
  t.same(await a.history({ limit: 2 }), steps.slice(-2));
  await system.kill('order');
  t.same(await a.history(), steps, 'while the family is down');
  await system.restart('order');
  t.same(await a.history(), steps);
});

test('history: a named actor has one, and the options limit it', async (t) => {
  const { system, a, steps } = setUp(t, { history: { maxSteps: 3, eventData: false } });
  for (let number = 1; number <= 150; number++) {
    for (const ref of [a, system.actors.one]) await ref.send({ type: 'note', number });
    if (number === 75) for (const name of ['one', 'order']) await system.restart(name);
  }
  const own = await system.actors.one.history();
  t.same([own.length, own[0].number, own.at(-1).event.number], [100, 52, 150]);
  t.has(
    await a.history(),
    [149, 150, 151].map((number) => ({ number })),
  );
  t.same((await a.history())[0].event, { type: 'note' });
  const last = steps.findLast((it) => it.id === 'A');
  t.same([last.event, last.originalEvent], [{ type: 'note' }, { type: 'note', number: 150 }]);
  await t.rejects(a.history({ limit: -1 }), { code: 'USAGE' });
  for (const spec of [{ persist: false }, { history: { maxSteps: 0 } }, { history: 'yes' }]) {
    const actors = { a: { machine: stock, persist: true, history: true, ...spec } } as any;
    t.throws(() => defineSystem({ actors }), { code: 'USAGE', message: /history/ });
  }
});

test('history: remove and expiry delete it, and a read creates no member', async (t) => {
  const { system, orders, a } = setUp(t, { history: true, expireAfterMs: 1000 });
  for (const end of [() => orders.remove('A'), () => system.advance(1001)]) {
    for (let count = 0; count < 50; count++) await a.send({ type: 'note' });
    await a.send({ type: 'cancel' });
    t.equal((await a.history()).length, 52);
    await end();
    t.same([await a.history(), await a.times(), await orders.list()], [[], undefined, []]);
  }
});

const counter = x.createMachine({
  context: { count: 0 },
  on: { add: { actions: x.assign({ count: ({ context }: any) => context.count + 1 }) } },
});

test('history: a step and its entry are one write, which does not grow', async (t) => {
  const spec = {
    machine: counter,
    persist: true,
    history: { maxSteps: 10_000, maxBytes: 2 ** 20 },
  };
  const host = new TestHost(spec).settle();
  const bytesOf = (steps: number): number => {
    const before = host.records.length;
    for (let step = 0; step < steps; step++) host.turn({ type: 'add' }).settle();
    return Buffer.concat(host.records.slice(before)).length;
  };
  const first = bytesOf(100);
  for (let end = 2; end <= host.records.length; end++) {
    const records = host.records.slice(0, end);
    const { count } = new TestHost(spec, records).snapshot.context;
    const steps = readSteps(liveRows('me', records), 'me', Infinity);
    if (steps.length !== count + 1)
      t.fail(`${end} records have ${steps.length} steps for ${count}`);
  }
  bytesOf(1500);
  const later = Array.from({ length: 5 }, () => bytesOf(100));
  t.ok(Math.min(...later) < 1.1 * first, 'apart from compactions');
});

test('history: its rows keep the newest steps within both limits, and little more', async (t) => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = stream(seed, 'history');
    const stored = new Map<string, Uint8Array>();
    const rows = {
      get: (key: string) => stored.get(key),
      set: (key: string, value?: Uint8Array) =>
        value ? stored.set(key, value) : stored.delete(key),
    };
    const limits = { maxSteps: random.uniform(1, 60), maxBytes: random.uniform(1024, 8192) };
    const all = Array.from({ length: 300 }, (_, at) => {
      return { number: at + 1, atMs: at, body: new Uint8Array(random.uniform(1, 200)).fill(at) };
    });
    let tail: Uint8Array | undefined;
    for (const step of all) tail = appendStep(rows, 'a', tail, { ...step, ...limits });
    const sizeOf = (steps: typeof all) => steps.reduce((sum, it) => sum + 12 + it.body.length, 0);
    const kept = all.slice(-limits.maxSteps);
    while (sizeOf(kept) > limits.maxBytes) kept.shift();
    t.same(readSteps(rows, 'a', Infinity), kept, `seed ${seed}`);
    t.ok(Buffer.concat([...stored.values()]).length < sizeOf(kept) + 2048, `seed ${seed}`);
    deleteHistory(rows, 'a');
    t.equal(stored.size, 0);
  }
});

test('times: list filters by them, and only a change of the state is an update', async (t) => {
  const { system, provider, orders, a } = setUp(t, {});
  provider.failures = 2;
  await a.create();
  const start = (await a.times()).createdAt.getTime();
  await system.advance(10);
  await orders.get('B').create();
  await system.advance(10);
  await a.send({ type: 'pay' });
  await system.advance(1500);
  await a.send({ type: 'unknown' });
  await t.rejects(a.send({ type: 'bug' }));
  await system.restart('order');
  const keys = async (filter: object) =>
    (await orders.list(filter)).map((it: any) => it.key).join();
  t.equal(await keys({ createdBefore: start + 10 }), 'A');
  t.equal(await keys({ createdSince: new Date(start + 10) }), 'B');
  t.equal(await keys({ updatedBefore: start + 20 }), 'B');
  t.equal(
    await keys({ updatedSince: start + 20, updatedBefore: start + 21, state: 'paying' }),
    'A',
  );
  const times = { createdAt: new Date(start), updatedAt: new Date(start + 20) };
  t.same(await a.times(), times);
  t.has(await orders.list({ limit: 1 }), [times]);
  await t.rejects(orders.list({ createdSince: 'today' }), { code: 'USAGE' });
});

test('times: those of a member from cluster version 7 are unknown, and match no filter', async (t) => {
  const spec = { machine: counter, persist: true, history: true };
  const cluster = { clusterVersion: () => 7 };
  const load = (records: any, loader: any) => new StoredMembers('me', loader, records, { cluster });
  const old = new TestHost(spec, [], { isFamily: true, startMs: 1000, cluster, load });
  const add = () => call('A', { type: 'add' });
  old.receive(add()).settle();
  t.same([...liveRows('me', old.records).keys()], ['me#A'], 'no history is stored yet');
  t.ok(
    old.records.every(([type = 0]) => (type & 0x3f) === 2),
    'release 0.10.0 reads each row',
  );
  const host = new TestHost(spec, old.records, { isFamily: true, startMs: 2000 }).settle();
  const count = (bounds: object): number => {
    const found: unknown[] = [];
    const filter = { state: undefined, status: undefined, limit: 9, after: undefined, ...bounds };
    host.queries.list((members) => found.push(...members), filter);
    host.settle();
    return found.length;
  };
  const counts = () =>
    [{}, { created: [0] }, { created: [undefined, 9e9] }, { updated: [0] }].map(count);
  t.same(counts(), [1, 0, 0, 0]);
  host.receive(add()).settle();
  t.same(counts(), [1, 0, 0, 1]);
});

test('onStep: a trace follows messages and invokes, also across a restart', async (t) => {
  const { system, provider, steps, a } = setUp(t, {});
  provider.failures = 1;
  await a.send({ type: 'pay' }, { traceparent: TRACE, idempotencyKey: 'k' });
  await a.send({ type: 'pay' }, { traceparent: OTHER_TRACE, idempotencyKey: 'k' });
  await system.restart('order');
  await system.advance(1000);
  await system.restart('order');
  await system.advance(1000);
  const traced = steps.filter((it) => it.traceparent === TRACE);
  t.same(
    traced.map(({ machine, id, event }) => [machine, id, event.type]),
    [
      ['order', 'A', 'xstate.init'],
      ['order', 'A', 'pay'],
      ['order', 'A', 'xstate.error.actor.charge'],
      ['order', 'A', 'xstate.done.actor.charge'],
      ['stock', undefined, 'take'],
      ['order', 'A', 'note'],
      ['stock', undefined, 'review'],
    ],
  );
  t.same(traced[1].originalEvent, { type: 'pay' });
  t.same([steps.at(-1).source, steps.at(-1).traceparent], ['timer', undefined]);
  t.same(await a.history(), [], 'onStep stores no history');
  await t.rejects(a.send({ type: 'note' }, { traceparent: 'abc' }), { code: 'USAGE' });
});

test('onStep: a step is reported only once it is stored', async (t) => {
  const reports: unknown[] = [];
  const reportStep = (it: unknown) => reports.push(it);
  const host = new TestHost({ machine: counter, persist: true }, [], { reportStep }).settle();
  host.turn({ type: 'add' });
  t.same([reports.length, host.sync() && reports.length], [1, 2]);
});

test('traceparent: a traced message has the same type and event', async (t) => {
  for (const type of ['a', 'ü'.repeat(40), 'x'.repeat(60)]) {
    const plain = encodeMessage('event', { type, list: [1] });
    const traced = withTraceparent(plain, TRACE);
    t.same([labelOf(traced), decodeMessage(traced)], [labelOf(plain), decodeMessage(plain)]);
  }
});

test('history: it changes neither the states nor the results of a search', async (t) => {
  const systemWith = (history: boolean, invariant: (...given: any[]) => boolean) => ({
    actors: { stock: { machine: stock, persist: true, history } },
    families: { order: { machine: order, persist: true, history, retries: { charge: {} } } },
    requests: { order: { keys: ['A'], events: [{ send: 'pay', times: 1 }, 'unknown'] } },
    stubs: { charge: ({ choose }: any) => choose([true, false]) || JSON.parse('busy') },
    lossy: false,
    faults: { crash: true },
    invariant,
  });
  const hasNoNote = (_: unknown, { families }: any) => !families.order.get('A')?.context.notes;
  for (const invariant of [() => true, hasNoNote]) {
    const [off, on] = [false, true].map((it) => explored(systemWith(it, invariant)));
    t.same([on?.verdict, on?.failure, on?.states], [off?.verdict, off?.failure, off?.states]);
    t.ok(on?.states);
    const { failures } = search(systemWith(true, invariant), { seeds: 20 });
    t.equal(failures.length, invariant === hasNoNote ? 1 : 0);
  }
});
