/** Checks the rows of a table against a module, and converts them from and to a data directory. */

import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterVersionSource } from '../../../../actors/cluster-version.js';
import { concatenate } from '../../../../actors/codec/bytes.js';
import type { Address } from '../../../../actors/ports.js';
import { snapshotHeadAt } from '../../../../actors/rsm/replicated.js';
import { readServerFile } from '../../../runtime/gateway/identity-file.js';
import { ACTORS, directoryNameOf } from '../../../runtime/storage/directory/actor-path.js';
import { CLUSTER_FILE, DataDirectory } from '../../../runtime/storage/directory/data-directory.js';
import { LOG_IDS } from '../../../runtime/storage/disk/log-identity-file.js';
import { syncDirectory } from '../../../runtime/storage/files/atomic-file.js';
import { PRIVATE_DIRECTORY } from '../../../runtime/storage/files/file-modes.js';
import { renameDirectory } from '../../../runtime/storage/files/held-files.js';
import { hasLayout, hasStore } from '../../../runtime/storage/files/layout-file.js';
import { ConclaveError, storageError, usage } from '../../../runtime/support/errors.js';
import { listOf } from '../../../runtime/support/list-of.js';
import { unixMs } from '../../../runtime/support/timers.js';
import { BackupEncoder } from '../../../store/backup/backup-file.js';
import {
  BACKUP_FILE,
  newRestore,
  RESTORE_FILE,
  writePendingRestore,
} from '../../../store/backup/pending-restore.js';
import { saveToFile } from '../../../store/backup/save-backup.js';
import { checkStoredState, refusal } from '../application/lost-state.js';
import type { SystemActor, SystemDefinition } from '../define.js';
import { UNCLAIMED } from '../deploys/migration.js';
import { StateLoader } from '../deploys/state-loader.js';
import { familyCodeOf } from '../deploys/version.js';
import {
  CODE_KEY,
  isConverting,
  StoredMembers,
  storedCodeIn,
  unloadableError,
} from '../families/stored-members.js';
import { ownerOf } from '../messaging/addresses.js';
import type { SystemBackup, SystemOptions } from '../options.js';
import { nextBatch } from '../storage/backup-capture.js';
import { adoptBackup, assertUnused, BackupWriter } from '../storage/backup-files.js';
import { kindOfRecord, liveRows, recordsIn } from '../storage/rows.js';
import { liveRecordsIn } from '../storage/stored-records.js';
import { expectedUnusedLogs, hasState, nameOf } from '../storage/unused-state.js';
import { driverSpecsOf } from './driver-specs.js';
import type { StartRows } from './epoch-rows.js';
import { EMPTY_STATE, encodeSection, snapshotHead, type TableRows } from './table/protocol.js';
import { sectionsOf } from './table/table.js';

/** The `Content.name` of the table. */
export const CONTENT = 'system';
/** The folder that keeps a single server's logs after their import. */
const IMPORTED = 'before-cluster';

type CheckOptions = Pick<SystemOptions, 'skipIncompatible'>;

/** The code that is about to load stored rows. */
export interface CheckedModule {
  readonly definition: SystemDefinition;
  readonly version: string;
  readonly options: CheckOptions & Pick<SystemOptions, 'signal'>;
  readonly cluster?: ClusterVersionSource;
}

/** The persistent named actors and partitions. */
function persistentDriversOf(definition: SystemDefinition): Map<Address, SystemActor> {
  return new Map([...driverSpecsOf(definition)].filter(([, { persist }]) => persist));
}

/** Returns the actors and families whose state the module skips. Throws `ACTOR_FAILED`. */
export function checkUnclaimedRows(
  definition: SystemDefinition,
  { rows, memory }: StartRows,
  { skipIncompatible }: CheckOptions,
): string[] {
  const drivers = persistentDriversOf(definition);
  const unclaimed = [...rows].filter(([driver, sections]) => {
    if (drivers.has(driver)) return false;
    if (memory?.rowsOf(driver)?.tables.member.size) return true;
    return hasState(liveRows(ownerOf(driver), recordsIn(sections)));
  });
  const owners = [...new Set(unclaimed.map(([driver]) => ownerOf(driver)))].sort();
  if (owners.length === 0 || skipIncompatible) return owners;
  const message =
    `${UNCLAIMED.problem}. Nothing was changed. ${UNCLAIMED.remedy}. To start without the ` +
    'state and keep it, pass skipIncompatible: true to startSystem';
  const problem = `cannot load the stored state of ${listOf(owners)}`;
  throw refusal(problem, new ConclaveError('INCOMPATIBLE', message));
}

/**
 * Throws `ACTOR_FAILED` if the drivers would refuse to start from these rows. It does not read the
 * members in `start.memory`; see `deploy-check.ts`.
 */
export function checkRows(module: CheckedModule, start: StartRows): void {
  const { rows } = start;
  const { definition, version, options, cluster } = module;
  checkUnclaimedRows(definition, start, options);
  const drivers = [...persistentDriversOf(definition)];
  for (const [owner, own] of Map.groupBy(drivers, ([driver]) => ownerOf(driver))) {
    const [first, spec] = own[0] as [Address, SystemActor];
    const loader = new StateLoader(spec, { isDeploy: true, unixMs, cluster });
    const recordsOf = (driver: Address) => recordsIn(rows.get(driver) ?? []);
    try {
      if (first === owner) {
        const record = liveRows(owner, recordsOf(owner)).get(owner);
        if (record !== undefined) loader.loadActor(owner, record);
        continue;
      }
      const source = { code: familyCodeOf(version, spec), cluster };
      const unfit = own
        .map(([driver]) => new StoredMembers(owner, loader, recordsOf(driver), source))
        .map((members) => members.convertAll().misfits)
        .filter(({ count }) => count > 0 && !options.skipIncompatible);
      const count = unfit.reduce((sum, misfits) => sum + misfits.count, 0);
      if (unfit[0] !== undefined) throw unloadableError(owner, unfit[0], count);
    } catch (cause) {
      throw refusal(`cannot start '${owner}'`, cause as Error);
    }
  }
}

/**
 * If the directory is that of a single server or a backup, leaves its rows there as a pending
 * restore, which the other servers copy. The logs stay until `retireImportedLogs`, so a single
 * server can still use the directory if no cluster forms.
 */
export async function importDirectory(dataDir: string, module: CheckedModule): Promise<void> {
  const { definition, options } = module;
  adoptBackup(dataDir);
  const has = (name: string): boolean => existsSync(join(dataDir, name));
  const isPending = has(BACKUP_FILE) && has(RESTORE_FILE);
  if (!(has(ACTORS) || has(LOG_IDS)) || has(CLUSTER_FILE) || isPending || hasStore(dataDir)) return;
  const directory = await DataDirectory.open(dataDir);
  try {
    const rows = rowsIn(dataDir, definition, options);
    if (rows.size === 0) return;
    if (Object.keys(readServerFile(dataDir)?.known ?? {}).length > 0) {
      const problem = `${dataDir} belongs to a system with the 'server' option`;
      throw usage(`${problem}, whose stored addresses would be wrong in a cluster; omit 'join'`);
    }
    checkRows(module, { rows });
    directory.finishRaise();
    const backup = await saveToFile(backupOf(rows), join(dataDir, BACKUP_FILE), options);
    writePendingRestore(dataDir, newRestore(backup));
  } catch (cause) {
    throw cause instanceof ConclaveError ? cause : storageError(`cannot import ${dataDir}`, cause);
  } finally {
    directory.close();
  }
}

/** Call this once the directory belongs to a cluster. A crash repeats it at the next start. */
export function retireImportedLogs(dataDir: string): void {
  if (hasLayout(dataDir, 'shards') || expectedUnusedLogs(dataDir, []).size === 0) return;
  const target = join(dataDir, IMPORTED);
  mkdirSync(target, { recursive: true, mode: PRIVATE_DIRECTORY });
  for (const folder of [LOG_IDS, ACTORS].filter((it) => existsSync(join(dataDir, it)))) {
    renameDirectory(join(dataDir, folder), join(target, folder));
  }
  syncDirectory(target);
  syncDirectory(dataDir);
}

function rowsIn(dataDir: string, definition: SystemDefinition, options: CheckOptions): TableRows {
  const used = [...persistentDriversOf(definition).keys()];
  checkStoredState(dataDir, used, options);
  const unused = expectedUnusedLogs(dataDir, used)
    .keys()
    .map((it) => [it, nameOf(it)] as const);
  const rows: TableRows = new Map();
  for (const [folder, driver] of [
    ...used.map((it) => [directoryNameOf(it), it] as const),
    ...unused,
  ]) {
    const path = join(dataDir, ACTORS, folder);
    const owner = ownerOf(driver);
    const sections = existsSync(path) ? [...sectionsOf(liveRecordsIn(path, owner))] : [];
    if (sections.length > 0) rows.set(driver, sections);
  }
  return rows;
}

/** The store's backup file of a table with these rows. */
async function* backupOf(rows: TableRows): AsyncGenerator<Uint8Array> {
  const encoder = new BackupEncoder();
  const createdMs = unixMs();
  const marks = { unixMicros: 1000 * createdMs, lagMicros: 0, versionFloor: 0 };
  yield encoder.begin({ content: CONTENT, shards: 1, isSharded: true, createdMs, ...marks });
  yield encoder.shard();
  yield* encoder.data(
    concatenate([snapshotHeadAt(marks.unixMicros, 0), snapshotHead(EMPTY_STATE)]),
  );
  for (const [driver, sections] of rows) {
    for (const section of sections) yield* encoder.data(encodeSection(driver, section));
  }
  yield* encoder.end();
}

/** The families in which some members still wait for the `migrate` of the recorded version. */
export function convertingFamiliesIn(rows: TableRows): Set<string> {
  const families = new Set<string>();
  for (const [driver, sections] of rows) {
    const owner = ownerOf(driver);
    const eager = recordsIn(sections).filter((it) => kindOfRecord(it) === 'eager');
    const code = storedCodeIn(liveRows(owner, eager).get(CODE_KEY));
    if (isConverting(code, undefined)) families.add(owner);
  }
  return families;
}

/** Writes the rows as the backup of a single server. The backup has the version of the rows. */
export async function writeBackup(
  path: string,
  read: () => Promise<{ rows: TableRows; clusterVersion: number }>,
  signal: AbortSignal,
): Promise<SystemBackup> {
  assertUnused(path);
  const createdAt = new Date(unixMs()).toISOString();
  const { rows, clusterVersion } = await read();
  const writer = new BackupWriter(path);
  try {
    await writer.begin();
    for (const [driver, sections] of rows) {
      const records = recordsIn(sections).map((it) => [it]);
      await writer.writeLog(directoryNameOf(driver), async () => {
        signal.throwIfAborted();
        return nextBatch(records);
      });
    }
    await writer.finish({ version: clusterVersion, createdAt }, signal);
    return { path, createdAt, sizeBytes: writer.sizeBytes, pausedMs: 0 };
  } catch (error) {
    await writer.discard();
    throw error;
  }
}
