/** Reads the log of an actor or a partition that is not running, without changing a file. */
import type { Address } from '../../../../actors/ports.js';
import { lossError, lossOf } from '../../../runtime/storage/directory/actor-log-check.js';
import { recordsOfLog } from '../../../runtime/storage/directory/replica-check.js';
import { storageError } from '../../../runtime/support/errors.js';
import { decodeMemberRecord, MEMBER_RECORD } from './member-log.js';

/**
 * Returns the last log record of each member, by its address in the family `owner`, or that of the
 * named actor `owner`. Throws `DATA_MISSING`, `DATA_CORRUPT` or `STORAGE`.
 */
export function liveRecordsIn(directory: string, owner: string): Map<Address, Uint8Array> {
  const live = new Map<Address, Uint8Array>();
  try {
    const loss = lossOf(directory);
    if (loss !== undefined) throw lossError([loss]);
    for (const bytes of recordsOfLog(directory)) {
      const [name, record] = splitRecord(owner, bytes);
      // A view would keep the whole batch in memory.
      if (record.length > 0) live.set(name, new Uint8Array(bytes));
      else live.delete(name);
    }
  } catch (cause) {
    throw storageError(`the stored state of '${owner}' cannot be read`, cause);
  }
  return live;
}

/** Returns the record of `records.ts` for an actor or a member, or undefined if it has none. */
export function storedRecordOf(
  directory: string,
  owner: string,
  name: Address,
): Uint8Array | undefined {
  const bytes = liveRecordsIn(directory, owner).get(name);
  return bytes && splitRecord(owner, bytes)[1];
}

/** Returns the actor or the member of a log record, and its record of `records.ts`. */
export function splitRecord(owner: string, bytes: Uint8Array): [Address, Uint8Array] {
  return bytes[0] === MEMBER_RECORD ? decodeMemberRecord(owner, bytes) : [owner, bytes];
}
