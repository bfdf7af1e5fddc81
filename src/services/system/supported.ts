/**
 * The features of XState that the actors of a system refuse. `assertRunnable` finds those that a
 * machine declares. The others appear only inside functions, and are refused when they run.
 */
import type { AnyActorLogic, AnyStateMachine, AnyStateNode } from 'xstate';
import { getOrAdd } from '../../../actors/get-or-add.js';
import { actionsOf } from '../../../actors/unsupported-features.js';
import { usage } from '../../runtime/support/errors.js';
import { catalogOf, nodesOf, XSTATE_VERSION } from '../../runtime/xstate/internals.js';
import { logicsOf, machinesOf } from './logics.js';

/** The fields of a pending invoke that lead to its declaration. */
interface Invoke {
  readonly id: string;
  readonly src: string;
  readonly child?: number;
  readonly isSynced?: boolean;
}

/** What to write instead of each feature. */
const ALTERNATIVES = {
  'children of an unknown version of XState': `run 'npm install xstate@${XSTATE_VERSION}'`,
  'sendParent without a parent': 'use sendTo(peer(name), event)',
  'sendTo or forwardTo without peer()':
    'make the target peer(name), member(family, key), sender, self, or a child or its id',
  'self.subscribe(), self.on() or self.stop()': 'subscribe or stop in the application',
  'the value or the result of a child':
    'keep it in the context, with onSnapshot, onDone or onError',
  'subscribe(), on() or stop() of a child': 'use onSnapshot or sendBack, or leave its state',
  "an invoke's self as a target": 'send to the id of the invoke',
  'self._parent for more than send()': "pass the data as the invoke's input",
};

/** One key for a whole machine would stand for all of its payments. */
export const NO_KEY = {
  get(): never {
    const remedy = 'call it inside the promise, as in fromPromise(({ self }) => …)';
    throw usage(`idempotencyKeyOf() needs the 'self' of an invoke, not of its machine; ${remedy}`);
  },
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
  for (const each of machinesOf(machine)) {
    const asChild = logicsOf(machine).find(({ logic }) => logic === each);
    const name = asChild && each !== machine && [...asChild.within, asChild.src].join('/');
    for (const state of nodesOf(each).values()) {
      const place = state.parent ? `the state '${state.path.join('.')}'` : 'the machine';
      const where = `${place} of ${name ? `the child '${name}' of ` : ''}${owner}`;
      const role = { persist: persist === true, hasParent: asChild !== undefined };
      for (const action of actionsOf(state)) checkAction(action, each, where, role);
      checkInvokes(state, where);
      if (persist) checkInvokeIds(state, where);
    }
  }
}

export function unnamedLogicError(where: string): Error {
  const problem = `${where} spawns logic without a name, which a restart could not find again`;
  const edit = "write setup({ actors: { worker: LOGIC } }), and spawn('worker') for spawn(LOGIC)";
  return usage(`${problem}; ${edit}. The same goes for spawnChild`);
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

/** The position of an invoke's declaration in `invokesOf`. All children share the next one. */
export function indexOfInvoke(machine: AnyStateMachine, { id, src, child }: Invoke): number {
  if (child !== undefined) return invokesOf(machine).length;
  return invokesOf(machine).findIndex((it) => it.id === id && it.src === src);
}

export function hasOnSnapshot(machine: AnyStateMachine, { id, src, isSynced }: Invoke): boolean {
  if (isSynced !== undefined) return isSynced;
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

function checkAction(
  action: unknown,
  machine: AnyStateMachine,
  where: string,
  { persist, hasParent }: { readonly persist: boolean; readonly hasParent: boolean },
): void {
  const { implementations } = machine;
  const name = typeof action === 'string' ? action : (action as { type: string }).type;
  const implementation = typeof action === 'function' ? action : implementations.actions[name];
  if (implementation === undefined) throw unimplemented('action', name, where);
  const { type, to, delay, src } = Object(implementation);
  if (type === 'xstate.spawnChild' && typeof src === 'string') {
    if (implementations.actors[src] === undefined) throw unimplemented('actor logic', src, where);
  } else if (type === 'xstate.spawnChild' && persist) {
    if (!Object.values(implementations.actors).includes(src as never))
      throw unnamedLogicError(where);
  }
  if (to === '#_parent' && !hasParent) throw unsupported('sendParent without a parent', where);
  const isId = typeof to === 'string' && to !== '#_internal' && to !== '#_parent';
  if (isId && !namesInvoke(machine, to) && !maySpawn(machine)) {
    throw unsupported('sendTo or forwardTo without peer()', where);
  }
  if (typeof delay === 'string' && implementations.delays[delay] === undefined) {
    throw unimplemented('delay', delay, where);
  }
}

/** Whether the machine has `spawnChild`, or a function that could spawn a child. */
function maySpawn(machine: AnyStateMachine): boolean {
  if (typeof machine.root.machine.config.context === 'function') return true;
  const inline = [...nodesOf(machine).values()].flatMap(actionsOf);
  return [...inline, ...Object.values(machine.implementations.actions)].some((action) => {
    return /^xstate\.(assign|enqueueActions|spawnChild)$/.test(Object(action).type);
  });
}

function checkInvokes(state: AnyStateNode, where: string): void {
  for (const { src } of state.invoke) {
    const logic = catalogOf(state.machine).get(String(src));
    if (logic === undefined) throw unimplemented('actor logic', String(src), where);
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

/** Returns a function that throws the error of `unsupported`. */
export function refusing(feature: Parameters<typeof unsupported>[0], where: string): () => never {
  return () => {
    throw unsupported(feature, where);
  };
}
