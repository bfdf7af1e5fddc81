/** The ends of calls and subscriptions, and the validation of their arguments. */
import { test } from 'tap';
import {
  ANNOUNCE,
  COMMIT,
  CREATING,
  PLACEHOLDER,
  PLAIN_COMMIT,
  READ,
  TRACKED_COMMIT,
  WATCH,
} from '../../../../actors/durable/protocol.js';
import { instanceRef } from '../../../../src/entry/durable.js';
import { ConclaveError } from '../../../../src/runtime/support/errors.js';
import { viewsOf } from '../../../../src/services/durable/api/queries.js';
import {
  inListOrder,
  type ListedView,
  listInstances,
  readHistory,
} from '../../../../src/services/durable/api/stored-instances.js';
import { SUSPENDED } from '../../../../src/services/durable/definition.js';
import { readerOf } from '../../../../src/services/durable/host/calls.js';
import { settingsOf } from '../../../../src/services/durable/options.js';
import type { ShardReader } from '../../../../src/services/durable/ports.js';
import { recordOf } from '../../../../src/services/durable/record/header.js';
import {
  deploy,
  errorCodes,
  fail,
  GO,
  Jobs,
  LEASE_MS,
  loseRequests,
  note,
  notesOf,
  outcomeOf,
  storedView,
  type Untyped,
  untyped,
  warningsOf,
} from '../fixtures.js';
import { TestCluster } from '../test-cluster.js';

const { createMachine, emit, fromCallback, fromPromise } = untyped;

const IDLE = { activeInstances: 0, pendingCalls: 0 };
const USAGE = { code: 'USAGE' };
const go = { actions: [note, emit({ type: 'one' }), emit({ type: 'two' })] };
const m = createMachine({
  initial: 'open',
  states: {
    open: { on: { go, finish: 'done', crash: 'failing' } },
    failing: { invoke: { src: fromPromise(async () => fail()) } },
    done: { type: 'final' },
  },
});

async function start(options = {}) {
  const cluster = new TestCluster();
  const process = await deploy(cluster, m, options);
  return { cluster, process, host: process.backend.host, ref: await process.create('1') };
}

test('subscribe and waitFor end once, and release their instance', async (t) => {
  for (const [end, expected, code] of [
    ['finish', 'open,done,complete', 'FINISHED'],
    ['crash', 'open,failing,failing,Error: a bug', 'FINISHED'],
    ['delete', 'open,complete', 'NOT_FOUND'],
    ['close', 'open,complete', 'CLOSED'],
  ] as const) {
    for (const where of ['here', 'elsewhere']) {
      const { cluster, process, host, ref } = await start();
      const seen: unknown[] = [];
      ref.subscribe({
        next: (it) => seen.push(it.value),
        error: (it) => seen.push(it),
        complete: () => seen.push('complete'),
      });
      const waiting = outcomeOf(ref.waitFor(() => false));
      await cluster.advance();
      const target = where === 'here' ? ref : cluster.start(m).get('1');
      if (end === 'close') await process.close();
      else await (end === 'delete' ? target.delete() : target.send({ type: end }));
      await cluster.advance();
      t.same([`${seen}`, await waiting], [expected, code], `${end} ${where}`);
      if (end !== 'close') t.same(host.usage, IDLE);
    }
  }
});

test('a subscription to a missing instance fails, to its observer or else to onError', async (t) => {
  const { cluster, process, host } = await start();
  const seen: string[] = [];
  process.get('2').subscribe({ error: (it: Untyped) => seen.push(it.code), complete: fail });
  process.get('3').subscribe(fail);
  await cluster.advance();
  t.same([seen, errorCodes(cluster), host.usage], [['NOT_FOUND'], ['NOT_FOUND'], IDLE]);
});

test('listeners get their own events until they unsubscribe, although others throw', async (t) => {
  const { cluster, ref } = await start();
  const seen: string[] = [];
  ref.subscribe(() => seen.push('unsubscribed at once')).unsubscribe();
  ref.subscribe(fail);
  ref.on('one', async () => fail());
  ref.on('two', () => all.unsubscribe());
  const all = ref.on('*', ({ type }) => seen.push(`* ${type}`));
  ref.on('two', ({ type }) => seen.push(type));
  await ref.send(GO);
  await cluster.advance();
  t.same(
    [seen, errorCodes(cluster)],
    [
      ['* one', 'two'],
      ['APP', 'APP', 'APP'],
    ],
  );
});

test('a subscriber starts after the earlier calls, and sees each later one', async (t) => {
  const { ref } = await start();
  const seen: number[] = [];
  const first = ref.send(GO);
  ref.subscribe(({ context }) => seen.push(context.notes.length));
  await Promise.all([first, ref.send(GO), ref.send(GO)]);
  t.same(seen, [1, 2, 3]);
});

test('a finished wait or a withdrawn call leaves nothing behind', async (t) => {
  const { cluster, process, host, ref } = await start();
  const controller = new AbortController();
  const { signal } = controller;
  await ref.waitFor(() => true, { signal });
  await t.rejects(ref.waitFor(fail, { signal }), /a bug/);
  t.equal(await outcomeOf(ref.result({ timeoutMs: 0 })), 'TIMEOUT');
  const calls = [ref.send(GO, { signal }), ref.result({ signal }), ref.send(GO)];
  controller.abort();
  calls.push(ref.send(GO, { signal }));
  t.same(await Promise.all(calls.map(outcomeOf)), [
    'INTERRUPTED',
    'INTERRUPTED',
    'ok',
    'INTERRUPTED',
  ]);
  await cluster.advance();
  t.same([host.usage, await notesOf(process)], [IDLE, ['go']]);
});

test('a timeout says whether the call may have had an effect', async (t) => {
  const { cluster, process, host, ref } = await start();
  let timeouts = 0;
  Object.assign(process.backend, { timeoutMs: 0, onTimeout: () => timeouts++ });
  const waiting = ref.waitFor((it) => it.context.notes !== undefined);
  await cluster.advance();
  process.disconnect();
  const sent = ref.send(GO);
  const started = t.rejects(sent, { code: 'TIMEOUT', id: '1', message: /may have taken effect/ });
  await cluster.advance();
  const unlimited = ref.send(GO, { timeoutMs: Infinity });
  await started;
  await t.rejects(ref.send(GO), /no effect/);
  await t.rejects(process.get('2').getSnapshot(), /no effect/);
  await t.rejects(ref.timers(), /a query timed out/);
  process.reconnect();
  t.same((await unlimited).context.notes, ['go', 'go']);
  await waiting;
  await cluster.advance();
  t.same([timeouts, host.usage], [4, IDLE]);
});

test('every call reports a missing instance, a lost request and a closed host', async (t) => {
  const { cluster, process, ref } = await start();
  const methods = [
    'getSnapshot',
    'delete',
    'suspension',
    'retry',
    'skip',
    'history',
    'times',
    'timers',
  ];
  const expectAll = async (target: Untyped, code: string) => {
    for (const it of methods) t.equal(await outcomeOf(target[it]()), code, `${it}: ${code}`);
    t.equal(await outcomeOf(target.send(GO)), code);
  };
  await expectAll(process.get('2'), 'NOT_FOUND');
  loseRequests(process, 'request', (code) => code !== WATCH.code);
  await expectAll(ref, 'TIMEOUT');
  await process.close();
  await expectAll(ref, 'CLOSED');
  t.throws(() => ref.subscribe(fail), { code: 'CLOSED' });
  loseRequests(process, 'request', fail);
  await t.resolves(cluster.advance(LEASE_MS), 'a closed host sends nothing');
});

test('close() waits for the commits in flight, and fails the queued calls', async (t) => {
  const { cluster, process, ref } = await start();
  const order: string[] = [];
  (await process.create('2')).subscribe(() => {});
  await cluster.advance();
  process.disconnect();
  void outcomeOf(ref.send(GO)).then((it) => order.push(it));
  await cluster.advance();
  void outcomeOf(ref.send(GO)).then((it) => order.push(it));
  const closed = process.close();
  await cluster.advance();
  t.same(order, ['CLOSED']);
  process.reconnect();
  await closed;
  t.same([await notesOf(cluster.start(m)), order], [['go'], ['CLOSED', 'ok']]);
});

test('the cache keeps the most recently used instances', async (t) => {
  const { cluster, process } = await start({ cacheSize: 3 });
  const commitsFor = async (id: string) => {
    const before = cluster.requests.once + cluster.requests.read;
    await process.get(id).send(GO, { create: true });
    return cluster.requests.once + cluster.requests.read - before;
  };
  const commits = [];
  for (const id of '231412') commits.push(await commitsFor(id));
  t.same(commits, [1, 1, 1, 1, 1, 2]);
});

test('a list with a stale index applies its states, limit and cursor', async (t) => {
  const { backend, create } = new TestCluster(2).start(m);
  for (const id of '12345678') await (await create(id)).send({ type: id > '4' ? 'finish' : 'go' });
  const list = async (paths: string[], range: object) => {
    const items: ListedView[] = [];
    for await (const it of viewsOf(
      { backend, machine: 'm', options: {}, isIndexStale: true },
      paths,
      range,
    ))
      items.push(it);
    return items;
  };
  const first = await list(['done'], { limit: 1 });
  const all = [...first, ...(await list(['done'], { cursor: first[0]?.cursor }))];
  t.same([first.length, all.map(({ view }) => view.key).sort()], [1, ['m/5', 'm/6', 'm/7', 'm/8']]);
  t.same(all.toReversed().sort(inListOrder), all);
  t.same(
    [
      await list(['done', 'open'], {}),
      await list([], { limit: 0 }),
      await list([], { createdBefore: -1 }),
    ],
    [[], [], []],
  );
  const cursors = [first[0]?.cursor.replace(/\.\d/, '.2'), 'other.0.0'].map((cursor) => ({
    cursor,
  }));
  for (const range of [
    ...cursors,
    { limit: -1 },
    { limit: 0.5 },
    { createdSince: '1' },
    { updatedSince: Number.NaN },
  ]) {
    await t.rejects(list([], range), USAGE, JSON.stringify(range));
  }
});

test('invalid arguments are refused before they have an effect', async (t) => {
  const { process } = await start();
  const ref: Untyped = process.get('1');
  const keys = ['', 'x'.repeat(257), '\ud800', ['x']].map((idempotencyKey) => ({ idempotencyKey }));
  const creations = [null, 1, { input: 1, cents: 1 }].map((create) => ({ create }));
  for (const options of [...keys, ...creations, { timeoutMs: -1 }, { timeoutMs: '1' }])
    await t.rejects(ref.send(GO, options), USAGE);
  for (const event of [undefined, 'go', { type: '*' }, { type: 'xstate.stop' }])
    await t.rejects(ref.send(event), USAGE);
  for (const misuse of [
    () => ref.subscribe(null),
    () => ref.subscribe('listener'),
    () => ref.on('', fail),
    () => ref.on('one'),
    () => ref.waitFor(),
    () => instanceRef('', '1'),
    () => instanceRef('a/b', '1'),
    () => instanceRef('m', ''),
    () => instanceRef('m', '1').send(GO),
  ]) {
    await t.rejects(async () => misuse(), USAGE, String(misuse));
  }
  t.equal(await outcomeOf(process.get('2').send(GO, { create: false })), 'NOT_FOUND');
  for (const idempotencyKey of ['x', 'x'.repeat(256)]) await ref.send(GO, { idempotencyKey });
  process.backend.assertCapacity = fail;
  await t.rejects(ref.send(GO), /a bug/);
  t.same(await notesOf(process), ['go', 'go']);
});

test('each invalid option is refused by its name', async (t) => {
  const invalid: Record<string, unknown[]> = {
    machines: [undefined, {}, [m], m, { m: {} }],
    actors: [{ job: {} }, { job: undefined }],
    constants: [1, null, []],
    migrate: [fail, null, { m: 1 }, { other: fail }],
    expireAfterMs: [-1, { m: '1' }],
    history: [1, [], { maxStep: 1 }, { eventData: 1 }, { maxSteps: 0 }, { maxBytes: 1_023 }],
    concurrency: [1, { job: 0 }, { m: 1 }, { other: 1 }],
    onError: [1],
    repeatActions: [1],
    leaseMs: [99, 100.5, 3_600_001],
    maxAttempts: [0, 101],
    cacheSize: [-1],
    maxInstances: [0],
    maxPending: [0],
    maxRecordBytes: [0, 4 * 1024 * 1024 + 1],
    upgradesPerSecond: [0],
  };
  const valid: Untyped = {
    machines: { m },
    actors: { job: new Jobs().promise },
    migrate: { m: undefined },
    expireAfterMs: 0,
    concurrency: { job: 1 },
    leaseMs: 100,
    maxAttempts: 100,
  };
  t.doesNotThrow(() => settingsOf(valid));
  t.throws(() => settingsOf({ machines: { 'a/b': m } }), USAGE);
  for (const [name, values] of Object.entries(invalid)) {
    for (const value of values)
      t.throws(() => settingsOf({ ...valid, [name]: value }), { ...USAGE, message: name });
  }
});

test('invokes with the same source text get a warning, unless something tells them apart', async (t) => {
  const src = fromCallback(fail);
  let machines = 0;
  // A warning is emitted once, so each machine has its own id.
  const check = (...configs: object[]) => {
    const invoke = configs.map((it) => ({ src: fromCallback(fail), ...it }));
    const m = createMachine({ id: `twins${machines++}`, invoke });
    return warningsOf(() => settingsOf({ machines: { m } }));
  };
  t.match(await check({}, {}), [/cannot be told apart.*'0\.twins0'/]);
  t.same(await check({ src }, { src }), []);
  t.same(await check({ src: 'p' }, { src: 'q' }), []);
  t.same(await check({ id: 'a' }, {}), []);
  t.same(await check({ onDone: { actions: () => {} } }, {}), []);
  for (const [a, b] of [
    [[1], [2]],
    [{ a: 1 }, { b: 1 }],
    [() => 1, () => 2],
    [new URL('a:'), new URL('b:')],
    [emit(GO), emit({})],
  ]) {
    t.same(await check({ input: a }, { input: b }), []);
  }
});

test('a store that refuses writes stays readable, and learns of the deploy later', async (t) => {
  const { cluster, ref: old } = await start();
  let refused = [ANNOUNCE.code, TRACKED_COMMIT.code];
  const process = cluster.start(createMachine({ ...m.config, version: '2' }));
  const { ports } = process.backend.host;
  const { request } = ports;
  ports.request = (shard, kind, bytes, done) => {
    if (!refused.includes(bytes[0] as number)) request(shard, kind, bytes, done);
    else queueMicrotask(() => done({ ok: true, result: new Uint8Array(), isRepeated: false }));
  };
  const ref = process.get('1');
  t.same(await Promise.all([ref.send(GO), ref.getSnapshot()].map(outcomeOf)), ['REFUSED', 'ok']);
  refused = [];
  await cluster.advance(LEASE_MS);
  t.same((await ref.send(GO)).context.notes, ['go']);
  t.equal(await outcomeOf(old.send(GO)), 'INCOMPATIBLE');
});

test('a corrupt record fails only the calls to its instance, and can be deleted', async (t) => {
  for (const record of [
    'corrupt',
    recordOf({ attempts: 0, pending: [{ type: 'timer', number: 1 }] }, ''),
  ]) {
    const { cluster, process, host, ref } = await start();
    cluster.store.ask(0, COMMIT, {
      ...PLAIN_COMMIT,
      host: 'test',
      key: 'm/2',
      expected: 0,
      record,
      timerInMicros: 0,
    });
    await cluster.advance(2 * LEASE_MS);
    t.same(await Promise.all([process.get('2').send(GO), ref.send(GO)].map(outcomeOf)), [
      'INCOMPATIBLE',
      'ok',
    ]);
    await process.get('2').delete();
    t.same([storedView(cluster, '2').record, host.usage], ['', IDLE]);
  }
});

test('a failed instance is counted as failed, and cannot skip its failure', async (t) => {
  const { cluster, process, ref } = await start();
  await ref.send({ type: 'crash' });
  await cluster.advance();
  t.strictSame(await process.count(), {
    total: 1,
    failed: 1,
    suspended: 0,
    retrying: 0,
    retryingPromise: 0,
    waiting: 0,
    states: {},
  });
  await t.rejects(ref.skip(), { code: 'FINISHED', message: /call retry/ });
});

test('a timer that a deploy adds counts only from the commit of its upgrade', async (t) => {
  for (const isUndone of [false, true]) {
    const { cluster } = await start();
    const { key, record } = storedView(cluster);
    const next = await deploy(cluster, createMachine({ ...m.config, after: { 500: {} } }));
    loseRequests(next, 'request', (code) => {
      if (code !== READ.code) return false;
      // A process of an earlier release may store the instance without the timer again.
      const commit = { ...PLAIN_COMMIT, host: 'old', key, record };
      if (isUndone)
        cluster.store.ask(0, COMMIT, { ...commit, expected: storedView(cluster).version });
      cluster.stall(100);
      return false;
    });
    t.match(await next.get('1').timers(), [{ delayMs: 500, remainingMs: isUndone ? 500 : 400 }]);
  }
});

test('every method refuses an unknown option', async (t) => {
  const ref: Untyped = (await start()).ref;
  const methods = 'getSnapshot suspension retry skip history times timers delete'.split(' ');
  const refusal = (it: string) => ({
    code: 'USAGE',
    message: new RegExp(`^${it} has no option 'other'`),
  });
  await t.rejects(ref.send(GO, { other: 1 }), refusal('send'));
  await t.rejects(ref.waitFor(Boolean, { other: 1 }), refusal('waitFor'));
  for (const it of methods) await t.rejects(ref[it]({ other: 1 }), refusal(it));
});

test('a call that has finished or was aborted does not count as a timeout', async (t) => {
  const { process, ref } = await start();
  const [onTimeout, controller] = [t.captureFn(() => {}), new AbortController()];
  const options = { signal: controller.signal, timeoutMs: 1 };
  Object.assign(process.backend, { onTimeout });
  await ref.send(GO, options);
  const reasons = t.intercept(controller.signal, 'reason', { value: 'why' });
  const calls = [ref.send(GO, options), ref.times(options)].map(outcomeOf);
  controller.abort();
  calls.push(outcomeOf(ref.result({ timeoutMs: 1 })));
  t.same(await Promise.all(calls), ['INTERRUPTED', 'INTERRUPTED', 'TIMEOUT']);
  t.equal(onTimeout.calls.length, 0);
  t.equal(reasons().length, 2, 'the finished call no longer listens to the signal');
});

test('a wait or a subscription that a failure ends gets its cause', async (t) => {
  const { cluster, process, ref } = await start();
  const failed = await process.create('2');
  await failed.send({ type: 'crash' });
  await t.rejects(
    failed.waitFor(() => false),
    { message: /failed in/, cause: { message: 'a bug' } },
  );
  let reason: ConclaveError | undefined;
  Object.assign(process.backend, { closeReason: () => reason });
  const causes: unknown[] = [];
  const error = (it: Untyped) => causes.push(it.cause);
  ref.subscribe({ error });
  ref.result().catch(error);
  await cluster.advance();
  reason = new ConclaveError('REFUSED', 'another cluster');
  await process.close();
  await cluster.advance();
  t.same(causes, [reason, reason]);
});

async function listAll(reader: ShardReader): Promise<ListedView[]> {
  const items: ListedView[] = [];
  for await (const it of listInstances(reader, { machine: 'm', states: [] })) items.push(it);
  return items;
}

test('queries hide an unfinished creation, unless it is suspended', async (t) => {
  const { cluster, process } = await start();
  const held = (hold: Untyped) => recordOf({ attempts: 0, pending: [], hold }, '');
  for (const [key, record, state] of [
    ['m/2', PLACEHOLDER, CREATING],
    ['m/3', held({ type: 'locked', forMicros: 1 }), CREATING],
    ['m/4', held({ type: 'suspended', error: 'a bug' }), SUSPENDED],
  ] as const) {
    cluster.store.ask(0, COMMIT, {
      ...PLAIN_COMMIT,
      host: 'test',
      key,
      expected: 0,
      record,
      state,
    });
  }
  for (const isStale of [false, true])
    t.match(await process.count(isStale), { total: 2, suspended: 1 });
  for (const showsPlaceholders of [false, true]) {
    const reader = { ...readerOf(process.backend, {}), showsPlaceholders };
    const keys = (await listAll(reader)).map(({ view }) => view.key);
    t.same(
      [`${keys}`, await outcomeOf(readHistory(reader, 'm/2'))],
      showsPlaceholders ? ['m/1,m/2,m/4', 'ok'] : ['m/1,m/4', 'NOT_FOUND'],
    );
  }
});

test('a list reads every page, and reports the times in old clusters too', async (t) => {
  const cluster = new TestCluster();
  const process = cluster.start(createMachine({ context: { text: 'x'.repeat(600_000) } }));
  for (const id of '123') await process.create(id);
  cluster.stall(1);
  await process.get('1').send(GO);
  const reader = readerOf(process.backend, {});
  const times = (await listAll(reader)).map((it) =>
    [it.createdAt, it.updatedAt].map(Number).join(),
  );
  t.same(times, ['1,2', '1,1', '1,1']);
});

test('migrate may take half a lease, and at least a second', async (t) => {
  const timeoutOf = (leaseMs: number) =>
    settingsOf({ machines: { m }, leaseMs }).definitions.get('m')?.migrateTimeoutMs;
  t.same([100, 60_000].map(timeoutOf), [1_000, 30_000]);
});
