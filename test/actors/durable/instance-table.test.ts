/** Lists, counts, histories and memory use, by example and against simple models. */

import assert from 'node:assert/strict';
import { test } from 'tap';
import { ByteReader } from '../../../actors/codec/bytes.js';
import { InstanceTable, ROW } from '../../../actors/durable/instance-table.js';
import {
  COMMIT,
  COUNT,
  COUNT_PLACEHOLDERS,
  DEPLOYS_KEY,
  HANDED_OVER,
  HISTORY,
  LEAVE,
  LIST,
  machineOf,
  type RequestOf,
  type StoredStep,
  TRACKED_LIST,
  UNRECORDED_UPDATE,
} from '../../../actors/durable/protocol.js';
import { HISTORY_BYTES_MAX, HISTORY_STEPS_MAX } from '../../../actors/history-limits.js';
import { withLimitValues } from '../../limit-values.js';
import { checkSeeds, runRandomActions } from '../../seeds.js';
import {
  BACKOFF,
  CALLER,
  COMMIT_DEFAULTS,
  KEY,
  keysOf,
  LOCKED,
  OPEN,
  Shard,
  shardWith,
  snapshotOf,
} from './shard.js';

const EVERYTHING = {
  machine: 'm',
  states: [],
  cursor: 0,
  limit: Infinity,
  createdSinceMs: 0,
  createdBeforeMs: Infinity,
  updatedSinceMs: 0,
  updatedBeforeMs: Infinity,
};

/** The keys on each page of a list. */
function pages(shard: Shard, filter: Partial<RequestOf<typeof TRACKED_LIST>> = {}): string[][] {
  const { items, cursor } = shard.run(TRACKED_LIST, { ...EVERYTHING, ...filter });
  const keys = items.map(({ view }) => view.key);
  return cursor === Infinity ? [keys] : [keys, ...pages(shard, { ...filter, cursor })];
}

const historyOf = (shard: Shard, limit = Infinity) => shard.run(HISTORY, { key: KEY, limit })[0];
const times = (createdMs: number, updatedMs: number) => ({
  createdMs,
  isCreationKnown: true,
  updatedMs,
});
const withSteps = (...steps: Uint8Array[]) => ({
  history: { isUpdate: true, steps, stepsMax: 2 ** 30, bytesMax: 2 ** 30 },
});

test('a list has records, inboxes and times, but no idempotency keys', async (t) => {
  const shard = shardWith({}, { idempotencyKeys: ['k'], jobs: 'new' });
  shard.receive('x');
  const view = { ...shard.at(1010).view(), idempotencyKeys: [], isOwner: false };
  const items = [{ view, times: times(7001, 7001), position: 1 }];
  t.strictSame(shard.run(TRACKED_LIST, EVERYTHING), { items, cursor: Infinity });
  t.strictSame(shard.run(LIST, EVERYTHING), { views: [view], cursor: Infinity });
  t.strictSame(pages(shard, { machine: 'unknown' }), [[]]);
});

test('a list selects the instances that are in all of its states', async (t) => {
  const states = ['a', 'a.x\nb', 'ab', 'b'];
  const shard = shardWith(...states.map((state, id) => ({ key: `m/${id}`, state })));
  t.strictSame(pages(shard, { states: ['a'] }), [['m/0', 'm/1']]);
  t.strictSame(pages(shard, { states: ['a', 'b'] }), [['m/1']]);
});

test('a page ends at the limit on items, scanned rows or bytes', async (t) => {
  const cases = [
    [{}, 2],
    [{ 'durable.scanRows': 2 }, Infinity],
    [{ 'durable.replyBytes': 524 }, Infinity],
  ] as const;
  for (const [limits, limit] of cases) {
    const shard = new Shard(limits);
    for (const key of ['m/3', 'm/2', 'm/1', 'm/2']) shard.commit({ key });
    t.strictSame(pages(shard, { limit }), [['m/3', 'm/2'], ['m/1']]);
  }
});

test('a range of times includes its start, and excludes its end', async (t) => {
  const shard = shardWith({});
  shard.at(5000).commit({ history: UNRECORDED_UPDATE });
  const range = {
    createdSinceMs: 7001,
    createdBeforeMs: 7002,
    updatedSinceMs: 7005,
    updatedBeforeMs: 7006,
  };
  t.strictSame(pages(shard, range), [[KEY]]);
  for (const [bound, ms] of Object.entries(range)) {
    t.strictSame(pages(shard, { [bound]: bound.includes('Since') ? ms + 1 : ms - 1 }), [[]], bound);
  }
});

test('an instance from cluster version 2 has only a bound on its creation time', async (t) => {
  const shard = new Shard();
  shard.run(COMMIT, COMMIT_DEFAULTS);
  shard.at(2999).run(COMMIT, { ...COMMIT_DEFAULTS, expected: 1 });
  t.strictSame(historyOf(shard.at(4000))?.times, { ...times(7002, 7002), isCreationKnown: false });
  t.strictSame(pages(shard, { createdSinceMs: 1 }), [[]]);
  t.strictSame(pages(shard, { createdBeforeMs: 7003, updatedSinceMs: 7002 }), [[KEY]]);
  shard.commit();
  shard.at(5000).run(COMMIT, { ...COMMIT_DEFAULTS, expected: 3 });
  t.strictSame(historyOf(shard)?.times, { ...times(7002, 7005), isCreationKnown: false });
});

test('a history starts with the first commit, not with the placeholder', async (t) => {
  const shard = shardWith(withSteps(Uint8Array.of(1)), { record: '' });
  t.equal(historyOf(shard), undefined);
  shard.receive('x', { creates: true });
  shard.at(3000).commit({ state: 'idle' });
  t.strictSame(historyOf(shard), { state: 'idle', times: times(7003, 7003), steps: [] });
});

test('a commit cannot raise the limits of a history beyond those of the shard', async (t) => {
  const many = Array<Uint8Array>(HISTORY_STEPS_MAX + 1).fill(Uint8Array.of(1));
  t.equal(historyOf(shardWith(withSteps(...many)))?.steps.length, HISTORY_STEPS_MAX);
  const large = new Uint8Array(HISTORY_BYTES_MAX);
  t.equal(historyOf(shardWith(withSteps(large)))?.steps.length, 0);
});

test('a history keeps the newest steps that fit its limits', (t) =>
  checkSeeds(t, 5, (random) => {
    const shard = shardWith({});
    const bytesOf = (steps: StoredStep[]) =>
      steps.reduce((sum, it) => sum + 20 + it.body.length, 0);
    const kept: StoredStep[] = [];
    let number = 0;
    let updatedMs = 7001;
    for (let atMs = 7002; atMs < 7050; atMs++) {
      const steps = Array.from({ length: random.below(4) }, () =>
        new Uint8Array(random.pick([0, 1, 20, 21])).fill(random.below(256)),
      );
      const isUpdate = random.bernoulli(1, 2);
      const stepsMax = random.pick([0, 1, 3, 9, 9, 9]);
      const bytesMax = random.pick([40, 81, 300, 300]);
      shard.at(shard.now + 1000).commit({ history: { isUpdate, steps, stepsMax, bytesMax } });
      if (isUpdate) updatedMs = atMs;
      if (isUpdate && steps.length === 0) number++;
      for (const body of steps) {
        const step = { number: ++number, atMs, body };
        if (stepsMax === 0 || bytesOf([step]) > bytesMax) continue;
        kept.push(step);
        while (kept.length > stepsMax || bytesOf(kept) > bytesMax) kept.shift();
      }
      assert.deepEqual(historyOf(shard), { state: '', times: times(7001, updatedMs), steps: kept });
      assert.deepEqual(historyOf(shard, 1)?.steps, kept.slice(-1));
      assert.deepEqual(historyOf(shard, 0)?.steps, []);
      const { bufferBytes } = shard.machine.memoryUse();
      assert.ok(bufferBytes >= bytesOf(kept) && bufferBytes <= 375, `${bufferBytes} bytes`);
    }
    shard.commit({ record: '' });
    assert.equal(shard.machine.memoryUse().bufferBytes, 0);
  }));

test('everything that a shard stores counts as memory', async (t) => {
  const shard = shardWith({});
  const growth = (change: () => unknown): number => {
    const before = shard.heapBytes;
    change();
    return shard.heapBytes - before;
  };
  const cases: [name: string, bytes: number, change: () => unknown][] = [
    ['a longer record', 2, () => shard.commit({ record: 'record 2' })],
    ['a shorter record', -2, () => shard.commit()],
    ['an idempotency key', 25, () => shard.commit({ idempotencyKeys: ['k'] })],
    ['the first step', 320, () => shard.commit(withSteps(Uint8Array.of(1)))],
    ['a received message', 46, () => shard.receive('x')],
    ['a sent message', 100, () => shard.commit({ messages: [{ shard: 2, key: KEY, body: 'x' }] })],
    ['a held event', 281, () => shard.commit({ host: CALLER, jobs: 'new', events: ['x'] })],
    ['the end of its job', -281, () => shard.commit()],
    ['a watch', 27, () => shard.watch('b')],
    ['the same watch', 0, () => shard.watch('b')],
    ['a notice', 358, () => shard.commit({ events: ['x'] })],
    ['its confirmation', -358, () => shard.sync({ host: 'b', lastNotice: Infinity })],
    ['the end of a watch', -27, () => shard.watch('b', { isOn: false })],
  ];
  for (const [name, bytes, change] of cases) t.equal(growth(change), bytes, name);
  t.ok(growth(() => shard.commit({ key: `m/${'x'.repeat(1000)}` })) > 1400, 'an instance');
  shard.commit({ key: DEPLOYS_KEY });
  t.equal(shard.machine.memoryUse().keys, 2, 'the record of deploys is no instance');
});

interface ModelRow {
  readonly key: string;
  readonly state: string;
  readonly isFinished: boolean;
  readonly timerAtMicros: number;
}

/** `rows` are in the order of their creation. */
function checkIndexes(shard: Shard, machine: string, rows: readonly ModelRow[]): void {
  assert.deepEqual(pages(shard, { machine, limit: 2 }).flat(), keysOf(rows));
  const counts = new Map<string, number>();
  for (const { state } of rows) counts.set(state, (counts.get(state) ?? 0) + 1);
  const found = shard.run(COUNT, { machine });
  assert.deepEqual(new Map(found.map(({ state, count }) => [state, count])), counts);
  const due = Math.min(...rows.filter((it) => !it.isFinished).map((it) => it.timerAtMicros));
  assert.equal(shard.dueIn({ machines: [machine] }), Math.max(0, due - shard.now));
}

const KEYS = ['m/1', 'm/2', 'm/3', 'm/4', 'n/1'];

test('lists, counts and deadlines match a model while the indexes are rebuilt', (t) =>
  checkSeeds(t, 5, (random) => {
    const shard = new Shard({ 'durable.staleEntries': 0 });
    const model = new Map<string, ModelRow>();
    for (let step = 0; step < 100; step++) {
      const key = random.pick(KEYS);
      const isFinished = !model.get(key)?.isFinished && random.bernoulli(1, 6);
      const timerAtMicros = shard.now + random.pick([10, 20, 30, 500, 600, 700, Infinity]);
      const row = { key, state: random.pick(['a', 'b']), isFinished, timerAtMicros };
      const record = random.pick(['', OPEN, OPEN, OPEN]);
      shard.commit({ ...row, record });
      if (record === '') model.delete(key);
      else model.set(key, row);
      if (random.bernoulli(1, 5)) shard.advance(shard.now + 10);
      if (random.bernoulli(1, 50)) shard.machine.restore(snapshotOf(shard.machine));
      for (const it of model.values()) {
        if (it.isFinished && it.timerAtMicros <= shard.now) model.delete(it.key);
      }
      for (const machine of ['m', 'n']) {
        checkIndexes(
          shard,
          machine,
          [...model.values()].filter((it) => machineOf(it.key) === machine),
        );
      }
    }
  }));

test('the indexes do not grow with the number of commits and deletes', async (t) => {
  const table = new InstanceTable();
  const blank = ROW.read(new ByteReader(new Uint8Array(200)));
  const rowOf = (id: number, wakeMicros: number) => ({
    ...blank,
    key: `m/${id}`,
    created: id,
    wakeMicros,
  });
  for (let id = 1; id <= 10; id++) table.set(rowOf(id, Infinity));
  // The table looks up the row of each index entry that it visits.
  const lookups = t.capture(table, 'get', table.get);
  withLimitValues({ 'durable.staleEntries': 4 }, () => {
    for (let id = 11; id <= 70; id++) {
      // Row 1 keeps returning to the same deadline, while other rows come and go.
      table.set(rowOf(1, 5));
      table.set(rowOf(id, 5));
      table.delete(rowOf(id, 5));
      table.set(rowOf(1, Infinity));
    }
  });
  t.ok(lookups().length < 300, 'rebuilds are rare');
  t.strictSame([[...table.createdAfter('m', 0)].length, table.earliest('m')], [10, undefined]);
  t.ok(lookups().length <= 50, 'few stale entries are left');
});

test('any sequence of operations restores alike, and leaves no memory behind', (t) =>
  checkSeeds(t, 4, (random) => {
    const shard = new Shard({
      'durable.staleEntries': 0,
      'durable.noticesBytes': 1000,
      'durable.inboxesBytes': 200,
      'durable.stalledInboxBytes': 90,
    });
    const hosts = ['a', 'b', CALLER];
    const host = () => random.pick(hosts);
    const key = () => random.pick(KEYS);
    const commit = () =>
      shard.commit({
        ...withSteps(Uint8Array.of(1)),
        host: host(),
        key: key(),
        record: random.pick(['', OPEN, OPEN, LOCKED, BACKOFF]),
        jobs: random.pick(['none', 'kept', 'new'] as const),
        timerInMicros: random.pick([0, 50, Infinity]),
        consumed: random.below(2),
        events: ['x'],
        messages: random.pick([[], [{ shard: 2, key: KEY, body: 'x' }]]),
      });
    const machines = ['m', 'n', `${HANDED_OVER}m`];
    const origin = () => ({ from: 2 + random.below(2), sentAt: shard.now - random.below(100) });
    runRandomActions(random, 100, [
      [5, commit],
      [4, () => shard.receive('x', { key: key(), creates: random.bernoulli(1, 2), ...origin() })],
      [3, () => shard.sync({ host: host(), machines, claimsMax: random.below(3) })],
      [2, () => shard.at(shard.now + 50)],
      [1, () => shard.watch(host(), { key: key(), isOn: random.bernoulli(2, 3) })],
      [1, () => shard.handOver({ host: host(), key: key(), events: ['x'] })],
    ]);
    for (const key of KEYS) shard.commit({ key, record: '' });
    shard.sync({ delivered: [{ to: 2, next: Infinity }] });
    for (const host of hosts) shard.run(LEAVE, { host });
    assert.deepEqual(shard.machine.memoryUse(), new Shard().machine.memoryUse());
    assert.deepEqual([shard.full(), shard.run(COUNT_PLACEHOLDERS, {})], [[], []]);
    assert.equal(shard.dueIn({ machines }), Infinity);
  }));
