/**
 * Two states are exclusive if they are in different children of a state that is not parallel. A
 * stored state or history _overlaps_ if it has two such states. That usually means that an edit has
 * turned parallel regions into alternatives, and XState would then run both without an error.
 */
import type { AnyMachineSnapshot, AnyStateMachine, AnyStateNode, StateValue } from 'xstate';
import { nodesOf } from './internals.js';
import { activeStatesOf, type SnapshotData } from './snapshots.js';
import { transitionsOf } from './transitions.js';

/** Whether the value names two children of a state that is not parallel. */
export function hasExclusiveStates(
  state: AnyStateNode | undefined,
  value: StateValue = {},
): boolean {
  if (state === undefined || typeof value === 'string') return false;
  const keys = Object.keys(value);
  if (state.type !== 'parallel' && keys.length > 1) return true;
  return keys.some((key) => hasExclusiveStates(state.states[key], value[key]));
}

function areExclusive(states: readonly AnyStateNode[]): boolean {
  if (states.length < 2) return false;
  const children = new Map<AnyStateNode, AnyStateNode>();
  for (const state of states) {
    for (let child = state; child.parent !== undefined; child = child.parent) {
      const known = children.get(child.parent);
      if (known === child) break;
      if (known !== undefined && child.parent.type !== 'parallel') return true;
      children.set(child.parent, child);
    }
  }
  return false;
}

/** Whether the active states or any history of the snapshot overlap. */
export function hasOverlap(snapshot: AnyMachineSnapshot): boolean {
  const histories = Object.values<AnyStateNode[]>(snapshot.historyValue);
  return areExclusive(activeStatesOf(snapshot)) || histories.some(areExclusive);
}

/** Leaves out the histories that overlap, so that their next use takes their defaults. */
export function withoutOverlaps(
  history: SnapshotData['history'],
  machine: AnyStateMachine,
): SnapshotData['history'] {
  const nodes = nodesOf(machine);
  return history.filter(([, ids]) => !areExclusive(ids.flatMap((id) => nodes.get(id) ?? [])));
}

/**
 * Whether XState itself may enter exclusive states of this machine together. That takes a
 * transition with several targets, one that enters a history state from within that state's parent,
 * or a history state with an explicit default.
 */
export function mayOverlap(machine: AnyStateMachine): boolean {
  const states = [...nodesOf(machine).values()];
  if (states.some(({ type, config }) => type === 'history' && config.target)) return true;
  return states.flatMap(transitionsOf).some(({ source, target = [] }) => {
    const [first] = target;
    return target.length > 1 || (first?.type === 'history' && isWithin(source, first.parent));
  });
}

function isWithin(state: AnyStateNode | undefined, ancestor: AnyStateNode | undefined): boolean {
  return state !== undefined && (state === ancestor || isWithin(state.parent, ancestor));
}
