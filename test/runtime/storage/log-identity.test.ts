/** The record of a log's synced end, on the simulated disk. */
import assert from 'node:assert/strict';
import { crc32 as crc } from 'node:zlib';
import { test } from 'tap';
import { stream } from '../../../src/runtime/random/prng.js';
import type { FsyncPolicy } from '../../../src/runtime/storage/log/actor-log.js';
import {
  decodeLogIdentity,
  LogIdentityRecorder,
} from '../../../src/runtime/storage/log/log-identity.js';
import { codeOf } from '../../../src/runtime/support/errors.js';
import { SimulatedDisk } from '../../../src/tools/sim/simulated-disk.js';
import { SimulatedIdentityFile } from '../../../src/tools/sim/simulated-files.js';

const segmentSizes = { firstBytes: 2048, maxBytes: 2048 };

test('synced end: a log that ends at any earlier byte is corrupt, unless fsync was off', async (t) => {
  const outcomes = (fsync: FsyncPolicy, stop: 'clean' | 'kill') => {
    // The segment's header is followed by three batches of 40 bytes.
    const codes = Array.from({ length: 120 }, (_, kept) => {
      const disk = new SimulatedDisk({
        name: 'a',
        random: stream(1, 'a'),
        crc,
        segmentSizes,
        fsync,
      });
      const { log } = disk.open();
      for (const token of [1, 2, 3]) {
        log.append(Uint8Array.of(token), token);
        log.sync();
      }
      if (stop === 'clean') log.close();
      disk.crash(stop === 'clean' ? 'power' : 'process');
      disk
        .files()
        .open('00000001.log')
        .write(512 + kept, new Uint8Array(120));
      try {
        disk.open().log.sync();
        return 'opens';
      } catch (error) {
        return codeOf(error);
      }
    });
    return [...new Set(codes)];
  };
  for (const stop of ['clean', 'kill'] as const) {
    t.same(outcomes('always', stop), ['DATA_CORRUPT'], stop);
    t.same(outcomes('never', stop), ['opens'], stop);
  }
});

test('synced end: a text record is read, and a full disk does not stop its replica', async (t) => {
  const file = new SimulatedIdentityFile();
  const logId = Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 255);
  const header = { logId, number: 3, firstSequence: 1, capacityBytes: 1024 };
  const { replace } = file;
  const failReplace = (): never => assert.fail('ENOSPC');
  file.replace(new TextEncoder().encode('01020304050607ff 0000000003\n'));
  const recorder = new LogIdentityRecorder(file, crc);
  file.replace = failReplace;
  recorder.record(header, 5);
  t.same(decodeLogIdentity(file.read(), crc), { logId, segment: 3, syncedEnd: 0 });
  file.replace = replace;
  recorder.record({ ...header, number: 4 }, 6);
  t.same(decodeLogIdentity(file.read(), crc), { logId, segment: 4, syncedEnd: 6 });
  file.replace = failReplace;
  t.throws(() => recorder.record({ ...header, number: 4 }, 0), /ENOSPC/, 'fsync cannot go off');
});

test('synced end: the record catches up after failed writes', async (t) => {
  const file = new SimulatedIdentityFile();
  const header = { logId: new Uint8Array(8), number: 1, firstSequence: 1, capacityBytes: 1024 };
  const recorder = new LogIdentityRecorder(file, crc);
  const recordedEnd = () => decodeLogIdentity(file.read(), crc)?.syncedEnd;
  let end = 0;
  const writeBatches = (count: number): void => {
    for (let left = count; left > 0; left--) recorder.record(header, ++end);
  };
  const writeWithoutDescriptors = (count: number): void => {
    const { replace, overwrite } = file;
    const fail = (): never => assert.fail('EMFILE');
    Object.assign(file, { replace: fail, overwrite: fail });
    writeBatches(count);
    Object.assign(file, { replace, overwrite });
  };
  writeBatches(1);
  writeWithoutDescriptors(10);
  writeBatches(10);
  t.equal(recordedEnd(), end, 'within the same segment');
  writeWithoutDescriptors(10);
  recorder.sync();
  t.equal(recordedEnd(), end, 'at a clean stop during the backoff');
});
