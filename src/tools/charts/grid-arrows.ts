/**
 * Draws curved arrows between states that already have their positions. Each arrow has a list of
 * possible curves and label positions. The arrows take turns to choose their cheapest option, given
 * the choices of the others.
 */

import { isInside, isWithin } from '../../runtime/chart-model/paths.js';
import {
  between,
  boundsOf,
  type Curve,
  centreOf,
  contains,
  crosses,
  distance,
  encloses,
  inflated,
  overlaps,
  type Point,
  pair,
  partOf,
  passesThrough,
  pointOn,
  type Rect,
} from './geometry.js';
import { seededRandom } from './grid-cells.js';
import type { OverviewArrow } from './overview.js';
import {
  type Phrase,
  type PlacedArrow,
  type PlacedNode,
  phraseOf,
  type Start,
} from './overview-boxes.js';

/** The cost of hiding text or leaving a frame. A drawing with such a defect is rejected. */
export const DEFECT = 10_000;
const COST = {
  crossing: 90,
  nearLine: 25,
  nearLabel: 60,
  foreignFrame: 80,
  leavesFrame: DEFECT,
  outside: 1.2,
};
/** Lines that are closer than this many pixels are hard to tell apart. */
const NEAR = 12;
const ROUNDS = 2;
/** The largest random cost that a rerouted arrow adds to each of its curves. */
const NOISE = 70;
/** An odd number, so that symmetric curves do not cross exactly at the end of a segment. */
const SEGMENTS = 9;
/** How far the middle of a curve is from the straight line, in pixels. */
const BENDS = [0, 16, -16, 32, -32, 54, -54, 84, -84];
/** How far both ends are moved sideways from the centres of their states, in pixels. */
const SHIFTS = [0, 11, -11, 34, -34];
const LABEL_WIDTHS = [150, 104, 66];

export interface Scene {
  readonly states: readonly PlacedNode[];
  /** The names of frames and the dots of initial states, which nothing may cover. */
  readonly reserved: readonly Rect[];
  /** The area that arrows and labels should stay in. */
  readonly area: Rect;
}

interface Line {
  readonly curve: Curve;
  readonly points: readonly Point[];
  readonly bounds: Rect;
  /** The part of the cost that does not depend on other arrows. */
  readonly cost: number;
  /** Caches the cost of this line together with another one. Rerouting repeats most pairs. */
  readonly pairCosts: Map<Line, number>;
  /** The possible labels, cheapest first. They are computed on first use. */
  labels?: readonly Label[];
}

interface Label extends Phrase, Point {
  readonly cost: number;
}

interface Route {
  readonly line: Line;
  readonly label: Label;
  readonly cost: number;
}

/**
 * Routes all arrows. The cost is at least `DEFECT` if any text is hidden. Each of the `retries`
 * reroutes a few neighbouring arrows together, which finds improvements that no single arrow can.
 */
export function routeArrows(
  arrows: readonly OverviewArrow[],
  scene: Scene,
  retries: number,
): { readonly arrows: PlacedArrow[]; readonly cost: number } {
  const routers = arrows.map((arrow) => new Router(arrow, scene));
  const reroute = (routes: Routes, indexes: readonly number[], noise?: () => number): void => {
    for (const at of indexes) routes[at] = routers[at]?.choose(othersOf(routes, at), noise);
  };
  const all = [...arrows.keys()];
  let routes: Routes = [];
  for (let round = 0; round < ROUNDS; round++) reroute(routes, all);
  let cost = totalCost(routes);
  const random = seededRandom();
  for (let retry = 0; retry < retries && arrows.length > 0; retry++) {
    const { from, to } = arrows[retry % arrows.length] as OverviewArrow;
    const group = arrows.flatMap((it, at) => {
      const shared = [it.from, it.to].filter((end) => end === from || end === to).length;
      const rank = random();
      return rank < (shared * shared) / 4 ? [{ at, rank }] : [];
    });
    const order = group.sort((a, b) => a.rank - b.rank).map(({ at }) => at);
    const trial = routes.map((route, at) => (order.includes(at) ? undefined : route));
    reroute(trial, order, () => NOISE * random());
    reroute(trial, order);
    const trialCost = totalCost(trial);
    if (trialCost < cost) [routes, cost] = [trial, trialCost];
  }
  if (cost === Infinity) return { arrows: [], cost };
  const placed = (routes as Route[]).map(({ line, label }, at): PlacedArrow => {
    const [start, ...rest] = line.curve.map(pair);
    const { cost: _, ...box } = label;
    const { id } = arrows[at] as OverviewArrow;
    return { id, path: `M${start}C${rest.join(' ')}`, points: line.points, label: box };
  });
  return { arrows: placed, cost };
}

/** The route of each arrow, or undefined if the arrow has none. */
type Routes = (Route | undefined)[];

function othersOf(routes: Routes, at: number): Route[] {
  return routes.filter((route, index): route is Route => route !== undefined && index !== at);
}

function totalCost(routes: Routes): number {
  let cost = 0;
  for (const [at, route] of routes.entries()) {
    if (route === undefined) return Infinity;
    const others = othersOf(routes, at);
    cost += lineCost(route.line, others) + labelCost(route.label, others);
  }
  return cost;
}

/** Returns the arrow that marks a state as initial. It points at the top left corner. */
export function startOf({ x, y }: Rect): Start {
  return { from: { x: x - 17, y: y - 9 }, to: { x: x + 0.5, y: y + 5 } };
}

class Router {
  readonly #arrow: OverviewArrow;
  readonly #scene: Scene;
  /** The innermost frame around both ends, which the arrow should not leave. */
  readonly #frame: Rect | undefined;
  readonly #phrases: readonly Phrase[];
  readonly #lines: readonly Line[];

  constructor(arrow: OverviewArrow, scene: Scene) {
    this.#arrow = arrow;
    this.#scene = scene;
    this.#frame = scene.states.findLast(({ path }) => {
      return isInside(arrow.from, path) && isInside(arrow.to, path);
    });
    const phrases = LABEL_WIDTHS.map((width) => phraseOf(arrow.phrase, width));
    this.#phrases = [...new Map(phrases.map((it) => [it.width, it])).values()];
    const [from, to] = [arrow.from, arrow.to].map((path) => {
      return scene.states.find((it) => it.path === path) as PlacedNode;
    }) as [PlacedNode, PlacedNode];
    const curves = from === to ? loopsOf(from) : curvesBetween(from, to);
    const lines = curves.map(({ curve, cost }) => this.#lineOf(curve, cost));
    this.#lines = lines.filter(({ cost }) => cost < DEFECT).sort((a, b) => a.cost - b.cost);
  }

  choose(others: readonly Route[], noise?: () => number): Route | undefined {
    let best: Route | undefined;
    for (const line of this.#lines) {
      if (line.cost >= (best?.cost ?? Infinity)) break;
      const base = lineCost(line, others) + (noise?.() ?? 0);
      if (base >= (best?.cost ?? Infinity)) continue;
      line.labels ??= this.#labelsOf(line);
      for (const label of line.labels) {
        if (base + label.cost >= (best?.cost ?? Infinity)) break;
        const cost = base + labelCost(label, others);
        if (cost < (best?.cost ?? Infinity)) best = { line, label, cost };
      }
    }
    return best;
  }

  #lineOf(curve: Curve, shapeCost: number): Line {
    const { from, to } = this.#arrow;
    const points = Array.from({ length: SEGMENTS + 1 }, (_, at) => pointOn(curve, at / SEGMENTS));
    const bounds = inflated(boundsOf(points), 1);
    let cost = shapeCost + 0.08 * distance(curve[0], curve[3]) + this.#outsideCost(bounds);
    for (const state of this.#scene.states) {
      if (isWithin(from, state.path) || isWithin(to, state.path)) continue;
      if (!passesThrough(points, inflated(state, 7))) continue;
      cost += state.isFrame ? COST.foreignFrame : DEFECT;
    }
    if (this.#scene.reserved.some((it) => passesThrough(points, it))) cost += DEFECT;
    return { curve, points, bounds, cost, pairCosts: new Map() };
  }

  /** A label is on its line, which is clearest, or else next to it. */
  #labelsOf({ curve, points }: Line): Label[] {
    const labels: Label[] = [];
    const ends = [curve[0], curve[3]];
    const isLoop = this.#arrow.from === this.#arrow.to;
    for (const t of isLoop ? [0.5] : [0.5, 0.38, 0.62, 0.26, 0.74]) {
      const middle = pointOn(curve, t);
      const normal = normalOf(pointOn(curve, t - 0.02), pointOn(curve, t + 0.02));
      for (const phrase of this.#phrases) {
        const { width, height, lines } = phrase;
        const reach = (Math.abs(normal.x) * width + Math.abs(normal.y) * height) / 2 + 2;
        // A label next to a diagonal line touches it with one corner, and seems to have no line.
        const apart = 14 + 1.2 * width * Math.abs(normal.x * normal.y);
        for (const side of isLoop ? [1, -1] : [0, 1, -1]) {
          const { x, y } = moved(middle, normal, side * reach);
          const box = { x: x - width / 2, y: y - height / 2, width, height };
          if (ends.some((end) => contains(inflated(box, side === 0 ? 15 : 4), end))) continue;
          if (!this.#isFree(box) || (side !== 0 && passesThrough(points, box))) continue;
          const style =
            50 * Math.abs(t - 0.5) + 5 * lines.length * lines.length + apart * side * side;
          // Spreading `box` here would make the whole layout noticeably slower.
          const cost = style + this.#outsideCost(box);
          labels.push({ x: box.x, y: box.y, width, height, lines, cost });
        }
      }
    }
    return labels.sort((a, b) => a.cost - b.cost);
  }

  #isFree(box: Rect): boolean {
    const padded = inflated(box, 3);
    if (this.#scene.reserved.some((it) => overlaps(box, it))) return false;
    return this.#scene.states.every((state) => {
      return !overlaps(padded, state) || (state.isFrame && encloses(state, padded));
    });
  }

  /** The cost of leaving the frame or the area. Width is scarcer than height. */
  #outsideCost(box: Rect): number {
    const { width, height } = boundsOf([this.#scene.area, box]);
    const isOut = this.#frame !== undefined && !encloses(this.#frame, inflated(box, 4));
    return (
      (isOut ? COST.leavesFrame : 0) +
      COST.outside * (width - this.#scene.area.width + (height - this.#scene.area.height) / 3)
    );
  }
}

function lineCost(own: Line, others: readonly Route[]): number {
  const { points, bounds, pairCosts } = own;
  let { cost } = own;
  const near = inflated(bounds, NEAR);
  for (const { line, label } of others) {
    if (overlaps(near, label) && passesThrough(points, inflated(label, 7))) {
      cost += passesThrough(points, inflated(label, 1)) ? DEFECT : COST.nearLabel;
    }
    if (!overlaps(near, line.bounds)) continue;
    if (!pairCosts.has(line)) pairCosts.set(line, pairCost(points, line.points));
    cost += pairCosts.get(line) as number;
  }
  return cost;
}

/** The cost of two lines that cross or come close to each other. */
function pairCost(first: readonly Point[], second: readonly Point[]): number {
  let cost = 0;
  for (let a = 0; a <= SEGMENTS; a++) {
    const point = first[a] as Point;
    for (let b = 0; b <= SEGMENTS; b++) {
      const other = second[b] as Point;
      const isEnds = a % SEGMENTS === 0 && b % SEGMENTS === 0;
      if (distance(point, other) < NEAR) cost += isEnds ? 4 * COST.nearLine : COST.nearLine;
      if (a === 0 || b === 0) continue;
      if (crosses(first[a - 1] as Point, point, second[b - 1] as Point, other)) {
        cost += COST.crossing;
      }
    }
  }
  return cost;
}

function labelCost(own: Label, others: readonly Route[]): number {
  let { cost } = own;
  const [touching, near] = [inflated(own, 1), inflated(own, 7)];
  for (const { line, label } of others) {
    if (overlaps(near, label)) cost += overlaps(touching, label) ? DEFECT : COST.nearLabel;
    if (overlaps(near, line.bounds) && passesThrough(line.points, near)) {
      cost += passesThrough(line.points, touching) ? DEFECT : COST.nearLabel;
    }
  }
  return cost;
}

interface Shape {
  readonly curve: Curve;
  readonly cost: number;
}

function curvesBetween(from: PlacedNode, to: PlacedNode): Shape[] {
  const start = anchorOf(from, anchorOf(to, centreOf(from)));
  const end = anchorOf(to, start);
  const normal = normalOf(start, end);
  return SHIFTS.flatMap((shift) => {
    const [a, d] = [moved(start, normal, shift), moved(end, normal, shift)];
    if (!contains(inflated(from, -6), a) || !contains(inflated(to, -6), d)) return [];
    return BENDS.filter((bend) => bend * shift >= 0).map((bend): Shape => {
      const control = (share: number): Point => moved(between(a, d, share), normal, (bend * 4) / 3);
      const whole: Curve = [a, control(1 / 3), control(2 / 3), d];
      const curve = partOf(whole, exitOf(whole, from, 0), exitOf(whole, inflated(to, 1), 1));
      // Preferring one side lets opposite arrows bend away from each other.
      const lean = bend + shift > 0 ? 1 : 0;
      return { curve, cost: 0.45 * Math.abs(bend) + 0.2 * Math.abs(shift) + lean };
    });
  });
}

/** Returns the point at which an arrow aims: a state's centre, or the nearest part of a frame. */
function anchorOf(node: PlacedNode, other: Point): Point {
  if (!node.isFrame) return centreOf(node);
  const { x, y, width, height } = inflated(node, -30);
  return {
    x: Math.min(Math.max(other.x, x), x + width),
    y: Math.min(Math.max(other.y, y), y + height),
  };
}

/** Returns the parameter at which a curve leaves the rectangle around one of its ends. */
function exitOf(curve: Curve, rect: Rect, end: 0 | 1): number {
  let [inside, outside]: [number, number] = [end, 1 - end];
  for (let step = 0; step < 12; step++) {
    const middle = (inside + outside) / 2;
    if (contains(rect, pointOn(curve, middle))) inside = middle;
    else outside = middle;
  }
  return outside;
}

/** Returns loops on each side of a state. */
function loopsOf({ x, y, width, height }: Rect): Shape[] {
  const loop = (at: Point, out: Point, cost: number): Shape => {
    const along = { x: -out.y, y: out.x };
    const point = (side: number, reach: number): Point => moved(moved(at, along, side), out, reach);
    return { curve: [point(-11, 0), point(-24, 34), point(24, 34), point(11, 1)], cost };
  };
  return [
    ...[0.5, 0.22, 0.78].flatMap((share, at) => [
      loop({ x: x + width * share, y }, { x: 0, y: -1 }, 3 * at),
      loop({ x: x + width * share, y: y + height }, { x: 0, y: 1 }, 3 * at + 1),
    ]),
    loop({ x: x + width, y: y + height / 2 }, { x: 1, y: 0 }, 4),
    loop({ x, y: y + height / 2 }, { x: -1, y: 0 }, 5),
  ];
}

function normalOf(from: Point, to: Point): Point {
  const length = distance(from, to);
  return { x: (from.y - to.y) / length, y: (to.x - from.x) / length };
}

function moved({ x, y }: Point, direction: Point, by: number): Point {
  return { x: x + direction.x * by, y: y + direction.y * by };
}
