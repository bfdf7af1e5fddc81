/** `restore()` and `verifyBackup()`, which `conclave restore` calls. */
import { createReadStream, createWriteStream, mkdtempSync, readdirSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { writeFileAtomic } from '../storage/atomic-file.js';
import { DataDirectory, isUnusedEntry } from '../storage/data-directory.js';
import { PRIVATE_FILE } from '../storage/file-modes.js';
import { removeTree } from '../storage/held-files.js';
import { type Abortable, interrupted, signalOf } from '../support/aborted.js';
import { ConclaveError, codeOf, messageOf, usage } from '../support/errors.js';
import { refuseMisspelt } from '../support/misspelt.js';
import { type BackupInfo, verifyFile } from './backup-file.js';
import {
  BACKUP_FILE,
  isInterrupted,
  newRestore,
  removeLeftovers,
  writePendingRestore,
} from './pending-restore.js';
import { saveToFile } from './save-backup.js';

const READ_BYTES = 1024 * 1024;

/**
 * The options of `verifyBackup`.
 *
 * @example
 * await verifyBackup({ from: 'store.backup' });
 */
export interface VerifyOptions extends Abortable {
  /** The path of a backup, or a stream of one. A stream is first saved in `os.tmpdir()`. */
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
  refuseMisspelt('verifyBackup', options, { from: 0, signal: 0 });
  return withVerifiedFile(options, async (_, info) => info);
}

/**
 * Creates a data directory from a backup. The store that starts in this directory is a new one,
 * with the backup's data. In a cluster, restore on one server or on all; servers with an empty
 * directory copy the backup from the others. Rejects with `USAGE` if the directory is not empty,
 * and with the errors of `verifyBackup`. In both cases nothing is written.
 *
 * @example
 * await restore({ from: 'store.backup', dataDir: './restored' });
 * const store = await startStore({ dataDir: './restored' });
 */
export async function restore(options: RestoreOptions): Promise<BackupInfo> {
  refuseMisspelt('restore', options, { from: 0, dataDir: 0, signal: 0 });
  const dataDir = options?.dataDir;
  const signal = signalOf(options);
  if (typeof dataDir !== 'string' || dataDir === '') {
    throw usage('restore() needs dataDir, the directory to restore into');
  }
  assertUnused(dataDir);
  return withVerifiedFile(options, async (path) => {
    const directory = await DataDirectory.open(dataDir);
    try {
      assertUnused(dataDir);
      removeLeftovers(dataDir);
      const target = join(dataDir, BACKUP_FILE);
      // This placeholder keeps a server from starting an empty store after a crash.
      writeFileAtomic(target, [], PRIVATE_FILE);
      const backup = await saveToFile(contentsOf(path), target, { signal });
      writePendingRestore(dataDir, newRestore(backup));
      return backup.info;
    } catch (cause) {
      if (signal?.aborted) throw interrupted('the restore was aborted: run it again', signal);
      if (cause instanceof ConclaveError) throw cause;
      const message = `cannot restore into ${dataDir}: ${messageOf(cause)}; fix that and repeat it`;
      throw new ConclaveError('STORAGE', message, { cause });
    } finally {
      directory.close();
    }
  });
}

async function* contentsOf(path: string): AsyncGenerator<Uint8Array> {
  yield* createReadStream(path, { highWaterMark: READ_BYTES });
}

/** Throws `USAGE` unless the directory is missing, empty or left by an interrupted restore. */
function assertUnused(dataDir: string): void {
  let names: readonly string[];
  try {
    names = readdirSync(dataDir);
  } catch (cause) {
    if (codeOf(cause) === 'ENOENT') return;
    throw usage(`cannot restore into ${dataDir}: ${messageOf(cause)}; use another directory`);
  }
  const isLeftover = (name: string) => name === BACKUP_FILE && isInterrupted(dataDir);
  if (names.every((name) => isUnusedEntry(dataDir, name) || isLeftover(name))) return;
  throw usage(`${dataDir} is not empty, and was not changed: restore into an empty directory`);
}

/** Calls `use` with a valid file. A stream can be read only once, so it is saved first. */
async function withVerifiedFile(
  options: VerifyOptions,
  use: (path: string, info: BackupInfo) => Promise<BackupInfo>,
): Promise<BackupInfo> {
  const [from, signal] = [options?.from, signalOf(options)];
  if (typeof from === 'string' && !isPipe(from)) {
    return use(from, (await verifyFile(from, { signal })).info);
  }
  if (typeof from !== 'string' && typeof from?.[Symbol.asyncIterator] !== 'function') {
    throw usage("'from' must be the path of a backup, or a readable stream");
  }
  const folder = mkdtempSync(join(tmpdir(), 'conclave-restore-'));
  try {
    const path = join(folder, BACKUP_FILE);
    const source = typeof from === 'string' ? contentsOf(from) : from;
    const file = createWriteStream(path, { mode: PRIVATE_FILE });
    await pipeline(source, file, signal ? { signal } : {}).catch((cause: unknown) => {
      if (signal?.aborted) throw interrupted('reading the backup was aborted', signal);
      const message = `cannot save the backup stream in ${tmpdir()}: ${messageOf(cause)}`;
      throw new ConclaveError('INPUT', message, { cause });
    });
    return await use(path, (await verifyFile(path, { name: 'the backup', signal })).info);
  } finally {
    removeTree(folder);
  }
}

function isPipe(path: string): boolean {
  try {
    return statSync(path).isFIFO();
  } catch {
    // `verifyFile` reports why the path cannot be read.
    return false;
  }
}
