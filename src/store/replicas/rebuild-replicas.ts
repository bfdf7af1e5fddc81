/**
 * Rebuilds the replicas with corrupt or missing files, in a group whose replicas are all in this
 * data directory. It runs before any replica starts, and gives each a copy of the most up-to-date
 * intact log.
 *
 * That log has every committed entry if each majority includes an intact replica. Otherwise an
 * acknowledged write may have existed only in the lost logs, and the start fails.
 */

import { constants, copyFileSync, mkdirSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { effectiveConfiguration, lastTerm } from '../../../machines/raft/log-metadata.js';
import { isUnreadable } from '../../runtime/storage/corruption.js';
import { copyPath } from '../../runtime/storage/directory/actor-path.js';
import { ACTORS, actorPath } from '../../runtime/storage/directory/data-directory.js';
import { recoverJournals } from '../../runtime/storage/directory/journal-recovery.js';
import {
  checkPresence,
  checkReplica,
  mayHaveHoles,
  withAdvice,
} from '../../runtime/storage/directory/replica-check.js';
import { retireCorruptReplica } from '../../runtime/storage/directory/retired-files.js';
import { acceptAnyLog } from '../../runtime/storage/disk/disk-log-identity.js';
import { SYNC_MARK } from '../../runtime/storage/disk/sync-mark.js';
import { syncDirectory, syncFile } from '../../runtime/storage/files/atomic-file.js';
import { PRIVATE_DIRECTORY } from '../../runtime/storage/files/file-modes.js';
import { removeTree, renameDirectory } from '../../runtime/storage/files/held-files.js';
import { journalsIn, removeJournal } from '../../runtime/storage/journal/disk-journal.js';
import {
  checkJournal,
  leaveJournals,
  readJournalRecord,
} from '../../runtime/storage/journal/journal-record.js';
import type { FsyncPolicy } from '../../runtime/storage/log/actor-log.js';
import { type ConclaveError, messageWithRemedy } from '../../runtime/support/errors.js';
import { unixMs } from '../../runtime/support/timers.js';
import type { EventName } from '../telemetry/events.js';

export interface LocalGroup {
  readonly nodes: readonly string[];
  /** The initial voters. */
  readonly founders: readonly string[];
}

/** A replica with corrupt or missing files, and the replica to copy. */
interface Rebuild {
  readonly node: string;
  readonly error: ConclaveError;
  readonly source: string;
}

export interface RebuildOptions {
  /** A data directory that this process has opened. */
  readonly dataDir: string;
  readonly fsync: FsyncPolicy;
  readonly warn: (node: string, message: string, event?: EventName) => void;
}

const REMEDY =
  'Too few replicas are intact for a rebuild, so nothing was changed. Put the files back (never ' +
  "an older copy), or restore a backup; 'conclave recover' continues with the remaining data, " +
  'which may lack acknowledged writes';

/**
 * Throws `DATA_CORRUPT` or `DATA_MISSING`, without a change, if the intact replicas of a group may
 * lack a committed entry. If a file is unreadable, the code is `STORAGE`. Returns the replicas
 * whose copy has failed, which must stay down.
 */
export function rebuildReplicas(
  groups: readonly LocalGroup[],
  options: RebuildOptions,
): readonly string[] {
  const { dataDir, warn } = options;
  const rebuilds = groups.flatMap((group) => rebuildsOf(group, options));
  if (rebuilds.length === 0) return [];
  const actors = join(dataDir, ACTORS);
  // No journal may be applied to a rebuilt replica. One with a record can exclude that replica, and
  // stays in case the rebuild fails and the old files are put back.
  for (const journal of journalsIn(actors)) {
    if (!readJournalRecord(journal) && !checkJournal(journal)) removeJournal(journal);
  }
  const failed: string[] = [];
  for (const { node, error, source } of rebuilds) {
    let outcome: string;
    try {
      outcome = `The replica was rebuilt from ${source}. ${replaceWithCopy(dataDir, node, source)}`;
    } catch (failure) {
      failed.push(node);
      outcome = `The next start tries again to rebuild it: ${messageWithRemedy(failure)}`;
    }
    const event = failed.includes(node) ? 'replica_corrupt' : 'replica_rebuilt';
    warn(node, `${error.code}: ${withAdvice(error, outcome).message}`, event);
  }
  // This deletes or retires the journals that no replica needs any more.
  recoverJournals(actors);
  return failed;
}

function rebuildsOf(
  { nodes, founders }: LocalGroup,
  { dataDir, fsync }: RebuildOptions,
): readonly Rebuild[] {
  const checked = nodes.map((node) => ({ node, ...checkReplica(actorPath(dataDir, node)) }));
  // A log with holes is repaired later. It needs no rebuild, but does not count as intact.
  const hasOnlyHoles = (directory: string): boolean =>
    mayHaveHoles(directory, fsync) && checkPresence(directory) === undefined;
  const lost = checked
    .filter((it) => it.error !== undefined)
    .filter(({ node, error }) => isUnreadable(error) || !hasOnlyHoles(actorPath(dataDir, node)));
  if (lost[0] === undefined) return [];
  const intact = checked.filter((it) => it.log !== undefined);
  const [best] = intact.sort((a, b) => {
    return lastTerm(b.log) - lastTerm(a.log) || b.log.lastIndex - a.log.lastIndex;
  });
  const names = lost.map(({ node }) => node).join(', ');
  const refusal = withAdvice(
    lost.map(({ error }) => error).find(isUnreadable) ?? lost[0].error,
    `Replicas with corrupt or missing files: ${names}. ${REMEDY}`,
  );
  if (best === undefined) throw refusal;
  const { voters, outgoing } = effectiveConfiguration(best.log);
  const lacksMajority = (members: readonly string[]): boolean =>
    2 * members.filter((it) => !intact.some(({ node }) => node === it)).length > members.length;
  // A log without a configuration entry still has the initial voters.
  if (lacksMajority(voters.length > 0 ? voters : founders) || lacksMajority(outgoing))
    throw refusal;
  return lost.map(({ node, error }) => ({ node, error, source: best.node }));
}

/**
 * After a crash at any step, the replica either has the whole copy or is still lost. Returns the
 * sentence of `retireCorruptReplica`.
 */
function replaceWithCopy(dataDir: string, node: string, source: string): string {
  const directory = actorPath(dataDir, node);
  const copy = copyPath(directory);
  removeTree(copy);
  try {
    mkdirSync(copy, PRIVATE_DIRECTORY);
    copyReplicaFiles(actorPath(dataDir, source), copy);
    const notice = retireCorruptReplica(dataDir, node, unixMs());
    leaveJournals(directory);
    renameDirectory(copy, directory);
    syncDirectory(dirname(directory));
    acceptAnyLog(directory);
    return notice;
  } finally {
    removeTree(copy);
  }
}

/** Durably copies a replica's log and snapshots into an existing directory. */
export function copyReplicaFiles(source: string, directory: string): void {
  for (const entry of readdirSync(source, { withFileTypes: true })) {
    const [from, to] = [join(source, entry.name), join(directory, entry.name)];
    if (entry.isDirectory()) {
      mkdirSync(to, PRIVATE_DIRECTORY);
      copyReplicaFiles(from, to);
    } else if (entry.name !== SYNC_MARK && !entry.name.endsWith('.tmp')) {
      copyFileSync(from, to, constants.COPYFILE_FICLONE);
      syncFile(to);
    }
  }
  syncDirectory(directory);
}
