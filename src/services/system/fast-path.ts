/**
 * A fast path for ordinary steps. XState spends most of such a step on sets of states, and on
 * computing the state's value again after each `assign`.
 *
 * XState selects the transitions, so it evaluates every guard. It also computes the exits and
 * entries, once, for `state-plans.ts`. This file only runs the resulting list of actions. If that
 * is not enough, XState takes the step with the transitions that it has already selected. No guard
 * or action runs twice.
 *
 * `generated.test.ts` and `fast-path.test.ts` in `test/services/system/` check it against XState.
 */
import type {
  AnyEventObject,
  AnyMachineSnapshot,
  AnyStateMachine,
  AnyTransitionDefinition,
} from 'xstate';
import { actionsOf } from '../../../actors/unsupported-features.js';
import { withContext } from '../../../machines/steady-step.js';
import { type Action, nodesOf, type System } from '../../runtime/xstate/internals.js';
import { withSelection } from './machine-overrides.js';
import { planOf } from './state-plans.js';

export type ActorScope = Parameters<AnyStateMachine['transition']>[2];

/** An action as a transition lists it. */
type ListedAction = string | Implementation | { readonly type: string; readonly params?: unknown };

/** The function of an action. Only XState's built-in actions have the fields. */
interface Implementation {
  (args: unknown, params: unknown): void;
  readonly type?: string;
  readonly assignment?: unknown;
  readonly delay?: unknown;
  /** Returns the next snapshot, and the parameters for `execute`. */
  resolve?(...args: unknown[]): readonly [AnyMachineSnapshot, unknown];
  execute?(scope: ActorScope, params: unknown): void;
}

/** The built-in actions that cannot raise an event, start a child or add further actions. */
const SIMPLE_ACTIONS = new Set(
  ['assign', 'sendTo', 'emit', 'log', 'cancel'].map((name) => `xstate.${name}`),
);
/** The last argument of `resolve`. Only invokes and a `raise` without a delay need its data. */
const NO_EXTRAS = {};

/** Whether a machine may use the fast path, by the machine's `transition` function. */
const probed = new WeakMap<object, boolean>();

/** Has the same result and the same effects as `machine.transition`. */
export function transition(
  machine: AnyStateMachine,
  snapshot: AnyMachineSnapshot,
  event: AnyEventObject,
  scope: ActorScope,
): AnyMachineSnapshot {
  if (!isOrdinaryStep(snapshot, event) || !isOrdinaryMachine(machine, snapshot)) {
    return machine.transition(snapshot, event, scope);
  }
  return selectAndStep(snapshot, event, scope);
}

/** XState handles its own events specially, and tries `always` transitions after each event. */
function isOrdinaryStep(snapshot: AnyMachineSnapshot, { type }: AnyEventObject): boolean {
  if (snapshot.status !== 'active' || typeof type !== 'string') return false;
  if (type === '*' || type.startsWith('xstate.')) return false;
  for (const state of snapshot._nodes) if (state.always !== undefined) return false;
  return true;
}

/** A wrapper, a subclass or a replaced `transition` may add behavior to each step. */
function isOrdinaryMachine(machine: AnyStateMachine, snapshot: AnyMachineSnapshot): boolean {
  if (machine !== snapshot.machine) return false;
  let isOrdinary = probed.get(machine.transition);
  if (isOrdinary === undefined) {
    const isSubclass = Object.getPrototypeOf(machine.constructor) !== Function.prototype;
    // XState's constructor binds the method, so each machine has a function of its own.
    isOrdinary = !isSubclass && machine.transition.name === 'bound transition' && probe(machine);
    probed.set(machine.transition, isOrdinary);
  }
  return isOrdinary;
}

function selectAndStep(
  snapshot: AnyMachineSnapshot,
  event: AnyEventObject,
  scope: ActorScope,
): AnyMachineSnapshot {
  const { machine } = snapshot;
  const selected: AnyTransitionDefinition[] = machine.getTransitionData(snapshot, event);
  const [first] = selected;
  const plan = selected.length === 1 && first?.target ? planOf(snapshot, first) : undefined;
  const actions = (plan ? plan.actions : actionsInPlace(selected)) as ListedAction[] | undefined;
  if (actions === undefined || !actions.every((it) => isSimple(implementationOf(machine, it)))) {
    return withSelection(machine, selected, () => machine.transition(snapshot, event, scope));
  }
  let next = snapshot;
  for (const action of actions) next = runAction(action, next, event, scope);
  if (plan?.to !== undefined) {
    // The copy is necessary only if no `assign` has made one.
    if (next === snapshot) next = withContext(next, next.context);
    Object.assign(next, plan.to);
  }
  (scope.system as unknown as System)._sendInspectionEvent({
    type: '@xstate.microstep',
    actorRef: scope.self as never,
    event,
    snapshot: next,
    _transitions: selected,
  });
  return next;
}

/** Returns the actions of the transitions, or undefined if one of them has a target. */
function actionsInPlace(
  selected: readonly AnyTransitionDefinition[],
): readonly unknown[] | undefined {
  if (selected.some(({ target }) => target !== undefined)) return undefined;
  return selected.length === 1 ? selected[0]?.actions : selected.flatMap((it) => it.actions);
}

function isSimple(action: Implementation): boolean {
  if (typeof action !== 'function') return false;
  if (action.resolve === undefined || SIMPLE_ACTIONS.has(action.type as string)) return true;
  return action.type === 'xstate.raise' && typeof action.delay === 'number';
}

function implementationOf(machine: AnyStateMachine, action: ListedAction): Implementation {
  if (typeof action === 'function') return action;
  return machine.implementations.actions[nameOf(action)] as Implementation;
}

function nameOf(action: ListedAction): string {
  if (typeof action === 'function') return action.name || '(anonymous)';
  return typeof action === 'string' ? action : action.type;
}

function runAction(
  action: ListedAction,
  snapshot: AnyMachineSnapshot,
  event: AnyEventObject,
  scope: ActorScope,
): AnyMachineSnapshot {
  const { context } = snapshot;
  const found = implementationOf(snapshot.machine, action);
  const info = { context, event, self: scope.self, system: scope.system };
  let params = typeof action === 'object' ? action.params : undefined;
  if (typeof params === 'function') params = params.call(action, { context, event });
  const execute = scope.actionExecutor as (action: Action) => void;
  if (found.resolve === undefined) {
    execute({ type: nameOf(action), info, params, exec: found });
    return snapshot;
  }
  // Without a context, `resolve` throws XState's own error.
  if (found.type === 'xstate.assign' && context)
    return assign(found, params, snapshot, info, scope);
  const [next, resolved] = found.resolve(scope, snapshot, info, params, found, NO_EXTRAS);
  const exec = (): void => found.execute?.(scope, resolved);
  execute({ type: found.type as string, info, params: resolved, exec });
  return next;
}

/** Unlike XState's `assign`, this reuses the snapshot's `value` and `tags`. */
function assign(
  action: Implementation,
  params: unknown,
  snapshot: AnyMachineSnapshot,
  info: { readonly event: AnyEventObject },
  scope: ActorScope,
): AnyMachineSnapshot {
  const { context } = snapshot;
  const { assignment } = action;
  // A system refuses `spawn`. The call goes through XState, so that it fails with the same error.
  const spawn = (...given: unknown[]): void => {
    const spawning = (args: { spawn(...given: unknown[]): unknown }): unknown =>
      args.spawn(...given);
    action.resolve?.(scope, snapshot, info, params, { assignment: spawning });
  };
  const args = { context, event: info.event, spawn, self: scope.self, system: scope.system };
  let changes: Record<string, unknown> = {};
  if (typeof assignment === 'function') changes = assignment(args, params);
  else {
    for (const key of Object.keys(assignment as object)) {
      const field = (assignment as typeof changes)[key];
      changes[key] = typeof field === 'function' ? field(args, params) : field;
    }
  }
  return withContext(snapshot, Object.assign({}, context, changes));
}

/**
 * A machine does not reveal its version of XState. This function therefore steps a small machine of
 * the same class in both ways, and compares everything that the actor scope receives.
 */
function probe(given: AnyStateMachine): boolean {
  let log: unknown[] = [];
  const note = (args: object, params: unknown): object => {
    log.push(Object.keys(args), params);
    return { notes: log.length };
  };
  const scope = {
    system: { _sendInspectionEvent: (it: object) => log.push(it) },
    actionExecutor: (it: Action) => log.push(Object.keys(it), it.type, it.info, it.params),
  } as unknown as ActorScope;
  // The machine's own `assign` has the `resolve` function of its copy of XState.
  const assigns = [...nodesOf(given).values()]
    .flatMap(actionsOf)
    .map((it) => implementationOf(given, it as ListedAction))
    .filter((it) => it?.type === 'xstate.assign')
    .slice(0, 1)
    .map((it) => Object.assign(() => {}, it, { assignment: note }));
  const step = { guard: note, actions: [...assigns, note] };
  const on = { keep: step, leave: { ...step, target: 'b' } };
  const a = { on, exit: note };
  const b = { on: { keep: step }, tags: 'b', after: { 1: {} } };
  const Machine = given.constructor as new (config: object) => AnyStateMachine;
  const machine = new Machine({ initial: 'a', states: { a, b } });
  const logOf = (take: typeof selectAndStep): string => {
    log = [];
    let snapshot = machine.getInitialSnapshot(scope, undefined);
    for (const type of ['keep', 'leave', 'keep']) {
      snapshot = take(snapshot, { type }, scope);
      log.push(snapshot, Object.keys(snapshot));
    }
    return JSON.stringify(log);
  };
  try {
    return logOf(selectAndStep) === logOf(machine.transition);
  } catch {
    return false;
  }
}
