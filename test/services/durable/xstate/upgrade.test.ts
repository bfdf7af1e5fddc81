/** The states, timers and actors that a stored instance has after each kind of deploy. */
import { test } from 'tap';
import type { Migrate, StoredState } from '../../../../src/entry/durable.js';
import { settingsOf } from '../../../../src/services/durable/options.js';
import { fingerprintOf } from '../../../../src/services/durable/xstate/fingerprint.js';
import {
  deploy,
  fail,
  GO,
  Jobs,
  KEEP,
  note,
  storedView,
  type Untyped,
  untyped,
} from '../fixtures.js';
import { TestCluster } from '../test-cluster.js';
import { definitionOf, restored, started } from './trees.js';

const { assign, createMachine, fromCallback, fromTransition, raise, sendTo, spawnChild } = untyped;

const FINAL = { type: 'final' };
const keep = KEEP.migrate.m;
const to =
  (value: Untyped): Migrate =>
  ({ context }) => ({ value, context });
const chart = (states: object, rest = {}) => ({ initial: Object.keys(states)[0], states, ...rest });
const parallel = (states: object, rest = {}) => ({ type: 'parallel', states, ...rest });
const after = (...delays: unknown[]) => ({
  after: Object.fromEntries(delays.map((it) => [it, {}])),
});
const child = (config: object) => ({ invoke: { id: 'child', src: createMachine(config) } });
const invoking = (src: unknown, id?: string, rest = {}) => ({
  invoke: { src, ...(id && { id }), ...rest },
});
const reducer = fromTransition((count: number) => count + 1, 0);

type Case<Expected> = [name: string, before: object, next: object, Expected, Migrate?];

/** Creates an instance, sends it `go` after 40 ms, and deploys the next machine after 100 ms. */
async function upgrade(before: object, next: object, migrate?: Migrate) {
  const cluster = new TestCluster();
  const jobs = new Jobs();
  const actors = {
    p: jobs.callback,
    q: jobs.callback,
    reducer,
    parent: createMachine(invoking(jobs.callback)),
  };
  const first = {
    actors: { ...actors, gone: jobs.callback, swapped: jobs.callback },
    delays: { named: 500 },
  };
  const old = cluster.start(createMachine({ id: 'm', context: { ms: 700 }, ...before }, first));
  await old.create('1');
  await cluster.advance(40);
  await old.get('1').send(GO);
  await cluster.advance(60);
  await old.close();
  const oldKeys = jobs.runs.splice(0).map(({ key }) => key);
  const delays = { named: 900, computed: ({ context }: Untyped) => context.ms };
  const machine = createMachine(
    { id: 'm', ...next },
    { actors: { ...actors, swapped: reducer }, delays },
  );
  const process = await deploy(cluster, machine, {
    cacheSize: 0,
    ...(migrate && { migrate: { m: migrate } }),
  });
  return { cluster, ref: process.get('1'), jobs, oldKeys };
}

const MOVED_TIMERS: Case<number[]>[] = [
  ['fired and moved', chart({ a: after(10) }), chart({ a: {} }, after(10)), []],
  ['fired and renamed', chart({ a: after(10) }), chart({ b: after(10) }), [], to('b')],
  [
    'fired in the state that migrate leaves',
    chart({ a: after(10) }),
    chart({ a: {}, b: after(10) }, { version: '2' }),
    [10],
    to('b'),
  ],
  ['new id', chart({ a: after(10, 500) }), chart({ a: { id: 'a', ...after(10, 500) } }), [400]],
  [
    'new id and target',
    chart({ a: after(500) }),
    chart({ a: { id: 'x', after: { 500: 'a' } } }),
    [400],
  ],
  [
    'new id and version',
    chart({ a: after(10, 500) }),
    chart({ a: after(10, 500) }, { id: 'x', version: '2' }),
    [400],
    keep,
  ],
];

test('a timer keeps its start only if it continues an earlier timer', async (t) => {
  const raised = { entry: raise(GO, { delay: 300, id: 'own' }) };
  const guarded = { after: { 600: [{ guard: () => false }, {}] } };
  const cases: Case<number[]>[] = [
    ['removed', after(500, 600), after(600), [500]],
    ['added', after(500), after(200, 500), [200, 400]],
    ['number edited, until the sweep', after(500, 600), after(500, 800), [400, 500]],
    ['two transitions', after(500), guarded, [500]],
    ['edited and added', after(500), after(600, 800), [500, 700]],
    ['fired and edited', after(10, 500), after(20, 500), [400]],
    ['named', after(500), after('named'), [800]],
    ['computed', after(500), after('computed'), [600]],
    ['raised event', { ...raised, ...after(500) }, raised, [200]],
    ['fired and removed', after(10, 500), after(500), [400]],
    ['fired and kept', after(10), after(10, 500), [500]],
    [
      'fired in another state',
      chart({ a: {} }, after(10)),
      chart({ a: { after: { 500: 'a' } } }),
      [500],
    ],
    ...MOVED_TIMERS,
    ['fired and migrated', after(10), { version: '2', ...after(500) }, [500], keep],
    ['moved to the parent', chart({ a: after(500) }), chart({ a: {} }, after(500)), [400]],
    [
      'moved to a child, which may be younger',
      chart({ a: {} }, after(500)),
      chart({ a: after(500) }),
      [500],
    ],
    ['moved to a new child', after(500), chart({ a: after(500) }), [400]],
    ['moved and edited', chart({ a: {} }, after(500)), chart({ a: after(600) }), [600]],
    ['other region', parallel({ a: after(500), b: {} }), parallel({ a: {}, b: after(500) }), [500]],
    ['renamed', chart({ a: after('named') }), chart({ b: after('named') }), [400], to('b')],
    [
      'merged',
      parallel({ a: after(500), b: after(500) }),
      chart({ c: after(500) }),
      [400],
      to('c'),
    ],
    ['in a child machine', child(after(500)), child(after(600, 700)), [500, 600]],
    [
      'same id in a child machine',
      { ...child({ id: 'm', ...after(500) }), ...after(500) },
      child({ id: 'm', ...after(500) }),
      [400],
    ],
    ['finished', chart({ a: raised }), chart({ b: FINAL }), [], to('b')],
    ['finished earlier', chart({ a: FINAL }), chart({ a: FINAL }, after(500)), []],
  ];
  for (const [name, before, next, remainingMs, migrate] of cases) {
    const { cluster, ref } = await upgrade(before, next, migrate);
    t.strictSame(
      (await ref.timers()).map((it) => it.remainingMs),
      remainingMs,
      name,
    );
    const { version } = storedView(cluster);
    await ref.getSnapshot();
    t.equal(storedView(cluster).version, version, `${name}: the next load changes nothing`);
  }
});

test('an instance that would wait forever or continue wrongly is refused', async (t) => {
  const [a, b] = [chart({ a: {} }), chart({ b: {} })];
  const left = (states: object) =>
    chart({ a: chart({ ...states, h: { type: 'history' } }, { on: { go: 'b' } }), b: {} });
  const regions = (y: object) =>
    chart({ a: parallel({ x: chart({ end: FINAL }), y: chart({ y }) }, { onDone: 'b' }), b: {} });
  const staggered = parallel({
    a: after(500),
    b: chart({ x: { on: { go: 'y' } }, y: after(500) }),
  });
  const lateTimer = child({ entry: raise(GO, { delay: 500, id: 'xstate.after.10.m' }) });
  const twice = { invoke: ['x', 'y'].map((id) => ({ id, src: 'p' })) };
  const cases: Case<RegExp>[] = [
    ['final', a, chart({ a: FINAL }), /now final/],
    ['history', left({ x: {} }), left({ y: {} }), /history state 'm.a.h'/],
    ['complete regions', regions({}), regions(FINAL), /'a' is now complete/],
    ['new invoke', {}, invoking('p'), /now invokes 'p'/],
    ['removed invoke', invoking('p'), {}, /'p' was removed/],
    ['other id', invoking('p', 'x'), invoking('p', 'y'), /'p' was removed/],
    ['other logic', invoking('p'), invoking('q'), /'p' was removed/],
    ['other kind with an id', invoking('p', 'x'), invoking('reducer', 'x'), /'p' was removed/],
    ['other kind', invoking('swapped'), invoking('swapped'), /'swapped'/],
    ['spawned logic', { entry: spawnChild('gone') }, {}, /'gone' .* no longer exists/],
    [
      'fired timer that a child shares',
      { ...after(10), ...lateTimer },
      { ...after(20, 30), ...lateTimer },
      /has fired/,
    ],
    [
      'lost logic after an action',
      { ...a, entry: spawnChild('gone', { id: 'x' }) },
      chart({ a: { always: 'b' }, b: { entry: [() => {}, untyped.stopChild('x')] } }),
      /'gone' .* no longer exists/,
    ],
    ['fired timer', after(10, 500), after(20, 30, 500), /has fired/],
    ['no result', { version: '1' }, { version: '2' }, /has the version 1/, () => undefined],
    ['unknown state', a, b, /unusable state "c"/, to('c')],
    ['no state', a, b, /unusable state undefined/, to(undefined)],
    ['finished child', child(a), child(chart({ b: FINAL })), /child 'child'.*unusable/, to('b')],
    ['migrate throws', a, b, /migration failed: a bug/, fail],
    ['input throws', {}, invoking('p', 'x', { input: fail }), /migration failed: a bug/, keep],
    ['no implementation', {}, invoking('gone'), /does not implement/, keep],
    ['two timers', staggered, chart({ c: after(500) }), /which timer/, to('c')],
    [
      'two actors for one position',
      { invoke: [...'qpp'].map((src) => ({ src })) },
      invoking('p'),
      /which 'p'/,
      keep,
    ],
    ['two actors', twice, invoking('p', 'z'), /which 'p' becomes 'z'/, keep],
  ];
  for (const [name, before, next, message, migrate] of cases) {
    const { ref } = await upgrade(before, next, migrate);
    await t.rejects(ref.getSnapshot(), { code: 'INCOMPATIBLE', message }, name);
  }
});

test('an upgrade takes the transitions that the new state needs, once', async (t) => {
  const a = chart({ a: {} });
  const completing = (state: object, onDone: object = { target: 'c' }) =>
    chart({ b: { ...state, onDone: { actions: note, ...onDone } }, c: {} });
  const ended = (output?: unknown) => chart({ x: { ...FINAL, output } });
  const holdsChild = {
    on: {
      '*': {
        actions: assign({
          ref: (it: Untyped) => it.context.ref ?? it.self.getSnapshot().children.child,
        }),
      },
    },
  };
  const open = chart({ x: {} });
  const declined = completing(ended(), { target: 'c', guard: () => false });
  const left = (states: object) => chart({ a: chart(states, { on: { go: 'b' } }), b: {} });
  const cases: Case<unknown[]>[] = [
    ['always', a, chart({ a: { always: [{ guard: () => false }, 'b'] }, b: {} }), ['b']],
    [
      'guarded always',
      a,
      chart({ a: { always: { guard: () => true, target: 'b' }, ...after(5) }, b: {} }),
      ['a'],
    ],
    ['output', a, completing(ended(7)), ['c', 7], to('b')],
    ['computed output', a, completing(ended((it: Untyped) => it.context.ms)), ['c', 700], to('b')],
    [
      'regions',
      a,
      completing(parallel({ p: ended(1), q: ended(2) })),
      ['c', 'xstate.done.state.m.b'],
      to('b'),
    ],
    [
      'open region',
      a,
      completing(parallel({ p: ended(), q: open })),
      [{ b: { p: 'x', q: 'x' } }],
      to('b'),
    ],
    [
      'innermost first',
      a,
      completing(parallel({ p: { ...ended(1), onDone: { target: '#m.c', actions: note } } })),
      ['c', 1],
      to('b'),
    ],
    ['onDone without a target', completing(open, {}), completing(ended(), {}), [{ b: 'x' }]],
    ['completed earlier', declined, { ...completing(ended()), ...after(5) }, [{ b: 'x' }]],
    ['removed history', left({ x: {}, h: { type: 'history' } }), left({ y: {} }), ['b']],
    [
      'always stops lost logic',
      { ...a, entry: spawnChild('gone', { id: 'x' }) },
      chart({ a: { always: 'b' }, b: { entry: untyped.stopChild('x') } }),
      ['b'],
    ],
    [
      'stopped child in a removed state',
      { ...child(chart({ x: FINAL })), ...holdsChild },
      child(chart({ y: FINAL })),
      [{}],
      fail,
    ],
    [
      'final region',
      a,
      completing(parallel({ p: { ...FINAL, output: 1 } })),
      ['c', 'xstate.done.state.m.b'],
      to('b'),
    ],
    [
      'new region',
      parallel({ p: {}, q: {} }),
      parallel({ p: {}, q: {}, r: open }, { version: '2' }),
      [{ p: {}, q: {}, r: 'x' }],
      keep,
    ],
    [
      'new child state in a region',
      parallel({ p: a, q: {} }),
      parallel({ p: chart({ a: open }), q: {} }, { version: '2' }),
      [{ p: { a: 'x' }, q: {} }],
      keep,
    ],
    ['version without migrate', a, { ...a, version: '2' }, ['a']],
    ['migrate without a change', a, a, ['a'], fail],
    ['finished', chart({ a: FINAL }), chart({ b: FINAL }, invoking('gone')), ['b'], to('b')],
  ];
  for (const [name, before, next, expected, migrate] of cases) {
    const { value, context } = await (await upgrade(before, next, migrate)).ref.getSnapshot();
    t.strictSame([value, ...(context.notes ?? [])], expected, name);
  }
});

test('a migration continues, starts and stops the invoked jobs', async (t) => {
  const old = invoking('p', 'x', { input: 'old' });
  const fresh = (src: string, id: string) => invoking(src, id, { input: 'new' });
  const inOrder = (...names: string[]) => ({ invoke: names.map((src) => ({ src, input: src })) });
  // Each job that runs afterwards: its id, its input, and whether it has its earlier key.
  const cases: Case<string[]>[] = [
    ['unchanged', old, fresh('p', 'x'), ['x old true']],
    ['other id', old, fresh('p', 'y'), ['y old true']],
    ['other logic', old, fresh('q', 'x'), ['x old true']],
    ['other id and logic', old, fresh('q', 'y'), ['y new false']],
    ['other kind', invoking('reducer', 'x'), fresh('p', 'x'), ['x new false']],
    ['removed', old, {}, []],
    [
      'computed input',
      {},
      invoking('p', 'x', { input: (it: Untyped) => it.context.ms }),
      ['x 700 false'],
    ],
    ['first of two removed', inOrder('p', 'q'), inOrder('q'), ['0.m q true']],
    ['first of two removed with its logic', inOrder('gone', 'q'), inOrder('q'), ['0.m q true']],
    [
      'one becomes two',
      old,
      { invoke: [fresh('p', 'y').invoke, fresh('p', 'z').invoke] },
      ['y old true', 'z new false'],
    ],
    ['removed child machine', invoking('parent'), {}, []],
    ['inserted before', inOrder('p'), inOrder('q', 'p'), ['1.m p true', '0.m q false']],
    ['positional id', inOrder('p'), inOrder('q'), ['0.m p true']],
    [
      'id before logic',
      old,
      { invoke: [fresh('p', 'y').invoke, fresh('q', 'x').invoke] },
      ['x old true', 'y new false'],
    ],
  ];
  for (const [name, before, next, expected] of cases) {
    const { cluster, ref, jobs, oldKeys } = await upgrade(before, { ...next, version: '2' }, keep);
    const ids = Object.keys((await ref.getSnapshot()).children);
    await cluster.advance();
    const runs = jobs.runs.map(
      ({ key, input }, at) => `${ids[at]} ${input} ${oldKeys.includes(key)}`,
    );
    t.strictSame([runs, ids.length], [expected, expected.length], name);
  }
});

test('inline jobs keep their inputs if their default ids are written out', async (t) => {
  for (const ids of [['1.m'], ['1.m', '2.m']]) {
    const cluster = new TestCluster();
    const jobs = new Jobs();
    const machineOf = (all: string[]) =>
      createMachine({ id: 'm', invoke: all.map((id) => ({ id, src: jobs.promise, input: id })) });
    const old = cluster.start(machineOf(['0.m', ...ids]));
    await old.create('1');
    await old.close();
    const [, ...expected] = jobs.runs.splice(0);
    cluster.start(machineOf(ids), { migrate: { m: keep } });
    await cluster.advance();
    t.strictSame(jobs.runs, expected);
  }
});

test('a job that becomes a reducer starts again, with its systemId and onSnapshot', async (t) => {
  const rest = {
    systemId: 'counter',
    onSnapshot: { actions: assign({ count: (it: Untyped) => it.event.snapshot.context }) },
  };
  const on = { go: { actions: sendTo(({ system }: Untyped) => system.get('counter'), GO) } };
  const { ref, jobs } = await upgrade(
    invoking('swapped', 'x'),
    { ...invoking('swapped', 'x', rest), on, version: '2' },
    keep,
  );
  t.equal((await ref.send(GO)).context.count, 1);
  t.same(jobs.runs, []);
});

test('migrate sees the path, version and problem of each running machine', async (t) => {
  const seen: StoredState[] = [];
  const inner = (state: string) => child(child(chart({ [state]: {} }, { version: state })));
  const { ref } = await upgrade(inner('a'), inner('b'), (stored) => {
    seen.push(stored);
    return { value: 'b', context: {} };
  });
  await ref.getSnapshot();
  await ref.send(GO);
  const problem = 'the machine no longer has this state';
  t.same(seen, [
    { id: '1', path: ['child', 'child'], version: 'a', value: 'a', context: {}, problem },
  ]);
});

test('invokes without ids may be edited, but not moved', async (t) => {
  const logics: Untyped = { f: () => {}, g: () => () => 1, h: () => () => 2 };
  /** Each word has the logic, the input and an action of one invoke. `p` and `q` are named. */
  const invokes = (text: string) => ({
    invoke: text.split(' ').map(([name = '', input, actions]) => {
      return {
        src: logics[name] ? fromCallback(logics[name]) : name,
        input: { input },
        onError: { actions },
      };
    }),
  });
  for (const [before, next, isMoved] of [
    ['f1a g1a', 'g1a f1a', true],
    ['f1a g1a', 'h1a f1a', true],
    ['f1a g1a', 'h1a g1a', false],
    ['f1a g1a', 'f2b g2b', false],
    ['f1a f2a', 'h1a f2a', false],
    ['f1a f2a', 'f3a f2a', false],
    ['f1a f2a', 'f3a f4a', true],
    ['f1a f1b', 'f1c f1b', false],
    ['f1a f1b', 'f1b f1a', true],
    ['f1a f2a g1a', 'f1b f2b g1a', false],
    ['f1a f1b', 'f1c f2d', true],
    ['f1a f2a', 'f1b f1c', true],
    ['f1a f2a', 'f2a f1a', true],
    ['f1a f1b f2a f3a', 'f1a f1b f2b f3b', false],
    ['p1a p2a', 'p3a p4a', false],
    ['p1a p1b', 'p1b p1a', true],
    ['p1a p2a', 'p2b p1b', true],
    ['p1a p1a', 'p2a p1a', false],
    ['p1a p2a', 'p1a p1a', false],
    ['p1a p2a q3a q4a', 'p3a p2a q1a q4a', false],
  ] as const) {
    const { ref } = await upgrade(invokes(before), invokes(next));
    const outcome = await ref.getSnapshot().then(() => 'loaded', String);
    t.match(outcome, isMoved ? /may have moved/ : /^loaded/, `${before} → ${next}`);
  }
});

test('spawned logic without a name is found by its code, or else by its position', async (t) => {
  const logics: Untyped = {
    f: fromTransition(() => 'f', ''),
    g: fromTransition(() => 'g', ''),
    h: fromTransition(() => 'h', ''),
    m: createMachine({ id: 'one', on: { ask: { actions: assign({ by: 'm' }) } } }),
    n: createMachine({ id: 'one', on: { ask: { actions: assign({ by: 'n' }) }, other: {} } }),
    o: createMachine({ id: 'two' }),
  };
  const spawning = (names: string) => {
    const refs = ({ spawn }: Untyped) => [...names].map((it) => spawn(logics[it]));
    const ask = untyped.enqueueActions(({ context, enqueue }: Untyped) => {
      for (const ref of context.refs) enqueue.sendTo(ref, { type: 'ask' });
    });
    return { on: { go: { actions: assign({ refs }) }, ask: { actions: ask } } };
  };
  for (const [before = '', next = '', expected] of [
    ['fg', 'gf', 'fg'],
    ['fg', 'hfg', 'fg'],
    ['fg', 'fh', 'fh'],
    ['mn', 'nm', 'mn'],
    ['m', 'n', 'n'],
    ['fg', 'gh', 'INCOMPATIBLE'],
    ['f', 'gh', 'INCOMPATIBLE'],
    ['m', 'o', 'INCOMPATIBLE'],
    ['f', '?', 'INCOMPATIBLE'],
  ]) {
    const { ref } = await upgrade(spawning(before), spawning(next));
    const answerOf = (it: Untyped) => it.getSnapshot().context.by ?? it.getSnapshot().context;
    const answers = await ref.send({ type: 'ask' }).then(
      (it) => it.context.refs.map(answerOf).join(''),
      ({ code }) => code,
    );
    t.equal(answers, expected, `${before} → ${next}`);
  }
});

test('the fingerprint changes with each edit that needs a sweep', async (t) => {
  const fingerprint = (a: object, options: Untyped = {}) => {
    const m = createMachine(chart({ a, b: {}, c: {} }), options.setup);
    const { definitions } = settingsOf({ ...options, machines: { m, ...options.machines } });
    return fingerprintOf(definitions.get('m') as Untyped);
  };
  const other = createMachine({});
  const cases: [string, object, object, string[], object?][] = [
    ['handler', {}, { on: { go: 'b' } }, []],
    ['other machine', {}, {}, [], { machines: { other } }],
    ['spawnable machine', {}, {}, ['states', 'work'], { actors: { other } }],
    ['migrate', {}, {}, ['states'], KEEP],
    ['named logic', {}, {}, ['work'], { setup: { actors: { reducer } } }],
    ['final', {}, FINAL, ['states']],
    ['id', {}, { id: 'a' }, ['states']],
    ['name', chart({ x: { id: 'x' } }), chart({ y: { id: 'x' } }), ['states']],
    ['always', { always: 'b' }, { always: 'c' }, ['states']],
    ['removed guard', { always: { guard: fail, target: 'b' } }, { always: 'b' }, ['states']],
    ['version', child({}), child({ version: '2' }), ['states']],
    ['delay', after(1), after(2), ['work']],
    ['invoke id', invoking('p', 'x'), invoking('p', 'y'), ['work']],
    ['invoke src', invoking('p'), invoking('q'), ['work']],
  ];
  for (const [name, before, next, changed, options] of cases) {
    const [old, edited] = [fingerprint(before), fingerprint(next, options)];
    t.same(
      (['states', 'work'] as const).filter((it) => old[it] !== edited[it]),
      changed,
      name,
    );
  }
});

test('the deferred steps of an upgrade run once, although another deploy precedes them', async (t) => {
  const always = { always: { target: 'b', actions: note } };
  const first = chart({ a: always, b: {} });
  const pending = restored(started(definitionOf(chart({ a: {} }))), {
    definition: definitionOf(first),
  });
  const cases: [object, boolean, number, string[]][] = [
    [{}, false, 0, []],
    [after(5), true, 1, []],
    [child({}), true, 0, ['child']],
  ];
  for (const [edit, ...expected] of cases) {
    const tree = restored(pending, { definition: definitionOf({ ...first, ...edit }, KEEP) });
    t.equal(tree.timers.filter(({ event }) => event.type === 'xstate.init').length, 1);
    (tree.completeUpgrade ?? (() => tree.fire(0)))();
    t.same([tree.snapshot.value, tree.isOutdated], ['b', true]);
    t.same([tree.isUpgraded, tree.timers.length, Object.keys(tree.snapshot.children)], expected);
    tree.committed(0);
    t.same([tree.isOutdated, tree.completeUpgrade], [false, undefined]);
  }
});

test('a new always is taken in each machine, although another timer is pending', async (t) => {
  const machineOf = (a: object) =>
    definitionOf(chart({ a, b: {} }, { ...after(5), ...child(chart({ a, b: {} })) }));
  const tree = restored(started(machineOf({})), { definition: machineOf({ always: 'b' }) });
  tree.completeUpgrade?.();
  const { value, children } = tree.snapshot;
  t.same([value, children['child'].getSnapshot().value, tree.timers.length], ['b', 'b', 1]);
});

test('a deferred child starts once, and only if the latest deploy still invokes it', async (t) => {
  const src = createMachine({ entry: fail });
  const deployOf = (...ids: string[]) => ({
    definition: definitionOf(
      { invoke: ids.map((id) => ({ id, src: 'src' })) },
      { ...KEEP, setup: { actors: { src } } },
    ),
  });
  let tree = started(definitionOf({}));
  for (const ids of [['x', 'y'], [], ['z', 'x']]) tree = restored(tree, deployOf(...ids));
  tree.completeUpgrade?.();
  t.same([Object.keys(tree.snapshot.children), tree.plainActions], [['x', 'z'], 2]);
});

test('loading an unchanged machine needs no commit', async (t) => {
  for (const config of [
    chart({ a: { always: { guard: () => false, target: 'b' } }, b: {} }),
    chart({ a: { always: { actions: [] } } }),
    chart({ a: chart({ x: { always: { actions: [] } } }, { always: 'b' }), b: {} }),
    chart({ a: child(chart({ x: {} })) }),
  ]) {
    t.notOk(restored(started(definitionOf(config))).isOutdated);
  }
});

test('a migration keeps the state of a renamed child, and ends the work of stopped ones', async (t) => {
  const migrated = (before: object, next: object, m = keep, actors = {}) => {
    const on = { go: { actions: sendTo('x', GO) } };
    const timed = createMachine({});
    const tree = started(
      definitionOf({ ...before, on }, { setup: { actors: { reducer, timed, gone: reducer } } }),
    );
    tree.send(GO);
    return restored(tree, {
      definition: definitionOf(next, { migrate: { m }, setup: { actors: { reducer, ...actors } } }),
    });
  };
  const renamed = migrated(invoking('reducer', 'x'), invoking('reducer', 'y'));
  t.equal(renamed.snapshot.children['y'].getSnapshot().context, 1);
  const timed = createMachine(after(5));
  t.same(migrated(invoking('timed', 'x'), {}, keep, { timed }).timers, []);
  const job = invoking(new Jobs().callback, 'x', { input: 'new' });
  t.match(migrated(invoking('gone', 'x'), job).jobs, [{ input: 'new' }]);
  const finished = migrated(chart({ a: invoking('gone', 'x') }), chart({ b: FINAL }), to('b'));
  t.equal(restored(finished).snapshot.status, 'done');
});

test('invokes with ids may swap inputs, and those of a finished instance may move', async (t) => {
  const named = (...inputs: number[]) => ({
    invoke: inputs.map((input, at) => ({ id: 'xy'[at], src: 'p', input })),
  });
  const logics = [reducer, fromTransition(() => 1, 0)];
  const finished = (all: unknown[]) =>
    chart({ a: { on: { go: 'b' } }, b: FINAL }, { invoke: all.map((src) => ({ src })) });
  await t.resolves((await upgrade(named(1, 2), named(2, 1))).ref.getSnapshot());
  await t.resolves(
    (await upgrade(finished(logics), finished(logics.toReversed()))).ref.getSnapshot(),
  );
});
