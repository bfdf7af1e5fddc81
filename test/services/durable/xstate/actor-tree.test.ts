/** The actors, timers and history of an instance that is restored before every step. */
import { test } from 'tap';
import { instanceRef } from '../../../../src/entry/durable.js';
import { decode, encode } from '../../../../src/services/durable/values.js';
import { usageDigestsOf } from '../../../../src/services/durable/xstate/invoke-usage.js';
import {
  contentsOf,
  outlineOf,
  storedWorkOf,
} from '../../../../src/services/durable/xstate/record.js';
import { timedMigrate } from '../../../../src/services/durable/xstate/timed-migrate.js';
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
  // The first actions run at the start, and the second ones after 10 ms.
  const cases: [string, unknown[], unknown[], string][] = [
    ['by id', [timer('a', 20, 'x'), timer('b', 20, 'y')], [cancel('x')], 'b'],
    ['without an id', [timer('a', 20)], [cancel(() => undefined)], 'a'],
    ['a reused id', [timer('a', 20, 'x'), timer('b', 20, 'x')], [cancel('x')], 'a'],
    ['an id that has fired', [timer('a', 5, 'x'), timer('b', 20, 'x')], [cancel('x')], 'a,b'],
    ["a child's id", [child, timer('a', 20, 'x')], [cancel('x')], 'child'],
    ['a stopped child', [child, timer('a', 20, 'x')], [stopChild('child')], 'a'],
    ['a reused id of a stopped child', [twice], [stopChild('child')], 'child'],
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
