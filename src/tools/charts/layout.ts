/** Lays out the full view of a chart, which shows every event, guard and action. */
import { transitionLabel } from '../../runtime/chart-model/labels.js';
import {
  type ChartModel,
  type StateModel,
  statesOf,
  type TransitionModel,
  targetsOf,
} from '../../runtime/chart-model/model.js';
import { boxOf, wrappedLabel } from './boxes.js';
import { boundsOf, PAGE_WIDTH, type Rect } from './geometry.js';
import { startOf } from './grid-arrows.js';
import { checkDrawable } from './limits.js';
import type { ChartLayout, PlacedEdge } from './placed.js';
import type { RowNode } from './rows/hierarchy.js';
import { layoutInRows } from './rows/row-layout.js';
import { type Merged, mergeShared } from './shared.js';
import { StateNames } from './state-names.js';

const PAGE = { width: PAGE_WIDTH, height: 620 };
const LABEL_COLUMNS = 44;
const LINE_LENGTH_MAX = 1400;
const MARGIN = 14;

interface Arrow {
  readonly from: string;
  readonly to: string;
  readonly phrase: string;
  readonly transition: TransitionModel;
}

/**
 * Computes the layout of a chart's full view, which `toSvg` can then draw. Rejects with `INPUT` if
 * the chart has more than 500 states.
 *
 * @example
 * const layout = await layoutChart(model);
 * console.log(layout.width, layout.height);
 */
export async function layoutChart(model: ChartModel): Promise<ChartLayout> {
  checkDrawable(model);
  const { name, root } = model;
  const names = namesOf(root);
  const boxes = statesOf(root).map((state) => ({ state, box: boxOf(state) }));
  const initials = new Set(
    boxes.flatMap(({ state }) => state.states.find(({ key }) => key === state.initial)?.path ?? []),
  );
  const arrows = mergeShared(arrowsOf(root), names);
  // The transitions between two states share an edge, one per line.
  const byEnds = Map.groupBy(arrows, (it) =>
    JSON.stringify([it.shared?.sources ?? it.from, it.to]),
  );
  const bundles = [...byEnds.values()] as [Merged<Arrow>, ...Merged<Arrow>[]][];
  const edges = bundles.map((bundle) => {
    const { from, to, shared } = bundle[0];
    const text = bundle.map(({ phrase }) => phrase).join('\n');
    return { from, to, text, sharedBy: shared?.text };
  });
  const nodes = boxes.map(({ state: { path: id, states }, box: { width, height } }): RowNode => {
    const flags = { isFrame: states.length > 0, isInitial: initials.has(id) };
    return { id, parent: names.parentOf(id), name: names.nameOf(id), width, height, ...flags };
  });
  const measure = (text: string) => wrappedLabel(text, LABEL_COLUMNS);
  const { rects, routes } = layoutInRows(
    { nodes, edges, measure, lineLengthMax: LINE_LENGTH_MAX },
    PAGE,
  );
  const at = (id: string) => rects.get(id) as Rect;
  const drawn = bundles.flatMap((bundle, index): PlacedEdge[] => {
    const [{ from, to, shared }, route] = [bundle[0], routes.get(index)];
    if (route === undefined) return [];
    const transitions = bundle.map(({ transition }) => transition);
    return [{ from, to, transitions, ...route, ...(shared && { sources: shared.sources }) }];
  });
  const starts = [...initials].map((to): PlacedEdge => {
    const start = startOf(at(to));
    return {
      from: undefined,
      to,
      transitions: [],
      points: [start.from, start.to],
      label: undefined,
    };
  });
  const all = boundsOf([{ x: 0, y: 0 }, at(root.path), ...drawn.flatMap((it) => it.label ?? [])]);
  return {
    name,
    width: Math.ceil(all.width) + MARGIN,
    height: Math.ceil(all.height) + MARGIN,
    states: boxes.map((it) => ({ ...it, ...at(it.state.path) })),
    edges: [...starts, ...drawn],
    dots: [...initials].map((path) => startOf(at(path)).from),
  };
}

function namesOf(root: StateModel): StateNames {
  const named = statesOf(root).flatMap(({ path, states }) => {
    return states.map((child) => ({ ...child, parent: path }));
  });
  return new StateNames(root.key, named);
}

function arrowsOf(root: StateModel): Arrow[] {
  return statesOf(root).flatMap(({ path: from, transitions }) =>
    transitions.flatMap((transition) => {
      const phrase = transitionLabel(transition);
      return targetsOf(transition).map((to): Arrow => ({ from, to, phrase, transition }));
    }),
  );
}
