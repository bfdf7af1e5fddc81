/**
 * Reads the wall clock for a replica, and detects when the clock is set.
 *
 * In a cluster, the time on which a majority of servers agree replaces the local Unix time.
 */
import type { Micros } from '../../../../actors/ports.js';
import type { ClockReading } from '../../../../actors/rsm/time-keeper.js';
import type { ClusterClock } from '../../../runtime/router/thread-directory.js';
import { periodically } from '../../../runtime/support/periodic.js';

export interface ClockWatchOptions {
  /** The monotonic clock. */
  readonly now: () => Micros;
  /** This machine's wall clock. */
  readonly unixMs: () => number;
  /** Returns the same value for as long as the agreement is unchanged. */
  readonly clusterClock: () => ClusterClock;
  /** Called when the reading changes while the replica is idle. */
  readonly onChange: () => void;
}

/** Smaller changes are ignored: Unix time has whole milliseconds, and threads are preempted. */
const CHANGE_MICROS = 10_000;
const TRIES = 5;
const POLL_MS = 250;

export class ClockWatch {
  readonly #options: ClockWatchOptions;
  /** Stops polling the clock. */
  readonly close: () => void;
  /** This machine's Unix time when the monotonic clock was 0. */
  #epochMicros: number;
  #cluster: ClusterClock;
  #reading: ClockReading;

  constructor(options: ClockWatchOptions) {
    this.#options = options;
    this.#epochMicros = this.#measureEpoch();
    this.#cluster = options.clusterClock();
    this.#reading = this.#readingBy(this.#cluster);
    this.close = periodically(POLL_MS, () => {
      const before = this.#reading;
      if (this.read() !== before) options.onChange();
    });
  }

  /**
   * The current reading. The replica calls this in every turn, so that it notices a clock change
   * before it timestamps an entry. It passes the time of the turn. If that time is stale, the only
   * effect is an unnecessary measurement.
   */
  read(now = this.#options.now()): ClockReading {
    const { unixMs, clusterClock } = this.#options;
    const cluster = clusterClock();
    if (Math.abs(unixMs() * 1000 - now - this.#epochMicros) >= CHANGE_MICROS) this.#measure();
    if (cluster !== this.#cluster) {
      this.#cluster = cluster;
      this.#reading = this.#readingBy(cluster);
    }
    return this.#reading;
  }

  #measure(): void {
    const epochMicros = this.#measureEpoch();
    if (Math.abs(epochMicros - this.#epochMicros) < CHANGE_MICROS / 2) return;
    this.#epochMicros = epochMicros;
    if (this.#cluster === 'alone') this.#reading = this.#readingBy('alone');
  }

  #readingBy(cluster: ClusterClock): ClockReading {
    if (typeof cluster === 'object') return cluster;
    const errorMicros = cluster === 'alone' ? CHANGE_MICROS : Number.POSITIVE_INFINITY;
    return { epochMicros: this.#epochMicros, errorMicros };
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
}
