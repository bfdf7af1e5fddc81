/** Logs and records of the cluster versions 2 to 5 keep their meaning, and their work continues. */
import { test } from 'tap';
import { concatenate } from '../../../actors/codec/bytes.js';
import { DurableMachine } from '../../../actors/durable/durable-machine.js';
import { instanceRef } from '../../../src/entry/durable.js';
import { viewsOf } from '../../../src/services/durable/api/queries.js';
import type { ListRangeOptions } from '../../../src/services/durable/api/stored-instances.js';
import type { Definition } from '../../../src/services/durable/definition.js';
import { settingsOf } from '../../../src/services/durable/options.js';
import { shapeOf } from '../../../src/services/durable/xstate/shape.js';
import {
  deploy,
  GO,
  LEASE_MS,
  note,
  notesOf,
  storedView,
  type Untyped,
  untyped,
} from './fixtures.js';
import { Operator } from './histories/operator.js';
import { OLD_LOGS, replay } from './old-logs.js';

const { and, assign, createMachine, fromPromise, raise, sendTo, setup } = untyped;
const ADD = { type: 'add' };
const KEY = { idempotencyKey: 'k' };
const recipient = ({ event }: Untyped) => instanceRef('m', event.to);

/** The store of an old log, after its leaders have upgraded the shards. */
function upgraded(log: string) {
  const { cluster } = replay(log);
  cluster.store.upgrade();
  return cluster;
}

/** The machine of the logs of orders. */
function order(charge: (id: string) => void) {
  const actors = { charge: fromPromise(async ({ input }: Untyped) => charge(input)) };
  return setup({ actors }).createMachine({
    initial: 'paying',
    on: {
      post: { actions: sendTo(recipient, { type: 'mail' }) },
      later: { actions: raise({ type: 'mail' }, { delay: 60_000 }) },
      mail: { actions: note },
      act: { actions: [note, () => {}] },
    },
    states: {
      paying: { invoke: { src: 'charge', input: ({ self }: Untyped) => self.id, onDone: 'paid' } },
      paid: {},
    },
    after: { 30000: { actions: assign({ isLate: true }) } },
  });
}

/**
 * Continues a log of cluster version 3, whose host has crashed in a plain action. That version
 * suspends the instance instead of undoing the call. `action.next` runs in the next plain action.
 */
function afterCrash(log: string) {
  const action = { runs: 0, next: (): void => {} };
  const act = (): void => {
    const { next } = action;
    Object.assign(action, { runs: action.runs + 1, next: () => {} });
    next();
  };
  const machine = createMachine({
    context: ({ input }: Untyped) => ({ n: input ?? 0 }),
    entry: ({ self }: Untyped) => self.id === 'new' && act(),
    on: {
      crash: { actions: act },
      add: { actions: assign({ n: ({ context }: Untyped) => context.n + 1 }) },
      post: { actions: sendTo(recipient, ADD) },
    },
  });
  const cluster = upgraded(log);
  return { cluster, action, start: (options = {}) => cluster.start(machine, options) };
}

test('each log replays with its recorded replies, to the state of its snapshots', async (t) => {
  for (const [name, { entries, snapshots }] of Object.entries(OLD_LOGS)) {
    const { cluster, replies } = replay(name);
    const recorded = entries.map(({ reply }) => reply);
    t.same(replies, recorded, name);
    for (const [shard, snapshot] of snapshots.entries()) {
      const restored = new DurableMachine(shard, () => {});
      restored.restore(Uint8Array.from(Buffer.from(snapshot, 'base64')));
      t.same(concatenate([...restored.snapshot()]), cluster.store.snapshotOf(shard), name);
    }
  }
});

// The order `failed` has failed. The others have a timer, and a promise that runs or waits for
// `concurrency`. `a` has a key, `b` has received a message, `c` has one in an outbox, and `d` has a
// delayed event.
for (const version of [2, 3, 4, 5]) {
  test(`workers finish the jobs, timers and messages of cluster version ${version}`, async (t) => {
    const cluster = upgraded(`orders at version ${version}`);
    cluster.sweeps = true;
    const charged: string[] = [];
    const machine = order((id) => charged.push(id));
    const worker = cluster.start(machine, { concurrency: { charge: 1 } });
    await cluster.advance(70_000);
    t.same([charged.toSorted(), cluster.errors], [[...'abcd'], []]);
    await worker.get('a').send({ type: 'act' }, KEY);
    for (const id of 'abcd') {
      const { value, context } = await worker.get(id).getSnapshot();
      t.same([value, context], ['paid', { isLate: true, notes: [id === 'a' ? 'act' : 'mail'] }]);
    }
    t.match(await worker.count(), { total: 5, failed: 1, states: { paid: 4 } });
    const retried = worker.get('failed').retry();
    if (version === 2) await t.rejects(retried, { code: 'FINISHED', message: /create it again/ });
    else t.equal((await retried).status, 'active');
  });
}

test('an instance continues after the refused commits of a host without a deploy', async (t) => {
  const cluster = upgraded('unnamed deploy');
  const worker = cluster.start(order(() => {}));
  await cluster.advance(2 * LEASE_MS);
  t.same(
    [(await worker.get('a').getSnapshot()).value, await notesOf(worker, 'a')],
    ['paid', ['mail']],
  );
});

test('an instance from cluster version 2 matches only the times that are certain', async (t) => {
  // The instance was created at 1 ms, and updated at 10 ms.
  const cluster = upgraded('times');
  const { backend, get } = cluster.start(createMachine({}), { history: true });
  const isListed = async (range: ListRangeOptions) => {
    return !(await viewsOf({ backend, machine: 'm', options: {} }, [], range).next()).done;
  };
  for (const ms of [10, 20]) {
    t.strictSame(await get('1').times(), { createdAt: undefined, updatedAt: new Date(ms) });
    t.same(
      [await isListed({ createdBefore: 11 }), await isListed({ createdSince: 5 })],
      [true, false],
    );
    await cluster.advance(10);
    await get('1').send({ type: 'note' });
    cluster.store.move(0);
  }
  const numbers = (await get('1').history()).map(({ number }) => number);
  t.same(numbers, [1, 2]);
});

test('the expired lock of a send undoes that send, and rejects its key', async (t) => {
  const { cluster, action, start } = afterCrash('locked send');
  const ref = start().get('1');
  await cluster.advance(2 * LEASE_MS);
  await t.rejects(ref.send({ type: 'crash' }, KEY), { cause: { code: 'INTERRUPTED' } });
  t.same([(await ref.send(ADD)).context.n, action.runs], [1, 0]);
});

// The log `interrupted sends` has the events `crash`, `add` with a key, and `add`. A message with
// another `add` waits in the inbox.
test('retry() takes the interrupted sends with their keys, and then the message', async (t) => {
  const { action, start } = afterCrash('interrupted sends');
  const ref = start().get('1');
  await t.rejects(ref.send(ADD), { code: 'SUSPENDED', message: /may have run/ });
  t.equal((await ref.getSnapshot()).context.n, 0);
  await ref.retry();
  t.same([(await ref.send(ADD, KEY)).context.n, action.runs], [3, 1]);
});

test('each interrupted step needs its own skip(), and later messages wait', async (t) => {
  const ref = afterCrash('interrupted sends').start().get('1');
  for (const type of ['crash', 'add', 'add']) {
    t.match(await ref.suspension(), `the event '${type}'`);
    t.equal((await ref.getSnapshot()).context.n, 0);
    await ref.skip();
  }
  t.same([await ref.suspension(), (await ref.getSnapshot()).context.n], [undefined, 1]);
});

test('two operators who skip the same step drop only that step', async (t) => {
  const { start } = afterCrash('interrupted sends');
  const ref = start().get('1');
  await Promise.all([ref.skip(), start().get('1').skip()]);
  t.match(await ref.suspension(), "the event 'add'");
  t.equal((await ref.retry()).context.n, 3);
});

test('after a retry has crashed, one skip() continues with the remaining steps', async (t) => {
  const { cluster, action, start } = afterCrash('interrupted sends');
  const [first, second] = [start(), start()];
  action.next = first.kill;
  void first.get('1').retry();
  await cluster.advance(2 * LEASE_MS);
  t.same([(await second.get('1').skip())?.context.n, action.runs], [3, 1]);
});

for (const remedy of ['retry', 'delete'] as const) {
  test(`an interrupted creation needs ${remedy}(), and keeps its messages`, async (t) => {
    const { cluster, action, start } = afterCrash('interrupted creation');
    const process = start();
    const ref = process.get('new');
    await t.rejects(process.create('new', 0), { code: 'SUSPENDED', message: /its creation/ });
    await t.rejects(ref.skip(), /retry\(\) or delete\(\)/);
    for (const isStale of [false, true]) t.match(await process.count(isStale), { suspended: 1 });
    t.equal(action.runs, 0);
    await ref[remedy]();
    await cluster.advance();
    if (remedy === 'delete') t.match(await process.count(), { suspended: 0, waiting: 1 });
    else t.equal((await ref.getSnapshot()).context.n, 8);
  });
}

test('retry() does not pass over an interrupted event that could not be stored', async (t) => {
  const ref = afterCrash('interrupted unstorable send').start().get('1');
  await t.rejects(ref.retry(), { code: 'SUSPENDED', message: /again after skip/ });
  await ref.skip();
  t.equal(await ref.suspension(), undefined);
});

test('one sweep stores the details that the timers of cluster version 5 lack', async (t) => {
  const count = (field: string) => ({
    actions: assign({ [field]: ({ context }: Untyped) => context[field] + 1 }),
  });
  const bill = (remindMs: number, feeMs: number) => {
    const after = { [remindMs]: count('reminders'), [feeMs]: count('fees') };
    return createMachine({ context: { reminders: 0, fees: 0 }, after });
  };
  const feeMs = 200_000;
  const cluster = upgraded('timers without details');
  cluster.sweeps = true;
  const before = storedView(cluster).version;
  const unchanged = await deploy(cluster, bill(200, feeMs));
  await cluster.advance(4 * LEASE_MS);
  const swept = storedView(cluster).version;
  t.ok(swept > before);
  await cluster.advance(16 * LEASE_MS);
  t.equal(storedView(cluster).version, swept, 'no host writes the record again');
  unchanged.kill();
  const reordered = await deploy(cluster, bill(feeMs + 500, feeMs + 200));
  await cluster.advance(feeMs);
  t.same((await reordered.get('1').getSnapshot()).context, { reminders: 1, fees: 1 });
});

// Instance 1 has 100 delayed events for itself, and 100 for instance 2. Three guards reject them.
for (const encoding of ['plain', 'structured']) {
  test(`${encoding} events of cluster version 5 are kept only after an edit`, async (t) => {
    const centsOf = () => 100;
    for (const [guards, expected] of [
      [[{ type: 'no', params: centsOf }, and(['no']), () => false], 'active,active'],
      [[], 'retrying,set-aside'],
    ] as const) {
      const cluster = upgraded(`${encoding} delayed events`);
      const remind = guards.map((guard) => ({ guard, actions: note }));
      const machine = createMachine({ on: { later: {}, remind } }, { guards: { no: () => false } });
      await (await deploy(cluster, machine)).get('1').send(GO);
      await cluster.advance(5 * LEASE_MS);
      const listed = await new Operator(cluster).list();
      t.equal(listed.map(({ status }) => status).join(), expected);
    }
  });
}

/** As text, because the ids of cluster version 4 depend on the source of functions. */
const SOURCE = `return setup({
  actors: { pay: fromPromise(async ({ input }) => input * 2) },
  guards: { isLarge: ({ context }) => context.cents > 1_000 },
}).createMachine({
  version: '2',
  initial: 'open',
  states: {
    open: {
      entry: assign({ cents: ({ event }) => event.cents ?? 0 /* none */ }),
      on: { pay: [{ guard: 'isLarge', target: 'paying' }, { actions: raise({ type: 'small' }) }] },
      after: { 500: 'done' },
    },
    paying: { invoke: { src: 'pay', onDone: 'done' }, exit: () => console.log("paid") },
    done: { type: 'final' },
  },
})`;

test('a definition keeps the deploy ids under which shards have stored it', async (t) => {
  const library = { assign, fromPromise, raise, setup };
  const m = new Function(...Object.keys(library), SOURCE)(...Object.values(library));
  const { earlierId, id } = shapeOf(
    settingsOf({ machines: { m } }).definitions.get('m') as Definition,
  );
  t.same(
    { earlierId, id },
    {
      earlierId: 'kW_nwKQy3-ZS1Zmogy7hX5QNV4zGxiJ8CBi_vkqpT1s',
      id: 'IDZnYy3VR1YdcEjpDSVzAcO4DXYHhS7FvmbSsd_xGzc',
    },
  );
});
