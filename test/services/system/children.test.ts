// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** The rules for children that `createActor` cannot check; see also `generated-trees.test.ts`. */
import { setImmediate } from 'node:timers/promises';
import { test } from 'tap';
import * as xstate from 'xstate';
import { inspectionOf } from '../../../src/services/system/application/inspection.js';
import {
  defineSystem,
  idempotencyKeyOf,
  peer,
  sender,
} from '../../../src/services/system/index.js';
import { threadNames } from '../../../src/services/system/messaging/addresses.js';
import { nameIn } from '../../../src/services/system/promise-options.js';
import { decodeRecord, encodeSnapshot } from '../../../src/services/system/storage/records.js';
import { liveRows } from '../../../src/services/system/storage/rows.js';
import { startInvoke } from '../../../src/services/system/threads/thread-invokes.js';
import { TestHost } from './test-host.js';

const x: any = xstate;
const go = { type: 'go' };
const idle = x.createMachine({});
const never = x.fromPromise(() => new Promise(() => {}));
const count = x.assign({ n: ({ context }: any) => context.n + 1 });
const counter = x.createMachine({ context: { n: 0 }, on: { go: { actions: count } } });

function machineOf(actors: object, config: object): any {
  return x.setup({ actors }).createMachine({ context: {}, ...config });
}

/** Starts a persistent actor, and runs its jobs for real. */
function start(machine: any, spec: object = {}, from?: TestHost, options: object = {}): TestHost {
  return new TestHost({ machine, persist: true, ...spec }, from?.records, {
    invoke: (_, invoke, listener) => startInvoke(machine, invoke, listener, { report() {} }),
    newInvokeKey: () => crypto.randomUUID(),
    newChildKey: () => crypto.randomUUID(),
    ...options,
  }).settle();
}

async function settled(host: TestHost): Promise<TestHost> {
  await setImmediate();
  return host.settle();
}

function recordOf(host: TestHost): Uint8Array {
  return liveRows('me', host.records).get('me') as Uint8Array;
}

function childOf(snapshot: any, id: string): any {
  return snapshot.children[id].getSnapshot();
}

/** Returns the message of the exception of a step with these actions. */
function exceptionOf(actors: object, actions: unknown, options?: object): string | undefined {
  const on = { go: { actions }, 'xstate.error.actor.*': {} };
  const host = start(machineOf(actors, { on }), {}, undefined, options);
  return host.turn(go).exceptions[0]?.message;
}

/** An order whose child `payment` invokes `charge`. */
function orderOf(charge: unknown, invoke: object = {}): any {
  const charging = { invoke: { id: 'card', src: 'charge', onDone: 'paid', ...invoke } };
  const states = { charging, paid: { type: 'final' } };
  const payment = machineOf({ charge }, { initial: 'charging', states });
  const paying = { invoke: { id: 'payment', src: 'payment', onDone: 'done' } };
  return machineOf({ payment }, { initial: 'paying', states: { paying, done: {} } });
}

test("children: a child's promise keeps its key across restarts and retries", async (t) => {
  const keys: string[] = [];
  const charge = x.fromPromise(async ({ self }: any) => {
    if (keys.push(idempotencyKeyOf(self)) < 3) throw new Error('declined');
  });
  const machine = orderOf(charge);
  const spec = { retries: { charge: { maxAttempts: 3 } } };
  t.doesNotThrow(() =>
    defineSystem({ actors: { a: { machine, ...spec } }, concurrency: { card: 1 } }),
  );
  const host = await settled(start(machine, spec, start(machine, spec)));
  const { invokes } = decodeRecord(recordOf(host), machine);
  t.equal(nameIn({ card: 1 }, machine, invokes[0] as never), 'card', 'concurrency finds it');
  host.receive({ type: 'timer', timer: [...host.timers.keys()][0] as string }).settle();
  t.equal((await settled(host)).snapshot.value, 'done');
  t.same(keys, [keys[0], keys[0], keys[0]]);
});

test("children: timeoutMs ends each attempt of a child's promise, also after a restart", async (t) => {
  const signals: AbortSignal[] = [];
  const charge = x.fromPromise(({ signal }: any) => new Promise(() => signals.push(signal)));
  const machine = orderOf(charge, { onError: 'paid' });
  const spec = { retries: { charge: { maxAttempts: 2, timeoutMs: 100, backoff: () => 5 } } };
  const fire = (host: TestHost): number[] => {
    const [timer, ...others] = host.timers;
    host.receive({ type: 'timer', timer: timer?.[0] as string }).settle();
    return [timer?.[1] as number, others.length];
  };
  const first = start(machine, spec);
  t.same([fire(first), signals.map((it) => it.aborted)], [[100_000, 0], [true]]);
  t.same(fire(first), [5000, 0]);
  const second = start(machine, spec, first);
  t.same([childOf(second.snapshot, 'payment').value, signals.length], ['charging', 3]);
  t.same(fire(second), [100_000, 0]);
  t.same([second.snapshot.value, second.timers.size], ['done', 0]);
});

test('children: two children with the same invoke have separate attempts', async (t) => {
  const runs: string[] = [];
  const charge = x.fromPromise(async ({ input }: any) => {
    if (runs.push(input) === 2) throw new Error('declined');
    await new Promise(() => {});
  });
  const invoke = { id: 'card', src: 'charge', input: ({ self }: any) => self.id };
  const item = machineOf({ charge }, { invoke });
  const machine = machineOf({ item }, { invoke: ['a', 'b'].map((id) => ({ id, src: 'item' })) });
  const host = await settled(start(machine, { retries: { card: { maxAttempts: 2 } } }));
  host.receive({ type: 'timer', timer: [...host.timers.keys()][0] as string }).settle();
  t.same(runs, ['a', 'b', 'b']);
});

test("children: a promise whose child's onDone throws does not run again", async (t) => {
  let runs = 0;
  const charge = x.fromPromise(async () => ++runs);
  const broken = orderOf(charge, { onDone: { actions: () => JSON.parse('{') } });
  const host = start(broken);
  await t.rejects(settled(host), SyntaxError);
  const retried = new TestHost({ machine: broken, persist: true }, host.records, {
    supervisor: { wasReset: true, giveUp() {} } as never,
  });
  t.throws(() => retried.settle(), SyntaxError, 'a retry repeats only the step');
  t.equal(retried.invokes.length, 0);
  t.equal(start(orderOf(charge), {}, host).snapshot.value, 'done');
  t.equal(runs, 1);
});

test('children: a spawned promise keeps its result, and an invoked one need not be data', async (t) => {
  const job = x.fromPromise(async ({ input }: any) => input ?? new URL('https://example.com'));
  const child = machineOf({ job }, { invoke: { id: 'job', src: 'job' } });
  const context = ({ spawn }: any) => ({ ref: spawn('job', { input: 7 }) });
  const machine = machineOf({ job, child }, { context, invoke: { id: 'child', src: 'child' } });
  const { snapshot } = start(machine, {}, await settled(start(machine)));
  t.match(snapshot.context.ref.getSnapshot(), { status: 'done', output: 7 });
  const invoked = childOf(childOf(snapshot, 'child'), 'job');
  t.equal(invoked.status, 'done');
  t.throws(() => invoked.output, /keep it in the context/);
});

test("children: an observable's values reach onSnapshot, and a callback finds a systemId", async (t) => {
  const values = x.fromObservable(() => ({
    subscribe: ({ next }: any) => ({ unsubscribe: () => {}, first: next(5) }),
  }));
  const notify = x.fromCallback(({ system }: any) => system.get('counter').send(go));
  const onSnapshot = { actions: x.assign({ last: ({ event }: any) => event.snapshot.context }) };
  const invoke = [{ src: 'values', onSnapshot }, { src: 'notify' }];
  const child = machineOf({ values, notify }, { invoke });
  const both = [
    { id: 'counter', src: 'counter', systemId: 'counter' },
    { id: 'child', src: 'child' },
  ];
  const { snapshot } = start(machineOf({ child, counter }, { invoke: both }));
  t.same(childOf(snapshot, 'child').context, { last: 5 });
  t.same(childOf(snapshot, 'counter').context, { n: 1 });
});

test('children: a child sends to peers, and a reply to its reference reaches it', async (t) => {
  const entry = x.sendTo(peer('other'), ({ self }: any) => ({ type: 'ask', replyTo: self }));
  const on = { go: { actions: x.sendTo(sender, { type: 'thanks' }) } };
  const child = x.createMachine({ entry, on });
  const invoke = { id: 'child', src: 'child' };
  const states = { on: { invoke, on: { flip: 'off' } }, off: { on: { flip: 'on' } } };
  const machine = machineOf({ child }, { initial: 'on', states });
  const first = start(machine);
  const reply = x.sendTo(({ event }: any) => event.replyTo, go);
  const other = new TestHost({ machine: x.createMachine({ on: { ask: { actions: reply } } }) });
  const { replyTo } = first.sent[0] as any;
  other.turn({ type: 'ask', replyTo: { ...replyTo, $peer: 'other' } });
  const message = { ...(other.sent[0] as any), to: replyTo };
  const ignored: unknown[] = [];
  const host = start(machine, {}, first, { reportIgnored: (it: unknown) => ignored.push(it) });
  t.same(host.turn(message).settle().sent, [{ type: 'thanks' }]);
  host.turn({ type: 'flip' }, { type: 'flip' }).settle().sent.length = 0;
  t.same(host.turn(message).settle().sent, [], 'the successor does not get it');
  t.equal(ignored.length, 1);
});

test('children: each child that names conclave.restored gets it', async (t) => {
  const child = x.createMachine({
    context: { n: 0 },
    on: { 'conclave.restored': { actions: count } },
  });
  const any = x.createMachine({ context: { n: 0 }, on: { '*': { actions: count } } });
  const machine = machineOf(
    { child, any },
    { invoke: ['child', 'any'].map((id) => ({ id, src: id })) },
  );
  const { snapshot } = start(machine, {}, start(machine));
  t.same([childOf(snapshot, 'child').context.n, childOf(snapshot, 'any').context.n], [1, 0]);
});

test('children: a failed step undoes the changes that a child has made in place', async (t) => {
  const push = ({ context }: any) => context.list.push(1);
  const actions = [push, x.sendParent({ type: 'pushed' })];
  const child = x.createMachine({ context: { list: [] }, on: { '*': { actions } } });
  let isBroken = true;
  const on = {
    go: { actions: x.sendTo(({ context }: any) => context.ref, go) },
    pushed: { actions: () => isBroken && JSON.parse('{') },
  };
  const context = ({ spawn }: any) => ({ ref: spawn('child', { id: 'child' }) });
  const host = start(machineOf({ child }, { context, on })).turn(go);
  t.equal(host.exceptions.length, 1);
  isBroken = false;
  const { snapshot } = host.turn(go);
  t.same(childOf(snapshot, 'child').context.list, [1]);
  t.equal(snapshot.context.ref, snapshot.children['child']);
  t.same(child.config.context.list, [], "the module's own data is unchanged");
});

test('children: a message to an unknown name throws, even in a child with onError', async (t) => {
  const typo = ({ system }: any) => system.get('typo');
  const enqueued = x.enqueueActions((args: any) => {
    const target = typo(args);
    args.enqueue(() => {});
    args.enqueue.sendTo(target, { type: 'lost' });
  });
  for (const action of [x.sendTo(typo, { type: 'lost' }), enqueued]) {
    t.match(exceptionOf({}, action), /unknown actor 'typo'/);
    t.match(exceptionOf({ idle }, action), /unknown actor 'typo'/);
    const child = x.createMachine({ entry: action });
    t.match(exceptionOf({ child }, x.spawnChild('child')), /unknown actor 'typo'/);
  }
  const orSelf = x.enqueueActions((args: any) => {
    args.enqueue.sendTo(typo(args) ?? args.self, { type: 'kept' });
    args.enqueue.sendTo(args.system.get('other'), { type: 'sent' });
  });
  t.equal(exceptionOf({ idle }, orSelf), undefined, 'a machine may test for a name');
});

test('children: the limits refuse a step, and onError cannot hide them', async (t) => {
  const spawning = (total: number) =>
    x.enqueueActions(({ enqueue }: any) => {
      for (let at = 0; at < total; at++) enqueue.spawnChild('never');
    });
  const options = { invoke: () => ({}) };
  t.equal(exceptionOf({ never }, spawning(1000), options), undefined);
  t.match(exceptionOf({ never }, spawning(1001), options), /more than 1000 children/);
  const machine = machineOf({ never }, { on: { go: { actions: spawning(501) } } });
  t.match(start(machine).turn(go, go).exceptions, [{ message: /more than 1000 children/ }]);
  const nested = (depth: number): any =>
    depth === 1 ? idle : machineOf({ child: nested(depth - 1) }, { invoke: { src: 'child' } });
  t.equal(exceptionOf({ child: nested(32) }, x.spawnChild('child')), undefined);
  t.match(exceptionOf({ child: nested(33) }, x.spawnChild('child')), /more than 32 levels/);
  const echo = x.createMachine({ on: { go: { actions: x.sendParent(go) } } });
  const invoke = { id: 'echo', src: 'echo', onError: {} };
  const parent = machineOf({ echo }, { invoke, on: { go: { actions: x.forwardTo('echo') } } });
  t.match(start(parent).turn(go).exceptions, [{ message: /100000 transitions in one step/ }]);
});

test('children: a machine that spawns and stops children for ever does not grow', async (t) => {
  const child = machineOf(
    { never, idle },
    { after: { 1000: {} }, invoke: [{ src: 'never' }, { src: 'idle' }] },
  );
  const actions = [
    x.stopChild(({ context }: any) => context.ref),
    x.assign({ ref: ({ spawn }: any) => spawn('child') }),
    x.sendTo(({ context }: any) => context.ref, go, { delay: 1000 }),
  ];
  const host = start(machineOf({ child }, { on: { go: { actions } } }));
  const sizes = Array.from({ length: 200 }, () => recordOf(host.turn(go).settle()).length);
  t.equal(Math.max(...sizes), Math.max(...sizes.slice(0, 4)));
  t.equal(host.timers.size, 2);
});

test('children: logic without a name runs only without persist', async (t) => {
  const context = ({ spawn }: any) => ({
    job: spawn(x.fromPromise(async () => 7)),
    ref: spawn(counter),
  });
  const machine = x.createMachine({ context });
  t.throws(() => start(machine), /without a name.*setup\(\{ actors: .*spawn\('worker'\)/);
  const host = await settled(start(machine, { persist: false }));
  host.snapshot.context.ref.send(go);
  const { job, ref } = decodeRecord(encodeSnapshot(host.settle().snapshot), machine).snapshot
    .context;
  t.same([job.getSnapshot().output, ref.getSnapshot().context], [7, { n: 1 }]);
  const named = machineOf({ counter }, { context: ({ spawn }: any) => ({ ref: spawn(counter) }) });
  t.doesNotThrow(() => start(named, {}, start(named)), 'setup() names the same object');
});

test('children: only a state with children has the new record, from cluster version 8', async (t) => {
  const states = {
    flat: { on: { go: 'tree' } },
    tree: { invoke: { src: 'idle' }, on: { go: 'flat' } },
  };
  const machine = machineOf({ idle }, { initial: 'flat', states });
  const host = start(machine);
  const flat = recordOf(host);
  t.same([flat[0], recordOf(host.turn(go).settle())[0]], [1, 5]);
  t.same(recordOf(host.turn(go).settle()), flat);
  const old = start(machine, {}, undefined, { cluster: { clusterVersion: () => 7 } }).turn(go);
  t.match(old.exceptions, [{ message: /children need cluster version 8/ }]);
});

test("children: defineSystem checks a child's machine too", async (t) => {
  const machine = machineOf({ child: x.createMachine({ entry: 'typo' }) }, {});
  const problem = /the child 'child' of the actor 'a' uses the action 'typo'/;
  t.throws(() => defineSystem({ actors: { a: { machine } } }), problem);
});

test('children: inspect lists the children, and says who has each timer and invoke', async (t) => {
  const child = machineOf({ never }, { after: { 50: {} }, invoke: { id: 'job', src: 'never' } });
  const machine = machineOf({ child }, { invoke: { id: 'a', src: 'child', systemId: 'b' } });
  const run = { nowMs: 0, dueInMs: undefined, error: undefined, status: undefined };
  t.match(inspectionOf(decodeRecord(recordOf(start(machine)), machine), run), {
    children: [
      { path: ['a'], src: 'child', systemId: 'b', isRunning: true, snapshot: { status: 'active' } },
      { path: ['a', 'job'], src: 'never', isRunning: true },
    ],
    timers: [{ path: ['a'], delayMs: 50 }],
    invokes: [{ path: ['a', 'job'], id: 'job' }],
  });
});

test('children: a copy of a reference stands for its child, and never for a later one', async (t) => {
  const spawned = ({ spawn }: any) => ({ ref: spawn('counter', { id: 'c' }) });
  const compare = x.assign({ isSame: ({ context, event }: any) => context.ref === event.ref });
  const on = {
    replace: { actions: [x.stopChild('c'), x.assign({ ref: null })] },
    spawn: { actions: x.assign(spawned) },
    poke: { actions: [compare, x.sendTo(({ event }: any) => event.ref, go)] },
  };
  const machine = machineOf({ counter }, { context: spawned, on });
  const first = start(machine);
  const ref = { ...first.snapshot.context.ref };
  const poke = (host: TestHost): unknown[] => {
    host.turn({ type: 'poke', ref }, { type: 'conclave.child', to: ref, event: go }).settle();
    return [host.snapshot.context.isSame, childOf(host.snapshot, 'c').context.n];
  };
  t.same(poke(start(machine, {}, first)), [true, 2], 'after a restart');
  t.same(poke(start(machine)), [false, 0], 'in another incarnation');
  t.same(poke(first.turn({ type: 'replace' }, { type: 'spawn' })), [false, 0], 'with its number');
});

test('children: a tree continues on a server with another name', async (t) => {
  const reply = ({ context, self }: any) => context.parent.send({ type: 'done', at: self.$peer });
  const child = x.createMachine({
    context: ({ input }: any) => input,
    on: { go: { actions: reply } },
  });
  const invoke = { id: 'c', src: 'child', input: ({ self }: any) => ({ parent: self }) };
  const keep = x.assign({ at: ({ event }: any) => event.at });
  const on = { go: { actions: x.forwardTo('c') }, done: { actions: keep } };
  const machine = machineOf({ child }, { invoke, on });
  const names = threadNames({ actors: { me: {} } }, '@s1');
  const host = start(machine, {}, start(machine), { names }).turn(go);
  t.same([host.exceptions, host.snapshot.context.at], [[], 'me@s1']);
});

test('children: a message to a stored result for an unknown name throws', async (t) => {
  const entry = x.assign({ to: ({ system }: any) => system.get('typo') });
  const on = { go: { actions: x.sendTo(({ context }: any) => context.to, { type: 'lost' }) } };
  const machine = machineOf({ idle }, { entry, on });
  const { exceptions } = start(machine, {}, start(machine)).turn(go);
  t.match(exceptions, [{ message: /sends 'lost' to undefined/ }]);
});

test('children: two promises with retries cannot share the id of an invoke', async (t) => {
  const spawn = x.spawnChild('never', { id: 'job' });
  const states = {
    a: { on: { go: { actions: spawn } } },
    b: { invoke: { id: 'job', src: 'never' } },
  };
  const host = start(machineOf({ never }, { initial: 'a', states }), { retries: { never: {} } });
  t.match(host.turn(go, go).exceptions, [{ message: /second promise with the id 'job'/ }]);
});

test('children: an observable library that subscribes to a child gets the usual refusal', async (t) => {
  const { children } = start(machineOf({ idle }, { invoke: { id: 'c', src: 'idle' } })).snapshot;
  t.throws(() => children['c']['@@observable'](), /subscribe\(\), on\(\) or stop\(\) of a child/);
});
