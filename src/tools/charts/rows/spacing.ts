/**
 * Sizes the cells of a wiring and gives cells and ports their x coordinates. Each label owns an
 * interval that no other label or wire enters. Within that constraint, wires are made straight.
 */
import { BOTTOM, type Link, TOP } from './level.js';
import { type Cell, type Port, type Wiring, xOf } from './wiring.js';

/** The distance from a corner of a block to its first port. */
const CORNER = 20;
/** The free space on each side of a wire. */
const CLEARANCE = 7;
const BLOCK_GAP = 26;
/** The visible length of a straight line, on both sides of its label together. */
const LINE_ENDS = 44;
/** The space to the left of an initial state for its dot. */
const DOT_SPACE = 18;
export const CONNECTOR_INDENT = 18;
export const LOOP_RADIUS = 11;
const SWEEPS = 3;
/** A row may stick out this far on the right, if that makes a wire straight. */
const OVERHANG = 40;

/** Returns the width of the level. */
export function spaceOut({ rows, borders }: Wiring, headingWidth: number): number {
  for (const row of rows) sizeCells(row.filter(({ block }) => block !== undefined));
  const gaps = rows.map((row) => row.map((cell, at) => cellGap(row[at - 1], cell)));
  const tails = rows.map((row) => (row.at(-1) as Cell).width + (row.at(-1) as Cell).right);
  const width = Math.max(...gaps.map((row, at) => sum(row) + (tails[at] as number)));
  for (let sweep = 0; sweep < SWEEPS; sweep++) {
    for (let step = 0; step < rows.length; step++) {
      const at = sweep % 2 === 0 ? step : rows.length - 1 - step;
      const [row, distances] = [rows[at] as Cell[], gaps[at] as number[]];
      // The first row ignores the rows below it, which keeps the initial state at the left.
      const wanted = row.map((cell) => alignedX(cell, sweep === 0 || at === 0, borders));
      const xs = spread(wanted, distances, width + OVERHANG - (tails[at] as number));
      for (const [column, cell] of row.entries()) cell.x = xs[column] as number;
    }
  }
  const unused = Math.min(...rows.map((row) => (row[0] as Cell).x - (row[0] as Cell).left));
  for (const row of rows) for (const cell of row) cell.x -= unused;
  const alignBorders = (): void => {
    alignPorts(borders[TOP].ports[BOTTOM].sort(byPeer), headingWidth, Infinity);
    alignPorts(borders[BOTTOM].ports[TOP].sort(byPeer), 0, Infinity);
  };
  alignBorders();
  for (const row of [...rows, ...rows]) for (const cell of row) slidePorts(cell);
  alignBorders();
  const ends = rows.map((row, at) => (row.at(-1) as Cell).x + (tails[at] as number));
  return Math.max(...ends, ...borders.flatMap(({ ports }) => ports.flat().map(xOf)));
}

/** Returns the height that a straight link takes among those between the same neighbours. */
export function laneHeight({ label }: Link): number {
  return (label?.height ?? 0) + 1;
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, it) => total + it, 0);
}

function byPeer(a: Port, b: Port): number {
  return xOf(a.peer as Port) - xOf(b.peer as Port);
}

function spaceLeftOf({ label, loop }: Port): number {
  return Math.max((label?.width ?? 0) / 2 - 3, loop === undefined ? 0 : LOOP_RADIUS) + CLEARANCE;
}

function spaceRightOf(port: Port): number {
  if (port.connectors === undefined) return spaceLeftOf(port);
  return CONNECTOR_INDENT + Math.max(...port.connectors.map(({ label }) => label.width));
}

/** Returns each port's minimum distance from the previous one, starting with `first`. */
function portGaps(ports: readonly Port[], first: number): number[] {
  return ports.map((port, at) => {
    return at === 0 ? first : spaceRightOf(ports[at - 1] as Port) + spaceLeftOf(port);
  });
}

function cellGap(previous: Cell | undefined, cell: Cell): number {
  if (previous === undefined) return cell.left;
  const gap = previous.block && cell.block ? BLOCK_GAP : 2 * CLEARANCE;
  const lines = previous.straight.map(({ label }) => (label?.width ?? 0) + LINE_ENDS);
  return previous.width + Math.max(previous.right + gap + cell.left, ...lines);
}

/** Enlarges the blocks of a row until their ports and straight lines fit. */
function sizeCells(cells: readonly Cell[]): void {
  let before = 0;
  for (const cell of cells) {
    const after = sum(cell.straight.map(laneHeight)) + 4;
    cell.height = Math.max(cell.height, before, after);
    before = after;
    for (const ports of cell.ports) packPorts(cell, ports);
    if (cell.block?.isInitial) cell.left = DOT_SPACE;
    for (const port of [...cell.ports[TOP], ...cell.ports[BOTTOM]]) {
      cell.left = Math.max(cell.left, spaceLeftOf(port) - port.offset);
      cell.right = Math.max(cell.right, port.offset + spaceRightOf(port) - cell.width);
    }
  }
}

/** Centres the ports of a side. If some are fixed, the others go to their left or right. */
function packPorts(cell: Cell, ports: Port[]): void {
  const free = ports.filter(({ isFixed }) => !isFixed).sort((a, b) => a.rank - b.rank);
  const [first, last] = [free[0], free.at(-1)];
  if (first === undefined || last === undefined) return;
  const fixed = ports.filter(({ isFixed }) => isFixed).map(({ offset }) => offset);
  const gaps = portGaps(free, 0);
  const span = sum(gaps);
  let offset = first.connectors ? CORNER : Math.max(CORNER, (cell.width - span) / 2);
  if (fixed.length > 0) {
    const before = Math.min(...fixed) - CLEARANCE - spaceRightOf(last) - span;
    const after = Math.max(...fixed) + CLEARANCE + spaceLeftOf(first);
    offset = before >= CORNER ? Math.min(offset, before) : Math.max(offset, after);
  }
  for (const [at, port] of free.entries()) {
    offset += gaps[at] as number;
    port.offset = offset;
  }
  cell.width = Math.max(cell.width, offset + CORNER);
  ports.sort((a, b) => a.offset - b.offset);
}

/** Returns the median of the positions in which one of the cell's wires is straight. */
function alignedX(cell: Cell, isTopOnly: boolean, borders: readonly Cell[]): number | undefined {
  const xs: number[] = [];
  for (const ports of isTopOnly ? [cell.ports[TOP]] : cell.ports) {
    for (const { peer, side, offset } of ports) {
      if (peer && peer.side !== side && !borders.includes(peer.cell)) xs.push(xOf(peer) - offset);
    }
  }
  return xs.length === 0 ? undefined : xs.sort((a, b) => a - b)[Math.floor(xs.length / 2)];
}

function slidePorts({ ports, width, left, right }: Cell): void {
  for (const side of ports) {
    if (side.length === 0 || side.some(({ isFixed }) => isFixed)) continue;
    const min = Math.max(CORNER, spaceLeftOf(side[0] as Port) - left);
    const max = Math.min(width - CORNER, width + right - spaceRightOf(side.at(-1) as Port));
    alignPorts(side, min, max);
  }
}

function alignPorts(ports: readonly Port[], min: number, max: number): void {
  const wanted = ports.map(({ peer, side, cell }) => {
    return peer && peer.side !== side ? xOf(peer) - cell.x : undefined;
  });
  if (wanted.every((it) => it === undefined)) return;
  const offsets = spread(wanted, portGaps(ports, min), max);
  for (const [at, port] of ports.entries()) port.offset = offsets[at] as number;
}

/**
 * Returns the positions up to `max` that are closest to the wanted ones and keep the minimum gaps.
 * This is isotonic regression, by pooling adjacent violators. Items without a wanted position are
 * spaced evenly between the others.
 */
function spread(
  wanted: readonly (number | undefined)[],
  gaps: readonly number[],
  max: number,
): number[] {
  const packed: number[] = [];
  const pools: { first: number; last: number; count: number; shift: number }[] = [];
  for (const [at, x] of wanted.entries()) {
    packed.push((packed.at(-1) ?? 0) + (gaps[at] as number));
    if (x === undefined) continue;
    let pool = { first: at, last: at, count: 1, shift: x - (packed[at] as number) };
    for (let top = pools.at(-1); top !== undefined && top.shift > pool.shift; top = pools.at(-1)) {
      const count = top.count + pool.count;
      const shift = (top.shift * top.count + pool.shift * pool.count) / count;
      pool = { first: top.first, last: at, count, shift };
      pools.pop();
    }
    pools.push(pool);
  }
  const slack = max - (packed.at(-1) as number);
  for (const pool of pools) pool.shift = Math.max(0, Math.min(pool.shift, slack));
  return packed.map((x, at) => {
    const before = pools.findLast(({ first }) => first <= at);
    const after = pools.find(({ last }) => last >= at);
    if (!before || !after || before === after) return x + ((before ?? after)?.shift ?? 0);
    const share = (at - before.last) / (after.first - before.last);
    return x + before.shift + share * (after.shift - before.shift);
  });
}
