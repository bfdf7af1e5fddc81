/** Loads a partition's members from its log, and finds those that no longer fit the machine. */
import type { Address } from '../../../actors/ports.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import { listOf } from '../../runtime/support/list-of.js';
import type { SystemFamily } from './define.js';
import { MemberLog } from './member-log.js';
import { keyOf } from './peers.js';
import { type ActorState, decodeRecord } from './records.js';

export interface StoredMembers {
  readonly log: MemberLog;
  readonly states: ReadonlyMap<Address, ActorState>;
  /** The keys of the members that cannot be loaded, and the error of the first one. */
  readonly unloadable: { readonly keys: readonly string[]; readonly error: unknown } | undefined;
}

export function loadMembers(
  family: string,
  { machine, persist }: SystemFamily,
  records: Iterable<Uint8Array>,
): StoredMembers {
  const log = new MemberLog(family, persist ? records : []);
  const states = new Map<Address, ActorState>();
  let unloadable: { readonly keys: string[]; readonly error: unknown } | undefined;
  for (const [member, record] of log.records()) {
    try {
      states.set(member, decodeRecord(record, machine));
    } catch (error) {
      unloadable ??= { keys: [], error };
      unloadable.keys.push(keyOf(member));
    }
  }
  return { log, states, unloadable };
}

/** `count` is the number of unloadable members in all partitions. */
export function unloadableError(
  family: string,
  { keys, error }: NonNullable<StoredMembers['unloadable']>,
  count: number,
): Error {
  const { code, message } = error as ConclaveError;
  const some = listOf(keys, count);
  const problem = `the family '${family}' cannot load ${count} of its members: ${some}`;
  const advice = 'To edit the machine, first finish or remove these members with the earlier code';
  return new ConclaveError(code, `${problem}. For '${keys[0]}': ${message}. ${advice}`);
}
