/**
 * Lays out a simplified chart for the visualizer, with states and transitions but no actions or
 * descriptions. Each parallel region becomes a separate drawing.
 */
import type { Chart } from '../../../machines/chart.js';
import { chartModel } from '../../runtime/chart-model/extract.js';
import {
  allTargets,
  type StateModel,
  statesOf,
  type TransitionModel,
} from '../../runtime/chart-model/model.js';
import { isInside } from '../../runtime/chart-model/paths.js';
import { layoutChart } from './layout.js';
import { checkDrawable } from './limits.js';
import type { ChartLayout } from './placed.js';

/** A blank line that reserves space in each state for the visualizer's actor badges. */
const BADGE_SPACE = '\u00a0'.repeat(19);

/**
 * Lays out a chart without its actions, timers and descriptions. Returns one layout per independent
 * parallel region, or a single layout. State paths are those of the whole chart.
 *
 * @example
 * const drawings = (await layoutOutline(chart)).map(toSvg);
 */
export async function layoutOutline(chart: Chart): Promise<readonly ChartLayout[]> {
  const { name, root } = chartModel(chart);
  checkDrawable({ name, root });
  const outline = outlineOf(root);
  const roots = hasIndependentRegions(outline) ? outline.states : [outline];
  return Promise.all(roots.map((part) => layoutChart({ name, root: part })));
}

/** The root's own transitions are not drawn, so they do not join its regions. */
function hasIndependentRegions({ type, states }: StateModel): boolean {
  if (type !== 'parallel') return false;
  return states.every((region) =>
    allTargets(statesOf(region)).every((target) => isInside(target, region.path)),
  );
}

function outlineOf(state: StateModel): StateModel {
  return {
    ...state,
    description: state.states.length === 0 ? BADGE_SPACE : '',
    timers: {},
    tags: [],
    entry: [],
    exit: [],
    states: state.states.map(outlineOf),
    transitions: mergedTransitions(state),
  };
}

/** Merges the transitions to each target into one, labelled with all their events. */
function mergedTransitions({ transitions }: StateModel): TransitionModel[] {
  const leaving = transitions.filter(({ target }) => target !== undefined);
  return [...Map.groupBy(leaving, ({ target }) => target)].map(([target, ways]) => {
    const names = ways.map(({ event, guard }) => event ?? `[${guard ?? 'always'}]`);
    const event = [...new Set(names)].join(', ');
    return { event, guard: undefined, actions: [], target, reenter: false };
  });
}
