/** The rules of a shard group, its mover and its clocks that a normal move does not show. */

import { test } from 'tap';
import { DEFAULT_MOVER, Mover, type MoverOptions } from '../../../actors/mover/mover.js';
import { MAIN_TIMER } from '../../../actors/mover/peers.js';
import type { Envelope, Outgoing } from '../../../actors/ports.js';
import type { Replicated } from '../../../actors/rsm/replicated.js';
import {
  decodeAnswer,
  decodeQueries,
  encodeCommands,
  encodeQueries,
  encodeResults,
} from '../../../actors/rsm/wire.js';
import {
  encodeFound,
  encodeQuery,
  encodeServers,
  encodeServersQuery,
  NEWEST,
} from '../../../actors/shards/controller-commands.js';
import {
  type Chunk,
  decodeGroupStatus,
  decodePulled,
  decodeStepResult,
  encodeChunk,
  encodeConfigure,
  encodeDelete,
  encodeFreeze,
  encodeOperate,
  encodePull,
  encodeReset,
  encodeSeparateClocks,
  encodeStatusQuery,
  encodeStepResult,
  encodeUsageQuery,
} from '../../../actors/shards/group-commands.js';
import { GroupMachine } from '../../../actors/shards/group-machine.js';
import { bucketOf, shardOf, slotOf } from '../../../actors/shards/slots.js';
import { withLimitValues } from '../../limit-values.js';
import { encodeAsk } from '../encoders.js';
import { namedCommand, RecordingMachine, snapshotBytesOf } from '../recording-machine.js';

const SECOND = 1_000_000;
const AT = { index: 1, timeMicros: 1, nowMicros: 1 };
const MOVE = { shard: 0, number: 2 };
const FIRST = { copy: 0, at: 0, isContent: true };

class SizedMachine extends RecordingMachine {
  due: number | undefined;
  leaderChanges = 0;
  readonly leaderChanged = () => ++this.leaderChanges > 0;
  readonly dueMicros = () => this.due;
  readonly memoryUse = () => ({ keys: 1, heapBytes: 20, bufferBytes: 300 });
}

/** Each digit of `digits` is the owner of one shard. */
function configurationOf(number: number, digits: string) {
  const owners = [...digits].map(Number);
  const groups = [...new Set(owners)]
    .sort()
    .map((gid) => ({ gid, servers: [`g${gid}`], weight: 1 }));
  return { number, owners, groups };
}

function groupAfter(gid: number, history: readonly string[]): GroupMachine {
  const machine = new GroupMachine({
    gid,
    shards: history[0]?.length ?? 1,
    sessionTtlMicros: SECOND,
    create: () => new SizedMachine(),
  });
  for (const [at, owners] of history.entries())
    machine.apply(encodeConfigure(configurationOf(at + 1, owners)), AT);
  return machine;
}

const step = (group: GroupMachine, command: Uint8Array) =>
  decodeStepResult(group.apply(command, AT));
const read = (group: GroupMachine, query: Uint8Array) => group.read(query, AT) as Uint8Array;
const pull = (group: GroupMachine, wanted = FIRST) =>
  decodePulled(read(group, encodePull(MOVE, wanted)));
const ask = (group: GroupMachine, shard: number, queries = 1) =>
  decodeAnswer(read(group, encodeAsk(shard, encodeQueries(Array(queries).fill(Uint8Array.of(1))))));

function write(group: GroupMachine, shard: number) {
  const commands = [
    [0, namedCommand('a')],
    [0, namedCommand('b')],
  ] as const;
  return decodeAnswer(
    group.apply(encodeOperate(shard, encodeCommands({ session: 0, first: 0, commands })), AT),
  );
}

test('group: an early, late or invalid step changes nothing, and its result says why', async (t) => {
  const group = groupAfter(1, ['11', '21']);
  const before = snapshotBytesOf(group);
  for (const [shard, number, result] of [
    [0, 3, 'notYet'],
    [0, 1, 'over'],
    [1, 1, 'over'],
    [1, 2, 'over'],
    [9, 2, 'invalid'],
  ] as const) {
    const of = { shard, number };
    const results = [
      decodePulled(read(group, encodePull(of, FIRST))),
      step(group, encodeFreeze(of, FIRST)),
      step(group, encodeDelete(of)),
    ];
    t.strictSame(results, [result, result, result === 'over' ? 'done' : result]);
  }
  t.equal(step(group, encodeDelete(MOVE)), 'notYet', 'the shard is not frozen');
  t.equal(decodeAnswer(group.apply(Uint8Array.of(99), AT)).status, 'expired');
  t.strictSame(snapshotBytesOf(group), before);
  for (const [number, owners, result] of [
    [2, '22', 'invalid'],
    [5, '1', 'over'],
    [1, '2', 'over'],
  ] as const) {
    t.equal(step(groupAfter(1, ['2']), encodeConfigure(configurationOf(number, owners))), result);
  }
});

test('group: status, redirects, backups and memory use follow a move', async (t) => {
  const [source, target] = [groupAfter(1, ['113', '213']), groupAfter(2, ['113', '213'])];
  const stages = (group: GroupMachine) =>
    group.heldShards().map((it) => `${it.shard} ${it.stage} ${it.configuration}`);
  const receive = (chunk: Chunk) =>
    step(target, new Uint8Array(Buffer.concat(encodeChunk(MOVE, chunk))));
  t.strictSame(decodeGroupStatus(read(source, encodeStatusQuery())), {
    gid: 1,
    number: 2,
    isSettled: false,
    shards: [
      [0, 'offered'],
      [1, 'serving'],
    ],
  });
  t.strictSame(
    target.show().shards.map(({ value }) => value),
    ['pulling'],
  );
  t.strictSame(stages(source), ['0 leaving 2', '1 owned 1']);
  t.strictSame(source.memoryUse(), { keys: 2, heapBytes: 40, bufferBytes: 600 });
  const chunk = pull(source) as Chunk;
  t.strictSame(pull(source), chunk, 'a duplicate request gets the same copy');
  t.equal(pull(source, { ...FIRST, copy: chunk.copy + 1 }), 'over');
  receive(chunk);
  t.strictSame(target.memoryUse(), {
    keys: 1,
    heapBytes: 20,
    bufferBytes: 300 + chunk.bytes.length,
  });
  receive(pull(source, { copy: chunk.copy, at: 1, isContent: false }) as Chunk);
  t.strictSame([stages(target), target.memoryUse().keys], [['0 arriving 2'], 1]);
  t.equal(
    decodePulled(source.apply(encodeFreeze(MOVE, { copy: 1, at: 2 }), AT)),
    'done',
    'no chunk of another copy',
  );
  t.strictSame(stages(source), ['0 leaving 2', '1 owned 1']);
  t.hasStrict(
    [ask(source, 0), ask(target, 0), ask(source, 2)],
    [{ leader: 'to 2' }, { leader: 'from 1' }, { leader: null }],
  );
  step(source, encodeDelete(MOVE));
  t.strictSame([pull(source), stages(source)], ['over', ['1 owned 1']]);
  t.strictSame(write(source, 0), { status: 'misrouted', leader: 'to 2' });
});

test('group: a shard learns of a new leader when it is served, and when it arrives', async (t) => {
  const source = groupAfter(1, ['1', '2']);
  const target = groupAfter(2, ['1', '2']);
  const changesIn = ({ slots }: GroupMachine) =>
    (slots[0]?.content?.machine as SizedMachine | undefined)?.leaderChanges;
  const entriesOf = ({ copy }: Chunk) => pull(source, { copy, at: 1, isContent: false });
  const outdated = pull(source) as Chunk;
  source.leaderChanged();
  t.equal(entriesOf(outdated), 'over', 'a copy without the change is dropped');
  step(source, encodeFreeze(MOVE, FIRST));
  source.leaderChanged();
  t.equal(changesIn(source), 2, 'at its creation and at one election, but not while frozen');
  const content = pull(source) as Chunk;
  for (const chunk of [content, entriesOf(content) as Chunk]) {
    step(target, new Uint8Array(Buffer.concat(encodeChunk(MOVE, chunk))));
  }
  t.equal(changesIn(target), 1);
});

test('group: one snapshot is requested after the last shard has been deleted', async (t) => {
  const group = groupAfter(1, ['11', '22']);
  for (const shard of [0, 1]) {
    t.notOk(group.hasShrunk());
    step(group, encodeFreeze({ ...MOVE, shard }, FIRST));
    step(group, encodeDelete({ ...MOVE, shard }));
  }
  t.ok(group.hasShrunk());
  const bytes = new Uint8Array(snapshotBytesOf(group));
  t.notOk(group.hasShrunk());
  const other = groupAfter(1, ['11']);
  other.restore(bytes);
  t.strictSame([other.heldShards(), other.serversOf(1)], [[], ['g1']]);
  t.throws(() => other.restore(bytes.subarray(0, -4)), /cut off/);
  t.throws(() => other.restore(bytes.with(0, 9)));
  t.throws(() => groupAfter(1, ['1']).restore(bytes));
});

test('group: a full reply omits results', async (t) => {
  const replies = withLimitValues({ 'rsm.replyBytes': 0 }, () => {
    return [write(groupAfter(1, ['1']), 0), ask(groupAfter(1, ['1']), 0, 2)];
  });
  for (const reply of replies) t.ok('results' in reply && reply.results.length < 2);
});

test('group: its usage has the size of each shard, and the rate of the last 5 s', async (t) => {
  const group = groupAfter(1, ['112']);
  const usageAt = (seconds: number) => {
    group.meter.sample(seconds * SECOND);
    return decodeGroupStatus(read(group, encodeUsageQuery())).usage;
  };
  const ratesAt = (seconds: number) => usageAt(seconds)?.shards.map(({ rate }) => rate);
  write(group, 0);
  t.strictSame(ratesAt(1), [0, 0], 'the operations of an earlier leader do not count');
  write(group, 0);
  for (const shard of [0, 1]) ask(group, shard, 4);
  t.equal(group.operationCount, 12);
  t.strictSame(usageAt(3), {
    epoch: SECOND,
    shards: [
      { shard: 0, keys: 1, bytes: 320, operations: 8, rate: 3 },
      { shard: 1, keys: 1, bytes: 320, operations: 4, rate: 2 },
    ],
  });
  t.strictSame(ratesAt(100), [0, 0], 'the load has stopped');
  ask(group, 1, 10);
  t.strictSame(ratesAt(102), [0, 5], 'an idle time does not lower a later rate');
  group.meter.reset();
  t.equal(usageAt(200)?.epoch, 200 * SECOND);
  const result = group.apply(encodeReset(configurationOf(2, '112')), AT);
  t.notOk('usage' in decodeGroupStatus(result), 'all replicas have the same result of an entry');
});

function moverOf(group: GroupMachine, options: Partial<MoverOptions> = {}) {
  const mover = new Mover(group, { ...DEFAULT_MOVER, controllers: ['c'], ...options });
  const sent: Outgoing[] = [];
  mover.begin({ send: (it) => sent.push(it) }, () => {});
  mover.elected();
  const drive = (now = 1) => {
    const delays = new Map<string, number>();
    const entries = mover.drive(now, { set: (...it) => void delays.set(...it), cancel() {} });
    return { entries: entries.length, delay: delays.get(MAIN_TIMER) };
  };
  /** Removes the pending queries to a node and returns them. Replies if there is a `result`. */
  const queriesTo = (from: string, result?: Uint8Array) => {
    const at = sent.findIndex(({ to, kind }) => to === from && kind === 'rsmRead');
    if (at < 0) return [];
    const [{ correlation, payload }] = sent.splice(at, 1) as [Outgoing];
    const envelope = {
      kind: 'rsmResult',
      from,
      correlation,
      payload: encodeResults([result]),
    } as Envelope;
    if (result !== undefined) mover.take({ type: 'message', envelope }, 1);
    return decodeQueries(payload as Uint8Array);
  };
  return { mover, sent, drive, queriesTo };
}

const found = (number: number, newest = number, complete = newest) =>
  encodeFound({ configuration: configurationOf(number, '2'), newest, complete });

test('mover: an idle group keeps no timer, and does not poll', async (t) => {
  for (const loadMicros of [0, SECOND]) {
    const group = groupAfter(1, ['1']);
    step(group, encodeSeparateClocks());
    const { drive, queriesTo } = moverOf(group, { loadMicros });
    t.strictSame([drive().delay, queriesTo('c')], [50_000, []], 'clients go first');
    drive(50_001);
    queriesTo('c', found(1));
    t.strictSame([drive(100_000), queriesTo('c')], [{ entries: 0, delay: undefined }, []]);
    drive(100_001);
    t.strictSame(queriesTo('c'), []);
  }
});

test('mover: an upgrade entry is retried, and each new term reports again', async (t) => {
  const { mover, drive, queriesTo, sent } = moverOf(groupAfter(1, ['1']));
  t.equal(drive().entries, 1);
  drive(50_001);
  queriesTo('c', found(1));
  t.strictSame(
    [SECOND, SECOND + 1].map(drive),
    [0, 1].map((entries) => ({ entries, delay: 100_000 })),
  );
  t.notOk(mover.needsDrive());
  mover.resigned();
  mover.elected();
  t.ok(mover.needsDrive());
  t.equal(drive(SECOND + 2).entries, 1);
  drive(SECOND + 50_002);
  t.equal(sent.filter(({ kind }) => kind === 'rsmSubmit').length, 2);
});

test('mover: a new group starts at the last complete configuration, and retries it', async (t) => {
  const group = groupAfter(1, []);
  step(group, encodeSeparateClocks());
  const { drive, queriesTo } = moverOf(group, { generation: 'first' });
  for (const [asked, reply] of [
    [NEWEST, found(9, 9, 7)],
    [7, found(7, 9, 7)],
  ] as const) {
    t.equal(drive().entries, 0);
    t.strictSame(queriesTo('c', reply), [encodeQuery(asked, { gid: 1, generation: 'first' })]);
  }
  t.strictSame(
    [1, SECOND, SECOND + 1].map((now) => drive(now).entries),
    [1, 0, 1],
  );
});

test('mover: moves are limited per source, and a slow source is looked up', async (t) => {
  const { drive, queriesTo, mover } = moverOf(groupAfter(1, ['2223', '1111']), { movesMax: 2 });
  const counts = () => ['g2', 'g3', 'c'].map((it) => queriesTo(it).length);
  drive();
  t.strictSame(counts(), [2, 1, 0]);
  drive(SECOND);
  t.strictSame([counts(), mover.needsDrive()], [[0, 0, 0], true]);
  drive(SECOND + 1);
  t.strictSame(queriesTo('c'), [2, 3].map(encodeServersQuery));
});

test('mover: a move counts toward the limit for as long as it runs', async (t) => {
  const { drive, queriesTo } = moverOf(groupAfter(1, ['22', '11']), { movesMax: 1 });
  for (const seconds of [1, 2, 3]) {
    drive(seconds * SECOND);
    t.strictSame(queriesTo('g2', encodeStepResult('notYet')), [encodePull(MOVE, FIRST)]);
  }
});

test('mover: a source with new replicas is asked at its new address', async (t) => {
  const { drive, queriesTo, mover, sent } = moverOf(groupAfter(1, ['2', '1']));
  drive();
  drive(2 * SECOND);
  queriesTo('c', encodeServers(['new']));
  const correlation = sent.find(({ to }) => to === 'g2')?.correlation ?? 0;
  mover.take({ type: 'noReply', to: 'g2', kind: 'rsmRead', correlation }, 2 * SECOND);
  for (const seconds of [2, 3]) {
    drive(seconds * SECOND);
    t.strictSame(queriesTo('new', encodeStepResult('notYet')), [encodePull(MOVE, FIRST)]);
  }
});

test('mover: stepping down drops the copies of outgoing shards', async (t) => {
  const group = groupAfter(1, ['1', '2']);
  const { copy } = pull(group) as Chunk;
  moverOf(group).mover.resigned();
  t.equal(pull(group, { ...FIRST, copy }), 'over');
  t.not((pull(group) as Chunk).copy, copy);
});

/** Each shard is given as its time and its offset, in seconds. */
function clocksOf(...shards: (readonly [number, number])[]) {
  const { slots, times } = groupAfter(1, ['1'.repeat(shards.length)]);
  const contents = shards.map(([time, offset], shard) => {
    const content = slots[shard]?.content as Replicated;
    content.advanceTo(time * SECOND);
    content.shift(offset * SECOND);
    return content;
  });
  return { times, contents, offsets: () => contents.map((it) => it.offsetMicros / SECOND) };
}

test('shard time: each log format has its own limit for a clock that is ahead', async (t) => {
  const cases = [
    ['separate', [0, -0.5, -2, -70]],
    ['shared', [0, 0, 0, -70]],
    ['format 1', [0, 0, -2, -70]],
  ] as const;
  for (const [format, expected] of cases) {
    const { times, offsets } = clocksOf([90, 0], [100.5, 0], [102, 0], [170, 0]);
    times.areSeparate = format === 'separate';
    times.advance({
      index: 1,
      timeMicros: 100 * SECOND,
      ...(format !== 'format 1' && { isNeverEarly: true }),
    });
    t.strictSame(offsets(), expected, format);
  }
  for (const [time, offset] of [
    [99.5, 0.5],
    [100.5, 0],
    [101, -1],
    [0, 0],
  ] as const) {
    const { times, contents, offsets } = clocksOf([time, 0]);
    times.adopt(contents[0], { index: 1, timeMicros: 100 * SECOND, isNeverEarly: true });
    t.strictSame(offsets(), [offset], 'an arriving shard at cluster version 2');
  }
});

test('shard time: format 1 merges close offsets, and deadlines respect each offset', async (t) => {
  const outer = { index: 1, timeMicros: 20 * SECOND };
  for (const isArrival of [true, false]) {
    const { times, contents, offsets } = clocksOf([10, 2], [10, 2.5], [10, 3]);
    if (isArrival) times.adopt(contents[1], outer);
    else times.advance(outer);
    t.strictSame(offsets(), [2, 2, 3]);
  }
  const { times, contents } = clocksOf([1, 0], [1, 9], [1, 3], [1, 5]);
  for (const { machine } of contents.slice(1)) (machine as SizedMachine).due = 50 * SECOND;
  t.equal(times.dueMicros(SECOND), 52 * SECOND);
});

test('slots: keys hash as in Redis Cluster, by their first non-empty tag', async (t) => {
  t.equal(slotOf(Buffer.from('123456789')), 0x31c3);
  const hashed = {
    '{a}b': 'a',
    'x{a}{b}': 'a',
    '{{a}}': '{a',
    '}{a}': 'a',
    '{}{a}': '{}{a}',
    'ab}': 'ab}',
    '{ab': '{ab',
  };
  for (const [key, part] of Object.entries(hashed))
    t.equal(slotOf(Buffer.from(key)), bucketOf(Buffer.from(part)), key);
  t.strictSame(
    [0, 8191, 8192, 16_383].map((it) => shardOf(it, 2)),
    [0, 0, 1, 1],
  );
});
