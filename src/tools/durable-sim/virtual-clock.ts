/**
 * The time that simulated machines and shards see. It follows the simulator's time, and also skips
 * the periods in which only heartbeats would happen.
 */

import { simulatedSource, withSource } from '../../runtime/globals/sources.js';
import type { Prng } from '../../runtime/random/prng.js';
import {
  type ActionInterceptor,
  withActionInterceptor,
} from '../../runtime/xstate/plain-action.js';
import type { Simulation } from '../sim/simulation.js';
import { inSandbox } from '../sim/user-steps.js';

/** Every run starts on 1 January 2030. */
const START_MICROS = 1_893_456_000_000_000;

const STEP = { what: 'a step' };

interface Alarm {
  readonly atMicros: number;
  readonly run: () => void;
}

export class VirtualClock {
  skippedMicros = 0;
  readonly #sim: Simulation;
  readonly #alarms = new Set<Alarm>();
  /** Returns a number from 0 up to 1. */
  readonly random: () => number;
  /** Runs user code with the virtual clocks, seeded randomness and the actions' stubs. */
  readonly enter: <T>(run: () => T) => T;

  constructor(sim: Simulation, random: Prng, actions: ActionInterceptor) {
    this.#sim = sim;
    this.random = () => random.uint32() / 2 ** 32;
    const bytes = sim.stream('crypto');
    const source = simulatedSource({
      startMs: START_MICROS / 1000,
      elapsedMicros: () => this.nowMicros - START_MICROS,
      numbers: () => random,
      bytes: () => bytes,
    });
    this.enter = (run) => {
      return withActionInterceptor(actions, () => inSandbox(STEP, () => withSource(source, run)));
    };
  }

  get nowMicros(): number {
    return START_MICROS + this.#sim.now + this.skippedMicros;
  }

  /** The time until the next alarm, or Infinity. */
  get idleMicros(): number {
    let earliest = Infinity;
    for (const { atMicros } of this.#alarms) earliest = Math.min(earliest, atMicros);
    return earliest - this.nowMicros;
  }

  /** Schedules an event after a delay that a skip does not shorten. */
  after(delayMicros: number, run: () => void): void {
    this.#sim.after(delayMicros, () => this.enter(run));
  }

  /** Schedules an event that no skip passes over. Returns a function that cancels the event. */
  alarm(delayMs: number, run: () => void): () => void {
    const alarm = { atMicros: this.nowMicros + Math.ceil(1000 * delayMs), run };
    this.#alarms.add(alarm);
    this.#schedule(alarm);
    return () => this.#alarms.delete(alarm);
  }

  /** `micros` must not exceed `idleMicros`. */
  skip(micros: number): void {
    this.skippedMicros += micros;
    for (const alarm of this.#alarms) this.#schedule(alarm);
  }

  #schedule(alarm: Alarm): void {
    this.after(alarm.atMicros - this.nowMicros, () => {
      if (this.#alarms.delete(alarm)) alarm.run();
    });
  }
}
