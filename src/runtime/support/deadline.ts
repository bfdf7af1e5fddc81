/** The time limit of one call. */
import { performance } from './timers.js';

/** How long a call may still wait. No time remains once its signal is aborted. */
export class Deadline {
  readonly #atMs: number;
  readonly totalMs: number;
  readonly signal: AbortSignal | undefined;

  constructor(timeoutMs: number, signal?: AbortSignal) {
    this.signal = signal;
    this.totalMs = timeoutMs;
    this.#atMs = performance.now() + timeoutMs;
  }

  get remainingMs(): number {
    return this.signal?.aborted ? 0 : Math.max(0, this.#atMs - performance.now());
  }
}
