/**
 * The scenario interface. A scenario defines a system, its workload, the faults that it must
 * tolerate, its safety invariants and its liveness goal. `simulate()` runs it.
 *
 * To add a built-in scenario, export a `Scenario` from a file in `../scenarios/` and list it
 * in `index.ts` there.
 */
import type { Address, Micros } from '../../../actors/ports.js';
import type { ShardsOverview } from '../../../machines/shards/overview.js';
import type { Prng } from '../../runtime/random/prng.js';
import type { LinkSettings } from '../../runtime/router/link-settings.js';
import type { Histories } from './history.js';
import type { Watchdogs } from './kernel.js';
import type { Simulation } from './simulation.js';

/**
 * The simulation and the run's options, as passed to `Scenario.start`.
 *
 * @example
 * function spawnNodes({ sim, nodes }: World): void {
 *   for (let i = 1; i <= nodes; i++) sim.spawn(`n${i}`, binding);
 * }
 */
export interface World {
  /** True if random fault injection is disabled. */
  readonly isCalm?: boolean;
  readonly sim: Simulation;
  /** The number of nodes to start; at least 1. */
  readonly nodes: number;
  /** How long the faults will last. */
  readonly durationMicros: Micros;
  /** A random stream for the scenario's own use. */
  readonly random: Prng;
  /** Returns the run's value for one of the scenario's settings, or that setting's default. */
  setting<T extends Setting>(name: string): T;
  /** Whether this run injects the named bug, which must be declared in `Scenario.bugs`. */
  hasBug(name: string): boolean;
}

/** All fault classes. Each allowed class is enabled in half of the seeds. */
export const FAULT_CLASSES = [
  'network',
  'partition',
  'crash',
  'pause',
  'clock',
  'disk',
  'clog',
  'timers',
  'mailbox',
  /** Enabled only if the scenario sets `FaultTargets.rot`. */
  'rot',
] as const;

/**
 * A group of related faults that is enabled or disabled as a whole for each seed.
 *
 * @example
 * const classes: FaultClass[] = ['network', 'partition', 'crash'];
 */
export type FaultClass = (typeof FAULT_CLASSES)[number];

/**
 * The actors and links that fault injection may affect, and the losses that the system tolerates.
 *
 * @example
 * const nodes = ['n1', 'n2', 'n3'];
 * const faults: FaultTargets = { actors: nodes, network: nodes, expendable: nodes, lossMax: 1 };
 */
export interface FaultTargets {
  /** Actors that may crash, pause, and have clock or disk faults. Crashed actors are restarted. */
  readonly actors: readonly Address[];
  /** Actors that share a machine, and so pause and crash together. Default: random groups. */
  readonly servers?: readonly (readonly Address[])[];
  /** The actors and endpoints whose links may fail. */
  readonly network: readonly Address[];
  /** Actors that the system can do without. Some stay down or cut off after the faults stop. */
  readonly expendable?: readonly Address[];
  /**
   * The maximum number of permanently lost actors, including those with a corrupt disk. Default: no
   * limit.
   */
  readonly lossMax?: number;
  /** Allows bit rot on at most `limit` of these actors' disks. */
  readonly rot?: { readonly actors: readonly Address[]; readonly limit: number };
  /** The allowed fault classes. Default: all. */
  readonly classes?: readonly FaultClass[];
  /** Returns the actors that the scenario itself has removed. They count towards `lossMax`. */
  readonly doomed?: () => readonly Address[];
  /**
   * Returns the actor whose loss is hardest for the system to handle. In half of the seeds, it is
   * the first actor to be lost.
   */
  readonly favourite?: () => Address | undefined;
  /**
   * Called instead of `actor.start()` after a crash. Use it for actors that another component
   * restarts, or that restart with different data.
   */
  readonly restart?: (name: Address) => void;
}

/**
 * The value of a scenario setting: a boolean or a non-negative integer.
 *
 * @example
 * const settings: Record<string, Setting> = { ...findScenario('raft-lab').settings };
 * simulate({ scenario: 'raft-lab', seed: 1, settings });
 */
export type Setting = number | boolean;

/**
 * A client request for a running scenario. Each scenario defines and validates its own types.
 *
 * @example
 * function ask(request: ScenarioRequest): void {
 *   if (request.type !== 'ping') throw new RangeError(`unknown request '${request.type}'`);
 * }
 */
export interface ScenarioRequest {
  readonly type: string;
  readonly [field: string]: unknown;
}

/** The keys and values that one replica holds, or that one task has written. */
export interface DataRow {
  /** The replica or task. */
  readonly name: string;
  /** Where the values come from: a replica's last applied index, or a task's input. */
  readonly source: string;
  readonly cells: readonly {
    readonly key: string;
    readonly value: string;
    readonly shard?: number;
  }[];
}

/**
 * A started scenario: its fault targets, its liveness goal and its final checks.
 *
 * @example
 * let replies = 0;
 * const run: ScenarioRun = {
 *   faults: { actors: ['server'], network: ['server', 'client'] },
 *   isDone: () => replies >= 100,
 *   livenessMicros: 10_000_000,
 * };
 */
export interface ScenarioRun {
  readonly faults: FaultTargets;
  /**
   * Called when the faults stop. `lost` lists the actors that will never recover: some expendable
   * actors, and those with corrupt disks.
   */
  heal?(lost: readonly Address[]): void;
  /** The liveness goal. It must become true after the faults stop. */
  isDone(): boolean;
  /** The time limit for `isDone`, counted from when the faults stop. */
  readonly livenessMicros: Micros;
  /** Describes the unfinished work, for the message of a liveness failure. */
  describe?(): string;
  /** A final check after `isDone`. Returns a description of the violation, or undefined. */
  check?(): string | undefined;
  /** Returns the client histories, for the linearizability checker. */
  histories?(): Histories;
  /**
   * Submits a client request from a manual `ask` action. Throws a RangeError on an unknown request.
   */
  ask?(request: ScenarioRequest): void;
  /** Returns the shard placement of a sharded store. It returns a new object after each change. */
  shards?(): ShardsOverview;
  /** Returns the data that the visualizer shows. An unchanged row must be the same object. */
  data?(): readonly DataRow[];
  /** Returns statistics of the run, such as the number of completed operations. */
  counters?(): Readonly<Record<string, number>>;
  /** @internal Replaces the trace hash in the check that a seed is deterministic. */
  stepHash?(): string;
}

/**
 * A system to test in the simulator. `start` spawns the actors, registers invariants and returns
 * the fault targets and the liveness goal.
 *
 * @example
 * const scenario: Scenario = {
 *   name: 'restarts',
 *   description: 'One actor that must be running after the faults stop.',
 *   defaultNodes: 1,
 *   bugs: {},
 *   start: ({ sim }) => {
 *     const actor = sim.spawn('a', binding);
 *     const faults = { actors: ['a'], network: ['a'] };
 *     return { faults, isDone: () => actor.isAlive, livenessMicros: 1_000_000 };
 *   },
 * };
 * simulate({ scenario, seed: 1 });
 */
export interface Scenario {
  readonly name: string;
  /** A one-line description. */
  readonly description: string;
  /** The number of nodes if the caller does not specify one. */
  readonly defaultNodes: number;
  /** Picks the number of nodes at random. Takes precedence over `defaultNodes`. */
  readonly drawNodes?: (random: Prng) => number;
  /** Bugs that can be injected to test the checkers: name → description. */
  readonly bugs: Readonly<Record<string, string>>;
  /** For each bug, the ids of the invariants that are expected to catch it. */
  readonly caughtBy?: Readonly<Record<string, readonly string[]>>;
  /** Counters that should be non-zero after 1,000 seeds. `conclave sim` lists any that are not. */
  readonly rareStates?: readonly string[];
  /** The settings that a run can override, with their defaults. */
  readonly settings?: Readonly<Record<string, Setting>>;
  /** The network's behaviour without faults. Default: 1 ms per message. */
  readonly network?: { readonly hopMicros: Micros; readonly link: LinkSettings };
  /** How many actors and endpoints a run may create in total. Default: 64, or 4 per node. */
  readonly namesMax?: number;
  /**
   * Set this if the final check may fail merely because an operation is missing. The shrinker then
   * keeps or removes all operations of a source together.
   */
  readonly needsWholeSources?: boolean;
  /**
   * Makes Conclave's internal size limits small in some seeds. Default: false. Every scenario
   * that `swarm` picks sets it.
   */
  readonly hasSmallLimits?: boolean;
  /**
   * The scenario causes its own faults on `defaultNodes` nodes. Its runs have no random faults, end
   * as soon as `isDone` returns true, and report an exception as a violation.
   */
  readonly isScripted?: boolean;
  /** @internal A scripted scenario whose faults differ with `RunOptions.variant`. */
  readonly hasVariants?: boolean;
  /** @internal The defaults of `RunOptions.watchdogs`. */
  readonly watchdogs?: Partial<Watchdogs>;
  /** @internal Whether `keep` may name this source, even if it does not occur in the run. */
  readonly isSource?: (source: string) => boolean;
  start(world: World): ScenarioRun;
}
