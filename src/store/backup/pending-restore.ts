/**
 * A backup that waits in a data directory for the first start. `restore` and `recover` only put it
 * there, because the replicas of the new cluster are not known until its servers have met.
 *
 * | `restore.backup` | `restore.json` | meaning                                              |
 * | ---------------- | -------------- | ---------------------------------------------------- |
 * | absent           | any            | nothing is pending                                   |
 * | present          | absent         | `restore` or `recover` was interrupted; do not start |
 * | present          | present        | the next start installs the backup                   |
 */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import { syncDirectory, TEMPORARY_SUFFIX } from '../../runtime/storage/files/atomic-file.js';
import { removeFile } from '../../runtime/storage/files/held-files.js';
import {
  hasStore,
  readLayoutFile,
  type Versioned,
  writeLayoutFile,
} from '../../runtime/storage/files/layout-file.js';
import { ConclaveError, usage } from '../../runtime/support/errors.js';
import { unixMs } from '../../runtime/support/timers.js';
import type { BackupHeader, VerifiedBackup } from './backup-file.js';

export const BACKUP_FILE = 'restore.backup';
export const RESTORE_FILE = 'restore.json';
const VERSION = 1;
/** If the clock is behind the last version floor, the new floor is this much above the last one. */
const FLOOR_STEP = 2 ** 40;
/** A clock that is further behind the data than this causes a warning. */
const CLOCK_SKEW_MS_MAX = 60_000;

export interface PendingRestore extends Versioned {
  readonly content: string;
  readonly shards: number;
  readonly isSharded: boolean;
  readonly sizeBytes: number;
  readonly checksum: string;
  /** See `BackupInfo.clusterId`. */
  readonly cluster?: string | undefined;
  /** Versions and fencing tokens continue above this number. All servers must use the same one. */
  readonly versionFloor: number;
  /** The cluster version of the first snapshots. Absent if it is 2. */
  readonly clusterVersion?: number;
}

/**
 * The version floor is the Unix time in microseconds. An earlier cluster started from zero or from
 * an earlier floor, and no counter advances a million times per second, so it has not reached this
 * number. Unlike a fixed increment, this also holds when one backup is restored twice. A fixed
 * increment is the fallback after a restore on a machine whose clock was ahead.
 */
export function newRestore({ header, info }: VerifiedBackup): PendingRestore {
  const { content, shards, isSharded, cluster, versionFloor: lastFloor } = header;
  const { sizeBytes, checksum } = info;
  const nowMicros = 1000 * Math.ceil(Math.max(unixMs(), latestMsOf(header)));
  const versionFloor = nowMicros > lastFloor ? nowMicros : lastFloor + FLOOR_STEP;
  const versions = { version: VERSION, clusterVersion: CLUSTER_VERSION, versionFloor };
  return { ...versions, content, shards, isSharded, sizeBytes, checksum, cluster };
}

/**
 * Raises the floor to the present, when the store first starts. A restored directory may wait for
 * months as a standby, while a store that was restored after it issues higher tokens.
 */
export function withCurrentFloor(restore: PendingRestore): PendingRestore {
  return { ...restore, versionFloor: Math.max(restore.versionFloor, 1000 * Math.ceil(unixMs())) };
}

function latestMsOf({ createdMs, unixMicros }: BackupHeader): number {
  return Math.max(createdMs, unixMicros / 1000);
}

/** Returns a warning for the operator if this machine's clock is earlier than the data. */
export function clockWarnings(header: BackupHeader): string[] {
  const [nowMs, latestMs] = [unixMs(), latestMsOf(header)];
  if (nowMs + CLOCK_SKEW_MS_MAX >= latestMs) return [];
  const [now, latest] = [nowMs, latestMs].map((ms) => new Date(ms).toISOString());
  return [
    `This machine's clock (${now}) is behind the data (${latest}), so fencing tokens may repeat. ` +
      'If this clock is wrong, set it and start over.',
  ];
}

export function writePendingRestore(dataDir: string, restore: PendingRestore): void {
  writeLayoutFile(join(dataDir, RESTORE_FILE), restore);
}

export function isInterrupted(dataDir: string): boolean {
  return existsSync(join(dataDir, BACKUP_FILE)) && !existsSync(join(dataDir, RESTORE_FILE));
}

/** Throws `DATA_MISSING` if a restore has lost its backup, because the store would start empty. */
function assertNoLostBackup(dataDir: string): void {
  if (!existsSync(join(dataDir, RESTORE_FILE)) || hasStore(dataDir)) return;
  // A server that copies a peer's backup writes the description before it renames the copy.
  if (readdirSync(dataDir).some((it) => it === BACKUP_FILE || it.endsWith(TEMPORARY_SUFFIX)))
    return;
  const remedy = 'put the file back, or restore a backup into an empty directory';
  throw new ConclaveError('DATA_MISSING', `${join(dataDir, BACKUP_FILE)} is missing: ${remedy}`);
}

/** Throws `USAGE` if a `restore` or `recover` has not finished, and `DATA_MISSING`. */
export function readPendingRestore(dataDir: string | undefined): PendingRestore | undefined {
  if (dataDir !== undefined) assertNoLostBackup(dataDir);
  if (dataDir === undefined || !existsSync(join(dataDir, BACKUP_FILE))) return undefined;
  const path = join(dataDir, RESTORE_FILE);
  const found = readLayoutFile<PendingRestore>(path, VERSION, (it) => it as PendingRestore);
  if (found !== undefined) return found;
  throw usage(
    `'conclave restore' or 'conclave recover' has not finished in ${dataDir}: run it again`,
  );
}

/** Throws `USAGE` unless a store with these options can hold the backup. */
export function assertRestoreFits(
  dataDir: string,
  restore: PendingRestore,
  { content = restore.content, shards = restore.shards }: WantedStore,
): void {
  const backup = `the backup that ${dataDir} is restored from`;
  if (content !== restore.content) {
    const remedy = 'start the same kind of store that the backup was taken of';
    throw usage(`${backup} holds '${restore.content}', not '${content}': ${remedy}`);
  }
  if (shards !== restore.shards) {
    throw usage(`${backup} has ${restore.shards} shards, not ${shards}: leave 'shards' out`);
  }
}

export interface WantedStore {
  readonly content?: string | undefined;
  readonly shards?: number | undefined;
}

/** `readPendingRestore`, followed by `assertRestoreFits`. */
export function pendingRestoreFor(
  dataDir: string | undefined,
  wanted: WantedStore,
): PendingRestore | undefined {
  const restore = readPendingRestore(dataDir);
  if (restore !== undefined) assertRestoreFits(dataDir as string, restore, wanted);
  return restore;
}

/** Deletes the backup, its description, and the partial copies that a crash has left. */
export function removePendingRestore(dataDir: string): void {
  removeFile(join(dataDir, BACKUP_FILE));
  syncDirectory(dataDir);
  removeLeftovers(dataDir);
}

/** Like `removePendingRestore`, but keeps the backup. The caller must hold the directory's lock. */
export function removeLeftovers(dataDir: string): void {
  for (const name of readdirSync(dataDir)) {
    if (name === RESTORE_FILE || name.endsWith(TEMPORARY_SUFFIX)) removeFile(join(dataDir, name));
  }
  syncDirectory(dataDir);
}
