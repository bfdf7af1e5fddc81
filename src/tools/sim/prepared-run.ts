/**
 * Sets up a scenario for one seed, up to its first event. `simulate()` then runs it to the end, and
 * `SimulationSession` runs it one event at a time.
 */

import type { Micros } from '../../../actors/ports.js';
import { parseSeed, type Seed, stream } from '../../runtime/random/prng.js';
import type { Crc32 } from '../../runtime/storage/log/crc32.js';
import { messageOf } from '../../runtime/support/errors.js';
import type { NamesOf } from '../../runtime/support/misspelt.js';
import { type Recorder, TRACE_VERSIONS, type TraceHeader } from '../../runtime/trace/record.js';
import { type DrivenRun, type PlacedAction, perform, type SimAction } from './actions.js';
import { parseKeep } from './choices.js';
import type { Violation, Watchdogs } from './kernel.js';
import { RunPhases } from './run-phases.js';
import type { Scenario, ScenarioRun, Setting, World } from './scenario.js';
import { Simulation } from './simulation.js';
import { smallLimits } from './small-limits.js';

const DEFAULT_DURATION_MICROS = 30_000_000;

export interface RunOptions {
  /** A scenario or its name; default `swarm`, which picks one by the seed. */
  readonly scenario?: string | Scenario;
  /** The same seed and options give the same run. */
  readonly seed: Seed;
  /** The number of nodes; default: chosen by the scenario. */
  readonly nodes?: number | undefined;
  /** How long the faults last. Default 30 s. */
  readonly durationMicros?: Micros;
  /** The name of one of the scenario's bugs to inject. */
  readonly bug?: string | undefined;
  /** The order of simultaneous events; default: `random` in 80% of the seeds. */
  readonly order?: 'random' | 'fifo';
  /** Disables random fault injection; default false. */
  readonly isCalm?: boolean;
  /** Overrides for the scenario's settings. */
  readonly settings?: Readonly<Record<string, Setting>> | undefined;
  /** The faults and operations to keep, as `--shrink` prints them; default: all. */
  readonly keep?: string | undefined;
  /** Selects another schedule of faults with the seed's configuration; default 0. */
  readonly variant?: number | undefined;
  /** Manual actions to replay, and the position at which to stop. */
  readonly driven?: DrivenRun | undefined;
  /** Limits on events and virtual time that stop a runaway simulation. */
  readonly watchdogs?: Partial<Watchdogs>;
  /** A faster CRC-32 for the logs. It must return the same values as the built-in one. */
  readonly crc?: Crc32;
}

export const RUN_OPTIONS: NamesOf<RunOptions> = {
  scenario: 0,
  seed: 0,
  nodes: 0,
  durationMicros: 0,
  bug: 0,
  order: 0,
  isCalm: 0,
  settings: 0,
  keep: 0,
  variant: 0,
  driven: 0,
  watchdogs: 0,
  crc: 0,
};

/** The kernel knows no scenario by name. `withScenario` in `scenarios/index.ts` looks one up. */
export interface ResolvedOptions extends RunOptions {
  readonly scenario: Scenario;
}

/** Internal options. With `isOpen`, the run has no end and continues until the caller stops. */
export interface PrepareOptions extends ResolvedOptions {
  readonly recorder: Recorder | undefined;
  readonly isOpen: boolean;
  /** Called before the scenario starts. */
  readonly watch?: ((sim: Simulation) => void) | undefined;
}

/** These options replace the caller's in a scripted scenario. */
const SCRIPTED = {
  nodes: undefined,
  durationMicros: 0,
  order: 'random',
  isCalm: true,
  isOpen: false,
} as const;

export class PreparedRun {
  readonly scenario: Scenario;
  readonly seed: bigint;
  readonly nodes: number;
  readonly durationMicros: Micros;
  readonly sim: Simulation;
  readonly run: ScenarioRun;
  readonly phases: RunPhases;
  readonly #options: PrepareOptions;

  /** Throws a RangeError on invalid options. */
  constructor(given: PrepareOptions) {
    const seed = parseSeed(given.seed);
    const { scenario } = given;
    const { isScripted = false } = scenario;
    const options = isScripted ? { ...given, ...SCRIPTED } : given;
    this.#options = options;
    this.seed = seed;
    this.scenario = scenario;
    this.nodes = options.nodes ?? defaultNodesOf(scenario, seed);
    this.durationMicros = options.durationMicros ?? DEFAULT_DURATION_MICROS;
    checkOptions(scenario, this.nodes, this.durationMicros, options);
    this.sim = new Simulation({
      seed,
      order: options.order ?? (stream(seed, 'order').bernoulli(1, 5) ? 'fifo' : 'random'),
      recorder: options.recorder,
      crc: options.crc,
      watchdogs: {
        ...(options.isOpen && { simMicros: Infinity }),
        ...scenario.watchdogs,
        ...options.watchdogs,
      },
      ...scenario.network,
      capacity: Math.max(scenario.namesMax ?? 64, 4 * this.nodes),
    });
    const { kernel } = this.sim;
    const { isOpen, isCalm = false, variant = 0 } = options;
    if (scenario.hasSmallLimits && !isCalm) kernel.limits = smallLimits(seed, kernel.choices);
    if (options.keep !== undefined) kernel.choices.filter = parseKeep(options.keep);
    if (scenario.hasVariants) kernel.vary(variant);
    options.watch?.(this.sim);
    this.run = kernel.enter(() => scenario.start(this.#world()));
    this.phases = new RunPhases(this.sim, this.run, {
      durationMicros: this.durationMicros,
      isCalm,
      isOpen,
      variant,
      catchesExceptions: isScripted,
    });
  }

  /** Runs to the end or past a limit, and returns the first violation or exception. */
  runToViolation(untilMicros = Infinity, eventsMax = Infinity): Violation | undefined {
    const { kernel } = this.sim;
    try {
      while (kernel.now <= untilMicros && kernel.steps <= eventsMax && this.phases.advance());
    } catch (error) {
      this.sim.violate('exception', messageOf(error));
    }
    return this.sim.violations[0];
  }

  /** Runs up to the action's position, which must not be in the past, and applies the action. */
  place({ step, at, action }: PlacedAction): void {
    this.goTo(step, at);
    this.act(action);
  }

  /** Applies an action at the current position. */
  act(action: SimAction): void {
    this.sim.kernel.enter(() => perform(this.sim, this.run, action));
  }

  /** Runs until `step` events have been handled, then advances the clock to `at`. */
  goTo(step: number, at: Micros): void {
    const { kernel } = this.sim;
    while (kernel.steps < step) {
      // A run may end with the requested event, if that event violates an invariant.
      const isOver = !this.phases.advance();
      if (isOver && kernel.steps < step) throw new RangeError(`the run ends before event ${step}`);
    }
    // Only a phase change can still be due before `at`.
    while ((this.phases.nextAt() ?? at) < at && kernel.steps === step) this.phases.advance();
    kernel.passTo(Math.max(at, kernel.now));
  }

  /** Returns the header line of this run's trace. */
  header(driven: DrivenRun | undefined): TraceHeader {
    return {
      trace: 'conclave',
      version: TRACE_VERSIONS.sim,
      host: 'sim',
      seed: this.seed.toString(),
      scenario: this.scenario.name,
      options: this.#traceOptions(driven),
    };
  }

  /** Returns the options that a replay needs in addition to the seed and the scenario. */
  #traceOptions(driven: DrivenRun | undefined): Readonly<Record<string, unknown>> {
    const { bug, order, isCalm, settings, keep, variant } = this.#options;
    return {
      nodes: this.nodes,
      durationMicros: this.durationMicros,
      ...(bug !== undefined && { bug }),
      ...(order !== undefined && { order }),
      ...(isCalm !== undefined && { isCalm }),
      ...(settings !== undefined && { settings }),
      ...(keep !== undefined && { keep }),
      ...(variant !== undefined && { variant }),
      ...(driven !== undefined && { driven }),
    };
  }

  #world(): World {
    const { scenario, sim } = this;
    const { bug, settings } = this.#options;
    return {
      sim,
      nodes: this.nodes,
      durationMicros: this.durationMicros,
      random: sim.stream('scenario'),
      setting: <T extends Setting>(name: string) => {
        const usual = scenario.settings?.[name];
        if (usual === undefined) throw new RangeError(`no setting '${name}' is declared`);
        return (settings?.[name] ?? usual) as T;
      },
      isCalm: this.#options.isCalm === true,
      hasBug: (name) => {
        if (!Object.hasOwn(scenario.bugs, name)) {
          throw new RangeError(`no bug '${name}' is declared`);
        }
        return bug === name;
      },
    };
  }
}

export function defaultNodesOf(scenario: Scenario, seed: Seed): number {
  return scenario.drawNodes?.(stream(seed, 'nodes')) ?? scenario.defaultNodes;
}

function checkOptions(
  scenario: Scenario,
  nodes: number,
  durationMicros: Micros,
  { bug, settings = {}, keep = 'none', variant = 0 }: RunOptions,
): void {
  if (typeof keep !== 'string' || parseKeep(keep) === undefined) {
    throw new RangeError(
      `keep must be 'none' or a list such as 'crash:2,call:1-3+7', not '${keep}'`,
    );
  }
  if (!Number.isSafeInteger(variant) || variant < 0) {
    throw new RangeError(`the variant must be a whole number, not ${variant}`);
  }
  if (!Number.isInteger(nodes) || nodes < 1 || nodes > 64) {
    throw new RangeError(`nodes must be a whole number from 1 to 64, not ${nodes}`);
  }
  if (!Number.isSafeInteger(durationMicros) || durationMicros < 0) {
    throw new RangeError(`the duration must be whole microseconds, not ${durationMicros}`);
  }
  if (bug !== undefined && !Object.hasOwn(scenario.bugs, bug)) {
    const known = Object.keys(scenario.bugs).join(', ') || 'none';
    throw new RangeError(`the scenario '${scenario.name}' has no bug '${bug}'; it has ${known}`);
  }
  if (settings === null) throw new RangeError('the settings must be an object');
  for (const [name, value] of Object.entries(settings)) {
    const usual = scenario.settings?.[name];
    const isOwn = scenario.settings !== undefined && Object.hasOwn(scenario.settings, name);
    const isNumber = typeof value !== 'number' || (Number.isSafeInteger(value) && value >= 0);
    if (!isOwn || typeof usual !== typeof value || !isNumber) {
      throw new RangeError(`the scenario '${scenario.name}' has no setting ${name}=${value}`);
    }
  }
}
