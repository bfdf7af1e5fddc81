/** Finds the arrows of an overview that the latest step with a visible transition took. */
import { getOrAdd } from '../../../../actors/get-or-add.js';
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
  const newest = changes.find((it) => hopsOf(overview, it).length > 0);
  const together = changes.filter(
    (it) => it === newest || (it.step !== undefined && it.step === newest?.step),
  );
  const paths = new Map<string, Hop[]>();
  for (const change of together.reverse()) {
    for (const hop of hopsOf(overview, change)) getOrAdd(paths, change.label, () => []).push(hop);
  }
  const texts = [...paths].map(([label, hops]) => {
    const states = hops.map(({ arrow }, at) => {
      // The arrows of parallel regions do not form one path.
      const start = `${at === 0 ? '' : ', '}${keyOf(arrow.from)}`;
      return `${hops[at - 1]?.arrow.to === arrow.from ? '' : start} → ${keyOf(arrow.to)}`;
    });
    const reasons = hops.flatMap(({ reason }) => reason || []).join(', then ');
    return `${label}: ${states.join('')}${reasons && ` (${reasons})`}`;
  });
  return { arrows: [...paths.values()].flat().map(({ arrow }) => arrow), text: texts.join('; ') };
}

interface Hop {
  readonly arrow: Arrows[number];
  /** Undefined if several arrows could explain the change. */
  readonly reason: string | undefined;
}

function hopsOf(overview: Overview, change: Change): Hop[] {
  const { event, reason } = change;
  const exact = event === undefined ? [] : arrowsTaken(overview, { ...change, event });
  if (exact.length > 0) {
    return exact.map(({ arrow, transition }) => ({ arrow, reason: reason ?? transition.phrase }));
  }
  const [arrow, other] = arrowsInto(overview, change);
  return arrow === undefined ? [] : [{ arrow, reason: other ? undefined : arrow.phrase }];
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
