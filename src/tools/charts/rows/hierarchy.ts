/**
 * Prepares a nested graph for the row layout. It orders the children of each state, and decides
 * which edges are drawn as lines and which as connectors.
 */
import type { Block } from './level.js';
import { readingOrder } from './order.js';

/** The lines at a state with more edges are too close to follow. */
const DEGREE_MAX = 12;
/** The number of borders that a line may cross, and of lines that may cross one border. */
const BORDERS_MAX = 3;
const BORDER_LINES_MAX = 8;
/** The number of lines between two neighbours of which one has too many edges. */
const PARALLEL_MAX = 2;
/** In a graph with more edges, the states with the most edges omit some and give their count. */
const EDGES_MAX = 6000;

/** A state. The size of a frame is that of its heading. */
export interface RowNode extends Block {
  readonly id: string;
  /** A node whose parent is not in the graph is at the top level. */
  readonly parent: string | undefined;
  /** The name by which a connector refers to the node. */
  readonly name: string;
}

export interface RowEdge {
  readonly from: string;
  readonly to: string;
  readonly text: string;
  /** Describes the sources of an edge that has many. The edge is a connector at its target. */
  readonly sharedBy: string | undefined;
}

export interface Tree {
  /** Undefined for the top level. */
  readonly node: RowNode | undefined;
  readonly parent: Tree | undefined;
  readonly depth: number;
  children: Tree[];
  /** The position among the parent's children. */
  index: number;
  degree: number;
  /** The number of lines that cross this state's border. */
  borderLines: number;
  /** The edges that are at least partly drawn among the children. */
  readonly courses: Course[];
}

/** The way of an edge through the tree. */
export interface Course extends Pick<RowEdge, 'text' | 'sharedBy'> {
  readonly edge: number;
  readonly source: Tree;
  readonly target: Tree;
  /** The innermost state that contains the whole edge. */
  readonly common: Tree;
  /** Each end and its ancestors below `common`. Empty for an end that is `common` itself. */
  readonly up: readonly Tree[];
  readonly down: readonly Tree[];
  /** If not 0, this edge stands for so many omitted edges of its source. */
  readonly omitted: number;
  isLine: boolean;
}

/**
 * Returns the top level. The edges with an index in `detours` become connectors, except for the
 * first line that leads forward to a state, without which the state would look unreachable.
 */
export function hierarchyOf(
  nodes: readonly RowNode[],
  edges: readonly RowEdge[],
  detours: ReadonlySet<number>,
): Tree {
  const top = treeOf(undefined, undefined);
  const trees = new Map<string | undefined, Tree>();
  for (const node of nodes) trees.set(node.id, treeOf(node, trees.get(node.parent) ?? top));
  const courses = drawnEdges(edges).map(({ edge, omitted }): Course => {
    const { from, to, ...label } = edges[edge] as RowEdge;
    const [source, target] = [trees.get(from), trees.get(to)] as [Tree, Tree];
    source.degree++;
    target.degree++;
    return {
      edge,
      ...label,
      source,
      target,
      omitted,
      isLine: false,
      ...pathBetween(source, target),
    };
  });
  const byLevel = Map.groupBy(
    courses.filter(({ sharedBy }) => !sharedBy),
    ({ common }) => common,
  );
  for (const tree of [top, ...trees.values()]) sortChildren(tree, byLevel.get(tree) ?? []);
  const entered = new Set<Tree>();
  for (const course of courses) {
    if (canBeLine(course)) {
      // A detour counts too, or another long line would take its place.
      for (const frame of crossedBy(course)) frame.borderLines++;
      const isEntry = isForward(course) && !entered.has(course.target);
      if (isEntry) entered.add(course.target);
      course.isLine = isEntry || !detours.has(course.edge);
    }
    const levels = course.isLine
      ? [course.common, ...crossedBy(course)]
      : [connectorOf(course).end.parent];
    for (const level of levels) level?.courses.push(course);
  }
  return top;
}

/** True if an edge follows the reading order. */
export function isForward({ up, down }: Course): boolean {
  return (up.at(-1)?.index ?? -1) < (down.at(-1)?.index ?? Infinity);
}

/** A connector is at the edge's source, unless the source is a parent or has far more edges. */
export function connectorOf({ source, target, common, text, sharedBy, omitted }: Course): {
  readonly end: Tree;
  readonly text: string;
} {
  if (omitted > 0) return { end: source, text: `… and ${omitted} more` };
  // The other end belongs to all lines of the label, not only to the last.
  const start = text + (text.includes('\n') ? '\n' : ' ');
  if (sharedBy || source === common || source.degree > Math.max(DEGREE_MAX, 3 * target.degree)) {
    return { end: target, text: `${start}(from ${sharedBy ?? source.node?.name})` };
  }
  return { end: source, text: `${start}→ ${target.node?.name}` };
}

function treeOf(node: RowNode | undefined, parent: Tree | undefined): Tree {
  const [depth, index] = parent ? [parent.depth + 1, parent.children.length] : [0, 0];
  const tree = { node, parent, depth, index, children: [], degree: 0, borderLines: 0, courses: [] };
  parent?.children.push(tree);
  return tree;
}

function drawnEdges(edges: readonly RowEdge[]): Pick<Course, 'edge' | 'omitted'>[] {
  const groups = [...Map.groupBy(edges.keys(), (at) => edges[at]?.from).values()];
  let limit = EDGES_MAX;
  while (limit > 1 && groups.reduce((n, it) => n + Math.min(it.length, limit), 0) > EDGES_MAX) {
    limit = Math.floor(limit * 0.9);
  }
  return groups.flatMap((group) => {
    const omitted = group.length > limit + 1 ? group.length - limit : 0;
    return group
      .slice(0, limit + 1)
      .map((edge, at) => ({ edge, omitted: at < limit ? 0 : omitted }));
  });
}

function pathBetween(source: Tree, target: Tree): Pick<Course, 'common' | 'up' | 'down'> {
  if (source === target) return { common: source.parent as Tree, up: [source], down: [target] };
  const [up, down]: [Tree[], Tree[]] = [[], []];
  let [a, b] = [source, target];
  while (a !== b) {
    if (a.depth >= b.depth) {
      up.push(a);
      a = a.parent as Tree;
    } else {
      down.push(b);
      b = b.parent as Tree;
    }
  }
  return { common: a, up, down };
}

function sortChildren(tree: Tree, courses: readonly Course[]): void {
  const { children } = tree;
  const pairs = courses.flatMap(({ up, down }) => {
    const [from, to] = [up.at(-1), down.at(-1)];
    return from && to && from !== to ? [[from.index, to.index] as const] : [];
  });
  const initial = children.findIndex(({ node }) => node?.isInitial);
  // Parallel regions keep their declared order.
  if (initial < 0) return;
  tree.children = readingOrder(children.length, initial, pairs).map((at) => children[at] as Tree);
  for (const [at, child] of tree.children.entries()) child.index = at;
}

function crossedBy({ up, down }: Course): Tree[] {
  return [...up.slice(1), ...down.slice(1)];
}

function canBeLine(course: Course): boolean {
  const { source, target, common, omitted } = course;
  const crossed = crossedBy(course);
  if (omitted > 0 || course.sharedBy || crossed.length > BORDERS_MAX) return false;
  if (crossed.some(({ borderLines }) => borderLines >= BORDER_LINES_MAX)) return false;
  if (Math.max(source.degree, target.degree) <= DEGREE_MAX) return true;
  if (source.parent !== target.parent || Math.abs(source.index - target.index) > 1) return false;
  const parallel = common.courses.filter((it) => it.source === source && it.target === target);
  return parallel.length < PARALLEL_MAX;
}
