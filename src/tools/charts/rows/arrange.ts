/**
 * Chooses the rows of a level. It tries the reading order wrapped at several widths, and layers.
 * It then improves a small level by moving single blocks, with a fixed seed. The initial state
 * is always the first block of the first row.
 */
import { lengthOf } from '../geometry.js';
import { seededRandom } from '../grid-cells.js';
import { type Block, BORDER, type Level, type PlacedLevel, type Rows } from './level.js';
import { placeLevel } from './place.js';
import { sum } from './spacing.js';
import { TYPICAL_GAP } from './wiring.js';

/** The widths to try, as factors of an estimate. */
const WIDTHS = [0, 0.4, 0.55, 0.7, 0.8, 0.9, 1, 1.15, 1.35, 1.7, 2.4];
const CROSSINGS_PER_LINE_MAX = 0.7;
const IMPROVED_BLOCKS_MAX = 40;
/** Each pixel of a line beyond this length costs extra. */
const LONG_LINE = 500;
/** The unit is one pixel of an edge's length. */
const COST = {
  bend: 25,
  long: 2,
  crossing: 400,
  connector: 2200,
  size: 1,
  area: 8,
  excess: 6,
  lateStart: 2,
  upward: 250,
  leftward: 120,
};

export interface Goal {
  /** The best ratio of width to height. */
  readonly aspect: number;
  /** A level up to this width does not need to wrap. */
  readonly width: number;
  /** The largest number of moves to try. */
  readonly moves: number;
}

export function arrange(level: Level, goal: Goal): PlacedLevel {
  const placed = search(level, goal);
  const isClear =
    placed.crossings <= CROSSINGS_PER_LINE_MAX * (level.links.length - placed.replaced);
  return isClear ? placed : search({ ...level, isTangled: true }, { ...goal, moves: 0 });
}

function search(level: Level, goal: Goal): PlacedLevel {
  const { blocks, links } = level;
  const costs = new Map<string, number>();
  let best: { rows: Rows; placed?: PlacedLevel; cost: number } = { rows: [], cost: Infinity };
  const attempt = (rows: Rows): number => {
    if (rows[0]?.[0] !== 0) return Infinity;
    const key = rows.join(';');
    if (!costs.has(key)) {
      const placed = placeLevel(level, rows);
      const cost = costOf(level, placed, goal);
      costs.set(key, cost);
      if (cost < best.cost) best = { rows, placed, cost };
    }
    return costs.get(key) as number;
  };
  const area = sum(blocks.map(({ width, height }) => (width + TYPICAL_GAP) * (height + 60)));
  const inner = links.filter(({ from, to }) => from.block !== BORDER && to.block !== BORDER);
  const isChain = inner.every(({ from, to }) => Math.abs(from.block - to.block) <= 1);
  const layers = isChain ? undefined : layersOf(level);
  for (const factor of WIDTHS) {
    const width = factor * Math.sqrt(area * goal.aspect);
    attempt(winding(level, wrapped(blocks, [...blocks.keys()], width)));
    if (layers) attempt(layers.flatMap((layer) => wrapped(blocks, layer, width)));
  }
  if (layers && blocks.length <= IMPROVED_BLOCKS_MAX) {
    const moves = Math.min(goal.moves / 2, 12 * blocks.length * blocks.length);
    for (const start of [best.rows, layers]) improve(start, moves, attempt);
  }
  return best.placed as PlacedLevel;
}

/** Hill climbing: keeps each random change that lowers the cost. */
function improve(start: Rows, moves: number, attempt: (rows: Rows) => number): void {
  const random = seededRandom();
  let [rows, cost] = [start, attempt(start)];
  for (let move = 0; move < moves; move++) {
    const next = changed(rows, random);
    const nextCost = attempt(next);
    if (nextCost < cost) [rows, cost] = [next, nextCost];
  }
}

function wrapped(blocks: readonly Block[], indexes: readonly number[], width: number): number[][] {
  const rows: number[][] = [];
  let x = Infinity;
  for (const at of indexes) {
    const needed = (blocks[at] as Block).width + TYPICAL_GAP;
    if (x + needed > width) {
      rows.push([]);
      x = 0;
    }
    rows.at(-1)?.push(at);
    x += needed;
  }
  return rows;
}

/** Reverses a row that continues from the right end of the row above it. */
function winding({ links }: Level, rows: Rows): Rows {
  let endsRight = false;
  return rows.map((row) => {
    const first = row[0] as number;
    const isReversed =
      endsRight &&
      links.some(
        ({ from, to }) => from.block !== BORDER && from.block < first && to.block >= first,
      );
    endsRight = !isReversed;
    return isReversed ? row.toReversed() : row;
  });
}

/** Groups the blocks by the longest path that leads to them in reading order. */
function layersOf({ blocks, links }: Level): Rows {
  const depths = blocks.map(() => 0);
  for (const { from, to } of links.toSorted((a, b) => a.from.block - b.from.block)) {
    if (from.block === BORDER || to.block <= from.block) continue;
    depths[to.block] = Math.max(depths[to.block] as number, (depths[from.block] as number) + 1);
  }
  const layers = Array.from({ length: Math.max(...depths) + 1 }, (): number[] => []);
  for (const [at, depth] of depths.entries()) layers[depth]?.push(at);
  return layers;
}

/** Reverses a row, swaps two blocks, or moves a block to another place or to a new row. */
function changed(old: Rows, random: () => number): Rows {
  const rows = old.map((row) => [...row]);
  const below = (count: number): number => Math.floor(random() * count);
  const at = below(rows.length);
  const a = rows[at] as number[];
  const b = rows[at + below(3) - below(3)] ?? a;
  const [i, j, kind] = [below(a.length), below(b.length), random()];
  if (kind < 0.08) a.reverse();
  else if (kind < 0.4) [a[i], b[j]] = [b[j] as number, a[i] as number];
  else if (kind < 0.88) b.splice(below(b.length + 1), 0, ...a.splice(i, 1));
  else rows.splice(at + below(2), 0, a.splice(i, 1));
  return rows.filter(({ length }) => length > 0);
}

function costOf({ blocks, links }: Level, placed: PlacedLevel, goal: Goal): number {
  const { width, height, routes, rects, crossings, replaced } = placed;
  let cost = COST.crossing * crossings + COST.connector * replaced;
  for (const { points, label } of routes.values()) {
    const length = lengthOf(points);
    cost += COST.bend * (points.length - 2) + length + COST.long * Math.max(0, length - LONG_LINE);
    // Counting the part under its label would favour columns over rows.
    if (points.length === 2 && points[0]?.y === points[1]?.y) cost -= label?.width ?? 0;
  }
  for (const { from, to } of links) {
    const [a, b] = [rects[from.block], rects[to.block]];
    if (a === undefined || b === undefined || to.block <= from.block) continue;
    if (b.y + b.height < a.y) cost += COST.upward;
    else if (b.x + b.width < a.x) cost += COST.leftward;
  }
  const initial = rects[blocks.findIndex(({ isInitial }) => isInitial)];
  if (initial !== undefined) cost += COST.lateStart * (initial.x + initial.y);
  // Blocks without links, such as parallel regions, look best in full rows, even in wide ones.
  if (links.length === 0) cost += COST.area * Math.sqrt(width * height);
  const unwrapped = links.length === 0 ? 2 * goal.width : goal.width;
  const tooWide = Math.max(0, width - Math.max(unwrapped, 1.15 * goal.aspect * height));
  const tooHigh = Math.max(0, height - Math.max(goal.width, (2.5 * width) / goal.aspect));
  const size = COST.size * (width / goal.aspect + height) + COST.excess * (tooWide + tooHigh);
  // The sides grow with the square root of the number of links, and the other costs linearly.
  return cost + size * Math.sqrt(blocks.length + links.length);
}
