/** Handles the journals that a crash has left in a data directory, before any actor starts. */
import { existsSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { unixMs } from '../support/timers.js';
import { journalsIn, removeJournal, replayDiskJournal } from './disk-journal.js';
import { logsIn } from './disk-log-identity.js';
import {
  checkJournal,
  hasJournalRecord,
  readJournalRecord,
  recordedJournalsIn,
  removeJournalRecord,
  writeJournalRecord,
} from './journal-record.js';
import { hasStore } from './layout-file.js';
import { hasIncompleteLog } from './replica-check.js';
import { corruptPath, moveTo } from './retired-folder.js';

/**
 * Replays and deletes the intact journals. A corrupt or missing journal stays as it is, and its
 * members fail `checkReplica` until they are replaced. Only a store can rebuild its actors, so in
 * any other directory a corrupt journal throws `DATA_CORRUPT`.
 */
export function recoverJournals(actors: string): void {
  const obsolete: string[] = [];
  for (const journal of new Set([...journalsIn(actors), ...recordedJournalsIn(actors)])) {
    const isOfStore = hasStore(dirname(actors)) || hasJournalRecord(journal);
    if (isOfStore && checkJournal(journal) !== undefined) handleLostJournal(journal);
    else if (replayDiskJournal(journal)) obsolete.push(journal);
  }
  // A missing or corrupt segment may be put back, and a journal may have its last batches.
  if (obsolete.length === 0 || hasIncompleteLog(actors)) return;
  for (const journal of obsolete) removeJournal(journal);
}

/** Moves the journal to `retired` once all its members have been replaced. */
function handleLostJournal(journal: string): void {
  const actors = dirname(journal);
  const logs = logsIn(actors).map((it) => basename(it));
  const record = readJournalRecord(journal);
  if (record === undefined) {
    // Any log may have used the journal. The new record tells these from their replacements.
    writeJournalRecord(journal, { members: logs, rebuilt: [], hasFixedSizes: false });
  } else if (!record.members.some((it) => logs.includes(it))) {
    const kept = corruptPath(dirname(actors), basename(journal), unixMs());
    if (existsSync(journal)) moveTo(journal, kept);
    removeJournalRecord(journal);
  }
}
