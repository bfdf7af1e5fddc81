/** The record of a log's synced end after random crashes of the simulated disk. */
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

const segmentSizes = { firstBytes: 2048, maxBytes: 2048 };
const SEEDS = Number(process.env['SEEDS'] ?? 100);

test('synced end: no crash makes a log look corrupt, also when fsync is switched', async (t) => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const random = stream(seed, 'synced end');
    const options = {
      name: `seed ${seed}`,
      random,
      crc,
      segmentSizes,
      fsync: 'always' as FsyncPolicy,
    };
    const disk = new SimulatedDisk(options);
    for (let run = 0; run < 20; run++) {
      options.fsync = random.pick(['always', 'always', 'never'] as const);
      disk.faults.writeFailureChance = 0;
      disk.faults.syncFailureChance = 0;
      const { syncedEnd } = new LogIdentityRecorder(disk.identityFile, crc);
      assert(disk.mend() === undefined || syncedEnd === 0, `seed ${seed}: holes before the end`);
      // A failed call ends the incarnation at a random instant, which may be within recovery.
      disk.faults.writeFailureChance = 50_000;
      if (options.fsync === 'always') disk.faults.syncFailureChance = 50_000;
      let hasFailed = false;
      try {
        const { log } = disk.open();
        for (let step = random.below(12); step >= 0; step--) {
          log.append(new Uint8Array(random.below(700)).fill(7), 1);
          log.flush();
          if (step > 0) log.settle();
        }
        if (random.below(4) === 0) log.close();
      } catch (error) {
        if (codeOf(error) !== 'STORAGE') throw error;
        hasFailed = true;
      }
      // Only a log with fsync repairs the cache after a failed sync.
      disk.crash(hasFailed ? 'power' : random.pick(['process', 'power', 'power'] as const));
      const bytes = disk.identityFile.read();
      assert(bytes.length === 0 || decodeLogIdentity(bytes, crc), `seed ${seed}: no valid copy`);
    }
  }
  t.pass();
});
