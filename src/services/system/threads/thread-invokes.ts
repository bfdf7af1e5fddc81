/** Runs an invoked promise, callback or observable for real, as a child of a stand-in parent. */
import {
  type AnyActorLogic,
  type AnyEventObject,
  type AnyStateMachine,
  createEmptyActor,
} from 'xstate';
import { type Actor, newActor } from '../../../runtime/xstate/internals.js';
import type { KeyedActor } from '../../../runtime/xstate/invoke-key.js';
import type { TracedActor } from '../history/trace-context.js';
import type { InvokeListener, RunningInvoke } from '../host.js';
import { logicOf } from '../logics.js';
import type { Invoke } from '../storage/records.js';
import { hasOnSnapshot, isPromise, unsupported } from '../supported.js';
import type { CrashListener, InvokeCrashes } from './invoke-crashes.js';

interface InvokeFailures {
  /** Receives the exceptions of an invoke that has ended, such as that of its cleanup function. */
  report(problem: string, error: unknown): void;
  readonly crashes?: InvokeCrashes | undefined;
}

export function startInvoke(
  machine: AnyStateMachine,
  invoke: Invoke,
  listener: InvokeListener,
  { report, crashes }: InvokeFailures,
): RunningInvoke {
  const { id, input } = invoke;
  const logic = logicOf(machine, invoke) as AnyActorLogic;
  let isStopped = false;
  const onCleanupError = (error: unknown): void => report(`the cleanup of '${id}' threw`, error);
  const crashListener: CrashListener = {
    onException: (error) => {
      if (!isStopped) listener.crash?.(error);
      else report(`code that the invoke '${id}' started has thrown after that invoke's end`, error);
    },
    onExit: () => listener.exit?.(),
  };
  const run = (code: () => void): void => (crashes ? crashes.run(crashListener, code) : code());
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
  const getAll = () => listener.namedChildren?.() ?? {};
  const get = (name: string) => (Object.hasOwn(getAll(), name) ? getAll()[name] : undefined);
  Object.assign(system, { get, getAll });
  const parent = { system, _send: receive, send: receive, ...refused } as unknown as Actor;
  const syncSnapshot = hasOnSnapshot(machine, invoke);
  const child = newActor(logic, { id, input, parent, syncSnapshot });
  (child as KeyedActor).idempotencyKey = invoke.key;
  (child as TracedActor).traceparent = invoke.traceparent;
  run(() => child.start());
  return {
    isPromise: isPromise(logic),
    send: (event) => isStopped || run(() => child.send(event)),
    stop: () => run(stop),
  };
}
