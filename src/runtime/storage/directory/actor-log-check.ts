/**
 * Finds the lost segments of a persistent actor or partition, from its identity and start mark
 * (`actor-log-files.ts`). The log is the only copy of the state, so it must be complete.
 */
import { readdirSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { ConclaveError, storageError } from '../../support/errors.js';
import {
  ACTOR_SUFFIX,
  type ActorLogFiles,
  forgetActorLog,
  startMarksIn,
} from '../disk/actor-log-files.js';
import { readLogIdentity, readSector, unlessAbsent } from '../disk/disk-log-identity.js';
import { identityPath, LOG_IDS } from '../disk/log-identity-file.js';
import { SEGMENT_NAME } from '../disk/node-files.js';
import { NO_REPAIR, ReadOnlyFiles } from '../disk/read-only-files.js';
import { isInDoubt } from '../disk/sync-mark.js';
import type { FsyncPolicy } from '../log/actor-log.js';
import { decodeSegmentHeader } from '../log/log-format.js';
import type { LogIdentity, LogIdentityRecorder } from '../log/log-identity.js';
import { openSegments, recoverRecords, segmentName } from '../log/log-recovery.js';

/** A log whose identity applies to the files in its directory. */
interface RecordedLog {
  readonly identity: LogIdentity;
  /** The numbers of the present segments, in ascending order. */
  readonly segments: readonly number[];
  /** The oldest segment that the log needs, or 0 if it needs only its newest, or has no mark. */
  readonly start: number;
}

export interface Loss {
  readonly code: 'DATA_MISSING' | 'DATA_CORRUPT';
  readonly problem: string;
  /** The files that the operator must move away to start without the lost data. */
  readonly obstacles: readonly string[];
}

/** Whether no file of these logs is left. Logs without a current identity do not count. */
export function areDeleted(directories: readonly string[]): boolean {
  const logs = directories.flatMap((it) => recordedLogOf(it) ?? []);
  return logs.every(({ segments, start }) => segments.length === 0 && start === 0);
}

/** Returns undefined if the log has no valid identity, or an outdated one. */
function recordedLogOf(directory: string): RecordedLog | undefined {
  const identity = readLogIdentity(directory + ACTOR_SUFFIX);
  if (identity === undefined) return undefined;
  const names = unlessAbsent(() => readdirSync(directory)) ?? [];
  const segments = names.filter((it) => SEGMENT_NAME.test(it)).map((it) => Number.parseInt(it, 10));
  segments.sort((a, b) => a - b);
  const marks = startMarksIn(names);
  if (segments[0] !== undefined) {
    // A log of cluster version 6 may have no mark. The repair of such a log without fsync may have
    // deleted the newest segments.
    if (marks.length === 0 && identity.syncedEnd === 0) return undefined;
    // The actor has started afresh at cluster version 6, or its directory was replaced.
    const header = decodeSegmentHeader(readSector(directory, segmentName(segments[0]), 0), crc32);
    const isOther =
      typeof header !== 'string' && Buffer.compare(header.logId, identity.logId) !== 0;
    if (isOther) return undefined;
  }
  return { identity, segments, start: Math.max(0, ...marks) };
}

/** Changes no file. Throws `DATA_CORRUPT` if the newest segment is corrupt. */
export function lossOf(directory: string): Loss | undefined {
  const log = recordedLogOf(directory);
  if (log === undefined) return undefined;
  const { identity, segments } = log;
  const obstacles = [identityPath(directory + ACTOR_SUFFIX)];
  const pathOf = (segment: number): string => join(directory, segmentName(segment));
  const [oldest, newest] = [segments[0], segments.at(-1)];
  if (oldest === undefined || newest === undefined) {
    return { code: 'DATA_MISSING', problem: `${join(directory, '*.log')} is missing`, obstacles };
  }
  const missing: string[] = [];
  for (let at = log.start || oldest; at <= Math.max(newest, identity.segment); at++) {
    if (!segments.includes(at)) missing.push(segmentName(at));
  }
  if (missing.length > 0) {
    // A log with a gap does not open, so the segments before the last gap must go too.
    const beforeGap = segments.filter((it, at) => newest - it >= segments.length - at);
    return {
      code: beforeGap.length > 0 ? 'DATA_CORRUPT' : 'DATA_MISSING',
      problem: `${directory} is missing ${missing.join(', ')}`,
      obstacles: [...obstacles, ...beforeGap.map(pathOf)],
    };
  }
  // After a run without fsync, even one that kept the identity, the segment may have holes.
  if (identity.syncedEnd === 0 || isInDoubt(directory, 'always')) return undefined;
  if (endOf(directory, newest) >= identity.syncedEnd) return undefined;
  return { code: 'DATA_CORRUPT', problem: `${pathOf(newest)} was truncated`, obstacles };
}

/** The sequence number after the last valid record. */
function endOf(directory: string, segment: number): number {
  const disk = { files: new ReadOnlyFiles(directory, SEGMENT_NAME), crc: crc32 };
  const records = recoverRecords(disk, openSegments(disk, [segmentName(segment)]), NO_REPAIR);
  let next = records.next();
  while (next.done !== true) next = records.next();
  return next.value.nextSequence;
}

/** `losses` must not be empty. */
export function lossError(losses: readonly Loss[]): ConclaveError {
  const message =
    `the stored state is incomplete:${indented(losses.map((it) => it.problem))}\nNothing was ` +
    'changed. Put the files back, or restore a copy of the data directory. Without the lost ' +
    'data, some actors and members will be absent, or in an earlier state. To retire the lost ' +
    `state and start anyway, ${removalOf(losses.flatMap((it) => it.obstacles))}`;
  return new ConclaveError((losses[0] as Loss).code, message);
}

/** The last words of an error whose remedy is to give up some stored state. */
export function removalOf(paths: readonly string[]): string {
  return `stop the system and move these files out of the data directory:${indented(paths)}`;
}

function indented(lines: readonly string[]): string {
  return lines.map((it) => `\n  ${it}`).join('');
}

/** Whether any actor's log is incomplete. A journal may have the last batches of its lost files. */
export function hasIncompleteActorLog(actors: string): boolean {
  const names = unlessAbsent(() => readdirSync(join(dirname(actors), LOG_IDS))) ?? [];
  return names.some((name) => {
    try {
      return name.endsWith(ACTOR_SUFFIX) && lossOf(join(actors, basename(name, ACTOR_SUFFIX)));
    } catch {
      // The start of the system reports the error.
      return true;
    }
  });
}

/**
 * Call on the actor's thread before its log opens. Throws if the log is incomplete. Before the
 * first incarnation, the main thread has already checked all logs together.
 */
export function verifiedIdentity(
  files: ActorLogFiles,
  fsync: FsyncPolicy,
  incarnation: number,
): LogIdentityRecorder {
  try {
    if (recordedLogOf(files.path) === undefined) forgetActorLog(files.path);
    const loss = incarnation > 1 && lossOf(files.path);
    if (loss) throw lossError([loss]);
    return files.startRecording(fsync);
  } catch (cause) {
    throw storageError(`${files.path} cannot be used`, cause);
  }
}
