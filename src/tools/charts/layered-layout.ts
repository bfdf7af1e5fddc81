/**
 * Lays out an overview from left to right with ELK's layered algorithm. It handles charts of any
 * size without overlaps, so it takes the charts that do not fit on a grid.
 */

import type { ElkExtendedEdge, ElkNode } from 'elkjs/lib/elk.bundled.js';
import { runElk } from './elk.js';
import { ELK_OPTIONS, pointsOf } from './elk-graph.js';
import { type Point, type Rect, roundedPath } from './geometry.js';
import type { OverviewArrow } from './overview.js';
import { type Drawing, FRAME_PADDING, type Node, phraseOf } from './overview-boxes.js';

const LABEL_WIDTH = 120;
const OPTIONS = {
  ...ELK_OPTIONS,
  'elk.direction': 'RIGHT',
  'elk.layered.cycleBreaking.strategy': 'DEPTH_FIRST',
  'elk.json.shapeCoords': 'ROOT',
  'elk.json.edgeCoords': 'ROOT',
};
/**
 * Packs unconnected states into rows, which ELK does only in a chart without nested states. Do not
 * add `elk.layered.wrapping.strategy`: it cuts off or loses edges that span several rows.
 */
const FLAT = { ...OPTIONS, 'elk.hierarchyHandling': 'SEPARATE_CHILDREN', 'elk.aspectRatio': '1.7' };

export async function layoutInLayers(
  nodes: readonly Node[],
  arrows: readonly OverviewArrow[],
): Promise<Drawing> {
  const idOf = (path: string): string => `n${nodes.findIndex((it) => it.state.path === path)}`;
  const childrenOf = (siblings: readonly Node[]): ElkNode[] =>
    siblings.flatMap(({ state, isFrame, width, height }) => {
      const id = idOf(state.path);
      const dot = state.isInitial ? [{ id: `dot-${id}`, width: 8, height: 8 }] : [];
      if (!isFrame) return [...dot, { id, width, height }];
      const side = FRAME_PADDING;
      const layoutOptions = {
        ...OPTIONS,
        'elk.padding': `[top=${height + 6},left=${side},bottom=${side},right=${side}]`,
        'elk.nodeSize.constraints': 'MINIMUM_SIZE',
        'elk.nodeSize.minimum': `(${width}, ${height})`,
      };
      const children = childrenOf(nodes.filter((it) => it.state.parent === state.path));
      return [...dot, { id, layoutOptions, children }];
    });
  const phrases = arrows.map(({ phrase }) => phraseOf(phrase, LABEL_WIDTH));
  const initials = nodes.filter(({ state }) => state.isInitial).map((it) => idOf(it.state.path));
  const edges: ElkExtendedEdge[] = [
    ...arrows.map(({ from, to, phrase }, at) => {
      const labels = [{ text: phrase, ...phrases[at] }];
      return { id: `e${at}`, sources: [idOf(from)], targets: [idOf(to)], labels };
    }),
    ...initials.map((id) => ({ id: `start-${id}`, sources: [`dot-${id}`], targets: [id] })),
  ];
  const children = childrenOf(nodes.filter(({ state }) => idOf(state.parent) === 'n-1'));
  const layoutOptions = nodes.some(({ isFrame }) => isFrame) ? OPTIONS : FLAT;
  const graph: ElkNode = { id: 'chart', layoutOptions, children, edges };
  const result = await runElk(graph);
  const placed = new Map(descendantsOf(result).map((it) => [it.id, it as Rect]));
  const routes = result.edges ?? [];
  return {
    states: nodes.map(({ state: { path }, isFrame }) => {
      const { x, y, width, height } = placed.get(idOf(path)) as Rect;
      return { path, isFrame, x, y, width, height };
    }),
    arrows: arrows.map(({ id, phrase }, at) => {
      const route = routes[at] as ElkExtendedEdge;
      const { x = 0, y = 0 } = route.labels?.[0] ?? {};
      const points = pointsOf(route);
      const label = { ...phraseOf(phrase, LABEL_WIDTH), x, y };
      return { id, path: roundedPath(points), points, label };
    }),
    starts: routes.slice(arrows.length).map((route) => {
      const to = pointsOf(route).at(-1) as Point;
      return { from: { x: to.x - 20, y: to.y }, to };
    }),
  };
}

function descendantsOf({ children = [] }: ElkNode): ElkNode[] {
  return children.flatMap((child) => [child, ...descendantsOf(child)]);
}
