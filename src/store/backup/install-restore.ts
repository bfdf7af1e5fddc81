/**
 * Turns a pending restore into the first snapshot of each local replica, before any replica starts.
 * The shards' bytes are copied without being decoded. Every server computes the same snapshots from
 * the same file, so a restored cluster is fully replicated from its first moment.
 */

import { dirname, join } from 'node:path';
import { firstSnapshotRecord } from '../../../actors/raft/records.js';
import { restoredHead } from '../../../actors/rsm/replicated.js';
import { simpleConfiguration } from '../../../machines/raft/configuration.js';
import type { GroupId } from '../../../machines/shards/configuration.js';
import { actorPath } from '../../runtime/storage/directory/data-directory.js';
import { openDiskLog, openDiskSnapshots } from '../../runtime/storage/disk/disk-log.js';
import { acceptAnyLog } from '../../runtime/storage/disk/disk-log-identity.js';
import { syncDirectory } from '../../runtime/storage/files/atomic-file.js';
import { PRIVATE_DIRECTORY } from '../../runtime/storage/files/file-modes.js';
import { removeTree } from '../../runtime/storage/files/held-files.js';
import { makeDirectories } from '../../runtime/storage/files/make-directories.js';
import { interrupted } from '../../runtime/support/aborted.js';
import { performance, setImmediate } from '../../runtime/support/timers.js';
import type { Telemetry } from '../telemetry/telemetry.js';
import { BackupReader, USER_CONTENT } from './backup-file.js';
import {
  BACKUP_FILE,
  type PendingRestore,
  readPendingRestore,
  removePendingRestore,
  withCurrentFloor,
} from './pending-restore.js';
import { restoredGroup } from './restored-group.js';

/** A sync blocks the main thread, so this bounds the delay of a health check. */
const SYNC_BYTES = 4 * 1024 * 1024;
/** The main thread serves health checks and signals after each period of this length. */
const SLICE_MS = 10;

/** The data groups of the new store. */
export interface NewStore {
  /** Only a sharded store has a controller. */
  readonly controllers?: readonly string[];
  readonly groups: readonly { readonly gid?: GroupId; readonly founders: readonly string[] }[];
  readonly isHere: (node: string) => boolean;
}

interface InstallOptions {
  readonly dataDir?: string;
  readonly signal?: AbortSignal;
  readonly telemetry?: Telemetry | undefined;
  /** Set in a cluster, whose servers have agreed on the version floor during bootstrap. */
  readonly member?: unknown;
}

/**
 * Installs the directory's pending restore, if it has one, and resolves with `store`. This process
 * must hold the directory's lock. After a crash, the next start repeats this function. Rejects with
 * `STORAGE`, `INTERRUPTED` and the errors of `BackupReader`.
 */
export async function installRestore<Store extends NewStore>(
  store: Store,
  { dataDir, signal, telemetry, member }: InstallOptions,
): Promise<Store> {
  const pending = readPendingRestore(dataDir);
  if (dataDir === undefined || pending === undefined) return store;
  const message = 'creating the replicas from the restored data';
  telemetry?.record({ event: 'restore_started', level: 'info', source: 'server', message });
  const restore = member === undefined ? withCurrentFloor(pending) : pending;
  let sliceEndMs = 0;
  for (const _ of installSteps(dataDir, restore, store)) {
    if (performance.now() < sliceEndMs) continue;
    await new Promise((resolve) => setImmediate(resolve));
    if (signal?.aborted) throw interrupted('the start was aborted', signal);
    sliceEndMs = performance.now() + SLICE_MS;
  }
  return store;
}

function* installSteps(dataDir: string, restore: PendingRestore, store: NewStore): Generator<void> {
  const reader = new BackupReader(join(dataDir, BACKUP_FILE));
  try {
    const backup = yield* reader.verify();
    function* shardOf(shard: number): Generator<Uint8Array> {
      yield restoredHead(restore.versionFloor);
      yield* reader.shardAt(backup.offsets[shard] as number);
    }
    // A user's state machine may use the log index as a fencing token.
    const index = restore.content === USER_CONTENT ? restore.versionFloor : 1;
    for (const { gid = 1, founders } of store.groups) {
      const directories = founders.filter(store.isHere).map((node) => actorPath(dataDir, node));
      const snapshot = store.controllers
        ? restoredGroup(backup.header, restore, store.groups, gid, shardOf)
        : shardOf(0);
      if (directories.length > 0) yield* writeReplicas(directories, { index, founders }, snapshot);
    }
  } finally {
    reader.close();
  }
  removePendingRestore(dataDir);
}

function* writeReplicas(
  directories: readonly string[],
  { index, founders }: { readonly index: number; readonly founders: readonly string[] },
  snapshot: Iterable<Uint8Array>,
): Generator<void> {
  const replicas = directories.map((directory) => {
    removeTree(directory);
    makeDirectories(directory, (made) => syncDirectory(dirname(made)), PRIVATE_DIRECTORY);
    return { directory, writer: openDiskSnapshots(directory, false, SYNC_BYTES).create() };
  });
  let isWritten = false;
  try {
    for (const piece of snapshot) {
      for (const { writer } of replicas) yield writer.append(piece);
    }
    isWritten = true;
  } finally {
    if (!isWritten) for (const { writer } of replicas) writer.discard();
  }
  const configuration = simpleConfiguration({ voters: founders, learners: [] });
  for (const { directory, writer } of replicas) {
    const record = firstSnapshotRecord({ index, term: 1, configuration }, writer.finish());
    const log = openDiskLog({ directory });
    try {
      log.append(record, 1);
    } finally {
      log.close();
    }
    acceptAnyLog(directory);
    yield;
  }
}
