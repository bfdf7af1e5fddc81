/**
 * The monotonic clock of a system: microseconds since its start, consistent across threads.
 * `hrtime` has one origin for the whole process. `performance.now()` is cheaper but has a separate
 * origin in each thread, so each thread measures the offset once.
 */

import type { ClockPort, Micros } from '../../actors/ports.js';
import { hrtimeNanos, performance } from '../support/timers.js';

/** Monotonic time in microseconds, with the same origin in all threads of the process. */
export function processMicros(): Micros {
  return Number(hrtimeNanos() / 1000n);
}

export class SystemClock implements ClockPort {
  readonly #offset: number;

  /** `epochMicros` is the value of `processMicros()` when the system started. */
  constructor(epochMicros: Micros) {
    this.#offset = offsetMicros() - epochMicros;
  }

  now(): Micros {
    return Math.floor(performance.now() * 1000 + this.#offset);
  }
}

/**
 * The offset from `performance.now()` to `processMicros()`. It uses the fastest of several samples,
 * because preemption between the two readings would skew this thread's clock permanently.
 */
function offsetMicros(): Micros {
  let best = { uncertainty: Number.POSITIVE_INFINITY, offset: 0 };
  for (let attempt = 0; attempt < 5; attempt++) {
    const before = processMicros();
    const now = performance.now() * 1000;
    const uncertainty = processMicros() - before;
    if (uncertainty < best.uncertainty) best = { uncertainty, offset: before - now };
  }
  return best.offset;
}
