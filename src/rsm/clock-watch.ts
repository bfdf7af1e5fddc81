/**
 * Compares the clocks of the machine: Unix time, which somebody may set, the steady clock that
 * actors have, which stands still while a machine sleeps, and how long the machine is up, which
 * goes on.
 */

import { uptime } from 'node:os';
import type { Micros } from '../../actors/ports.js';
import type { ClockReading } from '../../actors/rsm/time-keeper.js';
import { clearInterval, setInterval } from '../timers.js';

export interface ClockWatchOptions {
  /** The steady clock. */
  readonly now: () => Micros;
  /** What the listener takes to be true in the beginning. */
  readonly epochMicros: number;
  /** Hears of each change that matters. */
  readonly tell: (reading: ClockReading) => void;
  /** Unix time. */
  readonly unixMs: () => number;
  /** Since the machine was started; undefined where it does not say. Default: of this machine. */
  readonly upSeconds?: () => number | undefined;
}

const LOOK_MS = 250;
/** Unix time is read in whole milliseconds, and a thread may lose its core meanwhile. */
const CHANGE_MICROS = 10_000;
const TRIES = 5;
/** Less is an error of rounding. */
const SLEEP_MICROS = 1_000_000;

function upSecondsHere(): number | undefined {
  try {
    return uptime();
  } catch {
    // Some sandboxes forbid the question.
    return undefined;
  }
}

export class ClockWatch {
  readonly #options: ClockWatchOptions;
  readonly #timer: NodeJS.Timeout;
  readonly #upMicros: number | undefined;
  #told: ClockReading;

  constructor(options: ClockWatchOptions) {
    this.#options = options;
    this.#told = { epochMicros: options.epochMicros, sleptMicros: 0 };
    this.#upMicros = this.#upWithout();
    this.#timer = setInterval(() => this.look(), LOOK_MS);
    this.#timer.unref();
  }

  look(): void {
    const epochMicros = this.#epoch();
    const slept = (this.#upWithout() ?? 0) - (this.#upMicros ?? 0);
    const { sleptMicros } = this.#told;
    const hasSlept = slept >= sleptMicros + SLEEP_MICROS;
    if (!hasSlept && Math.abs(epochMicros - this.#told.epochMicros) < CHANGE_MICROS) return;
    this.#told = { epochMicros, sleptMicros: hasSlept ? Math.round(slept) : sleptMicros };
    this.#options.tell(this.#told);
  }

  close(): void {
    clearInterval(this.#timer);
  }

  /** Unix time when the steady clock was 0; of several readings the one that took least. */
  #epoch(): number {
    let best = { micros: Number.POSITIVE_INFINITY, epoch: 0 };
    for (let attempt = 0; attempt < TRIES && best.micros > CHANGE_MICROS / 10; attempt++) {
      const before = this.#options.now();
      const unixMs = this.#options.unixMs();
      const micros = this.#options.now() - before;
      if (micros < best.micros) best = { micros, epoch: Math.round(unixMs * 1000) - before };
    }
    return best.epoch;
  }

  /** How long the machine was up before the steady clock was 0, and asleep since. */
  #upWithout(): Micros | undefined {
    const upSeconds = (this.#options.upSeconds ?? upSecondsHere)();
    return upSeconds === undefined ? undefined : upSeconds * 1_000_000 - this.#options.now();
  }
}
