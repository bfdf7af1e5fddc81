/** Describes a step for a trace: its transitions, the part of each child, and a failed attempt. */
import type { AnyMachineSnapshot, AnyStateMachine } from 'xstate';
import type { Observation } from '../../../actors/actor.js';
import { messageOf } from '../../runtime/support/errors.js';
import type { StateValue, StepDetails } from '../../runtime/trace/record.js';
import { takenIn, takenOf } from '../../runtime/trace/taken.js';
import type { Snapshot } from '../../runtime/xstate/internals.js';
import { type Child, childTableOf, destinationOf } from './child-table.js';
import { logicsOf } from './logics.js';
import type { Effect, FailedAttempt } from './stepping/stepper.js';
import type { Invoke } from './storage/records.js';

/** A larger step keeps only its first parts, because a line of a trace has a limit. */
const KEPT = { children: 64, microsteps: 128, errorChars: 300 };

type Children = ReadonlyMap<number, Child>;
type Step = Omit<Observation, 'now'>;
type ChildStep = NonNullable<StepDetails['children']>[number];

/** Call this before the actor's next step. `event` replaces the type of a message for a child. */
export function detailsOf(step: Step): StepDetails & { readonly event?: string } {
  const taken = takenOf(step.effects);
  const [failed] = (step.effects as readonly Effect[]).flatMap((it) => {
    return (it.type === 'setTimer' && it.failed) || [];
  });
  const isError = step.event.type.startsWith('xstate.error.');
  return {
    ...(taken && { taken }),
    ...(isError && { error: errorText(Object(step.event).error) }),
    ...(failed && { retry: retryOf({ ...failed.invoke, ...failed }) }),
    ...treeDetailsOf(step),
  };
}

/** The fields of a failed attempt that its report to `onEvent` has too. */
export type AttemptReport = Pick<Invoke, 'id' | 'src'> & Omit<FailedAttempt, 'invoke' | 'error'>;

export function retryOf(report: AttemptReport): NonNullable<StepDetails['retry']> {
  const { id, src, attempt, maxAttempts, delayMs } = report;
  return { promise: src.startsWith('xstate.') ? id : src, attempt, maxAttempts, delayMs };
}

export function errorText(error: unknown): string {
  const text = messageOf(error);
  return text.length > KEPT.errorChars ? `${text.slice(0, KEPT.errorChars)}…` : text;
}

function treeDetailsOf(step: Step): StepDetails & { readonly event?: string } {
  const root = step.after as AnyMachineSnapshot;
  const before = childTableOf(step.before as AnyMachineSnapshot)?.byNumber;
  const after = childTableOf(root)?.byNumber;
  const microsteps = (step.effects as readonly Effect[]).filter(
    (it) => it.type === 'childMicrostep',
  );
  if (before === undefined && after === undefined && microsteps.length === 0) return {};
  // A child may start and end within the step. No two children of one step have the same number.
  const passing = microsteps.map(({ child }) => [child.ref.$child, child] as const);
  const all = new Map([...(before ?? []), ...passing, ...(after ?? [])]);
  const stepped = new Set(passing.map(([number]) => number));
  const transitions = microsteps
    .filter((it) => it.transitions.length > 0)
    .slice(0, KEPT.microsteps);
  const children: ChildStep[] = [];
  for (const [number, { kind, ref }] of all) {
    const earlier = before?.get(number);
    const isRunning = after?.get(number)?.phase === 'running';
    const hasMoved = stepped.has(number) || (earlier?.phase === 'running' && !isRunning);
    if (kind === 'job' || !hasMoved || children.length === KEPT.children) continue;
    // Only the reference of a child that the table has dropped still has its last snapshot.
    const last: Snapshot = after?.get(number)?.snapshot ?? Object(ref).getSnapshot();
    const taken = takenIn(transitions.filter(({ child }) => child.ref.$child === number) as never);
    children.push({
      path: childPathOf(root.machine, all, number) as string,
      from: earlier === undefined ? null : stateValueOf(earlier.snapshot),
      to: stateValueOf(last),
      ...(taken && { taken }),
      ...(!isRunning && { end: endOf(last) }),
    });
  }
  const { to, event, isOutcome } = destinationOf(step.event) ?? {};
  const target = typeof to === 'object' ? to.$child : to;
  const number = isOutcome ? all.get(target as number)?.parent : target;
  const receiver = childPathOf(root.machine, all, number);
  return {
    ...(event && { event: event.type }),
    ...(receiver !== undefined && { receiver }),
    ...(children.length > 0 && { children }),
  };
}

/** A reducer has no states. */
export function stateValueOf(snapshot: Snapshot | undefined): StateValue {
  return Object(snapshot).value ?? {};
}

/** Says how a child that no longer runs has ended. */
export function endOf(snapshot: Snapshot | undefined): NonNullable<ChildStep['end']> {
  const status = snapshot?.status;
  return status === 'done' || status === 'error' ? status : 'stopped';
}

/**
 * Names a child for people, as in `tea/payment`. The name of the logic replaces an id that XState
 * has generated, unless several states invoke that logic. Undefined stands for the root.
 */
export function childPathOf(
  root: AnyStateMachine,
  children: Children | undefined,
  number: number | undefined,
): string | undefined {
  const child = number === undefined ? undefined : children?.get(number);
  if (child === undefined) return undefined;
  const { ref, src, parent } = child;
  const isNamedByLogic =
    /^\d+\./.test(ref.id) &&
    !src?.startsWith('xstate.') &&
    logicsOf(root).some((it) => it.src === src && it.ids.join() === ref.id);
  const name = isNamedByLogic ? src : ref.id;
  const above = childPathOf(root, children, parent);
  return above === undefined ? name : `${above}/${name}`;
}
