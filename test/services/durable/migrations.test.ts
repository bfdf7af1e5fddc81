/** A migration skips no validation, overtakes no failed step, and cannot stop every process. */
import { test } from 'tap';
import { type AnyStateMachine, assign, createMachine, fromCallback, sendTo } from 'xstate';
import type { Migrate } from '../../../src/entry/durable.js';
import { TestCluster, type TestProcess } from './test-cluster.js';

const LEASE_MS = 5_000;
const KEEP = { migrate: { m: ((it) => it) as Migrate } };

function fail(): never {
  throw new Error('declined');
}

function claim(open: object, rest = {}): AnyStateMachine {
  return createMachine({ initial: 'open', states: { open, paid: {}, closed: {} }, ...rest });
}

/** A store with instances of a machine, and no running process. */
async function stored(machine: AnyStateMachine, ids = ['1'], options = {}): Promise<TestCluster> {
  const cluster = new TestCluster();
  cluster.sweeps = true;
  const old = cluster.start(machine, { maxAttempts: 1, ...options });
  for (const id of ids) await old.create(id);
  await cluster.advance(100);
  await old.close();
  old.kill();
  return cluster;
}

test('the entry action of a child that a migration starts can fail that child', async (t) => {
  const cluster = await stored(claim({}));
  const entry = t.captureFn(fail);
  const src = createMachine({ entry, initial: 'a', states: { a: { type: 'final' } } });
  const process = cluster.start(
    claim({ invoke: { src, onDone: 'paid', onError: 'closed' } }),
    KEEP,
  );
  await cluster.advance(2 * LEASE_MS);
  t.same([(await process.count()).states, entry.calls.length], [{ closed: 1 }, 1]);
});

test('a failed timer precedes a new always, and finds the new children', async (t) => {
  const cluster = await stored(claim({ after: { 10: { actions: assign(fail) } } }));
  const after = { 10: { target: 'closed', actions: sendTo('child', { type: 'closing' }) } };
  const invoke = { id: 'child', src: createMachine({}) };
  const ref = cluster.start(claim({ after, always: 'paid' }, { invoke }), KEEP).get('1');
  await cluster.advance(2 * LEASE_MS);
  t.equal((await ref.getSnapshot()).value, 'open');
  t.equal((await ref.retry()).value, 'closed');
});

test('a query migrates once, and takes only the transitions without plain actions', async (t) => {
  for (const [state, actions] of Object.entries({ paid: [], open: [fail] })) {
    const [cluster, m] = [await stored(claim({})), t.captureFn(KEEP.migrate.m)];
    const next = claim({ always: { target: 'paid', actions } }, { version: '2' });
    const { states } = await cluster.start(next, { migrate: { m } }).count(true);
    t.same([states, m.calls.length], [{ [state]: 1 }, 1]);
  }
});

const LOADS = {
  sweep: {},
  timer: { after: { 200: {} } },
  takeover: { invoke: { src: fromCallback(() => {}) } },
};

for (const [cause, open] of Object.entries(LOADS)) {
  test(`a migrate that stops the process in a ${cause} suspends only its instance`, async (t) => {
    const cluster = await stored(claim(open), ['a', 'bad', 'c']);
    cluster.sweeps = cause === 'sweep';
    const next = claim(open, { version: '2' });
    let [process, crashes] = [undefined as TestProcess | undefined, 0];
    const m: Migrate = (it) => {
      if (it.id !== 'bad' || process === undefined) return it;
      process.kill();
      process = undefined;
      crashes++;
      return it;
    };
    for (let left = 10; left > 0; left--) {
      process ??= cluster.start(next, { migrate: { m } });
      await cluster.advance(3 * LEASE_MS);
    }
    t.match(await process?.count(true), { suspended: 1, states: { open: 2 } });
    await t.rejects(async () => process?.get('bad').getSnapshot(), /suspended.*fix 'migrate'/);
    t.equal(crashes, cause === 'timer' ? 6 : 5);
    process?.kill();
    cluster.sweeps = true;
    const fixed = cluster.start(next, KEEP);
    await cluster.advance(LEASE_MS);
    t.same((await fixed.count()).states, { open: 3 });
  });
}

test('an instance that cannot be loaded is suspended until a process can load it', async (t) => {
  let starts = 0;
  const invoke = { src: fromCallback(() => void starts++) };
  const machine = claim({ invoke, after: { 100000: 'closed' } }, { context: () => ({ fail }) });
  const options = { constants: { fail } };
  const cluster = await stored(machine, ['1'], options);
  const broken = cluster.start(machine);
  await cluster.advance(50_000);
  t.match(await broken.get('1').suspension(), /constant 'fail'/);
  t.match(await broken.count(), { suspended: 1 });
  t.same(await broken.count(), await broken.count(true), 'the metrics agree with a full count');
  broken.kill();
  const fixed = cluster.start(machine, options);
  await cluster.advance(900);
  t.same([(await fixed.count()).suspended, starts], [0, 2]);
  t.match(await fixed.get('1').timers(), [{ remainingMs: 49_000 }]);
});

test('processes that keep disagreeing about a machine warn once each', async (t) => {
  const cluster = await stored(claim({}));
  cluster.start(claim({}));
  cluster.start(claim({}), { actors: { extra: createMachine({}) } });
  await cluster.advance(125 * LEASE_MS);
  t.same(
    cluster.errors.map(({ message }) => /not upgraded/.test(message)),
    [true, true],
  );
});

test('a process that cannot load an instance leaves its jobs to one that can', async (t) => {
  let starts = 0;
  const invoke = { src: fromCallback(() => void starts++) };
  const machine = claim({ invoke }, { context: () => ({ fail }) });
  const options = { constants: { fail } };
  const cluster = await stored(machine, ['1'], options);
  cluster.start(machine);
  await cluster.advance(100);
  await cluster.start(machine, options).get('1').getSnapshot();
  await cluster.advance(100);
  t.equal(starts, 2);
});

test('a process stops its callback when it gives up an instance that it cannot load', async (t) => {
  let running = 0;
  const src = fromCallback(() => {
    running++;
    return () => running--;
  });
  const on = { keep: { actions: assign(() => ({ fail })) } };
  const machine = claim({ invoke: { src }, after: { 1000: {} }, on });
  const [cluster, options] = [new TestCluster(), { constants: { fail } }];
  await cluster.start(machine).create('1');
  const newer = cluster.start(machine, options);
  await newer.get('1').send({ type: 'keep' });
  newer.kill();
  await cluster.advance(10 * LEASE_MS);
  await cluster.start(machine, options).get('1').getSnapshot();
  await cluster.advance(2 * LEASE_MS);
  t.equal(running, 1);
});
