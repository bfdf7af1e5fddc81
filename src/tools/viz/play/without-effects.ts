/** Removes the side effects of actors: those of a run, and those that a module starts itself. */
import * as xstate from 'xstate';
import { isMachine } from '../../../runtime/chart-model/extract.js';
import { STUB } from './stub-actor.js';

interface Action {
  readonly type: string;
  readonly params: unknown;
}

/** The private members of an XState actor that the player replaces. */
export interface Internals {
  logic: xstate.AnyActorLogic;
  readonly _actorScope: { actionExecutor(action: Action): void };
}

/** These built-in actions affect only other actors. */
const INTERNAL_ACTION = /^xstate\.(raise|sendTo|cancel|spawnChild|stopChild)$/;

/** Call this before the actor computes its initial snapshot. `onSkip` gets each plain action. */
export function removeEffects(actor: Internals, onSkip: (action: Action) => void): void {
  const { logic, _actorScope: scope } = actor;
  // A reducer has no `start`. It is pure, so it runs unchanged.
  if (!isMachine(logic) && logic.start !== undefined) actor.logic = STUB;
  const execute = scope.actionExecutor;
  scope.actionExecutor = (action) => (INTERNAL_ACTION.test(action.type) ? execute : onSkip)(action);
}

/** The `createActor` that a user's module gets from `xstate`. */
export function createActor(logic: xstate.AnyActorLogic, options?: object): xstate.AnyActorRef {
  const actor = xstate.createActor(logic, {
    ...options,
    clock: { setTimeout: () => 0, clearTimeout: () => {} },
    inspect({ type, actorRef }) {
      if (type === '@xstate.actor') removeEffects(actorRef as unknown as Internals, () => {});
    },
  });
  // Without an observer, XState would throw the actor's error from a timer.
  actor.subscribe({ error: () => {} });
  return actor;
}
