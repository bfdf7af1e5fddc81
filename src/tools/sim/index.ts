/**
 * `conclave/sim`: the deterministic simulator. It runs in Node.js and in browsers.
 *
 * - `simulate({ scenario, seed })` runs one seed of a scenario. `SCENARIOS` lists them.
 * - `Simulation` is the simulated network, disks and clock, for use in your own tests.
 * - `Scenario` describes your own system, so that `simulate()` can run it under faults.
 * - `SimulationSession` runs one event at a time and lets you inject faults by hand.
 * - `replay(recording, definition)` replays one actor's recorded inputs, including a recording
 *   made on worker threads (`ActorSystem.recordingOf`).
 */
export {
  type ActorRecording,
  type ReplayResult,
  replay,
} from '../../runtime/trace/actor-recording.js';
export { decodeRecording, encodeRecording } from '../../runtime/trace/recording-codec.js';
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
export { replayTrace, type TraceReplay } from './replay-trace.js';
export type {
  FaultClass,
  FaultTargets,
  Scenario,
  ScenarioRequest,
  ScenarioRun,
  Setting,
  World,
} from './scenario.js';
export { findScenario, LABS, SCENARIOS } from './scenarios/index.js';
export { type SessionOptions, SimulationSession } from './session.js';
export type { SimActor, SpawnOptions } from './sim-actor.js';
export type { SimPortContext, SimPorts } from './sim-ports.js';
export {
  type SimulateOptions,
  type SimulationResult,
  simulate,
  usualNodes,
} from './simulate.js';
export { type Endpoint, Simulation, type SimulationOptions } from './simulation.js';
export { simulateVerified } from './verified.js';
export type { Flight } from './wire.js';
