/**
 * Rebuilds the replicas that have lost their logs, in a group whose replicas are all in this data
 * directory. It runs before any replica starts, and gives each a copy of the most up-to-date log.
 *
 * That log has every committed entry if each majority includes an intact replica. Otherwise an
 * acknowledged write may have existed only in the lost logs, and the start fails.
 */

import { constants, copyFileSync, mkdirSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import {
  effectiveConfiguration,
  type LogMetadata,
  lastTerm,
} from '../../../machines/raft/log-metadata.js';
import { syncDirectory, syncFile } from '../../runtime/storage/atomic-file.js';
import { ACTORS, actorPath } from '../../runtime/storage/data-directory.js';
import { journalsIn, removeJournal } from '../../runtime/storage/disk-journal.js';
import { logMissing, whyLogMissing } from '../../runtime/storage/disk-log-identity.js';
import { PRIVATE_DIRECTORY } from '../../runtime/storage/file-modes.js';
import { removeTree, renameDirectory } from '../../runtime/storage/held-files.js';
import { retireActorDirectory } from '../../runtime/storage/retired-files.js';
import { SYNC_MARK } from '../../runtime/storage/sync-mark.js';
import { environmentCodeOf, messageOf } from '../../runtime/support/errors.js';
import { unixMs } from '../../runtime/support/timers.js';
import { StoppedReplica } from './stopped-replica.js';

export interface LocalGroup {
  readonly nodes: readonly string[];
  /** The initial voters. */
  readonly founders: readonly string[];
}

/** A replica that has lost its log, and the replica to copy. */
interface Rebuild {
  readonly node: string;
  readonly problem: string;
  readonly source: string;
}

/** A replica whose log can be read to its end. */
interface IntactReplica {
  readonly node: string;
  readonly log: LogMetadata;
}

const REMEDY =
  'too few replicas are intact to rebuild it. Put the files back (never an older copy), or ' +
  "restore a backup; 'conclave recover' continues with the remaining data, which may lack " +
  'acknowledged writes';

/**
 * This process must have opened the directory. Throws `DATA_MISSING`, without a change, if the
 * intact replicas of a group may lack a committed entry. If a copy fails, its replica stays down.
 */
export function rebuildReplicas(
  dataDir: string,
  groups: readonly LocalGroup[],
  warn: (node: string, message: string) => void,
): void {
  const rebuilds = groups.flatMap((group) => rebuildsOf(dataDir, group));
  if (rebuilds.length === 0) return;
  // The journals were kept only for the missing logs, and must not be applied to the copies.
  for (const journal of journalsIn(join(dataDir, ACTORS))) removeJournal(journal);
  for (const { node, problem, source } of rebuilds) {
    try {
      replaceWithCopy(dataDir, node, source);
      warn(node, `${problem}; the replica was rebuilt from ${source}`);
    } catch (error) {
      warn(node, `${problem}; the next start tries again to rebuild it: ${messageOf(error)}`);
    }
  }
}

function rebuildsOf(dataDir: string, { nodes, founders }: LocalGroup): readonly Rebuild[] {
  const lost = new Map<string, string>();
  for (const node of nodes) {
    const problem = whyLogMissing(actorPath(dataDir, node));
    if (problem !== undefined) lost.set(node, problem);
  }
  const [firstProblem] = lost.values();
  if (firstProblem === undefined) return [];
  const intact = nodes.filter((it) => !lost.has(it)).flatMap((it) => readIntact(dataDir, it));
  const [best] = intact.sort((a, b) => {
    return lastTerm(b.log) - lastTerm(a.log) || b.log.lastIndex - a.log.lastIndex;
  });
  if (best === undefined) throw logMissing(firstProblem, REMEDY);
  const { voters, outgoing } = effectiveConfiguration(best.log);
  const lacksMajority = (members: readonly string[]): boolean =>
    2 * members.filter((it) => !intact.some(({ node }) => node === it)).length > members.length;
  // A log without a configuration entry still has the initial voters.
  if (lacksMajority(voters.length > 0 ? voters : founders) || lacksMajority(outgoing)) {
    throw logMissing(firstProblem, REMEDY);
  }
  return [...lost].map(([node, problem]) => ({ node, problem, source: best.node }));
}

function readIntact(dataDir: string, node: string): readonly IntactReplica[] {
  const directory = actorPath(dataDir, node);
  // A replica that has not run yet has an empty log.
  mkdirSync(directory, { recursive: true, mode: PRIVATE_DIRECTORY });
  try {
    const replica = new StoppedReplica(directory);
    replica.close();
    return replica.corruptAt === undefined ? [{ node, log: replica.state.log }] : [];
  } catch (error) {
    if (environmentCodeOf(error) !== undefined) throw error;
    return [];
  }
}

/** After a crash at any step, the replica either has the whole copy or is still lost. */
function replaceWithCopy(dataDir: string, node: string, source: string): void {
  const directory = actorPath(dataDir, node);
  const copy = `${directory}.copy`;
  removeTree(copy);
  try {
    mkdirSync(copy, PRIVATE_DIRECTORY);
    copyReplicaFiles(actorPath(dataDir, source), copy);
    retireActorDirectory(dataDir, node, unixMs());
    renameDirectory(copy, directory);
  } finally {
    removeTree(copy);
  }
  syncDirectory(dirname(directory));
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
