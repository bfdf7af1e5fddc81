import assert from 'node:assert/strict';
import { fstatSync, readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { test } from 'tap';
import { SYNCS_DIRECTORIES } from '../../../src/runtime/platform/system.js';
import { openDiskSnapshots } from '../../../src/runtime/storage/disk/disk-log.js';
import { NodeFiles } from '../../../src/runtime/storage/disk/node-files.js';
import { nextTurn } from '../../../src/runtime/support/timers.js';
import { FaultyFs, failEachCall } from './faulty-fs.js';

/** Waits until a preallocation has finished or failed. It pauses after each short write. */
async function preallocated(disk: FaultyFs, sizeBytes: number): Promise<void> {
  const signal = AbortSignal.timeout(30_000);
  while ([...disk.descriptors].some((fd) => fstatSync(fd as number).size < sizeBytes)) {
    assert(!signal.aborted, 'the preallocation stalls');
    if (disk.drain() === 0) await nextTurn();
  }
}

test('node files: a failed preallocation is harmless, and a finished one is used once', (t) =>
  failEachCall(t, (disk) => {
    const files = new NodeFiles(disk.root);
    return {
      run: async () => {
        for (const sizeBytes of [1000, 2000, 1500]) {
          files.prepare(sizeBytes);
          await preallocated(disk, sizeBytes);
        }
      },
      check: (failed, error) => {
        assert.ifError(error);
        const spares = readdirSync(disk.root);
        const created = [3000, 1200, 1200].map((sizeBytes) => files.create(sizeBytes));
        assert.deepEqual(spares, [basename(created[1]?.path ?? '')]);
        if (!failed)
          assert.deepEqual(
            created.map((it) => it.sizeBytes()),
            [3000, 2000, 1200],
          );
        for (const file of created) files.discard(file);
        assert.deepEqual(readdirSync(disk.root), []);
      },
    };
  }));

test('node files: an unfinished preallocation is not used, and closing deletes it', async (t) => {
  const disk = new FaultyFs(t.testdir());
  for (const isFinished of [false, true]) {
    const files = new NodeFiles(disk.root);
    files.prepare(2000);
    const file = files.create(1000);
    t.equal(file.sizeBytes(), 1000);
    files.discard(file);
    if (isFinished) disk.drain();
    files.close();
    t.equal(disk.descriptors.size, isFinished ? 0 : 1, 'a queued write keeps its descriptor');
    disk.drain();
    t.same([disk.descriptors.size, readdirSync(disk.root)], [0, []]);
  }
});

test('node files: a queued sync keeps its descriptor, and fails after a close', async (t) => {
  const disk = new FaultyFs(t.testdir());
  const file = new NodeFiles(disk.root).create(10);
  const synced = new Promise((resolve) => file.syncSoon?.(resolve));
  file.close();
  t.equal(disk.descriptors.size, 1);
  t.throws(() => file.write(0, Uint8Array.of(1)));
  disk.drain();
  t.match(await synced, { message: /closed during a sync/ });
  t.equal(disk.descriptors.size, 0);
});

test('node files: a discarded snapshot stops after the write in flight', async (t) => {
  const disk = new FaultyFs(t.testdir());
  disk.shortenTransfers();
  const writer = openDiskSnapshots(disk.root).create(true);
  writer.append(new Uint8Array(400_000));
  writer.whenWritten(() => t.fail('the callback of a discarded snapshot has run'));
  writer.discard();
  t.equal(disk.descriptors.size, 1);
  t.equal(disk.drain(), 1);
  t.equal(disk.descriptors.size, 0);
});

test('node files: a nearly full disk still takes writes and deletions', async (t) => {
  const disk = new FaultyFs(t.testdir({ '00000001.log': '' }));
  const files = new NodeFiles(disk.root);
  t.teardown(() => files.close());
  disk.freeBytes = 10_000;
  files.prepare(5000);
  disk.fault = (name) => (/rename|write/.test(name) ? 'ENOSPC' : undefined);
  t.equal(disk.drain(), 0, 'nothing is preallocated');
  t.throws(() => files.create(10), { code: 'ENOSPC' });
  files.removeSoon('00000001.log');
  disk.drain();
  t.same(readdirSync(disk.root), []);

  const file = files.create(2 ** 21);
  const faults = [undefined, 'ENOSPC', undefined, 'EIO'];
  disk.fault = () => faults.shift();
  file.write(0, Uint8Array.of(1));
  t.throws(() => file.write(1, Uint8Array.of(2)), { code: 'EIO' });
  file.write(2, Uint8Array.of(3));
  file.write(0, Uint8Array.of(4));
  t.same([...file.read(0, 4)], [4, 2, 3, 0], 'growth never overwrites data');
  disk.transfer = () => 0;
  t.throws(() => file.write(0, Uint8Array.of(1)), /wrote 0 of 1/);
});

test('node files: segments sort by number, and only published files count as missing', async (t) => {
  const root = t.testdir({ '99999999.log': '', '100000000.log': '', other: '' });
  const files = new NodeFiles(root);
  t.same(files.list(), ['99999999.log', '100000000.log']);
  const missing = { code: 'DATA_MISSING' };
  const absent = (path: string): Error => Object.assign(new Error(), { code: 'ENOENT', path });
  files.assertPresent(['other']);
  t.throws(() => files.assertPresent(['other'], 1), { code: 'DATA_CORRUPT', message: /truncated/ });
  t.throws(() => files.assertPresent(['other', '00000001.log']), missing);
  t.match(files.asMissing(absent('00000001.log')), missing);
  t.equal(files.asMissing(absent('segment-00.tmp')), undefined);
  t.match(new NodeFiles(join(root, 'gone')).asMissing(absent('segment-00.tmp')), missing);
});

test('node files: a directory is opened for its sync before it is changed', async (t) => {
  const disk = new FaultyFs(t.testdir());
  const files = new NodeFiles(disk.root);
  t.teardown(() => files.close());
  const first = files.create(10);
  const second = files.create(10);
  const calls: string[] = [];
  disk.fault = (name) => void calls.push(name);
  for (const change of [
    () => files.publish(first, '1.log'),
    () => disk.complete((done) => files.publishSoon(second, '2.log', done)),
    () => files.remove('1.log'),
    () => disk.complete((done) => files.removeThen('2.log', done)),
  ]) {
    await change();
    const expected = SYNCS_DIRECTORIES ? ['openSync', 'renameSync', 'fsyncSync'] : ['renameSync'];
    t.same(calls.splice(0), expected);
  }
});
