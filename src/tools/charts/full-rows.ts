/** Lays out the full view in rows. It takes the charts that ELK would draw slowly or badly. */
import { transitionLabel } from '../../runtime/chart-model/labels.js';
import {
  type StateModel,
  statesOf,
  type TransitionModel,
  targetsOf,
} from '../../runtime/chart-model/model.js';
import { isInside } from '../../runtime/chart-model/paths.js';
import { ANY_STATE, boxOf, wrappedLabel } from './boxes.js';
import { boundsOf, PAGE_WIDTH, type Rect } from './geometry.js';
import { startOf } from './grid-arrows.js';
import { groupsOf } from './groups.js';
import type { Placed, PlacedEdge } from './placed.js';
import type { RowNode } from './rows/hierarchy.js';
import { layoutInRows } from './rows/row-layout.js';
import { mergeShared, type SourceMarker } from './shared.js';
import { StateNames } from './state-names.js';

const PAGE = { width: PAGE_WIDTH, height: 620 };
const LABEL_COLUMNS = 36;
const BOX_COLUMNS = 72;

interface Arrow {
  readonly from: string;
  readonly to: string;
  readonly phrase: string;
  readonly transition: TransitionModel;
}

interface Graph {
  readonly names: StateNames;
  readonly arrows: readonly Arrow[];
  readonly markers: ReadonlyMap<string, SourceMarker>;
}

export function hasSharedTransitions(root: StateModel): boolean {
  return graphOf(root).markers.size > 0;
}

export function placeInRows(root: StateModel): Placed {
  const { names, arrows, markers } = graphOf(root);
  const boxes = statesOf(root).map((state) => ({ state, box: boxOf(state, BOX_COLUMNS) }));
  const initials = new Set(
    boxes.flatMap(({ state }) => state.states.find(({ key }) => key === state.initial)?.path ?? []),
  );
  const bundles = [...groupsOf(arrows, ({ from }) => from).values()].flatMap((group) => {
    return [...groupsOf(group, ({ to }) => to).values()] as [Arrow, ...Arrow[]][];
  });
  const anyStates = new Map([...markers].map(([id, it]) => [id, markerOf(id, it.parent, it.text)]));
  const edges = bundles.map((bundle) => {
    const { from, to } = bundle[0];
    // An edge to a descendant starts at an "any state" marker.
    const id = isInside(to, from) ? `${from}\\any` : from;
    // A connector shows this name at its target, where no frame indicates the scope.
    const name = `any state in ${names.nameOf(from)}`;
    if (id !== from) anyStates.set(id, { ...markerOf(id, from, name), ...ANY_STATE });
    return { from: id, to, text: bundle.map(({ phrase }) => phrase).join('\n') };
  });
  const nodes = boxes.map(({ state: { path: id, states }, box: { width, height } }): RowNode => {
    const flags = { isFrame: states.length > 0, isInitial: initials.has(id) };
    return { id, parent: names.parentOf(id), name: names.nameOf(id), width, height, ...flags };
  });
  const measure = (text: string) => wrappedLabel(text, LABEL_COLUMNS);
  const graph = { nodes: [...nodes, ...anyStates.values()], edges, measure };
  const { rects, routes } = layoutInRows(graph, PAGE);
  const at = (id: string) => rects.get(id) as Rect;
  const drawn = bundles.flatMap((bundle, index): PlacedEdge[] => {
    const [{ from, to }, route] = [bundle[0], routes.get(index)];
    if (route === undefined) return [];
    const sources = markers.get(from)?.sources;
    const transitions = bundle.map(({ transition }) => transition);
    return [{ from: sources?.[0] ?? from, to, transitions, ...route, ...(sources && { sources }) }];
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
    width: Math.ceil(all.width),
    height: Math.ceil(all.height),
    states: boxes.map((it) => ({ ...it, ...at(it.state.path), wordsY: 0 })),
    edges: [...starts, ...drawn],
    dots: [...initials].map((path) => startOf(at(path)).from),
    anyStates: [...anyStates].map(([id, { name }]) => ({
      ...at(id),
      ...(markers.has(id) && { lines: measure(name).lines }),
    })),
  };
}

function graphOf(root: StateModel): Graph {
  const states = statesOf(root);
  const named = states.flatMap((it) => it.states.map((child) => ({ ...child, parent: it.path })));
  const names = new StateNames(root.key, named);
  const arrows = states.flatMap(({ path: from, transitions }) =>
    transitions.flatMap((transition) => {
      const phrase = transitionLabel(transition);
      return targetsOf(transition).map((to): Arrow => ({ from, to, phrase, transition }));
    }),
  );
  return { names, ...mergeShared(arrows, names) };
}

function markerOf(id: string, parent: string, name: string): RowNode {
  const { width, height } = wrappedLabel(name, LABEL_COLUMNS);
  const size = { width: width + 14, height: height + 8 };
  return { id, parent, name, ...size, isFrame: false, isInitial: false };
}
