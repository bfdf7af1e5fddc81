/**
 * Tells a new replica from one that has lost its log. Both have an empty directory, but only the
 * new one may vote. The folder `log-ids` of a data directory has a small file for each replica:
 *
 * - An empty file allows the replica to create a log. It is durable before the layout that first
 *   lists the replica.
 * - Before the replica's first turn, the file is replaced by the id of the log and the number of
 *   its newest segment. From then on, the replica starts only with that log.
 * - Without a file, as in the data of earlier releases, the replica starts with any log, but never
 *   creates one.
 */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { ConclaveError, codeOf, storageError } from '../support/errors.js';
import { syncDirectory, writeFileAtomic } from './atomic-file.js';
import { PRIVATE_DIRECTORY, PRIVATE_FILE } from './file-modes.js';
import { removeFile } from './held-files.js';
import { decodeSegmentHeader, SEGMENT_HEADER_BYTES, type SegmentHeader } from './log-format.js';
import { segmentName } from './log-recovery.js';
import { makeDirectories } from './make-directories.js';
import { NodeFiles, SEGMENT_NAME } from './node-files.js';

export const LOG_IDS = 'log-ids';
/** The text has a fixed length, so that it can be overwritten in place. */
const IDENTITY = /^([0-9a-f]{16}) (\d{10})\n$/;

/** Allows the replicas with these directories to create a log, unless they have run before. */
export function allowNewLogs(directories: readonly string[]): void {
  const paths = directories.map(identityPath).filter((path) => !existsSync(path));
  const [first] = paths;
  if (first === undefined) return;
  try {
    makeFolderFor(first);
    for (const path of paths) writeFileSync(path, '', { mode: PRIVATE_FILE });
    syncDirectory(dirname(first));
  } catch (cause) {
    throw storageError(`${dirname(first)} cannot be written`, cause);
  }
}

/** Call this when a replica is retired, or its log has been repaired or replaced on purpose. */
export function forgetLogIdentity(directory: string): void {
  const path = identityPath(directory);
  if (!existsSync(path)) return;
  removeFile(path);
  syncDirectory(dirname(path));
}

export function hasLogIdentity(directory: string): boolean {
  return existsSync(identityPath(directory));
}

/** Returns the reason why the replica in this directory must not start, if there is one. */
export function whyLogMissing(directory: string): string | undefined {
  try {
    const text = readIdentity(directory);
    if (text === '') return undefined;
    const newest = newestSegmentIn(directory);
    if (newest === undefined) return `the log files (*.log) in ${directory} are missing`;
    const [, id, number] = IDENTITY.exec(text ?? '') ?? [];
    if (id === undefined) return undefined;
    const recorded = segmentName(Number(number));
    if (Number.parseInt(newest, 10) < Number(number)) {
      return `${join(directory, recorded)}, the newest part of the log, is missing`;
    }
    const header = decodeSegmentHeader(headerBytes(directory, newest), crc32);
    // Log recovery reports an invalid header.
    if (typeof header === 'string' || idOf(header) === id) return undefined;
    return `${directory} holds the log of another replica`;
  } catch (cause) {
    throw storageError(`${directory} cannot be read`, cause);
  }
}

/** The error for a replica that `whyLogMissing` does not allow to start. */
export function logMissing(problem: string, remedy?: string): ConclaveError {
  const message = `${problem}, and a replica that has run before must not vote without its log`;
  return new ConclaveError('DATA_MISSING', remedy ? `${message}: ${remedy}` : message);
}

/** Whether any replica of a data directory has lost a log that it has recorded. */
export function hasMissingLog(actors: string): boolean {
  const names = unlessAbsent(() => readdirSync(join(dirname(actors), LOG_IDS))) ?? [];
  // The name of a temporary file has a dot.
  return names.some((it) => !it.includes('.') && whyLogMissing(join(actors, it)) !== undefined);
}

/**
 * Returns a function that records the newest segment of a log, which must be durable. An error is
 * fatal only for a new log, whose empty file would allow the replica to start empty again. For any
 * other log, the previous record still holds.
 *
 * `isAllowed` returns false while an earlier release may still open the directory. That release
 * could replace the log without updating the record.
 */
export function logIdentityRecorder(
  directory: string,
  isAllowed: () => boolean,
): (newest: SegmentHeader) => void {
  const path = identityPath(directory);
  let stored = readIdentity(directory);
  return (newest) => {
    const number = String(newest.number).padStart(10, '0');
    const text = isAllowed() ? `${idOf(newest)} ${number}\n` : undefined;
    if (text === stored) return;
    try {
      if (text === undefined) forgetLogIdentity(directory);
      else if (IDENTITY.test(stored ?? '')) writeFileSync(path, text, { flag: 'r+' });
      else {
        // A log without fsync has not synced the entry of its directory.
        syncDirectory(dirname(directory));
        makeFolderFor(path);
        writeFileAtomic(path, [Buffer.from(text)], PRIVATE_FILE);
      }
      stored = text;
    } catch (cause) {
      if (stored === '') throw storageError(`${path} cannot be written`, cause);
    }
  };
}

function identityPath(directory: string): string {
  return join(dirname(dirname(directory)), LOG_IDS, basename(directory));
}

function makeFolderFor(path: string): void {
  makeDirectories(dirname(path), (made) => syncDirectory(dirname(made)), PRIVATE_DIRECTORY);
}

function readIdentity(directory: string): string | undefined {
  return unlessAbsent(() => readFileSync(identityPath(directory), 'latin1'));
}

function newestSegmentIn(directory: string): string | undefined {
  const names = unlessAbsent(() => readdirSync(directory)) ?? [];
  const segments = names.filter((name) => SEGMENT_NAME.test(name));
  return segments.sort((a, b) => Number.parseInt(b, 10) - Number.parseInt(a, 10))[0];
}

function headerBytes(directory: string, segment: string): Uint8Array {
  const file = new NodeFiles(directory).open(segment);
  try {
    return file.read(0, SEGMENT_HEADER_BYTES);
  } finally {
    file.close();
  }
}

function idOf({ logId }: SegmentHeader): string {
  return Buffer.from(logId).toString('hex');
}

function unlessAbsent<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined;
    throw error;
  }
}
