/** Revisions, expiry, transactions and the change log, in the state machine of one shard. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { test } from 'tap';
import { bytesOf } from '../../../actors/codec/byte-strings.js';
import {
  CHANGES_DROPPED,
  decodeShortageResult,
  encodeAcquire,
  encodeAppend,
  encodeDelete,
  encodeGet,
  encodePut,
  encodeRenew,
  NOT_STARTED,
  OK,
  OTHER_HISTORY,
} from '../../../actors/kv/commands.js';
import {
  decodeTtlMs,
  type EntryOperation,
  encodeOperation,
  KEY_RECORD,
} from '../../../actors/kv/entry-commands.js';
import { keyAfter, lockKey } from '../../../actors/kv/key-order.js';
import { PrefixCover } from '../../../actors/kv/prefix-cover.js';
import { EPOCHS_MAX } from '../../../actors/kv/revision-counter.js';
import { withLimitValues } from '../../limit-values.js';
import { joinChunks, linesOf, ShardDriver } from './shard-driver.js';

const start = (historyBytes = 1e6, history = 7) =>
  ({ type: 'start', history, historyBytes }) as const;
const get = (...keys: string[]) => ({ type: 'get', keys }) as const;
const expiring = (key: string, ttlMicros: number) =>
  ({ type: 'put', key, value: bytesOf('v'), ttlMicros }) as const;
const changes = (prefix: string, revision: number): EntryOperation => {
  return {
    type: 'changes',
    prefix,
    position: { history: 7, revision, isListing: false, nextKey: '' },
  };
};

const KEY = fc.string({ unit: fc.constantFrom(...'abc'), maxLength: 2 });
const STEP = fc.record({
  kind: fc.constantFrom(
    'put',
    'ttl',
    'append',
    'delete',
    'atomic',
    'renew',
    'pass',
    'move',
    'freeze',
  ),
  key: KEY,
  other: KEY,
  value: fc.string({ maxLength: 10 }),
  micros: fc.integer({ min: 1, max: 5 }),
  isStale: fc.boolean(),
});
type Step = typeof STEP extends fc.Arbitrary<infer T> ? T : never;

/** The specification: a map, and a list of all changes. */
class Model {
  readonly items = new Map<string, { value: string; revision: number; until: number }>();
  readonly changes: string[] = [];
  #time = 0;

  /** Returns the command for this step, and whether it must succeed. */
  run({ kind, key, other, value, micros, isStale }: Step): [Uint8Array | EntryOperation, boolean] {
    const item = this.items.get(key);
    const revision = (item?.revision ?? 0) + Number(isStale);
    const write = { key, value: bytesOf(value), ttlMicros: micros };
    const until = this.#time + micros;
    switch (kind) {
      case 'ttl':
        this.#put(key, value, until);
        return [{ type: 'put', ...write }, true];
      case 'append':
        this.#put(key, (item?.value ?? '') + value, item?.until);
        return [encodeAppend(key, write.value, false), true];
      case 'delete':
        this.#delete(key);
        return [encodeDelete(key), true];
      case 'atomic':
        if (!isStale) this.#put(key, value, until);
        if (!isStale) this.#delete(other);
        return [
          { type: 'atomic', checks: [{ key, revision }], puts: [write], deletes: [other] },
          !isStale,
        ];
      case 'renew': {
        const isHeld = !isStale && item !== undefined && item.until < Infinity;
        if (isHeld) item.until = Math.max(item.until, until);
        return [{ type: 'renew', key, revision, ttlMicros: micros }, isHeld];
      }
      default:
        this.#put(key, value);
        return [encodePut(key, write.value), true];
    }
  }

  pass(micros: number): void {
    this.#time += micros;
    const due = this.#sorted().filter(([, { until }]) => until <= this.#time);
    for (const [key] of due.sort(([, a], [, b]) => a.until - b.until)) this.#delete(key);
  }

  list(prefix: string): string[] {
    const found = this.#sorted().filter(([key]) => key.startsWith(prefix));
    return found.map(([key, { value, revision }]) => `entry ${key}=${value} @${revision}`);
  }

  #sorted() {
    return [...this.items].sort(([a], [b]) => (a < b ? -1 : 1));
  }

  #put(key: string, value: string, until = Infinity): void {
    const revision = this.changes.length + 2;
    this.items.set(key, { value, revision, until });
    this.changes.push(`put ${key}=${value} @${revision}`);
  }

  #delete(key: string): void {
    if (this.items.delete(key)) this.changes.push(`delete ${key}= @${this.changes.length + 2}`);
  }
}

function listAll(shard: ShardDriver, prefix: string, nextKey = ''): string[] {
  const page = shard.page({ type: 'list', prefix, nextKey, keysMax: 3 });
  const next = keyAfter(page.records.at(-1)?.key ?? '');
  return [...linesOf(page), ...(page.isComplete ? [] : listAll(shard, prefix, next))];
}

function changesAfter(shard: ShardDriver, revision: number): string[] {
  const page = shard.page(changes('', revision));
  return [...linesOf(page), ...(page.isComplete ? [] : changesAfter(shard, page.revision))];
}

function compareWithModel(steps: readonly Step[]): void {
  const model = new Model();
  const shards = [new ShardDriver(), new ShardDriver()] as const;
  const [steady, moving] = shards;
  for (const shard of shards) shard.apply(start(400));
  let finishSnapshot = (): void => {};
  for (const step of steps) {
    const known = model.changes.length;
    if (step.kind === 'move') moving.move();
    else if (step.kind === 'pass') for (const it of [model, ...shards]) it.pass(step.micros);
    else if (step.kind === 'freeze') {
      finishSnapshot();
      const expected = steady.snapshot();
      const chunks = moving.machine.snapshot();
      finishSnapshot = () => assert.deepEqual(joinChunks(chunks), expected);
    } else {
      const [command, isOk] = model.run(step);
      for (const shard of shards) assert.equal(shard.apply(command)[0] === OK, isOk);
    }
    assert.deepEqual(listAll(moving, step.other), model.list(step.other));
    assert.deepEqual(changesAfter(moving, known + 1), model.changes.slice(known));
  }
  finishSnapshot();
  assert.deepEqual(moving.snapshot(), steady.snapshot());
  assert.deepEqual(moving.machine.memoryUse(), steady.machine.memoryUse());
}

test('a shard behaves like a map with a list of changes, across snapshots and moves', async (t) => {
  const limits = {
    'kv.leafKeys': 3,
    'kv.smallValueBytes': 6,
    'kv.pageBytes': 60,
    'kv.historyBytes': 500,
    'kv.historyBlockBytes': 60,
    'kv.coverPrefixes': 3,
    'kv.wholeSnapshotBytes': 1,
    'kv.chunkBytes': 40,
    'kv.expiriesPerEntry': 1,
  };
  const property = fc.property(fc.array(STEP, { maxLength: 120, size: 'max' }), (steps) =>
    withLimitValues(limits, () => compareWithModel(steps)),
  );
  await t.resolves(fc.assert(property, { numRuns: 60 }));
});

test('replicas that upgrade from different snapshots agree on revisions', async (t) => {
  const states = [0, 1, 2].map((upgradeAt) => {
    const shard = new ShardDriver();
    for (const [at, key] of [...'aba'].entries()) {
      shard.put(key, `${at}`);
      if (at === upgradeAt) shard.move();
    }
    t.equal(shard.snapshot()[0], 1, 'earlier releases can read the snapshot');
    t.equal(shard.read(get('a'))?.[0], NOT_STARTED);
    shard.apply(start());
    shard.put('b', 'new');
    return linesOf(shard.page(get('a', 'b')));
  });
  t.strictSame(states, Array(3).fill(['entry a=2 @1', 'entry b=new @2']));
});

test('a restore raises all revisions, and refuses earlier positions', async (t) => {
  const shard = new ShardDriver();
  shard.apply(start());
  shard.put('a', 'v');
  t.equal(shard.read(changes('', 3))?.[0], OTHER_HISTORY, 'a revision from the future');
  shard.machine.raiseVersions(100);
  shard.move();
  shard.put('b', 'v');
  t.strictSame(linesOf(shard.page(get('a', 'b'))), ['entry a=v @101', 'entry b=v @102']);
  shard.apply(start(1e6, 8));
  t.equal(shard.read(changes('', 2))?.[0], OTHER_HISTORY);
});

test('lost revisions do not repeat, and only their positions are refused', async (t) => {
  const step = fc.record({ copy: fc.nat(), offsetMicros: fc.constantFrom(0, -5e6, 7000) });
  const check = (steps: readonly { copy: number; offsetMicros: number }[]): void => {
    const shard = new ShardDriver();
    shard.apply(start());
    shard.put('k', 'first');
    const copies = [{ snapshot: shard.snapshot(), kept: [2] }];
    const issued = [2];
    for (const { copy, offsetMicros } of steps) {
      const { snapshot, kept } = copies[copy % copies.length] as (typeof copies)[0];
      shard.restart(snapshot);
      shard.offsetMicros = offsetMicros;
      shard.move();
      shard.put('k', 'v');
      const { revision } = shard.page(get('k'));
      assert.ok(!issued.includes(revision));
      assert.deepEqual(
        issued.filter((it) => shard.read(changes('', it))?.[0] === OK),
        kept,
      );
      assert.equal(changesAfter(shard, 2).length, kept.length);
      issued.push(revision);
      copies.push({ snapshot: shard.snapshot(), kept: [...kept, revision] });
    }
  };
  const property = fc.property(fc.array(step), (steps) =>
    withLimitValues({ 'kv.pageRecords': 1 }, () => check(steps)),
  );
  await t.resolves(fc.assert(property));
});

test('the shared first revision does not repeat if the start of counting is lost', async (t) => {
  const shard = new ShardDriver();
  const empty = shard.snapshot();
  const lines = ['lost', 'new'].flatMap((value) => {
    shard.restart(empty);
    shard.put('k', value);
    shard.apply(start());
    return linesOf(shard.page(get('k')));
  });
  t.strictSame(lines, ['entry k=lost @1000001', 'entry k=new @2000001']);
});

test('an epoch starts by log time if the clock is far behind or absurdly ahead', async (t) => {
  for (const offsetMicros of [-1e12, 2 ** 53]) {
    const shard = new ShardDriver();
    shard.apply(start());
    shard.restart();
    shard.offsetMicros = offsetMicros;
    shard.put('k', 'v');
    t.strictSame(linesOf(shard.page(get('k'))), ['entry k=v @1000002']);
    t.equal(shard.machine.versionFloor, 1_000_002, 'a restore continues above it');
  }
});

test('a position outlasts a bounded number of epochs, and a lost one stays refused', async (t) => {
  const shard = new ShardDriver();
  shard.apply(start());
  const statusesAfter = (epochs: number) => {
    for (let left = epochs; left > 0; left--) {
      shard.restart();
      shard.pass(0);
    }
    return [1, 2].map((revision) => shard.read(changes('', revision))?.[0]);
  };
  t.strictSame(statusesAfter(EPOCHS_MAX - 1), [OK, OTHER_HISTORY]);
  const { length } = shard.snapshot();
  t.strictSame(statusesAfter(5), [OTHER_HISTORY, OTHER_HISTORY]);
  t.equal(shard.snapshot().length, length);
});

test('the change log is bounded, and expires only the positions that lose a change', async (t) => {
  const shard = new ShardDriver();
  shard.apply(start(40_000));
  shard.put('app/config', 'old');
  for (let at = 0; at < 5000; at++) shard.put(`app/cache/${at % 500}`, 'x'.repeat(20));
  shard.put('app/config', 'new');
  shard.move();
  t.equal(shard.read(changes('app/', 2))?.[0], OK, 'a burst is kept for a while');
  const { bufferBytes } = shard.machine.memoryUse();
  shard.pass(5_000_000);
  t.ok(shard.machine.memoryUse().bufferBytes < bufferBytes - 200_000, 'and counts as memory');
  t.ok(shard.snapshot().length < 80_000);
  t.strictSame(linesOf(shard.page(changes('app/config', 2))), ['put app/config=new @5003']);
  t.equal(shard.read(changes('app/config', 1))?.[0], CHANGES_DROPPED);
  t.equal(shard.read(changes('app/', 2))?.[0], CHANGES_DROPPED);
  shard.pass(3_600_000_000);
  t.equal(shard.read(changes('app/config', 2))?.[0], CHANGES_DROPPED, 'after an hour');
  shard.put('large', 'x'.repeat(50_000));
  t.equal(shard.page(changes('', 5003)).records[0]?.value.length, 50_000);
  shard.put('large', '');
  t.equal(shard.read(changes('', 5003))?.[0], CHANGES_DROPPED, 'the large value is gone');
});

test('a batch of appends to a large value fills the change log only once', async (t) => {
  const shard = new ShardDriver();
  shard.apply(start(100_000));
  shard.put('log', 'x'.repeat(20_000));
  shard.pass(1);
  const writes = t.capture(KEY_RECORD, 'write', KEY_RECORD.write);
  for (let at = 0; at < 200; at++) shard.apply(encodeAppend('log', bytesOf('y'), false));
  const copies = writes().filter(({ args }) => args[1].value.length > 0).length;
  t.ok(copies <= 40, `${copies} copies`);
  t.equal(shard.read(changes('log', 100))?.[0], CHANGES_DROPPED);
  t.equal(shard.page(changes('log', 201)).records[0]?.value.length, 20_200);
  shard.pass(1);
  for (const value of 'ab') shard.apply(encodeAppend('log', bytesOf(value), false));
  t.equal(shard.page(changes('log', 202)).records.length, 2, 'the next batch is kept');
});

test('a watcher pages past the changes of other keys without decoding them', async (t) => {
  const shard = new ShardDriver();
  shard.apply(start());
  for (const key of ['a', 'ab', 'ac', '', 'abc']) shard.put(key, 'v');
  const reads = t.capture(KEY_RECORD, 'read', KEY_RECORD.read);
  shard.read(changes('ab', 1));
  t.equal(reads().length, 2);
  withLimitValues({ 'kv.pageRecords': 3 }, () => {
    const pages = [1, 4].map((revision) => shard.page(changes('ab', revision)));
    t.strictSame(pages.map(linesOf), [['put ab=v @3'], ['put abc=v @6']]);
    t.has(pages, [
      { revision: 4, isComplete: false },
      { revision: 6, isComplete: true },
    ]);
  });
});

test('a prefix cover stays small, and never misses a key', async (t) => {
  const key = fc.string({ unit: fc.constantFrom(...'abc'), minLength: 1, maxLength: 6 });
  const check = (keys: readonly string[]): boolean => {
    const cover = new PrefixCover();
    for (const [at, it] of keys.entries()) cover.add(it, at + 1);
    return cover.prefixes.length <= 3 && keys.every((it, at) => cover.mayHaveChanged(it, at));
  };
  const limits = { 'kv.coverPrefixes': 3, 'kv.coverPrefixBytes': 4 };
  const property = fc.property(fc.array(key), (keys) => withLimitValues(limits, () => check(keys)));
  await t.resolves(fc.assert(property));
});

test('keys expire in bounded steps, and no operation sees an expired one', async (t) => {
  const shard = new ShardDriver();
  for (let at = 1000; at < 3000; at++) shard.apply(expiring(`k${at}`, 50));
  shard.pass(49);
  t.equal(shard.machine.size, 2000);
  shard.machine.advance({ index: 1, timeMicros: ++shard.timeMicros });
  t.equal(shard.machine.size, 976);
  const list = { type: 'list', prefix: '', nextKey: '', keysMax: 1 } as const;
  for (const query of [encodeGet('k2999'), get('k2999'), list])
    t.equal(shard.read(query), undefined);
  t.not(shard.apply({ type: 'renew', key: 'k2999', revision: 2001, ttlMicros: 50 })[0], OK);
  t.not(shard.apply(encodeGet('k2998'))[0], OK);
});

test('a put with keepTtl keeps the deadline, also during a snapshot', async (t) => {
  const shard = new ShardDriver();
  const puts = [{ ...expiring('k', 0), value: bytesOf('longer'.repeat(999)), keepsTtl: true }];
  const keep = () => shard.apply({ type: 'transaction', checks: [], locks: [], puts, deletes: [] });
  const ttl = () => shard.read({ type: 'ttl', key: 'k' });
  shard.apply(expiring('k', 5000));
  shard.move({ wholeBytesMax: 1 });
  shard.pass(2000);
  const snapshot = shard.machine.snapshot();
  keep();
  joinChunks(snapshot);
  t.equal(decodeTtlMs(ttl() as Uint8Array), 3);
  shard.timeMicros += 3000;
  t.equal(ttl(), undefined, 'the query waits for the expiry');
  keep();
  t.equal(decodeTtlMs(ttl() as Uint8Array), Infinity, 'an expired key has no TTL to keep');
});

test('a check of a lock fails from the moment at which the lock expires', async (t) => {
  const shard = new ShardDriver();
  shard.apply(encodeAcquire('l', 'me', 50));
  const locks = [{ name: 'l', token: 1 }];
  const check = () =>
    shard.apply({ type: 'transaction', checks: [], locks, puts: [], deletes: [] });
  shard.timeMicros += 49;
  t.equal(check()[0], OK);
  shard.timeMicros++;
  t.not(check()[0], OK);
});

test('a shortage refuses puts, but no renewal or conditional delete', async (t) => {
  const { machine } = new ShardDriver();
  const context = {
    index: 1,
    timeMicros: 1,
    shortage: { resource: 'disk', isSevere: false },
  } as const;
  const refusal = (it: EntryOperation) =>
    decodeShortageResult(machine.apply(encodeOperation(it), context));
  const atomic = { type: 'atomic', checks: [], puts: [], deletes: ['a'] } as const;
  t.equal(refusal(expiring('k', 1)), 'disk');
  t.equal(refusal({ ...atomic, puts: [expiring('k', 1)] }), 'disk');
  const renew = { type: 'renew', key: 'k', revision: 1, ttlMicros: 1 } as const;
  for (const allowed of [atomic, start(), renew]) t.equal(refusal(allowed), undefined);
});

test('the renewal of a lock does not scan the other locks', async (t) => {
  const shard = new ShardDriver();
  for (let at = 1; at <= 1000; at++) shard.apply(encodeAcquire(`l${at}`, 'me', at));
  const iterators = Object.getPrototypeOf(new Map().values());
  const steps = t.capture(iterators, 'next', iterators.next);
  shard.apply(encodeRenew('l1', 1, 5000));
  const dueMicros = shard.machine.dueMicros();
  const { length } = steps();
  steps.restore();
  t.equal(dueMicros, 3);
  t.ok(length < 20, `${length} steps`);
});

test('the dropped changes of a lock do not expire a cursor of all keys', async (t) => {
  const cover = new PrefixCover();
  cover.add('key', 2);
  cover.add(lockKey('leader'), 3);
  t.notOk(cover.mayHaveChanged('', 2));
  t.ok(cover.mayHaveChanged('', 1));
  t.ok(cover.mayHaveChanged(lockKey('leader'), 2));
});
