/** Which findings start the rebuild of a replica, and which do not. */

import assert from 'node:assert/strict';
import { existsSync, mkdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { fromConfiguration } from '../../../actors/raft/entries.js';
import { headerOf } from '../../../actors/raft/framing.js';
import { firstSnapshotRecord, hardStateRecord } from '../../../actors/raft/records.js';
import { NO_MEMBERS } from '../../../machines/raft/configuration.js';
import {
  VERSION_FILE,
  writeVersion,
} from '../../../src/runtime/storage/directory/data-directory.js';
import { checkReplica } from '../../../src/runtime/storage/directory/replica-check.js';
import {
  deleteRetired,
  retireCorruptReplica,
} from '../../../src/runtime/storage/directory/retired-files.js';
import { openDiskLog, openDiskSnapshots } from '../../../src/runtime/storage/disk/disk-log.js';
import { allowNewLogs } from '../../../src/runtime/storage/disk/disk-log-identity.js';
import { environmentCodeOf } from '../../../src/runtime/support/errors.js';
import { rebuildReplicas } from '../../../src/store/replicas/rebuild-replicas.js';
import { admitNewReplicas } from '../../../src/store/topology/new-replicas.js';
import { diskRecorder } from './disk-recorder.js';
import { FaultyFs, failEachCall } from './faulty-fs.js';
import { fingerprint, injectFault } from './file-faults.js';

const NODES = ['a', 'b'];
const SNAPSHOT = 'snapshots/00000001.snapshot';

/** Each replica has a snapshot file, whose marker is in segment 1. Segment 2 holds `last`. */
function createReplicas(root: string, last = hardStateRecord(2, null)): [string, string] {
  writeVersion(join(root, VERSION_FILE));
  return NODES.map((node) => {
    const directory = join(root, 'actors', node);
    mkdirSync(directory, { recursive: true });
    const writer = openDiskSnapshots(directory).create();
    writer.append(Buffer.from(node));
    const segmentSizes = { firstBytes: 600, maxBytes: 600 };
    const log = openDiskLog({ directory, segmentSizes, identity: diskRecorder(directory) });
    const snapshot = { index: 1, term: 1, configuration: NO_MEMBERS };
    log.append(firstSnapshotRecord(snapshot, writer.finish()), 1);
    log.sync();
    log.append(last, 2);
    log.close();
    return directory;
  }) as [string, string];
}

function rebuild(dataDir: string): void {
  rebuildReplicas([{ nodes: NODES, founders: NODES }], { dataDir, fsync: 'always', warn() {} });
}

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
