/**
 * The timers of one actor. The host keeps only one real timer, for the earliest deadline. Resetting
 * the election timeout on every heartbeat therefore only updates a map entry here.
 */
import type { Micros, TimersPort } from './ports.js';

interface Armed {
  readonly deadline: Micros;
  /** Breaks ties between equal deadlines: the timer that was set first fires first. */
  readonly sequence: number;
}

export class TimerSet implements TimersPort {
  readonly #armed = new Map<string, Armed>();
  readonly #now: () => Micros;
  #sequence = 0;
  /** The cached result of `next`, or null if it must be recomputed. */
  #earliest: Micros | undefined | null;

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
    this.#armed.set(timer, { deadline, sequence: this.#sequence++ });
    this.#earliest = null;
  }

  cancel(timer: string): void {
    this.#armed.delete(timer);
    this.#earliest = null;
  }

  /** The earliest deadline, or undefined if no timer is set. */
  next(): Micros | undefined {
    if (this.#earliest !== null) return this.#earliest;
    let earliest: Micros | undefined;
    for (const { deadline } of this.#armed.values()) {
      if (earliest === undefined || deadline < earliest) earliest = deadline;
    }
    this.#earliest = earliest;
    return earliest;
  }

  /** Removes and returns the most overdue timer at `now`, if any is due. */
  takeDue(now: Micros): string | undefined {
    const earliest = this.next();
    if (earliest === undefined || earliest > now) return undefined;
    let due: string | undefined;
    let best: Armed | undefined;
    for (const [timer, armed] of this.#armed) {
      if (armed.deadline <= now && (best === undefined || isBefore(armed, best))) {
        due = timer;
        best = armed;
      }
    }
    if (due !== undefined) this.cancel(due);
    return due;
  }
}

function isBefore(a: Armed, b: Armed): boolean {
  return a.deadline < b.deadline || (a.deadline === b.deadline && a.sequence < b.sequence);
}
