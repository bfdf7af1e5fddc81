/**
 * Reads the wall clock for a replica, and detects clock changes and suspensions of the machine. It
 * compares three clocks. Unix time can be changed. The actor's monotonic clock stops while the
 * machine is suspended. The machine's uptime keeps running during a suspension.
 *
 * In a cluster, the time on which a majority of servers agree replaces the local Unix time.
 */
import { uptime } from 'node:os';
import type { Micros } from '../../actors/ports.js';
import type { ClockReading } from '../../actors/rsm/time-keeper.js';
import type { ClusterClock } from '../router/thread-directory.js';
import { clearInterval, setInterval } from '../support/timers.js';

export interface ClockWatchOptions {
  /** The monotonic clock. */
  readonly now: () => Micros;
  /** This machine's wall clock. */
  readonly unixMs: () => number;
  /** Returns the same value for as long as the agreement is unchanged. */
  readonly clusterClock: () => ClusterClock;
  /** Called when the reading changes while the replica is idle. */
  readonly onChange: () => void;
  /** The machine's uptime, or undefined if it is unavailable. Default: that of this machine. */
  readonly upSeconds?: () => number | undefined;
}

const POLL_MS = 250;
/** Smaller changes are ignored: Unix time has whole milliseconds, and threads are preempted. */
const CHANGE_MICROS = 10_000;
const TRIES = 5;
/** A shorter suspension is indistinguishable from rounding in the uptime. */
const SLEEP_MICROS = 1_000_000;

function upSecondsHere(): number | undefined {
  try {
    return uptime();
  } catch {
    // Some sandboxes forbid the system call.
    return undefined;
  }
}

export class ClockWatch {
  readonly #options: ClockWatchOptions;
  readonly #timer: NodeJS.Timeout;
  /** This machine's Unix time and uptime when the monotonic clock was 0. */
  #epochMicros: number;
  #upMicros: number | undefined;
  #sleptMicros = 0;
  #cluster: ClusterClock;
  #reading: ClockReading;

  constructor(options: ClockWatchOptions) {
    this.#options = options;
    this.#epochMicros = this.#measureEpoch();
    this.#upMicros = this.#measureUptime();
    this.#cluster = options.clusterClock();
    this.#reading = this.#readingBy(this.#cluster);
    this.#timer = setInterval(() => {
      const before = this.#reading;
      if (this.read() !== before) options.onChange();
    }, POLL_MS);
    this.#timer.unref();
  }

  /**
   * The current reading. The replica calls this in every turn, so that it notices a suspension or a
   * clock change before it timestamps an entry.
   */
  read(): ClockReading {
    const { unixMs, now, clusterClock } = this.#options;
    const cluster = clusterClock();
    if (Math.abs(unixMs() * 1000 - now() - this.#epochMicros) >= CHANGE_MICROS) this.#measure();
    if (cluster !== this.#cluster) {
      this.#cluster = cluster;
      this.#reading = this.#readingBy(cluster);
    }
    return this.#reading;
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #measure(): void {
    const [epochMicros, upMicros] = [this.#measureEpoch(), this.#measureUptime()];
    const stepMicros = epochMicros - this.#epochMicros;
    if (Math.abs(stepMicros) < CHANGE_MICROS / 2) return;
    // A suspension advances both Unix time and the uptime. Use the smaller advance, so that
    // rounding cannot overstate the suspension.
    const sleptMicros = Math.min(stepMicros, (upMicros ?? 0) - (this.#upMicros ?? Infinity));
    const hasSlept = sleptMicros >= SLEEP_MICROS;
    this.#epochMicros = epochMicros;
    this.#upMicros = upMicros;
    if (hasSlept) this.#sleptMicros += Math.floor(sleptMicros);
    if (this.#cluster === 'alone') this.#reading = this.#readingBy('alone');
    // The agreed time is relative to the monotonic clock, so a suspension invalidates it.
    else if (hasSlept) this.#reading = this.#readingBy(undefined);
  }

  #readingBy(cluster: ClusterClock): ClockReading {
    const sleptMicros = this.#sleptMicros;
    if (typeof cluster === 'object') return { ...cluster, sleptMicros };
    const errorMicros = cluster === 'alone' ? CHANGE_MICROS : Number.POSITIVE_INFINITY;
    return { epochMicros: this.#epochMicros, sleptMicros, errorMicros };
  }

  /** Takes several samples and keeps the one that was interrupted least. */
  #measureEpoch(): number {
    let best = { micros: Number.POSITIVE_INFINITY, epoch: 0 };
    for (let attempt = 0; attempt < TRIES && best.micros > CHANGE_MICROS / 10; attempt++) {
      const before = this.#options.now();
      const unixMs = this.#options.unixMs();
      const micros = this.#options.now() - before;
      if (micros < best.micros) best = { micros, epoch: Math.round(unixMs * 1000) - before };
    }
    return best.epoch;
  }

  #measureUptime(): Micros | undefined {
    const upSeconds = (this.#options.upSeconds ?? upSecondsHere)();
    return upSeconds === undefined ? undefined : upSeconds * 1_000_000 - this.#options.now();
  }
}
