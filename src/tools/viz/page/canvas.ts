/** Canvas drawing primitives for the space–time diagram. */
import { type Role, raftNodeOf } from '../model/raft-node.js';
import { FAMILIES } from './colours.js';

export interface Ends {
  readonly x1: number;
  readonly y1: number;
  readonly x2: number;
  readonly y2: number;
  readonly isLost: boolean;
}

export interface Pen {
  readonly context: CanvasRenderingContext2D;
  readonly width: number;
  readonly height: number;
  readonly colours: ReadonlyMap<string, string>;
}

export const COLOURS = [
  '--ink',
  '--soft',
  '--line',
  '--line-strong',
  '--accent',
  '--good',
  '--bad',
  ...FAMILIES.map(([family]) => `--msg-${family}`),
  '--msg-other',
  ...Array.from({ length: 8 }, (_, at) => `--term-${at}`),
];

const ROLE_WIDTH: Readonly<Record<Role, number>> = {
  follower: 3,
  preCandidate: 5,
  candidate: 6,
  leader: 9,
};

/** The style of an actor's line. Instances are interned, so they can be compared by identity. */
interface Look {
  readonly colour: string;
  readonly width: number;
}

const PLAIN: Look = { colour: '--line-strong', width: 3 };
const LOOKS = new Map<string, Look>();
/** A cache by snapshot. Snapshots are immutable and are looked up in every frame. */
const KNOWN = new WeakMap<object, Look>();

function lookOf(snapshot: unknown): Look {
  if (typeof snapshot !== 'object' || snapshot === null) return PLAIN;
  const known = KNOWN.get(snapshot);
  if (known !== undefined) return known;
  const node = raftNodeOf(snapshot);
  let look = PLAIN;
  if (node !== undefined) {
    const colour = node.term === 0 ? PLAIN.colour : `--term-${(node.term - 1) % 8}`;
    const key = `${colour} ${node.role}`;
    look = LOOKS.get(key) ?? { colour, width: ROLE_WIDTH[node.role] };
    LOOKS.set(key, look);
  }
  KNOWN.set(snapshot, look);
  return look;
}

interface Banded {
  readonly status: string;
  readonly snapshot: unknown;
}

/** True if two states look the same, so that their line segments can be merged. */
export function areAlike(a: Banded, b: Banded): boolean {
  return a.status === b.status && lookOf(a.snapshot) === lookOf(b.snapshot);
}

/** Draws a segment of an actor's line: coloured by term, thicker for a leader, omitted if down. */
export function band(
  { context, colours }: Pen,
  state: Banded,
  x1: number,
  x2: number,
  y: number,
  widthMax: number,
): void {
  if (x2 <= x1 || state.status === 'down') return;
  const { colour, width } = lookOf(state.snapshot);
  context.globalAlpha = state.status === 'paused' ? 0.3 : 0.85;
  line(context, colours.get(colour) ?? '', Math.min(widthMax, width), x1, y, x2, y);
  context.globalAlpha = 1;
}

export function line(
  context: CanvasRenderingContext2D,
  colour: string,
  width: number,
  x1: number,
  y1: number,
  x2: number,
  y2: number,
): void {
  context.strokeStyle = colour;
  context.lineWidth = width;
  context.beginPath();
  context.moveTo(x1, y1);
  context.lineTo(x2, y2);
  context.stroke();
}

export function tip(
  context: CanvasRenderingContext2D,
  colour: string,
  { x1, y1, x2, y2 }: Ends,
): void {
  const angle = Math.atan2(y2 - y1, x2 - x1);
  context.fillStyle = colour;
  context.beginPath();
  context.moveTo(x2, y2);
  for (const turn of [2.7, -2.7]) {
    context.lineTo(x2 + Math.cos(angle + turn) * 7, y2 + Math.sin(angle + turn) * 7);
  }
  context.fill();
}

export function cross(
  context: CanvasRenderingContext2D,
  colour: string,
  x: number,
  y: number,
): void {
  line(context, colour, 1.6, x - 4, y - 4, x + 4, y + 4);
  line(context, colour, 1.6, x - 4, y + 4, x + 4, y - 4);
}

export function niceStep(least: number): number {
  const power = 10 ** Math.floor(Math.log10(least));
  return [1, 2, 5, 10].map((it) => it * power).find((it) => it >= least) ?? 10 * power;
}

export function distanceTo({ x1, y1, x2, y2 }: Ends, x: number, y: number): number {
  const length = (x2 - x1) ** 2 + (y2 - y1) ** 2;
  const raw = length === 0 ? 0 : ((x - x1) * (x2 - x1) + (y - y1) * (y2 - y1)) / length;
  const share = Math.min(1, Math.max(0, raw));
  return Math.hypot(x - x1 - share * (x2 - x1), y - y1 - share * (y2 - y1));
}
