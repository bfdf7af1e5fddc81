/** Finds the transitions that a step took, from the microsteps that a user's machine reports. */
import type { AnyMachineSnapshot, AnyTransitionDefinition } from 'xstate';
import { transitionsOf } from '../chart-model/extract.js';
import { pathOf } from '../chart-model/paths.js';
import type { TakenTransitions } from './record.js';

/** A longer step keeps its first microsteps, because a line of a trace has a limit. */
const MICROSTEPS_KEPT = 32;

interface Microstep {
  readonly snapshot: AnyMachineSnapshot;
  readonly transitions: readonly AnyTransitionDefinition[];
}

/** Returns undefined if the step took no transition, or if its actor reports none. */
export function takenOf(
  effects: readonly { readonly type: string }[],
): TakenTransitions[] | undefined {
  const microsteps = effects.filter(isMicrostep).slice(0, MICROSTEPS_KEPT);
  if (microsteps.length === 0) return undefined;
  return microsteps.map(({ snapshot, transitions }) => ({
    to: snapshot.value,
    transitions: transitions
      .filter((it) => hasArrived(it, snapshot))
      .map((it) => [pathOf(it.source.path), transitionsOf(it.source).indexOf(it)]),
  }));
}

/** An actor of `defineActor` may have an effect of its own with this type. */
function isMicrostep<Effect extends { readonly type: string }>(
  effect: Effect,
): effect is Effect & Microstep {
  return effect.type === 'microstep' && Object(effect).snapshot?._nodes !== undefined;
}

/** XState also reports a transition that one of another parallel region has preempted. */
function hasArrived({ target }: AnyTransitionDefinition, { _nodes }: AnyMachineSnapshot): boolean {
  return !target?.length || target.some((it) => it.type === 'history' || _nodes.includes(it));
}
