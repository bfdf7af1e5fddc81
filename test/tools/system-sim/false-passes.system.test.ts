// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import { test } from 'tap';
import { copyData } from '../../../actors/copy-data.js';
import { defineSystem, member, peer } from '../../../src/services/system/index.js';
import { ActivityBoard, LoopWatchdog, seedRun } from '../../../src/tools/cli/loop-watchdog.js';
import { PreparedRun } from '../../../src/tools/sim/prepared-run.js';
import { simulateVerified } from '../../../src/tools/sim-api/index.js';
import { EPOCH_MS, loadSimulated } from '../../../src/tools/system-sim/clock.js';
import { searchScenario } from '../../../src/tools/system-sim/scenario.js';
import { NONE, search, x } from './runs.js';

const keep = (read: (event: any) => unknown) => ({
  actions: x.assign({ row: ({ event }: any) => read(event) }),
});

/** An actor that appends to its log forever. */
function growing(entry = (): object => ({})) {
  const actions = x.assign({ log: ({ context }: any) => [...context.log, entry()] });
  const states = { on: { after: { 1: { target: 'on', reenter: true, actions } } } };
  return { a: { machine: x.createMachine({ context: { log: [] }, initial: 'on', states }) } };
}

test("stubs: an actor does not see later changes of a stub's data", async (t) => {
  const cases = {
    output: [x.fromPromise, ({ memory }: any) => memory.row],
    error: [
      x.fromPromise,
      ({ memory }: any) => {
        throw Object.assign(new Error('conflict'), { row: memory.row });
      },
    ],
    sendBack: [x.fromCallback, ({ memory, sendBack }: any) => sendBack({ type: 'row', ...memory })],
    next: [x.fromObservable, ({ memory, next }: any) => next(memory.row)],
  };
  for (const [name, [logicOf, read]] of Object.entries(cases)) {
    const invoke = {
      id: 'read',
      src: logicOf(() => {}),
      onDone: keep(({ output }) => output),
      onError: keep(({ error }) => error.row),
      onSnapshot: keep(({ snapshot }) => snapshot.context),
    };
    const update = { id: 'update', src: x.fromCallback(() => {}) };
    const on = { row: keep(({ row }) => row) };
    const { failures } = search({
      actors: { a: { machine: x.createMachine({ context: {}, invoke: [invoke, update], on }) } },
      memory: () => ({ row: { price: 1 } }),
      stubs: { read, update: ({ memory, after }: any) => after(100, () => memory.row.price++) },
      eventually: ({ a }: any, { memory }: any) => `${a.context.row.price} ${memory.row.price}`,
    });
    t.match(failures, [/: 1 2,/], name);
  }
});

test('stubs: they cannot change an actor, but get its functions and instances', async (t) => {
  const context = { list: [1], run: () => {}, url: new URL('file:///a') };
  const invoke = { id: 'io', src: x.fromCallback(() => {}), input: (it: any) => it.context };
  const send = x.sendTo('io', (it: any) => ({ type: 'list', list: it.context.list }));
  const machine = x.createMachine({ context, invoke, after: { 1: { actions: send }, 9: {} } });
  const io = ({ input, receive }: any) => {
    t.ok(input.run === context.run && input.url === context.url);
    input.list.push(2);
    receive(({ list }: any) => list.push(3));
  };
  const invariant = ({ a }: any) => a.context.list.length === 1;
  t.same(search({ actors: { a: { machine } }, stubs: { io }, invariant }).failures, []);
});

test('checks: a change to a snapshot reaches neither the actor nor a later check', async (t) => {
  const machine = x.createMachine({ context: { list: [1, 2] }, on: { go: {} } });
  const starter = x.createMachine({
    entry: x.sendTo(member('f', '1'), { type: 'go' }),
    after: { 99: {} },
  });
  const invariant = ({ a }: any, { families }: any) => {
    const snapshots = [a, ...families.f.values()];
    families.f.clear();
    return snapshots.every(({ context }) => context.list.pop() === 2);
  };
  const eventually = (_: unknown, { families }: any) => families.f.size === 1;
  for (const persist of [false, true]) {
    const actors = { a: { machine, persist }, starter: { machine: starter } };
    const families = { f: { machine, persist } };
    t.same(search({ actors, families, invariant, eventually }).failures, []);
  }
});

test('checks: remembered data stays as it was, and each run starts with fresh memory', async (t) => {
  const clear = ({ context }: any) => context.log.pop();
  const machine = x.createMachine({ context: { log: [1] }, after: { 1: { actions: clear } } });
  const actors = { a: { machine } };
  const invariant = ({ a }: any, { memory }: any) => {
    memory.log ??= a.context.log;
    return a.context.log.length >= memory.log.length;
  };
  t.same(search({ actors, invariant }).failures, ['invariant: invariant returned false']);
  const world = { ends: 0 };
  const eventually = (_: unknown, { memory }: any) => ++memory.world.ends === 1;
  t.same(search({ actors, memory: () => ({ world }), eventually }, { seeds: 2 }).failures, []);
});

test('checks: unchanged and frozen objects keep their identity', async (t) => {
  const frozen = Object.freeze({ name: 'leader' });
  const plain = { name: 'leader' };
  const machine = x.createMachine({
    entry: x.assign({ frozen: () => frozen, plain: () => plain }),
  });
  const invariant = ({ a, b }: any) =>
    `${a.context.frozen === frozen} ${a.context.plain === b.context.plain}`;
  t.match(search({ actors: { a: { machine }, b: { machine } }, invariant }).failures, [
    /true true/,
  ]);
  const keepsLog = ({ a }: any, { memory }: any) => {
    const isKept = (memory.log ?? []).every((it: unknown, at: number) => it === a.context.log[at]);
    memory.log = a.context.log;
    return isKept;
  };
  t.same(search({ actors: growing(), invariant: keepsLog }).failures, []);
});

test('checks: they see each change in place, also in cyclic data', async (t) => {
  const cyclic = () => {
    const node: any = { n: 0 };
    return Object.assign(node, { child: { node } });
  };
  const cases: [() => unknown, (it: any) => unknown, (it: any) => unknown][] = [
    [() => ({ deep: { n: 0 } }), (it) => it.deep.n++, (it) => it.deep.n],
    [() => ({ x: 1 }), (it) => delete Object.assign(it, { y: 1 }).x, (it) => it.y],
    [() => new ArrayBuffer(1), (it) => new Uint8Array(it).fill(1), (it) => new Uint8Array(it)[0]],
    [() => new Float64Array(1), (it) => it[0]++, (it) => it[0]],
    [() => new Date(0), (it) => it.setTime(1), (it) => it.getTime()],
    [() => Object.freeze(new Set()), (it) => it.add(1), (it) => it.size],
    [() => Object.freeze([[]]), (it) => it[0].push(1), (it) => it[0].length],
    [cyclic, (it) => it.n++, (it) => it.child.node.n],
  ];
  for (const [create, change, read] of cases) {
    const machine = x.createMachine({
      context: () => ({ it: create() }),
      after: { 1: { actions: ({ context }: any) => change(context.it) } },
    });
    const actors = { a: { machine } };
    const invariant = ({ a }: any) => read(a.context.it) !== 1;
    t.equal(search({ actors, invariant }).failures.length, 1, `sees ${change}`);
    const changes = ({ a }: any) => !read(a.context.it) && [change(a.context.it)].length > 0;
    const idle = x.createMachine({ context: () => ({ it: create() }), after: { 1: {} } });
    t.same(search({ actors: { a: { machine: idle } }, invariant: changes }).failures, []);
  }
});

test('stubs: a match keeps its groups', async (t) => {
  t.equal(copyData('id=7'.match(/id=(?<id>\d)/))?.groups?.['id'], '7');
});

test('long runs: a growing context ends the run early', async (t) => {
  let longest = 0;
  const invariant = ({ a }: any) => {
    longest = a.context.log.length;
  };
  const actors = growing(() => new Uint8Array(1000));
  t.match(search({ actors, invariant }, { first: 904 }).cutShort, /cut short/);
  t.ok(longest > 100 && longest < 2000, `${longest} steps`);
});

test('stubs: a stored error is the same in a repeated run, whatever the stack limit', async (t) => {
  const machine = x.setup({ actors: { call: x.fromPromise(async () => {}) } }).createMachine({
    context: {},
    invoke: { src: 'call', onError: keep((event) => event.error) },
  });
  const call = (): never => {
    throw new Error('503');
  };
  const system = defineSystem({ actors: { a: { machine, persist: true } }, stubs: { call } });
  // The TypeScript compiler sets this limit when it loads.
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 100;
  const { violations } = simulateVerified({ scenario: searchScenario(system), seed: 64 });
  Error.stackTraceLimit = stackTraceLimit;
  t.same(violations, []);
});

test('clock: a module loads at the start of the simulated time, and then follows it', async (t) => {
  const load = async () => ({ at: Date.now(), id: Math.random(), now: Date.now });
  const [{ at, id, now }, again] = [await loadSimulated(load), await loadSimulated(load)];
  t.same([at, id], [EPOCH_MS, again.id]);
  t.not(Date.now(), EPOCH_MS);
  const actors = { a: { machine: x.createMachine({ after: { 5000: {} } }) } };
  const eventually = () => `${now() - at} ${performance.now()}`;
  t.match(search({ actors, eventually }).failures, [/: 5000 5000,/]);
});

test('clock: a Temporal.Now that a module keeps follows the simulated time', async (t) => {
  const load = async () => ({ at: Temporal.Now.instant(), Now: Temporal.Now });
  const { at, Now } = await loadSimulated(load);
  t.equal(at.epochMilliseconds, EPOCH_MS);
  const actors = { a: { machine: x.createMachine({ after: { 5000: {} } }) } };
  const eventually = () => `${Now.instant().since(at)}`;
  t.match(search({ actors, eventually }).failures, [/: PT5S,/]);
});

test('summary: it names unknown names, untaken events, and results that always pass', async (t) => {
  const machine = x.createMachine({
    entry: [
      x.sendTo(peer('a'), { type: 'pnig' }),
      x.raise({ type: 'ping' }),
      x.raise({ type: 'o' }),
    ],
    initial: 'outer',
    states: { outer: { initial: 'holding', tags: 'busy', states: { holding: {} } } },
    on: { ping: {}, 'ask.*': {} },
  });
  const actors = { a: { machine } };
  const invariant = ({ a }: any) => [
    ...['holding', 'outer', { outer: 'holdng' }].map((state) => a.matches(state)),
    ...['busy', 'bsy'].map((tag) => a.hasTag(tag)),
    ...['ask.me', 'pong'].map((type) => a.can({ type })),
  ];
  const sometimes = { *never() {} };
  t.match(search({ actors, invariant, sometimes, stubs: { raed: () => {} } }), {
    failures: [],
    untaken: ['o', 'pnig'],
    uncalledStubs: ['raed'],
    warnings: [
      /state 'holding'.*mean 'outer.holding'/,
      /state 'outer.holdng'.*mean 'outer.holding'/,
      /tag 'bsy'.*mean 'busy'/,
      /event 'pong'.*mean 'ping'/,
      /'never' returned a function, a generator/,
      /'invariant' returned an array/,
    ],
  });
});

test('sometimes: only true reaches a condition, and an exception fails', async (t) => {
  const actors = { a: { machine: x.createMachine({}) } };
  const sometimes = { yes: () => true, truthy: () => 1, nothing: () => {} };
  t.match(search({ actors, sometimes }).unmet, [/'nothing' was true in no run/, /'truthy'/]);
  t.match(search({ actors, sometimes: { a: async () => true } }).failures, [/remove its 'async'/]);
});

test('long runs: two seeds have no faults, and the summary says if one is cut short', async (t) => {
  const count = x.assign({ n: ({ context }: any) => context.n + 1 });
  const counter = (limit: number) => {
    const tick = { guard: (it: any) => it.context.n < limit, target: 'on', reenter: true };
    const states = { on: { entry: count, after: { 1: tick } } };
    return { a: { machine: x.createMachine({ context: { n: 0 }, initial: 'on', states }) } };
  };
  for (const seed of [904, 921]) {
    const scenario = searchScenario(defineSystem({ actors: counter(300) }));
    const watch = ({ kernel }: any) => (kernel.choices.watcher = () => t.fail('a fault'));
    new PreparedRun({ scenario, seed, watch, recorder: undefined, isOpen: false }).runToViolation();
  }
  const invariant = ({ a }: any) => a.context.n < 2050;
  const options = { first: 904 };
  t.equal(search({ actors: counter(3000), invariant }, options).failures.length, 1);
  t.equal(search({ actors: counter(100), faults: NONE }, options).cutShort, undefined);
  t.match(search({ actors: counter(Infinity) }, options).cutShort, /cut short.*20,000 steps/);
});

test('watchdog: it names the activity that does not end, and stops at the limit', async (t) => {
  const warnings: string[] = [];
  let tick = (): void => {};
  const ticker = (each: () => void) => {
    tick = each;
    return () => {};
  };
  const pass = (seconds: number): void => {
    for (let left = seconds; left > 0; left--) tick();
  };
  const run = new LoopWatchdog((it) => warnings.push(it), ticker).watch(seedRun(7), (memory) => {
    const board = new ActivityBoard(memory);
    pass(100);
    for (let step = 0; step < 100; step++) board.during('a short step', tick);
    board.during('a loop', () => pass(61));
    return new Promise(() => {});
  });
  await t.rejects(run, /a loop has run for 60 s in seed 7/);
  t.match(warnings, [/^a loop has run for 3 s in seed 7.*stops after 60 s/]);
});
