/**
 * Handles the journals that a crash has left in a data directory, before any actor starts.
 *
 * Each start verifies a journal before it replays any part. A corrupt or missing journal stays in
 * place until all its _members_, the replicas that its record lists, have been replaced. It also
 * stays while the layout is missing or unreadable. Meanwhile the logs of its thread sync for
 * themselves. The record does not list the replacements, so a restart continues the rebuild.
 * `recover` applies the copies that precede the corruption, and warns.
 *
 * Journals have a record from cluster version 5 on. If a corrupt journal has no valid record, the
 * start copies any corrupt record to `retired/`. It then writes a new one with all logs of the
 * directory, and with this server's replicas in the layout whose logs are missing.
 *
 * A journal looks intact if its end was overwritten with zeros, or if it lacks both a valid record
 * and its first or last segment. Only the synced end of each log detects those losses.
 */

import { basename, dirname, join, relative } from 'node:path';
import { environmentCodeOf } from '../../support/errors.js';
import { unixMs } from '../../support/timers.js';
import { isUnreadable, unlessUnreadable } from '../corruption.js';
import { hasLostRecord, logsIn, whyLogMissing } from '../disk/disk-log-identity.js';
import { hasStore, localReplicas } from '../files/layout-file.js';
import {
  journalsIn,
  removeJournal,
  replayDiskJournal,
  retireJournal,
} from '../journal/disk-journal.js';
import {
  checkJournal,
  hasJournalRecord,
  journalRecordPath,
  readJournalRecord,
  recordedJournalsIn,
  writeJournalRecord,
} from '../journal/journal-record.js';
import { type LostJournal, setLostJournals } from '../journal/lost-journals.js';
import { hasIncompleteActorLog } from './actor-log-check.js';
import { actorPath } from './actor-path.js';
import { checkReplica, hasIncompleteLog } from './replica-check.js';
import { keepCorruptFile } from './retired-files.js';

/**
 * Replays and deletes the intact journals. A corrupt or missing journal stays as it is, and its
 * members fail `checkReplica` until they are replaced. Only a store can rebuild its actors, so in
 * any other directory a corrupt journal throws `DATA_CORRUPT`. The journals also stay if
 * `actorsNeedThem` returns true.
 */
export function recoverJournals(actors: string, actorsNeedThem = hasIncompleteActorLog): void {
  const obsolete: string[] = [];
  const lost: LostJournal[] = [];
  for (const journal of new Set([...journalsIn(actors), ...recordedJournalsIn(actors)])) {
    const isOfStore = hasStore(dirname(actors)) || hasJournalRecord(journal);
    const error = isOfStore ? checkJournal(journal) : undefined;
    if (error !== undefined) lost.push({ error, members: handleLostJournal(journal) });
    else if (isOfStore ? replayReadable(journal, lost) : replayDiskJournal(journal))
      obsolete.push(journal);
  }
  setLostJournals(actors, lost);
  // A missing or corrupt segment may be put back, and a journal may have its last batches.
  if (obsolete.length === 0 || hasIncompleteLog(actors) || actorsNeedThem(actors)) return;
  for (const journal of obsolete) removeJournal(journal);
}

/**
 * Replays a store's journal, and returns true if it may be deleted. The replay reads and overwrites
 * parts of each log, so it fails on a bad block. The replicas with such logs are then left out and
 * added to `lost`, because they lack their copies even if their disk recovers.
 */
function replayReadable(journal: string, lost: LostJournal[]): boolean {
  try {
    return replayDiskJournal(journal) && !hasAbsentMember(journal);
  } catch (failure) {
    if (environmentCodeOf(failure) !== 'EIO') throw failure;
    const unreadable = logsIn(dirname(journal)).flatMap((directory) => {
      const { error } = checkReplica(directory);
      return isUnreadable(error) ? [{ error, members: [basename(directory)] }] : [];
    });
    if (unreadable.length === 0) throw failure;
    replayDiskJournal(journal, { skipped: unreadable.flatMap(({ members }) => members) });
    lost.push(...unreadable);
    return false;
  }
}

/** Returns the journal's members. Once all have been replaced, moves the journal to `retired`. */
function handleLostJournal(journal: string): LostJournal['members'] {
  const actors = dirname(journal);
  const dataDir = dirname(actors);
  const record = readJournalRecord(journal);
  const absent = absentReplicas(actors);
  if (absent === undefined) return record?.members;
  const logs = [...new Set([...logsIn(actors).map((it) => basename(it)), ...absent])];
  if (record === undefined) {
    keepCorruptFile(dataDir, relative(dataDir, journalRecordPath(journal)), unixMs());
    // Any log may have used the journal. The new record tells these from their replacements.
    writeJournalRecord(journal, { members: logs, rebuilt: [], hasFixedSizes: false });
    return logs;
  }
  if (record.members.some((it) => logs.includes(it))) return record.members;
  retireJournal(journal);
  return [];
}

/** Whether a member's log is missing, and would need the journal if it were put back. */
function hasAbsentMember(journal: string): boolean {
  const actors = dirname(journal);
  const absent = absentReplicas(actors);
  const members = readJournalRecord(journal)?.members;
  if (members === undefined) {
    // An incomplete copy of the directory may lack the journal's record, and receive it later.
    const replicas = replicaDirectories(actors) ?? logsIn(actors);
    return replicas.some((it) => lacksLog(it) || hasLostRecord(it));
  }
  return members.some((it) => absent?.includes(it) ?? lacksLog(join(actors, it)));
}

/**
 * The directory names of this server's replicas that are in the layout but have lost their logs.
 * Returns undefined if the layout is unknown.
 */
function absentReplicas(actors: string): readonly string[] | undefined {
  const absent = replicaDirectories(actors)?.filter(lacksLog);
  return absent?.map((it) => basename(it));
}

function replicaDirectories(actors: string): readonly string[] | undefined {
  const dataDir = dirname(actors);
  return localReplicas(dataDir)?.map((node) => actorPath(dataDir, node));
}

function lacksLog(directory: string): boolean {
  return unlessUnreadable(() => whyLogMissing(directory) !== undefined, true);
}
