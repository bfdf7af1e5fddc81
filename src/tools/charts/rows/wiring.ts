/**
 * Decides the course of each link through given rows, before anything has coordinates. A link
 * between neighbours in a row is a straight line. Any other link is a wire: it leaves a port at the
 * top or bottom of its block, runs along the channels between the rows, and crosses a row through a
 * cell of its own. Channel `n` lies above row `n`.
 */
import type { Phrase } from '../overview-boxes.js';
import {
  type Block,
  BORDER,
  BOTTOM,
  type Connector,
  type End,
  type Level,
  type Link,
  type Rows,
  type Side,
  TOP,
} from './level.js';

/** The distance in rows and columns beyond which a link becomes a connector. */
const REACH = { normal: { rows: 4, columns: 6 }, tangled: { rows: 1, columns: 2.2 } };
/** The number of straight lines between two neighbours. Further links become wires. */
const STRAIGHT_MAX = 4;
/** The typical gap between two blocks in a row. */
export const TYPICAL_GAP = 80;
/** Exceeds every coordinate, so it sorts a port to one end of its side. */
const FAR = 1e7;

/** A place in a row. It holds a block, or else a wire that crosses the row. */
export interface Cell {
  readonly block: Block | undefined;
  readonly row: number;
  readonly ports: readonly [top: Port[], bottom: Port[]];
  /** The straight links to the next block on the right. */
  readonly straight: Link[];
  x: number;
  y: number;
  width: number;
  height: number;
  /** How far labels stick out to the left and right. */
  left: number;
  right: number;
}

/** A point on the top or bottom of a cell, with a wire, a loop or a list of connectors. */
export interface Port {
  readonly cell: Cell;
  readonly side: Side;
  /** The distance from the cell's left border. */
  offset: number;
  /** True if the wire continues inside the block, so that the offset cannot change. */
  isFixed: boolean;
  /** Sorts the ports of a side from left to right. */
  rank: number;
  /** The wire's other port in the same channel. */
  peer: Port | undefined;
  label: Phrase | undefined;
  loop: Link | undefined;
  connectors: Connector[] | undefined;
}

export interface Wiring {
  /** The cell of each block. */
  readonly cells: readonly Cell[];
  readonly rows: readonly Cell[][];
  /** The enclosing state's borders, as cells above the first row and below the last. */
  readonly borders: readonly [Cell, Cell];
  /** Each wire has two ports for each channel, from its source to its target. */
  readonly wires: { readonly edge: number; readonly ports: readonly Port[] }[];
  /** The links that became connectors. */
  readonly replaced: Connector[];
}

export function wiringOf(level: Level, indexes: Rows): Wiring {
  const cells: Cell[] = new Array(level.blocks.length);
  const columns: number[] = new Array(level.blocks.length);
  const rows = indexes.map((row, at) =>
    row.map((block, column) => {
      columns[block] = column;
      cells[block] = cellOf(level.blocks[block], at);
      return cells[block];
    }),
  );
  const borders = [cellOf(undefined, -1), cellOf(undefined, rows.length)] as const;
  const wiring: Wiring = { cells, rows, borders, wires: [], replaced: [] };
  estimatePositions(level, wiring);
  for (const link of level.links) {
    const [from, to] = [cellAt(wiring, link.from, link.to), cellAt(wiring, link.to, link.from)];
    const left = from.x < to.x ? from : to;
    const apart = Math.abs((columns[link.from.block] ?? 0) - (columns[link.to.block] ?? 0));
    const isStraight = from.row === to.row && apart === 1 && left.straight.length < STRAIGHT_MAX;
    if (from === to) Object.assign(addPort(from, TOP), { loop: link, label: link.label });
    else if (link.connector === undefined) addWire(wiring, link);
    else if (isStraight) left.straight.push(link);
    else if (isFar(from, to, level)) wiring.replaced.push(link.connector);
    else addWire(wiring, link);
  }
  for (const connector of [...level.connectors, ...wiring.replaced]) {
    const [cell, side] = [cells[connector.block] as Cell, connector.isIncoming ? TOP : BOTTOM];
    const port = cell.ports[side]?.find((it) => it.connectors) ?? addPort(cell, side as Side);
    port.connectors ??= [];
    port.connectors.push(connector);
  }
  for (const row of rows) row.sort((a, b) => middleOf(a) - middleOf(b));
  return wiring;
}

export function xOf({ cell, offset }: Port): number {
  return cell.x + offset;
}

function middleOf({ x, width }: Cell): number {
  return x + width / 2;
}

function isFar(a: Cell, b: Cell, { isTangled }: Level): boolean {
  const { rows, columns } = isTangled ? REACH.tangled : REACH.normal;
  const column = Math.max(a.width, b.width) + TYPICAL_GAP;
  return Math.abs(a.row - b.row) > rows || Math.abs(a.x - b.x) > columns * column;
}

function cellOf(block: Block | undefined, row: number): Cell {
  const [width, height] = [block?.width ?? 0, block?.height ?? 0];
  return {
    block,
    row,
    ports: [[], []],
    straight: [],
    x: 0,
    y: 0,
    width,
    height,
    left: 0,
    right: 0,
  };
}

/** An edge of the enclosing state itself uses the border that is nearer to its other end. */
function cellAt({ cells, rows, borders }: Wiring, { block, side }: End, other: End): Cell {
  if (block !== BORDER) return cells[block] as Cell;
  const isLow = 2 * (cells[other.block] as Cell).row + 1 >= rows.length;
  return borders[side ?? other.side ?? (isLow ? BOTTOM : TOP)];
}

function addPort(cell: Cell, side: Side, offset?: number): Port {
  const port: Port = {
    cell,
    side,
    offset: offset ?? cell.width / 2,
    isFixed: offset !== undefined,
    rank: 2 * FAR,
    peer: undefined,
    label: undefined,
    loop: undefined,
    connectors: undefined,
  };
  cell.ports[side].push(port);
  return port;
}

/** Packs each row and moves it under the blocks that it is linked to. */
function estimatePositions({ links }: Level, { cells, rows }: Wiring): void {
  const widths = rows.map((row) =>
    row.reduce((x, cell) => {
      cell.x = x;
      return x + cell.width + TYPICAL_GAP;
    }, 0),
  );
  const upward = rows.map((): [upper: Cell, lower: Cell][] => []);
  for (const { from, to } of links) {
    const [a, b] = [cells[from.block], cells[to.block]];
    if (a === undefined || b === undefined || a.row === b.row) continue;
    upward[Math.max(a.row, b.row)]?.push(a.row < b.row ? [a, b] : [b, a]);
  }
  const widest = Math.max(...widths);
  for (const [at, pairs] of upward.entries()) {
    const pull = pairs.reduce((sum, [a, b]) => sum + (middleOf(a) - middleOf(b)) / pairs.length, 0);
    const shift = Math.max(0, Math.min(pull, widest - (widths[at] as number)));
    for (const cell of rows[at] as Cell[]) cell.x += shift;
  }
}

function addWire(wiring: Wiring, { edge, from, to, label }: Link): void {
  const [source, target] = [cellAt(wiring, from, to), cellAt(wiring, to, from)];
  const sideInRow = from.side ?? to.side ?? (source.x < target.x ? BOTTOM : TOP);
  const portOf = (end: End, cell: Cell, other: Cell): Port => {
    if (end.offset !== undefined) return addPort(cell, end.side as Side, end.offset);
    if (cell.row === other.row) return addPort(cell, sideInRow);
    return addPort(cell, cell.row < other.row ? BOTTOM : TOP);
  };
  const [first, last] = [portOf(from, source, target), portOf(to, target, source)];
  if (from.block === BORDER) first.offset = xOf(last) + 1;
  if (to.block === BORDER) last.offset = xOf(first) + 1;
  const isCrowded = isFree(to) && labelsWidth(first) > labelsWidth(last);
  (!isFree(from) || isCrowded ? last : first).label = label;
  const [start, end] = [source.row + first.side, target.row + last.side];
  // This keeps parallel wires in the same order at both ends.
  const tieBreak = wiring.wires.length / 10_000;
  const ports = [first];
  for (let channel = start; channel !== end; channel += Math.sign(end - start)) {
    const cell = cellOf(undefined, start < end ? channel : channel - 1);
    cell.x = (xOf(first) + xOf(last)) / 2 + (start < end ? 1 : -1) * (0.1 + tieBreak);
    wiring.rows[cell.row]?.push(cell);
    const pair = [addPort(cell, TOP, 0), addPort(cell, BOTTOM, 0)];
    ports.push(...(start < end ? pair : pair.reverse()));
  }
  ports.push(last);
  for (const [at, port] of ports.entries()) {
    port.peer = ports[at % 2 === 0 ? at + 1 : at - 1] as Port;
    const dx = xOf(port.peer) - xOf(port);
    // Wires that return to the same row nest, so the shortest one takes the outermost port.
    port.rank =
      port.side === port.peer.side ? Math.sign(dx) * (FAR - tieBreak) - dx : dx + tieBreak;
  }
  wiring.wires.push({ edge, ports });
}

/** True if the edge ends at a block of this level, so that its port can take the label. */
function isFree({ block, side }: End): boolean {
  return block !== BORDER && side === undefined;
}

function labelsWidth({ cell, side }: Port): number {
  return cell.ports[side].reduce((sum, { label }) => sum + (label?.width ?? 0), 0);
}
