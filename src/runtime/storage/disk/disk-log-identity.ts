/**
 * Tells a new replica from one that has lost its log. Both have an empty directory, but only the
 * new one may vote. The folder `log-ids` of a data directory has a small file for each replica:
 *
 * - An empty file allows the replica to create a log. It is durable before the layout that first
 *   lists the replica. From cluster version 5 on, it counts only together with a file `NAME.new`.
 * - Before the replica's first turn, the file is replaced by a record of the log
 *   (`log-identity.ts`). From then on, the replica starts only with that log.
 * - With the record `ANY_LOG`, the replica starts with any log, but never creates one. Up to
 *   cluster version 4, a missing file means the same. From version 5 on, the file must exist.
 *
 * The record is local and not replicated, because it must be durable before the replica's first
 * vote, when its group may be unable to commit anything. A rebuild, repair, restore or upgrade
 * writes `ANY_LOG`.
 */

import { existsSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { CLUSTER_VERSION_4 } from '../../../../actors/cluster-version.js';
import { ConclaveError, codeOf, storageError } from '../../support/errors.js';
import { unlessUnreadable } from '../corruption.js';
import { syncDirectory } from '../files/atomic-file.js';
import { PRIVATE_FILE } from '../files/file-modes.js';
import { removeFile } from '../files/held-files.js';
import { isNewerThan } from '../files/version-file.js';
import { decodeSegmentHeader, SECTOR_BYTES, SEGMENT_HEADER_BYTES } from '../log/log-format.js';
import {
  ANY_LOG,
  decodeLogIdentity,
  encodeLogIdentity,
  type LogIdentity,
} from '../log/log-identity.js';
import { segmentName } from '../log/log-recovery.js';
import {
  DiskIdentityFile,
  identityPath,
  LOG_IDS,
  makeFolderFor,
  newMarkPath,
  readIdentityFile,
  removeNewMark,
} from './log-identity-file.js';
import { NodeFiles, SEGMENT_NAME } from './node-files.js';

/** Allows the replicas with these directories to create a log, unless they have run before. */
export function allowNewLogs(directories: readonly string[]): void {
  const paths = directories
    .filter((it) => !readIdentityFile(it)?.length)
    .flatMap((it) => [newMarkPath(it), identityPath(it)]);
  const [first] = paths;
  if (first === undefined) return;
  try {
    makeFolderFor(first);
    // Appending never truncates a record.
    for (const path of paths) writeFileSync(path, '', { flag: 'a', mode: PRIVATE_FILE });
    syncDirectory(dirname(first));
  } catch (cause) {
    throw storageError(`${dirname(first)} cannot be written`, cause);
  }
}

/** Call this when a replica's log is repaired or replaced on purpose. Throws `STORAGE`. */
export function acceptAnyLog(directory: string): void {
  new DiskIdentityFile(directory).replace(encodeLogIdentity(ANY_LOG, crc32));
}

/** Gives each log a record, before a directory below cluster version 5 is raised. */
export function adoptUnrecordedLogs(actors: string, listed: readonly string[]): void {
  // A listed directory that is missing may be put back. An unlisted node may be added again.
  const present = actorNamesIn(actors).map((name) => join(actors, name));
  for (const directory of new Set([...listed, ...present])) {
    if (lacksRecord(directory)) acceptAnyLog(directory);
  }
  // The records that are still empty are those of new replicas.
  allowNewLogs(directoriesWithRecords(actors));
}

/** Call this when a replica is retired. */
export function forgetLogIdentity(directory: string): void {
  removeNewMark(directory);
  const path = identityPath(directory);
  if (!existsSync(path)) return;
  removeFile(path);
  syncDirectory(dirname(path));
}

export function hasLogIdentity(directory: string): boolean {
  return existsSync(identityPath(directory));
}

/** Returns undefined unless the replica has a valid record. Throws `STORAGE`. */
export function readLogIdentity(directory: string): LogIdentity | undefined {
  return decodeLogIdentity(readIdentityFile(directory) ?? new Uint8Array(), crc32);
}

/** The directories of the replicas that have recorded a log, or whose record is unreadable. */
export function recordedLogsIn(actors: string): readonly string[] {
  return directoriesWithRecords(actors).filter((directory) =>
    unlessUnreadable(() => (readLogIdentity(directory)?.segment ?? 0) > 0, true),
  );
}

/** The directories of the actors that have a log, or have recorded one that may be put back. */
export function logsIn(actors: string): readonly string[] {
  return [...new Set([...presentLogsIn(actors), ...recordedLogsIn(actors)])];
}

/** The directories of the actors that have a log. */
export function presentLogsIn(actors: string): readonly string[] {
  const directories = actorNamesIn(actors).map((name) => join(actors, name));
  return directories.filter(newestSegmentIn);
}

/**
 * Throws `DATA_MISSING` or `DATA_CORRUPT` if the replica has lost its record. An interrupted copy
 * of a data directory can lack both the record and the end of the log.
 */
export function assertLogRecorded(directory: string): void {
  if (readLogIdentity(directory) !== undefined) return;
  const bytes = readIdentityFile(directory);
  const isLost = needsRecord(directory) && (!mayCreateLog(directory) || lacksRecord(directory));
  if (!bytes?.length && !isLost) return;
  const problem = `${identityPath(directory)} is ${bytes === undefined ? 'missing' : 'corrupt'}`;
  throw new ConclaveError(
    bytes === undefined ? 'DATA_MISSING' : 'DATA_CORRUPT',
    `${problem}, so the replica cannot verify that its log is complete`,
  );
}

/** Whether the log in this directory should have a record, and has none. */
export function hasLostRecord(directory: string): boolean {
  return needsRecord(directory) && unlessUnreadable(() => lacksRecord(directory), true);
}

/** Returns the reason why the replica in this directory must not start, if there is one. */
export function whyLogMissing(directory: string): string | undefined {
  try {
    if (mayCreateLog(directory)) return undefined;
    const newest = newestSegmentIn(directory);
    if (newest === undefined) return `the log files (*.log) in ${directory} are missing`;
    const { logId, segment } = readLogIdentity(directory) ?? ANY_LOG;
    if (segment === ANY_LOG.segment) return undefined;
    if (Number.parseInt(newest, 10) < segment) {
      return `${join(directory, segmentName(segment))}, the newest part of the log, is missing`;
    }
    const header = decodeSegmentHeader(readSector(directory, newest, 0), crc32);
    // Log recovery reports an invalid header.
    if (typeof header === 'string' || Buffer.compare(header.logId, logId) === 0) return undefined;
    return `${directory} holds the log of another replica`;
  } catch (cause) {
    throw storageError(`${directory} cannot be read`, cause);
  }
}

/** The error for a replica that `whyLogMissing` does not allow to start. */
export function logMissing(problem: string): ConclaveError {
  const message = `${problem}, and a replica that has run before must not vote without its log`;
  return new ConclaveError('DATA_MISSING', message);
}

function needsRecord(directory: string): boolean {
  return isNewerThan(dirname(dirname(directory)), CLUSTER_VERSION_4);
}

function mayCreateLog(directory: string): boolean {
  if (readIdentityFile(directory)?.length !== 0) return false;
  if (!needsRecord(directory)) return true;
  return unlessAbsent(() => statSync(newMarkPath(directory))) !== undefined;
}

function directoriesWithRecords(actors: string): readonly string[] {
  return actorNamesIn(join(dirname(actors), LOG_IDS)).map((name) => join(actors, name));
}

/** Whether the file is missing, or is empty although the replica has written to its log. */
function lacksRecord(directory: string): boolean {
  const bytes = readIdentityFile(directory);
  if (bytes?.length !== 0) return bytes === undefined;
  const newest = newestSegmentIn(directory);
  return newest !== undefined && readSector(directory, newest, SEGMENT_HEADER_BYTES).some(Boolean);
}

/** The names of journals and temporary files have a dot. */
function actorNamesIn(folder: string): readonly string[] {
  return (unlessAbsent(() => readdirSync(folder)) ?? []).filter((name) => !name.includes('.'));
}

function newestSegmentIn(directory: string): string | undefined {
  const names = unlessAbsent(() => readdirSync(directory)) ?? [];
  const segments = names.filter((name) => SEGMENT_NAME.test(name));
  return segments.sort((a, b) => Number.parseInt(b, 10) - Number.parseInt(a, 10))[0];
}

export function readSector(directory: string, segment: string, offset: number): Uint8Array {
  const file = new NodeFiles(directory).open(segment);
  try {
    return file.read(offset, SECTOR_BYTES);
  } finally {
    file.close();
  }
}

export function unlessAbsent<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return undefined;
    throw error;
  }
}
