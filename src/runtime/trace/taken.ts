/** Finds the transitions that a step took, from the microsteps that a user's machine reports. */
import type { AnyMachineSnapshot, AnyStateNode, AnyTransitionDefinition } from 'xstate';
import { pathOf } from '../chart-model/paths.js';
import { transitionsOf } from '../xstate/transitions.js';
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
  return takenIn(effects.filter(isMicrostep));
}

/** Like `takenOf`, for the microsteps of one machine. */
export function takenIn(microsteps: readonly Microstep[]): TakenTransitions[] | undefined {
  if (microsteps.length === 0) return undefined;
  return microsteps.slice(0, MICROSTEPS_KEPT).map(({ snapshot, transitions }) => ({
    to: snapshot.value,
    transitions: withoutPreempted(transitions).map((it) => [
      pathOf(it.source.path),
      transitionsOf(it.source).indexOf(it),
    ]),
  }));
}

/** An actor of `defineActor` may have an effect of its own with this type. */
function isMicrostep<Effect extends { readonly type: string }>(
  effect: Effect,
): effect is Effect & Microstep {
  return effect.type === 'microstep' && Object(effect).snapshot?._nodes !== undefined;
}

/**
 * XState also reports a transition that one of another parallel region has preempted. Of two that
 * leave a common state, the first wins, unless the second starts inside the source of the first.
 */
function withoutPreempted(all: readonly AnyTransitionDefinition[]): AnyTransitionDefinition[] {
  let taken: AnyTransitionDefinition[] = [];
  for (const transition of all) {
    const rivals = taken.filter((it) => leaveCommonState(it, transition));
    if (!rivals.every(({ source }) => isBelow(transition.source, source))) continue;
    taken = [...taken.filter((it) => !rivals.includes(it)), transition];
  }
  return taken;
}

function leaveCommonState(...transitions: readonly AnyTransitionDefinition[]): boolean {
  const [a, b] = transitions.map(domainOf);
  return a !== undefined && b !== undefined && (a === b || isBelow(a, b) || isBelow(b, a));
}

/** The transition leaves all active states below this one. Undefined if it leaves none. */
function domainOf({
  source,
  target = [],
  reenter,
}: AnyTransitionDefinition): AnyStateNode | undefined {
  if (target.length === 0) return undefined;
  if (!reenter && target.every((it) => it === source || isBelow(it, source))) {
    return source.type === 'atomic' ? undefined : source;
  }
  let domain = source.parent ?? source;
  while (domain.parent && !target.every((it) => isBelow(it, domain))) domain = domain.parent;
  return domain;
}

function isBelow({ parent }: AnyStateNode, ancestor: AnyStateNode): boolean {
  return parent !== undefined && (parent === ancestor || isBelow(parent, ancestor));
}
