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
export { findScenario, LABS, SCENARIOS } from '../scenarios/index.js';
export * from '../sim/index.js';
export { replayTrace, type TraceReplay } from './replay-trace.js';
export { type SessionOptions, SimulationSession } from './session.js';
export { simulate, simulateVerified, usualNodes } from './simulate.js';
