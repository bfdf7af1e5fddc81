import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { stream } from '../../../src/runtime/random/prng.js';
import { openDiskLog } from '../../../src/runtime/storage/disk/disk-log.js';
import { repairIfInDoubt } from '../../../src/runtime/storage/disk/disk-repair.js';
import { SYNC_MARK } from '../../../src/runtime/storage/disk/sync-mark.js';
import type { FsyncPolicy } from '../../../src/runtime/storage/log/actor-log.js';
import { SimulatedDisk, type SimulatedLog } from '../../../src/tools/sim/simulated-disk.js';

const SEEDS = 150;
const INCARNATIONS = 4;

/** A log that does not wait for its disk, and what it must have. */
class Model {
  readonly random;
  readonly disk: SimulatedDisk;
  /** All records, from the first on that the log ever had. */
  records: string[] = [];
  /** So many of them are on the disk whatever happens. */
  secured = 0;
  cuts = 0;

  constructor(seed: number) {
    this.random = stream(String(seed), 'unsynced');
    const segmentSizes = { firstBytes: 2048, maxBytes: 4096 };
    this.disk = new SimulatedDisk({ name: 'd', random: this.random, fsync: 'never', segmentSizes });
  }

  live(log: SimulatedLog): void {
    for (let turns = this.random.below(60); turns > 0; turns--) {
      for (let count = this.random.below(4); count > 0; count--) {
        this.records.push(`${this.records.length + 1}:${'x'.repeat(this.random.below(700))}`);
        log.append(Buffer.from(this.records.at(-1) as string), this.records.length);
      }
      log.log.sync();
      if (this.random.below(12) === 0) this.secure(() => log.log.secure());
      if (this.random.below(20) === 0) this.forget(log);
    }
  }

  /** Old segments go only when the rest is on the disk. */
  forget(log: SimulatedLog): void {
    const before = log.log.firstSequence();
    log.log.truncateBefore(1 + this.random.below(this.records.length + 1));
    if (log.log.firstSequence() > before) this.secured = this.records.length;
  }

  secure(run: () => void): void {
    run();
    this.secured = this.records.length;
  }

  /** Undefined: the log has a beginning of what it was given, and all that was secured. */
  problemAfterCrash(): string | undefined {
    const kind = this.random.below(4) === 0 ? 'process' : 'power';
    this.disk.crash(kind);
    if (this.disk.mend() !== undefined) this.cuts++;
    const log = this.disk.open();
    const found = [...log.records()].map((it) => Buffer.from(it).toString());
    const first = log.log.firstSequence();
    const end = first - 1 + found.length;
    const wanted = kind === 'process' ? this.records.length : this.secured;
    if (end < wanted) return `${kind}: ${end} records, of ${wanted} that must be there`;
    const isSame = found.every((text, at) => text === this.records[first - 1 + at]);
    if (!isSame) return `${kind}: other records than were written`;
    this.records.length = end;
    this.secured = end;
    this.live(log);
    return undefined;
  }
}

test('unsynced log: a power failure leaves a prefix that includes all synced records', async (t) => {
  let cuts = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    const model = new Model(seed);
    model.live(model.disk.open());
    for (let incarnation = 1; incarnation <= INCARNATIONS; incarnation++) {
      const problem = model.problemAfterCrash();
      if (problem !== undefined) t.fail(`seed ${seed}, incarnation ${incarnation}: ${problem}`);
      if (problem !== undefined) break;
    }
    cuts += model.cuts;
  }
  t.ok(cuts > SEEDS / 2, `${cuts} logs were cut`);
});

/** Writes a log to a real disk, stops cleanly or not, then corrupts a byte of the first record. */
function damaged(directory: string, fsync: FsyncPolicy, isClosed: boolean): void {
  const log = openDiskLog({ directory, fsync });
  for (const text of ['one', 'two', 'three']) {
    log.append(Buffer.from(text), 1);
    log.sync();
  }
  const file = join(directory, '00000001.log');
  const marked = existsSync(join(directory, SYNC_MARK));
  const mark = marked ? readFileSync(join(directory, SYNC_MARK)) : undefined;
  log.close();
  // As if it had been killed before.
  if (!isClosed && mark !== undefined) writeFileSync(join(directory, SYNC_MARK), mark);
  const bytes = readFileSync(file);
  bytes[bytes.indexOf('two')] = 0;
  writeFileSync(file, bytes);
}

test('unsynced log: corrupt data is truncated only if a power failure explains it', async (t) => {
  const rows = [
    { written: 'never', isClosed: false, opened: 'never', isCut: true },
    { written: 'never', isClosed: false, opened: 'always', isCut: true },
    { written: 'never', isClosed: true, opened: 'never', isCut: false },
    { written: 'always', isClosed: false, opened: 'always', isCut: false },
    { written: 'always', isClosed: true, opened: 'always', isCut: false },
  ] as const;
  for (const [at, { written, isClosed, opened, isCut }] of rows.entries()) {
    const directory = join(t.testdir(), String(at));
    mkdirSync(directory);
    damaged(directory, written, isClosed);
    const where = repairIfInDoubt(directory, opened);
    const what = `${written}, ${isClosed ? 'closed' : 'killed'}, then ${opened}`;
    t.equal(where !== undefined, isCut, what);
    const read = () => {
      const log = openDiskLog({ directory, fsync: opened });
      const texts = [...log.records()].map(String);
      log.close();
      return texts.length;
    };
    if (isCut) t.equal(read(), 1, `${what}: earlier records are kept`);
    else t.throws(read, { code: 'DATA_CORRUPT' }, `${what}: refused`);
  }
});

test("unsynced log: an older release's log without a marker is treated as unsynced", async (t) => {
  const directory = t.testdir();
  damaged(directory, 'always', true);
  t.match(repairIfInDoubt(directory, 'never'), /^byte 552 of .*00000001\.log$/);
  t.equal(repairIfInDoubt(directory, 'never'), undefined, 'once');
});
