/** Plain actions run inside their step, at most once, and only for a committed event. */
import { test } from 'tap';
import {
  type AnyEventObject,
  assign,
  createMachine,
  emit,
  fromCallback,
  fromPromise,
  log,
  sendTo,
} from 'xstate';
import { READ, TRACKED_COMMIT } from '../../../actors/durable/protocol.js';
import { TestCluster } from './test-cluster.js';

const LEASE_MS = 5_000;
const ADD = { type: 'add' };
const fail = (): never => {
  throw new Error('declined');
};

/** Counts `add` events. The plain action first calls `hooks.once`, if that is set. */
function counting() {
  const ran: number[] = [];
  const hooks: { once?: (() => void) | undefined } = {};
  const machine = createMachine({
    context: { n: 0 },
    on: {
      add: {
        actions: [
          ({ context }) => {
            const { once } = hooks;
            hooks.once = undefined;
            ran.push(context.n);
            once?.();
          },
          assign({ n: ({ context }) => context.n + 1 }),
        ],
      },
      log: { actions: log('logged') },
    },
  });
  return { cluster: new TestCluster(), machine, ran, hooks };
}

test('an action that throws rejects its event alone, and the transition stops', async (t) => {
  const { cluster, machine, ran, hooks } = counting();
  const ref = await cluster.start(machine).create('1');
  const { once } = cluster.requests;
  hooks.once = fail;
  t.match(await Promise.allSettled([ref.send(ADD), ref.send({ ...ADD, unstorable: fail })]), [
    { reason: { code: 'STEP_FAILED', machine: 'm', id: '1', cause: { message: 'declined' } } },
    { value: { context: { n: 1 } } },
  ]);
  t.same(ran, [0, 0]);
  t.equal(cluster.requests.once, once + 2, 'the calls share two commits');
  t.capture(console, 'log');
  await ref.send({ type: 'log' });
  t.equal(cluster.requests.once, once + 3, 'log needs no lock');
});

test("an action that throws in a child takes the parent's onError", async (t) => {
  const src = createMachine({
    initial: 'charging',
    states: {
      charging: { invoke: { src: fromPromise(async () => fail()), onError: 'declined' } },
      declined: { type: 'final', entry: fail },
    },
  });
  const paying = { invoke: { src, onDone: 'shipping', onError: 'cancelled' } };
  const order = createMachine({
    initial: 'paying',
    states: { paying, shipping: {}, cancelled: {} },
  });
  const ref = await new TestCluster().start(order).create('1');
  t.equal((await ref.waitFor((it) => !it.matches('paying'))).value, 'cancelled');
});

test("a step with an action gets a promise's result as it was returned", async (t) => {
  const take = assign(({ event }) => ({ first: (event as AnyEventObject)['output'].shift() }));
  const invoke = { src: fromPromise(async () => [1, 2]), onDone: { actions: [take, () => {}] } };
  const ref = await new TestCluster().start(createMachine({ invoke } as never)).create('1');
  t.equal((await ref.waitFor(({ context }) => context.first)).context.first, 1);
});

test('competing processes run each action once, and subscribers see no lock', async (t) => {
  const { cluster, machine, ran } = counting();
  const refs = [await cluster.start(machine).create('1'), cluster.start(machine).get('1')];
  const seen: number[] = [];
  cluster
    .start(machine)
    .get('1')
    .subscribe(({ context }) => seen.push(context.n));
  await cluster.advance();
  cluster.loseReplyOf = TRACKED_COMMIT.code;
  const sent = refs.map(async (ref) => {
    for (let left = 3; left > 0; left--) await ref.send(ADD);
  });
  await cluster.advance(1_000);
  await Promise.all(sent);
  t.same(ran, [0, 1, 2, 3, 4, 5]);
  t.same(seen, [0, 1, 2, 3, 4, 5, 6]);
});

test('with repeatActions, a crash during an action keeps the event and its key', async (t) => {
  const { cluster, machine, ran, hooks } = counting();
  const first = cluster.start(machine);
  hooks.once = first.kill;
  void (await first.create('1')).send(ADD, { idempotencyKey: 'k' });
  const ref = cluster.start(machine, { repeatActions: true }).get('1');
  await cluster.advance(2 * LEASE_MS);
  t.equal((await ref.getSnapshot()).context.n, 1);
  t.same([(await ref.send(ADD, { idempotencyKey: 'k' })).context.n, ran], [1, [0, 0]]);
});

test('close() leaves no lock behind', async (t) => {
  const { cluster, machine, ran } = counting();
  const first = cluster.start(machine);
  const sent = (await first.create('1')).send(ADD);
  await Promise.resolve();
  await first.close();
  first.kill();
  await sent;
  await cluster.start(machine).get('1').send(ADD);
  t.same(ran, [0, 1]);
});

test('a creation whose action throws or is interrupted leaves no instance', async (t) => {
  const cluster = new TestCluster();
  const stored = () => cluster.store.ask(0, READ, { host: '', key: 'm/1' }).record;
  await t.rejects(cluster.start(createMachine({ entry: fail })).create('1'), /was not created/);
  t.equal(stored(), '');
  const dying = cluster.start(createMachine({ entry: (): void => dying.kill() }));
  void dying.create('1');
  await cluster.advance(2 * LEASE_MS);
  t.match(cluster.errors, [{ code: 'STEP_FAILED', message: /its creation was interrupted/ }]);
  t.equal(stored(), '');
});

test("a callback's subscription to a sibling sees exactly the committed steps", async (t) => {
  const seen: unknown[] = [];
  const counter = createMachine({
    context: { n: 0 },
    on: { add: { actions: [assign({ n: ({ context }) => context.n + 1 }), emit(ADD)] } },
  });
  const watcher = fromCallback(({ system }) => {
    system.get('counter').subscribe((it: { context: { n: number } }) => seen.push(it.context.n));
    system.get('counter').on('add', () => seen.push('emitted'));
  });
  const board = createMachine({
    invoke: [{ id: 'counter', systemId: 'counter', src: counter }, { src: watcher }],
    on: {
      add: { actions: sendTo('counter', ADD) },
      bad: { actions: [({ system }) => system.get('counter').send(ADD), fail] },
    },
  });
  const cluster = new TestCluster();
  const ref = await cluster.start(board).create('1');
  await t.rejects(ref.send({ type: 'bad' }));
  await ref.send(ADD);
  for (const type of ['add', 'other']) await cluster.start(board).get('1').send({ type });
  await cluster.advance();
  await ref.send(ADD);
  t.same(seen, ['emitted', 1, 2, 'emitted', 3]);
});

test('an action may throw a value that has no text', async (t) => {
  const { cluster, machine, hooks } = counting();
  const ref = await cluster.start(machine).create('1');
  hooks.once = () => {
    throw Object.create(null);
  };
  await t.rejects(ref.send(ADD), { code: 'STEP_FAILED' });
  t.equal((await ref.send(ADD)).context.n, 1);
});

test('close() finishes if a job calls it on an event from another process', async (t) => {
  const cluster = new TestCluster();
  const closed: string[] = [];
  const close = (): void => void owner.close().then(() => closed.push('owner'));
  const machine = createMachine({
    invoke: { id: 'job', src: fromCallback(({ receive }) => receive(close)) },
    on: { stop: { actions: sendTo('job', ADD) } },
  });
  const owner = cluster.start(machine);
  await owner.create('1');
  await cluster.advance(LEASE_MS);
  await cluster.start(machine).get('1').send({ type: 'stop' });
  await cluster.advance();
  t.same(closed, ['owner']);
});
