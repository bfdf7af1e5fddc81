/**
 * An interface to a thread's event loop, clocks and random numbers, for code outside the actors.
 * Code that uses only this interface can also run in the simulator.
 */
import {
  clearTimeout,
  performance,
  queueMicrotask,
  setImmediate,
  setInterval,
  setTimeout,
  unixMs,
} from './timers.js';

/** An opaque handle to a scheduled callback, for `cancel`. */
export type Timer = object;

export interface EventLoop {
  /** Unix time in milliseconds. */
  unixMs(): number;
  /** Monotonic time in fractional milliseconds, from an arbitrary origin. */
  elapsedMs(): number;
  /** A random integer from 0 to 2^32 - 1. */
  random(): number;
  /** Calls `run` once after the delay. */
  after(delayMs: number, run: () => void): Timer;
  /** Calls `run` repeatedly until it is cancelled. */
  every(periodMs: number, run: () => void): Timer;
  cancel(timer: Timer | undefined): void;
  /** Calls `run` after pending I/O has been handled, like `setImmediate`. */
  soon(run: () => void): void;
  /**
   * Calls `run` in a microtask that it shares with all other pending `gather` callbacks. Clients
   * flush their batches this way, so the messages of all clients in a thread are sent together in
   * one buffer.
   *
   * When several replies arrive together, the microtasks that resume their callers are queued
   * before this one. The next requests of those callers therefore join the same batch.
   */
  gather(run: () => void): void;
}

let gathered: (() => void)[] = [];

function runGathered(): void {
  const runs = gathered;
  gathered = [];
  for (const run of runs) run();
}

/** The real event loop of the current thread. */
export const THREAD_LOOP: EventLoop = {
  unixMs,
  elapsedMs: () => performance.now(),
  random: () => Math.floor(Math.random() * 2 ** 32),
  after: (delayMs, run) => setTimeout(run, delayMs),
  every: (periodMs, run) => setInterval(run, periodMs),
  cancel: (timer) => clearTimeout(timer as NodeJS.Timeout | undefined),
  soon: (run) => void setImmediate(run),
  gather: (run) => {
    gathered.push(run);
    if (gathered.length === 1) queueMicrotask(runGathered);
  },
};
