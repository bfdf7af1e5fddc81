/** The public part of the simulator's kernel. `sim-api/` adds the built-in scenarios to it. */
export {
  type DrivenRun,
  EVERYBODY,
  type PlacedAction,
  readActions,
  readDriven,
  type SimAction,
} from './actions.js';
export { Chaos } from './chaos.js';
export { type DiskFaults, GOOD_DISK, type SimDisk } from './disk.js';
export type { Histories, HistoryOperation } from './history.js';
export type { Invariant, Violation, Watchdogs } from './kernel.js';
export type {
  FaultClass,
  FaultTargets,
  Scenario,
  ScenarioRequest,
  ScenarioRun,
  Setting,
  World,
} from './scenario.js';
export type { SimActor, SpawnOptions } from './sim-actor.js';
export type { SimPortContext, SimPorts } from './sim-ports.js';
export type { SimulateOptions, SimulationResult } from './simulate.js';
export { type Endpoint, Simulation, type SimulationOptions } from './simulation.js';
export type { Flight } from './wire.js';
