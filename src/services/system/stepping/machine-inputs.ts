/**
 * Turns a restart, a timer or the result of an invoke into the events of a machine.
 * `MachineInstance` and the exhaustive search both use this file, so they take the same steps.
 */
import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import type { Address } from '../../../../actors/ports.js';
import { namesEvent } from '../../../runtime/xstate/snapshots.js';
import { addressed, type Child, childTableOf, START_CHILDREN } from '../child-table.js';
import type { SystemActor } from '../define.js';
import { RESTORED } from '../messaging/messages.js';
import { withSender } from '../messaging/peers.js';
import type { ActorState, Outcome } from '../storage/records.js';
import { type Invoke, keepsDeadlines, type Timer } from '../storage/records.js';
import type { MachineStepper, StepperHost } from './stepper.js';

/** The restart event, or the name of a timer that has missed its deadline. */
export type RestartInput = { readonly event: AnyEventObject } | { readonly timer: string };

/**
 * Yields the inputs that a restored machine handles before any other, and before its invokes start.
 * The caller must handle each input before it asks for the next, because a step can cancel a timer.
 */
export function* restartInputs(
  stepper: MachineStepper,
  { spec, host }: { readonly spec: SystemActor; readonly host: Pick<StepperHost, 'unixMs'> },
): Generator<RestartInput> {
  const table = childTableOf(stepper.snapshot);
  const start =
    table && stepper.timers.entries().find(([, it]) => it.event.type === START_CHILDREN);
  if (start !== undefined) yield { timer: start[0] };
  const { snapshot } = stepper;
  if (snapshot.status === 'active' && namesEvent(snapshot, RESTORED)) {
    yield { event: { type: RESTORED } };
  }
  for (const { ref } of table?.byNumber.values() ?? []) {
    const child = childTableOf(stepper.snapshot)?.byNumber.get(ref.$child);
    if (child?.ref.id === ref.id && childHandlesRestart(child)) {
      yield { event: addressed({ to: ref, event: { type: RESTORED } }) };
    }
  }
  if (!keepsDeadlines(spec)) return;
  const nowMs = host.unixMs();
  const overdue = [...stepper.timers]
    .filter(([, { attempt }]) => attempt !== 'timeout')
    .map(([name, { dueMs = Infinity }]) => ({ name, dueMs }))
    .filter(({ dueMs }) => dueMs <= nowMs)
    .sort((a, b) => a.dueMs - b.dueMs);
  for (const { name } of overdue) if (stepper.timers.has(name)) yield { timer: name };
}

/** Whether `restartInputs` would yield anything but overdue timers. */
export function handlesRestart({ snapshot, timers }: ActorState): boolean {
  if (timers.some((it) => it.event.type === START_CHILDREN)) return true;
  if (snapshot.status === 'active' && namesEvent(snapshot, RESTORED)) return true;
  return childTableOf(snapshot)?.byNumber.values().some(childHandlesRestart) === true;
}

function childHandlesRestart({ kind, phase, snapshot }: Child): boolean {
  const isRunning = kind === 'machine' && phase === 'running';
  return isRunning && namesEvent(snapshot as AnyMachineSnapshot, RESTORED);
}

/** Returns the event for the machine `self`. Undefined means that `sendDelayed` must send it. */
export function eventOfTimer(timer: Timer, self: Address): AnyEventObject | undefined {
  const { event, to, invoke, child } = timer;
  if (child !== undefined && invoke === undefined) return addressed({ to: child, event });
  if (to === self) return withSender({ ...event }, self);
  return to === undefined && invoke === undefined ? event : undefined;
}

/** Ends an invoke. Returns the event for the machine, unless the machine is in a final state. */
export function settleInvoke(
  stepper: MachineStepper,
  invoke: Invoke,
  outcome: Outcome,
): AnyEventObject | undefined {
  stepper.takeInvoke(invoke);
  if (stepper.snapshot.status !== 'active') return undefined;
  const type = `xstate.${'error' in outcome ? 'error' : 'done'}.actor.${invoke.id}`;
  const event = { type, ...outcome, actorId: invoke.id };
  return invoke.child === undefined
    ? event
    : addressed({ to: invoke.child, event, isOutcome: true });
}
