/** Each file operation of a workload fails in turn. No descriptor may leak, and no data be lost. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { SYNCS_DIRECTORIES } from '../../../src/runtime/platform/system.js';
import { DataDirectory } from '../../../src/runtime/storage/directory/data-directory.js';
import { openDiskLog, openDiskSnapshots } from '../../../src/runtime/storage/disk/disk-log.js';
import {
  allowNewLogs,
  whyLogMissing,
} from '../../../src/runtime/storage/disk/disk-log-identity.js';
import { repairIfInDoubt } from '../../../src/runtime/storage/disk/disk-repair.js';
import { isInDoubt, syncMarkOf } from '../../../src/runtime/storage/disk/sync-mark.js';
import { writeFileAtomic } from '../../../src/runtime/storage/files/atomic-file.js';
import {
  diskJournal,
  journalsIn,
  replayDiskJournal,
} from '../../../src/runtime/storage/journal/disk-journal.js';
import type { SegmentedLog } from '../../../src/runtime/storage/log/segmented-log.js';
import { codeOf } from '../../../src/runtime/support/errors.js';
import { withLimitValues } from '../../limit-values.js';
import { diskRecorder } from './disk-recorder.js';
import { FaultyFs, failEachCall } from './faulty-fs.js';

/** A segment holds two records. */
const segmentSizes = { firstBytes: 1024, maxBytes: 1024 };
const recordOf = (sequence: number): Uint8Array => new Uint8Array(200).fill(sequence);

function write(log: SegmentedLog, sequence: number): number {
  log.append(recordOf(sequence), sequence);
  return log.sync();
}

async function writeSoon(disk: FaultyFs, log: SegmentedLog, sequence: number): Promise<number> {
  log.append(recordOf(sequence), sequence);
  log.flush();
  await disk.complete((done) => {
    log.settleSoon(done);
    assert.throws(() => log.settle(), /during a background sync/);
  });
  return log.settle();
}

/** Checks every record of a log, and returns the last sequence number. */
function lastRecordIn(directory: string): number {
  const log = openDiskLog({ directory, segmentSizes });
  let next = log.firstSequence();
  for (const record of log.records()) assert.deepEqual(record, recordOf(next++));
  log.close();
  assert.doesNotMatch(readdirSync(directory).join(), /tmp/);
  return next - 1;
}

for (const mode of ['blocking', 'background', 'no'] as const) {
  test(`failed calls: a log with ${mode} syncs stops, and keeps its records`, (t) =>
    failEachCall(t, (disk) => {
      const fsync = mode === 'no' ? 'never' : 'always';
      // This turns off preallocation, whose failures the log ignores.
      disk.freeBytes = 0;
      let opened: SegmentedLog | undefined;
      let acknowledged = 0;
      return {
        run: async () => {
          const log = openDiskLog({ directory: disk.root, segmentSizes, fsync });
          opened = log;
          for (const it of [1, 2, 3]) {
            acknowledged = mode === 'background' ? await writeSoon(disk, log, it) : write(log, it);
          }
          if (mode === 'background') await disk.complete((done) => log.truncateSoon(3, done));
          else log.truncateBefore(3);
          log.secure();
          disk.drain();
          assert.doesNotMatch(readdirSync(disk.root).join(), /tmp|01\.log/);
        },
        check: (failed, error) => {
          assert.equal(error === undefined, failed === undefined);
          if (opened && codeOf(error) === 'STORAGE') {
            assert.throws(() => opened?.append(recordOf(9), 9), { code: 'STORAGE' });
          }
          opened?.close();
          assert(lastRecordIn(disk.root) >= acknowledged);
        },
      };
    }));
}

test('slow calls: batches that fill up during a background sync keep their order', async (t) => {
  const disk = new FaultyFs(t.testdir());
  const log = openDiskLog({ directory: disk.root, segmentSizes });
  log.append(recordOf(1), 1);
  log.flush();
  await disk.complete((done) => {
    log.settleSoon(done);
    withLimitValues({ 'log.batchBytes': 256 }, () => {
      for (const it of [2, 3, 4]) t.equal(log.append(recordOf(it), it), it);
    });
  });
  t.equal(log.sync(), 4);
  log.close();
  t.equal(lastRecordIn(disk.root), 4);
});

test('failed calls: an interrupted repair resumes, and keeps the valid prefix', (t) =>
  failEachCall(t, ({ root }) => {
    const log = openDiskLog({ directory: root, segmentSizes });
    for (const it of [1, 2, 3]) write(log, it);
    log.close();
    syncMarkOf(root).write(false);
    const path = join(root, '00000001.log');
    writeFileSync(path, readFileSync(path).fill(7, 800, 810));
    return {
      run: () => assert.match(repairIfInDoubt(root, 'always') ?? '', /byte 752 of .*01\.log/),
      check: (failed, error) => {
        assert.equal(error === undefined, failed === undefined);
        repairIfInDoubt(root, 'always');
        assert(!isInDoubt(root, 'never'));
        assert.equal(lastRecordIn(root), 1);
      },
    };
  }));

test('failed calls: a snapshot is published whole or not at all', (t) =>
  failEachCall(t, (disk) => {
    const bytes = Buffer.alloc(270_000, 'abcdefg');
    const file = { file: '00000001.snapshot', sizeBytes: bytes.length };
    const snapshots = openDiskSnapshots(disk.root);
    const writer = snapshots.create(true);
    return {
      run: async () => {
        writer.append(bytes);
        writer.end();
        assert.throws(() => writer.finish(), /before the snapshot was fully written/);
        await disk.complete((done) => writer.whenWritten(done));
        await disk.complete((done) => writer.syncSoon?.(done));
        const { headerCrc: _, ...finished } = writer.finish();
        assert.deepEqual(finished, file);
      },
      check: (failed, error) => {
        assert.equal(codeOf(error), failed && 'STORAGE');
        if (failed) writer.discard();
        else {
          assert.equal(disk.descriptors.size, 0);
          assert.throws(() => snapshots.open({ ...file, sizeBytes: 1e6 }), /should have/);
          assert.equal(disk.descriptors.size, 0);
          assert(bytes.equals(snapshots.open(file).read(0, bytes.length)));
          snapshots.keepOnly([]);
          snapshots.assertPresent();
          snapshots.close();
        }
        assert.deepEqual(readdirSync(join(disk.root, 'snapshots')), []);
      },
    };
  }));

test('failed calls: an atomic file is old or new, and leaves no temporary file', (t) =>
  failEachCall(t, (disk) => {
    const path = join(disk.root, 'file');
    writeFileSync(path, 'old');
    return {
      run: () => writeFileAtomic(path, [Buffer.from('newer')]),
      check: (failed, error) => {
        assert.equal(codeOf(error), failed && 'EIO');
        assert.match(readFileSync(path, 'utf8'), failed ? /^(old|newer)$/ : /^newer$/);
        assert.deepEqual(readdirSync(disk.root), ['file']);
      },
    };
  }));

test('failed calls: a failed start leaves the data directory unlocked and usable', (t) =>
  failEachCall(t, ({ root }) => {
    const run = async (): Promise<void> => {
      const data = await DataDirectory.open(root);
      try {
        data.actorDirectory('a');
      } finally {
        data.close();
      }
      assert.throws(() => data.actorDirectory('a'), { code: 'CLOSED' });
      assert.throws(() => data.raiseVersion(9), { code: 'CLOSED' });
    };
    return {
      run,
      check: (failed, error) => {
        assert.equal(codeOf(error), failed && 'STORAGE');
        return run();
      },
    };
  }));

test('failed calls: a new replica runs only after its log id is recorded', (t) =>
  failEachCall(t, ({ root }) => {
    const directory = join(root, 'actors', 'a');
    const header = { number: 1, firstSequence: 1, logId: new Uint8Array(8), capacityBytes: 1024 };
    mkdirSync(directory, { recursive: true });
    return {
      run: () => {
        allowNewLogs([directory]);
        assert.equal(whyLogMissing(directory), undefined);
        diskRecorder(directory).record(header, 1);
      },
      check: (failed, error) => {
        assert.equal(error === undefined, failed === undefined);
        allowNewLogs([directory]);
        if (!failed) assert.match(whyLogMissing(directory) ?? '', /log files .* are missing/);
      },
    };
  }));

/** Opens the log `a` on a thread with another busy actor, which makes the thread use a journal. */
function journaledLog(actors: string) {
  const directory = join(actors, 'a');
  mkdirSync(directory);
  const thread = diskJournal(actors, 0);
  thread.join('b', true, () => {});
  const journal = thread.join('a', true, () => {});
  const leave = (done: () => void): void => thread.leave('a', () => thread.leave('b', done));
  return { directory, journal, leave };
}

test('failed calls: a log survives a failure of its journal', (t) =>
  failEachCall(t, (disk) => {
    let acknowledged = 0;
    return {
      run: async () => {
        const { leave, ...options } = journaledLog(disk.root);
        let log: SegmentedLog | undefined;
        try {
          log = openDiskLog({ ...options, segmentSizes });
          for (const it of [1, 2]) acknowledged = await writeSoon(disk, log, it);
        } finally {
          log?.close();
          await disk.complete(leave);
        }
      },
      check: (failed, error) => {
        assert.doesNotMatch(String(error), /journal\.0/);
        if (!failed) assert.deepEqual(readdirSync(disk.root), ['a']);
        for (const path of journalsIn(disk.root)) assert(replayDiskJournal(path));
        if (acknowledged > 0) assert(lastRecordIn(join(disk.root, 'a')) >= acknowledged);
      },
    };
  }));

/** Leaves a journal with the only copy of record 4, and with copies for a deleted segment. */
async function leaveJournal(disk: FaultyFs): Promise<string> {
  (await DataDirectory.open(disk.root)).close();
  const { leave, directory, journal } = journaledLog(join(disk.root, 'actors'));
  const log = openDiskLog({ directory, journal, segmentSizes });
  for (const it of [1, 2, 3, 4]) await writeSoon(disk, log, it);
  log.close();
  journal.keep();
  await disk.complete(leave);
  rmSync(join(directory, '00000001.log'));
  const path = join(directory, '00000002.log');
  writeFileSync(path, readFileSync(path).fill(0, 752));
  return directory;
}

test('failed calls: a start on a full disk keeps the journal until there is space', async (t) => {
  const disk = new FaultyFs(t.testdir());
  const directory = await leaveJournal(disk);
  const journalsAfterStart = async (): Promise<number> => {
    (await DataDirectory.open(disk.root)).close();
    return journalsIn(join(disk.root, 'actors')).length;
  };
  for (const call of [
    /^open.*segment-\w+\.tmp$/,
    /^rename.*segment-\w+\.tmp$/,
    /^rename.*\.log$/,
  ]) {
    disk.fault = (name, target) => (call.test(`${name} ${target}`) ? 'ENOSPC' : undefined);
    t.equal(await journalsAfterStart(), 1, String(call));
    t.equal(await journalsAfterStart(), 1, 'also at the next start');
  }
  disk.fault = () => undefined;
  t.equal(await journalsAfterStart(), 0);
  t.equal(lastRecordIn(directory), 4);
  t.same(readdirSync(directory), ['00000002.log']);
  t.equal(disk.descriptors.size, 0);
});

test('journal replay: a corrupt or missing log stays unchanged', async (t) => {
  const disk = new FaultyFs(t.testdir());
  const directory = await leaveJournal(disk);
  const journal = join(disk.root, 'actors', 'journal.0');
  const path = join(directory, '00000002.log');
  const corrupt = readFileSync(path).fill(7, 20, 30);
  writeFileSync(path, corrupt);
  replayDiskJournal(journal);
  t.same(readdirSync(directory), ['00000002.log']);
  t.ok(readFileSync(path).equals(corrupt));
  disk.fault = (_, target) => (target === path ? 'EIO' : undefined);
  t.throws(
    () => replayDiskJournal(journal, { actor: 'a' }),
    { code: 'STORAGE' },
    'an unreadable log',
  );
  t.equal(
    replayDiskJournal(journal, { actor: 'b' }),
    false,
    "another actor's replay does not read it",
  );
  disk.fault = () => undefined;
  rmSync(directory, { recursive: true });
  replayDiskJournal(journal);
  t.same(readdirSync(join(disk.root, 'actors')), ['journal.0']);
  const segment = join(journal, '00000001.log');
  writeFileSync(segment, readFileSync(segment).fill(7, 550, 560));
  t.throws(() => replayDiskJournal(journal), { code: 'DATA_CORRUPT', message: /Restore a copy/ });
  t.equal(disk.descriptors.size, 0);
});

test('an atomic write syncs its file before the rename, and its directory after it', async (t) => {
  const disk = new FaultyFs(t.testdir());
  const calls: string[] = [];
  disk.fault = (name) => void calls.push(name);
  writeFileAtomic(join(disk.root, 'a'), [Buffer.from('b')]);
  const ofDirectory = SYNCS_DIRECTORIES ? ['openSync', 'fsyncSync'] : [];
  t.same(calls, ['openSync', 'writeSync', 'fsyncSync', 'renameSync', ...ofDirectory]);
});
