/** Finds the actor logic that a machine and its children can run. */
import { type AnyActorLogic, type AnyStateMachine, fromPromise } from 'xstate';
import { getOrAdd } from '../../../actors/get-or-add.js';
import { actionsOf } from '../../../actors/unsupported-features.js';
import { catalogOf, isMachine, kindOf, nodesOf } from '../../runtime/xstate/internals.js';

/** An actor logic in the definition of a machine, or of one of its children at any depth. */
export interface TreeLogic {
  readonly logic: AnyActorLogic;
  /** The name of the logic in `owner`. XState generates one for inline logic. */
  readonly src: string;
  readonly owner: AnyStateMachine;
  /** The names of the machines that lead from the root to `owner`. */
  readonly within: readonly string[];
  /** The ids under which the states of `owner` invoke the logic. Empty if it is only spawned. */
  readonly ids: readonly string[];
}

/** The fields of a pending invoke that lead to its logic. */
export interface LogicName {
  /** The name of the logic. XState generates one for inline logic. */
  readonly src: string;
  /** For a child: the names of the machines that lead from the root to its parent. */
  readonly within?: readonly string[];
  /** Set instead of `within` for logic without a name. It is not enumerable. */
  readonly logic?: AnyActorLogic;
  /** The logic is a machine that a stub replaces. Only a simulation or a test sets this. */
  readonly isStub?: true;
}

/** The logic of a child machine that a stub replaces. It makes the child a job, and never runs. */
export const MACHINE_STUB: AnyActorLogic = fromPromise(async () => {});

const logics = new WeakMap<AnyStateMachine, readonly TreeLogic[]>();
const parents = new WeakMap<AnyStateMachine, boolean>();

/**
 * Lists all logic of a tree, parents first. A machine that is used in several places has its own
 * logic listed once. Logic that a function creates and spawns is missing.
 */
export function logicsOf(root: AnyStateMachine): readonly TreeLogic[] {
  return getOrAdd(logics, root, () => {
    const found: TreeLogic[] = [];
    const owners = new Map<AnyStateMachine, readonly string[]>([[root, []]]);
    for (const [owner, within] of owners) {
      const invokes = [...nodesOf(owner).values()].flatMap((state) => state.invoke);
      for (const [src, logic] of catalogOf(owner)) {
        // `setup` accepts undefined for logic that `provide` will supply.
        if (logic === undefined) continue;
        const ids = invokes.filter((it) => it.src === src).map(({ id }) => id);
        found.push({ logic, src, owner, within, ids });
        if (isMachine(logic) && !owners.has(logic)) owners.set(logic, [...within, src]);
      }
    }
    return found;
  });
}

/** The root and all machines in `logicsOf`, each once. */
export function machinesOf(root: AnyStateMachine): AnyStateMachine[] {
  const children = logicsOf(root).map(({ logic }) => logic);
  return [...new Set([root, ...children.filter(isMachine)])];
}

/** Returns the logic that an invoke runs. Undefined if an edit has removed that logic. */
export function logicOf(
  root: AnyStateMachine,
  { logic, within, src, isStub }: LogicName,
): AnyActorLogic | undefined {
  if (isStub) return MACHINE_STUB;
  if (logic !== undefined) return logic;
  let owner: AnyActorLogic | undefined = root;
  for (const name of within ?? []) owner = logicIn(owner, name);
  return logicIn(owner, src);
}

export function logicIn(owner: AnyActorLogic | undefined, src: string): AnyActorLogic | undefined {
  return isMachine(owner) ? catalogOf(owner).get(src) : undefined;
}

/**
 * Whether the definition shows that the machine may have children, other than the promises,
 * callbacks and observables that its states invoke. A function can still spawn a child if not.
 */
export function declaresChildren(root: AnyStateMachine): boolean {
  return getOrAdd(parents, root, () => {
    if (logicsOf(root).some(({ logic, ids }) => kindOf(logic) !== 'job' || ids.length === 0))
      return true;
    const states = [...nodesOf(root).values()];
    const actions = [...states.flatMap(actionsOf), ...Object.values(root.implementations.actions)];
    if (actions.some((action) => Object(action).type === 'xstate.spawnChild')) return true;
    return states.some((state) => state.invoke.some(({ systemId }) => systemId !== undefined));
  });
}
