/**
 * The wall clocks of the replicas' machines. A minority may be wrong, by milliseconds or by hours,
 * and is set to other wrong times during the run. Each replica compares the clocks of the machines
 * that are up with the product's `MajorityClock`.
 */
import type { Micros } from '../../../../../actors/ports.js';
import type { ClockReading } from '../../../../../actors/rsm/time-keeper.js';
import { type ClockSample, MajorityClock } from '../../../../runtime/gateway/majority-clock.js';
import type { Prng } from '../../../../runtime/random/prng.js';
import type { Simulation } from '../../simulation.js';
import { NeverEarlyChecker } from './never-early.js';
import { EPOCH_MICROS } from './options.js';

const MILLI = 1000;
const SECOND = 1_000_000;
const HOUR = 3600 * SECOND;
/** How often a gateway compares the clocks. */
const COMPARE_MICROS = 350 * MILLI;

/** In a third of the seeds without an injected bug, some wall clocks are wrong. */
export function hasWrongClocks(sim: Simulation, bug: unknown): boolean {
  return bug === undefined && sim.stream('plan.clocks').chance(1, 3);
}

export class WallClocks {
  readonly checker: NeverEarlyChecker;
  readonly #sim: Simulation;
  readonly #random: Prng;
  readonly #names: readonly string[];
  /** How far each wrong clock is ahead of true time. */
  readonly #errors = new Map<string, number>();
  /** The machines whose replicas have been spawned. */
  readonly #started = new Set<string>();
  /** A machine with a right clock that the others cannot compare theirs with, and until when. */
  #unreachable = { name: '', until: 0 };
  #isOver = false;

  constructor(sim: Simulation, names: readonly string[], areWrong: boolean) {
    this.checker = new NeverEarlyChecker(sim);
    this.#sim = sim;
    this.#names = names;
    this.#random = sim.stream('wallClocks');
    if (!areWrong) return;
    const wrong = this.#random.shuffle(names).slice(0, Math.floor((names.length - 1) / 2));
    for (const name of wrong) this.#errors.set(name, this.#sampleError());
    if (wrong.length === 0) return;
    this.#setOneLater(wrong);
    this.#restartLater();
  }

  /** The faults stop. Clocks that are wrong stay wrong. */
  stop(): void {
    this.#isOver = true;
  }

  /** What the clock of that machine shows. */
  unixMicrosOf(name: string): number {
    return this.#sampleOf(name).epochMicros + this.#sim.now;
  }

  /** `RsmHost.readClock` for one incarnation of a replica. */
  readerFor(name: string): (now: Micros) => ClockReading {
    const majority = new MajorityClock();
    let comparedAt = Number.NEGATIVE_INFINITY;
    let last: { readonly own: Micros; readonly at: Micros } | undefined;
    this.#started.add(name);
    return (own) => {
      const at = this.#sim.now;
      if (last !== undefined) this.checker.ticked(own - last.own, at - last.at);
      last = { own, at };
      if (at - comparedAt >= COMPARE_MICROS || majority.agreed === undefined) {
        comparedAt = at;
        majority.compare(this.#sampleOf(name), this.#samplesAt(name), this.#names.length, at);
      }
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
    const up = [...this.#started].filter((it) => it !== away && this.#sim.actor(it).isAlive);
    return up.filter((it) => it !== name).map((it) => this.#sampleOf(it));
  }

  /** Restarts all replicas while one right clock is missing, so the next leader may be misled. */
  #restartLater(): void {
    this.#sim.after(1 + this.#random.exponential(15 * SECOND), () => {
      if (this.#isOver) return;
      const name = this.#random.pick(this.#names.filter((it) => !this.#errors.has(it)));
      this.#unreachable = { name, until: this.#sim.now + this.#random.uniform(0, 4 * SECOND) };
      const actors = [...this.#started].map((it) => this.#sim.actor(it));
      const running = actors.filter((it) => it.isAlive && !it.isPaused);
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
      this.#errors.set(this.#random.pick(wrong), errorMicros);
      if (Math.abs(errorMicros) > HOUR) this.#sim.sometimes('kv: a clock was set by hours');
      this.#setOneLater(wrong);
    });
  }
}
