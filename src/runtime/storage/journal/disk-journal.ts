/**
 * The journals of a data directory on a real disk: one for each shared thread that hosts several
 * groups. A journal exists only while its thread runs, and after a crash.
 */

import { existsSync, lstatSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { ConclaveError, storageError } from '../../support/errors.js';
import { clearTimeout, setImmediate, setTimeout, unixMs } from '../../support/timers.js';
import { openDiskLog } from '../disk/disk-log.js';
import { NodeFiles } from '../disk/node-files.js';
import { syncDirectory, TEMPORARY_SUFFIX } from '../files/atomic-file.js';
import { PRIVATE_DIRECTORY } from '../files/file-modes.js';
import { removeTree, renameDirectory } from '../files/held-files.js';
import { hasStore } from '../files/layout-file.js';
import { makeSubdirectory } from '../files/make-directories.js';
import { keepCorruptDirectory } from '../files/retired-folder.js';
import type { SegmentFile } from '../log/log-files.js';
import { CorruptLogError } from '../log/log-recovery.js';
import { Journal, replayJournal } from './journal.js';
import { JournalFiles } from './journal-files.js';
import {
  checkJournal,
  hasJournalRecord,
  readJournalRecord,
  removeJournalRecord,
  removeMember,
  writeJournalRecord,
} from './journal-record.js';
import { type OpenJournal, ThreadJournal } from './thread-journal.js';

/**
 * The journals are next to the actors' directories, and are moved and copied with them. No actor's
 * directory has a dot in its name.
 */
const JOURNAL_NAME = /^journal\.\d+$/;
const SEGMENT_SIZES = { firstBytes: 256 * 1024, maxBytes: 4 * 1024 * 1024 } as const;
/** The time from a copy to the checkpoint that deletes it. */
const CHECKPOINT_MS = 2_000;
const NO_MEMBERS = { members: [], rebuilt: [], hasFixedSizes: false } as const;

/** The paths of the journals in the folder `actors` of a data directory. */
export function journalsIn(actors: string): string[] {
  const names = existsSync(actors) ? readdirSync(actors) : [];
  return names.filter((name) => JOURNAL_NAME.test(name)).map((name) => join(actors, name));
}

/** Limits a replay to one actor, or leaves some out. */
interface ReplayScope {
  readonly actor?: string;
  readonly skipped?: readonly string[];
}

/** See `replayJournal`. Throws `DATA_CORRUPT`, `DATA_MISSING` or `STORAGE`. */
export function replayDiskJournal(
  path: string,
  { actor, skipped = [] }: ReplayScope = {},
): boolean {
  const record = readJournalRecord(path);
  // The journal may be corrupt, which must not stop a replica that never used it.
  if (actor !== undefined && record?.members.includes(actor) === false) return false;
  // The journal may have lost a file since the start of the process.
  const error = record && checkJournal(path, 'files');
  if (error !== undefined) throw error;
  const actors = new NodeFiles(dirname(path));
  const open = (segment: string): SegmentFile => {
    const directory = join(actors.path, dirname(segment));
    // Unlike a deleted directory, this one may come back, and would then lack the copies.
    if (!existsSync(directory) && lstatSync(directory, { throwIfNoEntry: false })) {
      throw new Error(`${directory} is a broken link; mount its disk, or delete the link`);
    }
    return actors.open(segment);
  };
  const filesOf = (name: string): NodeFiles => new NodeFiles(join(actors.path, name));
  const segments = { open, filesOf, skipped: [...skipped, ...(record?.rebuilt ?? [])] };
  try {
    return replayJournal({ files: new NodeFiles(path), crc: crc32 }, segments, actor);
  } catch (cause) {
    if (!(cause instanceof CorruptLogError)) throw storageError(`cannot replay ${path}`, cause);
    const isOfStore = record !== undefined || hasStore(dirname(actors.path));
    const effect = isOfStore
      ? 'replicas may lack their last writes. In a cluster, use admin replace; otherwise run ' +
        'conclave recover, or restore a backup.'
      : 'actors may lack their last writes. Restore a copy of the data directory.';
    const message = `${cause.path} is corrupt at byte ${cause.offset}, so ${effect}`;
    throw new ConclaveError('DATA_CORRUPT', message, { cause });
  }
}

/** Renames the journal first, because a partly deleted journal would look corrupt. */
export function removeJournal(path: string): void {
  removeJournalRecord(path);
  const renamed = path + TEMPORARY_SUFFIX;
  removeTree(renamed);
  renameDirectory(path, renamed);
  syncDirectory(dirname(path));
  removeTree(renamed);
}

interface RetireHooks {
  /** Called before corrupt files are moved aside. If it throws, they stay in place. */
  before(journal: string): void;
  /** `notice` says where the corrupt files are. */
  after(corruption: Error, notice: string): void;
}

/** The journal of one shared thread. */
export function diskJournal(actors: string, thread: number, onRetire?: RetireHooks): ThreadJournal {
  const path = join(actors, `journal.${thread}`);
  return new ThreadJournal({
    path,
    exists: () => existsSync(path) || hasJournalRecord(path),
    create: () => createJournal(path),
    replay: (actor) => replayDiskJournal(path, { actor }),
    remove: () => removeJournal(path),
    findCorruption: (member) => findCorruption(path, member),
    retire: (corruption) => {
      onRetire?.before(path);
      // From this write on, a crash costs no replica.
      if (hasJournalRecord(path)) writeJournalRecord(path, NO_MEMBERS);
      const notice = retireJournal(path);
      onRetire?.after(corruption, notice);
    },
    removeMember: (actor) => removeMember(path, actor),
    setCheckpointTimer: (run) => {
      const timer = setTimeout(run, CHECKPOINT_MS).unref();
      return () => clearTimeout(timer);
    },
  });
}

function findCorruption(path: string, member: string | undefined): Error | undefined {
  try {
    if (member !== undefined && !readJournalRecord(path)?.members.includes(member))
      return undefined;
    return checkJournal(path, 'files');
  } catch {
    // An error such as `EMFILE` says nothing about the files.
    return undefined;
  }
}

/**
 * Moves aside a corrupt journal that no log needs, and returns a sentence that says where it is.
 * The record goes last, because a corrupt journal without one would count against every log.
 */
export function retireJournal(path: string): string {
  const notice = keepCorruptDirectory(dirname(dirname(path)), path, unixMs());
  removeJournalRecord(path);
  return notice;
}

function recordMembers(files: JournalFiles, members: readonly string[]): boolean {
  try {
    if (hasStore(dirname(dirname(files.path)))) files.recordMembers(members);
    return true;
  } catch {
    return false;
  }
}

function createJournal(directory: string): OpenJournal | undefined {
  const files = new JournalFiles(directory);
  const segments = new NodeFiles(dirname(directory));
  const close = (): void => {
    files.close();
    segments.close();
  };
  try {
    makeSubdirectory(directory, undefined, PRIVATE_DIRECTORY);
    const log = openDiskLog({ directory, files, segmentSizes: SEGMENT_SIZES });
    // Opening ends with a blocking sync, which must not wait for the first copy.
    log.sync();
    return {
      journal: new Journal(log, segments, setImmediate),
      recordMembers: (members) => recordMembers(files, members),
      close,
    };
  } catch {
    close();
    removeTree(directory);
    return undefined;
  }
}
