/**
 * The event loop of a thread, its clocks and its chance, as code beside the actors uses them: what
 * takes them from here runs in the simulator too.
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

/** Something that is to happen; for `cancel`. */
export type Timer = object;

export interface EventLoop {
  /** Unix time. */
  unixMs(): number;
  /** Since some instant; it never goes back, and has fractions. */
  elapsedMs(): number;
  /** Below 2^32. */
  random(): number;
  /** Runs once after that time. */
  after(delayMs: number, run: () => void): Timer;
  /** Runs again and again. */
  every(periodMs: number, run: () => void): Timer;
  cancel(timer: Timer | undefined): void;
  /** Runs when what has come by now has been read. */
  soon(run: () => void): void;
  /**
   * Runs when the work in hand is over, before anything else happens. Clients send what they have
   * gathered then: all of a thread do it in one go, so that what they send leaves together too, and
   * a thousand of them cost one buffer, not a thousand. Those who were answered together ask again
   * in microtasks that are queued already, before this one.
   */
  gather(run: () => void): void;
}

let gathered: (() => void)[] = [];

function runGathered(): void {
  const runs = gathered;
  gathered = [];
  for (const run of runs) run();
}

/** The one of this thread. */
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
