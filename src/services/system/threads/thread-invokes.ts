/** Runs an invoked promise, callback or observable for real, as a child of a stand-in parent. */
import {
  type AnyActorLogic,
  type AnyEventObject,
  type AnyStateMachine,
  createEmptyActor,
} from 'xstate';
import { type Actor, catalogOf, newActor } from '../../../runtime/xstate/internals.js';
import type { KeyedActor } from '../../../runtime/xstate/invoke-key.js';
import type { InvokeListener, RunningInvoke } from '../host.js';
import type { Invoke } from '../storage/records.js';
import { hasOnSnapshot, isPromise, unsupported } from '../supported.js';

/** `onCleanupError` receives the exception of a cleanup function. */
export function startInvoke(
  machine: AnyStateMachine,
  invoke: Invoke,
  listener: InvokeListener,
  onCleanupError: (error: unknown) => void,
): RunningInvoke {
  const { id, src, input } = invoke;
  const logic = catalogOf(machine).get(src) as AnyActorLogic;
  let isStopped = false;
  const stop = (): void => {
    if (isStopped) return;
    isStopped = true;
    try {
      // XState runs no cleanup for a callback whose listener has thrown.
      if (child.getSnapshot().status !== 'error') child._stop();
      else
        logic.transition(child.getSnapshot(), { type: 'xstate.stop' }, child._actorScope as never);
    } catch (error) {
      onCleanupError(error);
    }
  };
  const receive = (event: AnyEventObject): void => {
    const { status, output, error } = child.getSnapshot();
    if (isStopped) {
      if (event.type === `xstate.error.actor.${id}`) onCleanupError(error);
    } else if (status === 'active') listener.send(event);
    else {
      if (status === 'error') stop();
      isStopped = true;
      listener.settle(status === 'error' ? { error } : { output });
    }
  };
  const refuse = (): never => {
    throw unsupported('self._parent for more than send()', `the invoke '${id}'`);
  };
  const refused = { getSnapshot: refuse, subscribe: refuse, on: refuse };
  const { system } = createEmptyActor();
  const parent = { system, _send: receive, send: receive, ...refused } as unknown as Actor;
  const syncSnapshot = hasOnSnapshot(machine, invoke);
  const child = newActor(logic, { id, input, parent, syncSnapshot });
  (child as KeyedActor).idempotencyKey = invoke.key;
  child.start();
  return { isPromise: isPromise(logic), send: (event) => isStopped || child.send(event), stop };
}
