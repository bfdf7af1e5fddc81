/**
 * Lays out a chart with ELK's layered algorithm. We use elkjs because it supports nested states and
 * places edge labels.
 */

import type { ElkExtendedEdge, ElkNode } from 'elkjs/lib/elk.bundled.js';
import {
  type StateModel,
  statesOf,
  type TransitionModel,
  targetsOf,
} from '../../runtime/chart-model/model.js';
import { isInside } from '../../runtime/chart-model/paths.js';
import { type Box, boxOf, type Label, labelOf } from './boxes.js';
import { runElk } from './elk.js';
import type { Point, Size } from './geometry.js';
import { centreOf, type Rect } from './geometry.js';
import type { ChartLayout, PlacedEdge } from './placed.js';

/** A set of layout options. No set suits every chart, so `layout.ts` tries several. */
export interface Variant {
  readonly direction: 'DOWN' | 'RIGHT';
  readonly cycleBreaking: 'DEPTH_FIRST' | 'GREEDY' | 'INTERACTIVE';
}

const ANY_STATE: Size = { width: 70, height: 20 };
const DOT: Size = { width: 10, height: 10 };
const ROOT = 'chart';

export const ELK_OPTIONS = {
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
  const graph = new GraphBuilder(root, variant);
  return readLayout(root, graph, await runElk(graph.root));
}

export type Placed = Omit<ChartLayout, 'name'>;

interface Edge {
  readonly from: string | undefined;
  readonly to: string;
  readonly transitions: readonly TransitionModel[];
  readonly label: Label | undefined;
}

/** Builds the input graph for ELK. */
class GraphBuilder {
  readonly root: ElkNode;
  readonly edges = new Map<string, Edge>();
  readonly boxes = new Map<string, Box>();
  readonly #options: Readonly<Record<string, string>>;
  readonly #all: readonly StateModel[];

  constructor(root: StateModel, variant: Variant) {
    const { direction, cycleBreaking } = variant;
    this.#options = {
      ...ELK_OPTIONS,
      'elk.direction': direction,
      'elk.layered.cycleBreaking.strategy': cycleBreaking,
    };
    this.#all = statesOf(root);
    const drawn = this.#node(root);
    const layoutOptions = { ...this.#options, 'elk.padding': padding(0, 0) };
    this.root = { id: ROOT, layoutOptions, children: [drawn], edges: this.#edges(root) };
  }

  #node(state: StateModel): ElkNode {
    const box = boxOf(state);
    this.boxes.set(state.path, box);
    const id = idOf(state.path);
    if (state.states.length === 0) return { id, width: box.width, height: box.height };
    const children = state.states.map((child) => this.#node(child));
    if (state.initial !== undefined) children.unshift({ id: `dot:${state.path}`, ...DOT });
    if (leadsInside(state)) children.push({ id: `any:${state.path}`, ...ANY_STATE });
    return {
      id,
      children,
      layoutOptions: {
        ...this.#options,
        'elk.padding': this.isEnteredFromAbove(state)
          ? padding(24, 16, box.height + 8)
          : padding(box.height + 8, 16),
        'elk.nodeSize.constraints': 'MINIMUM_SIZE',
        'elk.nodeSize.minimum': `(${box.width}, ${box.height})`,
      },
    };
  }

  /**
   * True if edges enter the state's descendants from outside and none leave it. Such edges cross
   * the top border, so the state's text goes at the bottom.
   */
  isEnteredFromAbove({ path, states }: StateModel): boolean {
    if (path === '' || states.length === 0) return false;
    const isWithin = (other: string) => other === path || isInside(other, path);
    const across = this.#all.flatMap((from) =>
      from.transitions.flatMap(targetsOf).flatMap((target) => {
        if (isWithin(from.path) === isWithin(target)) return [];
        return [{ leaves: isWithin(from.path), target }];
      }),
    );
    return across.some(({ target }) => isInside(target, path)) && !across.some((it) => it.leaves);
  }

  #edges(root: StateModel): ElkExtendedEdge[] {
    for (const state of statesOf(root)) {
      const { path, initial, transitions } = state;
      if (initial !== undefined) {
        const to = (state.states.find(({ key }) => key === initial) as StateModel).path;
        this.edges.set(`start:${path}`, { from: undefined, to, transitions: [], label: undefined });
      }
      const targets = new Set(transitions.flatMap(targetsOf));
      for (const to of targets) {
        const same = transitions.filter((it) => targetsOf(it).includes(to));
        const label = labelOf(same);
        this.edges.set(JSON.stringify([path, to]), { from: path, to, transitions: same, label });
      }
    }
    return [...this.edges].map(([id, { from, to, label }]) => ({
      id,
      sources: [sourceOf(id, from, to)],
      targets: [idOf(to)],
      ...(label && { labels: [{ text: id, width: label.width, height: label.height }] }),
    }));
  }
}

/** Converts ELK's result to absolute coordinates. */
function readLayout(root: StateModel, graph: GraphBuilder, answer: ElkNode): Placed {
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
      const box = graph.boxes.get(state.path) as Box;
      const wordsY = graph.isEnteredFromAbove(state) ? place.height - box.height : 0;
      return { ...place, state, box, wordsY };
    }),
    edges: edges.map((edge): PlacedEdge => {
      const { label, ...rest } = graph.edges.get(edge.id) as Edge;
      // ELK's edge coordinates are relative to the state that contains both ends.
      const { x, y } = at((edge as { container?: string }).container ?? ROOT);
      const moved = (point: Point) => ({ x: point.x + x, y: point.y + y });
      const [placed] = edge.labels ?? [];
      const corner = placed && moved({ x: placed.x ?? 0, y: placed.y ?? 0 });
      const points = pointsOf(edge).map(moved);
      return { ...rest, points, label: label && corner && { ...label, ...corner } };
    }),
    dots: states
      .filter(({ initial }) => initial !== undefined)
      .map(({ path }) => centreOf(at(`dot:${path}`))),
    anyStates: states.filter(leadsInside).map(({ path }) => at(`any:${path}`)),
  };
}

export function pointsOf({ sections = [] }: ElkExtendedEdge): Point[] {
  return sections.flatMap((it) => [it.startPoint, ...(it.bendPoints ?? []), it.endPoint]);
}

/** Returns the node where an edge starts. An edge to a descendant starts at an "any state" node. */
function sourceOf(edge: string, from: string | undefined, to: string): string {
  if (from === undefined) return `dot:${edge.slice('start:'.length)}`;
  return isInside(to, from) ? `any:${from}` : idOf(from);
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
