/** Routes the wires in the channel between two rows. Each wire that bends gets a track. */
import type { Point } from '../geometry.js';
import { BOTTOM, TOP } from './level.js';
import { type Port, xOf } from './wiring.js';

const TRACK_GAP = 10;
/** Vertical lines that are closer than this look like one line. */
const NEAR = 5;

interface Segment {
  /** The upper port, or the left one if both are in the same row. */
  readonly start: Port;
  readonly end: Port;
  readonly left: number;
  readonly right: number;
  /** Counts from 1 at the top. It is 0 for a straight wire. */
  track: number;
}

/** Adds to `bends` the corners between each port and its peer. `y` is the top of the channel. */
export function routeChannel(
  ports: readonly Port[],
  y: number,
  bends: Map<Port, readonly Point[]>,
): { readonly height: number; readonly crossings: number } {
  const segments: Segment[] = [];
  for (const start of ports) {
    const end = start.peer;
    if (end === undefined) continue;
    const [a, b] = [xOf(start), xOf(end)];
    if (start.side === end.side ? a > b : start.side === TOP) continue;
    segments.push({ start, end, left: Math.min(a, b), right: Math.max(a, b), track: 0 });
  }
  const bent = segments.filter(({ left, right }) => right - left > 1);
  bent.sort((a, b) => groupOf(a) - groupOf(b) || rankOf(a) - rankOf(b));
  let [tracks, crossings] = [0, 0];
  for (const segment of bent) {
    let taken = 0;
    for (const { left, right, track } of bent) {
      const isBeside = left - segment.right > TRACK_GAP || segment.left - right > TRACK_GAP;
      if (!isBeside) taken = Math.max(taken, track);
    }
    segment.track = taken + 1;
    tracks = Math.max(tracks, segment.track);
  }
  const height = tracks * TRACK_GAP;
  for (const segment of bent) {
    const { start, end, track } = segment;
    const cornersAt = (port: Port): Point[] => {
      const [x, level] = [xOf(port), y + (track - 0.5) * TRACK_GAP];
      const blocker = port.side === TOP ? blockerOf(x, track, bent) : undefined;
      if (blocker === undefined) return [{ x, y: level }];
      crossings++;
      const aside = blocker + Math.sign(xOf(port.peer as Port) - x) * (NEAR + 1);
      const below = y + height + 1;
      return [
        { x, y: below },
        { x: aside, y: below },
        { x: aside, y: level },
      ];
    };
    const corners = [...cornersAt(start), ...cornersAt(end).reverse()];
    bends.set(start, corners).set(end, corners.toReversed());
    for (const other of segments) crossings += crossingsOf(segment, other);
  }
  return { height, crossings };
}

/** From the top: wires of the upper row, wires to the right, to the left, and of the lower row. */
function groupOf({ start, end, left }: Segment): number {
  if (start.side === end.side) return start.side === BOTTOM ? 0 : 3;
  return xOf(start) === left ? 1 : 2;
}

/** Orders the wires of a group so that they cross only if they must. */
function rankOf(segment: Segment): number {
  const { left, right } = segment;
  return [right - left, -left, right, left - right][groupOf(segment)] as number;
}

/** Returns the x of a wire from the upper row that would merge with one that descends at `x`. */
function blockerOf(x: number, track: number, segments: readonly Segment[]): number | undefined {
  for (const other of segments) {
    const from = xOf(other.start);
    if (other.track > track && other.start.side === BOTTOM && Math.abs(from - x) < NEAR)
      return from;
  }
  return undefined;
}

/** Counts the vertical parts of `other` that cross a segment's track. */
function crossingsOf({ left, right, track }: Segment, other: Segment): number {
  const crosses = (port: Port): boolean => {
    const isReached = port.side === BOTTOM ? other.track > track : other.track < track;
    return isReached && xOf(port) > left && xOf(port) < right;
  };
  return Number(crosses(other.start)) + Number(crosses(other.end));
}
