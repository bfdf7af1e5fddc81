/**
 * How the writes of an actor get to its disk. While syncs are quick its turn waits for them: the
 * thread pool would add 0.06–0.08 ms to each. Once one was slow, the next are made behind its back:
 * turns go on meanwhile, heartbeats are heard and answered, and what they write is one batch, which
 * is written when the one before is durable. Not at once: those who have waited for that one ask
 * again, and would find a sync under way each time.
 */

import type { Micros } from '../../actors/ports.js';
import type { ActorLog } from '../storage/actor-log.js';
import { SegmentedLog } from '../storage/segmented-log.js';
import { SyncMeter } from '../storage/sync-meter.js';
import { setTimeout } from '../timers.js';
import type { LivenessTicks } from './liveness-ticks.js';

/** A fifth of the usual heartbeat: longer than this no turn is to wait, if it can be known. */
const SLOW_MICROS = 10_000;
/** After a slow sync the thread pool has the disk for so many times as long as that took. */
const SLOW_FOR = 10;
/** Between two syncs, if others than one wait for them, as a share of the last. */
const PAUSE_SHARE = 1 / 8;

export interface DiskCommitsOptions {
  readonly log: ActorLog;
  readonly now: () => Micros;
  /** Tells a slow sync from a pause of the process. */
  readonly ticks: LivenessTicks;
  /** A sync has ended: `takeDurable` is to be called, soon. */
  readonly wake: () => void;
}

export class DiskCommits {
  readonly #options: DiskCommitsOptions;
  /** Undefined: a log that has no disk to wait for. */
  readonly #disk: SegmentedLog | undefined;
  readonly #meter = new SyncMeter();
  #written = 0;
  #slowUntil: Micros = 0;
  /** The thread pool has a batch. */
  #isAway = false;
  #hasEnded = false;
  /** The next batch is not written before. */
  #pauseUntil: Micros = 0;
  #pause: NodeJS.Timeout | undefined;
  /** Turns that have written something since the last batch began. */
  #turnCount = 0;
  #idle: (() => void) | undefined;

  constructor(options: DiskCommitsOptions) {
    this.#options = options;
    this.#disk = options.log instanceof SegmentedLog ? options.log : undefined;
  }

  /** What a sync takes here. */
  get syncMicros(): Micros {
    return this.#meter.micros;
  }

  /** As `ActorHost.commit`, of what the log was given. */
  commit(upTo: number): boolean {
    if (upTo === this.#written) return true;
    this.#written = upTo;
    this.#turnCount++;
    const { log, now, ticks } = this.#options;
    const started = now();
    if (this.#disk !== undefined && (this.#isAway || started < this.#slowUntil)) {
      this.#begin(this.#disk);
      return false;
    }
    // This thread is about to block, so the ticks come from the thread that started the system.
    const ticksBefore = ticks.count();
    log.sync();
    this.#turnCount = 0;
    this.#note(started, ticksBefore);
    return true;
  }

  /** Up to where all is durable since a sync has ended, if one has. Throws `STORAGE`. */
  takeDurable(): number | undefined {
    if (this.#disk === undefined) return undefined;
    if (!this.#hasEnded) {
      if (this.#pauseUntil > 0 && this.#pause === undefined) this.#begin(this.#disk);
      return undefined;
    }
    this.#hasEnded = false;
    this.#isAway = false;
    const upTo = this.#disk.settle();
    this.#begin(this.#disk);
    return upTo;
  }

  /** Resolves when the thread pool has nothing of this log any more: then it may be closed. */
  async idle(): Promise<void> {
    if (!this.#isAway || this.#hasEnded) return;
    await new Promise<void>((resolve) => {
      this.#idle = resolve;
    });
  }

  #begin(disk: SegmentedLog): void {
    if (this.#isAway || this.#isPausing() || !disk.flush()) return;
    this.#isAway = true;
    const isShared = this.#turnCount > 1;
    this.#turnCount = 0;
    const started = this.#options.now();
    const ticksBefore = this.#options.ticks.count();
    // The thread that started the system may be busy with the user's code, so this one ticks too.
    const stopTicking = this.#options.ticks.start();
    disk.settleSoon(() => {
      stopTicking();
      const micros = this.#note(started, ticksBefore);
      this.#pauseUntil = isShared ? this.#options.now() + PAUSE_SHARE * micros : 0;
      this.#hasEnded = true;
      this.#idle?.();
      this.#options.wake();
    });
  }

  /** Then a turn comes when the pause is over. */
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

  /** Records a finished sync. Returns its duration without pauses of the process. */
  #note(started: Micros, ticksBefore: number): Micros {
    const now = this.#options.now();
    const micros = now - started;
    // Background syncs are cheap enough to use even if the delay was only a pause.
    if (micros > SLOW_MICROS) this.#slowUntil = Math.max(this.#slowUntil, now + SLOW_FOR * micros);
    return this.#meter.note(micros, (this.#options.ticks.count() - ticksBefore) >>> 0);
  }
}
