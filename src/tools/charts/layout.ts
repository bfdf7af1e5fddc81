/**
 * Lays out the full view of a chart. For a small chart it tries several variants of ELK's layout
 * and picks the most compact. Any other chart is laid out in rows.
 */

import {
  allTargets,
  type ChartModel,
  type StateModel,
  statesOf,
} from '../../runtime/chart-model/model.js';
import { isInside } from '../../runtime/chart-model/paths.js';
import { boxOf } from './boxes.js';
import { placeState, type Variant } from './elk-graph.js';
import { hasSharedTransitions, placeInRows } from './full-rows.js';
import { isTooWide, PAGE_WIDTH, type Point } from './geometry.js';
import { checkDrawable } from './limits.js';
import type { ChartLayout, Placed, PlacedState } from './placed.js';

/** ELK's running time and recursion depth grow quickly with the size of a chart. */
const ELK_MAX = { states: 22, edges: 36 };
/** ELK does not wrap a chain, so it can produce a strip. */
const HEIGHT_PER_WIDTH_MAX = 3.2;
const LATE_COST = 250;
/** The penalty, in pixels, for a root whose initial state is not at the top. */
const LATE_FIRST_COST = 900;
const GAP = 20;
const MARGIN = 14;

const VARIANTS: readonly Variant[] = (['DOWN', 'RIGHT'] as const).flatMap((direction) =>
  (['DEPTH_FIRST', 'GREEDY'] as const).map((cycleBreaking) => ({ direction, cycleBreaking })),
);

/**
 * Computes the layout of a chart's full view, which `toSvg` can then draw. Rejects with `INPUT` if
 * the chart has more than 500 states.
 *
 * @example
 * const layout = await layoutChart(model);
 * console.log(layout.width, layout.height);
 */
export async function layoutChart(model: ChartModel): Promise<ChartLayout> {
  const placed = suitsElk(model.root) ? await placeWithElk(model.root) : undefined;
  return placed === undefined ? layoutChartInRows(model) : withMargin(model.name, placed);
}

/** Lays out the full view without ELK, in bounded time. */
export async function layoutChartInRows(model: ChartModel): Promise<ChartLayout> {
  checkDrawable(model);
  return withMargin(model.name, placeInRows(model.root));
}

export function suitsElk(root: StateModel): boolean {
  const states = statesOf(root);
  if (states.length > ELK_MAX.states) return false;
  const edges = states.flatMap((state) => [...new Set(allTargets([state]))]);
  return edges.length <= ELK_MAX.edges && !hasSharedTransitions(root);
}

/** Returns undefined if ELK fails, as it does for some nested graphs, or draws a long strip. */
async function placeWithElk(root: StateModel): Promise<Placed | undefined> {
  const place = hasIndependentRegions(root) ? placeRegions : placeBest;
  const placed = await place(root).catch(() => undefined);
  if (placed === undefined || isTooWide(placed)) return undefined;
  return placed.height > Math.max(PAGE_WIDTH, HEIGHT_PER_WIDTH_MAX * placed.width)
    ? undefined
    : placed;
}

function withMargin(name: string, placed: Placed): ChartLayout {
  const framed = moved(placed, { x: MARGIN, y: MARGIN });
  const width = placed.width + 2 * MARGIN;
  return { name, ...framed, width, height: placed.height + 2 * MARGIN };
}

async function placeBest(root: StateModel): Promise<Placed> {
  const all = await Promise.all(VARIANTS.map((variant) => placeState(root, variant)));
  return all.reduce((best, it) => (costOf(it) < costOf(best) ? it : best));
}

/**
 * Scores a layout; lower is better. The score grows with the size of the drawing, with any width
 * beyond the page, and with each initial state that is drawn below a sibling.
 */
function costOf({ width, height, states }: Placed): number {
  const late = states.filter(({ state }) => hasInitialBelowSibling(state, states));
  const lateCost = late.reduce((sum, { state }) => {
    return sum + (state === states[0]?.state ? LATE_FIRST_COST : LATE_COST);
  }, 0);
  return Math.max(0, width - PAGE_WIDTH) * 5 + width + height + lateCost;
}

/** True if the initial state is drawn below one of its siblings. Readers expect it at the top. */
function hasInitialBelowSibling(
  { initial, states }: StateModel,
  all: readonly PlacedState[],
): boolean {
  const places = all.filter(({ state }) => states.includes(state));
  const first = places.find(({ state }) => state.key === initial);
  if (first === undefined) return false;
  return places.some(({ y }) => y < first.y);
}

/**
 * True if the root is parallel and no edge leaves a region. The regions can then be laid out
 * separately.
 */
export function hasIndependentRegions({ type, states, transitions }: StateModel): boolean {
  if (type !== 'parallel' || transitions.some(({ target }) => target !== undefined)) return false;
  return states.every((region) =>
    allTargets(statesOf(region)).every((target) => isInside(target, region.path)),
  );
}

/** Lays out each region separately and arranges them in rows of page width. */
async function placeRegions(root: StateModel): Promise<Placed> {
  const regions = await Promise.all(root.states.map(placeBest));
  const box = boxOf(root);
  const widest = Math.max(PAGE_WIDTH, ...regions.map(({ width }) => width));
  const parts: Placed[] = [];
  let [x, y, rowHeight, width] = [0, box.height, 0, box.width];
  for (const region of regions) {
    if (x > 0 && x + region.width > widest) {
      [x, y, rowHeight] = [0, y + rowHeight + GAP, 0];
    }
    parts.push(moved(region, { x, y }));
    width = Math.max(width, x + region.width);
    x += region.width + GAP;
    rowHeight = Math.max(rowHeight, region.height);
  }
  const height = y + rowHeight;
  const all = { state: root, box, x: 0, y: 0, width, height, wordsY: 0 };
  return {
    width,
    height,
    states: [all, ...parts.flatMap((it) => it.states)],
    edges: parts.flatMap((it) => it.edges),
    dots: parts.flatMap((it) => it.dots),
    anyStates: parts.flatMap((it) => it.anyStates),
  };
}

function moved(placed: Placed, by: Point): Placed {
  const move = <P extends Point>(point: P): P => ({
    ...point,
    x: point.x + by.x,
    y: point.y + by.y,
  });
  return {
    ...placed,
    states: placed.states.map(move),
    dots: placed.dots.map(move),
    anyStates: placed.anyStates.map(move),
    edges: placed.edges.map((edge) => ({
      ...edge,
      points: edge.points.map(move),
      label: edge.label && move(edge.label),
    })),
  };
}
