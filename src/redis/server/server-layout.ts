/**
 * Checks the layout options against an existing data directory. A store keeps the layout that it
 * was created with, and only admin commands change it.
 */

import type { StoreLayout } from '../../../machines/topology/layout.js';
import { readStoreLayout } from '../../shards/sharded-layout.js';
import { ConclaveError } from '../../support/errors.js';

export type ServerLayout = Readonly<Record<'groups' | 'replicas' | 'shards', number | undefined>>;

/** For each flag, how to change that part of the layout. */
const CHANGED_BY: Readonly<Record<keyof ServerLayout, string>> = {
  groups: "change it with 'conclave admin join' and 'conclave admin leave'",
  replicas: "change it with 'conclave admin add-replica' and 'conclave admin remove-replica'",
  shards: "the shard count is fixed; 'conclave admin move' moves shards",
};

/**
 * Returns the default number of groups. A new store gets one, so that multi-key commands are atomic
 * as in Redis. In cluster mode it gets one per server. Returns undefined if the store already
 * exists, or in single-server cluster mode, where the store's own default applies.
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
 * Throws `USAGE` if the requested layout conflicts with the data directory. Also throws the errors
 * of `readStoreLayout`.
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

/** The accepted values for each flag, the current one first. Groups may differ in size. */
function sizesOf({ groups, first, shards }: StoreLayout): Record<keyof ServerLayout, number[]> {
  return {
    groups: [groups.length, first.groups],
    replicas: [...groups.map(({ nodes }) => nodes.length), first.replicas],
    shards: [shards],
  };
}
