/**
 * Decides which replicas may start without a log: those that the server's stored layout has never
 * listed. Every other replica may have voted; see `disk-log-identity.ts`.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { actorPath } from '../../runtime/storage/data-directory.js';
import { allowNewLogs } from '../../runtime/storage/disk-log-identity.js';
import { LAYOUT_FILES, type LayoutKind } from '../../runtime/storage/layout-file.js';
import { metadataMissing } from '../../runtime/storage/metadata-errors.js';
import { SESSIONS_FILE } from '../replicas/session-ttl.js';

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
  // The first start writes this file after the layout, and before any replica runs.
  if (before === undefined && existsSync(join(dataDir, SESSIONS_FILE))) {
    throw metadataMissing(join(dataDir, LAYOUT_FILES[kind]));
  }
  const added = after.filter((node) => before?.includes(node) !== true);
  allowNewLogs(added.map((node) => actorPath(dataDir, node)));
}
