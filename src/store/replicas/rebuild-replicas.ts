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
import { actorPath } from '../../runtime/storage/data-directory.js';
import { logMissing } from '../../runtime/storage/disk-log-identity.js';
import { PRIVATE_DIRECTORY } from '../../runtime/storage/file-modes.js';
import { removeTree, renameDirectory } from '../../runtime/storage/held-files.js';
import { retireActorDirectory } from '../../runtime/storage/retired-files.js';
import { SYNC_MARK } from '../../runtime/storage/sync-mark.js';
import { environmentCodeOf } from '../../runtime/support/errors.js';
import { unixMs } from '../../runtime/support/timers.js';
import { StoppedReplica } from './stopped-replica.js';

export interface GroupWithLostLogs {
  /** A data directory that this process has opened. */
  readonly dataDir: string;
  readonly nodes: readonly string[];
  /** The initial voters. */
  readonly founders: readonly string[];
  /** The result of `whyLogMissing` for each replica that has lost its log. */
  readonly lost: ReadonlyMap<string, string>;
  readonly warn: (node: string, message: string) => void;
}

/** A replica whose log can be read to its end. */
interface IntactReplica {
  readonly node: string;
  readonly log: LogMetadata;
}

const REMEDY =
  "too few replicas are intact to rebuild it. Put the files back, or restore a backup; 'conclave " +
  "recover' continues with the remaining data, which may lack acknowledged writes";

/** Throws `DATA_MISSING`, without a change, if the intact replicas may lack a committed entry. */
export function rebuildReplicas({ dataDir, nodes, founders, lost, warn }: GroupWithLostLogs): void {
  const [firstProblem] = lost.values();
  if (firstProblem === undefined) return;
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
  for (const [node, problem] of lost) {
    replaceWithCopy(dataDir, node, best.node);
    warn(node, `${problem}; the replica was rebuilt from ${best.node}, and no write was lost`);
  }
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
  mkdirSync(copy, PRIVATE_DIRECTORY);
  copyReplicaFiles(actorPath(dataDir, source), copy);
  retireActorDirectory(dataDir, node, unixMs());
  renameDirectory(copy, directory);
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
