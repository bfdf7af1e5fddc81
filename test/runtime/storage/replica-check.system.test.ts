/** The rebuild of a replica, with a failure of each of its file operations. */
import assert from 'node:assert/strict';
import { truncateSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { checkReplica } from '../../../src/runtime/storage/directory/replica-check.js';
import { deleteRetired } from '../../../src/runtime/storage/directory/retired-files.js';
import { failEachCall } from './faulty-fs.js';
import { fingerprint } from './file-faults.js';
import { createReplicas, rebuild } from './replica-files.js';

test('replica check: the next start finishes an interrupted rebuild, and keeps the old files', (t) =>
  failEachCall(t, (disk) => {
    const { root } = disk;
    disk.transfer = (length) => length;
    const [a] = createReplicas(root);
    truncateSync(join(a, '00000002.log'), 0);
    return {
      run: () => rebuild(root),
      check: () => {
        rebuild(root);
        assert.equal(checkReplica(a).error, undefined);
        deleteRetired(root, Infinity);
        assert(fingerprint(join(root, 'retired')).some((it) => it.endsWith('2.log 0')));
      },
    };
  }));
