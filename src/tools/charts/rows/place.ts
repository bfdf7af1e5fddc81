/** Stacks the rows and channels of a level, and computes the line and label of each link. */
import type { Point } from '../geometry.js';
import type { Phrase } from '../overview-boxes.js';
import { routeChannel } from './channel.js';
import { BOTTOM, type Level, type PlacedLevel, type Route, type Rows, TOP } from './level.js';
import { CONNECTOR_INDENT, LOOP_RADIUS, laneHeight, spaceOut, sum } from './spacing.js';
import { type Cell, type Port, type Wiring, wiringOf, xOf } from './wiring.js';

/** The distance from a block to a label or a bend, which leaves space for an arrowhead. */
const STEM = 15;
const LOOP_HEIGHT = 20;
const ROW_GAP = 11;
/** Blocks of at least this share of the largest size grow to that size, which looks tidier. */
export const SIMILAR = 0.7;

export function placeLevel(level: Level, rows: Rows): PlacedLevel {
  const wiring = wiringOf(level, rows);
  const width = spaceOut(wiring, level.headingWidth);
  const bends = new Map<Port, readonly Point[]>();
  const { height, crossings } = stackRows(wiring, bends);
  const routes = new Map<number, Route>();
  for (const { edge, ports } of wiring.wires) {
    const [first, last] = [ports[0], ports.at(-1)] as [Port, Port];
    const points = [pointAt(first, 0, 0)];
    for (let at = 0; at < ports.length; at += 2)
      points.push(...(bends.get(ports[at] as Port) ?? []));
    points.push(pointAt(last, 0, 0));
    routes.set(edge, { points, label: labelAt(first, STEM) ?? labelAt(last, STEM) });
  }
  for (const row of wiring.rows) {
    for (const [at, cell] of row.entries()) {
      if (cell.straight.length > 0) addStraightLines(wiring, cell, row[at + 1] as Cell, routes);
      for (const ports of cell.ports) for (const port of ports) addShortArrows(port, routes);
    }
  }
  return {
    width,
    height,
    rows,
    isTangled: level.isTangled === true,
    rects: wiring.cells,
    routes,
    crossings,
    replaced: wiring.replaced.length,
  };
}

function stackRows(
  { rows, borders }: Wiring,
  bends: Map<Port, readonly Point[]>,
): Pick<PlacedLevel, 'height' | 'crossings'> {
  let [y, crossings] = [0, 0];
  let ports = [...borders[TOP].ports[BOTTOM]];
  for (const row of [...rows, [borders[BOTTOM]]]) {
    for (const cell of row) ports.push(...cell.ports[TOP]);
    const channel = routeChannel(ports, y, bends);
    crossings += channel.crossings;
    ports = [];
    const tallest = Math.max(...row.map(({ height }) => height));
    let [above, below, lines] = [0, 0, 0];
    for (const cell of row) {
      if (cell.height >= SIMILAR * tallest) cell.height = tallest;
      above = Math.max(above, cell.height / 2 + reachOf(cell.ports[TOP]));
      below = Math.max(below, cell.height / 2 + reachOf(cell.ports[BOTTOM]));
      if (cell.block === undefined) crossings += lines;
      else lines = cell.straight.length;
      ports.push(...cell.ports[BOTTOM]);
    }
    y += channel.height;
    for (const cell of row) cell.y = y + above - cell.height / 2;
    if (row[0] !== borders[BOTTOM]) y += above + below;
  }
  borders[BOTTOM].y = y;
  return { height: y, crossings };
}

/** Returns how far the labels and arrows at some ports extend from their block. */
function reachOf(ports: readonly Port[]): number {
  let reach = ROW_GAP;
  for (const { label, loop, connectors } of ports) {
    const text = connectors ? sum(connectors.map((it) => it.label.height)) : label?.height;
    reach = Math.max(reach, (loop ? LOOP_HEIGHT : STEM) + (text === undefined ? 0 : text + 5));
  }
  return reach;
}

/** Returns the point that is `dx` to the right of a port and `away` from its block. */
function pointAt(port: Port, dx: number, away: number): Point {
  const { y, height } = port.cell;
  return { x: xOf(port) + dx, y: port.side === TOP ? y - away : y + height + away };
}

function labelAt(port: Port, away: number): Route['label'] {
  return port.label && centred(port.label, pointAt(port, 0, away + port.label.height / 2));
}

function centred({ lines, width, height }: Phrase, { x, y }: Point): Phrase & Point {
  return { lines, width, height, x: x - width / 2, y: y - height / 2 };
}

/** The labels go between `cell` and `next`, which may be a wire that crosses the lines. */
function addStraightLines(
  { cells }: Wiring,
  cell: Cell,
  next: Cell,
  routes: Map<number, Route>,
): void {
  const right = cell.x + cell.width;
  let top = cell.y + (cell.height - sum(cell.straight.map(laneHeight))) / 2;
  for (const link of cell.straight) {
    const y = top + laneHeight(link) / 2;
    top += laneHeight(link);
    const points = [link.from, link.to].map(({ block }) => {
      return { x: cells[block] === cell ? right : (cells[block] as Cell).x, y };
    });
    const label = link.label && centred(link.label, { x: (right + next.x) / 2, y });
    routes.set(link.edge, { points, label });
  }
}

/** Adds a port's loop or connectors. */
function addShortArrows(port: Port, routes: Map<number, Route>): void {
  if (port.loop !== undefined) {
    const leg = (dx: number): Point[] => [pointAt(port, dx, 0), pointAt(port, dx, LOOP_HEIGHT)];
    const points = [...leg(-LOOP_RADIUS), ...leg(LOOP_RADIUS).reverse()];
    routes.set(port.loop.edge, { points, label: labelAt(port, LOOP_HEIGHT + 2) });
  }
  let away = port.side === TOP ? STEM - 4 : 5;
  for (const { edge, label, isIncoming } of port.connectors ?? []) {
    const middle = away + label.height / 2;
    away += label.height;
    const end = pointAt(port, CONNECTOR_INDENT, middle);
    const points = [pointAt(port, 0, 0), pointAt(port, 0, middle), end];
    routes.set(edge, {
      points: isIncoming ? points.reverse() : points,
      label: centred(label, { x: end.x + label.width / 2, y: end.y }),
    });
  }
}
