/**
 * Estimates how much of a group's latency is spent on the network. A distant group and a slow disk
 * both reply late, but a network carries many batches at once, and a disk syncs one at a time.
 *
 * The fastest reply is an upper bound on the network's time. If most replies are clearly later,
 * messages queue somewhere or the route has changed. The client then measures the network: it waits
 * until nothing is in flight, and times an empty read, which takes the path of a write but needs no
 * sync. TCP BBR measures its round trip in a similar way (Cardwell et al., 2016).
 */
import type { Micros } from '../ports.js';

/** A group is distant if the network takes at least this time, and this share of the latency. */
const DISTANT_MICROS: Micros = 1_000;
const DISTANT_SHARE = 1 / 3;
/** A reply is late above this multiple of the network's time. */
const LATE_FACTOR = 5 / 4;
const LATE_WEIGHT = 1 / 16;
/** The weights of a new latency. A pause delays many replies at once, so slow ones count less. */
const SLOWER_WEIGHT = 1 / 16;
const FASTER_WEIGHT = 1 / 4;
/**
 * The least busy time before each measurement, in round trips. A measurement holds requests back
 * for a few round trips, so measurements soon become rare.
 */
const FIRST_INTERVALS = [4, 16, 64, 128, 256, 512];
const LONG_INTERVAL = 1024;
/** The longest interval for a group that seems near. No pipeline has to drain in that case. */
const NEAR_INTERVAL_MICROS_MAX: Micros = 2_000_000;
/** A fast reply counts for this many measurements, because a busy CPU can delay several of them. */
const REMEMBERED_PERIODS = 8;
/**
 * A busy CPU explains a delay of up to this much. The first empty read is especially likely to have
 * one, because it shares the CPU with the callers that have just been answered.
 */
const CPU_MICROS_MAX: Micros = 10_000;
/** The number of empty reads in a measurement whose first result is doubtful. */
const READS_MAX = 3;

export class Distance {
  /** The fastest reply in each period between two measurements. The current period is first. */
  #fastest: Micros[] = [];
  #networkMicros: Micros = Infinity;
  /** Moving averages of the latency, and of the share of late replies. */
  #latencyMicros: Micros = 0;
  #lateShare = 0;
  #measurements = 0;
  /** The empty reads that the current measurement has timed. */
  #reads = 0;
  /**
   * The time with a message in flight since the last measurement. If idle time counted, a client
   * that sends in bursts would measure during each one.
   */
  #busyMicros: Micros = 0;
  #answeredAt: Micros = 0;

  /** The time that a message and its reply spend on the network. Infinite before any reply. */
  get networkMicros(): Micros {
    return this.#networkMicros;
  }

  get isDistant(): boolean {
    const least = Math.max(DISTANT_MICROS, DISTANT_SHARE * this.#latencyMicros);
    return this.#fastest.length > 0 && this.#networkMicros >= least;
  }

  /** Records the latency of a batch. */
  answered(tookMicros: Micros, now: Micros): void {
    if (this.#fastest.length === 0) this.#latencyMicros = tookMicros;
    else this.#busyMicros += Math.min(tookMicros, now - this.#answeredAt);
    this.#answeredAt = now;
    const change = tookMicros - this.#latencyMicros;
    this.#latencyMicros += change * (change > 0 ? SLOWER_WEIGHT : FASTER_WEIGHT);
    this.#record(tookMicros);
    const isLate = tookMicros > LATE_FACTOR * this.#roundTrip();
    this.#lateShare += (Number(isLate) - this.#lateShare) * LATE_WEIGHT;
  }

  get needsMeasurement(): boolean {
    if (this.#lateShare <= 1 / 2) return false;
    // Two measurements settle a distance that the CPU cannot explain.
    const isSettled = this.#fastest.length > 2 && this.#networkMicros >= CPU_MICROS_MAX;
    const interval = (isSettled ? undefined : FIRST_INTERVALS[this.#measurements]) ?? LONG_INTERVAL;
    const longest = this.isDistant ? Infinity : NEAR_INTERVAL_MICROS_MAX;
    return this.#busyMicros >= Math.min(interval * this.#roundTrip(), longest);
  }

  /** A measurement counts toward the interval even if it never completes. */
  beginMeasurement(): void {
    this.#measurements++;
    this.#reads = 0;
    this.#busyMicros = 0;
  }

  /** Records the latency of an empty read. */
  measured(tookMicros: Micros): void {
    if (this.#reads++ === 0) this.#fastest.unshift(tookMicros);
    this.#record(tookMicros);
    const hasNewRoute = this.#reads >= READS_MAX && this.#hasGrown();
    this.#fastest = this.#fastest.slice(0, hasNewRoute ? 1 : REMEMBERED_PERIODS);
    this.#networkMicros = Math.min(...this.#fastest);
  }

  /** A result is doubtful if the CPU could explain all of it, or if it contradicts earlier ones. */
  get needsAnotherRead(): boolean {
    return this.#reads < READS_MAX && (this.#networkMicros < CPU_MICROS_MAX || this.#hasGrown());
  }

  #hasGrown(): boolean {
    return (this.#fastest[0] ?? 0) > this.#networkMicros + CPU_MICROS_MAX;
  }

  #roundTrip(): Micros {
    return Math.max(this.#networkMicros, DISTANT_MICROS);
  }

  #record(tookMicros: Micros): void {
    this.#fastest[0] = Math.min(this.#fastest[0] ?? Infinity, tookMicros);
    this.#networkMicros = Math.min(this.#networkMicros, tookMicros);
  }
}
