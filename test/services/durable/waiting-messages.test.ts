/** A message to a missing instance waits until that instance exists, or an operator drops it. */
import { test } from 'tap';
import {
  DELIVER,
  OVERDUE,
  PLAIN_COMMIT,
  READ,
  TRACKED_COMMIT,
  TRACKED_POLL,
} from '../../../actors/durable/protocol.js';
import { instanceRef } from '../../../src/entry/durable.js';
import { deleteInstance, type ShardWriter } from '../../../src/services/durable/api/delegation.js';
import { instanceMetrics } from '../../../src/services/durable/api/durable-metrics.js';
import { previewOf, viewsOf } from '../../../src/services/durable/api/queries.js';
import { RETRYING } from '../../../src/services/durable/definition.js';
import { readerOf } from '../../../src/services/durable/host/calls.js';
import {
  deploy,
  errorCodes,
  fail,
  GO,
  Jobs,
  LEASE_MS,
  note,
  notesOf,
  storedView,
  type Untyped,
  untyped,
} from './fixtures.js';
import { TestCluster } from './test-cluster.js';

const { assign, createMachine, sendTo } = untyped;
const NOTED = Object.fromEntries(
  [...'abcd', 'ignored', 'poison'].map((type) => [type, { actions: note }]),
);

/** The instance `from` relays events to the instance `1`. The input `bad` fails a creation. */
async function start(options: Untyped = {}, cluster = new TestCluster()) {
  const jobs = new Jobs();
  const hooks = { onEntry: (): void => {} };
  const relay = sendTo(
    ({ event }: Untyped) => instanceRef('m', '1', { create: event.create ?? false }),
    ({ event }: Untyped) => event.message,
  );
  const check = ({ context }: Untyped) => (context.input === 'bad' ? fail() : {});
  const machine = createMachine({
    context: ({ input }: Untyped) => ({ input }),
    entry: options.repeatActions === undefined ? assign(check) : [() => hooks.onEntry(), check],
    initial: 'open',
    on: { relay: { actions: relay }, end: '.done', work: '.working', ...NOTED },
    states: { open: {}, working: { invoke: { src: 'job' } }, done: { type: 'final' } },
  }).provide({ actors: { job: jobs.promise } });
  const process = await deploy(cluster, machine, options);
  const sender = await process.create('from');
  const post = async (type: string, create?: unknown, data?: string): Promise<void> => {
    await sender.send({ type: 'relay', message: { type, data }, create });
    await cluster.advance();
  };
  const waiting = async (): Promise<number> => (await process.count()).waiting;
  return { cluster, process, machine, jobs, hooks, post, waiting, ref: process.get('1') };
}

/** Runs `conclave instances delete m 1`. */
function deleteByCommand(cluster: TestCluster, options?: { force: boolean }): Promise<void> {
  const ask: Untyped = async (shard: number, operation: Untyped, request: Untyped) => {
    return cluster.store.ask(shard, operation, request);
  };
  const store = { host: 'cli', shards: 1, showsPlaceholders: true, ask } as ShardWriter;
  const deadline = { timeoutMs: 0, signal: new AbortController().signal };
  return deleteInstance(store, 'm/1', deadline, options);
}

/** The options that leave a failed creation in each status, without and with a plain action. */
const FAILED_CREATIONS = [
  ['retrying', {}],
  ['retrying', { repeatActions: true }],
  ['suspended', { maxAttempts: 1 }],
  ['suspended', { repeatActions: false }],
] as const;

/** The message `a` waits, and the message `b` has failed to create the instance. */
async function startFailedCreation(options: Untyped) {
  const started = await start(options);
  await started.post('a');
  await started.post('b', { input: 'bad' });
  return started;
}

test('messages wait visibly for their recipient, without any work for a worker', async (t) => {
  const { cluster, process, post, waiting, ref } = await start();
  await post('a');
  await post('b');
  cluster.store.move(0);
  await t.rejects(ref.getSnapshot(), { code: 'NOT_FOUND' });
  await t.rejects(ref.send({ type: 'c' }), { code: 'NOT_FOUND' });
  const before = cluster.requests.once;
  await cluster.advance(20 * LEASE_MS);
  t.equal(cluster.requests.once, before, 'the store stays idle');
  t.equal(cluster.store.ask(0, TRACKED_POLL, { host: '', machines: ['m'] }).dueInMicros, Infinity);
  t.match(cluster.store.ask(0, OVERDUE, {}), [{ overdueMicros: 0 }]);
  t.match(await process.count(), { total: 1, waiting: 1 });
  const { inbox } = cluster.store.ask(0, READ, { host: 'an old host', key: 'm/1' });
  t.same(inbox, [], 'a host of cluster version 6 cannot drop them');
  cluster.dropsHints = true;
  await process.create('1');
  await ref.send({ type: 'c' });
  t.same([await notesOf(process), await waiting(), cluster.errors], [[...'abc'], 0, []]);
});

test('a creating message neither waits for earlier messages nor overtakes them', async (t) => {
  for (const data of ['', 'beyond the view'.repeat(1_000)]) {
    for (const options of [{}, { repeatActions: false }]) {
      const { cluster, process, post, ref } = await start(options);
      for (const type of 'abc') await post(type, false, data);
      await post('d', { input: 7 });
      t.same([await notesOf(process), cluster.errors], [[...'abcd'], []]);
      t.equal((await ref.getSnapshot()).context.input, 7);
    }
  }
});

test('a call that creates the instance does not overtake the messages', async (t) => {
  const event = { type: 'd' };
  const signal = { to: 0, event, incarnation: undefined, create: { input: undefined } };
  const calls: Record<string, (started: Awaited<ReturnType<typeof start>>) => Promise<unknown>> = {
    send: ({ ref }) => ref.send(event, { create: true, idempotencyKey: 'k' }),
    batch: ({ process, ref }) => Promise.all([process.create('1'), ref.send(event)]),
    signal: ({ process, cluster }) => {
      process.backend.host.call('m/1', { type: 'signal', signal }, () => {});
      return cluster.advance();
    },
  };
  for (const [name, call] of Object.entries(calls)) {
    for (const data of ['', 'beyond the view'.repeat(1_000)]) {
      for (const options of [{}, { repeatActions: false }]) {
        const started = await start(options);
        const { cluster, process, post } = started;
        for (const type of 'abc') await post(type, false, data);
        cluster.dropsHints = true;
        await call(started);
        t.same([await notesOf(process), cluster.errors], [[...'abcd'], []], name);
      }
    }
  }
});

test('a creation that is repeated after a crash does not overtake the messages', async (t) => {
  const { cluster, process, machine, hooks, post } = await start({ repeatActions: true });
  await post('a');
  hooks.onEntry = process.kill;
  const create = { input: undefined };
  const request = { type: 'send', event: { type: 'b' }, create, idempotencyKey: 'k' } as const;
  process.backend.host.call('m/1', request, fail);
  await cluster.advance();
  hooks.onEntry = () => {};
  const next = await deploy(cluster, machine, { repeatActions: true });
  await cluster.advance(2 * LEASE_MS);
  await next.get('1').send({ type: 'b' }, { create: true, idempotencyKey: 'k' });
  t.same(await notesOf(next), ['a', 'b']);
});

test('an event that a promise sends through a reference waits too', async (t) => {
  const cluster = new TestCluster();
  const src = untyped.fromPromise(async ({ input: to }: Untyped) => {
    for (const event of [{ type: 'a' }, { type: 'b', run: () => {} }, { type: 'c' }]) {
      to.send(event);
      await cluster.advance();
    }
  });
  const invoke = { src, input: ({ event }: Untyped) => event.to };
  const on = { ...NOTED, go: '.sending' };
  const states = { idle: {}, sending: { invoke: { ...invoke, onDone: 'idle' } } };
  const process = await deploy(cluster, createMachine({ initial: 'idle', on, states }));
  const sender = await process.create('from');
  await sender.send({ type: 'go', to: process.get('1') });
  await sender.waitFor((it) => it.matches('idle'));
  await process.create('1');
  t.same([await notesOf(process), errorCodes(cluster)], [['a', 'c'], ['NOT_FOUND']]);
});

test('a message reaches the next instance after a delete or an expiry', async (t) => {
  const { cluster, process, post, ref } = await start({ expireAfterMs: 10 });
  await process.create('1');
  await ref.delete();
  await post('a');
  await process.create('1');
  t.same(await notesOf(process), ['a']);
  await ref.send({ type: 'end' });
  await post('ignored');
  await cluster.advance(10);
  await post('b');
  await process.create('1');
  t.same(await notesOf(process), ['b']);
});

test('the messages of a failed instance outlive its expiry, but not its delete', async (t) => {
  for (const ending of ['expiry', 'delete']) {
    const { cluster, process, jobs, post, ref } = await start({ expireFailedAfterMs: 10 });
    await ref.send({ type: 'work' }, { create: true });
    jobs.reject(new Error('down'));
    await post('a');
    await (ending === 'delete' ? ref.delete() : cluster.advance(10));
    await process.create('1');
    t.same(await notesOf(process), ending === 'delete' ? [] : ['a'], ending);
  }
});

test('a delete keeps a message that a healthy instance has not handled yet', async (t) => {
  const { cluster, process, post, waiting, ref } = await start();
  await post('a');
  const [body = ''] = storedView(cluster).inbox;
  await process.create('1');
  await notesOf(process);
  const messages = [{ shard: 0, key: 'm/1', body }];
  cluster.store.ask(0, DELIVER, { from: 1, to: 0, first: 0, messages });
  await ref.delete();
  t.equal(await waiting(), 1);
  await t.rejects(ref.delete(), { code: 'NOT_FOUND' });
  await process.create('1');
  t.same(await notesOf(process), ['a'], 'a repeated delete keeps it too');
});

test('only a forced delete of an operator drops the messages of a missing instance', async (t) => {
  const { cluster, process, post, waiting } = await start();
  await post('a');
  const commit = { ...PLAIN_COMMIT, host: 'an old host', key: 'm/1', record: '' };
  const expected = storedView(cluster).version;
  t.match(cluster.store.ask(0, TRACKED_COMMIT, { ...commit, expected }), { status: 'done' });
  t.equal(await waiting(), 1, 'the delete() of a host of cluster version 6 keeps them');
  await t.rejects(deleteByCommand(cluster), { code: 'NOT_FOUND', message: /force/ });
  t.equal(await waiting(), 1);
  await deleteByCommand(cluster, { force: true });
  await process.create('1');
  t.same(await notesOf(process), []);
});

test('a message to a child of a deleted instance does not wait', async (t) => {
  const cluster = new TestCluster();
  const src = createMachine({ on: { a: { actions: untyped.sendParent({ type: 'a' }) } } });
  const introduce = sendTo(instanceRef('m', 'from'), ({ self }: Untyped) => {
    return { type: 'meet', child: self.getSnapshot().children.child };
  });
  const on = {
    ...NOTED,
    introduce: { actions: introduce },
    meet: { actions: assign({ child: ({ event }: Untyped) => event.child }) },
    relay: { actions: sendTo(({ context }: Untyped) => context.child, { type: 'a' }) },
  };
  const process = await deploy(cluster, createMachine({ invoke: { id: 'child', src }, on }));
  const sender = await process.create('from');
  const ref = await process.create('1');
  await ref.send({ type: 'introduce' });
  await cluster.advance();
  await sender.send({ type: 'relay' });
  await cluster.advance();
  t.same(await notesOf(process), ['a']);
  await ref.delete();
  await sender.send({ type: 'relay' });
  await cluster.advance();
  t.same([(await process.count()).waiting, cluster.errors], [0, []]);
});

test('a creation that fails keeps the messages', async (t) => {
  for (const options of [{}, { repeatActions: false }, { repeatActions: true }]) {
    const { cluster, process, post, waiting, ref } = await start({ ...options, maxAttempts: 1 });
    await post('a');
    await t.rejects(process.create('1', 'bad'), { code: 'STEP_FAILED' });
    t.equal(await waiting(), 1);
    await post('poison', { input: 'bad' });
    await post('b');
    t.match(await ref.suspension(), /a bug/);
    t.equal(await ref.skip(), undefined);
    await cluster.advance(LEASE_MS);
    await process.create('1');
    t.same(await notesOf(process), ['a', 'b'], 'skip() drops only the message that has failed');
  }
});

test('a call can create an instance that a message has failed to create', async (t) => {
  for (const [status, options] of FAILED_CREATIONS) {
    for (const via of ['create', 'send']) {
      const { cluster, process, hooks, ref } = await startFailedCreation(options);
      let entries = 0;
      hooks.onEntry = () => void entries++;
      await t.rejects(ref.getSnapshot(), { message: /create it with a valid input.*a bug/ });
      await t.rejects(process.create('1', 'bad'), { message: /^m\/1 was not created/ });
      await cluster.advance();
      t.match(await process.count(), { [status]: 1 }, 'a bad input changes nothing');
      if (via === 'create') await process.create('1', 7);
      await ref.send({ type: 'c' }, { create: { input: 7 } });
      t.same((await ref.getSnapshot()).context, { input: 7, notes: [...'abc'] });
      t.match(await process.count(), { total: 2, [status]: 0, waiting: 0 });
      t.equal(entries, 'repeatActions' in options ? 2 : 0, 'only the two calls run the action');
    }
  }
});

test('a call does not repeat the actions of a message that a crash has interrupted', async (t) => {
  const { cluster, process, machine, hooks, post } = await start({ repeatActions: false });
  hooks.onEntry = process.kill;
  await post('a', true);
  hooks.onEntry = () => {};
  const next = await deploy(cluster, machine);
  t.equal((await next.count()).waiting, 1, 'the instance is visible while it is locked');
  await cluster.advance(3 * LEASE_MS);
  await t.rejects(next.create('1'), { code: 'SUSPENDED', message: /retry\(\) or skip\(\): / });
  await next.get('1').retry();
  t.same(await notesOf(next), ['a']);
});

test('only a forced delete drops the messages of a failed creation', async (t) => {
  for (const [status, options] of FAILED_CREATIONS) {
    for (const isForced of [false, true]) {
      const { cluster, process, ref } = await startFailedCreation(options);
      await t.rejects(ref.delete(), { code: 'NOT_FOUND' });
      await t.rejects(deleteByCommand(cluster), { code: 'NOT_FOUND', message: /force/ });
      t.match(await process.count(), { [status]: 1 });
      if (isForced) await deleteByCommand(cluster, { force: true });
      await process.create('1');
      t.same(await notesOf(process), isForced ? [] : ['a', 'b']);
    }
  }
});

test('a shard keeps the messages when an older host deletes a failed creation', async (t) => {
  const { cluster } = await startFailedCreation({ maxAttempts: 1 });
  const { version: expected, inbox } = storedView(cluster);
  const commit = { ...PLAIN_COMMIT, host: 'an old host', key: 'm/1', record: '', expected };
  t.match(cluster.store.ask(0, TRACKED_COMMIT, commit), { status: 'done' });
  t.same([inbox.length, storedView(cluster).inbox], [2, inbox]);
});

test('skip() resolves although the instance stays missing', async (t) => {
  for (const [, options] of FAILED_CREATIONS) {
    const { process, post, waiting, ref } = await startFailedCreation(options);
    await post('c', { input: 'bad' });
    t.equal(await ref.skip(), undefined, 'the next message fails too');
    t.equal(await ref.skip(), undefined, 'no other message can create the instance');
    t.equal(await waiting(), 1);
    await process.create('1');
    t.same(await notesOf(process), ['a']);
  }
});

test('count and list show a creation that is being retried', async (t) => {
  const { process } = await startFailedCreation({});
  const { backend } = process;
  for (const isIndexStale of [false, true]) {
    t.match(await process.count(isIndexStale), { total: 2, retrying: 1, waiting: 0 });
    const keys: string[] = [];
    const query = { backend, machine: 'm', options: {}, isIndexStale };
    for await (const { view } of viewsOf(query, [RETRYING])) {
      keys.push(view.key);
      t.throws(() => previewOf(backend.host, view), { code: 'STEP_FAILED', message: /a bug/ });
    }
    t.same(keys, ['m/1']);
  }
});

test('the metrics show the messages to a misspelled machine', async (t) => {
  const cluster = new TestCluster();
  const post = (id: string, create: boolean) => sendTo(instanceRef('mm', id, { create }), GO);
  const process = await deploy(
    cluster,
    createMachine({ entry: [post('1', false), post('2', true)] }),
  );
  await process.create('from');
  await cluster.advance();
  const metrics = instanceMetrics(readerOf(process.backend, {}));
  await metrics.refresh?.();
  const waiting: unknown[] = [];
  metrics.collect((name, value, labels) => {
    if (name === 'durable_waiting_instances' && value !== 0) waiting.push([labels, value]);
  });
  t.same(waiting, [[{ machine: 'mm' }, 2]]);
});

test('a creation that a crash undoes keeps the messages', async (t) => {
  const { cluster, process, machine, hooks, post } = await start({ repeatActions: false });
  await post('a');
  const { host } = process.backend;
  hooks.onEntry = process.kill;
  host.call('m/1', { type: 'create', input: 1, idempotencyKey: 'k' }, fail);
  await cluster.advance();
  hooks.onEntry = () => {};
  const next = await deploy(cluster, machine);
  await cluster.advance(2 * LEASE_MS);
  t.same([errorCodes(cluster), (await next.count()).waiting], [['STEP_FAILED'], 1]);
  await next.create('1');
  t.same(await notesOf(next), ['a']);
});

test('a shard drops a message, as its log always did, until its upgrade', async (t) => {
  const { cluster, process, post } = await start({}, new TestCluster(1, 6));
  await post('a');
  t.match(cluster.errors, [{ code: 'NOT_FOUND', message: /m\/1 was dropped.*upgrade all/ }]);
  cluster.store.upgrade();
  cluster.store.move(0);
  await post('b');
  await process.create('1');
  t.same([await notesOf(process), cluster.errors.length], [['b'], 1]);
});
