/** Creates the files of two replicas, and rebuilds corrupt ones. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { firstSnapshotRecord, hardStateRecord } from '../../../actors/raft/records.js';
import { NO_MEMBERS } from '../../../machines/raft/configuration.js';
import {
  VERSION_FILE,
  writeVersion,
} from '../../../src/runtime/storage/directory/data-directory.js';
import { openDiskLog, openDiskSnapshots } from '../../../src/runtime/storage/disk/disk-log.js';
import { rebuildReplicas } from '../../../src/store/replicas/rebuild-replicas.js';
import { diskRecorder } from './disk-recorder.js';

export const NODES = ['a', 'b'];

/** Each replica has a snapshot file, whose marker is in segment 1. Segment 2 holds `last`. */
export function createReplicas(root: string, last = hardStateRecord(2, null)): [string, string] {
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

export function rebuild(dataDir: string): void {
  rebuildReplicas([{ nodes: NODES, founders: NODES }], { dataDir, fsync: 'always', warn() {} });
}
