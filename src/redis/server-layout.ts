/**
 * Whether a data directory is what `serve` is asked for: it keeps what it was made with, and what
 * has changed since was changed by an operator.
 */

import type { StoreLayout } from '../../machines/topology/layout.js';
import { ConclaveError } from '../errors.js';
import { readStoreLayout } from '../shards/sharded-layout.js';

export type ServerLayout = Readonly<Record<'groups' | 'replicas' | 'shards', number | undefined>>;

/** The `admin` command that changes what the flag says. */
const CHANGED_BY: Readonly<Record<keyof ServerLayout, string>> = {
  groups: "it is changed by 'conclave admin join' and 'conclave admin leave'",
  replicas: "it is changed by 'conclave admin add-replica' and 'conclave admin remove-replica'",
  shards: "it stays as it is; 'conclave admin move' moves shards",
};

/**
 * How many groups a store is to have that is made now, when nobody says it: one group can change
 * all keys in one step, as Redis does. Undefined: the directory has a store, which keeps its own,
 * or the ports are a cluster, and one port would be none. A cluster of servers has one for each.
 */
export function groupsOfNew(
  dataDir: string | undefined,
  isCluster: boolean | undefined,
  servers?: number,
): number | undefined {
  if (dataDir !== undefined && readStoreLayout(dataDir) !== undefined) return undefined;
  return isCluster === true ? servers : 1;
}

/**
 * Throws `USAGE` when something else is asked for than the directory has, and what
 * `readStoreLayout` throws.
 */
export function assertLayout(dataDir: string, asked: ServerLayout): void {
  const found = readStoreLayout(dataDir);
  if (found === undefined) return;
  for (const [flag, has] of Object.entries(sizesOf(found)) as [keyof ServerLayout, number[]][]) {
    const wanted = asked[flag];
    if (wanted === undefined || has.includes(wanted)) continue;
    throw new ConclaveError(
      'USAGE',
      `${dataDir} has --${flag} ${has[0]}, not ${wanted}: leave the flag out; ${CHANGED_BY[flag]}`,
    );
  }
}

/** First what it is now. Groups may differ in replicas. */
function sizesOf({ groups, first, shards }: StoreLayout): Record<keyof ServerLayout, number[]> {
  return {
    groups: [groups.length, first.groups],
    replicas: [...groups.map(({ nodes }) => nodes.length), first.replicas],
    shards: [shards],
  };
}
