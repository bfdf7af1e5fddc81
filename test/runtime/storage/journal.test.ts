/** Logs that share a journal lose no acknowledged record, in any order of syncs and failures. */
import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { test } from 'tap';
import { type Prng, stream } from '../../../src/runtime/random/prng.js';
import {
  Journal,
  replayJournal,
  type Segments,
} from '../../../src/runtime/storage/journal/journal.js';
import type { LogFiles, SegmentFile } from '../../../src/runtime/storage/log/log-files.js';
import { SegmentedLog } from '../../../src/runtime/storage/log/segmented-log.js';
import { type Crash, SimulatedDisk } from '../../../src/tools/sim/simulated-disk.js';
import { checkSeeds } from '../../seeds.js';

const ACTORS = ['a', 'b', 'c'];
const segmentSizes = { firstBytes: 2048, maxBytes: 4096 };
const LOG = { crc: crc32, logId: new Uint8Array(8), segmentSizes };

/** A sync takes effect when it starts or when it ends, so it may or may not cover later writes. */
type SyncOutcome = 'early' | 'late' | 'fails';

/** Background work, which waits until the test runs it. */
class BackgroundWork {
  jobs: { readonly disk: string; readonly run: () => void }[] = [];
  nextSyncOutcome = (): SyncOutcome => 'late';

  /** Runs jobs until none is left, except for the jobs of one disk. */
  async finish(stalledDisk?: string): Promise<void> {
    for (;;) {
      await setImmediate();
      const at = this.jobs.findIndex(({ disk }) => disk !== stalledDisk);
      if (at === -1) return;
      this.jobs.splice(at, 1)[0]?.run();
    }
  }
}

function errorOf(run: () => void): Error | null {
  try {
    run();
    return null;
  } catch (error) {
    return error as Error;
  }
}

/** A simulated disk with background syncs, and the records that were written to its log. */
class Volume {
  readonly disk: SimulatedDisk;
  readonly #work: BackgroundWork;
  /** The files of the disk, or of the copy of it, that was opened last. */
  #opened!: LogFiles;
  files: LogFiles;
  /** All records ever written, and the number of those that were acknowledged. */
  readonly records: string[] = [];
  durableCount = 0;

  constructor(name: string, random: Prng, work: BackgroundWork) {
    this.#work = work;
    const files = (inner: LogFiles) => {
      this.#opened = this.#withBackgroundWork(inner);
      return this.#opened;
    };
    this.disk = new SimulatedDisk({ name, random, crc: crc32, segmentSizes, files });
    this.files = this.#open(this.disk);
  }

  crash(kind: Crash): void {
    this.disk.crash(kind);
    this.files = this.#open(this.disk);
  }

  /** A copy of the files, as the worst power failure would leave them: with only synced data. */
  syncedFiles(): LogFiles {
    return this.#open(this.disk.copy());
  }

  /** Checks that a log has every acknowledged record, and returns its last sequence number. */
  checkRecords(log: SegmentedLog): number {
    let count = log.firstSequence() - 1;
    for (const record of log.records()) {
      assert.ok(Buffer.from(record).toString() === this.records[count++], 'wrong record');
    }
    const { name } = this.disk;
    assert.ok(count >= this.durableCount, `${name} has ${count} of ${this.durableCount} records`);
    return count;
  }

  #open(disk: SimulatedDisk): LogFiles {
    disk.open();
    return this.#opened;
  }

  #withBackgroundWork(inner: LogFiles): LogFiles {
    const open = inner.open.bind(inner);
    const create = inner.create.bind(inner);
    return Object.assign<LogFiles, Partial<LogFiles>>(inner, {
      open: (segment) => {
        if (inner.list().includes(segment)) return this.#withBackgroundSync(open(segment));
        throw Object.assign(new Error('no such file'), { code: 'ENOENT' });
      },
      create: (size) => this.#withBackgroundSync(create(size)),
      removeThen: (segment, done) => {
        inner.remove(segment);
        this.#work.jobs.push({ disk: this.disk.name, run: () => done(null) });
      },
    });
  }

  #withBackgroundSync(file: SegmentFile): SegmentFile {
    file.syncSoon = (done) => {
      const outcome = this.#work.nextSyncOutcome();
      const sync = () => errorOf(() => file.sync());
      const earlyResult = outcome === 'early' ? sync() : null;
      const run = () => {
        if (outcome === 'fails') this.disk.failNext('sync');
        done(outcome === 'early' ? earlyResult : sync());
      };
      this.#work.jobs.push({ disk: this.disk.name, run });
    };
    return file;
  }
}

/** Opens segments by their path `ACTOR/SEGMENT`. `files` is in the order of `ACTORS`. */
function segmentsIn(files: readonly LogFiles[]): Segments {
  const filesOf = (actor: string) => files[ACTORS.indexOf(actor)] as LogFiles;
  return {
    filesOf,
    open: (path) => {
      const [actor = '', name = ''] = path.split('/');
      return filesOf(actor).open(name);
    },
  };
}

/** One incarnation of an actor's log. The constructor recovers the log and checks it. */
class LogWriter {
  readonly volume: Volume;
  readonly log: SegmentedLog;
  /** Whether the next batch is synced in its own segment, as a large batch is. */
  bypassesJournal = false;
  hasFailed = false;

  constructor(volume: Volume, journal: Journal) {
    this.volume = volume;
    this.log = new SegmentedLog({
      ...LOG,
      files: volume.files,
      journal: {
        commit: (batch, done) => {
          if (this.bypassesJournal) done(false);
          else journal.commit(volume.disk.name, batch, done);
        },
        keep: () => journal.keep(),
      },
    });
    volume.durableCount = volume.checkRecords(this.log);
    volume.records.length = volume.durableCount;
  }

  write(record: string): void {
    this.log.append(Buffer.from(record), this.volume.records.push(record));
    if (!this.log.flush()) return;
    this.log.settleSoon(() => {
      try {
        this.volume.durableCount = this.log.settle();
      } catch {
        this.hasFailed = true;
      }
    });
  }
}

/** The logs of one thread, with their shared journal. */
class SharedThread {
  readonly work = new BackgroundWork();
  readonly #random: Prng;
  readonly #volumes: readonly Volume[];
  #journalVolume!: Volume;
  journal!: Journal;
  writers!: readonly [LogWriter, LogWriter, LogWriter];

  constructor(random: Prng = stream(1, 'journal')) {
    this.#random = random;
    this.#volumes = ACTORS.map((name) => new Volume(name, random, this.work));
    this.#start();
  }

  /** Crashes, replays the journal, and recovers and checks each log. */
  restart(crash: Crash): void {
    this.replayAfter(crash);
    this.#start();
  }

  replayAfter(crash: Crash): void {
    this.work.jobs = [];
    for (const volume of [this.#journalVolume, ...this.#volumes]) volume.crash(crash);
    const segments = segmentsIn(this.#volumes.map(({ files }) => files));
    replayJournal({ files: this.#journalVolume.files, crc: crc32 }, segments);
  }

  /** Checks that the synced data alone holds every acknowledged record. Changes nothing. */
  checkSyncedData(): void {
    const copies = this.#volumes.map((volume) => volume.syncedFiles());
    replayJournal({ files: this.#journalVolume.syncedFiles(), crc: crc32 }, segmentsIn(copies));
    for (const [at, files] of copies.entries()) {
      this.#volumes[at]?.checkRecords(new SegmentedLog({ ...LOG, files }));
    }
  }

  checkpoint(): Promise<void> {
    return new Promise((resolve) => this.journal.checkpoint(resolve));
  }

  get journalSegments(): readonly string[] {
    return this.#journalVolume.files.list();
  }

  #start(): void {
    this.#journalVolume = new Volume('journal', this.#random, this.work);
    const log = new SegmentedLog({ ...LOG, files: this.#journalVolume.files });
    const segments = segmentsIn(this.#volumes.map(({ files }) => files));
    const defer = (run: () => void) => this.work.jobs.push({ disk: 'journal', run });
    this.journal = new Journal(log, segments, defer);
    const writers = this.#volumes.map((volume) => new LogWriter(volume, this.journal));
    this.writers = writers as [LogWriter, LogWriter, LogWriter];
  }
}

test('journal: a checkpoint keeps the copies that are made while it syncs', async (t) => {
  const thread = new SharedThread();
  const [a, b, c] = thread.writers;
  a.write('before the checkpoint');
  await thread.work.finish();
  const checkpoint = thread.checkpoint();
  // The checkpoint waits for the sync of `a`. The other logs fill the journal's first segment.
  for (const writer of [b, c, b, c]) {
    writer.write('during the checkpoint'.padEnd(600));
    await thread.work.finish('a');
  }
  t.strictSame(thread.journalSegments, ['00000001.log', '00000002.log']);
  await thread.work.finish();
  await checkpoint;
  t.strictSame([b.volume.durableCount, c.volume.durableCount], [2, 2]);
  t.doesNotThrow(() => thread.checkSyncedData());

  await Promise.all([thread.checkpoint(), thread.work.finish()]);
  t.strictSame(thread.journalSegments, ['00000002.log'], 'the next checkpoint deletes the copies');
  t.doesNotThrow(() => thread.checkSyncedData());
});

test("journal: a checkpoint's failed sync also fails a batch that has no copy", async (t) => {
  // The journal and the log sync the same file through two handles. The journal's sync can drop the
  // log's batch, so the operating system must report that failure to the log's handle too.
  const thread = new SharedThread();
  const [a] = thread.writers;
  a.write('has a copy');
  await thread.work.finish();
  thread.work.nextSyncOutcome = () => 'fails';
  const checkpoint = thread.checkpoint();
  thread.work.nextSyncOutcome = () => 'late';
  a.bypassesJournal = true;
  a.write('has no copy');
  await thread.work.finish();
  await checkpoint;
  t.strictSame([a.hasFailed, a.volume.durableCount, thread.journal.mustKeep], [true, 1, true]);
  t.doesNotThrow(() => thread.checkSyncedData());
});

test("journal: a log's failed sync keeps the journal, which may have the only copy", async (t) => {
  const thread = new SharedThread();
  const [a] = thread.writers;
  a.write('has a copy');
  await thread.work.finish();
  thread.work.nextSyncOutcome = () => 'fails';
  a.bypassesJournal = true;
  a.write('has no copy');
  await thread.work.finish();
  t.strictSame([a.hasFailed, thread.journal.mustKeep], [true, true]);
  t.doesNotThrow(() => thread.checkSyncedData());
});

test('journal: a deleted segment does not come back after its copies are gone', async (t) => {
  const thread = new SharedThread();
  const [a] = thread.writers;
  for (const record of ['only in the journal', 'in the second segment'.padEnd(2000)]) {
    a.write(record);
    await thread.work.finish();
  }
  // The process dies between a deletion and its directory sync.
  a.volume.files.removeSoon('00000001.log');
  thread.replayAfter('process');
  const files = a.volume.syncedFiles();
  t.equal(a.volume.checkRecords(new SegmentedLog({ ...LOG, files })), 2);
});

/** Runs one incarnation with random writes, checkpoints and orders of background work. */
async function runRandomly(thread: SharedThread, random: Prng): Promise<void> {
  const { work, journal, writers } = thread;
  // The jobs of a slow disk are often skipped, so that checkpoints overlap with many writes.
  const slowDisk = random.pick([undefined, ...ACTORS]);
  let isCheckpointing = false;
  let isCheckDue = false;
  for (let steps = random.below(250); steps > 0; steps--) {
    const choice = random.below(30);
    if (choice < 2 && !isCheckpointing) {
      isCheckpointing = true;
      journal.checkpoint(() => {
        isCheckpointing = false;
        isCheckDue = true;
      });
    } else if (choice === 2) journal.release(random.pick(ACTORS), () => {});
    else if (choice < 12 || work.jobs.length === 0) writeRandomly(random.pick(writers), random);
    else {
      const at = random.below(work.jobs.length);
      const isSkipped = work.jobs[at]?.disk === slowDisk && random.below(8) > 0;
      if (!isSkipped) work.jobs.splice(at, 1)[0]?.run();
    }
    await setImmediate();
    // A later sync would hide a copy that the checkpoint has deleted too early.
    if (isCheckDue) thread.checkSyncedData();
    isCheckDue = false;
  }
}

function writeRandomly(writer: LogWriter, random: Prng): void {
  if (writer.hasFailed) return;
  if (random.below(40) === 0) writer.log.truncateBefore(writer.volume.durableCount);
  writer.bypassesJournal = random.below(8) === 0;
  writer.write(`${random.below(1e6)}`.repeat(1 + random.below(100)));
}

test('journal: acknowledged records survive power failures and failed syncs', (t) => {
  return checkSeeds(t, 40, async (random) => {
    const thread = new SharedThread(random);
    const syncsPerFailure = random.pick([15, 60, 1000]);
    thread.work.nextSyncOutcome = () => {
      return random.below(syncsPerFailure) === 0 ? 'fails' : random.pick(['early', 'late']);
    };
    for (let incarnation = 0; incarnation < 5; incarnation++) {
      await runRandomly(thread, random);
      thread.restart(random.pick(['power', 'power', 'process']));
    }
  });
});
