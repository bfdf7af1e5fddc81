/**
 * What a scenario is: a system, the load on it, what chaos may do to it, what must always hold, and
 * what must come true once the faults stop. `simulate()` runs it.
 *
 * To add one: write `src/sim/scenarios/<name>.ts` that exports a `Scenario`, and add it to
 * `scenarios/index.ts`. In `start(world)`: spawn actors (`world.sim.spawn`), register invariants
 * (`world.sim.invariant`), count rare states (`world.sim.sometimes`), and return a `ScenarioRun`.
 */
import type { Address, Micros } from '../../actors/ports.js';
import type { ShardsOverview } from '../../machines/shards/overview.js';
import type { Prng } from '../random/prng.js';
import type { LinkSettings } from '../router/link-settings.js';
import type { Histories } from './history.js';
import type { Simulation } from './simulation.js';

export interface World {
  /** The run has no faults. */
  readonly isCalm?: boolean;
  readonly sim: Simulation;
  /** How large the system is to be; at least 1. */
  readonly nodes: number;
  /** How long the faults will last. */
  readonly durationMicros: Micros;
  /** The scenario's own stream. */
  readonly random: Prng;
  /** What the run was given for a setting of the scenario's, or that setting's usual value. */
  setting<T extends Setting>(name: string): T;
  /** Whether that bug of the scenario's zoo is switched on. */
  hasBug(name: string): boolean;
}

/** Which faults chaos may choose from; all by default. Each is on in half of the seeds. */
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
  /** Only where `FaultTargets.rot` says that the system survives it. */
  'rot',
] as const;

export type FaultClass = (typeof FAULT_CLASSES)[number];

export interface FaultTargets {
  /** Actors that may crash, pause, drift and have bad disks. Chaos restarts what it kills. */
  readonly actors: readonly Address[];
  /** Actors that share a machine: they pause, die and lose their power together. Default: drawn. */
  readonly servers?: readonly (readonly Address[])[];
  /** Names between which links may fail; the actors and endpoints of the system. */
  readonly network: readonly Address[];
  /** Actors that the system can do without: some stay dead, frozen, deaf or mute for ever. */
  readonly expendable?: readonly Address[];
  /** At most so many of them are lost, those with damaged disks included. Default: all. */
  readonly lossMax?: number;
  /** Damage to at most `limit` of these disks is no reason to lose data, or to stop. */
  readonly rot?: { readonly actors: readonly Address[]; readonly limit: number };
  readonly classes?: readonly FaultClass[];
  /** Those that the scenario itself has lost for ever; they count among `lossMax`. */
  readonly doomed?: () => readonly Address[];
  /** Whom it would hurt most to lose: chaos takes it first in half of the seeds. */
  readonly favourite?: () => Address | undefined;
  /**
   * In the place of `actor.start()` after a crash: for actors that another part of the system
   * starts again, or that come back with other data.
   */
  readonly restart?: (name: Address) => void;
}

export type Setting = number | boolean;

/** What a scenario can be asked for while it runs; each scenario reads its own, strictly. */
export interface ScenarioRequest {
  readonly type: string;
  readonly [field: string]: unknown;
}

export interface ScenarioRun {
  readonly faults: FaultTargets;
  /**
   * Called when the faults have stopped; `lost` are the actors that never come back: some of the
   * expendable ones, and those with damaged disks.
   */
  heal?(lost: readonly Address[]): void;
  /** What must come true after the faults have stopped. */
  isDone(): boolean;
  /** Within this time. */
  readonly livenessMicros: Micros;
  /** Says what is not done, for the failure line. */
  describe?(): string;
  /** A last check when it is done: what is wrong, or undefined. */
  check?(): string | undefined;
  /** What its clients were told, for a checker. */
  histories?(): Histories;
  /**
   * Somebody who drives the run asks the system for something, as a client. Throws a RangeError on
   * a request that it does not know.
   */
  ask?(request: ScenarioRequest): void;
  /** Where the shards of a sharded store are; a new object when something has changed. */
  shards?(): ShardsOverview;
  /** Figures of the run, such as operations done. */
  counters?(): Readonly<Record<string, number>>;
}

export interface Scenario {
  readonly name: string;
  /** One line. */
  readonly description: string;
  /** When the caller does not say. */
  readonly defaultNodes: number;
  /** In the place of the default, where the seed is to say. */
  readonly drawNodes?: (random: Prng) => number;
  /** Bugs that can be switched on to prove that the checks see them: name → what it does. */
  readonly bugs: Readonly<Record<string, string>>;
  /** The invariants that must see each bug, where they are known by name. */
  readonly caughtBy?: Readonly<Record<string, readonly string[]>>;
  /** Names of counters that a thousand seeds must move; the summary names those that stand. */
  readonly rareStates?: readonly string[];
  /** What a run can set, with the usual values. */
  readonly settings?: Readonly<Record<string, Setting>>;
  /** How the network is when nothing is wrong with it. Default: 1 ms a message. */
  readonly network?: { readonly hopMicros: Micros; readonly link: LinkSettings };
  start(world: World): ScenarioRun;
}
