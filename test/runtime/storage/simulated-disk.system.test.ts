import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { test } from 'tap';
import { stream } from '../../../src/runtime/random/prng.js';
import { SEGMENT_HEADER_BYTES } from '../../../src/runtime/storage/log/log-format.js';
import type { ConclaveError } from '../../../src/runtime/support/errors.js';
import {
  type Crash,
  SimulatedDisk,
  type SimulatedLog,
} from '../../../src/tools/sim/simulated-disk.js';

const SIZES = { firstBytes: 2048, maxBytes: 4096 };

function diskOf(seed: number): SimulatedDisk {
  return new SimulatedDisk({ name: 'disk', random: stream(seed, 'disk'), segmentSizes: SIZES });
}

function texts(records: Iterable<Uint8Array>): string[] {
  return [...records].map((record) => Buffer.from(record).toString('latin1'));
}

function codeOf(run: () => unknown): string {
  try {
    run();
    return 'none';
  } catch (error) {
    return (error as ConclaveError).code;
  }
}

/** Writes a batch and makes it durable. */
function commit(log: SimulatedLog, batch: readonly string[]): void {
  for (const text of batch) log.append(Buffer.from(text, 'latin1'), 1);
  log.begin();
  log.complete();
}

/** The plan of one incarnation: its synced batches, one unsynced batch, and how it ends. */
interface IncarnationPlan {
  readonly synced: readonly (readonly number[])[];
  readonly last: readonly number[];
  readonly end: Crash | 'write fails' | 'sync fails' | 'naming fails' | 'recovery fails';
}

const batch = fc.array(
  fc.oneof(fc.integer({ min: 0, max: 80 }), fc.integer({ min: 0, max: 3000 })),
  { minLength: 1, maxLength: 4 },
);
const incarnationPlan: fc.Arbitrary<IncarnationPlan> = fc.record({
  synced: fc.array(batch, { maxLength: 4 }),
  last: batch,
  end: fc.constantFrom(
    'process',
    'power',
    'write fails',
    'sync fails',
    'naming fails',
    'recovery fails',
  ),
});

/** Runs several incarnations on one disk, and checks the recovered records after each. */
function liveThrough(seed: number, incarnations: readonly IncarnationPlan[]): void {
  const disk = diskOf(seed);
  const content = stream(seed, 'content');
  let durable: string[] = [];
  /** The batch that was written and not known to be synced; it may be there, whole, or not. */
  let unknown: string[] = [];
  const fill = (sizes: readonly number[]) => sizes.map((size) => payload(content.uint32(), size));
  for (const plan of incarnations) {
    if (plan.end === 'recovery fails') {
      disk.failNext((['write', 'sync', 'directory'] as const)[seed % 3] ?? 'write');
      codeOf(() => texts(disk.open().records()));
      disk.crash('power');
    }
    const log = disk.open();
    const found = texts(log.records());
    const whole = [...durable, ...unknown];
    const isRight = [durable, whole].some((wanted) => wanted.join('|') === found.join('|'));
    if (!isRight)
      throw new Error(`read ${found.length} records, not ${durable.length} or ${whole.length}`);
    durable = found;
    for (const sizes of plan.synced) {
      const records = fill(sizes);
      commit(log, records);
      durable = [...durable, ...records];
    }
    unknown = fill(plan.last);
    if (plan.end === 'write fails') disk.failNext('write');
    if (plan.end === 'sync fails') disk.failNext('sync');
    const isFailing = plan.end === 'write fails' || plan.end === 'sync fails';
    const code = codeOf(() => {
      for (const text of unknown) log.append(Buffer.from(text, 'latin1'), 1);
      log.begin();
      if (isFailing) log.complete();
    });
    if (isFailing && code !== 'STORAGE') throw new Error(`a failure was not reported: ${code}`);
    if (plan.end === 'naming fails') {
      // It fails only where the batch begins a segment.
      disk.failNext('directory');
      const named = codeOf(() => log.complete());
      if (named === 'none') {
        durable = [...durable, ...unknown];
        unknown = [];
      }
    }
    disk.crash(plan.end === 'process' || seed % 3 === 0 ? 'process' : 'power');
  }
}

/** Half of all records hold long runs of zeros, which look like what a torn write leaves. */
function payload(random: number, size: number): string {
  const letter = random % 2 === 0 ? '\0' : String.fromCharCode(97 + (random % 26));
  return letter.repeat(size);
}

test('simulated disk: a crash keeps all synced data, and all or none of the last batch', async (t) => {
  await t.resolves(
    fc.assert(
      fc.property(fc.nat(), fc.array(incarnationPlan, { minLength: 1, maxLength: 5 }), liveThrough),
      {
        numRuns: 1000,
        seed: 1,
      },
    ),
  );
});

test('simulated disk: a segment whose name may not be durable is recreated (SEED=149)', async (t) => {
  for (let seed = 0; seed < 40; seed++) {
    const disk = diskOf(seed);
    const fail = (run: () => unknown): void => {
      disk.failNext('directory');
      t.equal(codeOf(run), 'STORAGE');
      disk.crash('process');
    };
    fail(() => disk.open());
    let log = disk.open();
    commit(log, ['in the first segment']);
    disk.crash('power');
    t.equal(texts(disk.open().records()).length, 1, 'the first segment has its name');
    disk.crash('process');

    log = disk.open();
    fail(() => commit(log, ['begins a segment'.repeat(200)]));
    const found = texts(disk.open().records());
    disk.crash('power');
    t.same(texts(disk.open().records()), found, `seed ${seed}`);
  }
});

test('simulated disk: a failed sync is fatal, and its data is not trusted', async (t) => {
  let wasShown = 0;
  for (let seed = 0; seed < 60; seed++) {
    const disk = diskOf(seed);
    const log = disk.open();
    commit(log, ['kept']);
    log.append(Buffer.from('dropped'), 2);
    disk.failNext('sync');
    log.begin();
    t.equal(
      codeOf(() => log.complete()),
      'STORAGE',
    );
    t.equal(
      codeOf(() => log.complete()),
      'STORAGE',
      'the next sync would succeed: it is not asked',
    );
    t.equal(
      codeOf(() => log.append(Buffer.from('x'), 3)),
      'STORAGE',
    );
    disk.crash('process');

    // The cache still has the record. Once it has been read, it must survive a power failure.
    const found = texts(disk.open().records());
    if (found.length === 2) wasShown++;
    disk.crash('power');
    t.same(texts(disk.open().records()), found);
  }
  t.ok(wasShown > 30, `${wasShown} of 60 restarts saw the record`);
});

test('simulated disk: an interrupted truncation of a torn tail resurrects no records', async (t) => {
  let torn = 0;
  for (let seed = 1; seed <= 300; seed++) {
    const disk = diskOf(seed);
    const first = disk.open();
    commit(first, ['a']);
    commit(first, ['b']);
    first.append(Buffer.alloc(1200, 'c'), 2);
    first.begin();
    disk.crash('power');
    disk.failNext('sync');
    if (codeOf(() => texts(disk.open().records())) !== 'STORAGE') t.fail(`no failure at ${seed}`);
    disk.crash('process');
    // The cache may show zeros where the platter still has a part of the tail.
    const third = disk.open();
    const read = texts(third.records());
    if (read.length === 2) torn++;
    third.append(Buffer.from('d'), 1);
    third.begin();
    disk.crash('power');
    const last = texts(disk.open().records());
    t.same(last.slice(0, read.length), read, `SEED=${seed}`);
  }
  t.ok(torn > 100, `${torn} tails were torn`);
});

test('simulated disk: bit rot in synced data is reported, never truncated', async (t) => {
  let harmless = 0;
  for (let seed = 0; seed < 500; seed++) {
    const disk = diskOf(seed);
    const log = disk.open();
    let token = 0;
    for (let n = 0; n < 12; n++) {
      log.append(Buffer.alloc(100 + n, 'x'), ++token);
      log.begin();
      log.complete();
    }
    log.log.close();
    const { path } = disk.rot(600) as { path: string };
    let found: unknown;
    try {
      found = texts(disk.open().records()).length;
    } catch (thrown) {
      found = thrown;
    }
    if (typeof found === 'number') {
      harmless++;
      t.equal(found, 12, `seed ${seed}: all records are read`);
    } else {
      t.equal((found as ConclaveError).code, 'DATA_CORRUPT');
      t.match((found as ConclaveError).message, `${path} is damaged at byte`, `seed ${seed}`);
    }
  }
  t.ok(harmless < 150, `${harmless} of 500 hit nothing but zeros`);
});

test('simulated disk: a full disk stops the log at the next segment, and the log can resume', async (t) => {
  const disk = diskOf(1);
  let log = disk.open();
  disk.faults.isFull = true;
  let synced = 0;
  const code = codeOf(() => {
    for (;;) {
      commit(log, ['r'.repeat(100)]);
      synced++;
    }
  });
  t.equal(code, 'STORAGE');
  t.throws(() => log.begin(), { message: /the disk is full: free space on it/ });
  t.ok(synced >= 5, 'the allocated segment was used up first');
  disk.crash('process');
  t.equal(texts(disk.open().records()).length, synced, 'it can be read while the disk is full');
  disk.crash('process');
  disk.faults.isFull = false;
  log = disk.open();
  commit(log, ['after']);
  disk.crash('power');
  t.equal(texts(disk.open().records()).length, synced + 1);
});

test('simulated disk: a reopened log continues in a new segment or in its last one', async (t) => {
  // A segment of 4096 bytes with a third of them in use.
  const begun = (seed: number): SimulatedDisk => {
    const disk = diskOf(seed);
    const log = disk.open();
    for (const letter of ['a', 'b', 'c', 'd']) commit(log, [letter.repeat(600)]);
    disk.crash('process');
    return disk;
  };
  const placeOfNext = (disk: SimulatedDisk): number => {
    const log = disk.open();
    commit(log, ['e']);
    const offset = log.log.lastBatchOffset();
    disk.crash('power');
    t.equal(texts(disk.open().records()).length, 5);
    return offset;
  };
  t.equal(placeOfNext(begun(1)), SEGMENT_HEADER_BYTES, 'nothing of the last need be cleared');
  const full = begun(1);
  full.faults.isFull = true;
  t.ok(placeOfNext(full) > SEGMENT_HEADER_BYTES, 'a full disk has room there only');
});

test('simulated disk: records appended during a sync wait for the next sync', async (t) => {
  const disk = new SimulatedDisk({
    name: 'slow',
    random: stream(7, 'disk'),
    faults: { syncMicrosMin: 500, syncMicrosMean: 100, stallChance: 1_000_000, stallMicros: 9000 },
  });
  const log = disk.open();
  t.equal(log.begin(), undefined, 'nothing to sync');
  log.append(Buffer.from('a'), 1);
  t.ok((log.begin() ?? 0) >= 9500, 'a stall is added');
  log.append(Buffer.from('b'), 2);
  t.equal(log.begin(), undefined, 'one sync at a time');
  t.equal(log.complete(), 1);
  t.ok(log.begin() !== undefined);
  disk.crash('process');
  t.throws(() => log.complete(), /stopped incarnation/, 'it cannot use the disk');
  t.same(texts(disk.open().records()), ['a', 'b']);
  t.throws(() => disk.open(), /has a writer/, 'never two writers');
});

test('simulated disk: a seed gives the same run', async (t) => {
  const run = () => {
    const disk = diskOf(42);
    const log = disk.open();
    for (let n = 0; n < 20; n++) log.append(Buffer.alloc(n * 10, 'q'), n + 1);
    log.begin();
    disk.crash('power');
    return [texts(disk.open().records()), disk.rot()];
  };
  t.same(run(), run());
});

test('simulated disk: a failed removal leaves no gap between segments', async (t) => {
  for (let seed = 0; seed < 40; seed++) {
    const disk = diskOf(seed);
    const first = disk.open();
    for (let n = 1; n <= 8; n++) commit(first, [String(n).repeat(1500)]);
    disk.failNext('directory');
    t.equal(
      codeOf(() => first.log.truncateBefore(3)),
      'STORAGE',
    );
    disk.crash('process');

    const second = disk.open();
    const shown = texts(second.records());
    // The log removes more segments, and the power fails. The first segment must not reappear,
    // because a gap would follow it.
    second.log.truncateBefore(7);
    t.ok(second.log.firstSequence() > 3);
    disk.crash('power');
    const found = texts(disk.open().records());
    t.same(found, shown.slice(-found.length), `seed ${seed}`);
    t.ok(found.length < shown.length);
  }
});

for (const [name, fullChance] of [
  ['with space', 0],
  ['that is often full', 500_000],
] as const) {
  test(`simulated disk: failed removals leave no gap on a disk ${name}`, async (t) => {
    const records = Array.from({ length: 20 }, (_, n) => `${n}`.padEnd(1500));
    const failedSeeds: number[] = [];
    for (let seed = 0; seed < 500; seed++) {
      const disk = diskOf(seed);
      let log = disk.open();
      for (const record of [...records, 'last']) commit(log, [record]);
      for (let sequence = 3; sequence < 12; sequence += 2) {
        disk.faults.syncFailureChance = 400_000;
        disk.faults.isFull = disk.random.bernoulli(fullChance);
        codeOf(() => log.log.truncateBefore(sequence));
        Object.assign(disk.faults, { syncFailureChance: 0, isFull: false });
        // The copy has only the synced data, as after a power failure.
        if (codeOf(() => texts(disk.copy().open().records())) !== 'none') failedSeeds.push(seed);
        disk.crash('process');
        log = disk.open();
        assert.deepEqual(texts(log.records()).slice(-11, -1), records.slice(-10));
      }
    }
    t.same(failedSeeds, []);
  });
}

test('simulated disk: a removal that a full disk prevented succeeds later', async (t) => {
  const disk = diskOf(1);
  const first = disk.open();
  for (let n = 1; n <= 9; n++) commit(first, [String(n).repeat(1500)]);
  first.log.truncateBefore(2);
  disk.crash('process');
  const { log } = disk.open();
  disk.faults.isFull = true;
  t.equal(log.truncateBefore(6, 1), false, 'the caller does not try again immediately');
  disk.faults.isFull = false;
  log.truncateBefore(6);
  t.equal(log.firstSequence(), 6);
  disk.faults.isFull = true;
  log.truncateBefore(8);
  t.equal(log.firstSequence(), 8, 'only the first removal after a restart needs space');
});
