/**
 * Caches the outcome of a transition with a target: its exit and entry actions, and the next
 * states. XState computes each plan, by taking the transition in a skeleton of the machine. The
 * skeleton has the same states, but no user code. All instances of a machine share its plans.
 */
import type {
  AnyMachineSnapshot,
  AnyStateMachine,
  AnyStateNode,
  AnyTransitionDefinition,
} from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { withSelection } from './machine-overrides.js';

/** A transition has plans for this many sets of active states. XState handles further sets. */
const PLANS_MAX = 32;

export interface StatePlan {
  /** The active states before the transition, in XState's order. */
  readonly from: readonly AnyStateNode[];
  /** All actions in order. Undefined if the transition needs XState. */
  readonly actions: readonly unknown[] | undefined;
  /** The fields of the next snapshot. Undefined if the transition ends in the same states. */
  readonly to?: Pick<AnyMachineSnapshot, '_nodes' | 'value' | 'tags'>;
}

/** The parameters of an action in the skeleton. */
interface Visit {
  readonly actions: readonly unknown[];
  readonly state?: AnyStateNode;
}

const plans = new WeakMap<AnyTransitionDefinition, StatePlan[]>();
const skeletons = new WeakMap<AnyStateMachine, AnyStateMachine>();

/** Returns undefined if the transition already has `PLANS_MAX` other plans. */
export function planOf(
  snapshot: AnyMachineSnapshot,
  transition: AnyTransitionDefinition,
): StatePlan | undefined {
  const known = getOrAdd(plans, transition, () => []);
  for (const plan of known) if (isSameList(plan.from, snapshot._nodes)) return plan;
  if (known.length === PLANS_MAX) return undefined;
  try {
    known.push(computePlan(snapshot, transition));
  } catch {
    // The skeleton has no history, so it can fail on a default target that the machine never uses.
    known.push({ from: snapshot._nodes, actions: undefined });
  }
  return known.at(-1);
}

function isSameList(a: readonly unknown[], b: readonly unknown[]): boolean {
  if (a.length !== b.length) return false;
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false;
  return true;
}

function computePlan(snapshot: AnyMachineSnapshot, given: AnyTransitionDefinition): StatePlan {
  const { machine, _nodes: from } = snapshot;
  const Machine = machine.constructor as new (config: object) => AnyStateMachine;
  const skeleton = getOrAdd(skeletons, machine, () => new Machine(skeletonOf(machine.root)));
  const inSkeleton = (state: AnyStateNode): AnyStateNode => sameStateIn(skeleton, state);
  const transition = {
    ...given,
    source: inSkeleton(given.source),
    target: given.target?.map(inSkeleton),
    actions: [visit({ actions: given.actions })],
  };
  const visits: Visit[] = (given.target ?? []).map((state) => ({ actions: [], state }));
  const scope = {
    system: { _sendInspectionEvent: (): void => {} },
    actionExecutor: ({ params }: { params: Visit }) => visits.push(params),
  };
  const _nodes = from.map(inSkeleton);
  const before = { ...snapshot, machine: skeleton, _nodes, children: {}, historyValue: {} };
  const after: AnyMachineSnapshot = withSelection(skeleton, [transition], () =>
    skeleton.transition(before as never, { type: '' }, scope as never),
  );
  if (visits.some(({ state }) => state && needsXState(state))) return { from, actions: undefined };
  const actions = visits.flatMap((it) => it.actions);
  if (after._nodes === _nodes) return { from, actions };
  const states = after._nodes.map((state) => sameStateIn(machine, state));
  return { from, actions, to: { _nodes: states, value: after.value, tags: after.tags } };
}

/** Whether XState does more than run actions when it enters or exits the state. */
function needsXState({ type, invoke, states }: AnyStateNode): boolean {
  if (type === 'final' || type === 'history' || invoke.length > 0) return true;
  return Object.values(states).some((it) => it.type === 'history');
}

function skeletonOf(state: AnyStateNode): object {
  const { id, type, tags, config, initial } = state;
  const children = Object.entries(state.states).map(([key, it]) => [key, skeletonOf(it)]);
  const target = initial.target[0]?.key;
  return {
    id,
    type,
    tags,
    target: config.target,
    initial:
      target === undefined ? undefined : { target, actions: visit({ actions: initial.actions }) },
    entry: visit({ actions: state.entry, state }),
    exit: visit({ actions: state.exit, state }),
    states: Object.fromEntries(children),
  };
}

function visit(params: Visit): { type: string; params: never } {
  return { type: 'visit', params: params as never };
}

function sameStateIn(machine: AnyStateMachine, { path }: AnyStateNode): AnyStateNode {
  return path.reduce((parent, key) => parent.states[key] as AnyStateNode, machine.root);
}
