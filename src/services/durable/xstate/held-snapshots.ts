/** Converts a snapshot that a context or an event holds to data and back. */
import { type AnyMachineSnapshot, matchesState, type StateValue } from 'xstate';
import { isMachine, isRunning } from '../../../runtime/xstate/internals.js';
import {
  historyOf,
  orderOf,
  type SnapshotData,
  snapshotOf,
} from '../../../runtime/xstate/snapshots.js';
import type { Actor } from './adapter.js';

/** A context holds such a snapshot after an `onSnapshot`, for example. */
interface HeldSnapshot extends SnapshotData {
  /** An actor that runs the snapshot's machine. */
  readonly actor: Actor | undefined;
  readonly result: object;
  readonly tags: ReadonlySet<string>;
}

export function heldSnapshotOf(
  snapshot: AnyMachineSnapshot,
  actors: Iterable<Actor>,
): HeldSnapshot {
  const { value, context, children, tags, status, output, error, machine } = snapshot;
  const all = [...actors];
  const users = all.filter(({ logic }) => isMachine(logic) && logic.root.machine === machine);
  // A restore may not find the logic of a stopped actor. However, the children of a failed actor
  // keep running, and their origins are restored before any later actor exists.
  const hasOrigins = (parent: Actor) => all.some((it) => it._parent === parent && it.origin);
  const actor = users.find((it) => isRunning(it) || hasOrigins(it)) ?? users[0];
  const states = { value, history: historyOf(snapshot), order: orderOf(snapshot._nodes) };
  return { actor, ...states, context, children, tags, result: { status, output, error } };
}

/** Without its machine, as in another instance, a snapshot lacks `can` and `getMeta`. */
export function restoreHeldSnapshot(held: HeldSnapshot): unknown {
  const { actor, value, context, children, tags, result } = held;
  const snapshot = isMachine(actor?.logic) ? snapshotOf(actor.logic, held) : undefined;
  if (snapshot !== undefined) return Object.assign(snapshot, result);
  const matches = (state: StateValue): boolean => matchesState(state, value);
  const hasTag = (tag: string): boolean => tags.has(tag);
  return { ...result, value, context, children, tags, matches, hasTag, _nodes: [] };
}
