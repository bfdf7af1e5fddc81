// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** Deploys of actors with children; see also `generated-tree-deploys.test.ts`. */
import { test } from 'tap';
import * as xstate from 'xstate';
import { StateLoader } from '../../../src/services/system/deploys/state-loader.js';
import { eventTestOf } from '../../../src/services/system/links/link-host.js';
import { readRecord } from '../../../src/services/system/storage/records.js';
import { liveRows } from '../../../src/services/system/storage/rows.js';
import { TestHost } from './test-host.js';

const x: any = xstate;
const job = x.fromPromise(() => new Promise(() => {}));
const hello = x.sendParent(({ context }: any) => ({ type: 'hello', name: context.name }));
const greeter = x.createMachine({ context: ({ input }: any) => ({ name: input }), entry: hello });
const greet = x.assign({ names: ({ context, event }: any) => [...context.names, event.name] });

function machineOf(actors: object, config: object): any {
  const base = { id: 'm', context: { names: [] }, on: { hello: { actions: greet } } };
  return x.setup({ actors }).createMachine({ ...base, ...config });
}

/** A child that waits for a timer and a promise. */
function paymentOf({ state = 'charging', delay = 50, ...more }: any = {}): any {
  const charging = { after: { [delay]: {} }, invoke: { id: 'card', src: 'job', input: 'card' } };
  const states = { [state]: charging, end: { type: 'final' } };
  return machineOf({ job }, { initial: state, states, ...more });
}

function orderOf(payment: unknown, invoke: object = {}, src = 'payment'): any {
  return machineOf({ [src]: payment }, { invoke: { id: 'pay', src, input: { n: 7 }, ...invoke } });
}

function start(machine: any, records: Uint8Array[] = [], spec: object = {}): TestHost {
  const newKey = () => crypto.randomUUID();
  const options = { newInvokeKey: newKey, newChildKey: newKey, startMs: records.length * 20 };
  return new TestHost({ machine, persist: true, ...spec }, records, options).settle();
}

const recordOf = (host: TestHost) => liveRows('me', host.records).get('me') as Uint8Array;
const keysOf = (host: TestHost) => readRecord(recordOf(host)).invokes.map((it) => it.key);
const childOf = ({ snapshot }: TestHost, id: string) => snapshot.children[id].getSnapshot();

/** `change` returns the fields of the result that differ from the stored state. */
function load(from: TestHost | Uint8Array, machine: any, change?: any, options?: object): any {
  const migrate = (it: any) => ({ value: it.value, context: it.context, ...change(it) });
  const spec = { machine, persist: true, ...(change && { migrate }) };
  const loader = new StateLoader(spec, { isDeploy: true, unixMs: () => 20, ...options });
  return loader.load('me', from instanceof TestHost ? recordOf(from) : from);
}

function deploy(from: TestHost, machine: any, change?: any, spec?: object): TestHost {
  const { problem, record = recordOf(from) } = load(from, machine, change);
  if (problem !== undefined) throw new Error(problem);
  return start(machine, [record], spec);
}

test('deploys: unchanged code leaves the record of a tree as it is', async (t) => {
  const loaded = load(start(orderOf(paymentOf())), orderOf(paymentOf()), () => t.fail('migrate'));
  t.same(Object.keys(loaded), ['state']);
  t.equal(loaded.state.snapshot.children.pay.getSnapshot().value, 'charging');
});

test("deploys: a child's new field comes from its input, and its timer is edited", async (t) => {
  const first = start(orderOf(paymentOf()));
  const context = ({ input }: any) => ({ names: [], n: input.n });
  const host = deploy(first, orderOf(paymentOf({ context, delay: 80 })));
  t.same([childOf(host, 'pay').context.n, [...host.timers.values()]], [7, [60_000]]);
  t.same(keysOf(host), keysOf(first));
  t.match(load(first, orderOf(paymentOf({ context: { list: [] } }))), {
    problem: /in its child 'pay', the initial context has lost 'names' and gained 'list'/,
  });
});

test('deploys: migrate converts only the child that does not fit', async (t) => {
  const first = start(orderOf(paymentOf()));
  const machine = orderOf(paymentOf({ state: 'paying' }));
  t.match(load(first, machine), {
    problem: /in its child 'pay', the state 'charging' was removed/,
    remedy: /path: \['pay'\] and src: 'payment'/,
  });
  const calls: unknown[] = [];
  const host = deploy(first, machine, (it: any) => calls.push(it) && { value: 'paying' });
  t.match(calls, [{ id: 'me', path: ['pay'], src: 'payment', inputs: { card: 'card' } }]);
  t.same([childOf(host, 'pay').value, [...host.timers.values()]], ['paying', [30_000]]);
  t.same(keysOf(host), keysOf(first));
  t.match(load(first, machine, () => ({ value: 'end' })).problem, /parent's 'onDone' would not/);
  t.match(load(first, machine, () => ({}), { isDeploy: false }).remedy, /does not migrate/);
});

test("deploys: a child's version binds, and its migration leaves shared data alone", async (t) => {
  const keep = { actions: x.assign({ names: ({ event }: any) => event.names }) };
  const machineWith = (version: string) => {
    const payment = paymentOf({ version, on: { go: keep } });
    const on = { go: { actions: [keep.actions, x.forwardTo('pay')] } };
    return machineOf({ payment }, { invoke: { id: 'pay', src: 'payment' }, on });
  };
  const first = start(machineWith('1')).turn({ type: 'go', names: [] });
  const convert = ({ context, version }: any) => void context.names.push(version);
  const { state, record } = load(first.settle(), machineWith('2'), convert);
  const { context, children } = state.snapshot;
  t.same([context.names, children.pay.getSnapshot().context.names], [[], ['1']]);
  t.equal(load(record, machineWith('2'), convert).record, undefined);
  t.match(load(record, machineWith('1')).problem, /child 'pay', it has the version '2'/);
});

test("deploys: only ended drops the stored outcome of a child's promise", async (t) => {
  const onDone = { actions: () => JSON.parse('') };
  const payment = machineOf({ job }, { invoke: { id: 'card', src: 'job', input: 1, onDone } });
  const first = start(orderOf(payment));
  first.promises.get(1)?.({ output: 'paid' });
  try {
    first.settle();
  } catch {
    // The step fails, which ends the actor.
  }
  const fixed = machineOf({ job }, { version: '2', invoke: { id: 'card', src: 'job' } });
  const kept = load(first, orderOf(fixed), () => ({}));
  t.match(kept.state.invokes, [{ outcome: { output: 'paid' }, within: ['payment'] }]);
  const machine = orderOf(machineOf({}, {}));
  t.match(load(first, machine, () => ({})).problem, /child 'pay', the invoke 'card' has an outc/);
  t.same(load(first, machine, () => ({ ended: ['card'] })).state.invokes, []);
});

test('deploys: a child keeps its state under another id or src, unless it is ended', async (t) => {
  const first = start(orderOf(paymentOf()));
  const on = { go: { actions: greet } };
  const machine = orderOf(paymentOf({ on }), { id: 'charge', systemId: 'bank' }, 'billing');
  const inputsOf = ({ inputs }: any) => ({ inputs: { charge: inputs.pay } });
  const host = deploy(first, machine, inputsOf);
  t.same([Object.keys(host.snapshot.children), keysOf(host)], [['charge'], keysOf(first)]);
  t.match(readRecord(recordOf(host)).invokes, [{ within: ['billing'] }]);
  t.equal(host.snapshot.children['charge'].systemId, 'bank');
  const to = { ...first.snapshot.children['pay'] };
  host.turn({ type: 'conclave.child', to, event: { type: 'go', name: 'reply' } });
  t.same(childOf(host, 'charge').context.names, ['reply']);
  const fresh = deploy(first, machine, (it: any) => ({ ...inputsOf(it), ended: ['pay'] }));
  t.notSame(keysOf(fresh), keysOf(first));
  t.same([keysOf(fresh).length, [...fresh.timers.values()]], [1, [50_000]]);
});

test('deploys: a running child stops only if ended lists it', async (t) => {
  const entry = x.spawnChild('payment', { id: 'pay' });
  const spawning = machineOf({ payment: paymentOf() }, { entry });
  const flat = machineOf({}, {});
  for (const first of [start(orderOf(paymentOf())), start(spawning)]) {
    t.match(load(first, flat).remedy, /migrate/);
    t.match(load(first, flat, () => ({})).remedy, /ended: \['pay'\]/);
    const { record, state } = load(first, flat, () => ({ ended: ['pay'] }));
    t.same([record[0], state.timers, state.invokes, state.snapshot.children], [3, [], [], {}]);
  }
  const context = ({ spawn }: any) => ({ ref: spawn('payment', { id: 'pay' }) });
  const holder = start(machineOf({ payment: paymentOf() }, { context }));
  const host = deploy(holder, machineOf({}, { context: { ref: null } }), () => ({
    ended: ['pay'],
  }));
  t.same([host.snapshot.context.ref.getSnapshot().status, host.timers.size], ['stopped', 0]);
});

test('deploys: new children start in the first step, before any other event', async (t) => {
  const first = start(machineOf({}, {}));
  const invoke = ['a', 'b', 'c'].map((id) => ({ id, src: 'greeter' }));
  const restored = { actions: x.raise({ type: 'hello', name: 'restored' }) };
  const on = { hello: { actions: [greet, x.forwardTo('b')] }, 'conclave.restored': restored };
  const machine = machineOf({ greeter }, { invoke, on });
  t.match(load(first, machine, () => ({})).problem, /whether the new invoke 'a' should start/);
  const change = () => ({ inputs: { a: 'A', b: 'B' }, ended: ['c'] });
  for (const keepDeadlines of [true, false]) {
    const host = deploy(first, machine, change, { keepDeadlines });
    t.same(host.snapshot.context.names, ['A', 'B', 'restored']);
    t.same(start(machine, host.records).snapshot.context.names.slice(3), ['restored']);
  }
  const { record } = load(first, machine, change);
  const again = load(record, machineOf({ greeter }, { invoke, on, version: '2' }), () => ({}));
  t.same(start(machine, [again.record]).snapshot.context.names, ['A', 'B', 'restored']);
  const cluster = { clusterVersion: () => 7 };
  t.match(load(first, machine, change, { cluster }).problem, /need cluster version 8/);
});

test("deploys: a child's new invokes start, or stay ended and ignore events", async (t) => {
  const on = { hello: { actions: [greet, x.forwardTo('never')] } };
  const invoke = [
    { id: 'card', src: 'job' },
    { id: 'inner', src: 'greeter' },
    { id: 'never', src: 'greeter' },
  ];
  const machine = orderOf(machineOf({ job, greeter }, { invoke, on }));
  const change = () => ({ inputs: { card: 'card', inner: 'I' }, ended: ['never'] });
  const host = deploy(start(orderOf(machineOf({}, {}))), machine, change);
  t.same([childOf(host, 'pay').context.names, [...host.promises.keys()]], [['I'], ['card']]);
});

test('deploys: a promise that becomes a machine, or the reverse, needs migrate', async (t) => {
  const [flat, tree] = [orderOf(job), orderOf(greeter)];
  for (const [from, to] of [
    [flat, tree],
    [tree, flat],
  ]) {
    t.match(load(start(from), to).problem, /the logic 'payment' of 'pay' was removed, or is of/);
  }
  const grown = deploy(start(flat), tree, () => ({ inputs: { pay: 'A' } }));
  t.same([grown.snapshot.context.names, grown.invokes], [['A'], []]);
  t.match(load(grown, flat, () => ({ inputs: { pay: 'B' } })).remedy, /ended: \['pay'\]/);
  const shrunk = deploy(grown, flat, () => ({ inputs: { pay: 'B' }, ended: ['pay'] }));
  t.same([...shrunk.promises.keys()], ['B']);
});

test('deploys: a new field that holds a spawned child gets that child', async (t) => {
  const old = ({ spawn }: any) => ({ names: [], a: spawn('greeter', { input: 'A' }) });
  const context = (args: any) => {
    const more = [args.spawn('greeter', { input: 'B' }), args.spawn('job', { input: 'J' })];
    return { ...old(args), more };
  };
  const first = start(machineOf({ greeter }, { context: old }));
  const host = deploy(first, machineOf({ greeter, job }, { context }));
  const { context: result, children } = host.snapshot;
  t.same([result.names, [...host.promises.keys()]], [['A', 'B'], ['J']]);
  t.equal(result.more[0], children['x:2']);
  const unnamed = ({ spawn }: any) => ({ names: [], a: null, b: spawn(paymentOf()) });
  t.match(
    load(first, machineOf({ greeter }, { context: unnamed })).problem,
    /a child cannot start/,
  );
});

test('deploys: a finished actor starts no child for a new field', async (t) => {
  const finished = { initial: 'end', states: { end: { type: 'final' } } };
  const context = ({ spawn }: any) => {
    return { names: [], more: [spawn('greeter', { input: 'B' }), spawn('job', { input: 'J' })] };
  };
  const machine = machineOf({ greeter, job }, { ...finished, context });
  const first = start(machineOf({}, finished));
  const { state } = load(first, machine);
  t.same([state.timers, state.invokes], [[], []]);
  const host = deploy(first, machine);
  const statuses = host.snapshot.context.more.map((it: any) => it.getSnapshot().status);
  t.same([statuses, host.promises.size], [['stopped', 'stopped'], 0]);
  t.same(Object.keys(load(host, machine)), ['state'], 'the next start changes nothing');
});

test('deploys: a promise that gains a systemId keeps its key and its delayed events', async (t) => {
  const entry = x.sendTo('pay', { type: 'late' }, { delay: 50 });
  const machineWith = (more: object) =>
    machineOf({ job }, { entry, invoke: { id: 'pay', src: 'job', ...more } });
  const first = start(machineWith({}));
  const host = deploy(first, machineWith({ systemId: 'bank' }));
  host.receive({ type: 'timer', timer: [...host.timers.keys()][0] as string }).settle();
  t.same([keysOf(host), host.invokes[0]?.received], [keysOf(first), [{ type: 'late' }]]);
  t.equal(host.snapshot.children['pay'].systemId, 'bank');
});

test('deploys: a pending message for a child is expected only if a child handles it', async (t) => {
  const handles = eventTestOf(orderOf(paymentOf({ on: { paid: {} } })));
  const to = { $peer: 'me', $child: 1, id: 'pay' };
  const forChild = (type: string) => handles({ type: 'conclave.child', to, event: { type } });
  t.same([forChild('paid'), forChild('hello'), handles({ type: 'paid' })], [true, false, false]);
});
