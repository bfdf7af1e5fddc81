/**
 * The features of XState that the actors of a system refuse. `assertRunnable` finds those that a
 * machine declares. The others appear only inside functions, and are refused when they run.
 */
import type { AnyActorLogic, AnyStateMachine, AnyStateNode } from 'xstate';
import { actionsOf } from '../../../actors/unsupported-features.js';
import { usage } from '../../runtime/support/errors.js';
import { catalogOf, kindOf, nodesOf } from '../durable/xstate/internals.js';

const USE_ACTOR = "add the machine to the system's actors, and reach it with sendTo(peer(name))";

/** What to write instead of each feature. */
const ALTERNATIVES = {
  spawn: `invoke a promise, or ${USE_ACTOR}`,
  spawnChild: `invoke a promise, or ${USE_ACTOR}`,
  'a child machine': USE_ACTOR,
  'fromCallback, fromObservable or fromTransition':
    'invoke a promise, or let the application send the events',
  onSnapshot: 'use onDone and onError',
  systemId: 'use the names of the actors',
  sendParent: 'use sendTo(peer(name), event)',
  'sendTo or forwardTo without peer()': 'make the target peer(name), sender or self',
  'self.send() after its step': "invoke a promise, or use 'after'",
  'self.subscribe(), self.on() or self.stop()': 'subscribe or stop in the application',
};

export function unsupported(feature: keyof typeof ALTERNATIVES, where: string): Error {
  const instead = ALTERNATIVES[feature];
  return usage(`${where} uses ${feature}, which a system does not support; ${instead}`);
}

/** Throws `USAGE`, with the actor's name and the state. */
export function assertRunnable(
  actor: string,
  { machine, persist }: { readonly machine: AnyStateMachine; readonly persist?: boolean },
): void {
  for (const state of nodesOf(machine).values()) {
    const place = state.parent ? `the state '${state.path.join('.')}'` : 'the machine';
    const where = `${place} of the actor '${actor}'`;
    for (const action of actionsOf(state)) checkAction(action, machine, where);
    checkInvokes(state, where);
    if (persist) checkInvokeIds(state, where);
  }
}

/** XState ignores a missing action or actor, and treats a missing delay as none. */
export function unimplemented(kind: string, name: string, where: string): Error {
  return usage(`${where} uses the ${kind} '${name}', which is missing; add it to setup()`);
}

function checkAction(action: unknown, { implementations }: AnyStateMachine, where: string): void {
  const name = typeof action === 'string' ? action : (action as { type: string }).type;
  const implementation = typeof action === 'function' ? action : implementations.actions[name];
  if (implementation === undefined) throw unimplemented('action', name, where);
  const { type, to, delay } = implementation as { type?: string; to?: unknown; delay?: unknown };
  if (type === 'xstate.spawnChild') throw unsupported('spawnChild', where);
  if (to === '#_parent') throw unsupported('sendParent', where);
  if (typeof to === 'string' && to !== '#_internal') {
    throw unsupported('sendTo or forwardTo without peer()', where);
  }
  if (typeof delay === 'string' && implementations.delays[delay] === undefined) {
    throw unimplemented('delay', delay, where);
  }
}

function checkInvokes(state: AnyStateNode, where: string): void {
  for (const { src, onSnapshot, systemId } of state.invoke) {
    const logic = catalogOf(state.machine).get(String(src));
    if (logic === undefined) throw unimplemented('actor logic', String(src), where);
    if (kindOf(logic) === 'machine') throw unsupported('a child machine', where);
    if (!isPromise(logic))
      throw unsupported('fromCallback, fromObservable or fromTransition', where);
    if (onSnapshot !== undefined) throw unsupported('onSnapshot', where);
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
function isPromise(logic: AnyActorLogic): boolean {
  if (kindOf(logic) !== 'job') return false;
  try {
    const resolved = { type: 'xstate.promise.resolve' };
    return logic.transition({ status: 'active' }, resolved, {} as never).status === 'done';
  } catch {
    return false;
  }
}
