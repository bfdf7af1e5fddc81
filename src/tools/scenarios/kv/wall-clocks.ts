/**
 * The wall clocks of the replicas' machines. Each replica compares the clocks of the machines that
 * are up with the product's `MajorityClock`.
 */

import type { Micros } from '../../../../actors/ports.js';
import type { ClockReading } from '../../../../actors/rsm/time-keeper.js';
import { type ClockSample, MajorityClock } from '../../../runtime/gateway/majority-clock.js';
import type { Prng } from '../../../runtime/random/prng.js';
import type { SimPortContext } from '../../sim/sim-ports.js';
import type { Simulation } from '../../sim/simulation.js';
import { NeverEarlyChecker } from './never-early.js';
import { EPOCH_MICROS } from './options.js';

const MILLI = 1000;
const SECOND = 1_000_000;
const HOUR = 3600 * SECOND;
/** How often a gateway compares the clocks. */
const COMPARE_MICROS = 350 * MILLI;

/**
 * `wrong`: a minority of the clocks is wrong by up to hours. `steps`: any number of clocks make
 * small steps, as they do under NTP. `scripted`: a schedule makes the steps and checks the TTLs.
 */
export type ClockFaults = 'none' | 'wrong' | 'steps' | 'scripted';

export function randomClockFaults(sim: Simulation, bug: unknown): ClockFaults {
  return bug === undefined ? sim.stream('plan.clocks').pick(['wrong', 'steps', 'none']) : 'none';
}

export class WallClocks {
  readonly checker: NeverEarlyChecker | undefined;
  readonly #sim: Simulation;
  readonly #random: Prng;
  readonly #names: readonly string[];
  /** How far each wrong clock is ahead of true time. */
  readonly #errors = new Map<string, number>();
  /** The machines whose replicas have been spawned. */
  readonly #started = new Map<string, SimPortContext>();
  /** The replicas that have had an agreed time since before the first step. */
  readonly #sawAllSteps = new Set<string>();
  hasStepped = false;
  /** A machine with a right clock that the others cannot compare theirs with, and until when. */
  #unreachable = { name: '', until: 0 };
  #isOver = false;

  constructor(sim: Simulation, names: readonly string[], faults: ClockFaults) {
    this.checker = faults === 'scripted' ? undefined : new NeverEarlyChecker(sim);
    this.#sim = sim;
    this.#names = names;
    this.#random = sim.stream('wallClocks');
    if (faults === 'steps') this.#stepLater();
    if (faults !== 'wrong') return;
    const wrong = this.#random.shuffle(names).slice(0, Math.floor((names.length - 1) / 2));
    for (const name of wrong) {
      this.#errors.set(name, 0);
      this.#setError([name], this.#sampleError());
    }
    if (wrong.length === 0) return;
    this.#setOneLater(wrong);
    this.#restartLater();
  }

  /** The faults stop. Clocks that are wrong stay wrong. */
  stop(): void {
    this.#isOver = true;
  }

  get areEqual(): boolean {
    return new Set(this.#names.map((name) => this.unixMicrosOf(name))).size === 1;
  }

  /** A replica that started after a step may count it as downtime, as the guide says. */
  mayHaveMissedStep(name: string): boolean {
    return this.hasStepped && !this.#sawAllSteps.has(name);
  }

  /** Steps any number of clocks by a small amount, or lets all catch up with the fastest. */
  stepSome(): void {
    const random = this.#random;
    const names = random.shuffle(this.#names);
    const most = random.pick([50 * MILLI, 900 * MILLI, 1500 * MILLI] as const);
    const errors = names.map((name) => this.#errors.get(name) ?? 0);
    const converges = !this.areEqual && random.bernoulli(1, 2);
    const error = converges
      ? Math.max(...errors)
      : (errors[0] ?? 0) + random.uniform(-most / 2, most);
    const stepped = converges ? names : names.slice(0, random.uniform(1, names.length));
    const text = `the clocks of ${stepped.join(', ')} step to an error of ${error} µs`;
    if (!this.#sim.allowsFault('clock-step', '', text)) return;
    for (const name of stepped) this.#errors.set(name, error);
    this.hasStepped = true;
    this.#sim.sometimes('kv: clocks made a small step');
    // `ClockWatch` wakes an idle replica when the agreed time changes.
    this.#sim.after(COMPARE_MICROS, () => {
      for (const context of this.#started.values()) context.complete('clock', 'changed');
    });
  }

  #setError(names: readonly string[], micros: number): boolean {
    const text = `the wall clocks of {${names}} are set ${micros / MILLI} ms from true time`;
    if (!this.#sim.allowsFault('clock-step', '', text)) return false;
    for (const name of names) this.#errors.set(name, micros);
    return true;
  }

  #stepLater(): void {
    this.#sim.after(1 + this.#random.exponential(SECOND), () => {
      if (this.#isOver) return;
      this.stepSome();
      this.#stepLater();
    });
  }

  /** What the clock of that machine shows. */
  unixMicrosOf(name: string): number {
    return this.#sampleOf(name).epochMicros + this.#sim.now;
  }

  /** `RsmHost.readClock` for one incarnation of a replica. */
  readerFor(context: SimPortContext): (now: Micros) => ClockReading {
    const { name } = context;
    const majority = new MajorityClock();
    let comparedAt = Number.NEGATIVE_INFINITY;
    let last: { readonly own: Micros; readonly at: Micros } | undefined;
    this.#started.set(name, context);
    this.#sawAllSteps.delete(name);
    return (own) => {
      const at = this.#sim.now;
      if (last !== undefined) this.checker?.ticked(own - last.own, at - last.at);
      last = { own, at };
      if (at - comparedAt >= COMPARE_MICROS || majority.agreed === undefined) {
        comparedAt = at;
        majority.compare(this.#sampleOf(name), this.#samplesAt(name), this.#names.length, at);
      }
      if (majority.agreed !== undefined && !this.hasStepped) this.#sawAllSteps.add(name);
      const { epochMicros } = majority.agreed ?? this.#sampleOf(name);
      const errorMicros = majority.agreed?.errorMicros ?? Number.POSITIVE_INFINITY;
      return { epochMicros: epochMicros + at - own, errorMicros };
    };
  }

  /** Samples are relative to true time, which does not drift. */
  #sampleOf(name: string): ClockSample {
    return { epochMicros: EPOCH_MICROS + (this.#errors.get(name) ?? 0), errorMicros: 0 };
  }

  #samplesAt(name: string): readonly ClockSample[] {
    const away = this.#sim.now < this.#unreachable.until ? this.#unreachable.name : '';
    const up = [...this.#started.keys()].filter((it) => it !== away && this.#sim.actor(it).isAlive);
    return up.filter((it) => it !== name).map((it) => this.#sampleOf(it));
  }

  /** Restarts all replicas while one right clock is missing, so the next leader may be misled. */
  #restartLater(): void {
    this.#sim.after(1 + this.#random.exponential(5 * SECOND), () => {
      if (this.#isOver) return;
      const name = this.#random.pick(this.#names.filter((it) => !this.#errors.has(it)));
      this.#unreachable = { name, until: this.#sim.now + this.#random.uniform(0, 4 * SECOND) };
      const actors = [...this.#started.keys()].map((it) => this.#sim.actor(it));
      const running = actors.filter(
        (it) =>
          it.isAlive && !it.isPaused && this.#sim.allowsFault('restart', it.name, 'is restarted'),
      );
      for (const actor of running) actor.kill('process');
      for (const actor of running) actor.start();
      this.#restartLater();
    });
  }

  #sampleError(): number {
    const most = this.#random.pick([900 * MILLI, 3 * SECOND, 12 * HOUR, 12 * HOUR] as const);
    return this.#random.uniform(-most / MILLI, most / MILLI) * MILLI;
  }

  #setOneLater(wrong: readonly string[]): void {
    this.#sim.after(1 + this.#random.exponential(4 * SECOND), () => {
      if (this.#isOver) return;
      const errorMicros = this.#sampleError();
      this.#setError([this.#random.pick(wrong)], errorMicros);
      if (Math.abs(errorMicros) > HOUR) this.#sim.sometimes('kv: a clock was set by hours');
      this.#setOneLater(wrong);
    });
  }
}
