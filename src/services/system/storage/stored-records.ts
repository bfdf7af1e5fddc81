/** Reads the log of an actor or a partition that is not running, without changing a file. */
import { lossError, lossOf } from '../../../runtime/storage/directory/actor-log-check.js';
import { recordsOfLog } from '../../../runtime/storage/directory/replica-check.js';
import { storageError } from '../../../runtime/support/errors.js';
import { liveRows, type RowKey } from './rows.js';

/**
 * Returns the table of the named actor or the family `owner`. Throws `DATA_MISSING`,
 * `DATA_CORRUPT`, `DATA_VERSION` or `STORAGE`.
 */
export function liveRowsIn(directory: string, owner: string): Map<RowKey, Uint8Array> {
  try {
    const loss = lossOf(directory);
    if (loss !== undefined) throw lossError([loss]);
    return liveRows(owner, recordsOfLog(directory));
  } catch (cause) {
    throw storageError(`the stored state of '${owner}' cannot be read`, cause);
  }
}
