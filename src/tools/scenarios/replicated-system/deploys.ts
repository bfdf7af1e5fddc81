/** The stored states that each version of the scenario `replicated-system` can load. */
import { recordsIn, type TableRows } from '../../../services/system/cluster/table/protocol.js';
import { driverOf, ownerOf } from '../../../services/system/messaging/addresses.js';
import { readRecord } from '../../../services/system/storage/records.js';
import { liveRows } from '../../../services/system/storage/rows.js';
import { ACCOUNTS, NAMES } from './bank.js';

/**
 * Version `b` cannot load an account that is `resting`. An account gets there when its promise
 * ends, which the handover to `b` waits for. Version `a` loads every state.
 */
export function misfitIn(rows: TableRows, version: string): Error | undefined {
  if (version === 'a') return undefined;
  const account = ACCOUNTS.find((name) => {
    const driver = driverOf(NAMES, name);
    const record = liveRows(ownerOf(driver), recordsIn(rows.get(driver) ?? [])).get(name);
    return record !== undefined && readRecord(record).value === 'resting';
  });
  return account === undefined ? undefined : new Error(`'${account}' does not fit`);
}
