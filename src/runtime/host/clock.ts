/**
 * The process clock, which measures every TTL, lease and timeout of replicas and their clients. It
 * never goes back, shows the same time in every thread that has joined it, and keeps running while
 * the machine is suspended.
 *
 * No clock of the runtime has all three properties. The monotonic clock stops during a suspension,
 * and on Bun and Deno it has a separate origin in each thread. The process clock is the thread's
 * monotonic clock, plus an offset to the first thread, plus the total time of all suspensions.
 */
import { uptime } from 'node:os';
import type { ClockPort, Micros } from '../../../actors/ports.js';
import { periodically } from '../support/periodic.js';
import { hrtimeNanos, performance, queueMicrotask, unixMs } from '../support/timers.js';

/** The runtime's clocks in one thread. */
export interface ClockSources {
  /** The monotonic clock. */
  steadyMicros(): number;
  unixMs(): number;
  /** The machine's uptime, which includes suspensions, or undefined if it is unavailable. */
  upSeconds(): number | undefined;
}

/** One comparison of the three clocks. */
interface Sample {
  /** Unix time minus the monotonic clock. A suspension raises it, and so can setting the clock. */
  readonly unixMicros: number;
  /** The uptime minus the monotonic clock. Only a suspension raises it. */
  readonly upMicros: number | undefined;
  /** Whether the uptime was a whole number of seconds. */
  readonly isCoarse: boolean;
  readonly tookMicros: number;
}

/** The data with which a new thread joins the clock of the thread that starts it. */
export interface SharedClock {
  readonly words: SharedArrayBuffer;
  readonly sample: Sample;
  readonly suspendedMicros: Micros;
}

/** Node's timers do not count a suspension. Code that must react to one checks this often. */
export const RESUME_CHECK_MS = 250;

/** The shared words: the total time of all suspensions, and the latest `publish`. */
const SUSPENDED = 0;
const PUBLISHED = 1;
/** Unix time has whole milliseconds, and a smaller change than this is ignored. */
const STEP_MICROS = 10_000;
/** The uptime has a resolution of 10 to 16 ms, or of whole seconds on some platforms. */
const FINE_UPTIME_MICROS = 20_000;
const SECOND = 1_000_000;
/** A thread can be preempted between two readings, so each measurement is repeated. */
const TRIES = 8;
const QUICK_MICROS = 1_000;

export class ProcessClock {
  readonly #sources: ClockSources;
  readonly #listeners = new Set<() => void>();
  #words = new BigInt64Array(new SharedArrayBuffer(16));
  #offsetMicros = 0;
  #sample: Sample;
  /** This thread's measurement of all suspensions. The largest one of all threads counts. */
  #measuredMicros = 0;
  /** The total that this thread's listeners know of. */
  #reportedMicros = 0;
  #stopPolling: (() => void) | undefined;

  constructor(sources: ClockSources) {
    this.#sources = sources;
    this.#sample = this.#compare();
  }

  now(): Micros {
    const steadyMicros = this.#sources.steadyMicros() + this.#offsetMicros;
    return Math.floor(steadyMicros + this.suspendedMicros(steadyMicros));
  }

  /** The total time of all suspensions, including one that has only just ended. */
  suspendedMicros(steadyMicros = this.#steadyMicros()): Micros {
    const unixMicros = 1000 * this.#sources.unixMs() - steadyMicros;
    if (Math.abs(unixMicros - this.#sample.unixMicros) >= STEP_MICROS) this.#measure();
    const total = Number(Atomics.load(this.#words, SUSPENDED));
    if (total !== this.#reportedMicros) {
      this.#reportedMicros = total;
      queueMicrotask(() => {
        for (const listener of this.#listeners) listener();
      });
    }
    return total;
  }

  /**
   * Calls `listener` after a suspension, as soon as this thread reads the clock, and within
   * `RESUME_CHECK_MS`. Returns a function that unsubscribes.
   */
  onResume(listener: () => void): () => void {
    this.#listeners.add(listener);
    this.#stopPolling ??= periodically(RESUME_CHECK_MS, () => this.now());
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size > 0) return;
      this.#stopPolling?.();
      this.#stopPolling = undefined;
    };
  }

  share(): SharedClock {
    const words = this.#words.buffer as SharedArrayBuffer;
    return { words, sample: this.#sample, suspendedMicros: this.#measuredMicros };
  }

  /**
   * Adopts the clock of the thread that called `share`. If the monotonic clocks of the two threads
   * may differ, this blocks while it measures the offset: `ask` must make that thread `publish`.
   */
  join({ words, sample, suspendedMicros }: SharedClock, ask?: () => void): void {
    this.#words = new BigInt64Array(words);
    this.#sample = sample;
    this.#measuredMicros = suspendedMicros;
    if (ask === undefined) return;
    // A published time is in the past when it is read here, so each try gives a lower bound.
    this.#offsetMicros = Number.NEGATIVE_INFINITY;
    for (let attempt = 0; attempt < TRIES; attempt++) {
      const before = Atomics.load(this.#words, PUBLISHED);
      ask();
      // The timeout lets the runtime terminate this thread.
      while (Atomics.wait(this.#words, PUBLISHED, before, RESUME_CHECK_MS) === 'timed-out');
      const bound = Number(Atomics.load(this.#words, PUBLISHED)) - this.#sources.steadyMicros();
      this.#offsetMicros = Math.max(this.#offsetMicros, bound);
    }
  }

  /** Answers a thread that is joining. */
  publish(): void {
    Atomics.store(this.#words, PUBLISHED, BigInt(Math.floor(this.#steadyMicros())));
    Atomics.notify(this.#words, PUBLISHED);
  }

  #steadyMicros(): number {
    return this.#sources.steadyMicros() + this.#offsetMicros;
  }

  /** Unix time has jumped. The uptime shows how much of the jump was a suspension. */
  #measure(): void {
    const [before, after] = [this.#sample, this.#compare()];
    const stepMicros = after.unixMicros - before.unixMicros;
    if (Math.abs(stepMicros) < STEP_MICROS / 2) return;
    this.#sample = after;
    if (stepMicros < 0 || before.upMicros === undefined || after.upMicros === undefined) return;
    const upMicros = after.upMicros - before.upMicros;
    // A fine uptime can be a whole number by coincidence, but hardly twice.
    const resolution = before.isCoarse && after.isCoarse ? SECOND : FINE_UPTIME_MICROS;
    const errorMicros = resolution + before.tookMicros + after.tookMicros;
    if (upMicros <= errorMicros) return;
    // Unix time is the more precise measure, unless the clock was also set forward.
    const wasSet = stepMicros > upMicros + errorMicros;
    this.#measuredMicros += Math.floor(wasSet ? upMicros - errorMicros : stepMicros);
    const own = BigInt(this.#measuredMicros);
    for (let total = Atomics.load(this.#words, SUSPENDED); total < own;) {
      total = Atomics.compareExchange(this.#words, SUSPENDED, total, own);
    }
  }

  #compare(): Sample {
    for (let attempt = 1; ; attempt++) {
      const steadyMicros = this.#steadyMicros();
      const [nowMs, upSeconds] = [this.#sources.unixMs(), this.#sources.upSeconds()];
      const tookMicros = this.#steadyMicros() - steadyMicros;
      if (tookMicros > QUICK_MICROS && attempt < TRIES) continue;
      return {
        unixMicros: 1000 * nowMs - steadyMicros,
        upMicros: upSeconds === undefined ? undefined : SECOND * upSeconds - steadyMicros,
        isCoarse: Number.isInteger(upSeconds),
        tookMicros,
      };
    }
  }
}

/** The offset from `performance.now()`, which is cheap to read, to `hrtime`. */
function offsetToHrtime(): number {
  const hrtimeMicros = (): number => Number(hrtimeNanos() / 1000n);
  let best = { uncertainty: Number.POSITIVE_INFINITY, offset: 0 };
  for (let attempt = 0; attempt < TRIES; attempt++) {
    const before = hrtimeMicros();
    const now = performance.now() * 1000;
    const uncertainty = hrtimeMicros() - before;
    if (uncertainty < best.uncertainty) best = { uncertainty, offset: before - now };
  }
  return best.offset;
}

const HRTIME_OFFSET_MICROS = offsetToHrtime();

export const processClock = new ProcessClock({
  steadyMicros: () => performance.now() * 1000 + HRTIME_OFFSET_MICROS,
  unixMs,
  upSeconds: () => {
    try {
      return uptime();
    } catch {
      // Some sandboxes forbid the system call.
      return undefined;
    }
  },
});

/** Makes a new thread use its parent's clock; see `ProcessClock.join`. */
export function joinProcessClock(shared: SharedClock, ask: () => void): void {
  // If `hrtime` was running long before this thread started, its origin is not the thread's own.
  const isHrtimeShared = HRTIME_OFFSET_MICROS > SECOND;
  processClock.join(shared, isHrtimeShared ? undefined : ask);
}

/** The process clock in milliseconds, relative to the origin of `performance.now()`. */
export function elapsedMs(): number {
  return performance.now() + processClock.suspendedMicros() / 1000;
}

/** The clock of an actor system: the process clock, counted from the system's start. */
export class SystemClock implements ClockPort {
  readonly #epochMicros: Micros;

  constructor(epochMicros: Micros) {
    this.#epochMicros = epochMicros;
  }

  readonly now = (): Micros => processClock.now() - this.#epochMicros;
}
