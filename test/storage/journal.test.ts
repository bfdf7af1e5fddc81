/** Logs that share a journal lose no acknowledged record, in any order of syncs and failures. */
import { setImmediate } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { test } from 'tap';
import { type Prng, stream } from '../../src/runtime/random/prng.js';
import { Journal, replayJournal } from '../../src/runtime/storage/journal.js';
import type { LogFiles, SegmentFile } from '../../src/runtime/storage/log-files.js';
import { SegmentedLog } from '../../src/runtime/storage/segmented-log.js';
import { SimulatedDisk } from '../../src/tools/sim/simulated-disk.js';

const SEEDS = 120;
const ACTORS = ['a', 'b', 'c'];
const LOG = { crc: crc32, logId: new Uint8Array(8) };
const segmentSizes = { firstBytes: 2048, maxBytes: 4096 };

/** A simulated disk whose background work waits in `queue`, for the test to run in any order. */
class Volume {
  readonly disk: SimulatedDisk;
  files!: LogFiles;
  /** All records ever written, and the number of those that were acknowledged. */
  records: string[] = [];
  durableCount = 0;

  constructor(name: string, random: Prng, queue: (() => void)[]) {
    const inBackground = (file: SegmentFile): SegmentFile => {
      file.syncSoon = (done) => {
        // A sync may or may not cover the writes that follow its start.
        const outcome = random.below(60) === 0 ? 'fails' : random.pick(['early', 'late']);
        if (outcome === 'early') file.sync();
        queue.push(() => {
          try {
            if (outcome === 'fails') this.disk.failNext('sync');
            if (outcome !== 'early') file.sync();
          } catch (error) {
            return done(error as Error);
          }
          done(null);
        });
      };
      return file;
    };
    const files = (inner: LogFiles): LogFiles => {
      const [open, create] = [inner.open.bind(inner), inner.create.bind(inner)];
      this.files = Object.assign<LogFiles, Partial<LogFiles>>(inner, {
        open: (segment) => {
          if (inner.list().includes(segment)) return inBackground(open(segment));
          throw Object.assign(new Error('no such file'), { code: 'ENOENT' });
        },
        create: (size) => inBackground(create(size)),
        removeThen: (segment, done) => {
          inner.remove(segment);
          queue.push(() => done(null));
        },
      });
      return inner;
    };
    this.disk = new SimulatedDisk({ name, random, crc: crc32, segmentSizes, files });
    this.disk.open();
  }
}

/** Recovers an actor's log and checks it. Returns a function that writes one more record. */
function writerOf(volume: Volume, journal: Journal, random: Prng): () => void {
  const log = new SegmentedLog({
    ...{ ...LOG, segmentSizes, files: volume.files },
    journal: {
      commit: (batch, done) =>
        random.below(8) === 0 ? done(false) : journal.commit(volume.disk.name, batch, done),
      keep: () => journal.keep(),
    },
  });
  let count = log.firstSequence() - 1;
  for (const record of log.records()) {
    if (Buffer.from(record).toString() !== volume.records[count++]) throw new Error('wrong record');
  }
  if (count < volume.durableCount) throw new Error(`${count} of ${volume.durableCount} records`);
  volume.records.length = count;
  volume.durableCount = count;
  let hasFailed = false;
  return () => {
    if (hasFailed) return;
    const record = `${random.below(1e6)}`.repeat(1 + random.below(100));
    log.append(Buffer.from(record), volume.records.push(record));
    if (random.below(40) === 0) log.truncateBefore(volume.durableCount);
    if (!log.flush()) return;
    log.settleSoon(() => {
      try {
        volume.durableCount = log.settle();
      } catch {
        hasFailed = true;
      }
    });
  };
}

async function crashRepeatedly(seed: number): Promise<void> {
  const random = stream(String(seed), 'journal');
  const queue: (() => void)[] = [];
  const volumes = ACTORS.map((name) => new Volume(name, random, queue));
  const segments = {
    open: (path: string) => {
      const [actor = '', name = ''] = path.split('/');
      return (volumes[ACTORS.indexOf(actor)] as Volume).files.open(name);
    },
  };
  for (let start = 0; start < 5; start++) {
    const own = new Volume('journal', random, queue);
    const log = new SegmentedLog({ ...LOG, segmentSizes, files: own.files });
    const journal = new Journal(log, segments, (run) => queue.push(run));
    const writers = volumes.map((volume) => writerOf(volume, journal, random));
    let checkpoints = Promise.resolve();
    for (let steps = random.below(250); steps > 0; steps--) {
      const choice = random.below(30);
      if (choice === 0) checkpoints = checkpoints.then(() => journal.checkpoint());
      else if (choice === 1) void journal.release(random.pick(ACTORS));
      else if (choice < 12 || queue.length === 0) random.pick(writers)();
      else queue.splice(random.below(queue.length), 1)[0]?.();
      await setImmediate();
    }
    queue.length = 0;
    const crash = random.pick(['power', 'power', 'process'] as const);
    for (const { disk } of [own, ...volumes]) {
      disk.crash(crash);
      disk.open();
    }
    replayJournal({ files: own.files, crc: crc32 }, segments);
  }
}

test('journal: acknowledged records survive power failures and failed syncs', async (t) => {
  const failures: string[] = [];
  for (let seed = 1; seed <= SEEDS; seed++) {
    await crashRepeatedly(seed).catch((error) => failures.push(`seed ${seed}: ${error.message}`));
  }
  t.same(failures, []);
});
