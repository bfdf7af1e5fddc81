/**
 * The timers of one actor. The host keeps only one real timer, for the earliest deadline. Resetting
 * the election timeout on every heartbeat therefore only updates a queue here.
 */
import type { Micros, TimersPort } from './ports.js';
import { type QueuedTimer, TimerQueue } from './timer-queue.js';

export class TimerSet implements TimersPort {
  readonly #armed = new TimerQueue<QueuedTimer>();
  readonly #now: () => Micros;
  #sequence = 0;

  /** `now` returns the time of the current turn. */
  constructor(now: () => Micros) {
    this.#now = now;
  }

  set(timer: string, delayMicros: Micros): void {
    if (!Number.isSafeInteger(delayMicros) || delayMicros < 0) {
      throw new RangeError(
        `timer '${timer}': delay must be whole microseconds, not ${delayMicros}`,
      );
    }
    // At least 1 µs, so that a timer that resets itself cannot make a turn run forever.
    const deadline = this.#now() + Math.max(1, delayMicros);
    this.#armed.add({ name: timer, deadline, sequence: this.#sequence++ });
  }

  cancel(timer: string): void {
    this.#armed.delete(timer);
  }

  /** The earliest deadline, or undefined if no timer is set. */
  next(): Micros | undefined {
    return this.#armed.first()?.deadline;
  }

  /** Removes and returns the most overdue timer at `now`, if any is due. */
  takeDue(now: Micros): string | undefined {
    const first = this.#armed.first();
    if (first === undefined || first.deadline > now) return undefined;
    this.cancel(first.name);
    return first.name;
  }
}
