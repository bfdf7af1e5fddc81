/** Canvas drawing primitives for the space–time diagram. */

import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Rect } from '../../charts/geometry.js';
import type { ActorState } from '../model/actor-state.js';
import { type Role, raftNodeOf } from '../model/raft-node.js';
import { areTouching } from './cluster-layout.js';

export interface Ends {
  readonly x1: number;
  readonly y1: number;
  readonly x2: number;
  readonly y2: number;
  readonly isLost: boolean;
}

const ROLE_WIDTH: Readonly<Record<Role, number>> = {
  follower: 3,
  preCandidate: 5,
  candidate: 6,
  leader: 9,
};

/** The style of an actor's line. */
interface Look {
  readonly colour: string;
  readonly width: number;
}

const PLAIN: Look = { colour: '--line-strong', width: 3 };
/** A cache by snapshot. Snapshots are immutable and are looked up in every frame. */
const KNOWN = new WeakMap<object, Look>();

function lookOf(snapshot: unknown): Look {
  if (typeof snapshot !== 'object' || snapshot === null) return PLAIN;
  return getOrAdd(KNOWN, snapshot, () => {
    const node = raftNodeOf(snapshot);
    if (node === undefined) return PLAIN;
    const colour = node.term === 0 ? PLAIN.colour : `--term-${(node.term - 1) % 8}`;
    return { colour, width: ROLE_WIDTH[node.role] };
  });
}

/** True if two states look the same, so that their line segments can be merged. */
export function areAlike(a: ActorState, b: ActorState): boolean {
  const [first, second] = [lookOf(a.snapshot), lookOf(b.snapshot)];
  return a.status === b.status && first.colour === second.colour && first.width === second.width;
}

const DARK = '(prefers-color-scheme: dark)';
/** The values of CSS variables for each theme. They are cached because the lookup is slow. */
const PALETTES = new Map<string, Map<string, string>>();

/** Draws one frame on a canvas. Colours are given as the names of CSS variables. */
export class Pen {
  readonly context: CanvasRenderingContext2D;
  readonly #palette: Map<string, string>;

  /** The labels drawn so far. */
  readonly #labels: Rect[] = [];

  constructor(context: CanvasRenderingContext2D) {
    const theme = `${document.documentElement.dataset['theme']} ${matchMedia(DARK).matches}`;
    this.context = context;
    this.#palette = getOrAdd(PALETTES, theme, () => new Map());
  }

  colour(name: string): string {
    const lookUp = () => getComputedStyle(this.context.canvas).getPropertyValue(name).trim();
    return getOrAdd(this.#palette, name, lookUp);
  }

  line(colour: string, width: number, x1: number, y1: number, x2: number, y2: number): void {
    const { context } = this;
    context.strokeStyle = this.colour(colour);
    context.lineWidth = width;
    context.beginPath();
    context.moveTo(x1, y1);
    context.lineTo(x2, y2);
    context.stroke();
  }

  /** Draws text with its left end at the point. Returns false if it would cover another label. */
  label(text: string, colour: string, x: number, y: number): boolean {
    const { context } = this;
    context.font = '11px system-ui, sans-serif';
    const box = { x, y, width: context.measureText(text).width + 4, height: 11 };
    if (this.#labels.some((other) => areTouching(box, other))) return false;
    this.#labels.push(box);
    context.textAlign = 'left';
    context.fillStyle = this.colour('--panel');
    context.fillRect(x - 2, y - 5, box.width, box.height);
    context.fillStyle = this.colour(colour);
    context.fillText(text, x, y + 4);
    return true;
  }

  /** Draws part of an actor's line: coloured by term, thicker for a leader, omitted if down. */
  band(state: ActorState, x1: number, x2: number, y: number, widthMax: number): void {
    if (x2 <= x1 || state.status === 'down') return;
    const { colour, width } = lookOf(state.snapshot);
    this.context.globalAlpha = state.status === 'paused' ? 0.3 : 0.85;
    this.line(colour, Math.min(widthMax, width), x1, y, x2, y);
    this.context.globalAlpha = 1;
  }

  /** Draws a message. A lost message ends in a cross instead of an arrowhead. */
  arrow(colour: string, width: number, { x1, y1, x2, y2, isLost }: Ends): void {
    this.line(colour, width, x1, y1, x2, y2);
    if (isLost) {
      for (const dy of [4, -4]) this.line(colour, 1.6, x2 - 4, y2 - dy, x2 + 4, y2 + dy);
      return;
    }
    const { context } = this;
    const angle = Math.atan2(y2 - y1, x2 - x1);
    context.fillStyle = this.colour(colour);
    context.beginPath();
    context.moveTo(x2, y2);
    for (const turn of [2.7, -2.7]) {
      context.lineTo(x2 + Math.cos(angle + turn) * 7, y2 + Math.sin(angle + turn) * 7);
    }
    context.fill();
  }
}

export function distanceTo({ x1, y1, x2, y2 }: Ends, x: number, y: number): number {
  const length = (x2 - x1) ** 2 + (y2 - y1) ** 2;
  const raw = length === 0 ? 0 : ((x - x1) * (x2 - x1) + (y - y1) * (y2 - y1)) / length;
  const share = Math.min(1, Math.max(0, raw));
  return Math.hypot(x - x1 - share * (x2 - x1), y - y1 - share * (y2 - y1));
}
