/** Which findings start the rebuild of a replica, and which do not. */

import assert from 'node:assert/strict';
import { existsSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { fromConfiguration } from '../../../actors/raft/entries.js';
import { headerOf } from '../../../actors/raft/framing.js';
import { NO_MEMBERS } from '../../../machines/raft/configuration.js';
import {
  VERSION_FILE,
  writeVersion,
} from '../../../src/runtime/storage/directory/data-directory.js';
import { checkReplica } from '../../../src/runtime/storage/directory/replica-check.js';
import { retireCorruptReplica } from '../../../src/runtime/storage/directory/retired-files.js';
import { allowNewLogs } from '../../../src/runtime/storage/disk/disk-log-identity.js';
import { environmentCodeOf } from '../../../src/runtime/support/errors.js';
import { admitNewReplicas } from '../../../src/store/topology/new-replicas.js';
import { FaultyFs } from './faulty-fs.js';
import { injectFault } from './file-faults.js';
import { createReplicas, NODES, rebuild } from './replica-files.js';

const SNAPSHOT = 'snapshots/00000001.snapshot';

test('replica check: an error of the system never starts a rebuild', async (t) => {
  const disk = new FaultyFs(t.testdir());
  createReplicas(disk.root);
  const calls: string[] = [];
  disk.fault = (name) => void calls.push(name);
  rebuild(disk.root);
  t.ok(calls.length > 20);
  for (const code of ['EACCES', 'EIO', 'EMFILE', 'ENOSPC']) {
    for (const [at, name] of calls.entries()) {
      let left = at;
      disk.fault = () => (left-- === 0 ? code : undefined);
      // A single `EIO` of a read is retried, and the retry succeeds.
      if (code === 'EIO' && /^read(File)?Sync$/.test(name)) rebuild(disk.root);
      else {
        assert.throws(
          () => rebuild(disk.root),
          (error) => environmentCodeOf(error) === code,
        );
      }
    }
  }
  disk.fault = () => undefined;
  t.notOk(existsSync(join(disk.root, 'retired')));
  disk.drain();
  t.equal(disk.descriptors.size, 0);
});

test('replica check: two rebuilds in one millisecond keep both old directories', async (t) => {
  const { root } = new FaultyFs(t.testdir());
  for (let count = 0; count < 2; count++) {
    createReplicas(root);
    for (const node of NODES) retireCorruptReplica(root, node, 7);
  }
  t.ok(['a.7.corrupt', 'a.8.corrupt'].every((it) => existsSync(join(root, 'retired', it))));
});

test('replica check: valid files that do not belong together are refused', async (t) => {
  const [a, b] = createReplicas(new FaultyFs(t.testdir()).root);
  injectFault(join(a, SNAPSHOT), 'an older copy', join(b, SNAPSHOT));
  t.match(checkReplica(a).error, { code: 'DATA_CORRUPT', message: /not the snapshot/ });
  rmSync(join(b, '00000001.log'));
  t.match(checkReplica(b).error, { code: 'DATA_MISSING', message: /01\.log/ });
});

test('replica check: a snapshot needs the segment in which its tail has stayed', async (t) => {
  const lateMarker = headerOf([4, 1, 1, fromConfiguration(NO_MEMBERS), 0, false, 1, null]);
  const [a] = createReplicas(new FaultyFs(t.testdir()).root, lateMarker);
  t.equal(checkReplica(a).error, undefined);
  rmSync(join(a, '00000001.log'));
  t.match(checkReplica(a).error, { code: 'DATA_MISSING' });
});

test('replica check: only the logs below cluster version 5 may lack their record', async (t) => {
  const { root } = new FaultyFs(t.testdir());
  const replicas = createReplicas(root);
  const codes = () => replicas.map((it) => checkReplica(it).error?.code);
  rmSync(join(root, 'log-ids', 'a'));
  truncateSync(join(root, 'log-ids', 'b'));
  t.same(codes(), ['DATA_MISSING', 'DATA_CORRUPT']);
  writeVersion(join(root, VERSION_FILE), 4);
  writeFileSync(join(root, 'raft.json'), '{}');
  t.same(codes(), [undefined, undefined]);
  writeVersion(join(root, VERSION_FILE));
  t.same(codes(), [undefined, undefined], 'the upgrade adds the records');
});

test('replica check: an emptied record does not make a replica new again', async (t) => {
  const { root } = new FaultyFs(t.testdir());
  const added = join(root, 'actors', 'c');
  allowNewLogs([join(root, 'actors', 'a'), added]);
  const [a] = createReplicas(root);
  truncateSync(join(root, 'log-ids', 'a'));
  rmSync(a, { recursive: true });
  t.equal(checkReplica(a).error?.code, 'DATA_MISSING');
  t.equal(checkReplica(added).error, undefined);
  writeVersion(join(root, VERSION_FILE), 4);
  writeFileSync(join(root, 'raft.json'), '{}');
  rmSync(join(root, 'log-ids', 'c.new'));
  writeVersion(join(root, VERSION_FILE));
  t.equal(checkReplica(added).error, undefined, 'a new replica of release 0.4.0 stays new');
});

test('replica check: logs alone show that the layout is missing', async (t) => {
  for (const name of ['own', 'n1', 'g1n2%40b']) {
    const root = t.testdir({ actors: { [name]: { '00000001.log': '' } } });
    const admit = () => admitNewReplicas(root, 'group', { before: undefined, after: ['own'] });
    t.throws(admit, { code: 'DATA_MISSING' }, name);
  }
});
