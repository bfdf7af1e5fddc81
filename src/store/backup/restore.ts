/** `restore()` and `verifyBackup()`, which `conclave restore` calls. */
import {
  createReadStream,
  existsSync,
  readdirSync,
  rmdirSync,
  type Stats,
  statSync,
} from 'node:fs';
import { join } from 'node:path';
import {
  ACTORS,
  DataDirectory,
  isUnusedEntry,
  VERSION_FILE,
} from '../../runtime/storage/directory/data-directory.js';
import { writeFileAtomic } from '../../runtime/storage/files/atomic-file.js';
import { giveToOwner, PRIVATE_FILE } from '../../runtime/storage/files/file-modes.js';
import { removeTree } from '../../runtime/storage/files/held-files.js';
import { type Abortable, interrupted, signalOf } from '../../runtime/support/aborted.js';
import {
  ConclaveError,
  codeOf,
  environmentCodeOf,
  hasCode,
  messageOf,
  storageError,
  usage,
} from '../../runtime/support/errors.js';
import { checkOptions } from '../../runtime/support/misspelt.js';
import { type BackupInfo, type VerifiedBackup, verifyFile, verifyStream } from './backup-file.js';
import {
  BACKUP_FILE,
  clockWarnings,
  isInterrupted,
  newRestore,
  RESTORE_FILE,
  removeLeftovers,
  writePendingRestore,
} from './pending-restore.js';
import { saveToFile } from './save-backup.js';

const READ_BYTES = 1024 * 1024;
/** The errors that mean that the backup is unusable. */
const BAD_BACKUP = ['INPUT', 'DATA_CORRUPT', 'DATA_VERSION'] as const;

/**
 * The options of `verifyBackup`.
 *
 * @example
 * await verifyBackup({ from: 'store.backup' });
 */
export interface VerifyOptions extends Abortable {
  /** The path of a backup, or a stream of one. */
  readonly from: string | AsyncIterable<Uint8Array | string>;
}

/**
 * The options of `restore`.
 *
 * @example
 * await restore({ from: 'store.backup', dataDir: './restored' });
 */
export interface RestoreOptions extends VerifyOptions {
  /** The data directory to create. It must be empty or missing. */
  readonly dataDir: string;
}

/**
 * Checks that a backup is complete and intact. Rejects with `DATA_CORRUPT` if it is not, with
 * `DATA_VERSION` if a newer release wrote it, and with `INPUT` if it cannot be read.
 *
 * @example
 * const { createdAt } = await verifyBackup({ from: 'store.backup' });
 */
export async function verifyBackup(options: VerifyOptions): Promise<BackupInfo> {
  checkOptions('verifyBackup', options, { from: 0, signal: 0 });
  const [source, signal] = [sourceOf(options), signalOf(options)];
  if (typeof source === 'string') return (await verifyFile(source, { signal })).info;
  for (const pieces = verifyStream(source, signal); ;) {
    const step = await pieces.next();
    if (step.done === true) return step.value.info;
  }
}

/**
 * Creates a data directory from a backup. The store that starts in this directory is a new one,
 * with the backup's data. In a cluster, restore on one server or on all; servers with an empty
 * directory copy the backup from the others. Rejects with `USAGE` if the directory is not empty,
 * and with the errors of `verifyBackup`. In both cases the directory is left as it was.
 *
 * @example
 * await restore({ from: 'store.backup', dataDir: './restored' });
 * const store = await startStore({ dataDir: './restored' });
 */
export async function restore(options: RestoreOptions): Promise<BackupInfo> {
  checkOptions('restore', options, { from: 0, dataDir: 0, signal: 0 });
  const dataDir = options?.dataDir;
  const signal = signalOf(options);
  if (typeof dataDir !== 'string' || dataDir === '') {
    throw usage('restore() needs dataDir, the directory to restore into');
  }
  assertUnused(dataDir);
  const source = sourceOf(options);
  if (typeof source === 'string') await verifyFile(source, { signal });
  const bytes = typeof source === 'string' ? contentsOf(source) : verifyStream(source, signal);
  try {
    const { header, info } = await savePending(dataDir, bytes, signal);
    for (const warning of clockWarnings(header)) {
      process.emitWarning(warning, { type: 'ConclaveWarning', code: 'CONCLAVE_CLOCK' });
    }
    return info;
  } catch (cause) {
    if (signal?.aborted) throw interrupted('the restore was aborted: run it again', signal);
    if (cause instanceof ConclaveError) throw cause;
    const message = `cannot restore into ${dataDir}: ${messageOf(cause)}; fix that and repeat it`;
    throw new ConclaveError('STORAGE', message, { cause });
  }
}

/** Leaves the backup in the directory for the first start. */
async function savePending(
  dataDir: string,
  bytes: AsyncIterable<Uint8Array>,
  signal: AbortSignal | undefined,
): Promise<VerifiedBackup> {
  const before = existsSync(dataDir) ? readdirSync(dataDir) : undefined;
  const directory = await DataDirectory.open(dataDir);
  let isRefused = false;
  try {
    assertUnused(dataDir);
    directory.finishRaise();
    removeLeftovers(dataDir);
    const target = join(dataDir, BACKUP_FILE);
    // This placeholder keeps a server from starting an empty store after a crash.
    writeFileAtomic(target, [], PRIVATE_FILE);
    const backup = await saveToFile(bytes, target, { signal });
    writePendingRestore(dataDir, newRestore(backup));
    giveToOwner(dataDir, [VERSION_FILE, ACTORS, BACKUP_FILE, RESTORE_FILE]);
    return backup;
  } catch (error) {
    // A stream can be read only once, so its corruption is found only while it is being saved.
    isRefused = BAD_BACKUP.some((code) => hasCode(error, code));
    const created = [BACKUP_FILE, ACTORS, VERSION_FILE].filter((name) => !before?.includes(name));
    if (isRefused) for (const name of created) removeTree(join(dataDir, name));
    throw error;
  } finally {
    directory.close();
    if (isRefused && before === undefined && readdirSync(dataDir).length === 0) rmdirSync(dataDir);
  }
}

async function* contentsOf(path: string): AsyncGenerator<Uint8Array> {
  yield* createReadStream(path, { highWaterMark: READ_BYTES });
}

/** Throws `USAGE` unless the directory is missing, empty or left by an interrupted restore. */
export function assertUnused(dataDir: string): void {
  let names: readonly string[];
  try {
    names = readdirSync(dataDir);
  } catch (cause) {
    if (codeOf(cause) === 'ENOENT') return;
    if (environmentCodeOf(cause)) throw storageError(`cannot restore into ${dataDir}`, cause);
    throw usage(`cannot restore into ${dataDir}: ${messageOf(cause)}; use another directory`);
  }
  const isLeftover = (name: string) => name === BACKUP_FILE && isInterrupted(dataDir);
  if (names.every((name) => isUnusedEntry(dataDir, name) || isLeftover(name))) return;
  throw usage(`${dataDir} is not empty, and was not changed: restore into an empty directory`);
}

/** Returns the path of a regular file, or a stream. */
function sourceOf(options: VerifyOptions): VerifyOptions['from'] {
  const from = options?.from;
  if (typeof from === 'string') {
    const stats = statsOf(from);
    if (!stats?.isDirectory()) return stats?.isFIFO() ? contentsOf(from) : from;
    const remedy = 'to restore the backup of a system, start the system in a copy of that folder';
    throw usage(`${from} is a folder, and the backup of a store is a file; ${remedy}`);
  }
  if (typeof from?.[Symbol.asyncIterator] === 'function') return from;
  throw usage("'from' must be the path of a backup, or a readable stream");
}

function statsOf(path: string): Stats | undefined {
  try {
    return statSync(path);
  } catch {
    // `verifyFile` reports why the path cannot be read.
    return undefined;
  }
}
