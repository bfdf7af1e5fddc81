/**
 * Verifies all files of a Raft replica before the replica starts, and changes none of them. A
 * replica that fails this check must not vote, and its group rebuilds it. An error that says
 * nothing about the data, such as `EACCES`, is thrown as `STORAGE`.
 */

import { statSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { MalformedMessage } from '../../../../actors/codec/fields.js';
import { type RecoveredEntries, recover } from '../../../../actors/raft/records.js';
import { SnapshotStore, type StoredSnapshot } from '../../../../actors/raft/snapshot-store.js';
import { NO_MEMBERS } from '../../../../machines/raft/configuration.js';
import { type LogMetadata, logAfter } from '../../../../machines/raft/log-metadata.js';
import { ConclaveError, hasCode, messageOf, storageError } from '../../support/errors.js';
import { longTask } from '../../support/long-task.js';
import { isCorruption, isUnreadable, unlessUnreadable } from '../corruption.js';
import {
  assertLogRecorded,
  logMissing,
  readLogIdentity,
  recordedLogsIn,
  whyLogMissing,
} from '../disk/disk-log-identity.js';
import { SEGMENT_NAME } from '../disk/node-files.js';
import { NO_REPAIR, ReadOnlyFiles, readOnlySnapshots } from '../disk/read-only-files.js';
import { isInDoubt } from '../disk/sync-mark.js';
import { METADATA_ADVICE } from '../files/metadata-errors.js';
import { MISSING_ADVICE } from '../files/missing-files.js';
import { lostJournalError } from '../journal/lost-journals.js';
import type { FsyncPolicy } from '../log/actor-log.js';
import {
  CORRUPTION_ADVICE,
  type Disk,
  type OpenSegment,
  openSegments,
  recoverRecords,
  segmentName,
} from '../log/log-recovery.js';
import { BLOCK_BYTES } from '../log/snapshot-files.js';

const EMPTY_LOG = logAfter({ index: 0, term: 0, configuration: NO_MEMBERS });
const NO_CACHE: RecoveredEntries = {
  append: () => {},
  cutAfter: () => {},
  compactTo: () => {},
  reset: () => {},
};

/** The replica's log, or the error of a file that is corrupt, missing or unreadable. */
export type ReplicaCheck =
  | { readonly log: LogMetadata; readonly error?: undefined }
  | { readonly log?: undefined; readonly error: ConclaveError };

/** This thread must have run `recoverJournals`. Throws `STORAGE` or `DATA_VERSION`. */
export function checkReplica(directory: string): ReplicaCheck {
  try {
    const error = checkPresence(directory);
    return error === undefined ? { log: verifyContents(directory) } : { error };
  } catch (cause) {
    const error = storageError(`${directory} cannot be read`, cause);
    if (isCorruption(error)) return { error };
    throw error;
  }
}

/** The first part of `checkReplica`: returns an error if the log or one of its journals is lost. */
export function checkPresence(directory: string): ConclaveError | undefined {
  const problem = whyLogMissing(directory);
  return problem === undefined ? lostJournalError(directory) : logMissing(problem);
}

/** The second part of `checkReplica`: reads the log and the snapshot, and throws any error. */
export function verifyContents(directory: string): LogMetadata {
  try {
    assertLogRecorded(directory);
    return verifiedLog(directory);
  } catch (cause) {
    throw storageError(`${directory} cannot be read`, cause);
  }
}

/** Whether the log last ran without fsync, and needs a repair instead of `verifyContents`. */
export function mayHaveHoles(directory: string, fsync: FsyncPolicy): boolean {
  if (!exists(directory)) return false;
  const isUnsynced = (): boolean => (readLogIdentity(directory)?.syncedEnd ?? 0) === 0;
  return unlessUnreadable(isUnsynced, false) && isInDoubt(directory, fsync);
}

/** Whether a stopped replica's directory exists and fails the check. False after other errors. */
export function hasCorruptFiles(directory: string): boolean {
  try {
    return exists(directory) && checkReplica(directory).error !== undefined;
  } catch {
    return false;
  }
}

/** Whether any replica of a data directory has lost its log, or the end of its log. */
export function hasIncompleteLog(actors: string): boolean {
  return recordedLogsIn(actors).some((directory) => {
    try {
      if (whyLogMissing(directory) !== undefined) return true;
      for (const _ of recordsIn(directory, openSegments(diskOf(directory)).slice(-1)));
      return false;
    } catch (error) {
      if (isCorruption(error)) return true;
      throw error;
    }
  });
}

/** Reads the whole snapshot file, which verifies the checksum of every block. */
export function verifySnapshot(snapshot: StoredSnapshot | undefined): void {
  if (snapshot?.file == null) return;
  const { source } = snapshot;
  for (let at = 0; at < source.sizeBytes; at += BLOCK_BYTES) {
    longTask.progress();
    source.read(at, BLOCK_BYTES);
  }
}

/** Copies an error for which `isCorruption` holds, and ends its message with `advice`. */
export function withAdvice(cause: unknown, advice: string): ConclaveError {
  const lost = hasCode(cause, 'DATA_MISSING') ? 'DATA_MISSING' : 'DATA_CORRUPT';
  const problem = [CORRUPTION_ADVICE, METADATA_ADVICE, MISSING_ADVICE].reduce(
    (message, usual) => message.replace(usual, ''),
    messageOf(cause),
  );
  const code = isUnreadable(cause) ? 'STORAGE' : lost;
  return new ConclaveError(code, `${problem}. ${advice}`, { cause });
}

/** Reads the oldest record of a log that is not open, without changing a file. */
export function firstRecordIn(directory: string): Uint8Array | undefined {
  const [first] = recordsOfLog(directory);
  return first;
}

/** Reads all records of a log that is not open, without changing a file. */
export function recordsOfLog(directory: string): Iterable<Uint8Array> {
  const segments = openSegments(diskOf(directory));
  return segments.length === 0 ? [] : recordsIn(directory, segments);
}

function verifiedLog(directory: string): LogMetadata {
  const segments = exists(directory) ? openSegments(diskOf(directory)) : [];
  // The replica has not run yet.
  if (segments[0] === undefined) return EMPTY_LOG;
  const { number, firstSequence } = segments[0].header;
  const startMissing = (): ConclaveError =>
    logMissing(`${join(directory, segmentName(number - 1))}, a part of the log, is missing`);
  const files = readOnlySnapshots(directory);
  try {
    const snapshots = new SnapshotStore({ files });
    const { log } = recover(recordsIn(directory, segments), NO_MEMBERS, NO_CACHE, snapshots);
    // A replica deletes records only after a snapshot.
    if (firstSequence > 1 && snapshots.latest === undefined) throw startMissing();
    verifySnapshot(snapshots.latest);
    return log;
  } catch (cause) {
    if (!(cause instanceof MalformedMessage)) throw cause;
    // The checksums are valid, so the records refer to others that are gone.
    if (firstSequence > 1) throw startMissing();
    const problem = `the log in ${directory} is damaged: ${cause.message}`;
    throw new ConclaveError('DATA_CORRUPT', problem + CORRUPTION_ADVICE, { cause });
  } finally {
    files.close();
  }
}

function* recordsIn(directory: string, segments: readonly OpenSegment[]): Generator<Uint8Array> {
  const syncedEnd = readLogIdentity(directory)?.syncedEnd;
  for (const record of recoverRecords(diskOf(directory), segments, { ...NO_REPAIR, syncedEnd })) {
    longTask.progress();
    yield record;
  }
}

function diskOf(directory: string): Disk {
  return { files: new ReadOnlyFiles(directory, SEGMENT_NAME), crc: crc32 };
}

/** Unlike `existsSync`, this throws if the system cannot tell. */
function exists(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false }) !== undefined;
}
