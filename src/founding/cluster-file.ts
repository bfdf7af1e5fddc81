/**
 * `cluster.json` in the data directory: the cluster that this server belongs to, or has agreed to
 * found, and who else does. Its own file, `server.json`, says which disk it is.
 */
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { readLayoutFile, type Versioned, writeLayoutFile } from '../storage/layout-file.js';
import type { AddressFlags } from './flag-check.js';
import type { Member } from './introduction.js';

export interface Membership {
  readonly cluster: string;
  /** This server's name. */
  readonly name: string;
  /** All servers of the cluster, this one included. */
  readonly members: readonly Member[];
  /** The options with which this server became a member. Older releases did not record them. */
  readonly firstFlags?: AddressFlags;
}

interface ClusterLayout extends Versioned, Membership {
  /** False: it has only agreed, and the others may not have. */
  readonly isMember: boolean;
}

const FILE = 'cluster.json';
const VERSION = 1;

/** The same founders with the same disks found the same cluster. */
export function clusterOf(founders: readonly Member[]): string {
  const text = JSON.stringify(founders.map(({ name, disk }) => [name, disk]));
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}

/** Undefined: the directory has never been of a cluster. Throws what `readLayoutFile` throws. */
export function readClusterFile(dataDir: string): ClusterLayout | undefined {
  return readLayoutFile<ClusterLayout>(join(dataDir, FILE), VERSION, (found) => {
    const { cluster, name, members } = found;
    if (typeof cluster === 'string' && typeof name === 'string' && Array.isArray(members)) {
      return found as ClusterLayout;
    }
    throw new Error('it names no cluster');
  });
}

/** It is on disk before anybody hears of it. Throws `STORAGE`. */
export function writeClusterFile(
  dataDir: string,
  { cluster, name, members, firstFlags }: Membership,
  isMember: boolean,
): void {
  const layout: ClusterLayout = {
    version: VERSION,
    cluster,
    name,
    members,
    isMember,
    ...(firstFlags && { firstFlags }),
  };
  writeLayoutFile(join(dataDir, FILE), layout);
}
