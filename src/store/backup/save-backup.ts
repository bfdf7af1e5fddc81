/** Writes the bytes of a backup to a file or a stream, with backpressure. */
import { randomBytes } from 'node:crypto';
import { createWriteStream, existsSync, realpathSync, statSync } from 'node:fs';
import { open, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { syncDirectory, TEMPORARY_SUFFIX } from '../../runtime/storage/files/atomic-file.js';
import { PRIVATE_FILE } from '../../runtime/storage/files/file-modes.js';
import { removeFile, renameFile } from '../../runtime/storage/files/held-files.js';
import { isPlainFile } from '../../runtime/storage/files/plain-file.js';
import { interrupted } from '../../runtime/support/aborted.js';
import { ConclaveError, messageOf, usage } from '../../runtime/support/errors.js';
import {
  type BackupHeader,
  type BackupInfo,
  BackupReader,
  type BackupStream,
  type VerifiedBackup,
  verifyFile,
} from './backup-file.js';

/**
 * The path of a file, or a stream, which is ended after the backup. An existing file must be empty
 * or an earlier backup of the same store, and is replaced only by a complete backup.
 *
 * @example
 * await store.backup('store.backup');
 */
export type BackupDestination = string | NodeJS.WritableStream;

const KEEP_FILE = 'choose another name, or move the file away';

/** Rejects with `OUTPUT`, `INTERRUPTED` or the error of `bytes`. */
export async function saveBackup(
  bytes: BackupStream,
  destination: BackupDestination,
  signal?: AbortSignal,
): Promise<BackupInfo> {
  const isPath = typeof destination === 'string';
  if (isPath ? destination === '' : typeof destination?.write !== 'function') {
    throw usage('backup() needs a destination: give the path of a file, or a writable stream');
  }
  try {
    if (!isPath) return await saveToStream(bytes, destination, signal);
    const found = statSync(destination, { throwIfNoEntry: false });
    if (found?.isDirectory()) throw new Error('it is a directory; give the path of a file');
    if (!isPlainFile(destination)) {
      return await saveToStream(bytes, createWriteStream(destination), signal);
    }
    if (!existsSync(dirname(destination))) throw new Error('its directory does not exist');
    const path = found === undefined ? destination : realpathSync(destination);
    // A file that is no backup is refused before the store does any work.
    existingIdIn(path);
    const beforeRename = ({ header }: VerifiedBackup): void => assertReplaceable(path, header);
    return (await saveToFile(bytes, path, { signal, beforeRename })).info;
  } catch (cause) {
    if (signal?.aborted) throw interrupted('the backup was aborted', signal);
    if (cause instanceof ConclaveError) throw cause;
    const message = `cannot write the backup to ${isPath ? destination : 'the stream'}`;
    throw new ConclaveError('OUTPUT', `${message}: ${messageOf(cause)}`, { cause });
  }
}

/**
 * Throws unless the file is missing, empty, a backup of the same store, or a backup without an id.
 */
function assertReplaceable(path: string, header: BackupHeader): void {
  const id = existingIdIn(path);
  if (id === undefined || id === idOf(header)) return;
  throw new Error(
    'it is the backup of another store, or of this store before a restore or recovery; check ' +
      `that the right store is running, and then ${KEEP_FILE}`,
  );
}

/** The id of the store whose backup is at `path`, if any. Throws if the file has other data. */
function existingIdIn(path: string): string | undefined {
  if (!statSync(path, { throwIfNoEntry: false })?.size) return undefined;
  try {
    const header = firstHeaderOf(path);
    if (header !== undefined) return idOf(header);
  } catch (cause) {
    throw new Error(`${messageOf(cause)}; ${KEEP_FILE}`, { cause });
  }
  throw new Error(`it exists, and is not a backup that this release can read; ${KEEP_FILE}`);
}

function firstHeaderOf(path: string): BackupHeader | undefined {
  const reader = new BackupReader(path);
  try {
    return reader.firstHeader();
  } finally {
    reader.close();
  }
}

function idOf({ cluster, store }: BackupHeader): string | undefined {
  return cluster ?? store;
}

async function saveToStream(
  bytes: BackupStream,
  stream: NodeJS.WritableStream,
  signal: AbortSignal | undefined,
): Promise<BackupInfo> {
  let info: BackupInfo | undefined;
  async function* source(): AsyncGenerator<Uint8Array> {
    info = yield* bytes;
  }
  await pipeline(source, stream, signal ? { signal } : {});
  if (info === undefined) throw new Error('the stream ended before the backup was complete');
  return info;
}

interface FileOptions {
  readonly signal?: AbortSignal | undefined;
  /** Called when the file is complete and valid, before it gets its final name. */
  readonly beforeRename?: (backup: VerifiedBackup) => void;
}

/**
 * Writes a backup under a temporary name, syncs it, reads it back and renames it. After an error,
 * `path` is unchanged.
 */
export async function saveToFile(
  bytes: AsyncIterable<Uint8Array>,
  path: string,
  { signal, beforeRename }: FileOptions,
): Promise<VerifiedBackup> {
  const name = `.${basename(path)}-${randomBytes(6).toString('hex')}${TEMPORARY_SUFFIX}`;
  const temporary = join(dirname(path), name);
  const file = await open(temporary, 'wx', PRIVATE_FILE);
  try {
    await writeSynced(file, bytes, signal).finally(() => file.close());
    const backup = await verifyFile(temporary, { name: `the new file ${path}`, signal });
    beforeRename?.(backup);
    renameFile(temporary, path);
    syncDirectory(dirname(path));
    return backup;
  } finally {
    removeFile(temporary);
  }
}

/** One large sync at the end would stall the log writes of a server on the same disk. */
const SYNC_BYTES = 1024 * 1024;

async function writeSynced(
  file: Awaited<ReturnType<typeof open>>,
  bytes: AsyncIterable<Uint8Array>,
  signal: AbortSignal | undefined,
): Promise<void> {
  let unsyncedBytes = 0;
  for await (const piece of bytes) {
    signal?.throwIfAborted();
    await writeFile(file, piece);
    unsyncedBytes += piece.length;
    if (unsyncedBytes < SYNC_BYTES) continue;
    await file.datasync();
    unsyncedBytes = 0;
  }
  await file.sync();
}
