/**
 * Describes guards and actions by the parts that all builds of one source have in common. The names
 * of functions and classes are left out, like their source text, because a minifier changes them.
 */
import { inspect } from 'node:util';
import type { AnyStateMachine } from 'xstate';
import { replaced } from '../record/values.js';

/** Stands for any function in a description. */
const CODE = '<function>';

const COMPLETE = { depth: null, sorted: true, maxArrayLength: null, maxStringLength: null };

/** `position` stands for each function that is not part of a named guard. */
export function describeGuard(machine: AnyStateMachine, guard: unknown, position?: number): string {
  return inspect(partsOfGuard(machine, guard, [], position), COMPLETE);
}

/**
 * The name and `params` of an action, the fields that it assigns, or the event that it sends. A
 * class instance in `params` is left out, because it is often a client whose fields keep changing.
 */
export function describeAction(action: unknown): string {
  const { type = action, params, assignment, event } = Object(action);
  const parts = [type, params, Object.keys(assignment ?? {}).sort(), event?.type];
  return inspect(
    dataOf(parts, () => CODE),
    COMPLETE,
  );
}

/** `outer` has the names of the guards that contain this one, to end a cycle. */
function partsOfGuard(
  machine: AnyStateMachine,
  guard: unknown,
  outer: readonly string[],
  position?: number,
): unknown {
  const { type = guard, params, check, guards, stateValue } = Object(guard);
  if (typeof type === 'string') {
    const name = params === undefined ? type : { type, params: withoutCode(params) };
    const given = outer.includes(type) ? undefined : machine.implementations.guards[type];
    const parts = partsOfGuard(machine, given, [...outer, type]);
    return parts === CODE || parts === undefined ? name : [name, parts];
  }
  if (check === undefined) return guard && (position ?? CODE);
  if (guards === undefined) return { stateValue };
  // XState does not name `and`, `or` and `not`, but their results for these operands differ.
  const operator = [true, false].map((first) => {
    return check({ machine }, {}, { guards: [() => first, () => false] });
  });
  return {
    operator,
    operands: guards.map((it: unknown) => partsOfGuard(machine, it, outer, position)),
  };
}

/** A class instance counts as its `toJSON()`, or else as its fields. */
function withoutCode(value: unknown, seen = new Set<unknown>()): unknown {
  return dataOf(value, (part) => {
    if (typeof part !== 'object' || seen.has(part)) return typeof part === 'symbol' ? part : CODE;
    return withoutCode(Object(part).toJSON?.() ?? Object.entries(part as object), seen.add(part));
  });
}

/** Copies plain data, and replaces everything else. A value whose getter throws counts as code. */
function dataOf(value: unknown, replace: (part: unknown) => unknown): unknown {
  try {
    return replaced(value, replace);
  } catch {
    return CODE;
  }
}
