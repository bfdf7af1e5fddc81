/** Reduces the overview of a chart for beginners to its states and arrows. */
import type { ChartModel } from '../../runtime/chart-model/model.js';
import { type Overview, overviewOf } from './overview.js';

/** True if the machine has `meta: { details: 'onRequest' }`. */
export function hidesDetails({ root }: ChartModel): boolean {
  return root.meta?.['details'] === 'onRequest';
}

/**
 * Returns the overview that is shown first. If the machine hides its details, that overview has no
 * lists of events, no collapsed regions, and no marks on collapsed states.
 */
export function firstOverviewOf(model: ChartModel): Overview {
  const overview = overviewOf(model);
  if (!hidesDetails(model)) return overview;
  const hasArrow = (path: string) => overview.arrows.some((it) => [it.from, it.to].includes(path));
  const states = overview.states
    .filter(({ path, isRegion, isCollapsed }) => !(isRegion && isCollapsed) || hasArrow(path))
    .map((state) => ({ ...state, events: [], isUnmarked: true }));
  return { ...overview, events: [], states };
}
