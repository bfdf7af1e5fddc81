/**
 * Makes an actor's writes durable. While fsync is fast, the turn blocks on it, because the thread
 * pool would add 0.06–0.08 ms. After a slow fsync, the following ones run in the background, so
 * that the actor can keep answering heartbeats.
 *
 * Writes made during a background fsync form the next batch (group commit). That batch starts after
 * a short pause, so that clients that have just been answered can add their next writes to it.
 */

import type { Micros } from '../../../actors/ports.js';
import type { ActorLog } from '../storage/log/actor-log.js';
import { SegmentedLog } from '../storage/log/segmented-log.js';
import { SyncMeter } from '../storage/log/sync-meter.js';
import { setTimeout } from '../support/timers.js';
import type { LivenessTicks } from './liveness-ticks.js';

/**
 * An fsync slower than this, a fifth of the default heartbeat interval, should not block a turn.
 */
const SLOW_MICROS = 10_000;
/** After a slow fsync, background mode lasts for this multiple of its duration. */
const SLOW_FOR = 10;
/** The pause after an fsync that covered several turns, as a fraction of its duration. */
const PAUSE_SHARE = 1 / 8;
/** The wait for a CPU is read at most this often, and after each fsync that took this long. */
const CPU_WAIT_MICROS = 100_000;

export interface DiskCommitsOptions {
  readonly log: ActorLog;
  readonly now: () => Micros;
  /** Distinguishes a slow fsync from a pause of the process. */
  readonly ticks: LivenessTicks;
  /** Schedules a call of `takeDurable`, after an fsync or a pause has ended. */
  readonly wake: () => void;
  /** See `ThreadContext.onSync`. */
  readonly onSync?: (micros: Micros, cpuMicros: Micros) => void;
  /** Reads the total time for which this thread has waited for a CPU. */
  readonly cpuWaitMicros?: () => Micros;
}

export class DiskCommits {
  readonly #options: DiskCommitsOptions;
  /** Undefined if the log is in memory. */
  readonly #disk: SegmentedLog | undefined;
  readonly #meter = new SyncMeter();
  #written = 0;
  #slowUntil: Micros = 0;
  /** The latest fsync was slow. The next one then runs in the background, however late it is. */
  #wasSlow = false;
  /** A background fsync is in progress, or its result has not been collected yet. */
  #isSyncing = false;
  #hasEnded = false;
  /** The next batch does not start before this time. */
  #pauseUntil: Micros = 0;
  #pause: NodeJS.Timeout | undefined;
  /** The number of turns that have written since the last batch began. */
  #turnCount = 0;
  #idle: (() => void) | undefined;
  /** The last reading of `cpuWaitMicros`, and its time. */
  #cpuWait = { micros: 0, at: Number.NEGATIVE_INFINITY };

  constructor(options: DiskCommitsOptions) {
    this.#options = options;
    this.#disk = options.log instanceof SegmentedLog ? options.log : undefined;
  }

  /** The recent fsync latency. */
  get syncMicros(): Micros {
    return this.#meter.micros;
  }

  /** Implements `ActorHost.commit` for the records appended to the log. */
  commit(upTo: number, mayBlock = true): boolean {
    if (upTo === this.#written) return true;
    this.#written = upTo;
    this.#turnCount++;
    const { log, now, ticks } = this.#options;
    const started = now();
    const isInline = mayBlock || !this.#disk?.isDurable;
    const isSlow = this.#wasSlow || started < this.#slowUntil;
    const isBackground = !isInline || this.#isSyncing || isSlow;
    if (this.#disk !== undefined && isBackground) {
      this.#begin(this.#disk);
      return false;
    }
    // This thread is about to block. The thread that started the system advances the ticks
    // meanwhile.
    const ticksBefore = ticks.count(1);
    this.#beforeSync(started);
    log.sync();
    this.#turnCount = 0;
    this.#note(started, ticksBefore, 0);
    return true;
  }

  /** The highest durable token, if a background fsync has just finished. Throws `STORAGE`. */
  takeDurable(): number | undefined {
    if (this.#disk === undefined) return undefined;
    if (!this.#hasEnded) {
      if (this.#pauseUntil > 0 && this.#pause === undefined) this.#begin(this.#disk);
      return undefined;
    }
    this.#hasEnded = false;
    this.#isSyncing = false;
    const upTo = this.#disk.settle();
    this.#begin(this.#disk);
    return upTo;
  }

  /** Resolves when no background fsync is in progress, so that the log can be closed. */
  async idle(): Promise<void> {
    if (!this.#isSyncing || this.#hasEnded) return;
    await new Promise<void>((resolve) => {
      this.#idle = resolve;
    });
  }

  #begin(disk: SegmentedLog): void {
    if (this.#isSyncing || this.#isPausing() || !disk.flush()) return;
    this.#isSyncing = true;
    const isShared = this.#turnCount > 1;
    this.#turnCount = 0;
    const started = this.#options.now();
    const ticksBefore = this.#options.ticks.count(1);
    // The thread that started the system may be busy with the user's code, so this thread advances
    // the ticks too.
    // A gap between its ticks means that this thread was too busy to notice the end of the fsync.
    let [tickedAt, gapMicros] = [started, 0];
    const onTick = (): void => {
      const now = this.#options.now();
      [tickedAt, gapMicros] = [now, Math.max(gapMicros, now - tickedAt)];
    };
    const stopTicking = this.#options.ticks.start(onTick);
    this.#beforeSync(started);
    disk.settleSoon(() => {
      stopTicking();
      onTick();
      const micros = this.#note(started, ticksBefore, gapMicros);
      this.#pauseUntil =
        isShared && micros > SLOW_MICROS ? this.#options.now() + PAUSE_SHARE * micros : 0;
      this.#hasEnded = true;
      this.#idle?.();
      this.#options.wake();
    });
  }

  /** Whether the pause between batches is still running. If so, schedules a turn for its end. */
  #isPausing(): boolean {
    const leftMicros = this.#pauseUntil - this.#options.now();
    if (leftMicros <= 0) this.#pauseUntil = 0;
    if (leftMicros <= 0) return false;
    this.#pause ??= setTimeout(() => {
      this.#pause = undefined;
      this.#options.wake();
    }, leftMicros / 1000);
    return true;
  }

  /** Records a finished sync. Returns its duration, excluding time when the process was paused. */
  #note(started: Micros, ticksBefore: number, gapMicros: Micros): Micros {
    const now = this.#options.now();
    const micros = now - started;
    // Switch to background syncs even if a process pause caused the delay. They cost little.
    this.#wasSlow = micros > SLOW_MICROS;
    if (this.#wasSlow) this.#slowUntil = Math.max(this.#slowUntil, now + SLOW_FOR * micros);
    const ticks = (this.#options.ticks.count(-1) - ticksBefore) >>> 0;
    const running = this.#meter.note(micros, ticks, now);
    const waited = running < CPU_WAIT_MICROS ? 0 : this.#readCpuWait(now);
    this.#options.onSync?.(running, Math.min(running, Math.max(waited, gapMicros)));
    return running;
  }

  #beforeSync(now: Micros): void {
    if (now > this.#cpuWait.at + CPU_WAIT_MICROS) this.#readCpuWait(now);
  }

  /** Returns how long this thread has waited for a CPU since the last reading, or 0 if unknown. */
  #readCpuWait(now: Micros): Micros {
    const before = this.#cpuWait.micros;
    this.#cpuWait = { micros: this.#options.cpuWaitMicros?.() ?? 0, at: now };
    return this.#cpuWait.micros - before || 0;
  }
}
