/** Loads a partition's members from its log, and finds those that no longer fit the machine. */
import type { Address } from '../../../../actors/ports.js';
import { listOf } from '../../../runtime/support/list-of.js';
import type { Misfit } from '../deploys/migration.js';
import { incompatibleError, type LoadedState, type StateLoader } from '../deploys/state-loader.js';
import { keyOf } from '../messaging/peers.js';
import { RowLog } from '../storage/row-log.js';
import { memberHeaderBytes } from '../storage/rows.js';

export interface StoredMembers {
  readonly log: RowLog;
  readonly states: ReadonlyMap<Address, LoadedState | Misfit>;
  /** Loads a member that `states` lacks. */
  load(member: Address, record: Uint8Array): LoadedState | Misfit;
  /** The members that do not fit. */
  readonly misfits: readonly Address[];
}

/** Reads the records, and decodes none of them. */
export function readMembers(
  family: string,
  loader: StateLoader,
  records: Iterable<Uint8Array>,
): StoredMembers {
  const log = new RowLog(family, 'family', loader.spec.persist ? records : []);
  const load: StoredMembers['load'] = (member, record) => {
    return loader.load(member, record, memberHeaderBytes(member));
  };
  return { log, states: new Map(), load, misfits: [] };
}

/** Throws `DATA_VERSION` if a later release has written a record. */
export function loadMembers(...given: Parameters<typeof readMembers>): StoredMembers {
  const { log, load } = readMembers(...given);
  const states = new Map<Address, LoadedState | Misfit>();
  const misfits: Address[] = [];
  for (const [member, record] of log.records()) {
    const loaded = load(member, record);
    states.set(member, loaded);
    if ('problem' in loaded) misfits.push(member);
  }
  return { log, states, load, misfits };
}

/** `count` is the number of members that do not fit, in all partitions. */
export function unloadableError(family: string, members: StoredMembers, count: number): Error {
  const keys = members.misfits.map(keyOf);
  const misfit = members.states.get(members.misfits[0] as Address) as Misfit;
  const some = listOf(keys, count);
  const problem = `the family '${family}' cannot load ${count} of its members: ${some}`;
  const skipping = 'To start without these members, whose calls then fail';
  const remedy = `${misfit.remedy}\n${skipping}, pass skipIncompatible: true`;
  return incompatibleError(`${problem}. For '${keys[0]}'`, { ...misfit, remedy });
}

/** `health` and `count` do not show these members, so the start reports them. */
export function skippedWarning(family: string, members: StoredMembers, count: number): string {
  const first = members.misfits[0] as Address;
  const { problem } = members.states.get(first) as Misfit;
  return (
    `the family '${family}' starts without ${count} of its members, which do not fit the code. ` +
    `For '${keyOf(first)}': ${problem}. To find them all, call list({ status: 'incompatible' })`
  );
}
