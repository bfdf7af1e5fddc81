/**
 * Keeps the session TTL the same for every replica that applies a log. Sessions expire while the
 * log is applied, so a replica with another TTL would skip acknowledged commands, or apply commands
 * that were refused. A data directory records its TTL, and servers compare theirs.
 */
import { join } from 'node:path';
import {
  readLayoutFile,
  type Versioned,
  writeLayoutFile,
} from '../../runtime/storage/layout-file.js';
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

/** Records the TTL if the directory has none. Throws `USAGE` if it has another. */
export function pinSessionTtl(dataDir: string, ttlMicros: number): void {
  const path = join(dataDir, SESSIONS_FILE);
  const stored = readLayoutFile<StoredTtl>(path, VERSION, (found) => {
    if (typeof found.ttlMicros !== 'number') throw new Error('ttlMicros is missing');
    return found as StoredTtl;
  });
  const wanted: StoredTtl = { version: VERSION, ttlMicros };
  if (stored === undefined) writeLayoutFile(path, wanted);
  else if (stored.ttlMicros !== ttlMicros) {
    throw usage(
      `${dataDir} was written with sessionTtlMs: ${stored.ttlMicros / 1000}, and another value ` +
        'could lose writes; pass that value, or restore a backup into a new directory',
    );
  }
}
