/** Decides whether `eventually` has become true after the faults, or has taken too long. */
import type { Observation } from '../../../actors/actor.js';
import type { Micros } from '../../../actors/ports.js';
import type { SystemDefinition } from '../../services/system/define.js';
import { DELAY_MICROS_MAX, type Effect } from '../../services/system/stepping/stepper.js';
import type { Simulation } from '../sim/simulation.js';
import type { Checks } from './checks.js';

/** A run continues for this many steps after the faults, so that their late effects can show. */
export const SETTLING_STEPS = 50;
/** `eventually` fails once the recovery has exceeded all three of these limits. */
export const RECOVERY = { steps: 3_000, micros: 30_000_000, longestDelays: 10 };
/** It also fails after this many steps, however little time they took. */
const RECOVERY_STEPS_MAX = 100_000;
/** About 100 days. A longer timer, which may stand for "never", does not lengthen the run. */
const SCALE_MICROS_MAX = 2 ** 43;

/** Whether no message, timer or invoke is left. */
export function isIdle({ kernel }: Simulation): boolean {
  return (kernel.nextAt() ?? Infinity) >= DELAY_MICROS_MAX;
}

export class Recovery {
  /** The number of steps of all actors so far. */
  steps = 0;
  /** The longest delay of each type of timer that the protocol has set so far. */
  readonly delays = new Map<string, Micros>();
  #began = { at: 0, steps: 0 };

  get longestDelay(): Micros {
    return Math.max(0, ...this.delays.values());
  }

  /** Lets faults and the recovery outlast the expiry of a family's members, as for a timer. */
  noteExpiries({ families = {} }: SystemDefinition): void {
    for (const [name, { expireAfterMs = Infinity }] of Object.entries(families)) {
      const micros = Math.ceil(1000 * expireAfterMs);
      if (micros > 0 && micros <= SCALE_MICROS_MAX) this.delays.set(`expiry of ${name}`, micros);
    }
  }

  /** Must see each step of the run, also before the faults stop. */
  noteStep({ effects }: Observation): void {
    this.steps++;
    for (const effect of effects as readonly Effect[]) {
      if (effect.type !== 'setTimer') continue;
      const { event, delayMicros } = effect.timer;
      if (delayMicros > SCALE_MICROS_MAX) continue;
      this.delays.set(event.type, Math.max(delayMicros, this.delays.get(event.type) ?? 0));
    }
  }

  /** Call this when the faults stop. */
  begin(now: Micros): void {
    this.#began = { at: now, steps: this.steps };
  }

  /** Call this after each event from then on. It also reports the violation. */
  hasRecovered(sim: Simulation, checks: Checks): boolean {
    const steps = this.steps - this.#began.steps;
    if (steps < SETTLING_STEPS && !isIdle(sim)) return false;
    const problem = checks.problemOf('eventually');
    if (problem === undefined) return true;
    if (isIdle(sim)) {
      checks.violate('eventually', `${problem}, and no message, timer or invoke is left`);
    } else if (this.#isOverdue(steps, sim.now - this.#began.at)) {
      checks.violate('eventually', `${problem}, even ${steps} steps after the faults stopped`);
    }
    return false;
  }

  #isOverdue(steps: number, micros: Micros): boolean {
    if (steps < RECOVERY.steps) return false;
    const timers = RECOVERY.longestDelays * this.longestDelay;
    return steps >= RECOVERY_STEPS_MAX || micros >= Math.max(RECOVERY.micros, timers);
  }
}
