/**
 * S95: between any two entries, log time advances by no more than the simulator's true time, within
 * the stated drift. Every TTL counts in log time from its entry, which is stamped after the request
 * was made, so no TTL can end early. The same holds for each shard across all of its moves.
 */
import type { Micros } from '../../../../actors/ports.js';
import type { Simulation } from '../../sim/simulation.js';

/** The speed-up that the documentation allows on top of the monotonic clocks' own drift. */
const STATED_DRIFT = 0.0005;
/** How fast monotonic clocks run under the fault class `clock`. */
const FAULT_DRIFT = 0.05;
const ROUNDING_MICROS = 100;

/** When a leader stamped an entry, and the assumptions on monotonic clocks that held then. */
interface Stamp {
  readonly at: Micros;
  readonly era: number;
  readonly pace: number;
}

/** The entry from which a TTL would end earliest. */
interface Start extends Stamp {
  readonly timeMicros: number;
}

export class NeverEarlyChecker {
  /** The time of the last call of `allowJump`. */
  jumpAllowedAt: Micros = Number.NEGATIVE_INFINITY;
  readonly #sim: Simulation;
  /** By log, index and term, until the entry is committed. */
  readonly #proposed = new Map<string, Stamp>();
  /** By log and index, until the first replica executes the entry. */
  readonly #committed = new Map<string, Stamp>();
  readonly #starts = new Map<string, Start>();
  /** A new era begins when a monotonic clock jumps, which the guarantee does not cover. */
  #era = 0;
  #drift = 0;

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  /** A monotonic clock has advanced by `ownMicros` in `trueMicros` of true time. */
  ticked(ownMicros: Micros, trueMicros: Micros): void {
    if (ownMicros <= trueMicros * (1 + this.#drift) + 2) return;
    this.#drift = FAULT_DRIFT;
    this.#era++;
  }

  /** The guarantee does not cover the time between the earlier entries and the next one. */
  allowJump(): void {
    this.jumpAllowedAt = this.#sim.now;
    this.#era++;
  }

  stamped(log: string, index: number, term: number): void {
    const pace = 1 + this.#drift + STATED_DRIFT * (1 + this.#drift);
    this.#proposed.set(`${log}/${index}/${term}`, { at: this.#sim.now, era: this.#era, pace });
  }

  committed(log: string, index: number, term: number): void {
    const key = `${log}/${index}/${term}`;
    const stamp = this.#proposed.get(key);
    this.#proposed.delete(key);
    if (stamp !== undefined) this.#committed.set(`${log}/${index}`, stamp);
  }

  /** `times`: the time of the log, and of each shard in it, after that entry. */
  executed(log: string, index: number, times: () => Iterable<readonly [string, number]>): void {
    const stamp = this.#committed.get(`${log}/${index}`);
    if (stamp === undefined) return;
    this.#committed.delete(`${log}/${index}`);
    for (const [name, timeMicros] of times()) this.#check(name, { ...stamp, timeMicros });
  }

  #check(name: string, next: Start): void {
    const start = this.#starts.get(name);
    if (start?.era === next.era) {
      const [counted, passed] = [next.timeMicros - start.timeMicros, next.at - start.at];
      if (counted > passed * next.pace + ROUNDING_MICROS) {
        this.#sim.violate('time.S95', `a TTL of ${counted} µs in ${name} ends after ${passed} µs`);
      } else if (counted > passed * next.pace) return;
    }
    this.#starts.set(name, next);
  }
}
