/**
 * The features of XState that the actors of a system refuse. `assertRunnable` finds those that a
 * machine declares. The others appear only inside functions, and are refused when they run.
 */
import type { AnyActorLogic, AnyStateMachine, AnyStateNode } from 'xstate';
import { getOrAdd } from '../../../actors/get-or-add.js';
import { actionsOf } from '../../../actors/unsupported-features.js';
import { usage } from '../../runtime/support/errors.js';
import { catalogOf, kindOf, nodesOf, XSTATE_VERSION } from '../../runtime/xstate/internals.js';
import type { Invoke } from './storage/records.js';

const USE_FAMILY =
  "add the machine to the system's families, and reach it with sendTo(member(family, key))";

/** What to write instead of each feature. */
const ALTERNATIVES = {
  spawn: `invoke the logic, or ${USE_FAMILY}`,
  spawnChild: `invoke the logic, or ${USE_FAMILY}`,
  'a child machine': USE_FAMILY,
  fromTransition: "keep its state in the machine's context",
  systemId: 'use the names of the actors',
  sendParent: 'use sendTo(peer(name), event)',
  'sendTo or forwardTo without peer()':
    'make the target peer(name), member(family, key), sender, self or the id of an invoke',
  'self.subscribe(), self.on() or self.stop()': 'subscribe or stop in the application',
  'the value or the result of a child':
    'keep it in the context, with onSnapshot, onDone or onError',
  'subscribe(), on() or stop() of a child': 'use onSnapshot or sendBack, or leave its state',
  "an invoke's self as a target": 'send to the id of the invoke',
  'self._parent for more than send()': "pass the data as the invoke's input",
};

export function unsupported(feature: keyof typeof ALTERNATIVES, where: string): Error {
  const instead = ALTERNATIVES[feature];
  return usage(`${where} uses ${feature}, which a system does not support; ${instead}`);
}

/** Throws `USAGE`, and names the state. `owner` names the actor or the family. */
export function assertRunnable(
  owner: string,
  { machine, persist }: { readonly machine: AnyStateMachine; readonly persist?: boolean },
): void {
  for (const state of nodesOf(machine).values()) {
    const place = state.parent ? `the state '${state.path.join('.')}'` : 'the machine';
    const where = `${place} of ${owner}`;
    for (const action of actionsOf(state)) checkAction(action, machine, where);
    checkInvokes(state, where);
    if (persist) checkInvokeIds(state, where);
  }
}

/** XState ignores a missing action or actor, and treats a missing delay as none. */
export function unimplemented(kind: string, name: string, where: string): Error {
  return usage(`${where} uses the ${kind} '${name}', which is missing; add it to setup()`);
}

const invokes = new WeakMap<AnyStateMachine, AnyStateNode['invoke']>();

/** The invokes of all states of a machine. */
export function invokesOf(machine: AnyStateMachine): AnyStateNode['invoke'] {
  return getOrAdd(invokes, machine, () =>
    [...nodesOf(machine).values()].flatMap((it) => it.invoke),
  );
}

/** The position of an invoke's declaration in `invokesOf`. */
export function indexOfInvoke(machine: AnyStateMachine, { id, src }: Invoke): number {
  return invokesOf(machine).findIndex((it) => it.id === id && it.src === src);
}

export function hasOnSnapshot(machine: AnyStateMachine, { id, src }: Invoke): boolean {
  return invokesOf(machine).some((it) => it.id === id && it.src === src && it.onSnapshot);
}

/** Whether a string as the target of `sendTo` is the id of one of the machine's invokes. */
export function namesInvoke(machine: AnyStateMachine, target: string): boolean {
  return invokesOf(machine).some(({ id }) => target === id || target === `#_${id}`);
}

/**
 * Returns an error if the machine's XState runs actions itself, instead of passing them to the
 * actor. Such a release has no version at run time, so this function tries an action.
 */
export function oldXStateError(machine: AnyStateMachine, where: string): Error | undefined {
  let isPassed = false;
  const scope = {
    self: {},
    system: { _sendInspectionEvent: () => {} },
    defer: () => {},
    actionExecutor: () => (isPassed = true),
  };
  const Machine = machine.root.machine.constructor as new (config: object) => AnyStateMachine;
  new Machine({ entry: () => {} }).getInitialSnapshot(scope as never);
  if (isPassed) return undefined;
  const install = `run 'npm install xstate@^${XSTATE_VERSION}'`;
  return usage(`${where} was made with a version of XState that is too old; ${install}`);
}

function checkAction(action: unknown, machine: AnyStateMachine, where: string): void {
  const { implementations } = machine;
  const name = typeof action === 'string' ? action : (action as { type: string }).type;
  const implementation = typeof action === 'function' ? action : implementations.actions[name];
  if (implementation === undefined) throw unimplemented('action', name, where);
  const { type, to, delay } = implementation as { type?: string; to?: unknown; delay?: unknown };
  if (type === 'xstate.spawnChild') throw unsupported('spawnChild', where);
  if (to === '#_parent') throw unsupported('sendParent', where);
  if (typeof to === 'string' && to !== '#_internal' && !namesInvoke(machine, to)) {
    throw unsupported('sendTo or forwardTo without peer()', where);
  }
  if (typeof delay === 'string' && implementations.delays[delay] === undefined) {
    throw unimplemented('delay', delay, where);
  }
}

function checkInvokes(state: AnyStateNode, where: string): void {
  for (const { src, systemId } of state.invoke) {
    const logic = catalogOf(state.machine).get(String(src));
    if (logic === undefined) throw unimplemented('actor logic', String(src), where);
    if (kindOf(logic) === 'machine') throw unsupported('a child machine', where);
    if (kindOf(logic) === 'reducer') throw unsupported('fromTransition', where);
    if (systemId !== undefined) throw unsupported('systemId', where);
  }
}

/**
 * XState names an invoke without an `id` by its position. If two of them also have no distinct
 * names of logic, a restart after swapping them would give each the stored input of the other.
 */
function checkInvokeIds(state: AnyStateNode, where: string): void {
  const unnamed = [state.config.invoke ?? []].flat().filter(({ id }) => id === undefined);
  const logics = new Set(unnamed.map(({ src }) => (typeof src === 'string' ? src : undefined)));
  if (logics.size === unnamed.length) return;
  const problem = 'has invokes that a restart could not tell apart';
  throw usage(`${where} ${problem}; give each of them an 'id'`);
}

/** XState does not mark its kinds of logic, but only a promise finishes on this event. */
export function isPromise(logic: AnyActorLogic): boolean {
  try {
    const resolved = { type: 'xstate.promise.resolve' };
    return logic.transition({ status: 'active' }, resolved, {} as never).status === 'done';
  } catch {
    return false;
  }
}
