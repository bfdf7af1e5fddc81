/** The stored states that each version of the scenario `replicated-system` can load. */
import type { Address } from '../../../../actors/ports.js';
import type { StartRows } from '../../../services/system/cluster/epoch-rows.js';
import { sectionsOf } from '../../../services/system/cluster/table/table.js';
import { driverOf, ownerOf } from '../../../services/system/messaging/addresses.js';
import { ALL_ROWS } from '../../../services/system/storage/packed-rows.js';
import { readRecord } from '../../../services/system/storage/records.js';
import { liveRows, recordsIn } from '../../../services/system/storage/rows.js';
import { ACCOUNTS, NAMES } from './bank.js';

/** The sections of a driver, including the rows that its start does not read. */
export function allRowsOf({ rows, memory }: StartRows, driver: Address): Uint8Array[] {
  const { member, key } = memory?.rowsOf(driver)?.tables ?? {};
  const packed = [member, key].flatMap((it) => [...sectionsOf(it?.scan(ALL_ROWS) ?? [])]);
  return [...(rows.get(driver) ?? []), ...packed];
}

/**
 * Version `b` cannot load an account that is `resting`. An account gets there when its promise
 * ends, which the handover to `b` waits for. Version `a` loads every state.
 */
export function misfitIn(start: StartRows, version: string): Error | undefined {
  if (version === 'a') return undefined;
  const account = ACCOUNTS.find((name) => {
    const driver = driverOf(NAMES, name);
    const record = liveRows(ownerOf(driver), recordsIn(allRowsOf(start, driver))).get(name);
    return record !== undefined && readRecord(record).value === 'resting';
  });
  return account === undefined ? undefined : new Error(`'${account}' does not fit`);
}
