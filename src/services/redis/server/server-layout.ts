/**
 * Checks the layout options against an existing data directory. A store keeps the layout that it
 * was created with, and only admin commands change it.
 */

import { usage } from '../../../runtime/support/errors.js';
import {
  type AskedSize,
  type Dimension,
  readStoreLayout,
  sizeConflict,
} from '../../../store/topology/sharded-layout.js';

/** For each flag, how to change that part of the layout. */
const CHANGED_BY: Readonly<Record<Dimension, string>> = {
  groups: "change it with 'conclave admin join' and 'conclave admin leave'",
  replicas: "change it with 'conclave admin add-replica' and 'conclave admin remove-replica'",
  shards: "the shard count is fixed; 'conclave admin move' moves shards",
};

/**
 * Throws `USAGE` if the requested layout conflicts with the data directory. Also throws the errors
 * of `readStoreLayout`.
 */
export function assertLayout(dataDir: string, asked: AskedSize): void {
  const found = readStoreLayout(dataDir);
  const conflict = found && sizeConflict(found, asked);
  if (conflict === undefined) return;
  const { what, now, wanted } = conflict;
  throw usage(
    `${dataDir} has --${what} ${now}, not ${wanted}: leave the flag out; ${CHANGED_BY[what]}`,
  );
}
