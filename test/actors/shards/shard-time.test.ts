import { test } from 'tap';
import { concatenate } from '../../../actors/codec/bytes.js';
import { encodeAcquire, encodeHolder } from '../../../actors/kv/commands.js';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import { encodeCommand, encodeQueries, encodeTime, stamp } from '../../../actors/rsm/wire.js';
import {
  encodeConfigure,
  encodeOperate,
  encodeSeparateClocks,
} from '../../../actors/shards/group-commands.js';
import { GroupMachine } from '../../../actors/shards/group-machine.js';
import { ShardSlot } from '../../../actors/shards/shard-slot.js';
import { ShardTimes, timeIn } from '../../../actors/shards/shard-time.js';
import { encodeAsk, encodeClock } from '../encoders.js';

const SECOND = 1_000_000;
const HOUR = 3600 * SECOND;
const NOON = 1_800_000_000 * SECOND;

function contentAt(timeMicros: number): Replicated {
  const content = new Replicated(new KvMachine(), new Sessions(HOUR));
  content.advanceTo(timeMicros);
  return content;
}

test('shards: in a log of data format 1, a move counts unless the two clocks were far apart', (t) => {
  const at = (timeMicros: number, offsetMicros = 0) => ({ index: 1, timeMicros, offsetMicros });
  const times = new ShardTimes([]);
  const ahead = contentAt(NOON + 2 * HOUR);
  const outer = at(NOON);
  times.adopt(ahead, outer);
  t.equal(timeIn(ahead, outer).timeMicros, NOON + 2 * HOUR);
  t.equal(timeIn(ahead, at(NOON + SECOND)).timeMicros, NOON + 2 * HOUR + SECOND);
  const behind = contentAt(NOON - 2 * HOUR);
  times.adopt(behind, outer);
  t.equal(timeIn(behind, outer).timeMicros, NOON - 2 * HOUR);
  const near = contentAt(NOON - SECOND);
  times.adopt(near, outer);
  t.equal(timeIn(near, outer).timeMicros, NOON, 'the move took a second');
  t.equal(near.offsetMicros, 0);
  t.end();
});

test('shards: a clock that is set changes the Unix time of a group and of its shards only', (t) => {
  const create = () => new KvMachine();
  const machine = new GroupMachine({ gid: 1, shards: 1, sessionTtlMicros: HOUR, create });
  const group = new Replicated(machine, new Sessions(HOUR));
  let index = 0;
  const apply = (entry: Uint8Array, timeMicros: number) => {
    stamp(entry, 0, timeMicros);
    group.apply(++index, entry, false);
  };
  const groups = [{ gid: 1, servers: ['g1'], weight: 1 }];
  apply(encodeCommand([encodeConfigure({ number: 1, owners: [1], groups })]), NOON);
  const lock = encodeCommand([encodeAcquire('job', 'me', HOUR)]);
  apply(encodeCommand([encodeOperate(0, lock)]), NOON);
  t.equal(machine.dueMicros(group.offsetMicros), NOON + HOUR);
  apply(encodeClock(NOON - 5 * HOUR, 0), NOON);
  t.equal(group.offsetMicros, -5 * HOUR);
  t.equal(machine.slots[0]?.content?.offsetMicros, -5 * HOUR);
  t.equal(machine.dueMicros(group.offsetMicros), NOON + HOUR);
  const ask = (nowMicros: number) => {
    const { timeMicros, offsetMicros } = group;
    const query = encodeAsk(0, encodeQueries([encodeHolder('job')]));
    return machine.read(query, { index, timeMicros, nowMicros, offsetMicros });
  };
  t.ok(ask(NOON + HOUR - 1));
  t.equal(ask(NOON + HOUR), undefined, 'the log must say that it is over');
  apply(encodeTime(), NOON + HOUR);
  t.equal(machine.dueMicros(group.offsetMicros), undefined);
  t.end();
});

/** A group with one shard that has stayed, and one that has just arrived after `frozenMicros`. */
function afterMove(frozenMicros: number, areSeparate: boolean) {
  const [stayed, moved] = [contentAt(NOON), contentAt(NOON - frozenMicros)];
  const slots = [stayed, moved].map((content) => {
    const slot = new ShardSlot();
    slot.content = content;
    slot.state = { ...slot.state, value: 'serving' };
    return slot;
  });
  const times = new ShardTimes(slots);
  times.areSeparate = areSeparate;
  const at = (timeMicros: number) => ({ index: 1, timeMicros, isNeverEarly: true }) as const;
  times.adopt(moved, at(NOON));
  times.advance(at(NOON));
  const secondLater = [stayed, moved].map((it) => timeIn(it, at(NOON + SECOND)).timeMicros);
  return { times, secondLater };
}

test('shards: a move pauses only the shard that moved, and only while it was frozen', (t) => {
  // A negative duration means that the old group's log was ahead of the new group's.
  for (const frozenMicros of [700_000, 8 * SECOND, HOUR, -700_000]) {
    const { times, secondLater } = afterMove(frozenMicros, true);
    t.same(secondLater, [NOON + SECOND, NOON - frozenMicros + SECOND]);
    t.equal(times.wholeAt(NOON)?.length, 2, 'cross-shard commands work at once');
  }
  t.end();
});

test('shards: in a log of cluster version 2, a group gives all shards one offset', (t) => {
  const { times, secondLater } = afterMove(700_000, false);
  t.same(secondLater, [NOON + 300_000, NOON + 300_000]);
  t.equal(times.wholeAt(NOON + 699_999), undefined, 'the shards still have different times');
  t.equal(times.wholeAt(NOON + 700_000)?.length, 2);
  t.equal(afterMove(HOUR, false).times.wholeAt(NOON + HOUR), undefined);
  t.end();
});

test('shards: an entry separates the clocks, and a snapshot keeps that', (t) => {
  const options = { gid: 1, shards: 1, sessionTtlMicros: HOUR, create: () => new KvMachine() };
  const create = () => new GroupMachine(options);
  const [machine, restored] = [create(), create()];
  t.equal(machine.needsSeparateClocks, true);
  machine.apply(encodeSeparateClocks(), { index: 1, timeMicros: NOON, isNeverEarly: true });
  restored.restore(concatenate([...machine.snapshot()]));
  t.equal(restored.needsSeparateClocks, false);
  t.end();
});
