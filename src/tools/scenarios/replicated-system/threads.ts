/** The threads and the network of the scenario `replicated-system`. */
import { concatenate } from '../../../../actors/codec/bytes.js';
import type { Micros } from '../../../../actors/ports.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { Simulation } from '../../sim/simulation.js';
import { SimThread } from '../sim-thread.js';

export const MILLI = 1000;
/** The name of the table as the end of a link. */
export const TABLE = 'table';

/** The system clock of one machine. */
export interface MachineClock {
  errorMs: number;
}

export class FreezingThread extends SimThread {
  /** While the thread is frozen: the turns that have become due. */
  #overdue: (() => void)[] | undefined;
  readonly #sim: Simulation;
  readonly clock: MachineClock;

  constructor(sim: Simulation, random: Prng, clock: MachineClock) {
    super(sim, { random, roundMicros: 200 });
    this.#sim = sim;
    this.clock = clock;
  }

  override unixMs(): number {
    return super.unixMs() + this.clock.errorMs;
  }

  get isFrozen(): boolean {
    return this.#overdue !== undefined;
  }

  override turn(work: () => void): void {
    if (this.#overdue === undefined) super.turn(work);
    else this.#overdue.push(work);
  }

  freeze(micros: Micros): void {
    if (this.isFrozen) return;
    const overdue: (() => void)[] = [];
    this.#overdue = overdue;
    this.#sim.after(micros, () => {
      this.#overdue = undefined;
      for (const work of overdue) this.turn(work);
    });
  }
}

/** Each link loses messages, or delays them. Only the links between servers keep their order. */
export class Network {
  lossPpm = 0;
  /** The probability that a message is late by up to a few seconds. */
  latePpm = 0;
  readonly #sim: Simulation;
  readonly #random: Prng;
  /** By the names of both ends. */
  readonly #cutUntil = new Map<string, Micros>();
  readonly #lastArrival = new Map<string, Micros>();

  constructor(sim: Simulation) {
    this.#sim = sim;
    this.#random = sim.stream('links');
  }

  /** Cuts one direction. */
  cut(from: string, to: string, micros: Micros): void {
    this.#cutUntil.set(`${from} ${to}`, this.#sim.now + micros);
  }

  heal(): void {
    this.lossPpm = 0;
    this.latePpm = 0;
    this.#cutUntil.clear();
  }

  send(
    from: string,
    to: string,
    parts: readonly Uint8Array[],
    arrive: (it: Uint8Array) => void,
  ): void {
    const sim = this.#sim;
    const random = this.#random;
    const link = `${from} ${to}`;
    if (sim.now < (this.#cutUntil.get(link) ?? 0)) return;
    if (random.bernoulli(this.lossPpm) && sim.allowsFault('loss', from, `loses a message to ${to}`))
      return;
    const lateMicros = random.bernoulli(this.latePpm) ? random.exponential(700 * MILLI) : 0;
    const isLate = lateMicros > 0 && sim.allowsFault('delay', from, `delays a message to ${to}`);
    let at = sim.now + random.uniform(100, 2 * MILLI) + (isLate ? lateMicros : 0);
    if (from !== TABLE && to !== TABLE) {
      at = Math.max(at, (this.#lastArrival.get(link) ?? 0) + 1);
      this.#lastArrival.set(link, at);
    }
    const bytes = concatenate(parts).slice();
    sim.kernel.at(at, () => arrive(bytes));
  }
}
