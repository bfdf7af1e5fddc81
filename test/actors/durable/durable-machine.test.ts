/** The rules for commits, reservations, timers, claims, expiry and snapshots. */
import { test } from 'tap';
import { concatenate } from '../../../actors/codec/bytes.js';
import { MalformedMessage } from '../../../actors/codec/fields.js';
import { DurableMachine } from '../../../actors/durable/durable-machine.js';
import {
  ANNOUNCE,
  COMMIT,
  encodeRequest,
  IDEMPOTENCY_KEYS_MAX,
  idOf,
  keyOf,
  machineOf,
  READ,
  RESERVE,
  ROLL_CALL,
  SYNC,
  shardOf,
  TRACKED_COMMIT,
  TRACKED_POLL,
  VOTER_FULL,
} from '../../../actors/durable/protocol.js';
import { FrozenTable } from '../../../actors/rsm/frozen-table.js';
import { withLimitValues } from '../../limit-values.js';
import {
  BACKOFF,
  CALLER,
  COMMIT_DEFAULTS,
  type CommitFields,
  FAILED,
  KEY,
  keysOf,
  LEASE,
  LOCKED,
  OPEN,
  Shard,
  SYNC_DEFAULTS,
  shardWith,
  snapshotOf,
} from './shard.js';

test('a commit stores its record with a new version and the time', async (t) => {
  const shard = new Shard();
  const common = { version: 1, isOwner: false };
  t.strictSame(shard.commit(), {
    ...common,
    status: 'done',
    nowMicros: 1000,
    dueInMicros: Infinity,
    views: [],
  });
  t.strictSame(shard.at(1010).view(), {
    ...common,
    key: KEY,
    record: 'record',
    committedMicros: 1000,
    nowMicros: 1010,
    idempotencyKeys: [],
    inbox: [],
  });
  shard.run(COMMIT, { ...COMMIT_DEFAULTS, expected: 1, record: 'next' });
  t.hasStrict(shard.view(), { version: 2, record: 'next', committedMicros: 1010 });
});

test('a commit at another version changes nothing, and returns the current view', async (t) => {
  t.equal(new Shard().commit({ expected: 1 }).status, 'conflict');
  for (const record of [OPEN, LOCKED]) {
    const shard = shardWith({}, { record });
    const before = snapshotOf(shard.machine);
    for (const expected of [0, 1, 3]) {
      const { status, views } = shard.commit({ expected });
      t.strictSame([status, views], ['conflict', [shard.view()]]);
    }
    t.strictSame(snapshotOf(shard.machine), before);
  }
});

test('a commit cannot overtake a timer that is due', async (t) => {
  t.equal(new Shard().commit({ beforeMicros: 1000 }).status, 'conflict');
  t.equal(new Shard().commit({ beforeMicros: 1001 }).status, 'done');
});

test('versions keep growing after a delete and after a restore from a backup', async (t) => {
  const shard = shardWith({}, { record: '' });
  t.hasStrict(shard.view(), { record: '', version: 2, committedMicros: 0 });
  t.hasStrict(shard.commit({ record: '' }), { status: 'done', dueInMicros: Infinity });
  t.equal(shard.commit().version, 4);
  shard.machine.raiseVersions(50);
  shard.machine.raiseVersions(20);
  t.equal(shard.commit().version, 51);
});

test('only the delete of a record with a header returns the last view', async (t) => {
  const shard = shardWith({ record: OPEN });
  t.strictSame(shard.commit({ record: BACKOFF }).views, []);
  const last = shard.view();
  t.strictSame(shard.commit({ record: '' }).views, [last]);
  t.strictSame(shardWith({}).commit({ record: '' }).views, []);
});

test('an instance remembers its newest idempotency keys', async (t) => {
  const keys = Array.from({ length: IDEMPOTENCY_KEYS_MAX() }, (_, at) => String(at));
  const shard = shardWith({ idempotencyKeys: keys }, {}, { idempotencyKeys: ['new'] });
  t.equal(shard.view().idempotencyKeys.join(), [...keys.slice(1), 'new'].join());
});

test('a shortage refuses only refusable commits, and hosts learn of it', async (t) => {
  const shard = new Shard();
  shard.shortage = { resource: 'memory', isSevere: false };
  t.hasStrict(shard.commit({ isRefusable: true }), { status: 'full', version: 1 });
  shard.shortage = { resource: 'disk', isSevere: false };
  t.hasStrict(shard.commit({ isRefusable: true }), { status: 'full', version: 2 });
  t.equal(shard.commit({ expected: 0 }).status, 'done');
  t.strictSame(shard.sync().full, [VOTER_FULL]);
  shard.shortage = undefined;
  t.equal(shard.commit({ isRefusable: true }).status, 'done');
  t.strictSame(shard.sync().full, []);
});

test('the third conflict in a row reserves an instance for half a second', async (t) => {
  const shard = shardWith({});
  shard.commit({ host: 'b', expected: 0, conflicts: 1 });
  t.equal(shard.commit().status, 'done');
  t.equal(shard.commit({ host: 'b', expected: 0, conflicts: 2 }).status, 'conflict');
  t.equal(shard.at(500_999).commit({ conflicts: 2 }).status, 'conflict');
  t.equal(shard.at(501_000).commit().status, 'done');
});

test('a reservation survives a claim, and ends with the commit of its host', async (t) => {
  const shard = shardWith({ timerInMicros: 0 });
  shard.commit({ host: 'b', expected: 0, conflicts: 2 });
  t.strictSame(shard.claim(), [KEY]);
  t.equal(shard.commit({ host: 'b' }).status, 'done');
  t.equal(shard.commit().status, 'done');
});

test('the first host that waits for a lock commits next after the lock', async (t) => {
  const shard = shardWith({ record: LOCKED });
  for (const host of ['b', 'c']) t.strictSame(shard.run(RESERVE, { host, key: KEY }), shard.view());
  shard.at(500_999);
  const statuses = ['a', 'a', 'c', 'b', 'c'].map((host) => shard.commit({ host }).status);
  t.strictSame(statuses, ['done', 'conflict', 'conflict', 'done', 'done']);
});

test('the turn after a lock expires, and another host can then take it', async (t) => {
  const shard = shardWith({ record: LOCKED });
  shard.run(RESERVE, { host: 'b', key: KEY });
  shard.at(501_000).run(RESERVE, { host: 'c', key: KEY });
  const statuses = ['a', 'b', 'c'].map((host) => shard.commit({ host }).status);
  t.strictSame(statuses, ['done', 'conflict', 'done']);
});

test('a host gets no turn without a lock, or after a lock that it has ended', async (t) => {
  const shard = new Shard();
  for (const record of [OPEN, LOCKED]) {
    shard.run(RESERVE, { host: 'b', key: KEY });
    t.equal(shard.commit({ record }).status, 'done');
  }
  shard.run(RESERVE, { host: 'b', key: KEY });
  shard.commit({ host: 'b' });
  t.equal(shard.commit().status, 'done');
});

test('an instance is due at the earliest timer of its last commit', async (t) => {
  const shard = new Shard();
  t.equal(shard.commit({ timerAtMicros: 900 }).dueInMicros, 0);
  t.equal(shard.dueIn(), 0);
  t.equal(shard.commit({ timerAtMicros: 1020, timerInMicros: 30 }).dueInMicros, 20);
  t.equal(shard.commit({ timerAtMicros: 1040, timerInMicros: 30 }).dueInMicros, 30);
  t.equal(shard.at(1010).dueIn(), 20);
  t.equal(shard.run(TRACKED_POLL, { host: 'a', machines: ['m'] }).dueInMicros, 20);
  t.equal(shard.sync().dueInMicros, 20);
  t.strictSame(shard.at(1029).claim(), []);
  t.strictSame(shard.at(1030).sync().claims, [shard.view()]);
  t.equal(shard.view().isOwner, false, 'an instance without jobs has no owner');
  t.strictSame(shard.notices('a'), ['lost']);
});

test('a claim without a commit is repeated after one lease, as abandoned', async (t) => {
  const shard = shardWith({ timerInMicros: 0 });
  const claimAt = (now: number) => {
    const { claims, abandoned } = shard.at(now).sync();
    return [keysOf(claims), abandoned];
  };
  t.strictSame(claimAt(1000), [[KEY], []]);
  t.strictSame(claimAt(1099), [[], []]);
  t.strictSame(claimAt(1100), [[KEY], [KEY]]);
  t.strictSame(claimAt(1200), [[KEY], [KEY]]);
  for (const record of [LOCKED, OPEN]) {
    shard.commit({ record, timerInMicros: 0 });
    t.strictSame(claimAt(1200), [[KEY], []], 'a commit removes the mark');
  }
});

test('the SYNC of cluster version 2 marks no claim', async (t) => {
  const shard = shardWith({ timerInMicros: 0 });
  t.strictSame(keysOf(shard.run(SYNC, SYNC_DEFAULTS).claims), [KEY]);
  t.strictSame(shard.at(1100).sync().abandoned, []);
});

test('a host claims the earliest instances of its machines, up to its capacity', async (t) => {
  const timers = Object.entries({ 'm/3': 30, 'm/2': 30, 'n/1': 20, 'm/4': 10, 'other/1': 5 });
  const shard = shardWith(...timers.map(([key, timerAtMicros]) => ({ key, timerAtMicros })));
  const machines = ['m', 'n', 'unused'];
  shard.watch('a', { key: 'm/3' });
  t.strictSame(shard.claim({ machines, claimsMax: 1 }), ['m/4']);
  t.strictSame(shard.claim({ machines, claimsMax: 2 }), ['n/1', 'm/2']);
  t.strictSame(shard.claim({ machines }), ['m/3']);
});

test('a host without capacity claims the due instances that it owns or watches', async (t) => {
  const shard = shardWith(
    { key: 'm/other', timerAtMicros: 10 },
    { key: 'm/owned', timerAtMicros: 30, jobs: 'new' },
    { key: 'm/watched', timerAtMicros: 30 },
    { key: 'm/both', timerAtMicros: 20, jobs: 'new' },
    { key: 'm/later', timerAtMicros: 1001, jobs: 'new' },
  );
  for (const key of ['m/watched', 'm/both', 'm/missing']) shard.watch('a', { key });
  t.strictSame(shard.claim({ claimsMax: 0, host: 'b' }), []);
  t.strictSame(shard.claim({ claimsMax: 0, machines: [] }), []);
  t.strictSame(shard.claim({ claimsMax: 0 }), ['m/both', 'm/owned', 'm/watched']);
});

test('the claims end with the instance that fills the reply', async (t) => {
  const large = 'x'.repeat(1000);
  const contents: CommitFields[] = [
    { record: large },
    { idempotencyKeys: [large] },
    { host: CALLER, jobs: 'new', events: [large] },
  ];
  for (const content of contents) {
    const shard = new Shard({ 'durable.replyBytes': 2000 });
    for (const key of ['m/1', 'm/2', 'm/3']) shard.commit({ key, timerInMicros: 0, ...content });
    t.strictSame([shard.claim(), shard.claim()], [['m/1', 'm/2'], ['m/3']]);
  }
});

test('the shard asks for a time entry at the next deadline that is not overdue', async (t) => {
  const shard = shardWith({ timerInMicros: 10 }, { key: 'n/1', timerInMicros: 20 });
  const due = [1009, 1010, 1020].map((now) => shard.advance(now).machine.dueMicros());
  t.strictSame(due, [1010, 1020, undefined]);
});

test('a finished instance expires on time, despite later commits', async (t) => {
  for (const timerInMicros of [10, 50]) {
    const shard = shardWith({ timerInMicros });
    t.equal(shard.commit({ isFinished: true, timerInMicros: 50 }).dueInMicros, Infinity);
    t.equal(shard.dueIn(), Infinity);
    const { version } = shard.at(1020).commit({ isFinished: true, timerInMicros: 50 });
    t.equal(shard.advance(1049).view().record, 'record');
    t.hasStrict(shard.advance(1050).view(), { record: '', version: version + 1 });
  }
});

test('a revived instance no longer expires', async (t) => {
  const shard = shardWith({ record: FAILED, isFinished: true, timerInMicros: 50 }, {});
  t.equal(shard.advance(2000).view().record, 'record');
  t.equal(shard.dueIn(), Infinity);
});

test('an entry deletes a limited number of expired instances, and none is claimed', async (t) => {
  const shard = new Shard({ 'durable.scanRows': 2 });
  for (const key of ['m/2', 'm/3', 'm/4'])
    shard.commit({ key, isFinished: true, timerInMicros: 5 });
  shard.commit({ timerInMicros: 0 });
  shard.watch('a', { key: 'm/4' });
  t.strictSame(shard.at(1010).claim({ claimsMax: 0 }), []);
  t.strictSame([shard.machine.memoryUse().keys, shard.machine.dueMicros()], [2, 1005]);
  t.equal(shard.advance(1010).machine.memoryUse().keys, 1);
});

test('an unknown or truncated request gets an empty reply, and changes nothing', async (t) => {
  const shard = new Shard();
  const commit = encodeRequest(TRACKED_COMMIT, COMMIT_DEFAULTS, 1);
  for (const bytes of [Uint8Array.of(99), Uint8Array.of(READ.code), commit.slice(0, -1)]) {
    t.strictSame([shard.apply(bytes).length, shard.read(bytes).length], [0, 0]);
  }
  t.strictSame(snapshotOf(shard.machine), snapshotOf(new Shard().machine));
});

test('an error while a command runs is not mistaken for a malformed request', async (t) => {
  const machine = new DurableMachine(1, () => {
    throw new MalformedMessage('from the callback');
  });
  const commit = encodeRequest(COMMIT, { ...COMMIT_DEFAULTS, host: CALLER, timerInMicros: 0 });
  t.throws(() => machine.apply(commit, { index: 1, timeMicros: 1 }), /from the callback/);
});

test('a snapshot has the oldest version that can hold the state', async (t) => {
  const shard = new Shard();
  const version = () => snapshotOf(shard.machine)[0];
  shard.run(COMMIT, COMMIT_DEFAULTS);
  t.equal(version(), 1);
  t.equal(snapshotOf(shard.machine).length, 116, 'without a history or an order of deploys');
  shard.commit();
  t.equal(version(), 2);
  shard.run(ANNOUNCE, { host: 'a', leaseMicros: LEASE, revision: 0, deploys: [] });
  shard.commit();
  t.equal(version(), 3);
  shard.run(ROLL_CALL, {});
  shard.run(ANNOUNCE, { host: 'a', leaseMicros: LEASE, revision: 0, deploys: [] });
  t.equal(version(), 4);
  t.same(shard.machine.upgradeCommands(6), []);
  for (const command of shard.machine.upgradeCommands(7)) shard.apply(command);
  shard.run(ROLL_CALL, {});
  t.same([version(), shard.machine.upgradeCommands(7)], [5, []]);
  for (const unknown of [0, 6]) {
    const bytes = snapshotOf(new Shard().machine).with(0, unknown);
    t.throws(() => shard.machine.restore(bytes), /unsupported snapshot version/);
  }
});

test('a restore replaces the whole state, and rejects a truncated snapshot', async (t) => {
  const shard = shardWith({ jobs: 'new', messages: [{ shard: 2, key: KEY, body: 'x' }] });
  shard.receive('x');
  shard.run(ANNOUNCE, { host: 'a', leaseMicros: LEASE, revision: 0, deploys: [] });
  const full = snapshotOf(shard.machine);
  const other = snapshotOf(shardWith({ key: 'n/1' }).machine);
  for (const bytes of [other, full]) {
    shard.machine.restore(bytes);
    t.strictSame(snapshotOf(shard.machine), bytes);
  }
  t.throws(() => shard.machine.restore(full.subarray(0, -1)));
});

test('a snapshot in chunks is unaffected by later commits', async (t) => {
  const keys = ['m/1', 'm/2', 'm/3', 'm/4', 'm/5'];
  const history = { isUpdate: true, steps: [Uint8Array.of(1)], stepsMax: 1, bytesMax: 100 };
  const shard = shardWith(...keys.map((key) => ({ key, history })));
  const before = snapshotOf(shard.machine);
  const snapshot = shard.machine.snapshot();
  for (const key of [...keys, 'm/6']) shard.commit({ key, history });
  shard.commit({ record: '' });
  const chunks = withLimitValues({ 'durable.chunkBytes': 250 }, () => [...snapshot]);
  t.equal(chunks.length, 3);
  t.strictSame(concatenate(chunks), before);
});

test('an abandoned snapshot releases its frozen rows', async (t) => {
  const { machine } = shardWith({});
  const freezes = t.capture(FrozenTable.prototype, 'freeze', FrozenTable.prototype.freeze);
  machine.snapshot()[Symbol.iterator]().return?.();
  const [call] = freezes();
  t.equal(call && 'returned' in call && call.returned.next().done, true);
});

test('a key names its machine, its id and, for good, its shard', async (t) => {
  const key = keyOf('order', 'eu/7');
  t.strictSame([key, machineOf(key), idOf(key)], ['order/eu/7', 'order', 'eu/7']);
  // The FNV-1a hash of "foobar" is 0xbf9cf968.
  t.equal(shardOf('foobar', 1000), (0xbf9c0000 + (0xf968 ^ 0xbf9c)) % 1000);
});
