/**
 * Measures each sync of one simulated incarnation in two ways: its true duration, and the duration
 * that the process observes through the production `SyncMeter`. They can differ, because a paused
 * process notices the end of a sync only when it resumes.
 */
import type { Micros } from '../../../actors/ports.js';
import { SyncMeter, TICK_MICROS } from '../../runtime/storage/log/sync-meter.js';

/** @internal */
export class SyncTimer {
  /** The true duration of the slowest sync. */
  longestMicros: Micros = 0;
  readonly #meter: SyncMeter;
  #beganAt: Micros = 0;
  #pausedAt: Micros | undefined;
  /** The total length of the process's completed pauses during the current sync. */
  #pausedMicros: Micros = 0;
  /** The sync that ended during the current pause. */
  #unseen: { readonly beganAt: Micros; readonly ticks: number } | undefined;

  constructor(meter: SyncMeter = new SyncMeter()) {
    this.#meter = meter;
  }

  get measuredMicros(): Micros {
    return Math.floor(this.#meter.micros);
  }

  begin(now: Micros): void {
    this.#beganAt = now;
    this.#pausedMicros = 0;
  }

  end(now: Micros): void {
    const beganAt = this.#beganAt;
    this.longestMicros = Math.max(this.longestMicros, now - beganAt);
    const runningMicros = Math.max(0, (this.#pausedAt ?? now) - beganAt - this.#pausedMicros);
    const ticks = Math.floor(runningMicros / TICK_MICROS);
    if (this.#pausedAt === undefined) this.#meter.note(now - beganAt, ticks, now);
    else this.#unseen ??= { beganAt, ticks };
  }

  pause(now: Micros): void {
    this.#pausedAt = now;
  }

  resume(now: Micros): void {
    this.#pausedMicros += now - Math.max(this.#pausedAt ?? now, this.#beganAt);
    this.#pausedAt = undefined;
    if (this.#unseen !== undefined)
      this.#meter.note(now - this.#unseen.beganAt, this.#unseen.ticks, now);
    this.#unseen = undefined;
  }
}
