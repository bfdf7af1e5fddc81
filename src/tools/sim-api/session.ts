/** Interactive simulation: runs a scenario step by step, with manual actions in between. */
import type { Micros } from '../../../actors/ports.js';
import { checkOptions } from '../../runtime/support/misspelt.js';
import type { Recorder, TraceHeader } from '../../runtime/trace/record.js';
import { withScenario } from '../scenarios/index.js';
import type { DrivenRun, PlacedAction, SimAction } from '../sim/actions.js';
import type { Violation } from '../sim/kernel.js';
import { PreparedRun, RUN_OPTIONS, type RunOptions } from '../sim/prepared-run.js';
import type { Phase } from '../sim/run-phases.js';
import type { ScenarioRun } from '../sim/scenario.js';
import type { Simulation } from '../sim/simulation.js';

/**
 * The options of a `SimulationSession`.
 *
 * @example
 * const options: SessionOptions = { scenario: 'raft-lab', seed: 1, isCalm: true };
 * const session = new SimulationSession(options);
 */
export interface SessionOptions extends RunOptions {
  readonly recorder?: Recorder | undefined;
  /** Called before the scenario starts, so that it can register observers. */
  readonly watch?: (sim: Simulation) => void;
}

/**
 * A run that you advance yourself, one event at a time or up to a given time. The same options and
 * actions always reproduce the same events.
 *
 * With `isCalm`, the session has no time limit. Otherwise it goes through the same faults and
 * phases as `simulate()`.
 *
 * @example
 * const options = { scenario: 'raft-lab', seed: 1, isCalm: true };
 * const session = new SimulationSession(options);
 * session.runUntil(2_000_000);
 * session.act({ type: 'kill', actor: 'n1' });
 * session.runUntil(4_000_000);
 * simulate({ ...options, driven: session.driven }); // replays the session
 */
export class SimulationSession {
  readonly #prepared: PreparedRun;
  readonly #actions: PlacedAction[] = [];

  /** With `driven`, replays those actions and stops at the recorded end position. */
  constructor(options: SessionOptions) {
    checkOptions('SimulationSession', options, { ...RUN_OPTIONS, recorder: 0, watch: 0 });
    const { recorder, watch, driven } = options;
    const isOpen = options.isCalm === true;
    this.#prepared = new PreparedRun({ ...withScenario(options), recorder, isOpen, watch });
    if (driven === undefined) return;
    for (const placed of driven.actions) {
      this.#prepared.place(placed);
      this.#actions.push(placed);
    }
    this.#prepared.goTo(driven.end.step, driven.end.at);
  }

  get sim(): Simulation {
    return this.#prepared.sim;
  }

  get run(): ScenarioRun {
    return this.#prepared.run;
  }

  get scenario(): string {
    return this.#prepared.scenario.name;
  }

  get nodes(): number {
    return this.#prepared.nodes;
  }

  get now(): Micros {
    return this.sim.now;
  }

  /** The number of events handled. */
  get steps(): number {
    return this.sim.kernel.steps;
  }

  get phase(): Phase {
    return this.#prepared.phases.phase;
  }

  get violations(): readonly Violation[] {
    return this.sim.violations;
  }

  /** The actions applied so far, in order. */
  get actions(): readonly PlacedAction[] {
    return this.#actions;
  }

  /** The actions and the current position. Pass it as the `driven` option to replay the session. */
  get driven(): DrivenRun {
    return { actions: [...this.#actions], end: { step: this.steps, at: this.now } };
  }

  /** The trace header for the run so far. */
  get header(): TraceHeader {
    return this.#prepared.header(this.driven);
  }

  /** Returns the time of the next event, or undefined if there is none or the run is over. */
  nextAt(): Micros | undefined {
    return this.#prepared.phases.nextAt();
  }

  /** Handles one event. Returns false if the run has finished or violated an invariant. */
  step(): boolean {
    const before = this.steps;
    while (this.#prepared.phases.advance()) if (this.steps > before) return true;
    return false;
  }

  /**
   * Handles all events up to `at` and advances the clock to it. Returns false if the run is over,
   * or if it stopped early after `eventsMax` events.
   */
  runUntil(at: Micros, eventsMax = Number.POSITIVE_INFINITY): boolean {
    const last = this.steps + eventsMax;
    for (;;) {
      const next = this.nextAt();
      if (next === undefined || next > at) break;
      if (this.steps >= last || !this.#prepared.phases.advance()) return false;
    }
    if (this.phase === 'over') return false;
    this.sim.kernel.passTo(Math.max(at, this.now));
    return true;
  }

  /** Runs until `step` events have been handled, then advances the clock to `at`. */
  goTo(step: number, at: Micros): void {
    this.#prepared.goTo(step, at);
  }

  /** Applies an action at the current position. Throws a RangeError if the action is invalid. */
  act(action: SimAction): void {
    this.#prepared.act(action);
    this.#actions.push({ step: this.steps, at: this.now, action });
  }
}
