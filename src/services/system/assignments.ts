/**
 * XState puts the very object of `assign({ list: [] })` into the context. If an action then changes
 * it in place, every other actor of that machine sees the change.
 */
import type { AnyStateMachine } from 'xstate';
import { copyData } from '../../../actors/copy-data.js';
import { actionsOf } from '../../../actors/unsupported-features.js';
import { nodesOf } from '../../runtime/xstate/internals.js';

/** Returns the argument of each `assign` in the machine that is an object. */
export function assignmentsOf(machine: AnyStateMachine): Record<string, unknown>[] {
  const inline = [...nodesOf(machine).values()].flatMap(actionsOf);
  return [...inline, ...Object.values(machine.implementations.actions)]
    .map((action) => Object(action).assignment)
    .filter((assignment) => typeof assignment === 'object');
}

/** Makes each `assign` copy its objects, for a machine whose actors share one module. */
export function separateAssignments(machine: AnyStateMachine): void {
  for (const assignment of assignmentsOf(machine)) {
    for (const [key, value] of Object.entries(assignment)) {
      if (typeof value !== 'object' || value === null) continue;
      Reflect.set(assignment, key, () => copyData(value));
    }
  }
}
