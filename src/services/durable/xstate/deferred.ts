/**
 * The parts of an upgrade that can reach plain actions: the start of a child machine, and the
 * `onDone` and `always` transitions. A load holds no lock, so it adds them as overdue timers.
 */
import type { AnyActorLogic, AnyStateMachine, AnyStateNode } from 'xstate';
import { catalogOf, childrenOf, machineSnapshotOf } from '../../../runtime/xstate/internals.js';
import { type Actor, newAdaptedActor } from './adapter.js';

/** The fields of such a timer. */
export const DEFERRED = { id: 'conclave.upgrade', startMicros: 0, delayMicros: 0 };
/** The type of the event that starts the invoked actor with the event's `id`. */
export const START_CHILD = 'xstate.durable.invoke';

export type InvokeDefinition = AnyStateNode['invoke'][number];

/** Starts an invoked actor, unless it exists or the parent has left the invoking state. */
export function startChild(parent: Actor, id: string): void {
  const nodes: readonly AnyStateNode[] = machineSnapshotOf(parent)._nodes;
  const definition = nodes.flatMap((it) => it.invoke).find((it) => it.id === id);
  if (definition === undefined || childrenOf(parent)[id] !== undefined) return;
  const { src, systemId, input, onSnapshot } = definition;
  const child = newAdaptedActor(logicOf(parent, definition), {
    ...{ id, src: String(src), parent, systemId, syncSnapshot: onSnapshot !== undefined },
    input: typeof input === 'function' ? input(argumentsOf(parent)) : input,
  });
  childrenOf(parent)[id] = child;
  child.start();
}

/** The argument of the delay and input functions that an upgrade calls. */
export function argumentsOf(self: Actor): never {
  const { context } = machineSnapshotOf(self);
  return { context, event: { type: 'xstate.migrate' }, self, system: self.system } as never;
}

export function logicOf(parent: Actor, { src }: InvokeDefinition): AnyActorLogic {
  const logic = catalogOf(parent.logic as AnyStateMachine).get(String(src));
  if (logic === undefined) throw new Error(`the machine does not implement the actor '${src}'`);
  return logic;
}
