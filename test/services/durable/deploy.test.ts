/** A deploy reaches the instances that receive no calls. */
import { test } from 'tap';
import { type AnyStateMachine, createMachine, fromPromise } from 'xstate';
import { COUNT } from '../../../actors/durable/protocol.js';
import { type Migrate, startDurable } from '../../../src/entry/durable.js';
import { type Untyped, untyped } from './fixtures.js';
import { TestCluster } from './test-cluster.js';

const LEASE_MS = 5_000;
const KEEP = { migrate: { m: ((it) => it) as Migrate } };
/** Only then does a read commit an upgrade at once. */
const ALONE = { isOnlyProcess: () => true };

function cart(open: object, actors = {}): AnyStateMachine {
  return createMachine({ initial: 'open', states: { open, expired: {} } }, { actors });
}

async function deployed(machine: AnyStateMachine, instances = 1) {
  const cluster = new TestCluster();
  cluster.sweeps = true;
  const old = cluster.start(machine);
  for (let id = 1; id <= instances; id++) await old.create(`${id}`);
  await cluster.advance(100);
  const count = (state: string): number => {
    const counts = cluster.store.ask(0, COUNT, { machine: 'm' });
    return counts.find((it) => it.state === state)?.count ?? 0;
  };
  return { cluster, old, count };
}

test('the sweep waits for the last old process, keeps its rate, and survives a crash', async (t) => {
  const { cluster, old, count } = await deployed(cart({}), 10);
  const start = () => cluster.start(cart({ after: { 1: 'expired' } }), { upgradesPerSecond: 1 });
  const first = start();
  await cluster.advance(4 * LEASE_MS);
  t.equal(count('expired'), 0);
  old.kill();
  await cluster.advance(LEASE_MS + 3_500);
  t.equal(count('expired'), 4);
  first.kill();
  start();
  await cluster.advance(3 * LEASE_MS);
  t.equal(count('expired'), 10);
  const { once } = cluster.requests;
  start();
  await cluster.advance(3 * LEASE_MS);
  t.equal(cluster.requests.once, once, 'a restart without a change sweeps nothing');
});

test('the sweep shortens timers, indexes new child states, and reports refusals', async (t) => {
  const changes = {
    expired: { after: { 500: 'expired' } },
    'open.empty': { after: { 900000: 'expired' }, initial: 'empty', states: { empty: {} } },
    '#suspended.open': { type: 'final' },
  };
  for (const [state, open] of Object.entries(changes)) {
    const { cluster, old, count } = await deployed(cart({ after: { 900000: 'expired' } }));
    old.kill();
    cluster.start(cart(open));
    await cluster.advance(3 * LEASE_MS);
    t.equal(count(state), 1);
    t.same(
      cluster.errors.map(({ code }) => code),
      state === '#suspended.open' ? ['INCOMPATIBLE'] : [],
    );
  }
});

test('timers() reports a new timer that is really running', async (t) => {
  const { cluster, old } = await deployed(cart({}));
  old.kill();
  const ref = cluster.start(cart({ after: { 500: 'expired' } }), {}, 'test', ALONE).get('1');
  await ref.timers();
  await cluster.advance(100);
  t.match(await ref.timers(), [{ remainingMs: 400 }]);
});

test('an ambiguous change is refused', async (t) => {
  const a = fromPromise(() => new Promise(() => 'a'));
  const b = fromPromise(() => new Promise(() => 'b'));
  const twice = (ids: string) => ({ invoke: [...ids].map((id) => ({ id, src: 'a' })) });
  const changes: [before: object, after: object, options: object][] = [
    [{ after: { 10: {} } }, { after: { 20: {}, 30: {} } }, KEEP],
    [{ invoke: [{ src: a }, { src: b }] }, { invoke: [{ src: b }, { src: a }] }, {}],
    [twice('pq'), twice('xy'), KEEP],
  ];
  for (const [before, after, options] of changes) {
    const { cluster } = await deployed(cart(before, { a }));
    const ref = cluster.start(cart(after, { a }), options).get('1');
    await t.rejects(ref.getSnapshot(), { code: 'INCOMPATIBLE', message: /ambiguous/ });
  }
});

test('unnamed invokes that one function has made cannot be swapped unnoticed', async (t) => {
  const runs: string[] = [];
  const step = (name: string, input?: unknown) => ({
    src: fromPromise(({ input }) => new Promise(() => runs.push(name + input))),
    input,
  });
  const invoke = () => [step('a', 1), step('b', 2)];
  const { cluster, old } = await deployed(cart({ invoke: invoke() }));
  await old.close();
  const same = cluster.start(cart({ invoke: invoke() }));
  await cluster.advance(1_000);
  await same.close();
  for (const changed of [invoke().reverse(), [step('c', 3), ...invoke()]]) {
    const process = cluster.start(cart({ invoke: changed }));
    await t.rejects(process.get('1').getSnapshot(), { code: 'INCOMPATIBLE', message: /ambiguous/ });
  }
  t.same(runs, ['a1', 'b2', 'a1', 'b2']);
});

test('migrate overrides a doubtful order, and each job continues at its position', async (t) => {
  const runs: string[] = [];
  // A minifier has given the first function the name that the second one had.
  const build = (...names: string[]) => {
    const invoke = names.map((name, at) => {
      const run = (input: string) => new Promise(() => runs.push(`${at} ${input}`));
      const src = fromPromise(new Function(name, `return ({ input }) => ${name}(input)`)(run));
      return { src, input: `input ${at}` };
    });
    return cart({ invoke });
  };
  const { cluster, old } = await deployed(build('e', 't'));
  await old.close();
  const m = t.captureFn(KEEP.migrate.m);
  cluster.start(build('t', 'e'), { migrate: { m } });
  await cluster.advance(1_000);
  t.match(m.args(), [[{ problem: /may have moved/ }]]);
  t.same(runs.slice(2), ['0 input 0', '1 input 1']);
});

test('migrate overrides a doubtful order of unnamed spawns, once', async (t) => {
  const build = (...names: string[]) => {
    const logics = names.map((name, at) => {
      return untyped.fromTransition(new Function(name, `return () => ${name}`)(at), -1);
    });
    const ask = untyped.sendTo(({ context }: Untyped) => context.refs[0], { type: 'ask' });
    const context = ({ spawn }: Untyped) => ({ refs: logics.map((it) => spawn(it)) });
    return createMachine({ context, on: { ask: { actions: ask } } });
  };
  const { cluster } = await deployed(build('e', 't'));
  const next = build('t', 'n');
  await t.rejects(cluster.start(next).get('1').getSnapshot(), { message: /may have moved/ });
  await cluster.start(next, KEEP).get('1').send({ type: 'touch' });
  const { context } = await cluster.start(next).get('1').send({ type: 'ask' });
  t.equal(context.refs[0].getSnapshot().context, 0);
});

test('an invoke with an id keeps its input, wherever its logic moves', async (t) => {
  const runs: string[] = [];
  const logic = (id: string) => fromPromise((it) => new Promise(() => runs.push(id + it.input)));
  const inline = () => ['a', 'b'].map((id, input) => ({ id, src: logic(id), input }));
  const named = ['a', 'b'].map((id) => ({ id, src: id }));
  const { cluster, old } = await deployed(cart({ invoke: inline() }));
  await old.close();
  for (const invoke of [inline().reverse(), named, inline()]) {
    const process = cluster.start(cart({ invoke }, { a: logic('a'), b: logic('b') }));
    await cluster.advance(1_000);
    await process.close();
    t.same(runs.splice(0).slice(-2), ['a0', 'b1']);
  }
  t.same(cluster.errors, []);
});

test('an unnamed invoke keeps its instances when it gets its default id', async (t) => {
  const runs: string[] = [];
  const invoke = [1, 2].map((input) => ({
    src: fromPromise(({ input: given }) => new Promise(() => runs.push(`${input}:${given}`))),
    input,
  }));
  const { cluster, old } = await deployed(cart({ invoke }));
  const ids = Object.keys((await old.get('1').getSnapshot()).children);
  await old.close();
  t.match(ids, [/^0\./, /^1\./]);
  const process = cluster.start(cart({ invoke: invoke.map((it, at) => ({ ...it, id: ids[at] })) }));
  await cluster.advance(1_000);
  t.same(Object.keys((await process.get('1').getSnapshot()).children), ids);
  t.same(runs, ['1:1', '2:2', '1:1', '2:2']);
});

test('named invokes keep their inputs when their order changes', async (t) => {
  const runs: string[] = [];
  const logic = (name: string) =>
    fromPromise(({ input }) => new Promise(() => runs.push(name + input)));
  const actors = { a: logic('a'), b: logic('b') };
  const invoke = ['a', 'b'].map((src, input) => ({ src, input }));
  const { cluster, old } = await deployed(cart({ invoke }, actors));
  await old.close();
  cluster.start(cart({ invoke: invoke.toReversed() }, actors), KEEP);
  await cluster.advance(1_000);
  t.same(runs, ['a0', 'b1', 'a0', 'b1']);
});

test('a dry run changes nothing, and queries are right before the sweep', async (t) => {
  const store = { dataDir: t.testdir(), replicas: 1, leaseMs: 3_600_000 };
  const m: Migrate = ({ id, context }) => (id === 'bad' ? undefined : { value: 'new', context });
  const next = {
    machines: { m: createMachine({ initial: 'new', states: { new: {} } }) },
    migrate: { m },
  };
  const old = await startDurable({ ...store, machines: { m: cart({}) } });
  t.teardown(() => old.close());
  for (const id of ['good', 'bad']) await old.create('m', id);
  t.match(await old.checkDeploy(next), {
    total: 2,
    upgraded: 1,
    broken: 1,
    examples: [{ code: 'INCOMPATIBLE', id: 'bad' }],
  });
  const renamed = await old.checkDeploy({ machines: { cart: cart({}) } });
  const missing = { message: /no machine 'm'/ };
  t.match(renamed, { total: 2, broken: 2, examples: [missing, missing] });
  t.match(JSON.parse(JSON.stringify(renamed)).examples, [missing, missing]);
  t.same((await old.count('m')).states, { open: 2, expired: 0 });
  await old.close();
  const durable = await startDurable({ ...store, ...next });
  t.teardown(() => durable.close());
  t.same((await durable.count('m')).states, { new: 1, open: 1 });
  const ids: string[] = [];
  for await (const { id } of durable.list('m', { state: 'new' })) ids.push(id);
  t.same(ids, ['good']);
});
