/**
 * Estimates the latency of a disk as the longest of its latest syncs, because timeouts must cover
 * the slow syncs too. Time during which the process was paused does not count.
 */
const SYNCS = 8;
/** A new sync replaces all syncs that ended this long before it, so an idle disk forgets too. */
const OUTDATED_MICROS = 5_000_000;

/** The period of the timer that shows that the process is running. */
export const TICK_MICROS = 25_000;
/**
 * Each tick counts as up to this much running time. It is twice the tick period, so that a timer
 * that fires late under load is not mistaken for a process pause.
 */
export const MICROS_PER_TICK = 2 * TICK_MICROS;

/** @internal */
export class SyncMeter {
  readonly #latest = new Float64Array(SYNCS);
  readonly #endedAt = new Float64Array(SYNCS);
  #count = 0;

  /**
   * Records a sync that ended at `now` and took `micros` by the clock, during which the timer fired
   * `ticks` times. Returns its duration, excluding time when the process was paused.
   */
  note(micros: number, ticks: number, now = 0): number {
    const running = Math.min(micros, (ticks + 1) * MICROS_PER_TICK);
    for (let at = 0; at < SYNCS; at++) {
      if ((this.#endedAt[at] as number) < now - OUTDATED_MICROS) this.#latest[at] = 0;
    }
    this.#endedAt[this.#count % SYNCS] = now;
    this.#latest[this.#count++ % SYNCS] = running;
    return running;
  }

  /** In microseconds; 0 before the first sync. */
  get micros(): number {
    let longest = 0;
    for (const micros of this.#latest) if (micros > longest) longest = micros;
    return longest;
  }
}
