/** Finds the arrows of an overview that the latest step with a visible transition took. */

import { getOrAdd } from '../../../../actors/get-or-add.js';
import { isWithin } from '../../../runtime/chart-model/paths.js';
import type { Overview, OverviewTransition } from '../../charts/overview.js';
import { activePaths, arrowsTaken } from '../../charts/taken.js';
import { eventName } from '../../system-sim/words.js';
import type { Change } from './chart-scene.js';
import { changeText } from './system-text.js';

type Arrows = Overview['arrows'];

export interface LastTaken {
  readonly arrows: Arrows;
  /** The transitions, if the actor has reported them. Some change no state and have no arrow. */
  readonly transitions?: readonly OverviewTransition[];
  /** For example `n2: candidate → leader (wins majority)`. Empty if no arrow was taken. */
  readonly text: string;
}

/** `changes` are ordered newest first. A change inside a collapsed state has no arrow. */
export function lastTaken(overview: Overview, changes: readonly Change[]): LastTaken {
  if (changes[0]?.isExact) return reportedStep(overview, changes[0]);
  const newest = changes.find((it) => hopsOf(overview, it).length > 0);
  const together = changes.filter(
    (it) => it === newest || (it.step !== undefined && it.step === newest?.step),
  );
  const paths = new Map<string, Hop[]>();
  for (const change of together.reverse()) {
    for (const hop of hopsOf(overview, change)) getOrAdd(paths, change.label, () => []).push(hop);
  }
  const texts = [...paths].map(([label, hops]) => {
    const reasons = hops.flatMap(({ reason }) => reason || []);
    return stepText(
      label,
      pathText(
        overview,
        hops.map(({ arrow }) => arrow),
      ),
      reasons,
    );
  });
  return { arrows: [...paths.values()].flat().map(({ arrow }) => arrow), text: texts.join('; ') };
}

function stepText(label: string, path: string, reasons: readonly string[]): string {
  return `${label}: ${path}${reasons.length === 0 ? '' : ` (${reasons.join(', then ')})`}`;
}

function pathText({ states }: Overview, arrows: Arrows): string {
  const keyOf = (path: string) => states.find((it) => it.path === path)?.key ?? path;
  const parts = arrows.map((arrow, at) => {
    // The arrows of parallel regions do not form one path.
    const start = `${at === 0 ? '' : ', '}${keyOf(arrow.from)}`;
    return `${arrows[at - 1]?.to === arrow.from ? '' : start} → ${keyOf(arrow.to)}`;
  });
  return parts.join('');
}

/** Shows the transitions that a user's actor has reported. */
function reportedStep(overview: Overview, change: Change): LastTaken {
  const { label, taken } = change;
  if (change.ignored !== undefined) return { arrows: [], text: `${label} ${change.ignored}` };
  if (taken === undefined) return unreportedStep(overview, change);
  const listed = [overview, ...overview.states].flatMap(({ events = [] }) => events);
  const drawn = [...overview.arrows.flatMap((it) => it.transitions), ...listed];
  const arrows: Arrows[number][] = [];
  const transitions: OverviewTransition[] = [];
  for (const [at, microstep] of taken.entries()) {
    const active = activePaths(taken[at - 1]?.to ?? change.from);
    for (const [source, index] of microstep.transitions) {
      const isIt = (it: OverviewTransition) => it.source === source && it.index === index;
      // A parent's transition has an arrow from each child that inherits it.
      const starts = ({ from }: Arrows[number]) => isWithin(source, from) || active.includes(from);
      arrows.push(...overview.arrows.filter((it) => it.transitions.some(isIt) && starts(it)));
      transitions.push(...drawn.filter(isIt).slice(0, 1));
    }
  }
  const reasons = transitions.flatMap(({ phrase }) => phrase || []);
  const path = pathText(overview, arrows) || statesChanged(change);
  const text = path
    ? stepText(label, path, reasons)
    : `${label} handles ${reasons.join(', then ')}`;
  return { arrows, transitions, text };
}

/** An old recording has no transitions, and a busy actor omits steps. No guard is named then. */
function unreportedStep(overview: Overview, change: Change): LastTaken {
  const { label, event } = change;
  const inferred = event === undefined ? [] : arrowsTaken(overview, { ...change, event });
  const isGuarded = inferred.some(({ transition }) => transition.guard !== undefined);
  const arrows = isGuarded ? [] : inferred.map(({ arrow }) => arrow);
  return { arrows, text: stepText(label, statesChanged(change), event ? [eventName(event)] : []) };
}

/** Returns an empty text if the states are the same. */
function statesChanged({ from, to }: Change): string {
  return from === null || to === null ? '' : changeText(from, to);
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
