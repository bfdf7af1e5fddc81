/**
 * Lays out a chart of any size and shape in rows that wrap. The children of each state are laid out
 * on their own, innermost first. Every label and line gets reserved space, so the layout cannot
 * fail, and a fixed budget bounds its search.
 */
import { isTooWide, lengthOf, type Point, type Rect, type Size } from '../geometry.js';
import { FRAME_PADDING, type Phrase } from '../overview-boxes.js';
import { arrange, type Goal } from './arrange.js';
import {
  type Course,
  connectorOf,
  hierarchyOf,
  isForward,
  type RowEdge,
  type RowNode,
  type Tree,
} from './hierarchy.js';
import {
  type Block,
  BORDER,
  BOTTOM,
  type Connector,
  type End,
  type Link,
  type PlacedLevel,
  type Route,
  type Side,
  TOP,
} from './level.js';
import { placeLevel, SIMILAR } from './place.js';

/** The number of moves that the search tries, times the number of nodes and edges. */
const BUDGET = 40_000;
/** Up to this many unconnected frames, such as parallel regions, are drawn as stacked bands. */
const BANDS_MAX = 4;
const HEADING_GAP = 6;
/** Each bend counts as this much length. */
const BEND_LENGTH = 70;
/** Replacing lines changes the layout, which can make other lines too long. */
const PASSES_MAX = 3;
/** A graph with more nodes is laid out only once, because each pass is slow. */
const REPEATED_NODES_MAX = 200;

export interface RowGraph {
  /** Parents come before their children. */
  readonly nodes: readonly RowNode[];
  readonly edges: readonly RowEdge[];
  /** A longer line is hard to follow, so it becomes a connector. */
  readonly lineLengthMax: number;
  /** Wraps and measures the label of a line or of a connector. */
  readonly measure: (text: string, isConnector: boolean) => Phrase;
}

export interface RowDrawing {
  readonly rects: ReadonlyMap<string, Rect>;
  /** The key is the index of the edge. An omitted edge has no route. */
  readonly routes: ReadonlyMap<number, Route>;
}

export interface RowPane extends Size {
  /** Makes each level aim for a shape that is this many times as wide. */
  readonly stretch?: number | undefined;
}

/** The drawing gets roughly the proportions of `pane`. */
export function layoutInRows(graph: RowGraph, pane: RowPane): RowDrawing {
  const detours = new Set<number>();
  const passes = graph.nodes.length > REPEATED_NODES_MAX ? 1 : PASSES_MAX;
  for (let pass = 1; ; pass++) {
    const drawing = layoutOnce(graph, pane, detours);
    const known = detours.size;
    for (const [edge, { points }] of drawing.routes) {
      // A connector or a straight line has at most one bend.
      const bends = points.length - 2;
      if (bends > 1 && lengthOf(points) + bends * BEND_LENGTH > graph.lineLengthMax)
        detours.add(edge);
    }
    if (detours.size === known || pass === passes) return drawing;
  }
}

function layoutOnce(
  { nodes, edges, measure }: RowGraph,
  pane: RowPane,
  detours: ReadonlySet<number>,
): RowDrawing {
  const top = hierarchyOf(nodes, edges, detours);
  const layout = new RowLayout(measure);
  const moves = Math.floor(BUDGET / (nodes.length + edges.length));
  const { stretch = 1 } = pane;
  const aspect = stretch * Math.min(1.6, pane.width / pane.height);
  // Each level is shaped on its own, so the whole can still be too wide.
  for (const factor of [1, 0.6, 0.3]) {
    const goal = {
      aspect: factor * aspect,
      width: factor * Math.sqrt(stretch) * pane.width,
      moves: factor < 1 ? moves / 4 : moves,
    };
    if (!isTooWide(layout.arrange(top, goal))) break;
  }
  return layout.drawing(top);
}

class RowLayout {
  readonly #measure: RowGraph['measure'];
  readonly #levels = new Map<Tree, PlacedLevel>();
  /** The first layout of each shape of level. Equal levels reuse its rows. */
  readonly #byShape = new Map<string, PlacedLevel>();

  constructor(measure: RowGraph['measure']) {
    this.#measure = measure;
  }

  /** Lays out the descendants of a state, and returns the size that they take. */
  arrange(tree: Tree, goal: Goal): Size {
    const { children, courses, node } = tree;
    const isBands = children.length <= BANDS_MAX && courses.every(({ common }) => common !== tree);
    const frames = children.filter((it) => it.children.length > 0).length;
    const aspect = isBands ? Math.min(BANDS_MAX, goal.aspect * frames) : goal.aspect;
    const blocks = children.map((child): Block => {
      const { width, height, isInitial, isFrame } = child.node as RowNode;
      if (child.children.length === 0) return { width, height, isInitial, isFrame };
      const inside = this.arrange(child, { ...goal, aspect });
      return {
        width: Math.max(width, inside.width + 2 * FRAME_PADDING),
        height: height + inside.height + 2 * HEADING_GAP,
        isInitial,
        isFrame,
      };
    });
    const level = {
      blocks: withSimilarWidths(blocks),
      links: courses.filter(({ isLine }) => isLine).map((it) => this.#link(tree, it)),
      connectors: courses.filter(({ isLine }) => !isLine).map((it) => this.#connector(it)),
      headingWidth: node?.width ?? 0,
    };
    const ends = level.links.map(({ from, to }) => [from.block, from.side, to.block, to.side]);
    const inner = children.map((it) => [it.node?.isInitial, this.#levels.get(it)?.rows]);
    const shape = JSON.stringify([goal, tree.depth, ends.sort(), inner]);
    const twin = this.#byShape.get(shape);
    const placed = twin
      ? placeLevel({ ...level, isTangled: twin.isTangled }, twin.rows)
      : arrange(level, goal);
    this.#byShape.set(shape, twin ?? placed);
    this.#levels.set(tree, placed);
    return placed;
  }

  /** Converts to absolute coordinates, and joins the parts of each edge. */
  drawing(top: Tree): RowDrawing {
    const rects = new Map<string, Rect>();
    const routes = new Map<number, Route>();
    const visit = (tree: Tree, frame: Rect): void => {
      const level = this.#levels.get(tree);
      if (level === undefined) return;
      const [dx, dy] = [frame.x + FRAME_PADDING, frame.y + (tree.node?.height ?? 0) + HEADING_GAP];
      const move = <P extends Point>(it: P): P => ({ ...it, x: it.x + dx, y: it.y + dy });
      for (const course of tree.courses) {
        const { points, label } = level.routes.get(course.edge) as Route;
        const outer = routes.get(course.edge);
        routes.set(course.edge, {
          points: extended(outer?.points, points.map(move), { course, tree, frame }),
          label: label ? move(label) : outer?.label,
        });
      }
      for (const child of tree.children) {
        const { x, y, width, height } = level.rects[child.index] as Rect;
        const rect = move({ x, y, width, height });
        rects.set((child.node as RowNode).id, rect);
        visit(child, rect);
      }
    };
    visit(top, { x: 0, y: 0, width: 0, height: 0 });
    return { rects, routes };
  }

  #link(tree: Tree, course: Course): Link {
    const { edge, source, target, up, down, text } = course;
    const [exit, entry] = sidesOf(course);
    const endOf = (path: readonly Tree[], side: Side, border: Side): End => {
      const child = path.find(({ parent }) => parent === tree);
      if (path.length === 0 && course.common === tree) return { block: BORDER };
      if (child === undefined) return { block: BORDER, side: border };
      if (child === path[0]) return { block: child.index };
      const inner = this.#levels.get(child)?.routes.get(edge) as Route;
      const { x } = inner.points.at(path === up ? -1 : 0) as Point;
      return { block: child.index, side, offset: x + FRAME_PADDING };
    };
    return {
      edge,
      from: endOf(up, exit, entry),
      to: endOf(down, entry, exit),
      label: (up[0] ?? target).parent === tree ? this.#measure(text, false) : undefined,
      connector: source.parent === target.parent ? this.#connector(course) : undefined,
    };
  }

  #connector(course: Course): Connector {
    const { end, text } = connectorOf(course);
    const label = this.#measure(text, true);
    return { edge: course.edge, block: end.index, isIncoming: end !== course.source, label };
  }
}

/** Returns the sides at which an edge leaves its source's frames and enters its target's. */
function sidesOf(course: Course): readonly [exit: Side, entry: Side] {
  return isForward(course) ? [BOTTOM, TOP] : [TOP, BOTTOM];
}

/** Joins the part of an edge inside a frame to the part outside, or ends it at the border. */
function extended(
  outer: readonly Point[] | undefined,
  inner: readonly Point[],
  { course, tree, frame }: { readonly course: Course; readonly tree: Tree; readonly frame: Rect },
): readonly Point[] {
  if (outer !== undefined) {
    const [first, second] = course.up.includes(tree) ? [inner, outer] : [outer, inner];
    return [...first.slice(0, -1), ...second.slice(1)];
  }
  if (!course.isLine) return inner;
  const toBorder = (at: number, neighbour: number): Point[] => {
    const { x, y } = inner.at(at) as Point;
    const isTop = y < (inner.at(neighbour) as Point).y;
    return inner.with(at, { x, y: isTop ? frame.y : frame.y + frame.height });
  };
  if (course.source === tree) return toBorder(0, 1);
  return course.target === tree ? toBorder(-1, -2) : inner;
}

/** Widens the blocks that are almost as wide as the widest of their kind, so that they line up. */
function withSimilarWidths(blocks: readonly Block[]): Block[] {
  const [frames, leaves] = [true, false].map((kind) => {
    return Math.max(...blocks.map(({ isFrame, width }) => (isFrame === kind ? width : 0)));
  }) as [number, number];
  return blocks.map((block) => {
    const width = block.isFrame ? frames : leaves;
    return block.width >= SIMILAR * width ? { ...block, width } : block;
  });
}
