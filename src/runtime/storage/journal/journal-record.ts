/**
 * The record of a journal lists the replicas that may have copies in it. If the journal is corrupt
 * or missing, any of them may have forgotten a vote or an entry, and must be rebuilt. Their synced
 * ends cannot rule that out, because a power failure sets those back.
 *
 * The record is `log-ids/journal.N.members`: a checksum, a space and JSON. It is written after the
 * journal is created, lists a replica before that replica's first copy, and is deleted before an
 * intact journal is. A record without a journal therefore means that the journal was lost.
 */

import { existsSync, readdirSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { ConclaveError, storageError } from '../../support/errors.js';
import { longTask } from '../../support/long-task.js';
import { isUnreadable, unlessUnreadable } from '../corruption.js';
import { unlessAbsent } from '../disk/disk-log-identity.js';
import {
  identityPath,
  LOG_IDS,
  makeFolderFor,
  readIdentityFile,
} from '../disk/log-identity-file.js';
import { SEGMENT_NAME } from '../disk/node-files.js';
import { NO_REPAIR, ReadOnlyFiles } from '../disk/read-only-files.js';
import { syncDirectory, writeFileAtomic } from '../files/atomic-file.js';
import { PRIVATE_FILE } from '../files/file-modes.js';
import { removeFile } from '../files/held-files.js';
import { withFile } from '../log/log-files.js';
import { CorruptLogError, openSegments, recoverRecords, segmentName } from '../log/log-recovery.js';

const SUFFIX = '.members';
const RECORD_NAME = /^journal\.\d+\.members$/;

type Depth = 'files' | 'records';

export interface JournalRecord {
  /** The directory names of the replicas. */
  readonly members: readonly string[];
  /** Former members that were rebuilt under the same name. No copy applies to their new logs. */
  readonly rebuilt: readonly string[];
  /** Each segment file was created with its full size. If false, the files grew with use. */
  readonly hasFixedSizes: boolean;
  /** The numbers of the first and last segment that must exist. The journal may have more. */
  readonly oldestSegment?: number;
  readonly newestSegment?: number;
}

/** The paths of the journals that have a record, whether or not they exist. */
export function recordedJournalsIn(actors: string): string[] {
  const names = unlessAbsent(() => readdirSync(join(dirname(actors), LOG_IDS))) ?? [];
  return names.filter((it) => RECORD_NAME.test(it)).map((it) => join(actors, basename(it, SUFFIX)));
}

export function hasJournalRecord(journal: string): boolean {
  return readRecordFile(journal) !== undefined;
}

/** An unreadable record counts as a corrupt one. */
function readRecordFile(journal: string): Uint8Array | undefined {
  return unlessUnreadable(() => readIdentityFile(journal + SUFFIX), new Uint8Array());
}

/** Returns undefined if the record is missing or corrupt. Throws `STORAGE`. */
export function readJournalRecord(journal: string): JournalRecord | undefined {
  const text = new TextDecoder().decode(readRecordFile(journal));
  const [, checksum, json = ''] = /^(\d+) (.+)/.exec(text) ?? [];
  return Number(checksum) === crc32(json) ? JSON.parse(json) : undefined;
}

export function journalRecordPath(journal: string): string {
  return identityPath(journal + SUFFIX);
}

export function encodeJournalRecord(record: JournalRecord): Uint8Array {
  const json = JSON.stringify(record);
  return Buffer.from(`${crc32(json)} ${json}\n`);
}

/** Replaces the record atomically and durably. */
export function writeJournalRecord(journal: string, record: JournalRecord): void {
  const path = journalRecordPath(journal);
  makeFolderFor(path);
  writeFileAtomic(path, [encodeJournalRecord(record)], PRIVATE_FILE);
}

/** Syncs even if the record is gone, because a killed process may not have synced its removal. */
export function removeJournalRecord(journal: string): void {
  const path = journalRecordPath(journal);
  if (existsSync(dirname(path))) syncDirectory(dirname(path), () => removeFile(path));
}

/** The journals whose records list the replica in this directory. */
export function journalsOf(directory: string): string[] {
  return recordedJournalsIn(dirname(directory)).filter((journal) => {
    return readJournalRecord(journal)?.members.includes(basename(directory));
  });
}

/** Call this after a replica's files were moved aside, and before its name gets a new log. */
export function leaveJournals(directory: string): void {
  for (const journal of journalsOf(directory)) removeMember(journal, basename(directory));
}

/** The journal must take no more copies. Does nothing unless its record lists the replica. */
export function removeMember(journal: string, name: string): void {
  const record = readJournalRecord(journal);
  if (!record?.members.includes(name)) return;
  const members = record.members.filter((it) => it !== name);
  writeJournalRecord(journal, { ...record, members, rebuilt: [...record.rebuilt, name] });
}

/**
 * Reads a whole journal without changing it, and returns an error if a file is corrupt, missing or
 * unreadable. With the depth `files`, it checks only the names, headers and sizes of the files.
 * No other thread may be using the journal. Throws `STORAGE` or `DATA_VERSION`.
 */
export function checkJournal(journal: string, depth: Depth = 'records'): ConclaveError | undefined {
  const effect = 'so the replicas that used this journal may lack their last writes';
  try {
    const problem = verifySegments(journal, depth);
    if (problem === undefined) return undefined;
    return new ConclaveError('DATA_MISSING', `${problem}, ${effect}`);
  } catch (cause) {
    if (isUnreadable(cause)) return cause;
    if (!(cause instanceof CorruptLogError)) throw storageError(`${journal} cannot be read`, cause);
    const problem = `${cause.path} is corrupt at byte ${cause.offset}`;
    return new ConclaveError('DATA_CORRUPT', `${problem}, ${effect}`, { cause });
  }
}

/** Returns a message if a segment is missing. Throws `CorruptLogError`. */
function verifySegments(journal: string, depth: Depth): string | undefined {
  const files = new ReadOnlyFiles(journal, SEGMENT_NAME);
  const disk = { files, crc: crc32 };
  const segments = openSegments(disk, unlessAbsent(() => files.list()) ?? []);
  if (segments.length === 0) {
    // A crash during the journal's creation leaves neither a segment nor a record.
    if (!hasJournalRecord(journal)) return undefined;
    return `the log files (*.log) in ${journal} are missing`;
  }
  const record = readJournalRecord(journal);
  // `openSegments` has checked that there is no gap between these two.
  for (const number of [record?.oldestSegment, record?.newestSegment]) {
    if (number === undefined || segments.some(({ header }) => header.number === number)) continue;
    return `${join(journal, segmentName(number))} is missing`;
  }
  for (const { name, header } of record?.hasFixedSizes ? segments : []) {
    withFile(files, name, (file) => {
      if (file.sizeBytes() >= header.capacityBytes) return;
      throw new CorruptLogError(file.path, file.sizeBytes(), 'the file was truncated');
    });
  }
  if (depth === 'files') return undefined;
  for (const _ of recoverRecords(disk, segments, NO_REPAIR)) longTask.progress();
  return undefined;
}
