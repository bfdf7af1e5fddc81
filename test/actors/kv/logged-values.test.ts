/** The values in the change log: their cost, how long they are kept, and the upgrade of a log. */
import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { test } from 'tap';
import { bytesOf, stringOf } from '../../../actors/codec/byte-strings.js';
import { encodeAppend, encodeDelete, NOT_STARTED, OK } from '../../../actors/kv/commands.js';
import { withLimitValues } from '../../limit-values.js';
import { joinChunks, linesOf, ShardDriver } from './shard-driver.js';

const MIB = 2 ** 20;
const SECOND = 1_000_000;
const MINUTE = 60 * SECOND;

function watch(shard: ShardDriver, prefix: string, historyBytes = 2 * MIB): ShardDriver {
  const prefixes = [prefix];
  shard.apply({ type: 'startWatch', history: 7, historyBytes, prefixes, needsIndex: false });
  return shard;
}

function changes(prefix: string, revision: number) {
  const position = { history: 7, revision, isListing: false, nextKey: '' };
  return { type: 'changes', prefix, position } as const;
}

/** Returns undefined if the position has expired. */
function resume(shard: ShardDriver, prefix: string, revision: number): string[] | undefined {
  if (shard.read(changes(prefix, revision))?.[0] !== OK) return undefined;
  const page = shard.page(changes(prefix, revision));
  const rest = page.isComplete ? [] : resume(shard, prefix, page.revision);
  return rest && [...linesOf(page), ...rest];
}

function upgrade(shard: ShardDriver): void {
  for (const command of shard.machine.upgradeCommands(6)) shard.apply(command);
}

const memoryOf = (shard: ShardDriver) => shard.machine.memoryUse().bufferBytes;

test('an append costs about its own size, whatever the size of the value', async (t) => {
  for (const length of [300, 5000, 200_000, 3 * MIB]) {
    const shard = watch(new ShardDriver(), 'log');
    shard.put('log', 'x'.repeat(length));
    const before = shard.snapshot().length;
    for (let at = 0; at < 1000; at++) shard.apply(encodeAppend('log', bytesOf('line\n'), false));
    t.ok(shard.snapshot().length - before < 50_000, `${length} bytes`);
    t.ok(memoryOf(shard) < length + 6000);
    shard.put('log', 'new');
    t.equal(shard.page(changes('log', 502)).records[0]?.value.length, length + 5 * 501);
  }
});

test('the log keeps no value of a key that no watch has included', async (t) => {
  const shard = watch(new ShardDriver(), 'config/');
  for (const length of [1, 100, 10_000, 500_000]) shard.put('other', 'secret'.repeat(length));
  shard.apply(encodeDelete('other'));
  t.notMatch(stringOf(shard.snapshot()), 'secret');
  t.equal(shard.read(changes('other', 6))?.[0], NOT_STARTED, 'a new prefix must be registered');
  shard.apply({ type: 'start', history: 8, historyBytes: 1 });
  shard.put('other', 'a');
  shard.put('other', 'b');
  t.same(resume(shard, 'other', 6), ['put other=a @7', 'put other=b @8'], 'as 0.4.0 does it');
});

test('a large value is kept for 5 s after its replacement, and counts as memory', async (t) => {
  const replacements = {
    put: (shard: ShardDriver) => shard.put('k', ''),
    delete: (shard: ShardDriver) => shard.apply(encodeDelete('k')),
    expiry: (shard: ShardDriver) => shard.pass(MINUTE),
    keepTtl: (shard: ShardDriver) => {
      const puts = [{ key: 'k', value: bytesOf(''), ttlMicros: 0, keepsTtl: true }];
      shard.apply({ type: 'transaction', checks: [], locks: [], puts, deletes: [] });
    },
  };
  const value = new Uint8Array(MIB).fill(1);
  for (const [name, replace] of Object.entries(replacements)) {
    const shard = watch(new ShardDriver(), 'k');
    shard.apply({ type: 'put', key: 'k', value, ttlMicros: 2 * MINUTE });
    shard.pass(MINUTE);
    replace(shard);
    shard.pass(5 * SECOND - 1);
    shard.move();
    const kept = shard.page(changes('k', 1)).records[0]?.value as Uint8Array;
    t.equal(Buffer.compare(kept, value), 0, name);
    t.ok(memoryOf(shard) >= MIB);
    t.equal(shard.machine.dueMicros(), shard.timeMicros + 1);
    shard.pass(1);
    t.equal(resume(shard, 'k', 1), undefined);
    t.ok(memoryOf(shard) < 100);
  }
});

test('large replaced values are bounded, and do not displace other changes', async (t) => {
  withLimitValues({ 'kv.historyBytes': 100_000 }, () => {
    const shard = watch(new ShardDriver(), '');
    for (const letter of 'ab') shard.put('medium', letter.repeat(20_000));
    for (let at = 0; at < 30; at++) shard.put('large', 'x'.repeat(50_000));
    t.ok(memoryOf(shard) < 400_000 + 71_000);
    t.equal(resume(shard, 'large', 24)?.length, 9);
    t.equal(resume(shard, 'large', 23), undefined);
    t.equal(resume(shard, 'medium', 1)?.length, 2);
  });
});

test('a page exceeds its size by at most one transaction, whichever keys it skips', async (t) => {
  withLimitValues({ 'kv.pageBytes': 100 }, () => {
    for (const keys of ['a1 a2', 'b a1 a2', 'a1 b a2', 'a1 a2 b']) {
      const shard = new ShardDriver();
      const start = { history: 7, historyBytes: MIB, prefixes: ['a'], needsIndex: true };
      shard.apply({ type: 'startWatch', ...start });
      const value = new Uint8Array(200);
      const puts = keys.split(' ').map((key) => ({ key, value, ttlMicros: 0 }));
      for (let at = 0; at < 3; at++) shard.apply({ type: 'atomic', checks: [], puts, deletes: [] });
      let revision = 1;
      const putCounts = [0, 1, 2].map(() => {
        const page = shard.page({ ...changes('a', revision), type: 'transactions' });
        revision = page.revision;
        return page.records.filter(({ type }) => type === 'put').length;
      });
      t.same(putCounts, [2, 2, 2], keys);
    }
  });
});

test('a deleted value is in no backup, and leaves even an idle shard after an hour', async (t) => {
  for (const length of [1, 5000]) {
    for (const isIdle of [true, false]) {
      const shard = watch(new ShardDriver(), '');
      shard.put('k', 'secret'.repeat(length));
      shard.apply(encodeDelete('k'));
      t.notMatch(stringOf(joinChunks(shard.machine.snapshotForBackup())), 'secret');
      for (let minute = 0; minute < 60; minute++) {
        assert.equal(resume(shard, 'k', 1)?.length, 2);
        shard.timeMicros += MINUTE;
        if (!isIdle) shard.put('other', 'v');
        if ((shard.machine.dueMicros() ?? Infinity) <= shard.timeMicros) shard.pass(0);
      }
      t.notMatch(stringOf(shard.snapshot()), 'secret');
    }
  }
});

test('a log of cluster version 4 keeps its format until a command converts it', async (t) => {
  const shard = new ShardDriver();
  t.same(shard.machine.upgradeCommands(6), [], 'there is no log yet');
  shard.apply({ type: 'start', history: 7, historyBytes: MIB });
  t.equal(shard.snapshot()[0], 4);
  upgrade(shard);
  t.equal(shard.snapshot()[0], 6);
  t.same(shard.machine.upgradeCommands(6), []);
});

test('a converted log keeps large replaced values only for watched prefixes', async (t) => {
  const shard = new ShardDriver();
  shard.apply({ type: 'start', history: 7, historyBytes: 4000 });
  upgrade(shard);
  watch(shard, 'config/').move();
  for (let at = 0; at < 10; at++) shard.put('large', 'x'.repeat(2000));
  t.ok(memoryOf(shard) < 2100);
  for (const letter of 'ab') shard.put('small', letter.repeat(900));
  t.equal(resume(watch(shard, 'small'), 'small', 1)?.length, 2, 'a cursor of 0.4.0 resumes');
});

const STEP = fc.record({
  kind: fc.constantFrom('put', 'put', 'append', 'append', 'delete', 'pass', 'move', 'freeze'),
  key: fc.constantFrom('a', 'b'),
  length: fc.constantFrom(0, 5, 15, 40, 100, 250),
});
type Step = typeof STEP extends fc.Arbitrary<infer T> ? T : never;

/** Writes to a log of 0.4.0, and to two replicas of a log that is upgraded at some step. */
function compareWithRelease(steps: readonly Step[], upgradeAt: number): void {
  const shards = [new ShardDriver(), new ShardDriver(), new ShardDriver()] as const;
  const [released, steady, moving] = shards;
  for (const shard of shards) shard.apply({ type: 'start', history: 7, historyBytes: 600 });
  const values = new Map<string, string>();
  const lines: string[] = [];
  let finishSnapshot = (): void => {};
  for (const [at, { kind, key, length }] of steps.entries()) {
    if (at === upgradeAt) [steady, moving].forEach(upgrade);
    if (at === 4 * upgradeAt) for (const shard of [steady, moving]) watch(shard, 'a');
    const text = `${at},`.repeat(length).slice(0, length);
    for (const shard of shards) {
      if (kind === 'put') shard.put(key, text);
      if (kind === 'append') shard.apply(encodeAppend(key, bytesOf(text), false));
      if (kind === 'delete') shard.apply(encodeDelete(key));
      if (kind === 'pass') shard.pass(3 * SECOND);
    }
    const revision = lines.length + 2;
    if (kind === 'delete' && values.delete(key)) lines.push(`delete ${key}= @${revision}`);
    if (kind === 'put' || kind === 'append') {
      values.set(key, kind === 'put' ? text : (values.get(key) ?? '') + text);
      lines.push(`put ${key}=${values.get(key)} @${revision}`);
    }
    if (kind === 'move') moving.move();
    if (kind !== 'freeze') continue;
    finishSnapshot();
    const expected = steady.snapshot();
    const chunks = moving.machine.snapshot();
    finishSnapshot = () => assert.deepEqual(joinChunks(chunks), expected);
  }
  finishSnapshot();
  assert.deepEqual(moving.snapshot(), steady.snapshot());
  for (const shard of shards) shard.apply({ type: 'start', history: 7, historyBytes: 600 });
  for (let seen = 0; seen <= lines.length; seen++) {
    const resumed = resume(moving, '', seen + 1);
    // The reference to a large value takes 12 bytes that 0.4.0 did not need, hence the margin.
    const mustResume = resume(released, '', Math.max(1, seen - 1)) !== undefined && seen > 1;
    if (resumed || mustResume) assert.deepEqual(resumed, lines.slice(seen));
  }
}

test('each change has its own value, and a cursor of cluster version 4 resumes', async (t) => {
  const limits = {
    'kv.copiedPutBytes': 30,
    'kv.copiedAppendBytes': 12,
    'kv.smallValueBytes': 30,
    'kv.historyBlockBytes': 1,
    'kv.wholeSnapshotBytes': 1,
    'kv.chunkBytes': 40,
  };
  const steps = fc.array(STEP, { maxLength: 80, size: 'max' });
  const property = fc.property(steps, fc.nat(20), (all, upgradeAt) =>
    withLimitValues(limits, () => compareWithRelease(all, upgradeAt)),
  );
  await t.resolves(fc.assert(property));
});
