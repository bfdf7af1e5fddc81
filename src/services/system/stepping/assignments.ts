/**
 * XState puts the very object of `assign({ list: [] })` into the context. If an action then changes
 * it in place, every other actor of that machine sees the change.
 */
import type { AnyStateMachine } from 'xstate';
import { copyData, isShared } from '../../../../actors/copy-data.js';
import { actionsOf } from '../../../../actors/unsupported-features.js';
import { nodesOf } from '../../../runtime/xstate/internals.js';

type Assignment = Record<string, unknown>;

/** The result of `assign({ … })`. */
interface AssignAction {
  readonly assignment: Assignment;
}

/** Runs a step in which each `assign` copies its plain data, and then restores the machine. */
export type WithCopies = (step: () => void) => void;

const copiers = new WeakMap<AnyStateMachine, WithCopies | undefined>();

/** Returns the argument of each `assign` in the machine that is an object. */
export function assignmentsOf(machine: AnyStateMachine): Assignment[] {
  return assignActionsOf(machine).map(({ assignment }) => assignment);
}

/** Returns the fields to which an `assign` gives a copy of an object that is not empty. */
export function copiedFieldsOf(machine: AnyStateMachine): string[] {
  const sizeOf = (data: object): number =>
    data instanceof Map || data instanceof Set ? data.size : Object.keys(data).length;
  return assignmentsOf(machine).flatMap((fields) => {
    return Object.keys(fields).filter(
      (it) => !isShared(fields[it]) && sizeOf(fields[it] as object),
    );
  });
}

/** Returns undefined if the machine assigns nothing that needs a copy. */
export function withCopiedAssignments(machine: AnyStateMachine): WithCopies | undefined {
  if (!copiers.has(machine)) copiers.set(machine, createCopier(machine));
  return copiers.get(machine);
}

function createCopier(machine: AnyStateMachine): WithCopies | undefined {
  const replaced = assignActionsOf(machine)
    .filter(({ assignment }) => !Object.values(assignment).every(isShared))
    .map((action) => ({ action, given: action.assignment, copying: copying(action.assignment) }));
  if (replaced.length === 0) return undefined;
  return (step) => {
    for (const { action, copying } of replaced) Reflect.set(action, 'assignment', copying);
    try {
      step();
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
