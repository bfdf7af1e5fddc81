/** For each kind of edit, the calls that an earlier deploy refuses in a later deploy's instance. */
import { test } from 'tap';
import { instanceRef } from '../../../../src/entry/durable.js';
import { isOutdated } from '../../../../src/services/durable/link/own-deploys.js';
import { reasonToKeep } from '../../../../src/services/durable/xstate/kept-events.js';
import {
  differsFrom,
  RolledBackDeploys,
  StepComparison,
} from '../../../../src/services/durable/xstate/later-deploys.js';
import { decodeShape, shapeOf } from '../../../../src/services/durable/xstate/shape.js';
import {
  deploy,
  fail,
  GO,
  Jobs,
  KEEP,
  outcomeOf,
  ROLLBACK_MS,
  type Untyped,
  untyped,
} from '../fixtures.js';
import { TestCluster } from '../test-cluster.js';
import { definitionOf, restored, started } from './trees.js';

const { and, assign, cancel, createMachine, enqueueActions, fromTransition, log, not } = untyped;
const { or, raise, sendTo, spawnChild, stateIn, stopChild } = untyped;

/** Parts of a machine that moves from the state `a` to `b` on the event `go`. */
interface Parts {
  readonly a?: object;
  readonly b?: object;
  readonly c?: object;
  readonly go?: object;
  readonly root?: object;
  readonly setup?: object;
  readonly options?: object;
}
/** `edit` returns its first argument for the earlier deploy, and its second for the later one. */
type Edits = Record<string, (edit: (before: unknown, after: unknown) => Untyped) => Parts>;

const job = new Jobs().callback;
const yes = () => true;
const no = () => false;
const X = { type: 'x' };
const XY = { initial: 'x', states: { x: {}, y: {} } };
const nested = (x: object, y = {}) => ({ initial: 'x', states: { x, y } });
const child = (config: object) => ({ invoke: { id: 'child', src: createMachine(config) } });
const doing = (actions: unknown, setup = {}) => ({ go: { actions }, setup });
const compiled = (source: string) => new Function(`return ${source}`)();

function machineOf({ a, b = {}, c = {}, go, root, setup }: Parts) {
  const states = { a: { on: { go: { target: 'b', ...go } }, ...a }, b, c };
  return createMachine({ id: 'm', initial: 'a', states, ...root }, setup);
}

/** `refused` is undefined if the earlier process must not even count as outdated. */
function testEdits(claim: string, refused: readonly string[] | undefined, edits: Edits): void {
  test(claim, async (t) => {
    for (const [name, partsOf] of Object.entries(edits)) {
      const cluster = new TestCluster();
      const start = (parts: Parts) => deploy(cluster, machineOf(parts), parts.options);
      const old = await start(partsOf((before) => before));
      const own = await old.create('own');
      await (await start(partsOf((_, after) => after))).create('written');
      const outcomes = {
        read: await outcomeOf(old.get('written').getSnapshot()),
        send: await outcomeOf(old.get('written').send(GO)),
        'read of its own instance': await outcomeOf(own.getSnapshot()),
        'send to its own instance': await outcomeOf(own.send(GO)),
        create: await outcomeOf(old.create('new')),
      };
      const errors = Object.entries(outcomes).filter(([, it]) => it !== 'ok');
      const expected = (refused ?? []).map((call) => [call, 'INCOMPATIBLE']);
      const standing = old.backend.host.standingOf('m/own');
      t.strictSame([isOutdated(standing), errors], [refused !== undefined, expected], name);
    }
  });
}

testEdits('a new structure of an active state refuses every call', ['read', 'send'], {
  version: (edit) => ({ root: { version: edit('1', '2') } }),
  'new child states': (edit) => ({ a: edit({}, XY) }),
  'renamed state': (edit) => ({ a: edit(XY, { initial: 'z', states: { z: {}, y: {} } }) }),
  'new region': (edit) => ({ a: { type: 'parallel', states: edit({ x: {} }, XY.states) } }),
  'invoke id': (edit) => ({ a: { invoke: { src: job, id: edit('p', 'q') } } }),
  child: (edit) => ({ a: child({ version: edit('1', '2') }) }),
  grandchild: (edit) => ({ a: child(child(edit({}, XY))) }),
  'logic in the option actors': (edit) => {
    const spawned = createMachine({ version: edit('1', '2') });
    const entry = assign({ ref: ({ spawn }: Untyped) => spawn(spawned) });
    return { a: { entry }, options: { actors: { spawned } } };
  },
  'shape that is too large to store': (edit) => ({
    c: { on: { ['x'.repeat(edit(1, 300_000))]: {} } },
  }),
  'invoke src': (edit) => ({
    a: { invoke: { src: edit('p', 'q') } },
    setup: { actors: { p: job, q: job } },
  }),
  'new delay': (edit) => ({ a: { after: edit({}, { 100: 'c' }) } }),
  'removed delay': (edit) => ({ a: { after: edit({ 100: 'c', 200: 'b' }, { 100: 'c' }) } }),
  'name of a delay': (edit) => ({
    a: { after: { [edit('p', 'q')]: 'c' } },
    setup: { delays: { p: 100, q: 100 } },
  }),
});

testEdits('a new structure of a step refuses its event', ['send'], {
  'removed handler': (edit) => ({ a: edit({}, { on: {} }) }),
  'renamed event': (edit) => ({ a: { on: { [edit('og', 'go')]: 'b' } } }),
  wildcard: (edit) => ({ root: { on: edit({}, { '*': {} }) } }),
  'partial wildcard': (edit) => ({ root: { on: edit({}, { 'go.*': {} }) } }),
  'first event of a child': (edit) => ({ b: child({ entry: raise(X), on: edit({}, { x: {} }) }) }),
  'delay of the target': (edit) => ({ b: { after: edit({}, { 100: 'c' }) } }),
  'invoke of the target': (edit) => ({ b: edit({}, { invoke: { src: job } }) }),
  'final target': (edit) => ({ b: edit({}, { type: 'final' }) }),
  'transient target': (edit) => ({ b: edit({}, { always: 'c' }) }),
  'raised event': (edit) => ({ b: { entry: raise(X), on: edit({}, { x: 'c' }) } }),
});

testEdits('a new structure that a step does not touch refuses nothing', [], {
  'new sibling': (edit) => ({ a: edit({ initial: 'x', states: { x: {} } }, XY) }),
  'removed sibling': (edit) => ({ a: edit(XY, { initial: 'x', states: { x: {} } }) }),
  'other events': (edit) => ({ root: { on: edit({}, { gone: {}, gx: {}, 'g.*': {} }) } }),
  'unchanged reducer': (edit) => ({
    c: edit({}, XY),
    a: { invoke: { src: fromTransition(yes, 1) } },
  }),
  'logic that only the earlier deploy names': (edit) => {
    const spawned = createMachine({});
    const entry = assign({ ref: ({ spawn }: Untyped) => spawn(spawned) });
    return { a: { entry }, c: edit({}, XY), options: { actors: edit({ spawned }, {}) } };
  },
  'unused migrate': (edit) => ({ c: edit({}, XY), options: edit({}, KEEP) }),
  'new history': (edit) => ({ a: nested({}, edit({}, { type: 'history' })) }),
  'new logic': (edit) => ({ setup: { actors: edit({}, { job }) } }),
  'other state': (edit) => ({ c: edit({}, XY) }),
  'handler of the target': (edit) => ({ b: { on: edit({}, { go: 'c' }) } }),
  'new child machine': (edit) => ({ setup: { actors: edit({}, { m: createMachine({}) }) } }),
});

testEdits('an edit within an active state is no deploy', undefined, {
  delay: (edit) => ({ a: { after: { [edit(100, 200)]: 'c' } } }),
  always: (edit) => ({ a: { always: { guard: no, target: edit('b', 'c') } } }),
  systemId: (edit) => ({ a: { invoke: { src: job, systemId: edit('p', 'q') } } }),
  'input field': (edit) => ({ a: { invoke: { src: job, input: { [edit('p', 'q')]: 1 } } } }),
  'input function': (edit) => ({ a: { invoke: { src: job, input: edit(yes, no) } } }),
  reducer: (edit) => ({ a: { invoke: { src: fromTransition(edit(yes, no), true) } } }),
  initial: (edit) => ({ root: { initial: edit('a', 'c') } }),
  'context field': (edit) => ({ root: { context: { [edit('p', 'q')]: 1 } } }),
  'context function': (edit) => ({
    root: {
      context: edit(
        () => ({ n: 1 }),
        () => ({ n: 2 }),
      ),
    },
  }),
  'root entry': (edit) => ({ root: { entry: edit('p', 'q') } }),
});

testEdits('an edit within a transition is no deploy', undefined, {
  target: (edit) => ({ go: { target: edit('b', 'c') } }),
  reenter: (edit) => ({ go: { reenter: edit(false, true) } }),
  'new guard': (edit) => ({ go: { guard: edit(undefined, yes) } }),
  'inline guard': (edit) => ({ go: { guard: edit(yes, no) } }),
  'named guard': (edit) => ({ go: { guard: 'g' }, setup: { guards: { g: edit(yes, no) } } }),
  'guard name': (edit) => ({
    go: { guard: edit('p', 'q') },
    setup: { guards: { p: yes, q: yes } },
  }),
  'guard params': (edit) => ({
    go: { guard: { type: 'g', params: edit(1, 2) } },
    setup: { guards: { g: yes } },
  }),
  'and, or': (edit) => ({ go: { guard: edit(and, or)([yes, no]) } }),
  operand: (edit) => ({ go: { guard: and([not(edit(no, yes))]) } }),
  stateIn: (edit) => ({ go: { guard: stateIn(edit('a', 'b')) } }),
  'action name': (edit) => doing(edit('p', 'q')),
  'action params': (edit) => doing({ type: 'p', params: edit(1, 2) }),
  'new plain action': (edit) => doing(edit([], yes)),
  'named assign': (edit) => doing({ type: 'p' }, { actions: { p: assign({ n: edit(1, 2) }) } }),
  string: (edit) => doing(assign({ n: edit('p', 'q') })),
  boolean: (edit) => doing(assign({ n: edit(true, false) })),
  null: (edit) => doing(assign({ n: edit(null, new Map()) })),
  'nested data': (edit) => doing(assign({ n: [{ list: [edit(1, 2)] }] })),
  'event type with digits': (edit) => doing(raise({ type: edit('v1', 'v2') })),
  'timer id': (edit) => doing(raise(X, { delay: 1, id: edit('p', 'q') })),
  delay: (edit) => doing(raise(X, { delay: edit(1, 2) })),
  cancel: (edit) => doing(cancel(edit('p', 'q'))),
  stopChild: (edit) => doing(stopChild(edit('p', 'q'))),
  spawnChild: (edit) => doing(spawnChild(edit('p', 'q')), { actors: { p: job, q: job } }),
  systemId: (edit) => doing(spawnChild(job, { systemId: edit('p', 'q') })),
  recipient: (edit) => doing(sendTo(instanceRef('m', edit('p', 'q')), X)),
  'machine of a recipient': (edit) => doing(assign({ peer: instanceRef(edit('p', 'q'), 'x') })),
  'machine of a numbered recipient': (edit) => doing(sendTo(instanceRef(edit('p', 'q'), '1'), X)),
  'input of a child': (edit) => doing(spawnChild(job, { input: edit(yes, no) })),
  'named delay': (edit) => doing(raise(X, { delay: 'd' }), { delays: { d: edit(1, 2) } }),
  'function in a field named type': (edit) => doing(assign({ type: edit(yes, no) })),
  enqueueActions: (edit) => doing(enqueueActions(edit(yes, no))),
  'minified, with another target': (edit) => ({
    go: { guard: compiled('()=>!0'), target: edit('b', 'c') },
  }),
});

testEdits('an edit within the target is no deploy', undefined, {
  exit: (edit) => ({ a: { exit: edit('p', 'q') } }),
  entry: (edit) => ({ b: { entry: edit('p', 'q') } }),
  initial: (edit) => ({ b: { ...XY, initial: edit('x', 'y') } }),
  delay: (edit) => ({ b: { after: { [edit(1, 2)]: 'c' } } }),
  'named delay': (edit) => ({ b: { after: { d: 'c' } }, setup: { delays: { d: edit(1, 2) } } }),
  output: (edit) => ({ b: { type: 'final', output: edit(1, 2) } }),
  'root output': (edit) => ({ b: { type: 'final' }, root: { output: edit(1, 2) } }),
  'exit of a final state': (edit) => ({ b: { type: 'final', exit: edit('p', 'q') } }),
});

testEdits('differences between the processes of one deploy are no edits', undefined, {
  'context value': (edit) => ({ root: { context: edit({ p: 1, q: 1 }, { q: 2, p: 2 }) } }),
  'input value': (edit) => ({ a: { invoke: { id: 'job', src: job, input: { n: edit(1, 2) } } } }),
  'field order': (edit) => doing(assign(edit({ p: 1, q: 2, r: 3 }, { r: 3, p: 1, q: 2 }))),
  'host name': (edit) => doing(assign({ host: edit('web1', 'web2') })),
  'start time': (edit) => doing(assign({ time: edit(1.7e12, 1.8e12) })),
  'class instance': (edit) => doing(assign({ id: Buffer.from(edit('p', 'q')) })),
  'deep data': (edit) => doing(assign({ n: [[[[edit(1, 2)]]]] })),
  log: (edit) => ({ c: { entry: edit([], log('entered')) } }),
  'plain action': (edit) => doing(edit(yes, no)),
  'job code': (edit) => ({ c: { entry: spawnChild(edit(job, new Jobs().promise)) } }),
  'unused action': (edit) => doing(raise(X), { actions: { p: assign({ n: edit(1, 2) }) } }),
  'fewer actors': (edit) => ({ options: { actors: edit({ job }, {}) } }),
  'recursive guard': () => ({ c: { always: { guard: 'g' } }, setup: { guards: { g: not('g') } } }),
  'event order': (edit) => ({ c: { on: edit({ p: {}, q: {} }, { q: {}, p: {} }) } }),
  'recursive action': () => ({
    c: { entry: 'p' },
    setup: { actions: { p: enqueueActions(({ enqueue }: Untyped) => enqueue('p')) } },
  }),
  'process id': (edit) => doing({ type: 'p', params: { pid: edit(17, 4711) } }),
  minified: (edit) => ({ go: { guard: edit(yes, compiled('()=>!0')) } }),
  bundled: (edit) => ({ go: { guard: compiled(edit('() => Math.abs(1)', '() => Boolean(1)')) } }),
  'fraction in a delay': (edit) => ({ a: { after: { [edit(1000, 1500.5)]: 'c' } } }),
});

test('a rollback keeps a stored event only if the later deploy would have handled it', async (t) => {
  const on = { x: { actions: assign({}) } };
  const cases: [string, Parts, Parts, string][] = [
    ['new event', {}, { root: { on } }, 'aside'],
    ['new event of another state', {}, { c: { on } }, 'ok'],
    ['new event of a child', {}, { c: child({ on }) }, 'ok'],
    ['new in this state', { c: { on } }, { b: { on } }, 'aside'],
    ['new in another state', { c: { on } }, { c: nested({ on }) }, 'ok'],
    ['handled by both', { b: { on } }, { b: { on }, c: XY }, 'ok'],
    ['handled by neither', {}, { c: XY }, 'ok'],
    ['new wildcard', {}, { b: { on: { '*': on.x } } }, 'aside'],
    ['new empty handler', {}, { b: { on: { x: {} } } }, 'ok'],
  ];
  for (const [name, before, after, outcome] of cases) {
    const cluster = new TestCluster();
    const go = { actions: raise(X, { delay: ROLLBACK_MS }) };
    const old = await deploy(cluster, machineOf({ ...before, go }));
    const next = await deploy(cluster, machineOf({ ...after, go }));
    await (await next.create('1')).send(GO);
    next.kill();
    await cluster.advance(ROLLBACK_MS + 1);
    await t.resolves(old.get('1').send(GO), name);
    const isAside = cluster.errors.some(({ message }) => message.includes('set aside'));
    t.equal(isAside ? 'aside' : 'ok', outcome, name);
  }
});

test('a rollback refuses only the versions that a migration may have written', async (t) => {
  const cases: [string, [version: string, options: object][], string][] = [
    ['no migrate', [['2', {}]], 'ok'],
    ['migrate', [['2', KEEP]], 'INCOMPATIBLE'],
    ['migrate within a version', [['1', KEEP]], 'ok'],
    [
      'migrate to a later version',
      [
        ['2', {}],
        ['3', KEEP],
      ],
      'ok',
    ],
  ];
  for (const [name, deploys, outcome] of cases) {
    const cluster = new TestCluster();
    const old = await deploy(cluster, machineOf({ root: { version: '1' } }));
    for (const [at, [version, options]] of deploys.entries()) {
      const next = await deploy(cluster, machineOf({ root: { version }, c: XY }), options);
      await next.create(`${at}`);
      next.kill();
    }
    await cluster.advance(ROLLBACK_MS);
    t.equal(await outcomeOf(old.get('0').send(GO)), outcome, name);
  }
});

test('a rollback from an unknown shape does not block the stored result of a job', async (t) => {
  const cluster = new TestCluster();
  let isBroken = true;
  const invoke = {
    src: untyped.fromPromise(async () => 7),
    onDone: {
      actions: assign(({ event }: Untyped) => (isBroken ? fail() : { sum: event.output })),
    },
  };
  const old = await deploy(cluster, createMachine({ invoke }));
  (await deploy(cluster, createMachine({ invoke, on: { ['e'.repeat(300_000)]: {} } }))).kill();
  await cluster.advance(ROLLBACK_MS);
  const ref = await old.create('1');
  await cluster.advance();
  isBroken = false;
  t.equal((await ref.getSnapshot()).context.sum, 7);
});

/** A deploy that ran from the time 10 to the time 20. Without a machine, its shape is unknown. */
function laterDeploy(config?: object, hasMigrate = false) {
  const shape = config ? shapeOf(definitionOf(config)) : decodeShape('');
  return { ...shape, id: 'later', hasMigrate, addedMicros: 10, rolledBackMicros: 20 };
}

test('an event without handlers is kept if it is new, or if its deploy ran then', async (t) => {
  const own = definitionOf(nested({}, { on: { x: {} } }));
  const target = started(own).root;
  const times = [undefined, 9, 10, 19, 20];
  const keptOf = (later?: object, event: Untyped = X) =>
    times.filter((storedMicros) => {
      return reasonToKeep(own, [laterDeploy(later)], { target, event, storedMicros });
    });
  t.strictSame(keptOf(nested({ on: { x: {} } })), [undefined, 10, 19]);
  t.strictSame(keptOf(nested({}, { on: { x: {}, y: {} } })), []);
  t.strictSame(keptOf(nested({ on: { y: {} } }), { type: 'y' }), times);
  t.strictSame(keptOf(nested({}, { on: { y: {} } }), { type: 'y' }), []);
  t.strictSame(keptOf(), [undefined, 10, 19]);
  t.strictSame(keptOf(undefined, { type: 'xstate.done.actor.x' }), []);
});

test('a version counts as migrated only from the first migration to another version', async (t) => {
  const migratedOf = (version: string | undefined, ...later: Untyped[]) => {
    const own = definitionOf({ version });
    const deploys = new RolledBackDeploys(shapeOf(own), later);
    t.notOk(deploys.hasMigratedTo(createMachine({}), '2'), 'a machine without a name');
    return [undefined, '1', '2'].filter((it) => deploys.hasMigratedTo(own.machine, it));
  };
  t.strictSame(
    migratedOf('1', laterDeploy({ version: '1' }, true), laterDeploy({ version: '2' })),
    [],
  );
  t.strictSame(migratedOf('1', laterDeploy(undefined, true)), ['2']);
  t.strictSame(migratedOf(undefined, laterDeploy(undefined, true)), ['1', '2']);
});

test('a load compares only the running actors and the version of the instance', async (t) => {
  const done = nested({ type: 'final' });
  const v2 = { version: '2' };
  const changeOf = (stored: object, own: object, later: object, hasMigrate = false) => {
    const definition = definitionOf(own);
    const comparison = new StepComparison(shapeOf(definition), [laterDeploy(later, hasMigrate)]);
    restored(started(definitionOf(stored)), { definition, comparison });
    return comparison.change;
  };
  t.equal(changeOf(done, done, { ...done, ...v2 }), "its 'version'");
  t.equal(changeOf(done, done, XY), undefined);
  t.equal(changeOf(child(done), child(done), child(v2)), undefined);
  t.equal(changeOf({}, v2, v2, true), "'migrate'");
  t.equal(changeOf({}, v2, v2), undefined);
});

test('other machines and other minified builds do not make a new deploy', async (t) => {
  const shape = (source: string, machines = {}) =>
    shapeOf(
      definitionOf({ entry: assign({ a: compiled('()=>1'), b: compiled(source) }) }, { machines }),
    );
  t.equal(shape('() => true').id, shape('() => !0').id);
  t.notOk(differsFrom(shape('1'), shape('1', { other: createMachine({}) })));
});
