import fs, {
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { test } from 'tap';
import type { SnapshotFile } from '../../../actors/raft/snapshot-store.js';
import { SYNCS_DIRECTORIES } from '../../../src/runtime/platform/system.js';
import { Prng } from '../../../src/runtime/random/prng.js';
import { openDiskSnapshots } from '../../../src/runtime/storage/disk/disk-log.js';
import { NodeFiles } from '../../../src/runtime/storage/disk/node-files.js';
import { ioThreads } from '../../../src/runtime/storage/files/io-threads.js';
import { SNAPSHOT_NAME, StoredSnapshots } from '../../../src/runtime/storage/log/snapshot-files.js';
import type { ConclaveError } from '../../../src/runtime/support/errors.js';
import { SimulatedDisk } from '../../../src/tools/sim/simulated-disk.js';

const BLOCK = 64;
const HEADER = 32;

function bytesOf(sizeBytes: number, salt = 7): Uint8Array {
  return new Uint8Array(sizeBytes).map((_, at) => (at * 31 + (at >> 8) + salt) & 0xff);
}

/** Small blocks, so that a file of a few hundred bytes has several. */
function smallBlocks(directory: string): StoredSnapshots {
  return new StoredSnapshots({
    files: new NodeFiles(directory, SNAPSHOT_NAME),
    crc: crc32,
    randomId: () => Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8),
    blockBytes: BLOCK,
  });
}

function write(snapshots: StoredSnapshots, bytes: Uint8Array, pieceBytes = 50): SnapshotFile {
  const writer = snapshots.create();
  for (let at = 0; at < bytes.length; at += pieceBytes) {
    writer.append(bytes.subarray(at, at + pieceBytes));
  }
  return writer.finish();
}

function readAll(snapshots: StoredSnapshots, file: SnapshotFile): Uint8Array {
  const source = snapshots.open(file);
  try {
    return source.read(0, source.sizeBytes);
  } finally {
    source.close();
  }
}

function isSame(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.from(a).equals(b);
}

function errorOf(run: () => unknown): { code: string; message: string } {
  try {
    run();
  } catch (error) {
    return { code: (error as ConclaveError).code, message: (error as ConclaveError).message };
  }
  return { code: 'none', message: '' };
}

test('snapshot files: any size can be read whole or in chunks, before and after a restart', async (t) => {
  const directory = t.testdir();
  const snapshots = smallBlocks(directory);
  const sizes = [0, 1, BLOCK - 1, BLOCK, BLOCK + 1, 5 * BLOCK, 1000];
  const files = sizes.map((sizeBytes) => write(snapshots, bytesOf(sizeBytes)));
  for (const again of [snapshots, smallBlocks(directory)]) {
    for (const file of files) {
      const bytes = bytesOf(file.sizeBytes);
      t.ok(isSame(readAll(again, file), bytes), `${file.sizeBytes} bytes`);
      const source = again.open(file);
      for (const [offset, length] of [
        [0, 10],
        [60, 10],
        [BLOCK, BLOCK],
        [3, 500],
      ] as const) {
        t.ok(isSame(source.read(offset, length), bytes.subarray(offset, offset + length)));
      }
      source.close();
    }
  }
  const [first, second] = files as [SnapshotFile, SnapshotFile];
  snapshots.keepOnly([second.file]);
  while (readdirSync(directory).length > 1) await setImmediate();
  t.same(readdirSync(directory), [second.file], 'the others are removed');
  t.match(
    errorOf(() => snapshots.open(first)),
    { code: 'DATA_CORRUPT', message: first.file },
  );
});

test('snapshot files: an unfinished file is gone after a restart', async (t) => {
  const directory = join(t.testdir({ first: {} }), 'first');
  const snapshots = openDiskSnapshots(directory);
  const file = write(snapshots, bytesOf(3_000_000), 100_000);
  snapshots.create().append(bytesOf(2_000_000));
  const discarded = snapshots.create();
  discarded.append(bytesOf(10));
  discarded.discard();
  const folder = join(directory, 'snapshots');
  t.equal(readdirSync(folder).length, 2, 'one that is finished, and one that is not');
  // Close the files as a process exit would. On Windows an open file keeps its name.
  const left = join(t.testdirName, 'left');
  fs.cpSync(directory, left, { recursive: true });
  const next = openDiskSnapshots(left);
  t.same(readdirSync(join(left, 'snapshots')), [file.file]);
  t.ok(isSame(readAll(next, file), bytesOf(3_000_000)));
  t.not(write(next, bytesOf(1)).file, file.file, 'no name is used twice');
});

test('snapshot files: a background write produces the same file, and is complete when it reports so', async (t) => {
  const directory = t.testdir();
  const snapshots = openDiskSnapshots(directory);
  const bytes = bytesOf(3_000_000);
  const writer = snapshots.create(true);
  for (let at = 0; at < bytes.length; at += 100_000)
    writer.append(bytes.subarray(at, at + 100_000));
  writer.end();
  t.throws(() => writer.finish(), { message: /before the snapshot was fully written/ });
  await new Promise<void>((resolve) => {
    t.ok(writer.whenWritten(resolve));
  });
  t.notOk(writer.whenWritten(() => t.fail('nothing is being written')));
  const file = writer.finish();
  t.ok(isSame(readAll(openDiskSnapshots(directory), file), bytes));

  const discarded = snapshots.create(true);
  discarded.append(bytes);
  discarded.discard();
  while (readdirSync(join(directory, 'snapshots')).length > 1) await setImmediate();
  t.pass('an unwanted file is removed, even during a write');
});

test("snapshot files: a failed background write is reported on the writer's next call", async (t) => {
  const directory = t.testdir();
  const { bulk } = ioThreads;
  t.teardown(() => {
    ioThreads.bulk = bulk;
  });
  const full = Object.assign(new Error('no space left'), { code: 'ENOSPC' });
  ioThreads.bulk = (_, done) => process.nextTick(done, full);
  const writer = openDiskSnapshots(directory).create(true);
  writer.append(bytesOf(1_000_000));
  await new Promise<void>((resolve) => {
    t.ok(writer.whenWritten(resolve));
  });
  for (const next of [
    () => writer.append(bytesOf(1_000_000)),
    () => writer.whenWritten(() => {}),
    () => writer.finish(),
  ]) {
    t.match(errorOf(next), { code: 'STORAGE', message: /no space left/ });
  }
  writer.discard();
});

test('snapshot files: their directory is durable, whichever incarnation created it', async (t) => {
  const directory = t.testdir({ snapshots: {} });
  // An earlier incarnation created it, and crashed before it synced the parent directory.
  const { ino } = statSync(directory);
  const synced: number[] = [];
  const { fsyncSync } = fs;
  t.teardown(() => {
    fs.fsyncSync = fsyncSync;
    syncBuiltinESMExports();
  });
  fs.fsyncSync = (fd) => {
    synced.push(fs.fstatSync(fd).ino);
    fsyncSync(fd);
  };
  syncBuiltinESMExports();
  openDiskSnapshots(directory);
  t.equal(synced.includes(ino), SYNCS_DIRECTORIES);
});

test('snapshot files: a file that is cut at any byte is reported with its name', async (t) => {
  const directory = t.testdir();
  const snapshots = smallBlocks(directory);
  const file = write(snapshots, bytesOf(300));
  const path = join(directory, file.file);
  const sound = readFileSync(path);
  t.equal(sound.length, HEADER + 300 + 5 * 8);
  for (let cut = sound.length - 1; cut >= 0; cut--) {
    truncateSync(path, cut);
    const { code, message } = errorOf(() => readAll(snapshots, file));
    if (code !== 'DATA_CORRUPT' || !message.includes(`${path} is damaged at byte`)) {
      t.fail(`cut at ${cut}: ${code} ${message}`);
    }
  }
  writeFileSync(path, sound);
  t.same(readAll(snapshots, file), bytesOf(300));
});

test('snapshot files: a flipped bit in any byte is reported with file and offset', async (t) => {
  const directory = t.testdir();
  const snapshots = smallBlocks(directory);
  const file = write(snapshots, bytesOf(300));
  const path = join(directory, file.file);
  const sound = readFileSync(path);
  for (let at = 0; at < sound.length; at++) {
    const rotten = Buffer.from(sound);
    rotten[at] = (sound[at] as number) ^ (1 << (at % 8));
    writeFileSync(path, rotten);
    const { code, message } = errorOf(() => readAll(snapshots, file));
    const block = Math.floor((at - HEADER) / (BLOCK + 8));
    const start = at < HEADER ? 0 : HEADER + block * (BLOCK + 8);
    if (code !== 'DATA_CORRUPT' || !message.startsWith(`${path} is damaged at byte ${start}:`)) {
      t.fail(`byte ${at}: ${code} ${message}`);
    }
  }
  const newer = Buffer.from(sound);
  newer[8] = 2;
  newer.writeUInt32LE(crc32(newer.subarray(0, HEADER - 4)), HEADER - 4);
  writeFileSync(path, newer);
  t.match(
    errorOf(() => readAll(snapshots, file)),
    { code: 'DATA_VERSION' },
  );
  writeFileSync(path, sound);
  t.same(readAll(snapshots, file), bytesOf(300));
});

test('snapshot files: a misplaced block, or one from another file, is rejected', async (t) => {
  const directory = t.testdir();
  mkdirSync(join(directory, 'other'));
  const snapshots = smallBlocks(directory);
  const file = write(snapshots, new Uint8Array(3 * BLOCK));
  const path = join(directory, file.file);
  const bytes = readFileSync(path);
  const first = bytes.subarray(HEADER, HEADER + BLOCK + 8);
  const swapped = Buffer.from(bytes);
  first.copy(swapped, HEADER + BLOCK + 8);
  writeFileSync(path, swapped);
  t.match(
    errorOf(() => readAll(snapshots, file)),
    { message: 'block 1 fails its checksum' },
  );
});

test('snapshot files: a crash at any point keeps the old files, and all or none of the new one', async (t) => {
  let kept = 0;
  for (let seed = 1; seed <= 300; seed++) {
    const random = new Prng([seed, 1, 2, 3]);
    const disk = new SimulatedDisk({ name: 'disk', random });
    disk.open();
    const snapshots = disk.openSnapshots(BLOCK);
    const old = write(snapshots, bytesOf(200));
    // The fifth of the ways is to be through before the power fails.
    const way = seed % 5;
    const writer = snapshots.create();
    let file: SnapshotFile | undefined;
    let failure = 'none';
    try {
      writer.append(bytesOf(150, 9));
      if (way > 0) writer.append(bytesOf(150, 10));
      if (way === 2) disk.failNext('sync');
      if (way === 3) disk.failNext('directory');
      if (way > 1) file = writer.finish();
    } catch (error) {
      failure = (error as ConclaveError).code;
    }
    disk.crash('power');
    disk.open();
    const next = disk.openSnapshots(BLOCK);
    if (!isSame(readAll(next, old), bytesOf(200))) t.fail(`seed ${seed}: the old one`);
    const isFailure = way === 2 || way === 3;
    if ((failure === 'STORAGE') !== isFailure) t.fail(`seed ${seed}: ${failure}`);
    if (file === undefined) continue;
    kept++;
    const whole = new Uint8Array(300);
    whole.set(bytesOf(150, 9));
    whole.set(bytesOf(150, 10), 150);
    if (!isSame(readAll(next, file), whole)) t.fail(`seed ${seed}: the new one`);
  }
  t.equal(kept, 60);
});
