/** Keeps a single server out of a directory whose data a cluster has, or is about to get. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { CLUSTER_FILE } from '../../../runtime/storage/directory/data-directory.js';
import { hasLayout } from '../../../runtime/storage/files/layout-file.js';
import { usage } from '../../../runtime/support/errors.js';
import {
  BACKUP_FILE,
  RESTORE_FILE,
  removePendingRestore,
} from '../../../store/backup/pending-restore.js';
import { unusedLogs } from './unused-state.js';

/** Call this while the directory is locked. Throws `USAGE`. */
export function claimForSingleServer(dataDir: string): void {
  const isMember = existsSync(join(dataDir, CLUSTER_FILE)) || hasLayout(dataDir, 'shards');
  const isPending = existsSync(join(dataDir, BACKUP_FILE));
  if (isMember || (isPending && unusedLogs(dataDir, []).size === 0)) {
    const remedy = "pass the same 'join', or start a single server on a result of backup()";
    throw usage(`${dataDir} has the data of a cluster; ${remedy}`);
  }
  // An earlier start with `join` found no cluster. Its copy of the logs is about to be outdated.
  if (isPending || existsSync(join(dataDir, RESTORE_FILE))) removePendingRestore(dataDir);
}
