/** Finds the arrows of an overview that a step of a running machine took. */

import { activePaths, isWithin } from '../../runtime/chart-model/paths.js';
import { matches, type Overview, type OverviewArrow, type OverviewTransition } from './overview.js';

export { activePaths };

/** One step of a machine. `from` and `to` are XState state values. */
export interface Step {
  readonly from: unknown;
  readonly to: unknown;
  readonly event: string;
  /** True if the step is known to have re-entered a state. State values do not show this. */
  readonly isReentered?: boolean;
}

export interface Taken {
  readonly arrow: OverviewArrow;
  readonly transition: OverviewTransition;
}

/**
 * Returns the shortest chain of arrows that explains each change of state in a step. The first
 * arrow of a chain has the step's event or is eventless, and the others need no external event.
 */
export function arrowsTaken({ states, arrows }: Overview, step: Step): Taken[] {
  const [before, after] = [new Set(activePaths(step.from)), new Set(activePaths(step.to))];
  const ways = arrows.flatMap((arrow) => {
    return arrow.transitions.map((transition): Taken => ({ arrow, transition }));
  });
  const caused = ways.filter(({ transition }) => matches(transition.event, step.event));
  const automatic = ways.filter(({ transition: { event } }) => {
    return event === undefined || event.startsWith('xstate.done.state.');
  });
  const isEntered = (path: string): boolean => {
    const state = states.find((it) => it.path === path);
    return after.has(state?.type === 'history' ? state.parent : path);
  };
  const isLoop = ({ arrow }: Taken): boolean => arrow.from === arrow.to;
  const isChange = ({ arrow }: Taken): boolean => !after.has(arrow.from) || !before.has(arrow.to);
  const firsts = [...caused, ...automatic].filter(({ arrow }) => before.has(arrow.from));
  let chains = firsts.filter((it) => !isLoop(it) && isChange(it)).map((it) => [it]);
  const taken: Taken[] = [];
  const isExplained = ({ arrow: { from } }: Taken): boolean =>
    taken.some(({ arrow }) => {
      return (isWithin(from, arrow.from) || isWithin(arrow.from, from)) && before.has(arrow.from);
    });
  for (let length = 1; length <= states.length && chains.length > 0; length++) {
    for (const chain of chains) {
      const [first, last] = [chain[0], chain.at(-1)] as [Taken, Taken];
      const hasLeft = !after.has(first.arrow.from) || !before.has(last.arrow.to);
      if (hasLeft && isEntered(last.arrow.to) && !isExplained(first)) taken.push(...chain);
    }
    chains = extended(chains, automatic).filter(([first]) => !isExplained(first as Taken));
  }
  if (taken.length > 0 || step.isReentered !== true) return taken;
  return firsts.filter((it) => isLoop(it) && after.has(it.arrow.to)).slice(0, 1);
}

/** Extends each chain by one arrow, keeping one chain for each pair of ends. */
function extended(chains: readonly Taken[][], automatic: readonly Taken[]): Taken[][] {
  const longer = new Map<string, Taken[]>();
  for (const chain of chains) {
    const [first, last] = [chain[0], chain.at(-1)] as [Taken, Taken];
    for (const next of automatic) {
      const { from, to } = next.arrow;
      const ends = JSON.stringify([first.arrow.from, to]);
      const isNext = isWithin(last.arrow.to, from) || isWithin(from, last.arrow.to);
      if (isNext && !longer.has(ends)) longer.set(ends, [...chain, next]);
    }
  }
  return [...longer.values()];
}
