/**
 * The phases of a run. In the fault phase, faults are injected and safety invariants are checked
 * after every event. In the recovery phase, faults stop and the scenario must also reach its
 * liveness goal within its time limit.
 */
import type { Micros } from '../../../actors/ports.js';
import { messageOf } from '../../runtime/support/errors.js';
import { Chaos } from './chaos.js';
import type { FaultClass, ScenarioRun } from './scenario.js';
import type { Simulation } from './simulation.js';

export type Phase = 'faults' | 'recovery' | 'over';

export interface PhaseOptions {
  readonly durationMicros: Micros;
  /** Disables random faults. Manual actions still apply. */
  readonly isCalm: boolean;
  /** The fault phase never ends, and the caller decides when to stop. */
  readonly isOpen: boolean;
  /** See `RunOptions.variant`. */
  readonly variant: number;
  /** Reports an exception as a violation instead of throwing it. */
  readonly catchesExceptions: boolean;
}

export class RunPhases {
  readonly faults: readonly FaultClass[];
  readonly #sim: Simulation;
  readonly #run: ScenarioRun;
  readonly #options: PhaseOptions;
  readonly #chaos: Chaos | undefined;
  #phase: Phase = 'faults';
  /** The virtual time at which the current phase ends. */
  #endsAt: Micros;

  constructor(sim: Simulation, run: ScenarioRun, options: PhaseOptions) {
    this.#sim = sim;
    this.#run = run;
    this.#options = options;
    this.#endsAt = sim.now + options.durationMicros;
    this.#chaos = options.isCalm ? undefined : new Chaos(sim, run.faults);
    this.faults = sim.kernel.enter(() => this.#chaos?.start(options.variant)) ?? [];
  }

  /** The result of the scenario's `isDone()` after the last event. */
  #isDone = false;

  get phase(): Phase {
    return this.#phase;
  }

  /** Handles one event or moves to the next phase. Returns false when the run is over. */
  advance(): boolean {
    try {
      this.#sim.kernel.enter(() => {
        if (this.#phase === 'faults') this.#advanceFaults();
        else if (this.#phase === 'recovery') this.#advanceRecovery();
      });
    } catch (error) {
      if (!this.#options.catchesExceptions) throw error;
      this.#sim.violate('exception', messageOf(error));
    }
    if (this.#sim.violations.length > 0) this.#phase = 'over';
    return this.#phase !== 'over';
  }

  /** Returns the time of the next event or phase change, or undefined if there is none. */
  nextAt(): Micros | undefined {
    if (this.#phase === 'over') return undefined;
    const at = this.#sim.kernel.nextAt();
    if (this.#options.isOpen) return at;
    return Math.min(at ?? Number.POSITIVE_INFINITY, this.#endsAt);
  }

  #advanceFaults(): void {
    const { kernel } = this.#sim;
    const { isOpen } = this.#options;
    const at = kernel.nextAt();
    if (at !== undefined && (isOpen || at <= this.#endsAt)) {
      kernel.step();
      return;
    }
    if (isOpen) {
      this.#phase = 'over';
      return;
    }
    kernel.passTo(this.#endsAt);
    // Do not inline this into `heal?.()`: it must run even if the scenario has no `heal`.
    const lost = this.#chaos?.stop() ?? [];
    this.#run.heal?.(lost);
    this.#endsAt = this.#sim.now + this.#run.livenessMicros;
    this.#phase = 'recovery';
    this.#isDone = this.#run.isDone();
  }

  #advanceRecovery(): void {
    const { kernel } = this.#sim;
    if (this.#isDone) {
      this.#phase = 'over';
      const wrong = this.#run.check?.();
      if (wrong !== undefined) this.#sim.violate(nameOf('final', wrong), wrong);
      return;
    }
    const at = kernel.nextAt();
    if (at !== undefined && at <= this.#endsAt) {
      kernel.step();
      // Evaluate this now, because a session may advance the clock before the next event.
      if (this.#sim.violations.length === 0) this.#isDone = this.#run.isDone();
      return;
    }
    this.#phase = 'over';
    const what = this.#run.describe?.() ?? 'the scenario has not finished';
    const { livenessMicros } = this.#run;
    const detail = `${livenessMicros} µs after the faults stopped: ${what}`;
    this.#sim.violate(nameOf('liveness', what), detail);
  }
}

/**
 * Returns the name of a violation. If `what` starts with an invariant id, the name is the phase and
 * that id, as in `final.S14`. Otherwise it is only the phase.
 */
function nameOf(phase: 'final' | 'liveness', what: string): string {
  const [, id] = /^([SL]\d+b?): /.exec(what) ?? [];
  return id === undefined ? phase : `${phase}.${id}`;
}
