/** The actors, timers and history of an instance that is restored before every step. */
import { randomBytes, randomFillSync, randomInt, randomUUID, randomUUIDv7 } from 'node:crypto';
import { mock } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { test } from 'tap';
import { instanceRef } from '../../../../src/entry/durable.js';
import { simulatedSource, withSource } from '../../../../src/runtime/globals/sources.js';
import { stream } from '../../../../src/runtime/random/prng.js';
import { catalogOf } from '../../../../src/runtime/xstate/internals.js';
import { decode, encode } from '../../../../src/services/durable/record/values.js';
import { digestOf as logicDigestOf } from '../../../../src/services/durable/xstate/adapter.js';
import { usageDigestsOf } from '../../../../src/services/durable/xstate/invoke-usage.js';
import { isRejection } from '../../../../src/services/durable/xstate/jobs.js';
import { Observers } from '../../../../src/services/durable/xstate/observers.js';
import {
  contentsOf,
  outlineOf,
  storedWorkOf,
} from '../../../../src/services/durable/xstate/record.js';
import { timedMigrate } from '../../../../src/services/durable/xstate/timed-migrate.js';
import { MONOTONIC_CLOCKS, UNIX_CLOCKS } from '../../../runtime/globals/readings.js';
import {
  deploy,
  errorCodes,
  fail,
  GO,
  Jobs,
  note,
  notesOf,
  storedView,
  type Untyped,
  untyped,
} from '../fixtures.js';
import { TestCluster } from '../test-cluster.js';
import { definitionOf, restored, started } from './trees.js';

const {
  assign,
  cancel,
  createMachine,
  fromTransition,
  raise,
  sendParent,
  sendTo,
  spawnChild,
  stopChild,
} = untyped;

const NOTE_ALL = { '*': { actions: note } };
const timer = (type: string, delay: number, id?: string) => raise({ type }, { delay, id });

async function start(config: object, options = {}) {
  const cluster = new TestCluster();
  const process = await deploy(cluster, createMachine(config), { cacheSize: 0, ...options });
  return { cluster, process, ref: await process.create('1') };
}

test('timers fire and are cancelled as in XState', async (t) => {
  const report = sendParent({ type: 'child' }, { delay: 30, id: 'x' });
  const child = spawnChild(createMachine({ entry: report }), { id: 'child' });
  const twice = spawnChild(createMachine({ entry: [report, report] }), { id: 'child' });
  const late = sendParent(GO, { delay: 30 });
  const anonymous = spawnChild(createMachine({ entry: [late, late] }), { id: 'child' });
  // The first actions run at the start, and the second ones after 10 ms.
  const cases: [string, unknown[], unknown[], string][] = [
    ['by id', [timer('a', 20, 'x'), timer('b', 20, 'y')], [cancel('x')], 'b'],
    ['without an id', [timer('a', 20)], [cancel(() => undefined)], 'a'],
    ['a reused id', [timer('a', 20, 'x'), timer('b', 20, 'x')], [cancel('x')], 'a'],
    ['an id that has fired', [timer('a', 5, 'x'), timer('b', 20, 'x')], [cancel('x')], 'a,b'],
    ["a child's id", [child, timer('a', 20, 'x')], [cancel('x')], 'child'],
    ['a stopped child', [child, timer('a', 20, 'x')], [stopChild('child')], 'a'],
    ['a reused id of a stopped child', [twice], [stopChild('child')], 'child'],
    ['no ids in a stopped child', [anonymous], [stopChild('child')], ''],
    ['invalid delays', [timer('a', 0), timer('b', -5), timer('c', Number.NaN)], [], 'a,b,c'],
    ['data', [raise({ type: 'x', output: 'data' }, { delay: 20, id: 'x' })], [], 'data'],
  ];
  for (const [name, entry, actions, expected] of cases) {
    const { cluster, process, ref } = await start({ entry, on: { go: { actions }, ...NOTE_ALL } });
    await cluster.advance(10);
    await ref.send(GO);
    await cluster.advance(100);
    t.same([`${await notesOf(process)}`, cluster.errors], [expected, []], name);
  }
});

test('only active children with onSnapshot report their snapshots', async (t) => {
  const src = createMachine({
    initial: 'a',
    states: { a: { on: { go: 'b' } }, b: { on: { go: 'c' } }, c: { type: 'final' } },
  });
  const { ref } = await start({
    invoke: [
      { id: 'loud', src, onSnapshot: { actions: note } },
      { id: 'quiet', src },
    ],
    on: {
      go: { actions: [assign({ notes: [] }), sendTo('loud', GO), sendTo('quiet', GO)] },
      ...NOTE_ALL,
    },
  });
  t.same((await ref.send(GO)).context.notes, ['xstate.snapshot.loud']);
  t.same((await ref.send(GO)).context.notes, ['xstate.done.actor.loud', 'xstate.done.actor.quiet']);
});

test('a stopped child keeps its state, and its successor keeps the systemId', async (t) => {
  const counter = fromTransition((count: number) => count + 1, 0);
  const spawned = ({ spawn }: Untyped) => spawn(counter, { systemId: 'counter' });
  const current = ({ system }: Untyped) => system.get('counter');
  const { ref } = await start(
    {
      entry: assign({ first: spawned }),
      on: {
        go: { actions: sendTo(current, GO) },
        stop: { actions: stopChild(current) },
        spawn: { actions: assign({ second: spawned }) },
      },
    },
    { actors: { counter } },
  );
  for (const type of ['go', 'stop']) await ref.send({ type });
  const stopped = (await ref.getSnapshot()).context.first.getSnapshot().context;
  for (const type of ['spawn', 'go', 'go', 'go']) await ref.send({ type });
  const { first, second } = (await ref.getSnapshot()).context;
  t.same([first.getSnapshot().context, second.getSnapshot().context], [stopped, 3]);
  t.not(first.id, second.id);
});

test('an async action reports its error, and cannot reach a recreated instance', async (t) => {
  let self: Untyped;
  const act = async (given: Untyped) => {
    ({ self } = given);
    fail();
  };
  const { cluster, process, ref } = await start(
    { on: { act: { actions: act }, ...NOTE_ALL } },
    { cacheSize: 1 },
  );
  await ref.send({ type: 'act' });
  self.send({ type: 'old' });
  t.same(await notesOf(process), ['old']);
  await ref.delete();
  self.send({ type: 'missing' });
  await ref.send(GO, { create: true });
  self.send({ type: 'late' });
  t.same([await notesOf(process), self.getSnapshot().context.notes], [['go'], ['old']]);
  t.same(errorCodes(cluster), ['APP']);
});

test('an event of a job is ignored if an earlier call has stopped the job', async (t) => {
  const jobs = new Jobs();
  const { process, ref } = await start({
    context: ({ spawn }: Untyped) => ({ job: spawn(jobs.callback, { id: 'job' }) }),
    on: { go: { actions: stopChild('job') }, ...NOTE_ALL },
  });
  const sent = ref.send(GO);
  jobs.sendBack({ type: 'late' });
  await sent;
  t.same([await notesOf(process), jobs.log], [[], ['start', 'stop']]);
});

test("a record's timers and running jobs can be read without its machine", async (t) => {
  const jobs = new Jobs();
  const { cluster, ref } = await start({
    invoke: [{ src: jobs.promise }, { src: createMachine({}) }],
    entry: timer('a', 300),
    on: { go: { actions: timer('b', 50, 'b') } },
  });
  const remaining = (view = storedView(cluster)) =>
    contentsOf(view).timers.map((it) => `${it.event.type} ${it.remainingMs}`);
  await cluster.advance(100);
  await ref.send(GO);
  cluster.stall(20);
  const view = storedView(cluster);
  const { state, hasJobs } = outlineOf(view.record, view.committedMicros);
  t.same([remaining(), hasJobs, storedWorkOf(view).jobs.length], [['b 30', 'a 180'], true, 1]);
  t.same(remaining({ ...view, record: state, committedMicros: 0 }), remaining());
  cluster.stall(40);
  t.same(remaining(), ['b 0', 'a 140']);
  jobs.resolve(7);
  await cluster.advance();
  t.notOk(outlineOf(storedView(cluster).record, 0).hasJobs);
});

test('the history names the sender of each step, and only the transitions of the root', async (t) => {
  const jobs = new Jobs();
  const child = createMachine({
    id: 'c',
    initial: 'a',
    states: { a: { after: { 5: 'b' } }, b: {} },
  });
  const { cluster, process, ref } = await start(
    {
      invoke: [
        { id: 'child', src: child },
        { id: 'promise', src: jobs.promise },
        { id: 'callback', src: jobs.callback },
      ],
      entry: timer('own', 6),
      on: { post: { actions: sendTo(instanceRef('m', '1'), GO) } },
    },
    { history: true },
  );
  jobs.sendBack(GO);
  jobs.resolve(7);
  await cluster.advance(10);
  await process.get('2').send({ type: 'post' }, { create: true });
  await cluster.advance();
  t.strictSame(
    (await ref.history()).slice(1).map((it) => [it.source, it.sender, it.event, ...it.transitions]),
    [
      ['actor', 'callback', GO],
      ['actor', 'promise', { type: 'xstate.done.actor.promise', output: 7 }],
      ['timer', 'child', { type: 'xstate.after.5.c.a' }],
      ['timer', undefined, { type: 'own' }],
      ['message', 'm/2', GO],
    ],
  );
});

test('the history truncates each part of a step that is too large', async (t) => {
  const long = 'x'.repeat(300);
  const count = assign({ count: ({ context }: Untyped) => context.count + 1 });
  const throwing = assign(({ event }: Untyped) => {
    throw event.cause();
  });
  const states = {
    a: { on: { loop: 'b', bad: 'c' } },
    b: {
      always: [
        { guard: ({ context }: Untyped) => context.count < 100, target: 'b', actions: count },
        'a',
      ],
    },
    c: { always: { target: 'a', actions: throwing } },
  };
  const { ref } = await start(
    { context: { count: 0 }, initial: 'a', states },
    { history: { maxBytes: 1024 } },
  );
  const stepOf = async (event: Untyped): Promise<Untyped> => {
    await Promise.allSettled([ref.send(event)]);
    return (await ref.history()).at(-1);
  };
  t.hasStrict(await stepOf({ type: long }), {
    event: { type: long.slice(0, 128) },
    truncated: true,
  });
  const large = await stepOf({ ...GO, long });
  t.strictSame([large.event, large.truncated], [GO, true]);
  const loop = await stepOf({ type: 'loop' });
  t.same([loop.truncated, loop.transitions.length], [true, 17]);
  for (const [cause, error] of [
    [new Error(long), long.slice(0, 128)],
    [7, '7'],
    [{}, 'an error without a message'],
  ]) {
    const step = await stepOf({ type: 'bad', cause: () => cause });
    t.strictSame([step.error, step.rolledBack, step.transitions, step.to], [error, true, [], 'a']);
  }
});

test('the digest of an invoke tells inputs apart, except the fields of class instances', async (t) => {
  const digestOf = (input: unknown) => usageDigestsOf({ src: 'job', input })[0];
  const cycle: unknown[] = [];
  cycle.push(cycle);
  const inputs = [
    1,
    2,
    null,
    [1],
    [2],
    {},
    { a: 1 },
    { b: 1 },
    cycle,
    () => 1,
    () => 2,
    assign({ a: 1 }),
    assign({ a: 2 }),
    new URL('file:///a'),
    new URL('file:///b'),
  ];
  t.equal(new Set(inputs.map(digestOf)).size, inputs.length);
  const client = (port: number) => Object.assign(new Map(), { port });
  t.equal(digestOf(client(1)), digestOf(client(2)));
  const builtIn = (resolve: unknown) => Object.assign(raise(GO), { resolve });
  t.equal(digestOf(builtIn(() => 1)), digestOf(builtIn(() => 2)), "XState's code does not count");
});

test('a migration that has timed out is not repeated at once, but one that threw is', async (t) => {
  const calls: string[] = [];
  const migrate = ({ id }: Untyped) => {
    calls.push(id);
    if (id === 'bug') fail();
    throw Object.assign(new Error(), { code: 'ERR_SCRIPT_EXECUTION_TIMEOUT' });
  };
  const definition: Untyped = { migrate, migrateTimeoutMs: 60_000 };
  for (const id of ['a', 'b', 'bug', 'a', 'b', 'bug']) {
    t.throws(
      () => timedMigrate(definition, { id } as Untyped),
      id === 'bug' ? /a bug/ : /did not return/,
    );
  }
  t.same(calls, ['a', 'b', 'bug', 'bug']);
});

test("an action's listeners get each matching event once, until they unsubscribe", async (t) => {
  const seen: string[] = [];
  const listen = ({ self }: Untyped) => {
    const once = self.on('go', () => {
      seen.push('once');
      once.unsubscribe();
    });
    self.on('*', ({ type }: Untyped) => seen.push(type));
    self.subscribe({ complete: () => seen.push('complete') });
  };
  const echo = untyped.emit(({ event }: Untyped) => event);
  const { ref } = await start({
    initial: 'a',
    states: { a: {}, b: { type: 'final' } },
    on: {
      listen: { actions: listen },
      bad: { actions: [echo, assign(fail)] },
      end: '.b',
      '*': { actions: echo },
    },
  });
  await ref.send({ type: 'listen' });
  await Promise.allSettled(['other', 'bad', 'go', 'go', 'end'].map((type) => ref.send({ type })));
  t.same(seen, ['other', 'once', 'go', 'go', 'complete']);
});

test('a replayed spawn finds its siblings, and leaves the globals as they were', async (t) => {
  const globals = [Date, Math.random];
  const adder = (step: number) => fromTransition((sum: number) => sum + step, 0);
  const spawned = ({ spawn, system }: Untyped) => {
    spawn(
      fromTransition((it: number) => it, 1),
      { systemId: 'new' },
    );
    const [old, added] = [system.getAll().old, system.get('new')];
    return spawn(adder(old.getSnapshot().context + added.getSnapshot().context), { id: 'sum' });
  };
  const { ref } = await start({
    invoke: { id: 'old', systemId: 'old', src: adder(10) },
    on: {
      grow: { actions: sendTo('old', GO) },
      spawn: { actions: assign({ sum: spawned }) },
      go: { actions: sendTo('sum', GO) },
    },
  });
  for (const type of ['grow', 'spawn', 'grow', 'go']) await ref.send({ type });
  t.equal((await ref.send(GO)).context.sum.getSnapshot().context, 22);
  t.ok(Date === globals[0] && Math.random === globals[1]);
});

test('a record in a later format is refused', async (t) => {
  const { cluster, process } = await start({});
  const view = storedView(cluster);
  const record = encode((decode(view.record) as unknown[]).with(0, 2));
  t.throws(() => process.backend.host.load({ ...view, record }), {
    code: 'INCOMPATIBLE',
    message: /format 2/,
  });
});

const constant = (value: unknown) => fromTransition(() => value, undefined);
const spawning = (systemId: string, logicOf: (args: Untyped) => unknown) =>
  assign({ [systemId]: (args: Untyped) => args.spawn(logicOf(args), { id: systemId, systemId }) });

test('each unnamed child is restored with its own logic', async (t) => {
  const [one, two] = [constant(1), constant(2)];
  const [a, b] = [spawning('a', () => one), spawning('b', () => two)];
  const parent = createMachine({ entry: b });
  const fromInput = ({ input, spawn }: Untyped) => ({
    a: spawn(constant(input), { systemId: 'a' }),
  });
  const fromStopped = spawning('b', ({ context }) => constant(context.a.getSnapshot().context));
  const finished = createMachine({ context: { n: 3 }, type: 'final' });
  const cases: [string, object, unknown[], object][] = [
    ['one step', {}, [a, b], { a: 1, b: 2 }],
    ['two steps', { entry: a }, [b], { a: 1, b: 2 }],
    ['two parents', { invoke: { src: parent } }, [spawning('a', () => two)], { a: 2, b: 2 }],
    ['grandchild', {}, [spawning('parent', () => parent), a], { parent: true, a: 1, b: 2 }],
    ['input', { context: fromInput }, [], { a: 7 }],
    [
      'removed sibling',
      { entry: spawning('a', () => finished) },
      [fromStopped, stopChild('a'), assign({ a: null })],
      { b: { n: 3 } },
    ],
  ];
  for (const [name, config, actions, expected] of cases) {
    const first = started(definitionOf({ ...config, on: { go: { actions } } }));
    first.send(GO);
    const tree = restored(restored(first));
    const answers = Object.entries<Untyped>(tree.root.system.getAll()).map(([id, actor]) => {
      tree.step(() => actor.send(GO));
      return [id, actor.logic === parent || actor.getSnapshot().context];
    });
    t.strictSame(Object.fromEntries(answers), expected, name);
  }
});

test('a spawn may loop over the clock or random values, but not choose its logic by them', async (t) => {
  t.capture(Math, 'random', () => 0.5);
  let nowMs = 1e12;
  t.capture(Date, 'now', () => nowMs++);
  const machine = createMachine({});
  const restore = (logicOf: () => unknown) => () =>
    restored(started(definitionOf({ entry: spawning('a', logicOf) })));
  const waiting = (read: () => number, logicOf: () => unknown) => () => {
    const first = read();
    for (let left = 2_000; read() === first && first !== 0.5; left--) if (left === 0) fail();
    return logicOf();
  };
  const [random, now] = [() => Math.random(), () => Date.now()];
  t.doesNotThrow(restore(waiting(random, () => machine)));
  t.doesNotThrow(restore(waiting(now, () => createMachine({}))));
  t.throws(
    restore(() => (Math.random() > 0.9 ? machine.provide({}) : machine)),
    /cannot repeat/,
  );
  t.throws(
    restore(() => (Math.random() < 0.1 ? machine.provide({}) : machine)),
    /cannot repeat/,
  );
});

test('new logic is refused if its closure may hold a random value', async (t) => {
  const functions = () => [Math.random, randomUUID, crypto.randomUUID, Object.keys(crypto)];
  const before = functions();
  const shared = constant(1);
  const restore = (entry: unknown) => restored(started(definitionOf({ entry })));
  const sources = [
    () => Math.random(),
    () => crypto.randomUUID(),
    () => crypto.getRandomValues(new Uint8Array(4)),
    () => randomUUID(),
    () => randomUUIDv7(),
    () => randomBytes(4),
    () => randomFillSync(Buffer.alloc(4)),
    () => randomInt(1000),
  ];
  for (const random of sources) {
    const capturing = spawning('a', () => constant(random()));
    t.throws(() => restore(capturing), /random values.*as 'input'/, String(random));
    const passing = assign({ a: ({ spawn }: Untyped) => spawn(shared, { input: random() }) });
    t.doesNotThrow(() => restore(passing), String(random));
    const ownState = spawning('a', () => createMachine({ context: () => ({ id: random() }) }));
    t.doesNotThrow(() => restore(ownState), String(random));
  }
  t.strictSame(functions(), before);
});

test('new logic is refused if the outcome depends on any clock, even a simulated one', async (t) => {
  const inputs = { startMs: 2e12, elapsedMicros: () => 5e6 };
  const random = stream(1, 'spawn');
  const source = simulatedSource({ ...inputs, numbers: () => random, bytes: () => random });
  for (const [name, read] of Object.entries({ ...UNIX_CLOCKS, ...MONOTONIC_CLOCKS })) {
    const entry = assign({ a: ({ spawn }: Untyped) => spawn(constant(1), { input: read() }) });
    const restore = () => restored(started(definitionOf({ entry })));
    t.throws(() => withSource(source, restore), /depends on the time/, name);
  }
});

test('new logic under fake timers leaves the named imports of the timers real', async (t) => {
  const real = sleep;
  mock.timers.enable({ apis: ['setTimeout'] });
  try {
    restored(started(definitionOf({ entry: spawning('a', () => constant(1)) })));
  } finally {
    mock.timers.reset();
  }
  t.equal(sleep, real);
});

test('the names and hashes that records store for inline logic do not change', async (t) => {
  const spawn = spawnChild(constant(1));
  const config = { id: 'm', entry: [note, spawn], always: { guard: fail, actions: spawn } };
  const machine = createMachine(config, { actions: { named: spawn } });
  t.same(
    [...catalogOf(machine).keys()],
    ['0.named', '0.m', '1.m'].map((it) => `xstate.spawn.${it}`),
  );
  t.equal(logicDigestOf(createMachine({ id: 'a' })), 0xe40c292c, "FNV-1a of 'a'");
});

test("a restore runs no context function, and keeps a recursive child's functions", async (t) => {
  const context = t.captureFn(() => ({}));
  const src = createMachine({ context: { fail } });
  src.implementations.actors.self = src;
  const tree = restored(started(definitionOf({ context, invoke: { id: 'child', src } })));
  t.equal(tree.snapshot.children['child'].getSnapshot().context.fail, fail);
  t.same([context.calls.length, tree.root.sessionId], [1, 'x:0']);
});

test('a running reducer whose state cannot be stored is refused', async (t) => {
  const src = fromTransition(fail, new WeakMap());
  t.throws(() => restored(started(definitionOf({ invoke: { src } }))), /WeakMap/);
});

test('a stopped grandchild stays readable, and a held snapshot keeps its own machine', async (t) => {
  const src = createMachine({
    invoke: { systemId: 'job', src: new Jobs().callback },
    on: { own: { actions: note } },
  });
  const hold = assign(({ system }: Untyped) => ({ job: system.get('job') }));
  const held = assign(({ system }: Untyped) => ({
    held: system.get('child').getSnapshot(),
    other: untyped.createActor(createMachine({})).getSnapshot(),
  }));
  const contextAfter = (action: unknown) => {
    const entry = spawnChild(src, { id: 'child', systemId: 'child' });
    const tree = started(
      definitionOf({ entry, on: { go: { actions: [action, stopChild('child')] } } }),
    );
    tree.send(GO);
    return restored(tree).snapshot.context;
  };
  const { job } = contextAfter(hold);
  t.same([job.getSnapshot().status, job._parent.id], ['stopped', 'child']);
  const context = contextAfter(held);
  t.same([context.held.can({ type: 'own' }), context.other.hasTag('tag')], [true, false]);
});

test('the limit on events applies to each step, and log needs no lock', async (t) => {
  const tree = started(
    definitionOf({ entry: untyped.log(), invoke: { id: 'child', src: constant(1) } }),
  );
  const flood = () => {
    for (let left = 50_001; left > 0; left--) tree.snapshot.children['child'].send(GO);
  };
  tree.step(flood);
  t.doesNotThrow(() => tree.step(flood));
  t.equal(tree.plainActions, 0);
});

test('an observable keeps its input, and reports nothing once its lease has ended', async (t) => {
  let observer: Untyped;
  const subscribe = (given: Untyped) => {
    observer = given;
    return { unsubscribe: () => {} };
  };
  const definition = definitionOf({
    invoke: { src: untyped.fromObservable(() => ({ subscribe })), input: 5 },
  });
  for (const end of ['complete', 'error']) {
    for (const hasLease of [true, false]) {
      const signals: Untyped[] = [];
      const tree = started(definition, { post: (_, signal) => signals.push(signal) });
      const running: Untyped = tree.jobs[0]?.start(() => {
        if (!hasLease && signals.length > 0) running.stop();
      });
      observer.next(1);
      tree.signal(signals[0]);
      t.equal(restored(tree).jobs[0]?.input, 5);
      observer[end](new Error('a bug'));
      const result = hasLease ? [`true ${end === 'error'}`] : [];
      t.same(
        signals.map((it) => `${it.isResult} ${isRejection(it)}`),
        ['false false', ...result],
      );
    }
  }
});

test('a callback finds later actors, and can give its own reference to its parent', async (t) => {
  let job: Untyped;
  const received: unknown[] = [];
  const src = untyped.fromCallback((given: Untyped) => {
    job = given;
    job.receive((event: unknown) => received.push(event));
  });
  const keep = assign({ job: ({ event }: Untyped) => event.self });
  const { cluster, ref } = await start({
    invoke: { id: 'job', src },
    on: {
      bad: { actions: assign(fail) },
      hello: { actions: [keep, spawning('later', () => constant(1))] },
      go: { actions: sendTo(({ context }: Untyped) => context.job, GO) },
    },
  });
  await t.rejects(ref.send({ type: 'bad' }), /a bug/);
  job.sendBack({ type: 'hello', self: job.self });
  const { children } = await ref.send(GO);
  await cluster.advance();
  t.same([received, Object.keys(job.system.getAll()), cluster.errors], [[GO], ['later'], []]);
  t.equal(job.self.sessionId, children['job'].sessionId);
});

test('an instance is in use until its last listener and its last async action end', async (t) => {
  for (const order of [
    ['listener', 'action'],
    ['action', 'listener'],
  ]) {
    const seen: string[] = [];
    const observers = Object.assign(new Observers(), { onUnused: () => seen.push('unused') });
    const ends: Untyped = {
      listener: started(definitionOf({}), { observers }).root.subscribe({}).unsubscribe,
    };
    observers.trackAction(new Promise((_, action) => Object.assign(ends, { action })));
    for (const name of order) {
      seen.push(name);
      await ends[name]();
    }
    t.same(seen, [...order, 'unused']);
  }
});

test('a listener completes if its actor has finished, is gone, or has a new incarnation', async (t) => {
  const [observers, seen] = [new Observers(), [] as string[]];
  const src = createMachine({ initial: 'a', states: { a: { type: 'final' } } });
  const entry = [spawnChild(src, { id: 'done' }), spawnChild(constant(1), { id: 'gone' })];
  const listen = (actor: Untyped) =>
    actor.subscribe({ next: fail, complete: () => seen.push(actor.id) });
  const on = {
    go: { actions: stopChild('gone') },
    listen: {
      actions: ({ self }: Untyped) => Object.values(self.getSnapshot().children).map(listen),
    },
  };
  const tree = started(definitionOf({ entry, on }), { observers });
  tree.runsActions = true;
  tree.send({ type: 'listen' });
  t.same(seen, ['done']);
  const remote = restored(tree, { observers: new Observers() });
  remote.send(GO);
  const latest = restored(remote, { observers });
  latest.send(GO);
  listen(latest.root);
  for (const report of observers.changesIn(latest)) report();
  t.same(seen, ['done', 'gone']);
  for (const report of observers.changesIn(Object.assign(remote, { incarnation: 'next' })))
    report();
  t.same(seen, ['done', 'gone', '1']);
});

test('the history has the snapshots and errors of jobs, and events that are not plain data', async (t) => {
  const jobs = new Jobs();
  const invoke = [
    { id: 'p', src: jobs.promise, onError: {} },
    { id: 'o', src: { ...constant(1), start: () => {} } },
  ];
  const { cluster, ref } = await start(
    { invoke, on: { ask: { actions: sendTo('o', GO) } } },
    { history: true },
  );
  const cycle: unknown[] = [];
  cycle.push(cycle);
  class Inheriting {
    amount = 1;
    get type() {
      return 'inherited';
    }
  }
  for (const event of [{ ...GO, cycle }, new Inheriting(), { type: 'ask' }]) await ref.send(event);
  await cluster.advance();
  jobs.reject(new Error('declined'));
  await cluster.advance();
  t.strictSame(
    (await ref.history()).slice(1).map((it) => [it.event.type, it.error ?? it.truncated]),
    [
      ['go', true],
      ['inherited', undefined],
      ['ask', undefined],
      ['xstate.snapshot.o', undefined],
      ['xstate.error.actor.p', 'declined'],
    ],
  );
});
