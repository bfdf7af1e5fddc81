/**
 * `recover()`, which `conclave recover` calls. It reads a stopped server's replicas, writes their
 * state as a backup, moves the old files aside, and leaves the backup as a pending restore.
 */

import { copyFileSync, existsSync, readdirSync, statSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import {
  ACTORS,
  CLUSTER_FILE,
  supportedVersionOf,
  VERSION_FILE,
  writeVersion,
} from '../../runtime/storage/directory/data-directory.js';
import { holdDirectory } from '../../runtime/storage/directory/process-lock.js';
import { LOG_IDS } from '../../runtime/storage/disk/log-identity-file.js';
import { syncDirectory, syncFile } from '../../runtime/storage/files/atomic-file.js';
import { giveToOwner, PRIVATE_DIRECTORY } from '../../runtime/storage/files/file-modes.js';
import { renameFile } from '../../runtime/storage/files/held-files.js';
import { hasStore, LAYOUT_FILES } from '../../runtime/storage/files/layout-file.js';
import { makeDirectories } from '../../runtime/storage/files/make-directories.js';
import { metadataMissing } from '../../runtime/storage/files/metadata-errors.js';
import { type Abortable, interrupted, signalOf } from '../../runtime/support/aborted.js';
import { ConclaveError, hasCode, storageError, usage } from '../../runtime/support/errors.js';
import { checkOptions, type NamesOf } from '../../runtime/support/misspelt.js';
import { unixMs } from '../../runtime/support/timers.js';
import { type VerifiedBackup, verifyFile } from '../../store/backup/backup-file.js';
import {
  BACKUP_FILE,
  isInterrupted,
  newRestore,
  RESTORE_FILE,
  removeLeftovers,
  writePendingRestore,
} from '../../store/backup/pending-restore.js';
import { type BackupDestination, saveBackup, saveToFile } from '../../store/backup/save-backup.js';
import { STORE_ID_FILE } from '../../store/backup/store-id.js';
import { SESSIONS_FILE } from '../../store/replicas/session-ttl.js';
import { assertOthersStopped } from './old-members.js';
import { type RecoveryReport, readStoppedStore } from './stopped-store.js';

const KEPT_PREFIX = 'before-recovery-';
/** The files of the old cluster. Other files, such as certificates, stay where they are. */
const OLD_FILES = [
  ...Object.values(LAYOUT_FILES),
  ...[ACTORS, LOG_IDS, 'retired', CLUSTER_FILE, SESSIONS_FILE, STORE_ID_FILE],
  ...['server.json', 'state-machine.json'],
];

/**
 * The options of `recover`. Give either `confirm` or `output`.
 *
 * @example
 * await recover({ dataDir: './data', confirm: () => true });
 */
export interface RecoverOptions extends Abortable {
  /** The data directory of a stopped server. */
  readonly dataDir: string;
  /** Receives the report before anything is changed. Recovery continues if it returns true. */
  readonly confirm?: (report: RecoveryReport) => boolean | Promise<boolean>;
  /** Writes the directory's data as a backup to this file or stream, and changes nothing else. */
  readonly output?: BackupDestination;
  /** For a directory of `startReplicated`: the module of the state machine that wrote the log. */
  readonly stateMachine?: string | URL;
  /** The stored name of the code, from the refusal. It lets an edited module replay the log. */
  readonly codeVersion?: string;
  /** The certificates for asking the other members; default: those that the server last used. */
  readonly certs?: string;
}

const OPTIONS: NamesOf<RecoverOptions> = {
  dataDir: 0,
  confirm: 0,
  output: 0,
  stateMachine: 0,
  codeVersion: 0,
  certs: 0,
  signal: 0,
};

/**
 * The result of `recover`.
 *
 * @example
 * const { keptIn } = await recover({ dataDir: './data', confirm: () => true });
 */
export interface RecoveryResult {
  /** Undefined if the call only finished an interrupted recovery. */
  readonly report: RecoveryReport | undefined;
  /** The folder with the old files. Undefined with `output`. */
  readonly keptIn: string | undefined;
}

/**
 * Turns the data directory of a surviving server into the first server of a new cluster, after a
 * majority is lost for good. Writes that did not reach this server are lost. Rejects with
 * `DATA_LOCKED` while a server uses the directory, with `REFUSED` if another member of the cluster
 * runs or `confirm` returns false, and with `USAGE` or `DATA_CORRUPT` if there is no usable data.
 * Also rejects with `USAGE` if `stateMachine` would replay operations of other code.
 *
 * @example
 * await recover({ dataDir: './data', confirm: ({ missingShards }) => missingShards.length === 0 });
 * const store = await startStore({ dataDir: './data' });
 */
export async function recover(options: RecoverOptions): Promise<RecoveryResult> {
  checkOptions('recover', options, OPTIONS);
  const { dataDir, confirm, output } = options ?? {};
  if (typeof dataDir !== 'string' || (typeof confirm === 'function') === (output !== undefined)) {
    throw usage('recover() needs dataDir, and either the function confirm or an output');
  }
  if (options.codeVersion !== undefined && options.stateMachine === undefined) {
    throw usage("a code version has no effect without the state machine's module: give both");
  }
  const signal = signalOf(options);
  let release = (): void => {};
  try {
    // Unlike `existsSync`, this throws if the directory cannot be read.
    if (!statSync(join(dataDir, VERSION_FILE), { throwIfNoEntry: false })) {
      throw hasStore(dataDir) ? metadataMissing(join(dataDir, VERSION_FILE)) : noStore(dataDir);
    }
    release = await holdDirectory(resolve(dataDir));
    supportedVersionOf(dataDir);
    return await recoverLocked(options, signal);
  } catch (cause) {
    if (signal?.aborted) throw interrupted('the recovery was aborted: run it again', signal);
    if (hasCode(cause, 'DATA_LOCKED')) {
      const message = `a running server uses ${dataDir}: stop it, because recovery works offline`;
      throw new ConclaveError('DATA_LOCKED', message, { cause });
    }
    throw storageError(`cannot recover ${dataDir}`, cause);
  } finally {
    release();
  }
}

async function recoverLocked(
  { dataDir, confirm, output, stateMachine, codeVersion, certs }: RecoverOptions,
  signal: AbortSignal | undefined,
): Promise<RecoveryResult> {
  const path = join(dataDir, BACKUP_FILE);
  const hasKeptFiles = readdirSync(dataDir).some((name) => name.startsWith(KEPT_PREFIX));
  if (output === undefined && isInterrupted(dataDir) && (hasStore(dataDir) || hasKeptFiles)) {
    // The operator has already confirmed this recovery, and the backup is complete.
    return { report: undefined, keptIn: finish(dataDir, await verifyFile(path, { signal })) };
  }
  if (existsSync(path)) {
    const next = isInterrupted(dataDir) ? 'repeat the interrupted command' : 'start its server';
    throw usage(`${dataDir} has already been recovered or restored: ${next}`);
  }
  if (!hasStore(dataDir)) throw noStore(dataDir);
  const unasked = output === undefined ? await assertOthersStopped(dataDir, certs) : [];
  const { report: found, backup } = await readStoppedStore(dataDir, stateMachine, codeVersion);
  const report = { ...found, warnings: [...found.warnings, ...unasked] };
  if (output !== undefined) {
    await saveBackup(backup(), output, signal);
    return { report, keptIn: undefined };
  }
  if ((await confirm?.(report)) !== true) {
    throw new ConclaveError('REFUSED', `the recovery was not confirmed: ${dataDir} is unchanged`);
  }
  const versionFile = resolve(dataDir, VERSION_FILE);
  removeLeftovers(dataDir);
  const beforeRename = (saved: VerifiedBackup): void => {
    const kept = keptFolder(dataDir, saved);
    makeDirectories(kept, undefined, PRIVATE_DIRECTORY);
    copyFileSync(versionFile, join(kept, VERSION_FILE));
    syncFile(join(kept, VERSION_FILE));
    syncDirectory(kept);
    syncDirectory(dataDir);
    // An older release would not notice the pending restore, so it must refuse the directory.
    writeVersion(versionFile);
  };
  // The backup's time names the folder of the old files, so each recovery needs its own time.
  const saved = await saveToFile(backup(unixMs()), path, { signal, beforeRename });
  return { report, keptIn: finish(dataDir, saved) };
}

function keptFolder(dataDir: string, { info }: VerifiedBackup): string {
  return join(dataDir, KEPT_PREFIX + info.createdAt.replace(/[-:.]/g, ''));
}

/** Moves the old files aside, and then lets the next start install the backup. Idempotent. */
function finish(dataDir: string, backup: VerifiedBackup): string {
  const kept = keptFolder(dataDir, backup);
  makeDirectories(kept, undefined, PRIVATE_DIRECTORY);
  for (const name of OLD_FILES) {
    // A refused start may have created an empty `actors` again since an interrupted attempt.
    const isPending = existsSync(join(dataDir, name)) && !existsSync(join(kept, name));
    if (isPending) renameFile(join(dataDir, name), join(kept, name));
  }
  syncDirectory(kept);
  syncDirectory(dataDir);
  writePendingRestore(dataDir, newRestore(backup));
  const created = [basename(kept), join(basename(kept), VERSION_FILE), BACKUP_FILE, RESTORE_FILE];
  giveToOwner(dataDir, [...created, VERSION_FILE]);
  return kept;
}

function noStore(dataDir: string): ConclaveError {
  return usage(`${dataDir} holds no store: give the data directory of a surviving server`);
}
