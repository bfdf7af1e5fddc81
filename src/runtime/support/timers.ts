/**
 * The real timers and clocks, captured when the library is imported. An application's tests may
 * replace the globals with fakes (Jest, Vitest, Sinon, `node:test`). Retries, heartbeats and leases
 * must keep running in real time then, so library code imports these instead of using the globals.
 * The linter enforces it.
 *
 * This module also loads in a browser, where `setImmediate` and `process` do not exist.
 */

import type { performance as NodePerformance } from 'node:perf_hooks';

export const {
  clearInterval,
  clearTimeout,
  queueMicrotask,
  setImmediate,
  setInterval,
  setTimeout,
} = globalThis;

// In a browser the global has no `eventLoopUtilization`. The simulator also loads in a bare
// JavaScript context, which has no `performance` at all.
const realPerformance = globalThis.performance as unknown as typeof NodePerformance;

/** The parts of the global `performance` that the library uses. */
export const performance = {
  now: realPerformance?.now.bind(realPerformance),
  timeOrigin: realPerformance?.timeOrigin,
  eventLoopUtilization: realPerformance?.eventLoopUtilization,
};

/** `Date.now()`. */
export const unixMs: () => number = Date.now;

/** `process.hrtime.bigint()`. */
export const hrtimeNanos: () => bigint = globalThis.process?.hrtime.bigint;

export interface SleepOptions {
  /** Ends the sleep early. The promise resolves in that case too. */
  readonly signal?: AbortSignal | undefined;
  /** False: the timer does not keep the process alive. Default true. */
  readonly ref?: boolean;
}

/** Resolves after `delayMs`, or as soon as the signal is aborted. Never rejects. */
export function sleep(delayMs: number, { signal, ref = true }: SleepOptions = {}): Promise<void> {
  if (signal?.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const wake = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', wake);
      resolve();
    };
    const timer = setTimeout(wake, delayMs);
    if (!ref) timer.unref();
    signal?.addEventListener('abort', wake);
  });
}

/** Resolves in the next iteration of the event loop, after pending I/O has been handled. */
export function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** The longest delay of a timer. Node.js would fire a longer one at once. */
export const TIMER_MS_MAX = 2 ** 31 - 1;
