/**
 * A fast path for ordinary steps. XState spends most of such a step on sets of states, and on
 * computing the state's value again after each `assign`.
 *
 * XState selects the transitions, so it evaluates every guard. It also computes the exits and
 * entries, once, for `state-plans.ts`. This file only runs the resulting list of actions. If that
 * is not enough, XState takes the step with the transitions that it has already selected. XState
 * also takes any later microsteps, for `always` and raised events. No guard or action runs twice.
 *
 * `generated.test.ts` and `fast-path.test.ts` in `test/services/system/` check it against XState.
 */
import type {
  AnyEventObject,
  AnyMachineSnapshot,
  AnyStateMachine,
  AnyStateNode,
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
  /** Returns the next snapshot, the parameters for `execute`, and the enqueued actions. */
  resolve?(...args: unknown[]): readonly [AnyMachineSnapshot, unknown, ListedAction[]?];
  execute?(scope: ActorScope, params: unknown): void;
}

/** What all actions of a microstep share. It is also the last argument of `resolve`. */
interface Microstep {
  readonly event: AnyEventObject;
  readonly scope: ActorScope;
  /** The events of `raise` without a delay. */
  readonly internalQueue: AnyEventObject[];
}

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

/** XState handles its own events specially, apart from those of timers. */
function isOrdinaryStep({ status }: AnyMachineSnapshot, { type }: AnyEventObject): boolean {
  if (status !== 'active' || typeof type !== 'string' || type === '*') return false;
  return !type.startsWith('xstate.') || type.startsWith('xstate.after.');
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
  if (actions === undefined) {
    return withSelection(machine, selected, () => machine.transition(snapshot, event, scope));
  }
  let next = snapshot;
  const microstep: Microstep = { event, scope, internalQueue: [] };
  for (const action of actions) next = runAction(action, next, microstep);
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
  const isStable = microstep.internalQueue.length === 0 && !next._nodes.some(hasAlways);
  return isStable ? next : settle(next, microstep);
}

function hasAlways({ always }: AnyStateNode): boolean {
  return always !== undefined;
}

/**
 * Lets XState take the remaining microsteps. It starts with one that selects no transition, or only
 * one that passes the raised events to its queue. Observers see no transition in either case.
 */
function settle(snapshot: AnyMachineSnapshot, microstep: Microstep): AnyMachineSnapshot {
  const { machine } = snapshot;
  const { event, scope, internalQueue } = microstep;
  const selected: AnyTransitionDefinition[] = [];
  if (internalQueue.length > 0) {
    const passOn = builtIn((queue) => {
      for (const raised of internalQueue) queue.push(raised);
      selected.length = 0;
      return [];
    });
    selected.push({ source: machine.root, actions: [passOn] } as never);
  }
  return withSelection(machine, selected, () => machine.transition(snapshot, event, scope));
}

/** Makes an action that gets XState's queue of raised events, and returns further actions. */
function builtIn(work: (queue: AnyEventObject[]) => readonly unknown[]): object {
  const resolve = (...args: unknown[]): unknown[] => {
    return [args[1], undefined, work((args[5] as Microstep).internalQueue)];
  };
  return Object.assign(() => {}, { resolve });
}

/** Returns the actions of the transitions, or undefined if one of them has a target. */
function actionsInPlace(
  selected: readonly AnyTransitionDefinition[],
): readonly unknown[] | undefined {
  if (selected.some(({ target }) => target !== undefined)) return undefined;
  return selected.length === 1 ? selected[0]?.actions : selected.flatMap((it) => it.actions);
}

function implementationOf(
  machine: AnyStateMachine,
  action: ListedAction,
): Implementation | undefined {
  if (typeof action === 'function') return action;
  return machine.implementations.actions[nameOf(action)] as Implementation | undefined;
}

function nameOf(action: ListedAction): string {
  if (typeof action === 'function') return action.name || '(anonymous)';
  return typeof action === 'string' ? action : action.type;
}

function runAction(
  action: ListedAction,
  snapshot: AnyMachineSnapshot,
  microstep: Microstep,
): AnyMachineSnapshot {
  const { event, scope } = microstep;
  const { context } = snapshot;
  const found = implementationOf(snapshot.machine, action);
  const info = { context, event, self: scope.self, system: scope.system };
  let params = typeof action === 'object' ? action.params : undefined;
  if (typeof params === 'function') params = params.call(action, { context, event });
  const execute = scope.actionExecutor as (action: Action) => void;
  if (found?.resolve === undefined) {
    execute({ type: nameOf(action), info, params, exec: found });
    return snapshot;
  }
  // Without a context, `resolve` throws XState's own error.
  if (found.type === 'xstate.assign' && context)
    return assign(found, params, snapshot, info, scope);
  const result = found.resolve(scope, snapshot, info, params, found, microstep);
  const [, resolved, enqueued] = result;
  let [next] = result;
  if (found.execute !== undefined) {
    const exec = (): void => found.execute?.(scope, resolved);
    execute({ type: found.type as string, info, params: resolved, exec });
  }
  if (enqueued) for (const it of enqueued) next = runAction(it, next, microstep);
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
    system: {
      _sendInspectionEvent: (it: { _transitions?: unknown[] }) =>
        it._transitions?.length && log.push(it),
    },
    actionExecutor: (it: Action) => log.push(Object.keys(it), it.type, it.info, it.params),
  } as unknown as ActorScope;
  // The machine's own `assign` has the `resolve` function of its copy of XState.
  const assigns = [...nodesOf(given).values()]
    .flatMap(actionsOf)
    .map((it) => implementationOf(given, it as ListedAction))
    .filter((it) => it?.type === 'xstate.assign')
    .slice(0, 1)
    .map((it) => Object.assign(() => {}, it, { assignment: note }));
  const raises = builtIn((queue) => {
    queue.push({ type: 'raised' });
    return [note];
  });
  const step = { guard: note, actions: [...assigns, raises, note] };
  const on = { keep: step, leave: { ...step, target: 'b' } };
  const a = { on, exit: note };
  const always = { guard: (args: object) => !note(args, 'always') };
  const b = { on: { keep: step, raised: { actions: note } }, always, tags: 'b', after: { 1: {} } };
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
