/** The data by which the search compares the snapshots of an actor and its children. */
import type { AnyMachineSnapshot } from 'xstate';
import { activeStatesOf, historyOf, orderOf } from '../../../runtime/xstate/snapshots.js';
import {
  type Child,
  childRefsIn,
  childTableOf,
  unknownFieldsOf,
} from '../../../services/system/child-table.js';
import { childrenIn, isMachineSnapshot } from '../child-copies.js';
import type { Attempt } from './attempt.js';
import { BY_VALUE } from './constants.js';
import { UnsupportedModule } from './fingerprint.js';

/** The state of one machine, without its children. */
export function machineDataOf(snapshot: AnyMachineSnapshot): unknown[] {
  const { value, context, status, output } = snapshot;
  const order = orderOf(activeStatesOf(snapshot));
  return [JSON.stringify(value), context, status, output, historyOf(snapshot), order];
}

/**
 * The states of all children. Empty for a flat actor. The order of the table counts, because the
 * children stop and restart in that order.
 */
export function treeDataOf(root: AnyMachineSnapshot, attempt: Attempt): unknown[] {
  const table = childTableOf(root);
  if (table === undefined) return [];
  const children = childrenIn(root).map((child) => {
    const { ref, parent, src, systemId, isSynced, phase, snapshot } = child;
    const state = isMachineSnapshot(snapshot)
      ? [machineDataOf(snapshot), snapshot.error, childRefsIn(snapshot)]
      : [{ ...snapshot }, unknownFieldsOf(snapshot)];
    return [ref, parent, src ?? numberOfLogic(child, attempt), systemId, isSynced, phase, state];
  });
  return [table.firstFree, childRefsIn(root), children];
}

/** Logic without a name must be a constant of the module. A closure could hide state. */
function numberOfLogic({ ref, logic }: Child, attempt: Attempt): number {
  const number = attempt.constants.numberOf(logic as object);
  if (number !== BY_VALUE) return number;
  const remedy = 'name that logic in setup({ actors }), and pass its data as input';
  throw new UnsupportedModule(`'${ref.$peer}' spawns logic that a function creates; ${remedy}`);
}
