/** The rules for messages between instances: outboxes, deliveries, inboxes and their order. */
import { test } from 'tap';
import { DurableMachine } from '../../../actors/durable/durable-machine.js';
import {
  isTruncated,
  mergeByTime,
  payloadOf,
  sentMicrosOf,
  withEnvelope,
  withTime,
} from '../../../actors/durable/messages.js';
import {
  ALL_INBOXES,
  COUNT,
  COUNT_PLACEHOLDERS,
  CREATING,
  DELIVER,
  FLUSH,
  HEADER,
  HEADERS,
  LEAVE,
  PEEK,
  PLACEHOLDER,
  VOTER_FULL,
} from '../../../actors/durable/protocol.js';
import { withLimitValues } from '../../limit-values.js';
import {
  BACKOFF,
  type CommitFields,
  FAILED,
  KEY,
  LEASE,
  LOCKED,
  OPEN,
  Shard,
  shardWith,
} from './shard.js';

/** One message without an envelope for each letter. Each takes 100 bytes of an outbox. */
const to = (shard: number, letters: string, key = KEY) =>
  [...letters].map((body) => ({ shard, key, body }));
const transfer = (shard: number, first: number, letters: string) => ({
  from: 1,
  to: shard,
  first,
  messages: to(shard, letters),
});
const confirm = (shard: Shard, next: number) => shard.sync({ delivered: [{ to: 2, next }] });

test('an outbox hands out each lane once per lease, until it is confirmed', async (t) => {
  const shard = new Shard();
  t.equal(shard.commit({ messages: [...to(2, 'ab'), ...to(3, 'c')] }).dueInMicros, 0);
  t.equal(shard.dueIn(), 0);
  t.strictSame(shard.sync().transfers, [transfer(2, 0, 'ab'), transfer(3, 0, 'c')]);
  shard.commit({ messages: to(2, 'd'), record: '' });
  const waiting = shard.at(1099).sync({ delivered: [{ to: 3, next: 1 }] });
  t.strictSame([waiting.transfers, waiting.dueInMicros], [[], 1]);
  t.strictSame(shard.at(1100).sync().transfers, [transfer(2, 0, 'abd')]);
});

test('a confirmation removes only delivered messages, and makes the others due', async (t) => {
  const shard = new Shard({ 'durable.transferBytes': 200 });
  t.strictSame(confirm(shard, 1).transfers, []);
  shard.commit({ messages: to(2, 'abcd') });
  t.strictSame(shard.sync().transfers, [transfer(2, 0, 'ab')]);
  t.strictSame(confirm(shard, 2).transfers, [transfer(2, 2, 'cd')]);
  for (const next of [1, 2]) t.strictSame(confirm(shard, next).transfers, []);
  t.strictSame(confirm(shard, 3).transfers, [transfer(2, 3, 'd')]);
  t.equal(confirm(shard, 9).dueInMicros, Infinity);
  shard.commit({ messages: to(2, 'e') });
  t.strictSame(shard.sync().transfers, [transfer(2, 4, 'e')]);
});

test('a peek reads claimed messages from a sequence number', async (t) => {
  const shard = shardWith({ messages: to(2, 'abcd') });
  confirm(shard, 1);
  const peek = (destination: number, next: number) =>
    shard.at(1010).run(PEEK, { destination, next });
  t.strictSame(peek(2, 0), { transfer: transfer(2, 1, 'bcd'), end: 4, nowMicros: 1010 });
  t.strictSame(peek(2, 2), { transfer: transfer(2, 2, 'cd'), end: 4, nowMicros: 1010 });
  t.strictSame(peek(3, 0), { transfer: transfer(3, 0, ''), end: 0, nowMicros: 1010 });
});

test('a full outbox refuses only calls that may send', async (t) => {
  const shard = new Shard({ 'durable.outboxBytes': 200 });
  const messages = to(2, 'a');
  const call = (fields: CommitFields) => shard.commit({ isRefusable: true, ...fields });
  for (const status of ['done', 'done', 'full']) t.equal(call({ messages }).status, status);
  t.hasStrict(call({ record: LOCKED }), { status: 'full', version: 0 });
  t.equal(call({}).status, 'done');
  t.equal(call({ messages, isRefusable: false }).status, 'done');
  confirm(shard, 2);
  t.equal(call({ messages }).status, 'done');
});

test('a message keeps its age between shards, and its time within a shard', async (t) => {
  for (const [shard, sentMicros] of [
    [2, 4970],
    [1, 1000],
  ] as const) {
    const source = shardWith({
      messages: [{ shard, key: KEY, body: withEnvelope('x', 1, false) }],
    });
    const peeked = source.at(1030).run(PEEK, { destination: shard, next: 0 }).transfer;
    t.strictSame(source.sync().transfers, [peeked]);
    const destination = shardWith({}).at(5000);
    destination.run(DELIVER, peeked);
    t.strictSame(destination.view().inbox.map(sentMicrosOf), [sentMicros]);
    t.strictSame(destination.inbox(), ['x']);
  }
});

test('an envelope has a fixed layout, and a time that is whole and not negative', async (t) => {
  const body = withEnvelope('x', 26, true);
  t.equal(withTime(body, 255.5), '\xc1\xc1c001a000000000000ffx');
  t.equal(withTime(body, -5), body);
  t.strictSame([body, HEADER, 'no envelope'].map(sentMicrosOf), [0, 0, Infinity]);
});

test('a destination takes the messages of each source once, and without gaps', async (t) => {
  const shard = shardWith({});
  const deliver = (first: number, letters: string, from = 1) =>
    shard.run(DELIVER, { ...transfer(2, first, letters), from }).next;
  t.equal(deliver(1, 'b'), 0);
  t.equal(deliver(0, 'ab'), 2);
  t.equal(deliver(0, 'a'), 2);
  t.equal(deliver(1, 'bc'), 3);
  t.equal(deliver(4, 'e'), 3);
  t.equal(deliver(0, 'z', 3), 1);
  t.strictSame(shard.inbox(), [...'abcz']);
  t.equal(shard.view().version, 1, 'a delivery causes no conflict');
});

test('missing and finished instances drop messages, but failed ones keep them', async (t) => {
  const finished = { isFinished: true, timerInMicros: 50 };
  const shard = shardWith({}, { key: 'm/failed' });
  const messages = ['m/missing', KEY, 'm/failed'].flatMap((key) => to(1, 'x', key));
  const deliver = (first: number) => shard.run(DELIVER, { from: 2, to: 1, first, messages });
  deliver(0);
  shard.commit(finished);
  shard.commit({ ...finished, key: 'm/failed', record: FAILED });
  t.strictSame(deliver(3), { next: 6, missing: ['m/missing'] });
  t.strictSame([shard.inbox(), shard.inbox('m/failed')], [[], ['x', 'x']]);
  t.equal(shard.machine.dueMicros(), 1050);
});

test('an instance is due until commits have consumed its inbox', async (t) => {
  const shard = shardWith({ record: OPEN });
  shard.receive('x');
  t.strictSame(shard.claim(), [KEY]);
  shard.receive('y');
  t.equal(shard.dueIn(), LEASE, 'a further message does not end the claim');
  t.equal(shard.commit({ consumed: 1 }).dueInMicros, 0);
  t.strictSame(shard.inbox(), ['y']);
  t.equal(shard.commit({ consumed: 1 }).dueInMicros, Infinity);
});

test('messages do not make a held instance due', async (t) => {
  for (const record of [LOCKED, BACKOFF, HEADERS.suspended]) {
    const held = { record, timerInMicros: 500, jobs: 'new' } as const;
    const shard = shardWith(held);
    shard.receive('x');
    t.equal(shard.dueIn(), 500);
    t.equal(shard.commit(held).dueInMicros, 500);
    shard.run(LEAVE, { host: 'a' });
    t.equal(shard.sync({ host: 'b' }).dueInMicros, 500, 'even after a takeover');
  }
});

test('a creating message makes a placeholder for a missing instance only', async (t) => {
  const shard = shardWith({ key: 'n/1' });
  t.strictSame(shard.receive('dropped').missing, [KEY]);
  const messages = [...to(1, 'x'), { shard: 1, key: KEY, body: withEnvelope('y', 3, true) }];
  t.strictSame(shard.run(DELIVER, { from: 3, to: 1, first: 0, messages }).missing, []);
  t.hasStrict(shard.view(), { record: PLACEHOLDER, version: 2, committedMicros: 1000 });
  t.strictSame(shard.claim(), [KEY]);
  t.strictSame(shard.run(COUNT, { machine: 'm' }), [{ state: CREATING, count: 1 }]);
  t.strictSame(shard.run(COUNT_PLACEHOLDERS, {}), [{ machine: 'm', count: 1 }]);
  shard.commit();
  shard.receive('z', { creates: true });
  t.strictSame([shard.view().record, shard.inbox()], ['record', [...'xyz']]);
  t.strictSame(shard.run(COUNT_PLACEHOLDERS, {}), []);
});

test('a failed creation keeps messages that can create, but a delete drops them', async (t) => {
  const cases: [name: string, before: CommitFields | undefined, consumed: number, kept: string][] =
    [
      ['the first message fails', undefined, 1, 'yz'],
      ['no creating message is left', undefined, 2, ''],
      ['the creation by a call fails', { state: CREATING, record: LOCKED }, 0, 'xyz'],
      ['a failing creation is skipped', { state: CREATING, record: BACKOFF }, 1, 'yz'],
      ['a failing creation is deleted', { state: CREATING, record: BACKOFF }, 0, ''],
      ['a placeholder is deleted', undefined, 0, ''],
      ['an instance is deleted', { record: OPEN }, 0, ''],
    ];
  for (const [name, before, consumed, kept] of cases) {
    const shard = before ? shardWith(before) : new Shard();
    for (const payload of 'xyz') shard.receive(payload, { creates: payload !== 'z' });
    const { views } = shard.commit({ record: '', consumed });
    const found = [shard.inbox().join(''), shard.view().record, shard.dueIn(), views.length];
    t.strictSame(found, kept ? [kept, PLACEHOLDER, 0, 0] : ['', '', Infinity, 1], name);
  }
});

test('a successful creation leaves no placeholder for further creating messages', async (t) => {
  const shard = new Shard();
  for (const payload of 'xy') shard.receive(payload, { creates: true });
  shard.commit({ consumed: 1 });
  t.strictSame([shard.view().record, shard.inbox()], ['record', ['y']]);
});

test('a late message is sorted in, with a new version, if a timer may fire between', async (t) => {
  const cases: [name: string, commit: CommitFields, order: string][] = [
    ['a timer is due by the last message', { timerAtMicros: 1020 }, 'yx'],
    ['the timer is later', { timerAtMicros: 1021 }, 'xy'],
    ['a hold hides the timers', { record: BACKOFF }, 'yx'],
  ];
  for (const [name, commit, order] of cases) {
    const shard = shardWith(commit).at(1030);
    shard.receive('w', { sentAt: 1005 });
    shard.receive('x', { sentAt: 1020 });
    shard.receive('y', { sentAt: 1010, from: 3 });
    t.strictSame(shard.inbox(), ['w', ...order], name);
    t.equal(shard.view().version, order === 'xy' ? 1 : 2);
  }
});

test('a late message does not overtake one that pending steps may refer to', async (t) => {
  for (const [record, order] of [
    [LOCKED, 'xzy'],
    [OPEN, 'zxy'],
  ] as const) {
    const shard = shardWith({ record, timerAtMicros: 500 });
    shard.receive('x');
    shard.at(1001).receive('y');
    shard.receive('z', { sentAt: 900, from: 3 });
    t.equal(shard.inbox().join(''), order);
  }
});

test('a message that is not earlier than the last one is appended', async (t) => {
  const shard = shardWith({ timerAtMicros: 500 });
  shard.receive('x', { sentAt: 950 });
  shard.receive('y', { sentAt: 900 });
  shard.receive('z', { sentAt: 900, from: 3 });
  t.strictSame([shard.inbox(), shard.view().version], [[...'xyz'], 1]);
});

test('a view has the first messages, and a new order after them keeps the version', async (t) => {
  const limits = { 'durable.viewInboxBytes': 44 };
  const shard = new Shard(limits);
  const hasMore = () => withLimitValues(limits, () => isTruncated(shard.view().inbox));
  shard.commit({ timerAtMicros: 500 });
  shard.receive('w', { sentAt: 900 });
  t.equal(hasMore(), false);
  shard.receive('x', { sentAt: 910 });
  shard.receive('z', { sentAt: 930 });
  shard.receive('y', { sentAt: 920, from: 3 });
  t.strictSame([shard.inbox(), hasMore()], [['w', 'x'], true]);
  shard.commit({ expected: 1, consumed: 2 });
  t.strictSame(shard.inbox(), ['y', 'z']);
});

test('a merge by time keeps the order of each source', async (t) => {
  // `a5` is a message that shard 0xa has sent at time 5. `old` has no envelope.
  const bodyOf = (it: string) =>
    it === 'old' ? it : withTime(withEnvelope(it, Number(`0x${it[0]}`), false), Number(it[1]));
  const merge = (inbox: string, added: string) =>
    mergeByTime(inbox.split(' ').map(bodyOf), added.split(' ').map(bodyOf), 0)
      .map(payloadOf)
      .join(' ');
  t.equal(merge('a2 a3 a4 a6', 'b1 b3 b5'), 'b1 a2 a3 b3 a4 b5 a6');
  t.equal(merge('a2', 'b1 b3 old'), 'b1 a2 b3 old');
  t.equal(merge('b3 a4 b5 a6', 'b1'), 'b3 a4 b5 b1 a6');
  t.equal(merge('a4 old a6', 'b1'), 'a4 old b1 a6');
});

// A message of one letter takes 46 bytes of an inbox.
test('full inboxes take only flushes, and then make hosts refuse calls', async (t) => {
  const shard = new Shard({ 'durable.inboxesBytes': 92, 'durable.flushedInboxesBytes': 138 });
  shard.commit();
  t.strictSame(
    [...'xyz'].map((it) => shard.receive(it).next),
    [1, 2, 2],
  );
  t.strictSame(shard.full(), []);
  t.equal(shard.receive('z', { operation: FLUSH }).next, 3);
  t.strictSame([shard.full(), shard.sync().full], [[ALL_INBOXES], [ALL_INBOXES]]);
  shard.commit({ consumed: 2 });
  t.strictSame([shard.receive('w').next, shard.full()], [4, []]);
});

test('the inbox of a stalled instance has its own limit, and blocks no other', async (t) => {
  const stalls: Record<string, (shard: Shard) => unknown> = {
    failing: (shard) => shard.commit({ record: BACKOFF }),
    placeholder: (shard) => shard.commit({ record: '' }),
    abandoned: (shard) => [shard.claim(), shard.at(1100).claim()],
    'handed over': (shard) => shard.handOver(),
  };
  for (const [name, stall] of Object.entries(stalls)) {
    const shard = new Shard({ 'durable.inboxesBytes': 1, 'durable.stalledInboxBytes': 92 });
    shard.commit({ timerInMicros: 0 });
    stall(shard);
    shard.receive('x', { creates: true });
    t.strictSame(shard.full(), [], name);
    t.strictSame([shard.receive('y').next, shard.full()], [2, [KEY]], name);
    shard.commit({ record: LOCKED });
    t.strictSame([shard.receive('z').next, shard.full()], [2, []], `no longer ${name}`);
  }
});

test('a sync lists everything that is full, in the same order on every replica', async (t) => {
  const shard = new Shard({ 'durable.flushedInboxesBytes': 1, 'durable.stalledInboxBytes': 1 });
  shard.commit();
  for (const key of ['m/4', 'm/3', 'm/2', KEY]) shard.receive('x', { key, creates: true });
  shard.commit({ key: 'm/3', record: '' });
  shard.shortage = { resource: 'disk', isSevere: false };
  t.strictSame(shard.sync().full, [VOTER_FULL, ALL_INBOXES, 'm/2', 'm/4']);
});

test('shards from different moments agree on sequence numbers after a reconnect', async (t) => {
  const cases = [
    { received: '', next: 2, lost: 2, unsent: 0 },
    { received: 'abc', next: 3, lost: 0, unsent: 0 },
    { received: 'abcdefg', next: 4, lost: 0, unsent: 3 },
  ];
  for (const { received, next, ...counts } of cases) {
    const source = shardWith({ messages: to(2, 'abcd') });
    confirm(source, 2);
    const destination = new Shard();
    if (received) destination.run(DELIVER, transfer(2, 0, received));
    const machines = [new Shard(), source, destination].map((it) => it.machine);
    t.strictSame(DurableMachine.reconnect(machines), counts);
    t.equal(destination.run(DELIVER, transfer(2, 0, '')).next, next);
  }
});
