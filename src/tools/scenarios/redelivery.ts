/**
 * Redelivers earlier messages, choosing each message kind equally often. A uniform sample would be
 * almost all heartbeats, so rare messages would never meet rare states.
 */
import type { Prng } from '../../runtime/random/prng.js';
import type { Simulation } from '../sim/simulation.js';
import type { Flight } from '../sim/wire.js';

/** The number of saved messages per kind and receiver. */
const KEPT_MAX = 4;
const DELAY_MICROS_MAX = 2000;

export class Redelivery {
  readonly #sim: Simulation;
  readonly #random: Prng;
  /** By receiver and kind. */
  readonly #kept = new Map<string, Map<string, Flight[]>>();
  #isOver = false;

  /** Saves messages that the named actors send to each other. */
  constructor(sim: Simulation, names: readonly string[]) {
    this.#sim = sim;
    this.#random = sim.stream('echoes');
    for (const name of names) this.#kept.set(name, new Map());
    sim.watchFlights((flight) => this.#keep(flight));
  }

  stop(): void {
    this.#isOver = true;
  }

  /** Redelivers to `to` one saved message each of about half of the kinds. */
  redeliver(to: string): void {
    if (this.#isOver) return;
    const random = this.#random;
    for (const flights of [...(this.#kept.get(to)?.values() ?? [])]) {
      if (random.bernoulli(1, 2)) continue;
      this.#sim.repeat(random.pick(flights), random.below(DELAY_MICROS_MAX));
    }
  }

  /** Redelivers to a random actor repeatedly, with a mean interval of `meanMicros`. */
  redeliverEvery(meanMicros: number): void {
    if (this.#isOver) return;
    this.redeliver(this.#random.pick([...this.#kept.keys()]));
    this.#sim.after(1 + this.#random.exponential(meanMicros), () =>
      this.redeliverEvery(meanMicros),
    );
  }

  #keep(flight: Flight): void {
    const { from, to, kind } = flight.envelope;
    const kinds = this.#kept.get(to);
    if (this.#isOver || kinds === undefined || !this.#kept.has(from)) return;
    const kept = kinds.get(kind) ?? [];
    kinds.set(kind, kept);
    // Each slot is overwritten less often than the previous one, to keep messages of all ages.
    let at = 0;
    while (at < Math.min(kept.length, KEPT_MAX - 1) && this.#random.bernoulli(1, 4)) at++;
    kept[at] = flight;
  }
}
