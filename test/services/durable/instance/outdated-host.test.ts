/** The calls, jobs and failures of a process whose machine has a later deploy. */
import { test } from 'tap';
import { COMMIT, HAND_OVER, PLAIN_COMMIT } from '../../../../actors/durable/protocol.js';
import { NO_HEADER, type RecordHeader } from '../../../../machines/durable/header.js';
import { registerStart } from '../../../../src/services/durable/api/reloads.js';
import { call } from '../../../../src/services/durable/host/calls.js';
import type { Request } from '../../../../src/services/durable/instance/calls.js';
import { headerOf, recordOf, stateOf } from '../../../../src/services/durable/record/header.js';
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
  ROLLBACK_MS,
  storedView,
  touch,
  untyped,
} from '../fixtures.js';
import { TestCluster } from '../test-cluster.js';

const { assign, createMachine, raise, sendTo } = untyped;

const NOTED = { actions: note };
const VERSION_2 = { version: '2' };
const on = {
  go: NOTED,
  broken: { actions: assign(fail) },
  tell: { actions: sendTo('callback', GO) },
  cancel: { actions: untyped.stopChild('promise') },
};
const NEW_EVENT = { on: { ...on, added: NOTED } };

/** Creates an instance with the named jobs, and then deploys an edit that writes it. */
async function rollOut(edit: object, names: readonly string[] = [], rest = {}) {
  const cluster = new TestCluster();
  const invoke = names.map((src) => ({ id: src, src, onDone: NOTED }));
  const start = async (change: object) => {
    const jobs = new Jobs();
    const actors = { promise: jobs.promise, callback: jobs.callback };
    const machine = createMachine({ version: '1', invoke, on, ...rest, ...change }, { actors });
    return { ...(await deploy(cluster, machine, { maxAttempts: 1 })), jobs };
  };
  const old = await start({});
  const ref = await old.create('1');
  const next = await start(edit);
  await touch(next);
  return { cluster, old, ref, next };
}

test('of the calls in one batch, only those that the deploy affects are refused', async (t) => {
  const { ref, next } = await rollOut(NEW_EVENT);
  const sends = ['go', 'added', 'broken', 'go', 'added'].map((type) => ref.send({ type }));
  t.same(await Promise.all(sends.map(outcomeOf)), [
    'ok',
    'INCOMPATIBLE',
    'STEP_FAILED',
    'ok',
    'INCOMPATIBLE',
  ]);
  t.same(await Promise.all([ref.retry(), ref.skip()].map(outcomeOf)), ['ok', 'ok']);
  t.same(await notesOf(next), ['go', 'go']);
});

test('an instance that the process cannot load can still be deleted', async (t) => {
  const { cluster, ref } = await rollOut(VERSION_2);
  t.equal(await outcomeOf(ref.timers()), 'INCOMPATIBLE');
  const calls = [ref.send(GO), ref.delete(), ref.getSnapshot()];
  t.same(await Promise.all(calls.map(outcomeOf)), ['INCOMPATIBLE', 'ok', 'NOT_FOUND']);
  t.equal(storedView(cluster).record, '');
});

test('a refusal does not rest on a cached state or a cached order of deploys', async (t) => {
  const chart = (a: object) => ({
    initial: 'a',
    states: { a: { on: { leave: 'b' }, ...a }, b: {} },
  });
  const { ref, next } = await rollOut(chart({ after: { 500: {} } }), [], chart({}));
  t.equal(await outcomeOf(ref.getSnapshot()), 'INCOMPATIBLE');
  await next.get('1').send({ type: 'leave' });
  t.equal(await outcomeOf(ref.send(GO)), 'ok');
});

test('only the later deploy counts and ends a failure', async (t) => {
  const entry = raise({ type: 'broken' }, { delay: 100 });
  const { cluster, ref, next } = await rollOut(NEW_EVENT, [], { entry });
  next.disconnect();
  await cluster.advance(2 * LEASE_MS);
  t.equal(headerOf(storedView(cluster).record).attempts, 0);
  t.match(cluster.errors, [{ message: /have waited a lease/ }]);
  next.reconnect();
  await cluster.advance(HEARTBEAT_MS);
  for (const call of ['retry', 'skip'] as const)
    t.equal(await outcomeOf(ref[call]()), 'INCOMPATIBLE');
  t.equal(await outcomeOf(ref.send(GO)), 'SUSPENDED');
});

test('jobs stay if the instance still loads, or if all are running promises', async (t) => {
  const cases: [object, jobs: string[], event: string, oldLog: string, nextLog: string][] = [
    [VERSION_2, ['promise'], 'go', 'run', ''],
    [VERSION_2, ['promise'], 'cancel', 'run,abort', ''],
    [VERSION_2, ['callback'], 'tell', 'start,stop', 'start,go'],
    [VERSION_2, ['promise', 'callback'], 'go', 'run,start,shutdown,stop', 'run,start'],
    [NEW_EVENT, ['callback'], 'tell', 'start,go', ''],
  ];
  for (const [edit, names, type, ...logs] of cases) {
    const { cluster, old, next } = await rollOut(edit, names);
    await next.get('1').send({ type });
    await cluster.advance(2 * LEASE_MS);
    t.same([`${old.jobs.log}`, `${next.jobs.log}`], logs, `${names} after ${type}`);
    t.same(errorCodes(cluster), []);
  }
});

test('a callback keeps running while its new events are handed over in order', async (t) => {
  const { cluster, old, next } = await rollOut(NEW_EVENT, ['callback']);
  for (const type of ['go', 'added', 'go', 'added']) old.jobs.sendBack({ type });
  await cluster.advance(2 * LEASE_MS);
  t.same(await notesOf(next), ['go', 'added', 'go', 'added']);
  t.same([old.jobs.log, next.jobs.log, errorCodes(cluster)], [['start'], [], []]);
});

test('a result is handed over after a conflict, and behind an overdue timer', async (t) => {
  const entry = raise(GO, { delay: 3_000 });
  const { cluster, old, next } = await rollOut(VERSION_2, ['promise'], { entry });
  await cluster.advance(HEARTBEAT_MS);
  cluster.dropsHints = true;
  await next.get('1').send(GO);
  cluster.stall(2_000);
  old.jobs.resolve(7);
  await cluster.advance(LEASE_MS);
  t.same([await notesOf(next), next.jobs.log], [['go', 'go', 7], []]);
});

test('a result does not reach a new instance with the same id', async (t) => {
  const { cluster, old, next } = await rollOut(VERSION_2, ['promise']);
  cluster.dropsHints = true;
  await next.get('1').delete();
  await next.create('1');
  old.jobs.resolve('stale');
  await cluster.advance(LEASE_MS);
  next.jobs.resolve(7);
  await cluster.advance();
  t.same([await notesOf(next), next.jobs.runs.length], [[7], 1]);
});

test('a promise runs again if its result cannot be handed over', async (t) => {
  const { cluster, old, next } = await rollOut(VERSION_2, ['promise']);
  old.jobs.resolve(fail);
  await cluster.advance(LEASE_MS);
  t.same([next.jobs.log, errorCodes(cluster)], [['run'], []]);
});

test('an event that cannot be handed over is reported', async (t) => {
  const { cluster, old, next } = await rollOut(NEW_EVENT, ['callback']);
  old.jobs.sendBack({ type: 'added', run: fail });
  await cluster.advance();
  t.match(cluster.errors, [{ message: /'added' was dropped/ }]);
  loseRequests(old, 'request', (code) => code === HAND_OVER.code);
  old.jobs.sendBack({ type: 'added' });
  await cluster.advance(LEASE_MS);
  t.same(
    [errorCodes(cluster), await notesOf(next), old.jobs.log],
    [['INCOMPATIBLE', 'TIMEOUT'], [], ['start']],
  );
});

test('a rollback keeps an event that was handed over, without counting attempts', async (t) => {
  const { cluster, old, ref, next } = await rollOut(NEW_EVENT, ['callback']);
  next.kill();
  old.jobs.sendBack({ type: 'added' });
  await cluster.advance(2 * ROLLBACK_MS);
  await t.rejects(ref.send(GO), { code: 'STEP_FAILED', message: /'added', whose handler/ });
  await ref.skip();
  t.equal(await outcomeOf(ref.send(GO)), 'ok');
});

test('a host that a hot reload has replaced claims no timers', async (t) => {
  const cluster = new TestCluster();
  const machine = createMachine({ after: { 100: NOTED } });
  await cluster.start(machine, {}, 'test', { isSuperseded: () => true }).create('1');
  const { version } = storedView(cluster);
  await cluster.advance(LEASE_MS);
  t.equal(storedView(cluster).version, version);
});

test('the last start of a machine supersedes the others, and may undo their edits', async (t) => {
  const start = (id: string, store = 'store', machine = 'm') =>
    registerStart({ store, machines: [machine], deploys: new Map([[machine, id]]) });
  const starts = [start('a'), start('b')];
  const others = [start('a', 'other store'), start('a', 'store', 'other machine')];
  const roles = () => starts.map((it) => `${it.deployRole('m')} ${it.isSuperseded('m')}`);
  t.same(roles(), ['running true', 'running false']);
  starts.push(start('a'));
  t.same(roles(), ['alone true', 'replaced true', 'alone false']);
  starts.pop()?.end();
  t.same(roles(), ['running true', 'running false']);
  for (const it of [...starts, ...others]) it.end();
});

test('too many waiting steps prevent the hand-over of an event, but not of a result', async (t) => {
  const { cluster, old, next } = await rollOut(NEW_EVENT, ['promise', 'callback']);
  next.disconnect();
  cluster.limits = { 'durable.pendingEvents': 1 };
  for (const type of ['added', 'added']) old.jobs.sendBack({ type });
  old.jobs.resolve(7);
  await cluster.advance();
  const { pending } = headerOf(storedView(cluster).record);
  t.same(
    pending.map((it) => 'job' in it && it.job !== undefined),
    [false, true],
  );
  next.reconnect();
  t.same([await notesOf(next), errorCodes(cluster)], [['added', 7], ['INCOMPATIBLE']]);
});

/** Gives the instance the header that a process of the later deploy would leave behind. */
function storeHeader(cluster: TestCluster, header: Partial<RecordHeader>): string {
  const { key, version: expected, record: state } = storedView(cluster);
  const record = recordOf({ ...NO_HEADER, ...header }, stateOf(state));
  cluster.store.ask(0, COMMIT, {
    ...PLAIN_COMMIT,
    host: 'next',
    key,
    expected,
    record,
    jobs: 'kept',
  });
  return record;
}

test('no event is handed over while the holder of an expired lock may commit', async (t) => {
  const { cluster, old, next } = await rollOut(VERSION_2, ['promise']);
  next.disconnect();
  const record = storeHeader(cluster, {
    hold: { type: 'locked', token: 'a', forMicros: 0, steps: 0 },
  });
  old.jobs.resolve(7);
  await cluster.advance();
  t.equal(storedView(cluster).record, record);
});

test('only the later deploy counts abandoned claims, and ends failed loads', async (t) => {
  const { cluster, old, ref, next } = await rollOut(NEW_EVENT, [], { after: { 100: NOTED } });
  next.disconnect();
  cluster.stall(100);
  const run = (request: Request) => outcomeOf(call(old.backend, 'm/1', {}, () => request));
  t.equal(await run({ type: 'upgrade' }), 'INCOMPATIBLE');
  await run({ type: 'abandoned', version: storedView(cluster).version });
  t.equal(headerOf(storedView(cluster).record).attempts, 0);
  storeHeader(cluster, { loading: { attempts: 1, migration: '' } });
  t.equal(await outcomeOf(ref.send(GO)), 'INCOMPATIBLE');
});
