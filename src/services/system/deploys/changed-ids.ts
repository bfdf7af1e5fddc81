/**
 * A record names the states of its timers and histories by id. A default id consists of the
 * machine's id and the state's path, so it changes when the machine gets another `id`, or the state
 * gets its first one. The state is still the same, so a migration translates such ids.
 */
import type { AnyStateMachine } from 'xstate';
import { nodesOf } from '../../../runtime/xstate/internals.js';
import type { DeclaredWork } from '../storage/declared-work.js';
import type { ActorRecord } from '../storage/records.js';
import { eventTypeOf } from './timer-edits.js';

/** The present id of each state, by the default id that it may have had. */
export type ChangedIds = ReadonlyMap<string, string>;

export function changedIdsOf(machine: AnyStateMachine, storedMachineId: string): ChangedIds {
  const nodes = nodesOf(machine);
  const ids = new Map<string, string>();
  for (const { id, path } of nodes.values()) {
    const defaultId = [storedMachineId, ...path].join('.');
    if (!nodes.has(defaultId)) ids.set(defaultId, id);
  }
  return ids;
}

/** `work` is that of the record. Invokes keep their ids, because only `migrate` may start one. */
export function withPresentIds(
  record: ActorRecord,
  work: DeclaredWork,
  ids: ChangedIds,
): ActorRecord {
  if (ids.size === 0) return record;
  const eventTypes = new Map<string | undefined, string>();
  for (const [stored, id] of ids) {
    for (const key of work.delaysOf({ id: stored })) {
      eventTypes.set(eventTypeOf({ id: stored }, key), eventTypeOf({ id }, key));
    }
  }
  const timers = record.timers.map((timer) => {
    const type = eventTypes.get(timer.id);
    return type === undefined ? timer : { ...timer, id: type, event: { type } };
  });
  const presentId = (id: string): string => ids.get(id) ?? id;
  const history = record.history.map(([id, states]) => {
    return [presentId(id), states.map(presentId)] as const;
  });
  const declared = eventTypes.size === 0 ? record.declared : work.withDelaysMoved(ids);
  return { ...record, timers, history, declared };
}
