/**
 * Plane geometry for layouts. It uses only exactly rounded operations, so every JavaScript engine
 * produces the same drawing.
 */

export interface Point {
  readonly x: number;
  readonly y: number;
}

export interface Size {
  readonly width: number;
  readonly height: number;
}

export type Rect = Point & Size;

/** The widest drawing that is readable at the width of a documentation page. */
export const PAGE_WIDTH = 880;

/** True if a drawing is wider than a page, and more than twice as wide as it is high. */
export function isTooWide({ width, height }: Size): boolean {
  return width > Math.max(PAGE_WIDTH, 2 * height);
}

export function distance(a: Point, b: Point): number {
  return Math.sqrt((a.x - b.x) * (a.x - b.x) + (a.y - b.y) * (a.y - b.y));
}

export function lengthOf(points: readonly Point[]): number {
  return points.reduce((sum, point, at) => sum + distance(points[at - 1] ?? point, point), 0);
}

export function between(a: Point, b: Point, share: number): Point {
  return { x: a.x + (b.x - a.x) * share, y: a.y + (b.y - a.y) * share };
}

export function centreOf({ x, y, width, height }: Rect): Point {
  return { x: x + width / 2, y: y + height / 2 };
}

export function inflated({ x, y, width, height }: Rect, by: number): Rect {
  return { x: x - by, y: y - by, width: width + 2 * by, height: height + 2 * by };
}

export function contains({ x, y, width, height }: Rect, point: Point): boolean {
  return point.x >= x && point.x <= x + width && point.y >= y && point.y <= y + height;
}

export function encloses(outer: Rect, { x, y, width, height }: Rect): boolean {
  return contains(outer, { x, y }) && contains(outer, { x: x + width, y: y + height });
}

export function overlaps(a: Rect, b: Rect): boolean {
  return a.x < b.x + b.width && b.x < a.x + a.width && a.y < b.y + b.height && b.y < a.y + a.height;
}

/** Returns the smallest rectangle around some points and rectangles. */
export function boundsOf(parts: readonly (Point & Partial<Size>)[]): Rect {
  let [left, top, right, bottom] = [Infinity, Infinity, -Infinity, -Infinity];
  for (const { x, y, width = 0, height = 0 } of parts) {
    left = Math.min(left, x);
    top = Math.min(top, y);
    right = Math.max(right, x + width);
    bottom = Math.max(bottom, y + height);
  }
  return { x: left, y: top, width: right - left, height: bottom - top };
}

/** True if the segments `a`–`b` and `c`–`d` cross. Touching at an end does not count. */
export function crosses(a: Point, b: Point, c: Point, d: Point): boolean {
  return side(a, b, c) * side(a, b, d) < 0 && side(c, d, a) * side(c, d, b) < 0;
}

function side(a: Point, b: Point, point: Point): number {
  return (b.x - a.x) * (point.y - a.y) - (b.y - a.y) * (point.x - a.x);
}

/** True if a polyline passes through a rectangle. */
export function passesThrough(points: readonly Point[], rect: Rect): boolean {
  const [right, bottom] = [rect.x + rect.width, rect.y + rect.height];
  for (let at = 1; at < points.length; at++) {
    const a = points[at - 1] as Point;
    const b = points[at] as Point;
    if (Math.max(a.x, b.x) <= rect.x || Math.min(a.x, b.x) >= right) continue;
    if (Math.max(a.y, b.y) <= rect.y || Math.min(a.y, b.y) >= bottom) continue;
    // The bounding boxes overlap, so the segment misses only if all corners are on one side of it.
    if (side(a, b, rect) * side(a, b, { x: right, y: bottom }) <= 0) return true;
    if (side(a, b, { x: right, y: rect.y }) * side(a, b, { x: rect.x, y: bottom }) <= 0)
      return true;
  }
  return false;
}

/** The start, the two control points and the end of a cubic Bézier curve. */
export type Curve = readonly [Point, Point, Point, Point];

export function pointOn([a, b, c, d]: Curve, t: number): Point {
  const s = 1 - t;
  const [wa, wb, wc, wd] = [s * s * s, 3 * s * s * t, 3 * s * t * t, t * t * t];
  return {
    x: wa * a.x + wb * b.x + wc * c.x + wd * d.x,
    y: wa * a.y + wb * b.y + wc * c.y + wd * d.y,
  };
}

/** Returns the part of a curve between two values of its parameter. */
export function partOf([a, b, c, d]: Curve, from: number, to: number): Curve {
  const blossom = (t: number, u: number, v: number): Point => {
    const [ab, bc, cd] = [between(a, b, t), between(b, c, t), between(c, d, t)];
    return between(between(ab, bc, u), between(bc, cd, u), v);
  };
  return [
    blossom(from, from, from),
    blossom(from, from, to),
    blossom(from, to, to),
    blossom(to, to, to),
  ];
}

/** Formats a coordinate for SVG. */
export function n(value: number): string {
  return String(Math.round(value * 10) / 10);
}

export function pair({ x, y }: Point): string {
  return `${n(x)} ${n(y)}`;
}

/** The radius of a path's rounded corners. */
const BEND = 7;

/** Returns the SVG path through the points, with rounded corners. */
export function roundedPath(points: readonly Point[]): string {
  const commands = points.map((point, at) => {
    const [before, next] = [points[at - 1], points[at + 1]];
    if (before === undefined) return `M${pair(point)}`;
    if (next === undefined) return `L${pair(point)}`;
    return `L${pair(towards(point, before))}Q${pair(point)} ${pair(towards(point, next))}`;
  });
  return commands.join('');
}

function towards(from: Point, to: Point): Point {
  const length = Math.abs(to.x - from.x) + Math.abs(to.y - from.y);
  if (length === 0) return from;
  return between(from, to, Math.min(BEND, length / 2) / length);
}
