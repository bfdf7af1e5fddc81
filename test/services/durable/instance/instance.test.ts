/** The calls of one instance under backpressure, conflicts, locks and lost requests. */
import { test } from 'tap';
import {
  PEEK,
  READ,
  RESERVE,
  TRACKED_COMMIT,
  TRACKED_SYNC,
  VOTER_FULL,
  WATCH,
} from '../../../../actors/durable/protocol.js';
import { instanceRef } from '../../../../src/entry/durable.js';
import {
  hostMetrics,
  instanceMetrics,
} from '../../../../src/services/durable/api/durable-metrics.js';
import { readerOf } from '../../../../src/services/durable/host/calls.js';
import { headerOf } from '../../../../src/services/durable/record/header.js';
import { contentsOf } from '../../../../src/services/durable/xstate/record.js';
import {
  deploy,
  errorCodes,
  fail,
  GO,
  HEARTBEAT_MS,
  Jobs,
  LEASE_MS,
  loseRequests,
  note,
  notesOf,
  outcomeOf,
  storedView,
  type Untyped,
  untyped,
} from '../fixtures.js';
import { TestCluster, type TestProcess } from '../test-cluster.js';

const { assign, createMachine, emit, forwardTo, raise, sendTo } = untyped;

const ACT = { type: 'act' };
const BAD = { type: 'bad' };
const WORK = { type: 'work' };
const later = (inner: object, ms = 0) => ({ type: 'later', inner, ms });
const post = (to: string, inner: object = GO) => ({ type: 'post', to, inner });
const outcomes = (...calls: Promise<unknown>[]) => Promise.all(calls.map(outcomeOf));

/** `act` and `post` have a plain action, `bad` throws, and `work` starts two jobs. */
async function start(options = {}, settings: Partial<TestCluster> = {}) {
  const cluster = Object.assign(new TestCluster(), settings);
  const jobs = new Jobs();
  const action = { runs: 0, run: (_: Untyped): unknown => undefined };
  const act = (given: unknown) => {
    action.runs++;
    return action.run(given);
  };
  const inner = ({ event }: Untyped) => event.inner;
  const mail = sendTo(({ event }: Untyped) => instanceRef('m', event.to), inner);
  const invoke = [
    { src: jobs.promise, onDone: { actions: note } },
    { id: 'callback', src: jobs.callback },
  ];
  const machine = createMachine({
    initial: 'idle',
    states: { idle: {}, working: { invoke }, done: { type: 'final' } },
    on: {
      work: '.working',
      rest: '.idle',
      end: '.done',
      act: { actions: [note, act] },
      bad: { actions: assign(fail) },
      later: { actions: raise(inner, { delay: ({ event }: Untyped) => event.ms }) },
      mail: { actions: mail },
      post: { actions: [act, mail] },
      'job.*': { actions: [forwardTo('callback'), emit(({ event }: Untyped) => event)] },
      '*': { guard: ({ event }: Untyped) => event.error === undefined, actions: note },
    },
  });
  const another = (more = {}) => deploy(cluster, machine, { ...options, ...more });
  const process = await another();
  const stored = () => (contentsOf(storedView(cluster)).context as Untyped).notes;
  return { cluster, process, ref: await process.create('1'), jobs, action, another, stored };
}

/** Answers one operation as a replica does that does not know it. */
function refuse({ backend: { host } }: TestProcess, code: number, times = 1): void {
  const { request } = host.ports;
  let left = times;
  host.ports.request = (shard, kind, bytes, done) => {
    if (bytes[0] !== code || left-- <= 0) request(shard, kind, bytes, done);
    else queueMicrotask(() => done({ ok: true, result: new Uint8Array(), isRepeated: false }));
  };
}

test('a refused commit fails its sends, and keeps the reads and results', async (t) => {
  const { cluster, process, ref, jobs, stored } = await start();
  await ref.send(WORK);
  refuse(process, TRACKED_COMMIT.code);
  jobs.sendBack({ type: 'signal' });
  t.same(await outcomes(ref.send(GO), ref.getSnapshot()), ['REFUSED', 'ok']);
  refuse(process, TRACKED_COMMIT.code, 3);
  t.same(await outcomes(process.create('2'), ref.delete()), ['REFUSED', 'REFUSED']);
  jobs.resolve('result');
  await cluster.advance(LEASE_MS);
  t.same([stored(), errorCodes(cluster)], [['signal', 'result'], ['REFUSED']]);
});

test('a refused watch fails its subscriber, and a lost one is repeated', async (t) => {
  const { cluster, process, ref, another } = await start();
  refuse(process, WATCH.code);
  t.equal(await outcomeOf(ref.result()), 'REFUSED');
  await cluster.advance();
  let watches = 0;
  loseRequests(process, 'request', (code) => code === WATCH.code && watches++ === 0);
  const result = outcomeOf(ref.result());
  await (await another()).get('1').send({ type: 'end' });
  t.equal(await result, 'ok');
});

test('jobs start although the reply to their commit is lost', async (t) => {
  const { cluster, ref, jobs } = await start();
  cluster.loseReplyOf = TRACKED_COMMIT.code;
  t.equal(await outcomeOf(ref.send(WORK)), 'TIMEOUT');
  await cluster.advance();
  t.same(jobs.log, ['run', 'start']);
});

test('a step whose commit is lost leaves no trace in the cache', async (t) => {
  const { process, ref } = await start();
  let commits = 0;
  loseRequests(process, 'request', (code) => code === TRACKED_COMMIT.code && commits++ === 0);
  t.equal(await outcomeOf(ref.send({ type: 'lost' })), 'TIMEOUT');
  t.same((await ref.send(GO)).context.notes, ['go']);
});

test('a call that cannot confirm its state fails, before or after a due timer', async (t) => {
  const { cluster, process, ref } = await start();
  await ref.send(later(GO, 10));
  loseRequests(process, 'request', (code) => code === READ.code);
  t.equal(await outcomeOf(ref.getSnapshot()), 'TIMEOUT');
  cluster.stall(10);
  t.equal(await outcomeOf(ref.send(ACT)), 'TIMEOUT');
});

test('calls keep their order and their results wherever a batch ends', async (t) => {
  for (const limits of [{}, { 'durable.batchCalls': 2 }, { 'durable.batchBytes': 1 }]) {
    const { process, ref, action } = await start({ history: true }, { limits });
    const calls = [
      ref.send(ACT),
      process.create('1'),
      ref.send(BAD),
      ref.send(GO),
      ref.getSnapshot(),
      ref.delete(),
      ref.send(ACT),
      ref.delete(),
      ref.send(ACT, { create: true }),
      ref.send(ACT),
    ];
    const results = calls.map((call) =>
      call.then(
        (it: Untyped) => it?.context?.notes.join() ?? 'ok',
        ({ code }) => code,
      ),
    );
    t.equal(
      (await Promise.all(results)).join(' '),
      'act ok STEP_FAILED act,go act,go ok NOT_FOUND NOT_FOUND act act,act',
    );
    t.equal(action.runs, 3);
  }
});

test('a lock stores only the steps of its own batch', async (t) => {
  const cases: [string, (ref: Untyped, process: TestProcess) => unknown, number][] = [
    ['a read', (ref) => ref.getSnapshot(), 2],
    ['a second creation', (_, process) => process.create('1'), 2],
    ['a delete', (ref) => ref.delete(), 1],
    ['a subscription', (ref) => ref.subscribe(() => {}), 1],
    ['a large event', (ref) => ref.send({ ...GO, text: 'x'.repeat(1_000) }), 2],
  ];
  for (const [name, between, steps] of cases) {
    const { cluster, process, ref, action } = await start(
      {},
      { limits: { 'durable.batchBytes': 1_000 } },
    );
    action.run = process.kill;
    void [ref.send(ACT), between(ref, process), ref.send(GO)];
    await cluster.advance();
    t.equal(headerOf(storedView(cluster).record).pending.length, steps, name);
  }
});

test('repeatActions gives up after maxAttempts crashes, and retry() adds one', async (t) => {
  const { cluster, process, ref, action, another } = await start({
    repeatActions: true,
    maxAttempts: 3,
  });
  let current = process;
  action.run = () => current.kill();
  const restart = async () => {
    await cluster.advance();
    current = await another();
    await cluster.advance(LEASE_MS + HEARTBEAT_MS);
  };
  void ref.send(ACT);
  for (let crashes = 0; crashes < 3; crashes++) await restart();
  t.same([action.runs, errorCodes(cluster)], [3, ['SUSPENDED']]);
  void current.get('1').retry();
  await restart();
  t.same([action.runs, errorCodes(cluster)], [4, ['SUSPENDED', 'SUSPENDED']]);
});

test('a late commit does not overwrite an event that was stored after its lock', async (t) => {
  const { cluster, ref, jobs, action, another, stored } = await start();
  await ref.send(WORK);
  const slow = await another();
  const seen: unknown[] = [];
  action.run = ({ self }) => {
    self.subscribe((it: unknown) => seen.push(it));
    slow.disconnect();
  };
  const sent = outcomeOf(slow.get('1').send(ACT));
  await cluster.advance(2 * LEASE_MS);
  jobs.sendBack({ type: 'signal' });
  await cluster.advance();
  slow.reconnect();
  t.equal(await sent, 'TIMEOUT');
  await slow.get('1').skip();
  t.same([stored(), seen], [['signal'], []]);
});

test('an instance that finishes drops its waiting steps', async (t) => {
  const { cluster, process, ref } = await start({ maxAttempts: 1 });
  const sender = await process.create('2');
  await ref.send(later(GO, 100));
  for (const event of [BAD, { type: 'end' }, BAD]) await sender.send(post('1', event));
  await cluster.advance();
  t.equal((await ref.skip())?.status, 'done');
  const { record, inbox, version } = storedView(cluster);
  await Promise.all([ref.send(GO), ref.retry(), ref.skip(), cluster.advance(LEASE_MS)]);
  t.same([headerOf(record).pending, inbox, await ref.timers()], [[], [], []]);
  t.equal(storedView(cluster).version, version);
});

test('a full inbox refuses a call before its actions, and a timer only in a full store', async (t) => {
  for (const isFull of [false, true]) {
    const limits = { 'durable.stalledInboxBytes': 1 };
    const { cluster, process, ref, jobs, action } = await start(
      { maxAttempts: 1, history: true },
      { limits, isFull },
    );
    const stalled = await process.create('2');
    await process.create('3');
    await ref.send(post('2', BAD));
    await cluster.advance(HEARTBEAT_MS);
    t.same(await outcomes(ref.send(post('2')), ref.send(post('3'))), ['LIMIT', 'ok']);
    t.equal(await outcomeOf(ref.send({ ...post('2'), type: 'mail' })), 'LIMIT');
    t.same([action.runs, (await ref.history()).length], [2, 3]);
    await ref.send(WORK);
    await ref.send(later(post('2', { type: 'timer' }), 10));
    jobs.sendBack(post('2', { type: 'signal' }));
    await cluster.advance(2 * LEASE_MS);
    t.same([action.runs, await ref.suspension()], [isFull ? 2 : 4, undefined]);
    await stalled.skip();
    await cluster.advance(2 * LEASE_MS);
    t.same([action.runs, await notesOf(process, '2')], [4, ['signal', 'timer']]);
  }
});

test('a full shard or outbox refuses the messages of calls, but not of timers', async (t) => {
  for (const name of ['durable.flushedInboxesBytes', 'durable.outboxBytes']) {
    const { cluster, process, stored } = await start({}, { limits: { [name]: 0 } });
    const ref = await process.create('2');
    const mail = { ...post('1'), type: 'mail' };
    t.same(await outcomes(ref.send(mail), ref.getSnapshot()), ['LIMIT', 'ok'], name);
    await ref.send(later(mail));
    await cluster.advance();
    t.same(stored(), ['go'], name);
  }
});

test('a blocked instance bounds the events of its jobs, but keeps a result', async (t) => {
  const { cluster, ref, jobs, stored } = await start(
    { maxAttempts: 1 },
    { limits: { 'durable.pendingEvents': 3 } },
  );
  await Promise.all([ref.send(WORK), ref.send(later(BAD)), cluster.advance()]);
  for (const type of 'abc') jobs.sendBack({ type });
  jobs.resolve('result');
  await cluster.advance();
  await ref.skip();
  t.same(stored(), ['a', 'b', 'result']);
  t.match(cluster.errors.at(-1), { message: /'c'.*dropped/ });
});

test('a timer waits for the earlier messages that do not fit into one view', async (t) => {
  const { cluster, process, ref, stored } = await start(
    { maxAttempts: 1 },
    { limits: { 'durable.viewInboxBytes': 1 } },
  );
  const sender = await process.create('2');
  await ref.send(later(GO, 100));
  for (const type of ['bad', ...'abc']) await sender.send(post('1', { type }));
  await cluster.advance(200);
  await ref.skip();
  await cluster.advance();
  t.same(stored(), [...'abc', 'go']);
});

test('a new job gets its event before a later message stops it', async (t) => {
  const { cluster, process, jobs } = await start();
  const sender = await process.create('2');
  await Promise.all(['work', 'job.a', 'rest'].map((type) => sender.send(post('1', { type }))));
  await cluster.advance();
  t.same(jobs.log, ['run', 'start', 'job.a', 'abort', 'stop']);
});

test('a job gets the events of two processes in order, although notices are late', async (t) => {
  const { cluster, ref, jobs, another } = await start({}, { dropsHints: true });
  await ref.send(WORK);
  const remote = (await another()).get('1');
  const types = [...'abcdef'].map((it) => `job.${it}`);
  for (const [at, type] of types.entries()) await (at % 3 < 2 ? remote : ref).send({ type });
  const before = cluster.requests.once;
  await ref.send({ type: 'job.g' });
  t.equal(cluster.requests.once - before, 1, 'a host with all notices fetches none');
  await cluster.advance(LEASE_MS);
  t.same(jobs.log, ['run', 'start', ...types, 'job.g']);
});

test('a subscriber gets one snapshot per step, and the latest after lost notices', async (t) => {
  const { cluster, process, ref, another } = await start({ maxAttempts: 1 });
  const seen: number[] = [];
  const watcher = await another();
  const other = await process.create('2');
  watcher.get('2').subscribe(() => {});
  watcher.get('1').subscribe(({ context }) => seen.push(context.notes?.length ?? 0));
  await cluster.advance();
  for (const event of [later(BAD, 100), ACT]) await ref.send(event);
  await cluster.advance(100);
  t.same(seen, [0, 0, 1]);
  await ref.skip();
  Object.assign(cluster, { dropsHints: true, limits: { 'durable.noticesBytes': 1 } });
  for (const it of [ref, ref, other]) await it.send(GO);
  await cluster.advance(HEARTBEAT_MS);
  t.equal(seen.at(-1), 3);
});

test('a callback does not start after a reply that outlasts the lease', async (t) => {
  const { cluster, process, ref, jobs } = await start();
  cluster.replyDelayMs = LEASE_MS;
  const sent = ref.send(WORK);
  await Promise.resolve();
  process.disconnect();
  cluster.replyDelayMs = 0;
  await sent;
  t.same(jobs.log, []);
  process.reconnect();
  await cluster.advance(HEARTBEAT_MS);
  t.same(jobs.log, ['run', 'start']);
});

test('a closed host sends no requests, and reports no errors', async (t) => {
  const { cluster, process, ref, jobs, action } = await start();
  let self: Untyped;
  action.run = (given) => {
    self = given.self;
  };
  await Promise.all([ACT, WORK, later(GO, 100)].map((it) => ref.send(it)));
  refuse(process, TRACKED_COMMIT.code);
  jobs.resolve('result');
  await cluster.advance();
  await process.close();
  const before = { ...cluster.requests };
  self.send(GO);
  process.backend.host.heartbeat();
  process.backend.host.notified(0);
  await cluster.advance(2 * LEASE_MS);
  t.same([cluster.requests, errorCodes(cluster)], [before, ['REFUSED']]);
});

test('the cache reports the eviction of listeners, but not of finished ones', async (t) => {
  const { cluster, process, action } = await start(
    { cacheSize: 0 },
    { limits: { 'durable.observedInstances': 2 } },
  );
  const subscriptions: Untyped[] = [];
  action.run = ({ self }) => subscriptions.push(self.subscribe(() => {}));
  const observe = (id: string) => process.get(id).send(ACT, { create: true });
  for (const id of 'ab') await observe(id);
  subscriptions[0].unsubscribe();
  await observe('c');
  await process.get('b').send(GO);
  t.same(cluster.errors, []);
  await observe('d');
  t.match(cluster.errors, [{ code: 'LIMIT', message: '2 instances, such as m/c' }]);
});

test('counts and metrics tell failed, suspended and retrying instances apart', async (t) => {
  const { cluster, process, ref, jobs } = await start({ maxAttempts: 2 });
  await ref.send(WORK);
  jobs.reject(new Error('declined'));
  for (const [id, ms] of [0, 0, LEASE_MS, LEASE_MS, LEASE_MS].entries()) {
    await process.get(`bad ${id}`).send(later(BAD, ms), { create: true });
  }
  await cluster.advance(LEASE_MS + 1);
  const counts = {
    total: 6,
    failed: 1,
    suspended: 2,
    retrying: 3,
    retryingPromise: 0,
    waiting: 0,
    states: { idle: 3 },
  };
  for (const isIndexStale of [false, true]) t.strictSame(await process.count(isIndexStale), counts);
  const { host } = process.backend;
  const metrics = instanceMetrics(readerOf(process.backend, {}));
  await metrics.refresh?.();
  const calls = outcomes(ref.getSnapshot(), ref.getSnapshot());
  const lines: string[] = [];
  for (const it of [metrics, hostMetrics(host)]) {
    it.collect((name, value) => void lines.push(`${name} ${value}`));
  }
  t.same(lines, [
    'durable_instances 6',
    'durable_failed_instances 1',
    'durable_suspended_instances 2',
    'durable_retrying_instances 3',
    'durable_retrying_promise_instances 0',
    'durable_set_aside_instances 0',
    'durable_waiting_instances 0',
    'durable_overdue_seconds 0',
    'durable_queued_instances 0',
    'durable_queued_seconds 0',
    'durable_active_instances 1',
    'durable_pending_calls 2',
  ]);
  await calls;
});

test('a read does not starve while another process takes one lock after another', async (t) => {
  const { cluster, process, ref, action, another } = await start();
  const reader = await another();
  action.run = () => process.disconnect();
  void ref.send(ACT);
  await cluster.advance();
  const results: unknown[] = [];
  void notesOf(reader).then((it) => results.push(it));
  const before = cluster.requests.read;
  await cluster.advance(500);
  t.same(results, []);
  t.ok(cluster.requests.read - before < 20, 'the reader backs off');
  void ref.send(ACT);
  process.reconnect();
  await cluster.advance(100);
  t.same(results, [['act']]);
});

test('a send waits for the lock of another process, and no action runs twice', async (t) => {
  const { cluster, process, ref, action, another, stored } = await start();
  const waiter = await another();
  action.run = () => action.runs === 1 && process.disconnect();
  void ref.send(ACT);
  await cluster.advance();
  const sent = outcomes(waiter.get('1').send(GO), ref.send(ACT));
  await cluster.advance(10);
  cluster.replyDelayMs = 1;
  process.reconnect();
  await cluster.advance(HEARTBEAT_MS);
  t.same([await sent, stored().toSorted(), action.runs], [['ok', 'ok'], ['act', 'act', 'go'], 2]);
});

test('a step that is claimed but never committed is suspended after five claims', async (t) => {
  const { cluster, process, ref, stored } = await start();
  await ref.send(later(GO, 10));
  const { host } = process.backend;
  const update = host.update.bind(host);
  // Only the commit that counts an abandoned claim reaches the shard.
  let commits = 0;
  host.update = (it) => {
    commits = it.cause === 'abandoned' ? 1 : 0;
    update(it);
  };
  loseRequests(process, 'request', (code) => code === TRACKED_COMMIT.code && commits-- <= 0);
  await cluster.advance(12 * LEASE_MS);
  t.match(await ref.suspension(), "5 attempts at a timer ('go')");
  t.same(errorCodes(cluster), ['SUSPENDED']);
  commits = Infinity;
  host.update = update;
  await ref.retry();
  t.same(stored(), ['go']);
});

test('a stale cache decides no call after another process deletes or creates', async (t) => {
  const { process, ref, another } = await start();
  const remote = await another();
  await ref.send(GO, { idempotencyKey: 'key' });
  await remote.get('1').delete();
  await remote.create('1');
  await ref.send(ACT, { idempotencyKey: 'key' });
  t.same(await notesOf(remote), ['act']);
  await remote.get('1').delete();
  await process.create('1');
  t.same(await notesOf(remote), []);
  await ref.delete();
  await remote.create('1');
  t.same(await outcomes(ref.delete(), ref.retry()), ['ok', 'NOT_FOUND']);
});

test('a remote delete stops the jobs, ends the subscriptions and frees the instance', async (t) => {
  const { cluster, process, ref, jobs, another } = await start();
  await ref.send(WORK);
  const emitted: string[] = [];
  ref.on('*', ({ type }) => emitted.push(type));
  const result = outcomeOf(ref.result());
  const remote = (await another()).get('1');
  await remote.send({ type: 'job.a' });
  await remote.delete();
  await cluster.advance();
  t.same(
    [await result, emitted, `${jobs.log.sort()}`],
    ['NOT_FOUND', ['job.a'], 'abort,job.a,run,start,stop'],
  );
  t.same([process.backend.host.usage.activeInstances, cluster.errors], [0, []]);
});

test('a promise that has outlived its lease is still aborted when its state ends', async (t) => {
  const { cluster, process, ref, jobs, another } = await start();
  await ref.send(WORK);
  const successor = await another();
  process.disconnect();
  await cluster.advance(2 * LEASE_MS);
  process.reconnect();
  await cluster.advance(HEARTBEAT_MS);
  t.same(jobs.log.splice(0), ['run', 'start', 'stop', 'run', 'start']);
  await successor.get('1').send({ type: 'rest' });
  await cluster.advance();
  t.same(
    [jobs.log.sort(), process.backend.host.usage.activeInstances],
    [['abort', 'abort', 'stop'], 0],
  );
});

/** Calls `run` once, just before the process next sends this operation. */
function beforeNext(process: TestProcess, { code }: { code: number }, run: () => unknown): void {
  let uses = 0;
  loseRequests(process, 'request', (it) => {
    if (it === code && uses++ === 0) run();
    return false;
  });
}

test('after a lost reply to an unlock, only idempotent calls are repeated', async (t) => {
  const { cluster, process, ref, jobs, action, stored } = await start();
  await ref.send(WORK);
  let seen: unknown;
  action.run = ({ self }) => {
    cluster.loseReplyOf = TRACKED_COMMIT.code;
    self.subscribe(({ context }: Untyped) => (seen = context.notes.at(-1)));
  };
  jobs.sendBack({ type: 'signal' });
  const calls = [ref.send(ACT, { idempotencyKey: 'k' }), ref.getSnapshot(), ref.send(GO)];
  t.same(await outcomes(...calls), ['ok', 'ok', 'TIMEOUT']);
  await ref.send({ type: 'last' });
  t.same([stored(), seen, action.runs], [['signal', 'act', 'go', 'last'], 'last', 1]);
  const events = [ACT, WORK, { type: 'job.a' }, GO];
  await Promise.all(events.map((it) => process.get('2').send(it, { create: true })));
  t.same(await notesOf(process, '2'), ['act', 'go'], 'a creation recognizes its own commit');
});

test('an event of a callback is not repeated after a lost reply', async (t) => {
  const { cluster, ref, jobs, stored } = await start();
  await ref.send(WORK);
  cluster.loseReplyOf = TRACKED_COMMIT.code;
  jobs.sendBack({ type: 'signal' });
  await outcomes(ref.send(GO), cluster.advance(2 * LEASE_MS));
  t.same(stored(), ['signal', 'go']);
});

test('repeatActions repeats a call with a key whose lock was lost', async (t) => {
  const options = { repeatActions: true, maxAttempts: 1 };
  const { cluster, process, ref, action, another, stored } = await start(options);
  action.run = () => action.runs === 1 && process.disconnect();
  const sent = outcomeOf(ref.send(ACT, { idempotencyKey: 'k' }));
  const next = await another();
  await cluster.advance(2 * LEASE_MS);
  await next.get('1').skip();
  process.reconnect();
  t.same([await sent, stored()], ['ok', ['act']]);
});

test('a refused lock runs no action, and a refused unlock has an unknown outcome', async (t) => {
  const { cluster, process, ref, action } = await start();
  action.run = () => refuse(process, TRACKED_COMMIT.code);
  refuse(process, TRACKED_COMMIT.code);
  t.equal(await outcomeOf(ref.send(ACT)), 'REFUSED');
  cluster.limits = { 'durable.outboxBytes': 0 };
  t.equal(await outcomeOf(ref.send(ACT)), 'LIMIT');
  cluster.limits = {};
  t.same([await outcomeOf(ref.send(ACT)), action.runs], ['TIMEOUT', 1]);
});

test('an abort withdraws neither a call that has started nor another call', async (t) => {
  for (const operation of [TRACKED_COMMIT, WATCH]) {
    const { cluster, process, ref, action, stored } = await start();
    const stop = new AbortController();
    action.run = () => (cluster.loseReplyOf = TRACKED_COMMIT.code);
    beforeNext(process, operation, () => [ref.send(GO), stop.abort()]);
    await t.rejects(ref.send(ACT, { idempotencyKey: 'k', signal: stop.signal }), /may have taken/);
    await cluster.advance();
    t.same([stored(), process.backend.host.usage.pendingCalls], [['act', 'go'], 0]);
  }
});

test('a call that loses a conflict during close() has no effect', async (t) => {
  const { process, ref, action, another } = await start();
  await (await another()).get('1').send(GO);
  beforeNext(process, TRACKED_COMMIT, process.close);
  t.same([await outcomeOf(ref.send(ACT)), action.runs], ['CLOSED', 0]);
});

test('a restart waits until it is counted, and close() clears it without a flush', async (t) => {
  const { cluster, process, ref, jobs, another } = await start();
  await ref.send(WORK);
  const next = await another();
  refuse(next, TRACKED_COMMIT.code);
  await Promise.all([process.close(), cluster.advance(HEARTBEAT_MS)]);
  t.equal(jobs.runs.length, 2);
  await cluster.advance(LEASE_MS);
  await next.get('1').send(later(GO, 100));
  cluster.stall(100);
  beforeNext(next, PEEK, () => t.fail('close() must not wait for the outboxes'));
  await next.close();
  t.same([jobs.runs.length, headerOf(storedView(cluster).record).recovery?.restarts], [4, 0]);
});

test('a timer reports that its commit was refused, and fires later', async (t) => {
  const { cluster, process, ref, stored } = await start();
  await ref.send(later(GO, 10));
  refuse(process, TRACKED_COMMIT.code);
  await cluster.advance(2 * LEASE_MS);
  t.same([errorCodes(cluster), stored()], [['REFUSED'], ['go']]);
});

test('only a send reserves a locked instance, and a short lock causes a short wait', async (t) => {
  for (const isSend of [false, true]) {
    const { cluster, process, ref, action, another } = await start();
    action.run = () => process.disconnect();
    void ref.send(ACT);
    const [waiter, log] = [await another(), [] as string[]];
    beforeNext(waiter, RESERVE, () => log.push('reserved'));
    void (isSend ? waiter.get('1').send(GO) : notesOf(waiter)).then(() => log.push('done'));
    await cluster.advance(5);
    process.reconnect();
    await cluster.advance(10);
    t.same(log, isSend ? ['reserved', 'done'] : ['done']);
  }
});

test('a slow process does not lose every conflict to a fast one', async (t) => {
  const { ref, another, stored } = await start();
  const slow = await another();
  const { request } = slow.backend.host.ports;
  slow.backend.host.ports.request = async (...given) => {
    for (let turn = 0; turn < 10; turn++) await undefined;
    request(...given);
  };
  void slow.get('1').send({ type: 'slow' });
  for (let left = 30; left > 0; left--) await ref.send(GO);
  t.ok(stored().includes('slow'));
});

test('a job keeps running through lost notices, and no later event overtakes', async (t) => {
  const { cluster, process, ref, jobs, another } = await start({}, { dropsHints: true });
  await ref.send(WORK);
  const remote = (await another()).get('1');
  await remote.send({ type: 'job.a' });
  beforeNext(process, TRACKED_SYNC, process.disconnect);
  void ref.send({ type: 'job.b' });
  await cluster.advance();
  await remote.send({ type: 'job.c' });
  process.reconnect();
  await cluster.advance(HEARTBEAT_MS);
  cluster.limits = { 'durable.noticesBytes': 1 };
  for (const event of [GO, GO]) await remote.send(event);
  await cluster.advance(HEARTBEAT_MS);
  t.same(jobs.log, ['run', 'start', 'job.a', 'job.b', 'job.c']);
});

test('a late claim repeats no message and no snapshot', async (t) => {
  const { cluster, process, ref, stored } = await start();
  const { host } = process.backend;
  const update = t.capture(host, 'update', host.update);
  const listener = t.captureFn(() => {});
  ref.subscribe(listener);
  await Promise.all([process.get('2').send(post('1'), { create: true }), cluster.advance()]);
  host.update(update()[0]?.args[0] as Untyped);
  await cluster.advance();
  t.same([stored(), listener.calls.length], [['go'], 2]);
});

test('a reply from before the lease expired starts no job under the next lease', async (t) => {
  const { cluster, process, ref, jobs, another } = await start();
  (await process.create('2')).subscribe(() => {});
  await another();
  const { ports } = process.backend.host;
  const { request } = ports;
  let deliver: () => void = fail;
  ports.request = (shard, kind, bytes, done) => {
    ports.request = request;
    request(shard, kind, bytes, (it) => (deliver = () => done(it)));
    process.disconnect();
  };
  const sent = ref.send(WORK);
  await cluster.advance(2 * LEASE_MS);
  process.reconnect();
  await cluster.advance(HEARTBEAT_MS);
  deliver();
  await sent;
  t.same(jobs.log, ['run', 'start']);
});

test('a commit without jobs renews no lease, and its reply stops an expired callback', async (t) => {
  const { cluster, process, ref, jobs } = await start();
  await ref.send(WORK);
  for (const id of '23') {
    cluster.stall(LEASE_MS / 2);
    await process.create(id);
  }
  t.equal(jobs.log[2], 'stop');
});

test('a commit that cannot be loaded fails subscribers, and the owner reports it', async (t) => {
  const { cluster, ref, another } = await start();
  await ref.send(WORK);
  const result = outcomeOf((await another()).get('1').result());
  await (await another({ constants: { fail } })).get('1').send({ ...GO, output: fail });
  await cluster.advance();
  t.equal(await result, 'INCOMPATIBLE');
  t.match(cluster.errors[0], { code: 'INCOMPATIBLE', message: /constant 'fail'/ });
  t.same(errorCodes(cluster), ['INCOMPATIBLE']);
});

test('a listener may precede a queued creation, reject, or unsubscribe another', async (t) => {
  const { cluster, process } = await start();
  const [ref, listener] = [process.get('2'), t.captureFn(() => {})];
  void ref.send(WORK, { create: true });
  ref.subscribe(listener).unsubscribe();
  ref.on('*', async () => [second.unsubscribe(), fail()]);
  const second = ref.on('*', listener);
  await Promise.all([ref.send({ type: 'job.a' }), cluster.advance()]);
  t.same([listener.calls.length, errorCodes(cluster)], [0, ['APP']]);
});

test("a full inbox holds a callback's event back while another server is full", async (t) => {
  const { cluster, process, ref, jobs, action } = await start();
  await ref.send(WORK);
  process.backend.host.link(0).full = [VOTER_FULL, 'm/2'];
  jobs.sendBack(post('2'));
  await cluster.advance();
  t.same([action.runs, errorCodes(cluster)], [0, ['LIMIT']]);
});
