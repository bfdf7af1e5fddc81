/** The contents of single commits after failures, expired locks, deploys and backpressure. */
import { test } from 'tap';
import { withEnvelope, withTime } from '../../../../actors/durable/messages.js';
import type { RecordHeader } from '../../../../machines/durable/header.js';
import { instanceRef } from '../../../../src/entry/durable.js';
import { Batch } from '../../../../src/services/durable/instance/batch.js';
import type { Request } from '../../../../src/services/durable/instance/calls.js';
import { settingsOf } from '../../../../src/services/durable/options.js';
import {
  failureIdOf,
  headerOf,
  recordOf,
  runnable,
  stateOf,
  tokenOf,
} from '../../../../src/services/durable/record/header.js';
import { encode } from '../../../../src/services/durable/record/values.js';
import { JOB_UPDATE, rejectionOf } from '../../../../src/services/durable/xstate/jobs.js';
import { fail, GO, Jobs, KEEP, LEASE_MS, type Untyped, untyped } from '../fixtures.js';

const { createMachine, enqueueActions, raise, sendTo } = untyped;

const WAKE = { type: 'wake' } as const;
const READ = { type: 'read' } as const;
const RETRY = { type: 'retry' } as const;
const RESTART = { type: 'recovery', phase: 'running' } as const;
const REJECTION = { type: 'signal', signal: rejectionOf(1, new Error('declined')) } as const;
const LARGE = 'x'.repeat(9_000);
const UNSTORABLE = new WeakMap();

const send = (type: string, data?: unknown): Request => ({ type: 'send', event: { type, data } });
const timer = (type: string, delay = 0) => send('later', { type, delay });
const signal = (fields: Untyped): Request => ({ type: 'signal', signal: fields });
const event = (type: string, data?: unknown) => signal({ to: 0, from: 2, event: { type, data } });

function result(type: string, data?: unknown, to = 1): Request {
  const snapshot = { status: 'done', output: { type, data } };
  return signal({ to, isResult: true, event: { type: JOB_UPDATE, snapshot } });
}

/** A record with two jobs. Each word in the type of an event or a result names an action. */
class Stored {
  view: Untyped = { record: '', version: 0, nowMicros: 1_000_000, inbox: [], idempotencyKeys: [] };
  options: Untyped;
  batch!: Batch;
  settledMicros = Infinity;
  throwsAt = 'bad';
  actions = 0;

  constructor(options = {}, config = {}) {
    this.deploy(config, options).run({ type: 'create', input: undefined });
  }

  deploy(config: object, options = {}): this {
    const actions = enqueueActions(({ context, event, enqueue }: Untyped) => {
      const { type, data } = event.output ?? event;
      if (type === 'later') return enqueue.raise(data, { delay: data.delay });
      enqueue.assign({ notes: [...context.notes, type] });
      for (const word of type.split(' ')) {
        if (word === this.throwsAt) enqueue.assign(fail);
        if (word === 'act') enqueue(() => this.actions++);
        if (word === 'keep') enqueue.assign(() => ({ data }));
        if (word === 'mail') enqueue.sendTo(instanceRef('m', context.data ?? 'full'), GO);
        if (word === 'spawn') enqueue.spawnChild('job', { id: 'new' });
        if (word === 'forward') enqueue.sendTo('new', GO);
      }
    });
    const on = { '*': { guard: ({ event }: Untyped) => !event.error, actions } };
    const invoke = ['a', 'b'].map((id) => ({ id, src: 'job' }));
    const actors = { job: new Jobs().promise };
    const m = createMachine({ context: { notes: [] }, invoke, on, ...config }, { actors });
    const settings = settingsOf({ machines: { m }, history: true, ...KEEP, ...options });
    this.options = {
      ...settings,
      repeatActions: settings.repeatActions.get('m') ?? false,
      key: 'm/1',
      definition: settings.definitions.get('m'),
      maxRecordBytes: 8_000,
      fullInboxes: () => ['m/full'],
      randomName: () => (500).toString(36),
    };
    return this;
  }

  /** Commits one batch. If that takes a lock, the next batch finds the lock expired. */
  commit(...requests: Request[]): this {
    const { options, view, settledMicros } = this;
    return this.#store(Batch.run(options, view, undefined, requests, 'detect', settledMicros));
  }

  run(...requests: Request[]): this {
    const { batch } = this.commit(...requests);
    return batch.header.hold?.type === 'locked' ? this.#store(batch.runActions(requests)) : this;
  }

  /** Fixes the bug, and takes all waiting steps. */
  repair(): this {
    this.throwsAt = '';
    this.run(RETRY);
    for (let left = 8; left > 0; left--) this.run(WAKE);
    return this;
  }

  skip(failureId = failureIdOf(this.batch.header)): this {
    return this.run({ type: 'skip', failureId });
  }

  abandon(version = this.view.version): this {
    return this.run({ type: 'abandoned', version });
  }

  wait(ms: number): this {
    this.view.nowMicros += 1000 * ms;
    return this;
  }

  mail(type: string, sentMicros = this.view.nowMicros): this {
    this.view.inbox.push(withTime(withEnvelope(encode([0, { type }]), 0, false), sentMicros));
    return this;
  }

  edit(change: Partial<Record<keyof RecordHeader, Untyped>>): this {
    this.view.record = recordOf({ ...this.batch.header, ...change }, stateOf(this.view.record));
    return this;
  }

  /** The stored state, and the output of the last batch. */
  get outcome() {
    const { draft, record, results } = this.batch;
    const { errors } = this.batch.lifecycle;
    const header = headerOf(this.view.record);
    const { pending, hold, attempts } = header;
    return {
      writes: record !== undefined,
      notes: draft.tree?.snapshot.context.notes.join(),
      results: results.map((it: Untyped) => it?.code ?? 'ok').join(),
      errors: errors.map(({ code }) => code).join(),
      history: draft.recorder?.steps.map((it) => JSON.parse(`${Buffer.from(it)}`)[0]).join(),
      snapshots: draft.snapshots.length,
      jobs: runnable(draft.tree?.jobs ?? [], header).length,
      actions: this.actions,
      pending: pending.length,
      attempts,
      hold: hold?.type ?? 'none',
      backoffMs: hold?.type === 'backoff' ? (hold.untilMicros - this.view.nowMicros) / 1000 : 0,
    };
  }

  #store(batch: Batch): this {
    this.batch = batch;
    const { record } = batch;
    const { consumed } = batch.steps;
    if (record === undefined) return this;
    const { version, nowMicros: committedMicros } = this.view;
    const inbox = this.view.inbox.slice(consumed);
    this.view = { ...this.view, record, inbox, committedMicros, version: version + 1 };
    return this;
  }
}

const failing = (type = 'bad') => new Stored().run(timer(type)).wait(100).run(WAKE);
const interrupted = (...requests: Request[]) => new Stored().commit(...requests).run(WAKE);

test('a result or an event whose step fails is stored, refused, or fails its job', async (t) => {
  for (const [request, expected] of [
    [result('bad', UNSTORABLE), { pending: 1, jobs: 1, attempts: 1 }],
    [result('act bad'), { actions: 1, hold: 'suspended' }],
    [result('act keep', LARGE), { actions: 0, errors: 'LIMIT,INSTANCE_FAILED' }],
    [result('mail'), { pending: 1, attempts: 0, errors: 'LIMIT' }],
    [result('mail', UNSTORABLE), { results: 'LIMIT,ok', writes: false }],
    [event('mail', UNSTORABLE), { results: 'LIMIT,ok', writes: false }],
    [event('keep', LARGE), { results: 'LIMIT,ok', history: 'actor', writes: true, errors: '' }],
  ] as const) {
    t.hasStrict(new Stored().run(request, READ).outcome, expected);
  }
  t.equal(new Stored().run(event('mail')).wait(LEASE_MS).run(WAKE).outcome.pending, 1);
  t.equal(new Stored({}, { on: { '*': {} } }).run(REJECTION).outcome.errors, '');
  t.equal(new Stored().run({ type: 'delete' }).run(result('a'), WAKE).outcome.results, 'ok,ok');
});

test('a blocked instance keeps one result of each running job', async (t) => {
  const blocked = failing().run(result('a'), result('again'), result('unknown', 0, 9));
  t.hasStrict(blocked.outcome, { pending: 2, jobs: 1 });
  t.equal(blocked.run(result('b', 0, 2)).repair().outcome.notes, 'bad,a,b');
  const failed = new Stored().run(REJECTION, result('b', 0, 2)).run(RETRY);
  t.hasStrict(failed.outcome, { snapshots: 1, history: 'retry' });
  t.equal(failed.outcome.jobs, 2, 'a job that the failure has stopped runs again');
});

test('calls and events try a step early, which counts only if it runs actions', async (t) => {
  t.equal(failing().outcome.backoffMs, LEASE_MS);
  const notes = [READ, event('a'), WAKE].map((request) => {
    return Object.assign(failing(), { throwsAt: '' }).run(request).outcome.notes;
  });
  t.same(notes, ['bad', 'bad,a', '']);
  const later = Object.assign(failing('bad act worse'), { throwsAt: 'worse' }).run(READ);
  t.hasStrict(later.outcome, { hold: 'suspended', history: 'timer,suspension' });
  const shared = new Stored().run(timer('act'), timer('bad')).run(WAKE);
  t.equal(shared.outcome.hold, 'backoff', 'the actions of an earlier step do not count');
});

test('an abandoned claim counts once, and delays the next attempt', async (t) => {
  const it = new Stored();
  t.notOk(it.abandon().outcome.writes, 'no step is due');
  t.notOk(it.run(timer('a')).abandon(0).outcome.writes, 'the claim is for an older version');
  for (const leases of [0, 0.5, 1, 2]) {
    t.equal(it.wait(100).abandon().outcome.backoffMs, leases * LEASE_MS);
  }
  t.equal(it.abandon().outcome.hold, 'suspended');
  t.notOk(it.abandon().outcome.writes);
  t.equal(it.run(RETRY).abandon().outcome.hold, 'suspended');
});

test('retry() and skip() affect only the failure that their caller saw', async (t) => {
  t.equal(failing().run(RETRY).run(WAKE).outcome.hold, 'backoff');
  t.equal(failing('act bad').run(result('bad')).skip().run(WAKE).outcome.hold, 'backoff');
  const twice = failing().mail('bad');
  const seen = failureIdOf(twice.batch.header);
  t.notOk(twice.skip().wait(1).run(WAKE).skip(seen).outcome.writes);
  const recovery = { below: 3, restarts: 4, restartsAlone: 2 };
  const exhausted = failing('act bad').edit({ recovery }).run(RESTART);
  t.hasStrict(exhausted.outcome, { errors: '', jobs: 0 });
  t.hasStrict(exhausted.skip().outcome, { pending: 0, jobs: 2 });
  t.equal(interrupted(event('act')).skip().outcome.pending, 0);
});

test('interrupted steps continue one by one, and a lost result runs its job again', async (t) => {
  const it = interrupted(event('act'), event('b')).run(RETRY).run(send('c'));
  t.hasStrict(it.outcome, { notes: 'act', results: '' });
  t.equal(it.commit(send('act')).run(WAKE).skip().outcome.hold, 'suspended');
  t.hasStrict(interrupted(result('act', UNSTORABLE)).repair().outcome, { hold: 'none', jobs: 2 });
  const migrated = interrupted(event('act')).deploy({ version: '2' }).run(WAKE);
  t.equal(tokenOf(migrated.view.record), undefined, 'a late commit cannot undo a migration');
});

test('a late message overtakes a waiting timer, but not a failed or interrupted one', async (t) => {
  const fixed = Object.assign(failing(), { throwsAt: '' });
  t.equal(fixed.mail('a', 0).run(READ).outcome.notes, 'bad,a');
  const retried = failing().run(RETRY).mail('a', 0).run(WAKE);
  t.hasStrict(retried.outcome, { notes: 'a', pending: 1, attempts: 0 });
  const it = new Stored().run(timer('act'), timer('b')).commit(WAKE).run(WAKE);
  t.equal(it.mail('c', 0).run(event('d')).skip().skip().repair().outcome.notes, 'c,d');
});

test('a due timer waits for a flush, and a restart of jobs alone does not fire it', async (t) => {
  const it = new Stored().run(timer('act'));
  t.equal(it.run(RESTART).actions, 0);
  it.settledMicros = 0;
  t.hasStrict(it.run(send('a')).outcome, { writes: false, results: '' });
  t.equal(it.run(RETRY).outcome.results, 'ok');
  it.settledMicros = it.view.nowMicros;
  t.equal(it.run(RESTART, send('a')).outcome.notes, 'act,a');
  t.equal(new Stored().wait(100).run(timer('a', 10), send('bad')).run(WAKE).outcome.notes, '');
});

test('an event for a new job ends a batch, but starves no message or call', async (t) => {
  const it = new Stored().run(timer('spawn forward')).mail('a').mail('forward').mail('b');
  t.same([it.run(WAKE).batch.steps.consumed, it.run(WAKE).batch.steps.consumed], [1, 2]);
  const called = new Stored().run(timer('a')).mail('spawn forward', 0).run(send('b'), send('c'));
  t.equal(called.outcome.notes, 'spawn forward,a,b');
});

test('later jobs inherit no restarts after a result or a message', async (t) => {
  const it = new Stored().run(RESTART).run(result('a'), result('spawn', 0, 2));
  t.equal(it.batch.header.recovery, undefined);
  it.edit({ recovery: { below: 3, sources: ['job'] } });
  t.equal(it.mail('a').run(WAKE).batch.header.recovery, undefined);
});

test('a migration is committed before a lock, and only if the machine has changed', async (t) => {
  const it = new Stored();
  t.notOk(it.run({ type: 'upgrade' }).outcome.writes);
  it.deploy({ version: '2' }).commit(send('act'));
  t.hasStrict(it.outcome, { history: 'migration', hold: 'none', results: '' });
  let calls = 0;
  it.deploy({ version: '3' }, { migrate: { m: (old: unknown) => (calls++ ? fail() : old) } });
  it.run(send('act'), READ, { type: 'delete' });
  t.hasStrict(it.outcome, { results: 'INCOMPATIBLE,INCOMPATIBLE', writes: false });
});

test('a timer whose delay a deploy changes keeps its place among waiting steps', async (t) => {
  const after = (ms: number) => ({ after: { [ms]: { actions: raise({ type: 'c' }) } } });
  for (const late of [[], ['d']]) {
    const it = new Stored({}, after(10)).run(timer('a', 5), result('bad')).wait(5).run(event('b'));
    it.wait(10).run(WAKE, ...late.map((type) => event(type)));
    it.mail('e').deploy(after(11)).repair();
    t.equal(it.outcome.notes, ['bad', ...'abc', ...late, 'e'].join());
  }
});

test('after a rollback, an event without handlers is checked at the time of its sending', async (t) => {
  // Without its shape, the deploy may have handled any event.
  const period = { addedMicros: 1_000_000, rolledBackMicros: 1_005_000 };
  const deploy = { id: 'later', logics: new Map(), ...period };
  for (const [delayMicros, hold] of [
    [undefined, 'none'],
    [8_000, 'backoff'],
  ] as const) {
    const it = new Stored().wait(10);
    it.options.standing = () => ({ newer: [], writers: [deploy] });
    const body = encode([0, { type: 'a' }, undefined, 'm/2', undefined, delayMicros]);
    it.view.inbox.push(withTime(withEnvelope(body, 0, false), it.view.nowMicros));
    t.equal(it.run(WAKE).outcome.hold, hold);
  }
});

test('limits refuse only the steps that exceed them, and no migration or skip()', async (t) => {
  t.equal(new Stored().run(send('keep', 'other'), send('act mail')).outcome.results, 'ok,ok');
  t.equal(new Stored({}, { entry: () => {} }).outcome.results, 'ok');
  const actions = sendTo(instanceRef('m', 'full'), GO);
  const missing = new Stored({}, { entry: actions });
  missing.options.fullInboxes = (hasCaller: boolean) => (hasCaller ? ['m/full'] : []);
  t.equal(missing.run({ type: 'create', input: 0 }).outcome.results, 'LIMIT');
  const chart = (a: object) => ({ initial: 'a', states: { a, b: {} } });
  const old = new Stored({}, chart({})).deploy(chart({ always: { target: 'b', actions } }));
  t.hasStrict(old.run(READ).outcome, { results: 'ok', history: 'migration' });
  const large = new Stored().mail('bad').run(WAKE);
  large.options.maxRecordBytes = 1;
  t.equal(large.skip().outcome.hold, 'none');
});

test('a send that backpressure refuses leaves no trace in the history', async (t) => {
  const { batch, outcome } = new Stored().run(send('mail'), send('next'));
  const steps = batch.draft.recorder?.steps.map((it) => JSON.parse(Buffer.from(it).toString()));
  t.equal(outcome.results, 'LIMIT,ok');
  t.same(
    steps?.map(([, event]) => event.type),
    ['next'],
  );
});
