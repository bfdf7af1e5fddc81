/**
 * Keeps the session TTL the same for every replica that applies a log. Sessions expire while the
 * log is applied, so a replica with another TTL would skip acknowledged commands, or apply commands
 * that were refused. A data directory records its TTL, and servers compare theirs.
 */
import { join } from 'node:path';
import { CLUSTER_VERSION_3 } from '../../../actors/cluster-version.js';
import { isDataLost } from '../../runtime/storage/corruption.js';
import { ACTORS } from '../../runtime/storage/directory/data-directory.js';
import { withAdvice } from '../../runtime/storage/directory/replica-check.js';
import { recordedLogsIn } from '../../runtime/storage/disk/disk-log-identity.js';
import {
  readLayoutFile,
  type Versioned,
  writeLayoutFile,
} from '../../runtime/storage/files/layout-file.js';
import { metadataMissing } from '../../runtime/storage/files/metadata-errors.js';
import { isNewerThan } from '../../runtime/storage/files/version-file.js';
import { usage } from '../../runtime/support/errors.js';

export const SESSIONS_FILE = 'sessions.json';
const VERSION = 1;

interface StoredTtl extends Versioned {
  readonly ttlMicros: number;
}

/**
 * The options that a replica's state machine depends on, as text. Servers with different texts do
 * not create a cluster, join each other or connect. The layout has the number of shards, and
 * `Content.code` identifies a user's code. No other option may reach a state machine.
 */
export function stateSettingsOf({ sessionTtlMicros }: { sessionTtlMicros: number }): string {
  return `sessionTtlMs: ${sessionTtlMicros / 1000}`;
}

/**
 * Records the TTL at the first start. Throws `USAGE` if the directory has another, and the errors
 * of `readSessionTtl`.
 */
export function pinSessionTtl(dataDir: string, ttlMicros: number): void {
  let stored: number | undefined;
  try {
    stored = readSessionTtl(dataDir);
  } catch (error) {
    if (!isDataLost(error)) throw error;
    const remedy = `Put the file back, or restore a backup. ${sessionTtlRemedy(ttlMicros)}`;
    throw withAdvice(error, remedy);
  }
  if (stored === undefined) writeSessionTtl(dataDir, ttlMicros);
  else if (stored !== ttlMicros) {
    throw usage(
      `${dataDir} was written with sessionTtlMs: ${stored / 1000}, and another value ` +
        'could lose writes; pass that value, or restore a backup into a new directory',
    );
  }
}

export function writeSessionTtl(dataDir: string, ttlMicros: number): void {
  const stored: StoredTtl = { version: VERSION, ttlMicros };
  writeLayoutFile(join(dataDir, SESSIONS_FILE), stored);
}

/** Returns undefined before the first start. Throws `DATA_CORRUPT` or `DATA_MISSING`. */
export function readSessionTtl(dataDir: string): number | undefined {
  const path = join(dataDir, SESSIONS_FILE);
  const stored = readLayoutFile<StoredTtl>(path, VERSION, (found) => {
    if (typeof found.ttlMicros !== 'number') throw new Error('ttlMicros is missing');
    return found as StoredTtl;
  });
  if (stored !== undefined || !isNewerThan(dataDir, CLUSTER_VERSION_3)) return stored?.ttlMicros;
  // From cluster version 4, a server writes this file before a replica records its log.
  if (recordedLogsIn(join(dataDir, ACTORS)).length > 0) throw metadataMissing(path);
  return undefined;
}

/** Tells an operator how to replace a lost file by hand. */
export function sessionTtlRemedy(ttlMicros: number): string {
  const text = JSON.stringify({ version: VERSION, ttlMicros });
  return (
    `If you have not changed sessionTtlMs, you can also write ${text} into ${SESSIONS_FILE}. ` +
    'Another session TTL could lose writes'
  );
}
