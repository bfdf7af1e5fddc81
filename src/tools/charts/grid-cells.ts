/**
 * Assigns the states of a small overview to the cells of a grid. Simulated annealing looks for
 * assignments with short arrows that cross neither each other nor a state. The random numbers have
 * a fixed seed, so a chart always gets the same drawing.
 */

import { isWithin } from '../../runtime/chart-model/paths.js';
import {
  boundsOf,
  centreOf,
  contains,
  crosses,
  distance,
  inflated,
  overlaps,
  type Point,
  passesThrough,
  type Rect,
} from './geometry.js';
import type { OverviewArrow } from './overview.js';
import type { Node } from './overview-boxes.js';

/** The column and row of each state that is not a frame, in the order of the nodes. */
export type Cells = readonly Point[];

export interface Assignment {
  readonly cells: Cells;
  /** The length of the arrows in cells, plus penalties. */
  readonly cost: number;
}

const RESTARTS = 4;
const STEPS_PER_STATE = 130;
const COST = {
  crossing: 3,
  throughState: 4,
  brokenFrame: 40,
  backwards: 0.2,
  lateStart: 5,
  nextState: 1.6,
};

/** Returns promising assignments for several grid sizes, best first. */
export function searchCells(
  nodes: readonly Node[],
  arrows: readonly OverviewArrow[],
  isPortrait: boolean,
): Assignment[] {
  const graph = new Graph(nodes, arrows);
  const random = seededRandom();
  const found = new Map<string, Assignment>();
  for (const grid of gridsFor(graph.leavesCount, isPortrait)) {
    for (let restart = 0; restart < RESTARTS; restart++) {
      // Single swaps rarely turn a whole drawing over to bring its initial state to the top left.
      const cells = mirrorsOf(anneal(graph, grid, random)).reduce((best, it) => {
        return graph.costOf(it) < graph.costOf(best) ? it : best;
      });
      if (graph.frameCost(graph.rectsOf(cells)) >= COST.brokenFrame) continue;
      found.set(JSON.stringify(cells), { cells, cost: graph.costOf(cells) });
    }
  }
  return [...found.values()].sort((a, b) => a.cost - b.cost);
}

/** Returns the columns and rows of the grids to try. */
function gridsFor(count: number, isPortrait: boolean): Point[] {
  if (isPortrait) return [0, 1, 2].map((more) => ({ x: 2, y: Math.ceil(count / 2) + more }));
  const grids = [2, 3, 4, 5].flatMap((x) => [1, 2, 3, 4].map((y) => ({ x, y })));
  const fitting = grids.filter(({ x, y }) => x * y >= count && y <= x);
  return fitting.sort((a, b) => a.x * a.y - b.x * b.y).slice(0, 4);
}

function anneal(graph: Graph, grid: Point, random: () => number): Cells {
  const count = graph.leavesCount;
  // The states occupy the first cells of this permutation.
  const cells = Array.from({ length: grid.x * grid.y }, (_, at) => {
    return { x: at % grid.x, y: Math.floor(at / grid.x) };
  });
  const swap = (a: number, b: number): void => {
    [cells[a], cells[b]] = [cells[b] as Point, cells[a] as Point];
  };
  let best = { cells: cells.slice(0, count), cost: Infinity };
  let cost = Infinity;
  const steps = STEPS_PER_STATE * count;
  for (let step = 0; step < steps; step++) {
    const [a, b] = [Math.floor(random() * count), Math.floor(random() * cells.length)];
    swap(a, b);
    const next = graph.costOf(cells);
    const heat = 1 - step / steps;
    if (next <= cost + 8 * heat * heat * random()) cost = next;
    else swap(a, b);
    if (cost < best.cost) best = { cells: cells.slice(0, count), cost };
  }
  return best.cells;
}

function mirrorsOf(cells: Cells): Cells[] {
  return [1, -1].flatMap((dx) =>
    [1, -1].map((dy) => compacted(cells.map(({ x, y }) => ({ x: dx * x, y: dy * y })))),
  );
}

/** Removes empty columns and rows. */
function compacted(cells: Cells): Cells {
  const [xs, ys] = [[...new Set(cells.map(({ x }) => x))], [...new Set(cells.map(({ y }) => y))]];
  return cells.map(({ x, y }) => ({
    x: xs.filter((it) => it < x).length,
    y: ys.filter((it) => it < y).length,
  }));
}

/** The overview with states as indexes, which makes the cost function fast. */
class Graph {
  readonly leavesCount: number;
  /** For each node, the indexes of the cells that it covers. */
  readonly #members: readonly (readonly number[])[];
  /** The pairs of nodes that an arrow joins, with the state that is declared first in front. */
  readonly #pairs: readonly (readonly [number, number])[];
  /** Each frame with each of its siblings. */
  readonly #apart: readonly (readonly [number, number])[];
  /** Each initial state with its frame, which is -1 at the top level. */
  readonly #initials: readonly (readonly [number, number])[];

  constructor(nodes: readonly Node[], arrows: readonly OverviewArrow[]) {
    const leaves = nodes.filter(({ isFrame }) => !isFrame);
    const indexOf = (path: string): number => nodes.findIndex(({ state }) => state.path === path);
    this.leavesCount = leaves.length;
    this.#members = nodes.map(({ state }) => {
      return leaves.flatMap((leaf, at) => (isWithin(leaf.state.path, state.path) ? [at] : []));
    });
    const pairs = arrows
      .filter(({ from, to }) => from !== to)
      .map(
        ({ from, to }) => [indexOf(from), indexOf(to)].sort((a, b) => a - b) as [number, number],
      );
    this.#pairs = [...new Map(pairs.map((pair) => [String(pair), pair])).values()];
    this.#apart = nodes.flatMap((frame, a) =>
      nodes.flatMap(({ state }, b) => {
        const isSibling = a !== b && state.parent === frame.state.parent;
        return frame.isFrame && isSibling ? [[a, b] as const] : [];
      }),
    );
    this.#initials = nodes.flatMap(({ state }, at) =>
      state.isInitial ? [[at, indexOf(state.parent)] as const] : [],
    );
  }

  rectsOf(cells: Cells): Rect[] {
    return this.#members.map((members) => {
      return inflated(boundsOf(members.map((at) => cells[at] as Point)), 0.3);
    });
  }

  frameCost(rects: readonly Rect[]): number {
    let cost = 0;
    for (const [a, b] of this.#apart) {
      const frame = rects[a] as Rect;
      if (overlaps(frame, rects[b] as Rect)) cost += COST.brokenFrame;
      cost += 0.1 * frame.width * frame.height;
    }
    return cost;
  }

  costOf(cells: Cells): number {
    const rects = this.rectsOf(cells);
    let cost = this.frameCost(rects);
    for (const [at, frame] of this.#initials) {
      const { x, y } = rects[at] as Rect;
      const corner = rects[frame] ?? boundsOf(rects);
      cost += COST.lateStart * (x - corner.x + y - corner.y);
    }
    const lines: Point[][] = [];
    for (const [a, b] of this.#pairs) {
      const [first, second] = [rects[a] as Rect, rects[b] as Rect];
      const [from, to] = [centreOf(first), centreOf(second)];
      const line = [from, to];
      // States are usually declared in the order of the normal path, which should be short.
      const weight = b === a + 1 ? COST.nextState : 1;
      cost += weight * distance(from, to) + (to.x < from.x ? COST.backwards : 0);
      for (let at = 0; at < this.leavesCount; at++) {
        const cell = cells[at] as Point;
        if (contains(first, cell) || contains(second, cell)) continue;
        const box = { x: cell.x - 0.28, y: cell.y - 0.2, width: 0.56, height: 0.4 };
        if (passesThrough(line, box)) cost += COST.throughState;
      }
      for (const other of lines) {
        if (crosses(from, to, other[0] as Point, other[1] as Point)) cost += COST.crossing;
      }
      lines.push(line);
    }
    return cost;
  }
}

/** The Park-Miller generator. */
export function seededRandom(): () => number {
  let state = 20_140_619;
  return () => {
    state = (state * 48_271) % 2_147_483_647;
    return state / 2_147_483_647;
  };
}
