/**
 * A fast path for ordinary steps. XState spends most of such a step on sets of states, and on
 * computing the state's value again after each `assign`.
 *
 * XState selects the event's transitions. It also computes the exits and entries, once, for
 * `state-plans.ts`. This file runs the resulting list of actions, and then any simple guards of
 * `always`. If that is not enough, XState takes the step with the transitions that are already
 * selected. It also takes any later microsteps. No guard or action runs twice.
 *
 * `generated.system.test.ts` and `fast-path.system.test.ts` check it against XState.
 */
import type {
  AnyEventObject,
  AnyMachineSnapshot,
  AnyStateMachine,
  AnyStateNode,
  AnyTransitionDefinition,
} from 'xstate';
import { actionsOf } from '../../../../actors/unsupported-features.js';
import { withContext } from '../../../../machines/steady-step.js';
import { type Action, nodesOf, type System } from '../../../runtime/xstate/internals.js';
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

type Guard = (args: { context: unknown; event: AnyEventObject }, params: undefined) => unknown;

/** What all actions of a microstep share. It is also the last argument of `resolve`. */
interface Microstep {
  readonly event: AnyEventObject;
  readonly scope: ActorScope;
  /** The events of `raise` without a delay. */
  readonly internalQueue: AnyEventObject[];
}

const NO_TRANSITIONS: AnyTransitionDefinition[] = [];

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
  if (microstep.internalQueue.length > 0) return settle(next, microstep);
  const always = selectAlways(next, event);
  if (always === undefined) return settle(next, microstep);
  if (always.length === 0) return next;
  return withSelection(machine, always, () => machine.transition(next, event, scope));
}

/**
 * Returns the enabled `always` transition, or none. XState needs as long for that as the fast path
 * for the rest of the step. Returns undefined, before any guard has run, if XState must select.
 */
function selectAlways(
  { machine, context, _nodes: states }: AnyMachineSnapshot,
  event: AnyEventObject,
): AnyTransitionDefinition[] | undefined {
  let candidates: AnyTransitionDefinition[] | undefined;
  let leaves = 0;
  for (const leaf of states) {
    if (leaf.type !== 'atomic' && leaf.type !== 'final') continue;
    leaves++;
    for (let state: AnyStateNode | undefined = leaf; state; state = state.parent) {
      if (state.always) candidates = candidates?.concat(state.always) ?? state.always;
    }
  }
  if (candidates === undefined) return NO_TRANSITIONS;
  if (leaves > 1) return undefined;
  for (const { guard, target } of candidates) {
    // XState stops after an `always` that changes nothing, but only if it has selected that.
    const isChange = target?.some((it) => it.type !== 'history' && !states.includes(it));
    if (!isChange || simpleGuard(machine, guard) === undefined) return undefined;
  }
  for (const always of candidates) {
    if (simpleGuard(machine, always.guard)?.({ context, event }, undefined)) return [always];
  }
  return NO_TRANSITIONS;
}

/** Returns the guard's function, unless it has parameters or is built in, as `not` is. */
function simpleGuard(machine: AnyStateMachine, guard: unknown): Guard | undefined {
  const found = typeof guard === 'string' ? machine.implementations.guards[guard] : guard;
  return typeof found === 'function' && !('check' in found) ? (found as Guard) : undefined;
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
  // XState creates the child, in an `assign` that changes only the snapshot's `children`.
  const spawn = (...given: unknown[]): unknown => {
    let child: unknown;
    const spawning = (args: { spawn(...given: unknown[]): unknown }): void => {
      child = args.spawn(...given);
    };
    const result = action.resolve?.(scope, snapshot, info, params, { assignment: spawning });
    snapshot = result?.[0] as AnyMachineSnapshot;
    return child;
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
  const always = { guard: (args: object, params: unknown) => !note(args, params), target: 'a' };
  const b = { on: { keep: step, raised: { actions: note } }, always, tags: 'b', after: { 1: {} } };
  const Machine = given.constructor as new (config: object) => AnyStateMachine;
  const machine = new Machine({ initial: 'a', states: { a, b } });
  const logOf = (take: typeof selectAndStep): string => {
    log = [];
    let snapshot = machine.getInitialSnapshot(scope, undefined);
    for (const type of ['keep', 'leave', 'keep', 'raised']) {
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
