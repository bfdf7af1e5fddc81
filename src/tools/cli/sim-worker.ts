/** Runs a built-in scenario on a worker thread, so that the main thread can handle signals. */
import { withScenario } from '../scenarios/index.js';
import type { Simulation } from '../sim/index.js';
import { usualNodes } from '../sim-api/simulate.js';
import { runSeed, type SeedOutcome, type SeedTask } from './run-seed.js';

export default function runBuiltInSeed(
  task: SeedTask,
  watch?: (simulation: Simulation) => void,
): SeedOutcome {
  const nodes = task.nodes ?? usualNodes(task.scenario, task.seed);
  return runSeed({ ...task, nodes }, withScenario(task).scenario, { isModule: false, watch });
}
