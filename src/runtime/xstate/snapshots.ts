/** Converts the snapshots of machines to data and back. */
import {
  type AnyMachineSnapshot,
  type AnyStateMachine,
  type AnyStateNode,
  createMachine,
  type StateValue,
} from 'xstate';
import { type Actor, nodesOf } from './internals.js';

export interface SnapshotData<A extends Actor = Actor> {
  readonly value: StateValue;
  readonly context: unknown;
  readonly children: Readonly<Record<string, A>>;
  readonly history: readonly (readonly [id: string, states: readonly string[]])[];
  /** The ids of the active states in XState's order, or empty if `value` determines them. */
  readonly order: readonly string[];
}

/** The active states, including the root. */
export function activeStatesOf({ _nodes }: AnyMachineSnapshot): readonly AnyStateNode[] {
  return _nodes;
}

export function historyOf({ historyValue }: AnyMachineSnapshot): SnapshotData['history'] {
  const history: [string, string[]][] = [];
  for (const id in historyValue) history.push([id, (historyValue[id] ?? []).map((it) => it.id)]);
  return history;
}

export function orderOf(nodes: readonly AnyStateNode[]): SnapshotData['order'] {
  return isOnePath(nodes) ? [] : nodes.map((it) => it.id);
}

/** Whether the states lead from the root to one leaf, so that the state value determines them. */
function isOnePath(nodes: readonly AnyStateNode[]): boolean {
  const type = nodes.at(-1)?.type;
  const endsInLeaf = type === 'atomic' || type === 'final';
  // Reading `nodes[-1]` would take V8's slow path.
  return endsInLeaf && nodes.every((node, at) => node.parent === (at ? nodes[at - 1] : undefined));
}

/** Returns undefined if the machine does not have the state. */
export function snapshotOf(
  machine: AnyStateMachine,
  stored: SnapshotData,
): AnyMachineSnapshot | undefined {
  const { value, context, children, history, order } = stored;
  const nodes = nodesOf(machine);
  const historyValue: Record<string, AnyStateNode[]> = {};
  for (const [id, ids] of history) {
    const states = ids.flatMap((it) => nodes.get(it) ?? []);
    if (states.length === ids.length) historyValue[id] = states;
  }
  let snapshot: AnyMachineSnapshot;
  try {
    snapshot = machine.root.machine.resolveState({ value, context, historyValue });
  } catch {
    return undefined;
  }
  const active = order.flatMap((id) => nodes.get(id) ?? []);
  if (order.length > 0 && active.length === order.length) {
    const exact = withStates(snapshot, active);
    if (isSameState(exact.value, value)) snapshot = exact;
  }
  return Object.assign(snapshot, { children });
}

/** Like `snapshotOf`, but if the machine lacks the state, a stand-in machine has the snapshot. */
export function anySnapshotOf(
  machine: AnyStateMachine | undefined,
  stored: Omit<SnapshotData, 'children'> & { readonly machine: string },
): AnyMachineSnapshot {
  const data = { ...stored, children: {} };
  const found = machine && snapshotOf(machine, data);
  if (found !== undefined) return found;
  const standIn = createMachine({ id: stored.machine, ...statesOf(stored.value) });
  return snapshotOf(standIn, data) as AnyMachineSnapshot;
}

/** The configuration of a machine that has exactly the states of this value. */
function statesOf(value: StateValue): object {
  const regions = Object.entries(typeof value === 'string' ? { [value]: {} } : value);
  const states = Object.fromEntries(regions.map(([key, it = {}]) => [key, statesOf(it)]));
  if (regions.length === 0) return {};
  return regions.length === 1 ? { initial: regions[0]?.[0], states } : { type: 'parallel', states };
}

/**
 * Returns a snapshot with exactly these active states. `resolveState` would reorder them, and add
 * the parallel regions that some history transitions skip. Stopping a snapshot without children
 * runs no action, and makes XState compute the value and the tags.
 */
function withStates(snapshot: AnyMachineSnapshot, nodes: AnyStateNode[]): AnyMachineSnapshot {
  const scope = { system: { _sendInspectionEvent: () => {} } } as never;
  const given = { ...snapshot, _nodes: nodes };
  const stopped = snapshot.machine.transition(given, { type: 'xstate.stop' }, scope);
  return Object.assign(stopped, { status: snapshot.status });
}

/** The event types and wildcards for which an active state has a transition. */
export function handledTypesOf({ _nodes: states }: AnyMachineSnapshot): string[] {
  return states.flatMap(({ transitions }) => [...transitions.keys()]);
}

/** Whether an active state has a transition that names this type. A wildcard does not count. */
export function namesEvent({ _nodes: states }: AnyMachineSnapshot, type: string): boolean {
  return states.some(({ transitions }) => transitions.has(type));
}

export function isSameState(a: StateValue, b: StateValue): boolean {
  return leavesOf(a).toSorted().join('\n') === leavesOf(b).toSorted().join('\n');
}

/** The paths of the active leaf states, such as `shipping.packed`. */
export function leavesOf(value: StateValue): readonly string[] {
  if (typeof value === 'string') return [value];
  return Object.entries(value).flatMap(([name, inner]) => {
    const leaves = leavesOf(inner ?? {});
    return leaves.length === 0 ? [name] : leaves.map((leaf) => `${name}.${leaf}`);
  });
}
