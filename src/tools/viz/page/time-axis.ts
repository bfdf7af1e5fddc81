/** Maps between time and x coordinates in the visible window of the space–time diagram. */
import type { Micros } from '../../../../actors/ports.js';
import type { StepScale } from '../model/step-scale.js';

/** The width of the name column on the left. */
export const GUTTER = 84;
const MARGIN = 8;
const WINDOW_MIN = 200;
const WINDOW_MAX = 600_000_000;
/** While following, the current time is drawn at this fraction of the width. */
const NOW_AT = 0.82;

/** On a scale of steps, a step has this width until the user zooms. */
const STEP_PIXELS = 58;
const WINDOW_USUAL = 900_000;
/** Threads are shown in real time, in which the usual window would pass too quickly to read. */
const WINDOW_THREADS = 10_000_000;

/** Offsets and the window are in microseconds, unless the axis has a scale of steps. */
export class TimeAxis {
  #steps: StepScale | undefined;
  #windowMicros = WINDOW_USUAL;
  /** The offset of the left edge, or undefined to follow the current time. */
  #from: Micros | undefined;
  #time: Micros = 0;
  #width = 1;

  /** Sets the current time and the canvas width. Call it before drawing. */
  set(time: Micros, width: number, steps?: StepScale): void {
    this.#steps = steps;
    this.#time = time;
    this.#width = Math.max(1, width - GUTTER - MARGIN);
  }

  get windowMicros(): Micros {
    return this.#windowMicros;
  }

  /** The offset of the left edge. */
  get offset(): number {
    return this.#from ?? Math.max(0, this.#offsetOf(this.#time) - this.#windowMicros * NOW_AT);
  }

  get left(): Micros {
    return this.timeAt(GUTTER);
  }

  get right(): Micros {
    return this.timeAt(GUTTER + this.#width);
  }

  x(at: Micros): number {
    return GUTTER + ((this.#offsetOf(at) - this.offset) / this.#windowMicros) * this.#width;
  }

  timeAt(x: number): Micros {
    const offset = this.offset + this.microsOf(x - GUTTER);
    return this.#steps?.timeAt(offset / this.#stepLength) ?? offset;
  }

  #offsetOf(at: Micros): number {
    return this.#steps === undefined ? at : this.#steps.columnAt(at) * this.#stepLength;
  }

  get #stepLength(): number {
    return (WINDOW_USUAL * STEP_PIXELS) / this.#width;
  }

  get isFollowing(): boolean {
    return this.#from === undefined;
  }

  /** Follows the current time, in the default window for this kind of run. */
  reset(kind: 'threads' | 'usual'): void {
    this.#windowMicros = kind === 'threads' ? WINDOW_THREADS : WINDOW_USUAL;
    this.follow();
  }

  follow(): void {
    this.#from = undefined;
  }

  /** Fixes the window in place, so that it no longer follows the current time. */
  hold(): void {
    this.#from = this.offset;
  }

  moveTo(offset: number): void {
    this.#from = Math.max(0, offset);
  }

  pan(pixels: number): void {
    this.moveTo(this.offset + this.microsOf(pixels));
  }

  microsOf(pixels: number): Micros {
    return (pixels / this.#width) * this.#windowMicros;
  }

  /** Scales the window. It zooms around `x` if `x` is given and the window is fixed. */
  zoom(factor: number, x?: number): void {
    const about = x === undefined ? undefined : this.offset + this.microsOf(x - GUTTER);
    const before = this.#windowMicros;
    this.#windowMicros = Math.min(WINDOW_MAX, Math.max(WINDOW_MIN, before * factor));
    if (this.#from === undefined || about === undefined) return;
    this.moveTo(about - (about - this.#from) * (this.#windowMicros / before));
  }
}

/**
 * Returns the length, in rows, of the arrow for a message dropped at its sender. It is always less
 * than one row, so that the message does not seem to be lost at another actor.
 */
export function lostAfter(rows: number): number {
  return rows === 0 ? 0 : Math.sign(rows) * (0.75 - 0.5 / Math.abs(rows));
}

/** Returns at most `count + 1` evenly spaced times from 0. */
export function ticksUpTo(span: Micros, count: number): readonly Micros[] {
  const step = niceStep(span / count);
  return Array.from({ length: Math.floor(span / step) + 1 }, (_, at) => at * step);
}

/** Rounds up to 1, 2 or 5 × 10ⁿ. */
export function niceStep(least: number): number {
  const power = 10 ** Math.floor(Math.log10(least));
  return power * ([1, 2, 5].find((it) => it * power >= least) ?? 10);
}
