/**
 * Decides which replicas may start without a log: those that the server's stored layout has never
 * listed. Every other replica may have voted; see `disk-log-identity.ts`.
 */
import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { ACTORS, actorPath } from '../../runtime/storage/directory/data-directory.js';
import {
  allowNewLogs,
  logsIn,
  recordedLogsIn,
} from '../../runtime/storage/disk/disk-log-identity.js';
import { LAYOUT_FILES, type LayoutKind } from '../../runtime/storage/files/layout-file.js';
import { metadataMissing } from '../../runtime/storage/files/metadata-errors.js';
import { SESSIONS_FILE } from '../replicas/session-ttl.js';

/** The directories of the replicas that a store names itself, such as `n1`, `c1` and `g1n2@b`. */
const REPLICA_DIRECTORY = /^(c|n|g\d+n)\d+(%40|$)/;

/** The local replicas of the stored layout, if there is one, and of the layout that replaces it. */
interface LayoutChange {
  readonly before: readonly string[] | undefined;
  readonly after: readonly string[];
}

/** Call this before the new layout is written. Throws `DATA_MISSING` or `STORAGE`. */
export function admitNewReplicas(
  dataDir: string,
  kind: LayoutKind,
  { before, after }: LayoutChange,
): void {
  if (before === undefined && hasStoreRun(dataDir, after)) {
    throw metadataMissing(join(dataDir, LAYOUT_FILES[kind]));
  }
  const added = after.filter((node) => before?.includes(node) !== true);
  allowNewLogs(added.map((node) => actorPath(dataDir, node)));
}

/** The first start writes these files after the layout. An interrupted copy may lack some. */
export function hasStoreRun(dataDir: string, nodes: readonly string[] = []): boolean {
  if (existsSync(join(dataDir, SESSIONS_FILE))) return true;
  const actors = join(dataDir, ACTORS);
  if (recordedLogsIn(actors).length > 0) return true;
  // Other logs may belong to a user's own actor system.
  const named = nodes.map((node) => actorPath(dataDir, node));
  return logsIn(actors).some((it) => named.includes(it) || REPLICA_DIRECTORY.test(basename(it)));
}
