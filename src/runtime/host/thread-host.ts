/**
 * The loop of one thread. Messages are delivered to mailboxes, and then every actor with pending
 * input takes a turn. The thread has one timer, set for the earliest deadline of its actors and
 * delayed messages.
 */

import type { Address, Micros } from '../../../actors/ports.js';
import type { ThreadRouter } from '../router/thread-router.js';
import { clearTimeout, setImmediate, setTimeout } from '../support/timers.js';
import { RESUME_CHECK_MS } from './clock.js';
import { PAUSE_FLAG } from './control-protocol.js';

/** An actor or an endpoint that takes turns in a thread. */
export interface Resident {
  readonly name: Address;
  /** When it needs its next turn if no message arrives. */
  nextDeadline(): Micros | undefined;
  /** Handles queued inputs. Returns true if more are queued. An exception ends the thread. */
  turn(now: Micros): boolean;
}

export interface ThreadHostOptions {
  readonly now: () => Micros;
  /** The loop pauses before its next turn while the word `PAUSE_FLAG` is 1. */
  readonly flags: Int32Array;
  /** Called when a resident throws. No further turns run in this thread. */
  readonly onFailure: (resident: Resident, error: unknown) => void;
}

export class ThreadHost {
  readonly #options: ThreadHostOptions;
  readonly #residents = new Set<Resident>();
  #router!: ThreadRouter;
  #ready = new Set<Resident>();
  #isScheduled = false;
  #isDead = false;
  #pausedMicros: Micros = 0;
  #timer: NodeJS.Timeout | undefined;
  #timerDeadline: Micros | undefined;

  constructor(options: ThreadHostOptions) {
    this.#options = options;
  }

  /** The total time for which this thread has been paused. */
  get pausedMicros(): Micros {
    return this.#pausedMicros;
  }

  /** Sets the router after construction, because the router and the host refer to each other. */
  use(router: ThreadRouter): void {
    this.#router = router;
  }

  /** Adds a resident, and runs `start` as its first turn. */
  add(resident: Resident, start: () => void): void {
    this.#residents.add(resident);
    this.guard(resident, start);
    if (!this.#isDead) this.#arm();
  }

  remove(resident: Resident): void {
    this.#residents.delete(resident);
    this.#ready.delete(resident);
  }

  /** Marks a resident as having input. Its turn runs in `arrived` or in the next loop iteration. */
  ready(resident: Resident): void {
    this.#ready.add(resident);
  }

  /** Schedules a turn for a resident, after pending I/O has been handled. */
  soon(resident: Resident): void {
    this.#ready.add(resident);
    this.wake();
  }

  /** Called when all received messages are in mailboxes. Runs the turns without another poll. */
  arrived(): void {
    if (this.#ready.size > 0) this.#run();
  }

  /** Schedules a loop iteration. */
  wake(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(this.#run);
  }

  /** Ensures that the loop runs no later than `deadline`. */
  alarm(deadline: Micros): void {
    if (this.#timerDeadline === undefined || deadline < this.#timerDeadline) this.wake();
  }

  /** Stops the loop permanently. */
  halt(): void {
    this.#isDead = true;
    clearTimeout(this.#timer);
  }

  readonly #run = (): void => {
    this.#isScheduled = false;
    if (this.#isDead) return;
    this.#pausePoint();
    const now = this.#options.now();
    this.#router.deliverDue(now);
    for (const resident of this.#residents) {
      const deadline = resident.nextDeadline();
      if (deadline !== undefined && deadline <= now) this.#ready.add(resident);
    }
    const ready = this.#ready;
    this.#ready = new Set();
    for (const resident of ready) {
      this.guard(resident, () => {
        if (resident.turn(now)) this.soon(resident);
      });
      if (this.#isDead) return;
    }
    this.#arm();
  };

  /** Runs work on behalf of a resident. An exception counts as that resident's failure. */
  guard(resident: Resident, work: () => void): void {
    if (this.#isDead) return;
    try {
      work();
    } catch (error) {
      this.halt();
      this.#options.onFailure(resident, error);
    }
  }

  /** Blocks the whole thread, including its timers, while the pause flag is set. */
  #pausePoint(): void {
    const { flags } = this.#options;
    while (Atomics.load(flags, PAUSE_FLAG) === 1) {
      const before = this.#options.now();
      Atomics.wait(flags, PAUSE_FLAG, 1);
      this.#pausedMicros += this.#options.now() - before;
    }
  }

  #arm(): void {
    let next = this.#router.nextDeadline();
    for (const resident of this.#residents) {
      const deadline = resident.nextDeadline();
      if (deadline !== undefined && (next === undefined || deadline < next)) next = deadline;
    }
    // Reset the timer only for an earlier deadline. If it fires too early, it is simply re-armed.
    if (next === undefined || next === Number.POSITIVE_INFINITY) return;
    if (this.#timerDeadline !== undefined && this.#timerDeadline <= next) return;
    clearTimeout(this.#timer);
    this.#timerDeadline = next;
    const delayMs = Math.ceil((next - this.#options.now()) / 1000);
    // A suspension brings the deadline closer, but not the timer.
    this.#timer = setTimeout(this.#onTimer, Math.max(1, Math.min(delayMs, RESUME_CHECK_MS)));
  }

  readonly #onTimer = (): void => {
    this.#timerDeadline = undefined;
    if (!this.#isDead) this.#run();
  };
}
