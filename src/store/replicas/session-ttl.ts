/**
 * Keeps the session TTL the same for every replica that applies a log. Sessions expire while the
 * log is applied, so a replica with another TTL would skip acknowledged commands, or apply commands
 * that were refused. A data directory records its TTL, and servers compare theirs.
 */

import { join } from 'node:path';
import { CLUSTER_VERSION_3 } from '../../../actors/cluster-version.js';
import { isDataLost } from '../../runtime/host/supervision.js';
import { ACTORS } from '../../runtime/storage/data-directory.js';
import { recordedLogsIn } from '../../runtime/storage/disk-log-identity.js';
import {
  readLayoutFile,
  type Versioned,
  writeLayoutFile,
} from '../../runtime/storage/layout-file.js';
import { metadataMissing, rebuiltNotice } from '../../runtime/storage/metadata-errors.js';
import { withAdvice } from '../../runtime/storage/replica-check.js';
import { keepCorruptFile } from '../../runtime/storage/retired-files.js';
import { isNewerThan } from '../../runtime/storage/version-file.js';
import { type ConclaveError, messageOf, usage } from '../../runtime/support/errors.js';
import { unixMs } from '../../runtime/support/timers.js';
import type { Lifecycle } from './lifecycle.js';
import type { Groups } from './local-groups.js';
import type { RebuildOptions } from './rebuild-replicas.js';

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

interface StartingServer extends Pick<RebuildOptions, 'dataDir' | 'warn'> {
  readonly layout: Groups;
  readonly lifecycle: Lifecycle;
}

/**
 * Records the TTL at the first start. Throws `USAGE` if the directory has another, and
 * `DATA_CORRUPT` or `DATA_MISSING` if it has lost the file and no other server can confirm the TTL.
 */
export function pinSessionTtl(server: StartingServer, ttlMicros: number): void {
  const { dataDir } = server;
  const wanted: StoredTtl = { version: VERSION, ttlMicros };
  let stored: StoredTtl | undefined;
  try {
    stored = readTtl(dataDir);
  } catch (error) {
    if (!isDataLost(error)) throw error;
    rebuildOnceServing(server, wanted, error as ConclaveError);
    return;
  }
  if (stored === undefined) writeLayoutFile(join(dataDir, SESSIONS_FILE), wanted);
  else if (stored.ttlMicros !== ttlMicros) {
    throw usage(
      `${dataDir} was written with sessionTtlMs: ${stored.ttlMicros / 1000}, and another value ` +
        'could lose writes; pass that value, or restore a backup into a new directory',
    );
  }
}

function readTtl(dataDir: string): StoredTtl | undefined {
  const path = join(dataDir, SESSIONS_FILE);
  const stored = readLayoutFile<StoredTtl>(path, VERSION, (found) => {
    if (typeof found.ttlMicros !== 'number') throw new Error('ttlMicros is missing');
    return found as StoredTtl;
  });
  if (stored !== undefined || !isNewerThan(dataDir, CLUSTER_VERSION_3)) return stored;
  // Every release that records its logs writes this file before it starts a replica.
  if (recordedLogsIn(join(dataDir, ACTORS)).length > 0) throw metadataMissing(path);
  return undefined;
}

/**
 * From cluster version 4 on, servers with different TTLs do not connect. If every group needs
 * another server for its majority, this server applies entries, and serves, only with their TTL.
 */
function rebuildOnceServing(server: StartingServer, wanted: StoredTtl, error: ConclaveError): void {
  const { dataDir, layout, lifecycle, warn } = server;
  const commitsAlone = layout.voters.some((it) => 2 * it.filter(layout.isHere).length > it.length);
  if (commitsAlone || !isNewerThan(dataDir, CLUSTER_VERSION_3)) {
    throw withAdvice(
      error,
      'Another session TTL could lose writes. Put the file back, or restore a backup. If you ' +
        `have not changed sessionTtlMs, write ${JSON.stringify(wanted)} into the file`,
    );
  }
  let isDone = false;
  lifecycle.onStateChange(() => {
    if (isDone || lifecycle.state !== 'serving') return;
    isDone = true;
    try {
      const kept = keepCorruptFile(dataDir, SESSIONS_FILE, unixMs());
      writeLayoutFile(join(dataDir, SESSIONS_FILE), wanted);
      warn('server', rebuiltNotice(error, kept), 'file_rebuilt');
    } catch (failure) {
      warn('server', `cannot rebuild ${SESSIONS_FILE} until the next start: ${messageOf(failure)}`);
    }
  });
}
