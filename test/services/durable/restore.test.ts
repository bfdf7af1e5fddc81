/** The cases in which XState's own persisted snapshots lose state, and changes to machines. */
import { test } from 'tap';
import {
  type AnyActorRef,
  type AnyStateMachine,
  assign,
  createMachine,
  fromPromise,
  sendParent,
  sendTo,
  setup,
  spawnChild,
} from 'xstate';
import { idempotencyKeyOf, type MachineOptions, type Migrate } from '../../../src/entry/durable.js';
import type { Definition } from '../../../src/services/durable/definition.js';
import { settingsOf } from '../../../src/services/durable/options.js';
import { loadTree } from '../../../src/services/durable/xstate/record.js';
import { deadlineOf } from '../../../src/services/durable/xstate/timers.js';
import { TestCluster } from './test-cluster.js';

/** Without a cache, each call restores the instance from its bytes. */
const UNCACHED = { cacheSize: 0 };
const unchanged: Migrate = (stored) => stored;
const counting = { actions: assign({ n: ({ context }) => context['n'] + 1 }) };

/** Creates an instance of `before`, lets 50 ms pass, and deploys `after`. */
async function deploy(
  before: AnyStateMachine,
  after: AnyStateMachine,
  options: Partial<MachineOptions> = {},
) {
  const cluster = new TestCluster();
  const old = cluster.start(before);
  await old.create('1');
  await cluster.advance(50);
  await old.close();
  return { cluster, ref: cluster.start(after, options).get('1') };
}

test('restore: a child keeps the reference to its parent in its context', async (t) => {
  const child = createMachine({
    context: ({ input }) => ({ parent: input as AnyActorRef }),
    on: { ping: { actions: sendTo(({ context }) => context['parent'], { type: 'pong' }) } },
  });
  const machine = createMachine({
    context: { n: 0 },
    invoke: { id: 'child', src: child, input: ({ self }) => self },
    on: { ping: { actions: sendTo('child', { type: 'ping' }) }, pong: counting },
  });
  const ref = await new TestCluster().start(machine, UNCACHED).create('1');
  t.equal((await ref.send({ type: 'ping' })).context.n, 1);
});

test('restore: children without ids, and children spawned from an object, continue', async (t) => {
  const child = createMachine({ after: { 10: { actions: sendParent({ type: 'tick' }) } } });
  const inline = child.provide({});
  const machine = createMachine({
    context: { n: 0, ref: undefined as unknown },
    entry: [spawnChild(child), spawnChild(child)],
    on: { more: { actions: assign(({ spawn }) => ({ ref: spawn(inline) })) }, tick: counting },
  });
  for (const actors of [{}, { inline }]) {
    const cluster = new TestCluster();
    const ref = await cluster.start(machine, { ...UNCACHED, actors }).create('1');
    for (const type of ['more', 'more']) await ref.send({ type });
    await cluster.advance(10);
    t.equal((await ref.getSnapshot()).context.n, 4);
  }
});

/** A record from before 0.2.0, which stores errors without a mark. Never regenerate it. */
const OLD_RECORD = `
  wQoFAAAABAEAAAAHAQAAAGkEBAAAAAoDAAAACgQAAAAEAAAAAAQAAAAAAwoKAAAABwQAAABidXN5DAMAAAAHAwAAAHJlZgwB
  AAAABwwAAABjb25jbGF2ZSRyZWYMAQAAAAcFAAAAYWN0b3IEAQAAAAcFAAAAZXJyb3IRCgAAAFJhbmdlRXJyb3IHCgAAAFJh
  bmdlRXJyb3ICAAAABwAAAG1lc3NhZ2UHBAAAAGxhdGUFAAAAc3RhY2sHAAAAAAcEAAAAc2Vlbg0BAAAABgEAAAAxDwAAAAAA
  ABRAAQEKAgAAAAoCAAAABwMAAAB4OjEEAQAAAAoCAAAABwMAAABqb2IEAgAAAAoAAAAACgAAAAAKAQAAAAcfAAAAeHN0YXRl
  LmFmdGVyLjEwMC4obWFjaGluZSkuYnVzeQoBAAAACgIAAAAHAwAAAGpvYgcDAAAAam9iCgAAAAAKCQAAAAQBAAAABAAAAAAD
  CgoAAAAHAQAAAGEMAAAAAAEBCgAAAAAKAAAAAAoAAAAACgAAAAAKAAAAAAoAAAAABAAAAAAHAwAAAHg6MQcFAAAAY2hpbGQB
  AgoJAAAABAIAAAAEAQAAAAMMBAAAAAcGAAAAc3RhdHVzBwYAAABhY3RpdmUHBgAAAG91dHB1dAEHBQAAAGVycm9yAQcFAAAA
  aW5wdXQEBwAAAAQAAAAABwMAAABqb2IHAwAAAGpvYgECCgEAAAAKCAAAAAQDAAAABAAAAAAEoIYBAAToAwAABx8AAAB4c3Rh
  dGUuYWZ0ZXIuMTAwLihtYWNoaW5lKS5idXN5AQEC`;

test('restore: an old record keeps its values, its child, its promise and its timer', async (t) => {
  const child = createMachine({ initial: 'a', states: { a: { on: { go: 'b' } }, b: {} } });
  const m = setup({ actors: { child, job: fromPromise(async () => 1) } }).createMachine({
    initial: 'busy',
    states: { busy: { invoke: { id: 'job', src: 'job' }, after: { 100: 'late' } }, late: {} },
    on: { go: { actions: sendTo('x:1', { type: 'go' }) } },
  });
  const definition = settingsOf({ machines: { m } }).definitions.get('m') as Definition;
  const record = Buffer.from(OLD_RECORD, 'base64').toString('latin1');
  const tree = loadTree({ key: 'm/1', definition, post: () => {} }, record, undefined);
  tree.send({ type: 'go' });
  const { ref, error, seen } = tree.snapshot.context;
  t.strictSame([ref.getSnapshot().value, String(error)], ['b', 'RangeError: late']);
  t.strictSame(seen, new Map([[1n, new Date(5)]]));
  t.match(tree.jobs, [{ idempotencyKey: 'm/1/i/2', input: 7 }]);
  t.strictSame(tree.timers.map(deadlineOf), [101_000]);
});

test('restore: history states survive', async (t) => {
  const machine = createMachine({
    initial: 'on',
    states: {
      on: {
        initial: 'a',
        states: { a: { on: { next: 'b' } }, b: {}, last: { type: 'history' } },
        on: { off: 'off' },
      },
      off: { on: { on: 'on.last' } },
    },
  });
  const ref = await new TestCluster().start(machine, UNCACHED).create('1');
  for (const type of ['next', 'off']) await ref.send({ type });
  t.same((await ref.send({ type: 'on' })).value, { on: 'b' });
});

test('restore: rich values survive, and two loads share nothing', async (t) => {
  const shared = { date: new Date(5), big: 1n, none: undefined, bytes: Uint8Array.of(1) };
  const data = {
    map: new Map([[1, shared]]),
    set: new Set([shared]),
    ...JSON.parse('{"__proto__":1}'),
  };
  const machine = createMachine({ context: data });
  const ref = await new TestCluster().start(machine, UNCACHED).create('1');
  const { context } = await ref.getSnapshot();
  t.strictSame(context.map.get(1), shared);
  t.ok(context.set.has(context.map.get(1)));
  t.ok(Object.hasOwn(context, '__proto__'));
  context.map.clear();
  t.equal((await ref.getSnapshot()).context.map.size, 1);
});

const waiting = (state: string, after: Record<number, string>) =>
  createMachine({ initial: state, states: { [state]: { after }, late: {} } });

test('deploy: a replaced delay counts from the start of the pending timer', async (t) => {
  const { cluster, ref } = await deploy(
    waiting('a', { 100: 'late' }),
    waiting('a', { 200: 'late', 900: 'late' }),
  );
  await cluster.advance(149);
  t.match((await ref.timers())[0], { delayMs: 200, remainingMs: 1 });
  await cluster.advance(1);
  t.equal((await ref.getSnapshot()).value, 'late');
});

test('deploy: a new delay starts, and a delay that has fired does not start again', async (t) => {
  const machine = (after: object) =>
    createMachine({ context: { n: 0 }, after: { 10: counting, ...after } } as never);
  const { cluster, ref } = await deploy(machine({}), machine({ 500: counting }));
  await ref.getSnapshot();
  await cluster.advance(1_000);
  t.equal((await ref.getSnapshot()).context.n, 2);
});

test('deploy: a renamed state is refused and kept, until migrate converts it', async (t) => {
  const after = waiting('b', { 100: 'late' });
  const { cluster, ref } = await deploy(waiting('a', { 100: 'late' }), after);
  const refusal = { code: 'INCOMPATIBLE', message: /m\/1 in state 'a'/ };
  await t.rejects(ref.send({ type: 'any' }), refusal);
  await t.rejects(
    ref.waitFor(() => true),
    refusal,
  );
  const failing: Migrate[] = [() => undefined, unchanged, () => JSON.parse('')];
  for (const m of failing) {
    await t.rejects(cluster.start(after, { migrate: { m } }).get('1').getSnapshot(), refusal);
  }
  const migrate = { m: () => ({ value: 'b', context: { n: 1 } }) };
  await cluster.start(after, { migrate }).get('1').getSnapshot();
  t.match(await ref.getSnapshot(), { value: 'b', context: { n: 1 } });
  t.match(await ref.timers(), [{ remainingMs: 50 }]);
});

test('deploy: a renamed actor is refused, and runs with its old key after migrate', async (t) => {
  const keys: string[] = [];
  const machine = (src: string, result: Promise<void>) => {
    const logic = fromPromise(({ self }) => {
      keys.push(idempotencyKeyOf(self));
      return result;
    });
    return setup({ actors: { [src]: logic } }).createMachine({
      initial: 'a',
      states: { a: { invoke: { src, onDone: 'b' } }, b: {} },
    });
  };
  const [before, after] = [
    machine('old', new Promise(() => {})),
    machine('new', Promise.resolve()),
  ];
  const refused = await deploy(before, after);
  await t.rejects(refused.ref.getSnapshot(), {
    code: 'INCOMPATIBLE',
    message: /'old' was removed/,
  });
  await refused.cluster.advance();
  t.match(refused.cluster.errors[0], { code: 'INCOMPATIBLE' });
  keys.length = 0;
  const { ref } = await deploy(before, after, { migrate: { m: unchanged } });
  await ref.waitFor((it) => it.matches('b'));
  t.same(keys, [keys[0], keys[0]]);
});

test('deploy: a new version migrates once, and starts the actors of the new state', async (t) => {
  const before = createMachine({ context: { n: 1 }, initial: 'a', states: { a: {} } });
  const after = createMachine({
    version: '2',
    initial: 'a',
    states: { a: { invoke: { src: fromPromise(async () => {}), onDone: 'b' } }, b: {} },
  });
  const m: Migrate = ({ value, context }) => ({ value, context: { n: 100 * context.n } });
  const { ref } = await deploy(before, after, { ...UNCACHED, migrate: { m } });
  await ref.waitFor((it) => it.matches('b'));
  t.same((await ref.getSnapshot()).context, { n: 100 });
});

test('deploy: a child machine is checked too, and an unloadable instance can be deleted', async (t) => {
  const parent = (state: string) =>
    createMachine({ invoke: { id: 'kid', src: waiting(state, {}) } });
  const { cluster, ref } = await deploy(parent('a'), parent('b'));
  await t.rejects(ref.getSnapshot(), { message: /child 'kid'\) in state 'a'/ });
  const m: Migrate = ({ path, context }) =>
    path[0] === 'kid' ? { value: 'b', context } : undefined;
  const migrated = await cluster.start(parent('b'), { migrate: { m } }).get('1').getSnapshot();
  t.equal(migrated.children['kid'].getSnapshot().value, 'b');
  await cluster.start(parent('c')).get('1').delete();
  await t.rejects(ref.getSnapshot(), { code: 'NOT_FOUND' });
});
