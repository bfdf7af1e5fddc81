/** Reads the log of an actor or a partition that is not running, without changing a file. */
import { lossError, lossOf } from '../../../runtime/storage/directory/actor-log-check.js';
import { recordsOfLog } from '../../../runtime/storage/directory/replica-check.js';
import { storageError } from '../../../runtime/support/errors.js';
import { Arena } from './arena.js';
import { DriverRows } from './driver-rows.js';
import { liveRows, ROW_KINDS, type RowKey, wholeWrites } from './rows.js';

/**
 * Returns the table of the named actor or the family `owner`. Throws `DATA_MISSING`,
 * `DATA_CORRUPT`, `DATA_VERSION` or `STORAGE`.
 */
export function liveRowsIn(directory: string, owner: string): Map<RowKey, Uint8Array> {
  return readLog(directory, owner, (records) => liveRows(owner, records));
}

/** Like `liveRowsIn`, but returns the record of each row, with its summary. */
export function liveRecordsIn(directory: string, owner: string): Iterable<Uint8Array> {
  const rows = DriverRows.create(Arena.create());
  readLog(directory, owner, (records) => {
    for (const record of wholeWrites(owner, records)) rows.write(record, 0);
  });
  return ROW_KINDS.values().flatMap((kind) => rows.tables[kind].freeze());
}

function readLog<T>(
  directory: string,
  owner: string,
  read: (records: Iterable<Uint8Array>) => T,
): T {
  try {
    const loss = lossOf(directory);
    if (loss !== undefined) throw lossError([loss]);
    return read(recordsOfLog(directory));
  } catch (cause) {
    throw storageError(`the stored state of '${owner}' cannot be read`, cause);
  }
}
