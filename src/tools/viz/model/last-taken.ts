/** Finds the arrows of an overview that the latest visible state change took. */
import type { Overview } from '../../charts/overview.js';
import { activePaths, arrowsTaken } from '../../charts/taken.js';
import type { Change } from './chart-scene.js';

type Arrows = Overview['arrows'];

export interface LastTaken {
  readonly arrows: Arrows;
  /** For example `n2: candidate → leader (wins majority)`. Empty if no arrow was taken. */
  readonly text: string;
}

/** `changes` are ordered newest first. A change inside a collapsed state has no arrow. */
export function lastTaken(overview: Overview, changes: readonly Change[]): LastTaken {
  const keyOf = (path: string) => overview.states.find((it) => it.path === path)?.key ?? path;
  for (const change of changes) {
    const { from, to, event, label } = change;
    const exact = event === undefined ? [] : arrowsTaken(overview, { from, to, event });
    const candidates = exact.length > 0 ? [] : arrowsInto(overview, change);
    const arrows = exact.length > 0 ? exact.map(({ arrow }) => arrow) : candidates.slice(0, 1);
    const [first, last] = [arrows[0], arrows.at(-1)];
    if (first === undefined || last === undefined) continue;
    const reason = candidates.length === 1 ? last.phrase : exact.at(-1)?.transition.phrase;
    const states = `${label}: ${keyOf(first.from)} → ${keyOf(last.to)}`;
    return { arrows, text: reason === undefined ? states : `${states} (${reason})` };
  }
  return { arrows: [], text: '' };
}

/**
 * Returns the arrows that may have led into the new state. This is needed if the event is unknown,
 * or if a sample of a live system has skipped states.
 */
function arrowsInto({ arrows }: Overview, { from, to, event }: Change): Arrows {
  const [before, after] = [new Set(activePaths(from)), new Set(activePaths(to))];
  const entering = arrows.filter((it) => {
    return after.has(it.to) && !before.has(it.to) && it.from !== it.to;
  });
  const caused = entering.filter(({ transitions }) => {
    return event !== undefined && transitions.some((it) => it.event === event);
  });
  const direct = entering.filter((it) => before.has(it.from));
  return [caused, direct, entering].find(({ length }) => length > 0) ?? [];
}
