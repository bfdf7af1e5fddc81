/**
 * XState puts the very object of `assign({ list: [] })` into the context. If an action then changes
 * it in place, the next `assign` and every other actor of that machine see the change.
 */
import type { AnyStateMachine } from 'xstate';
import { copyData, isShared } from '../../../../actors/copy-data.js';
import { actionsOf } from '../../../../actors/unsupported-features.js';
import { nodesOf } from '../../../runtime/xstate/internals.js';
import { machinesOf } from '../logics.js';

type Assignment = Record<string, unknown>;

/** The result of `assign({ … })`. */
interface AssignAction {
  readonly assignment: Assignment;
}

/** Runs a step in which each `assign` copies its plain data, and then restores the machine. */
export type WithCopies = <T>(step: () => T) => T;

const copiers = new WeakMap<AnyStateMachine, WithCopies | undefined>();

/** Returns undefined if the machine and its named children assign nothing that needs a copy. */
export function withCopiedAssignments(machine: AnyStateMachine): WithCopies | undefined {
  if (!copiers.has(machine)) copiers.set(machine, createCopier(machine));
  return copiers.get(machine);
}

function createCopier(machine: AnyStateMachine): WithCopies | undefined {
  const replaced = [...new Set(machinesOf(machine).flatMap(assignActionsOf))]
    .filter(({ assignment }) => !Object.values(assignment).every(isShared))
    .map((action) => ({ action, given: action.assignment, copying: copying(action.assignment) }));
  if (replaced.length === 0) return undefined;
  return (step) => {
    // The step of a child is inside that of its parent, which may have the same actions.
    const isNested = replaced.every(({ action, given }) => action.assignment !== given);
    if (isNested) return step();
    for (const { action, copying } of replaced) Reflect.set(action, 'assignment', copying);
    try {
      return step();
    } finally {
      for (const { action, given } of replaced) Reflect.set(action, 'assignment', given);
    }
  };
}

function assignActionsOf(machine: AnyStateMachine): AssignAction[] {
  const inline = [...nodesOf(machine).values()].flatMap(actionsOf);
  const actions = new Set([...inline, ...Object.values(machine.implementations.actions)]);
  return [...actions].filter((it): it is AssignAction => typeof Object(it).assignment === 'object');
}

function copying(assignment: Assignment): (args: unknown, params: unknown) => Assignment {
  return (args, params) => {
    const copies = new Map<object, object>();
    const changes: Assignment = {};
    for (const key of Object.keys(assignment)) {
      const field = assignment[key];
      changes[key] = typeof field === 'function' ? field(args, params) : copyData(field, copies);
    }
    return changes;
  };
}
