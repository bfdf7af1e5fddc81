/** The rules for the owners of jobs, leases, notices, call-only hosts and handovers. */
import { test } from 'tap';
import { HANDED_OVER, LEAVE, ORPHANED, UNSTARTED } from '../../../actors/durable/protocol.js';
import {
  BACKOFF,
  CALLER,
  type CommitFields,
  FAILED,
  KEY,
  keysOf,
  LEASE,
  LOCKED,
  OPEN,
  Shard,
  shardWith,
  WORKERS,
} from './shard.js';

/** The queues from which a host of the current deploy claims. */
const CURRENT = { machines: ['m', `${HANDED_OVER}m`] };
const MESSAGES = [{ shard: 2, key: 'm/2', body: 'x' }];

test('the host that starts jobs owns them for as long as one continues', async (t) => {
  const shard = new Shard();
  const owners = () => ['a', 'b'].filter((host) => shard.view(KEY, host).isOwner);
  t.equal(shard.commit({ jobs: 'new' }).isOwner, true);
  t.equal(shard.commit({ host: 'b', jobs: 'kept', timerInMicros: 0 }).isOwner, false);
  t.strictSame(shard.claim({ host: 'b' }), [KEY]);
  t.strictSame(shard.notices('b'), ['lost']);
  t.strictSame(owners(), ['a']);
  shard.commit({ host: 'b', jobs: 'new' });
  t.strictSame(owners(), ['b']);
  shard.run(LEAVE, { host: 'a' });
  t.strictSame(owners(), ['b']);
  shard.commit({ jobs: 'none' });
  t.strictSame(owners(), []);
});

test('another host takes over the jobs when the lease of their owner expires', async (t) => {
  const shard = shardWith({ jobs: 'new', timerInMicros: 500 }, { key: 'm/2', jobs: 'new' });
  t.strictSame(shard.at(1099).claim({ host: 'b' }), []);
  const { claims, notices, dueInMicros } = shard.at(1100).sync({ host: 'b' });
  t.strictSame(keysOf(claims.filter((it) => it.isOwner)), [KEY, 'm/2']);
  t.equal(dueInMicros, 400, 'a takeover needs no commit');
  const repeated = shard.sync({ host: 'b', lastNotice: notices.at(-1)?.number ?? 0 }).notices;
  t.strictSame(
    repeated.flatMap((it) => it.views),
    claims,
    'the reply may have been lost',
  );
  t.strictSame(shard.at(1500).sync({ host: 'b' }).abandoned, []);
});

test('a sync, a watch and a commit with jobs renew the lease', async (t) => {
  const shard = shardWith({ jobs: 'new' });
  const remaining = () => shard.dueIn({ host: 'b' });
  shard.at(1010).commit({ key: 'm/2' });
  t.equal(remaining(), 90);
  shard.at(1020).commit({ jobs: 'kept', expected: 0 });
  t.equal(remaining(), LEASE);
  shard.at(1030).watch('a', { isOn: false });
  t.equal(remaining(), LEASE);
  t.strictSame(shard.at(5000).claim(), []);
  t.equal(remaining(), LEASE);
  t.strictSame(shard.claim({ leaseMicros: 0 }), [], 'a sync never ends its own lease');
});

test('a host waits only for the leases of other hosts that own or watch', async (t) => {
  const shard = shardWith({ jobs: 'new' });
  t.equal(shard.dueIn(), Infinity);
  shard.commit();
  t.equal(shard.dueIn({ host: 'b' }), Infinity);
  shard.watch('a');
  t.equal(shard.dueIn({ host: 'b' }), LEASE);
  shard.commit({ timerInMicros: 5 });
  t.equal(shard.dueIn({ host: 'b' }), 5);
});

test('a host that leaves releases its remaining jobs at once', async (t) => {
  const shard = shardWith({ jobs: 'new' }, { key: 'm/2', jobs: 'new' }, { key: 'm/2', record: '' });
  t.equal(shard.run(LEAVE, { host: 'a' }), true);
  t.strictSame([shard.view().isOwner, shard.dueIn()], [false, 0]);
  t.equal(shard.commit({ host: 'b', jobs: 'kept' }).isOwner, true);
  t.equal(shard.dueIn({ host: 'b' }), Infinity);
});

test('a commit notifies the owner and the watchers, except its own host', async (t) => {
  const shard = shardWith({ host: 'owner', jobs: 'new' });
  for (const host of ['a', 'watcher', 'former']) t.strictSame(shard.watch(host), shard.view());
  shard.watch('former', { isOn: false });
  shard.watch('other', { key: 'm/2' });
  shard.commit({ jobs: 'kept', events: ['x'], timerInMicros: 5 });
  t.strictSame(shard.notified, ['owner', 'watcher']);
  t.strictSame(shard.sync({ host: 'owner' }).notices[1]?.views, [shard.view(KEY, 'owner')]);
  shard.commit({ record: '', events: ['y'] });
  for (const host of ['owner', 'watcher'])
    t.strictSame(shard.notices(host), ['lost', ['x'], ['y']]);
  for (const host of ['a', 'former', 'other']) t.strictSame(shard.notices(host), ['lost']);
});

test('notices repeat until they are confirmed, and end with the lease', async (t) => {
  const shard = new Shard();
  shard.watch('b');
  shard.commit({ events: ['x'] });
  shard.sync({ host: 'b' });
  t.strictSame(shard.notices('b'), ['lost', ['x']]);
  shard.commit({ events: ['y'] });
  t.strictSame([shard.notices('b'), shard.notices('b')], [[['y']], []]);
  shard.at(1100).sync();
  shard.commit({ events: ['z'] });
  t.strictSame(shard.notices('b'), ['lost']);
});

test('notices that overflow are replaced by a report of the loss', async (t) => {
  const shard = new Shard({ 'durable.noticesBytes': 2000 });
  const commit = (event: string) => shard.commit({ record: 'x'.repeat(1000), events: [event] });
  shard.watch('b');
  shard.notices('b');
  for (const event of 'wxyz') commit(event);
  t.strictSame(shard.notices('b'), ['lost', ['y'], ['z']]);
  shard.notices('b');
  commit('next');
  t.strictSame(shard.notices('b'), [['next']]);
});

test('a call-only host gets notices, but no work', async (t) => {
  const shard = new Shard();
  shard.watch(CALLER);
  shard.commit({ timerInMicros: 0, messages: MESSAGES });
  const { notices, claims, transfers, dueInMicros } = shard.sync({ host: CALLER });
  t.strictSame([notices.length, claims, transfers, dueInMicros], [2, [], [], Infinity]);
  t.equal(shard.dueIn({ host: CALLER }), Infinity);
  shard.at(1010).commit({ host: CALLER, jobs: 'new' });
  t.equal(shard.sync().dueInMicros, 90, 'its commits renew no lease');
});

test('a call-only host wakes the workers for work that is due within a lease', async (t) => {
  const cases: [CommitFields, string[]][] = [
    [{ timerInMicros: LEASE - 1 }, [WORKERS]],
    [{ jobs: 'new' }, [WORKERS]],
    [{ messages: MESSAGES }, [WORKERS]],
    [{ timerInMicros: LEASE }, []],
    [{ isFinished: true, jobs: 'new', timerInMicros: 1 }, []],
  ];
  for (const [fields, notified] of cases) {
    const shard = new Shard();
    t.hasStrict(shard.commit({ host: CALLER, ...fields }), {
      isOwner: false,
      dueInMicros: Infinity,
    });
    t.strictSame(shard.notified, notified);
    t.equal(shard.advance(1000).view().record, 'record');
  }
});

test('a worker gets the jobs of a call-only host with their events, once', async (t) => {
  const shard = shardWith(
    { host: CALLER, jobs: 'new', events: ['x'] },
    { host: CALLER, jobs: 'kept', events: ['y', 'z'] },
  );
  const { heapBytes } = shard;
  shard.commit({ jobs: 'kept' });
  t.equal(shard.heapBytes, heapBytes, 'a commit without events holds nothing');
  t.strictSame(shard.notices('b'), ['lost', [UNSTARTED, 'x', 'y', 'z']]);
  t.equal(shard.view(KEY, 'b').isOwner, true);
  shard.commit({ host: CALLER, jobs: 'kept', events: ['for b'] });
  shard.run(LEAVE, { host: 'b' });
  shard.commit({ host: CALLER, jobs: 'kept', events: ['for c'] });
  t.strictSame(shard.notices('c'), ['lost', [ORPHANED, 'for c']]);
});

test('held events are dropped with their jobs', async (t) => {
  const endings: CommitFields[] = [{ jobs: 'none' }, { jobs: 'new' }, { jobs: 'kept', record: '' }];
  for (const ending of endings) {
    const last = { host: CALLER, ...ending };
    const shard = shardWith({ host: CALLER, jobs: 'new', events: ['x'] }, last);
    t.equal(shard.heapBytes, shardWith({}, last).heapBytes);
  }
});

test('at the limit of held events, only calls that may add to them are refused', async (t) => {
  const shard = new Shard({ 'durable.heldBytes': 2000 });
  const events = ['x'.repeat(1000)];
  const call = (fields: CommitFields) =>
    shard.commit({ host: CALLER, jobs: 'kept', isRefusable: true, ...fields }).status;
  t.strictSame([call({ events }), call({ events }), call({ events })], ['done', 'done', 'full']);
  t.equal(call({ record: LOCKED }), 'full');
  t.equal(call({}), 'done');
  t.equal(call({ events, key: 'm/2' }), 'done');
  t.equal(call({ events, isRefusable: false }), 'done');
  t.equal(call({ events, jobs: 'new' }), 'done');
});

test('a handover undoes a claim, and leaves the instance to the current deploy', async (t) => {
  const shard = shardWith({ timerInMicros: 0 });
  const [view] = shard.sync().claims;
  t.strictSame(shard.handOver(), { status: 'done', view });
  t.strictSame(shard.notified, [WORKERS]);
  t.strictSame(shard.claim(), []);
  const { claims, abandoned } = shard.sync(CURRENT);
  t.strictSame([claims, abandoned], [[view], []]);
});

test('a handover keeps the timer, ends a reservation, and lasts until a commit', async (t) => {
  const shard = shardWith({ timerInMicros: 50 });
  shard.commit({ host: 'b', expected: 0, conflicts: 2 });
  shard.handOver();
  t.strictSame([shard.dueIn(), shard.dueIn(CURRENT)], [Infinity, 50]);
  t.equal(shard.commit({ timerInMicros: 50 }).status, 'done');
  t.equal(shard.dueIn(), 50);
});

test('a handover of a changed, finished or missing instance has no effect', async (t) => {
  const cases = [
    [shardWith({}, {}), 'conflict'],
    [shardWith({ isFinished: true }), 'done'],
    [new Shard(), 'done'],
  ] as const;
  for (const [shard, status] of cases) {
    const view = shard.view();
    t.strictSame(shard.handOver({ expected: 1, record: 'steps' }), { status, view });
    t.strictSame(shard.notified, []);
  }
});

test('a handover releases the jobs of its host, with their events', async (t) => {
  const cases: [given: string[], passedOn: string[]][] = [
    [[], [ORPHANED]],
    [['x'], [ORPHANED, 'x']],
    [
      [UNSTARTED, 'x'],
      [UNSTARTED, 'x'],
    ],
  ];
  for (const [events, passedOn] of cases) {
    const shard = shardWith({ jobs: 'new' });
    const version = shard.view().version + 1;
    t.hasStrict(shard.handOver({ events }).view, { version, isOwner: false, record: 'record' });
    t.strictSame(shard.notices('b', CURRENT.machines), ['lost', passedOn]);
  }
});

test('a handover leaves jobs that continue with their owner', async (t) => {
  for (const fields of [{ keepsJobs: true }, { host: 'b' }]) {
    const shard = shardWith({ jobs: 'new' });
    const before = [shard.view(), shard.heapBytes];
    shard.handOver({ ...fields, events: ['x'] });
    t.strictSame([shard.view(), shard.heapBytes], before);
    t.equal(shard.dueIn(CURRENT), Infinity);
    shard.run(LEAVE, { host: 'a' });
    shard.handOver(fields);
    t.equal(shard.dueIn(CURRENT), 0, 'jobs without an owner stay due');
    shard.claim(CURRENT);
    shard.run(LEAVE, { host: 'a' });
    t.equal(shard.dueIn(), Infinity, 'a takeover does not end the handover');
  }
});

test('steps and messages that are handed over are due, unless the instance is held', async (t) => {
  for (const [record, dueIn] of [
    [OPEN, 0],
    [BACKOFF, 500],
  ] as const) {
    const withSteps = shardWith({ record, timerInMicros: 500 });
    const steps = { record: `${record} steps` };
    t.hasStrict(withSteps.handOver(steps).view, { ...steps, version: 2 });
    const withMessage = shardWith({ record, timerInMicros: 500 });
    withMessage.receive('x');
    withMessage.handOver();
    for (const shard of [withSteps, withMessage]) {
      t.equal(shard.dueIn(CURRENT), dueIn);
      t.equal(shard.sync(CURRENT).dueInMicros, dueIn || LEASE, 'a claim only postpones them');
    }
  }
});

test('a handover stores the steps of a failed instance, and keeps its expiry', async (t) => {
  const shard = shardWith({ record: FAILED, isFinished: true, jobs: 'new', timerInMicros: 50 });
  t.equal(shard.handOver({ record: `${FAILED} steps` }).view.record, `${FAILED} steps`);
  t.equal(shard.machine.dueMicros(), 1050);
});

test('an outdated host without capacity does not claim an instance back', async (t) => {
  const shard = shardWith({ timerInMicros: 0 }, { key: 'm/2', timerInMicros: 0 });
  shard.watch('a');
  shard.handOver();
  t.strictSame(shard.claim({ claimsMax: 0 }), []);
  t.strictSame(shard.claim({ claimsMax: 0, ...CURRENT }), [KEY]);
});
