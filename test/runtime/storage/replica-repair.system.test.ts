/** A log notices every truncation, and a repair that fails anywhere leaves no wrong state. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { test } from 'tap';
import { packEntries } from '../../../actors/log-cache.js';
import { entriesHeader, markerRecord } from '../../../actors/raft/records.js';
import { NO_MEMBERS } from '../../../machines/raft/configuration.js';
import {
  VERSION_FILE,
  writeVersion,
} from '../../../src/runtime/storage/directory/data-directory.js';
import { checkReplica } from '../../../src/runtime/storage/directory/replica-check.js';
import { ReplicaRepair } from '../../../src/runtime/storage/directory/replica-repair.js';
import { openDiskLog } from '../../../src/runtime/storage/disk/disk-log.js';
import { DiskIdentityFile } from '../../../src/runtime/storage/disk/log-identity-file.js';
import { LogIdentityRecorder } from '../../../src/runtime/storage/log/log-identity.js';
import type { SaveState } from '../../../src/runtime/storage/log/new-files.js';
import { FaultyFs, failEachCall } from './faulty-fs.js';

const SEGMENT_SIZES = { firstBytes: 1024, maxBytes: 1024 };

test('a log notices a truncation at any offset, also after a later write', async (t) => {
  const { root } = new FaultyFs(t.testdir());
  const unnoticed: string[] = [];
  // The third batch starts another segment.
  for (const batchCount of [0, 2, 3]) {
    for (const next of ['write', 'flush', 'nothing']) {
      for (let length = 0, end = 1; length < end; length += 37) {
        const directory = join(root, `${batchCount}-${next}-${length}`);
        const path = join(directory, '00000001.log');
        mkdirSync(directory);
        const log = openDiskLog({ directory, segmentSizes: SEGMENT_SIZES });
        const append = () => log.append(new Uint8Array(150), 1);
        log.sync();
        for (let count = 0; count < batchCount; count++) append() && log.sync();
        end = readFileSync(path).findLastIndex(Boolean);
        truncateSync(path, length);
        try {
          if (next !== 'nothing') log.append(Uint8Array.of(1), 2) && log.flush();
          // The segment that is being written is checked before each batch is acknowledged.
          if (next === 'write' && batchCount < 3) log.settle();
          else log.checkFiles();
          unnoticed.push(directory);
        } catch (error) {
          assert.equal((error as { code: string }).code, 'DATA_CORRUPT');
        }
        log.close();
      }
    }
  }
  t.same(unnoticed, []);
});

const save: SaveState = (files) => {
  const snapshot = { index: 7, term: 1, configuration: NO_MEMBERS };
  const file = files.writeSnapshot([new Uint8Array(100)]);
  files.write(markerRecord({ snapshot, currentTerm: 1, votedFor: 'a', isReset: false }, file));
  files.write([entriesHeader(8, [[1, 1]]), packEntries([Uint8Array.of(0)])]);
};

test('a failed repair leaves the complete new files, or a replica that fails its check', (t) =>
  failEachCall(t, ({ root }) => {
    const directory = join(root, 'actors', 'n1');
    mkdirSync(directory, { recursive: true });
    writeVersion(join(root, VERSION_FILE));
    const identity = new LogIdentityRecorder(new DiskIdentityFile(directory), crc32);
    const log = openDiskLog({ directory, identity, segmentSizes: SEGMENT_SIZES });
    log.sync();
    log.close();
    truncateSync(join(directory, '00000001.log'));
    const options = { directory, onProgress: () => {} };
    const repair = new ReplicaRepair({ ...options, fsync: 'always' });
    return {
      run: () => {
        repair.write(save);
        repair.install();
      },
      check: (_, error) => {
        const found = checkReplica(directory);
        if (error === undefined || found.error === undefined) assert.equal(found.log?.lastIndex, 8);
      },
    };
  }));
