/**
 * Reads and writes `cluster.json`, which records the cluster that this server belongs to (or has
 * agreed to create) and its members. The identity of the disk itself is in `server.json`.
 */

import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { CLUSTER_FILE } from '../../runtime/storage/directory/data-directory.js';
import {
  readLayoutFile,
  type Versioned,
  writeLayoutFile,
} from '../../runtime/storage/files/layout-file.js';
import type { Whereabouts } from '../identity/rules.js';
import type { Member } from './introduction.js';

export interface Membership {
  readonly cluster: string;
  /** This server's name. */
  readonly name: string;
  /** All servers of the cluster, this one included. */
  readonly members: readonly Member[];
  /** A file of cluster version 2 or below may lack it. */
  readonly whereabouts?: Whereabouts | undefined;
  /** The absolute path of the certificate folder at the last start, for `recover`. */
  readonly certs?: string | undefined;
}

interface ClusterLayout extends Versioned, Membership {
  /** False if this server has only agreed to the bootstrap, and the others may not have yet. */
  readonly isMember: boolean;
}

const VERSION = 1;

/** The cluster id: a hash of the initial members' names and disk ids. */
export function clusterOf(founders: readonly Member[]): string {
  const text = JSON.stringify(founders.map(({ name, disk }) => [name, disk]));
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}

/** Returns undefined if the file does not exist. Throws the errors of `readLayoutFile`. */
export function readClusterFile(dataDir: string): ClusterLayout | undefined {
  return readLayoutFile<ClusterLayout>(join(dataDir, CLUSTER_FILE), VERSION, (found) => {
    const { cluster, name, members } = found;
    if (typeof cluster === 'string' && typeof name === 'string' && Array.isArray(members)) {
      return found as ClusterLayout;
    }
    throw new Error('it names no cluster');
  });
}

/** Writes the file durably. Call this before notifying other servers. Throws `STORAGE`. */
export function writeClusterFile(dataDir: string, membership: Membership, isMember: boolean): void {
  const { cluster, name, members, whereabouts, certs } = membership;
  const layout = { version: VERSION, cluster, name, members, isMember, whereabouts, certs };
  writeLayoutFile(join(dataDir, CLUSTER_FILE), layout satisfies ClusterLayout);
}
