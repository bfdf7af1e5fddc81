/**
 * The id of a single server's store. Its backups record the id, so that another store cannot
 * replace them. A cluster's backups record the cluster's id instead.
 */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import {
  readLayoutFile,
  type Versioned,
  writeLayoutFile,
} from '../../runtime/storage/files/layout-file.js';
import { hasCode } from '../../runtime/support/errors.js';

export const STORE_ID_FILE = 'store-id.json';
const VERSION = 1;

interface StoredId extends Versioned {
  readonly id: string;
}

/** Returns undefined if the file is missing or corrupt. Throws `STORAGE` or `DATA_VERSION`. */
function readId(dataDir: string): string | undefined {
  try {
    return readLayoutFile<StoredId>(join(dataDir, STORE_ID_FILE), VERSION, (found) => {
      if (typeof found.id !== 'string') throw new Error('id is missing');
      return found as StoredId;
    })?.id;
  } catch (error) {
    if (hasCode(error, 'DATA_CORRUPT')) return undefined;
    throw error;
  }
}

/** The id of a stopped store. An unreadable id counts as none, and does not stop a recovery. */
export function readStoreId(dataDir: string): string | undefined {
  try {
    return readId(dataDir);
  } catch {
    return undefined;
  }
}

/**
 * Returns the directory's id, and creates one if necessary. A store in memory always gets a new id.
 * A failing or full disk must not prevent a start or a backup, so the id is then new too. That only
 * keeps a backup from replacing an earlier file.
 */
export function ensureStoreId(dataDir: string | undefined): string {
  const created: StoredId = { version: VERSION, id: randomUUID() };
  if (dataDir === undefined) return created.id;
  try {
    const found = readId(dataDir);
    if (found !== undefined) return found;
    writeLayoutFile(join(dataDir, STORE_ID_FILE), created);
  } catch {
    // The replicas report the failure of the disk.
  }
  return created.id;
}
