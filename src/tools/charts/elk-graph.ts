/**
 * Lays out a chart with ELK's layered algorithm. We use elkjs because it supports nested states and
 * places edge labels.
 */

import type { ElkExtendedEdge, ElkNode, LayoutOptions } from 'elkjs/lib/elk.bundled.js';
import {
  allTargets,
  type StateModel,
  statesOf,
  targetsOf,
} from '../../runtime/chart-model/model.js';
import { isInside, isWithin } from '../../runtime/chart-model/paths.js';
import { ANY_STATE, boxOf, type Label, labelOf } from './boxes.js';
import { runElk } from './elk.js';
import { centreOf, type Point, type Rect, type Size } from './geometry.js';
import type { Placed, PlacedEdge } from './placed.js';

/** A set of layout options. No set suits every chart, so `layout.ts` tries several. */
export interface Variant {
  readonly direction: 'DOWN' | 'RIGHT';
  readonly cycleBreaking: 'DEPTH_FIRST' | 'GREEDY';
}

const DOT: Size = { width: 10, height: 10 };
const ROOT = 'chart';

const ELK_OPTIONS = {
  'elk.algorithm': 'layered',
  'elk.hierarchyHandling': 'INCLUDE_CHILDREN',
  'elk.edgeRouting': 'ORTHOGONAL',
  'elk.edgeLabels.placement': 'CENTER',
  'elk.spacing.nodeNode': '24',
  'elk.spacing.edgeNode': '14',
  'elk.spacing.edgeEdge': '12',
  'elk.spacing.edgeLabel': '4',
  'elk.spacing.labelLabel': '6',
  'elk.layered.spacing.nodeNodeBetweenLayers': '28',
  'elk.layered.spacing.edgeNodeBetweenLayers': '14',
  'elk.layered.spacing.edgeEdgeBetweenLayers': '12',
  'elk.layered.nodePlacement.strategy': 'NETWORK_SIMPLEX',
} as const;

/** Lays out a state and all its descendants. */
export async function placeState(root: StateModel, variant: Variant): Promise<Placed> {
  const options = {
    ...ELK_OPTIONS,
    'elk.direction': variant.direction,
    'elk.layered.cycleBreaking.strategy': variant.cycleBreaking,
  };
  const edges = statesOf(root).flatMap(edgesOf);
  const graph: ElkNode = {
    id: ROOT,
    layoutOptions: { ...options, 'elk.padding': padding(0, 0) },
    children: [elkNodeOf(root, root, options)],
    edges: edges.map(({ id, source, to, label }) => ({
      id,
      sources: [source],
      targets: [idOf(to)],
      ...(label && { labels: [{ text: id, width: label.width, height: label.height }] }),
    })),
  };
  return readLayout(root, edges, await runElk(graph));
}

interface Edge extends Pick<PlacedEdge, 'from' | 'to' | 'transitions'> {
  readonly id: string;
  /** The id of the node at which the edge starts. */
  readonly source: string;
  readonly label?: Label;
}

function elkNodeOf(root: StateModel, state: StateModel, options: LayoutOptions): ElkNode {
  const { width, height } = boxOf(state);
  const id = idOf(state.path);
  if (state.states.length === 0) return { id, width, height };
  const children = state.states.map((child) => elkNodeOf(root, child, options));
  if (state.initial !== undefined) children.unshift({ id: `dot:${state.path}`, ...DOT });
  if (leadsInside(state)) children.push({ id: `any:${state.path}`, ...ANY_STATE });
  const isTextBelow = isEnteredFromAbove(root, state);
  const layoutOptions = {
    ...options,
    'elk.padding': isTextBelow ? padding(24, 16, height + 8) : padding(height + 8, 16),
    'elk.nodeSize.constraints': 'MINIMUM_SIZE',
    'elk.nodeSize.minimum': `(${width}, ${height})`,
  };
  return { id, children, layoutOptions };
}

/**
 * True if edges enter the state's descendants from outside and none leave it. Such edges cross the
 * top border, so the state's text goes at the bottom.
 */
function isEnteredFromAbove(root: StateModel, state: StateModel): boolean {
  if (state.states.length === 0) return false;
  const outside = statesOf(root).filter(({ path }) => !isWithin(path, state.path));
  const isEntered = allTargets(outside).some((target) => isInside(target, state.path));
  return isEntered && allTargets(statesOf(state)).every((target) => isWithin(target, state.path));
}

/** Returns the arrow to a state's initial child, and one edge for each target of the state. */
function edgesOf(state: StateModel): Edge[] {
  const { path: from, initial, states } = state;
  const edges = [...new Set(allTargets([state]))].map((to): Edge => {
    const transitions = state.transitions.filter((it) => targetsOf(it).includes(to));
    // An edge to a descendant starts at an "any state" node.
    const source = isInside(to, from) ? `any:${from}` : idOf(from);
    const id = JSON.stringify([from, to]);
    return { id, source, from, to, transitions, label: labelOf(transitions) };
  });
  const to = states.find(({ key }) => key === initial)?.path;
  if (to === undefined) return edges;
  const start = { id: `start:${from}`, source: `dot:${from}`, from: undefined, to };
  return [{ ...start, transitions: [] }, ...edges];
}

/** Converts ELK's result to absolute coordinates. */
function readLayout(root: StateModel, given: readonly Edge[], answer: ElkNode): Placed {
  const nodes = new Map<string, Rect>();
  const note = ({ id, width = 0, height = 0, ...node }: ElkNode, origin: Point): void => {
    const [x, y] = [origin.x + (node.x ?? 0), origin.y + (node.y ?? 0)];
    nodes.set(id, { x, y, width, height });
    for (const child of node.children ?? []) note(child, { x, y });
  };
  note(answer, { x: 0, y: 0 });
  const at = (id: string) => nodes.get(id) as Rect;
  const { width = 0, height = 0, edges = [] } = answer;
  const states = statesOf(root);
  return {
    width: Math.ceil(width),
    height: Math.ceil(height),
    states: states.map((state) => {
      const place = at(idOf(state.path));
      const box = boxOf(state);
      const wordsY = isEnteredFromAbove(root, state) ? place.height - box.height : 0;
      return { ...place, state, box, wordsY };
    }),
    edges: edges.map((edge): PlacedEdge => {
      const { from, to, transitions, label } = given.find(({ id }) => id === edge.id) as Edge;
      // ELK's edge coordinates are relative to the state that contains both ends.
      const { x, y } = at((edge as { container?: string }).container ?? ROOT);
      const moved = (point: Point) => ({ x: point.x + x, y: point.y + y });
      const [placed] = edge.labels ?? [];
      const corner = placed && moved({ x: placed.x ?? 0, y: placed.y ?? 0 });
      const points = pointsOf(edge).map(moved);
      return { from, to, transitions, points, label: label && corner && { ...label, ...corner } };
    }),
    dots: states
      .filter(({ initial }) => initial !== undefined)
      .map(({ path }) => centreOf(at(`dot:${path}`))),
    anyStates: states.filter(leadsInside).map(({ path }) => at(`any:${path}`)),
  };
}

function pointsOf({ sections = [] }: ElkExtendedEdge): Point[] {
  return sections.flatMap((it) => [it.startPoint, ...(it.bendPoints ?? []), it.endPoint]);
}

function leadsInside({ path, transitions }: StateModel): boolean {
  return transitions.flatMap(targetsOf).some((target) => isInside(target, path));
}

function idOf(path: string): string {
  return `state:${path}`;
}

function padding(top: number, side: number, bottom = side): string {
  return `[top=${top},left=${side},bottom=${bottom},right=${side}]`;
}
