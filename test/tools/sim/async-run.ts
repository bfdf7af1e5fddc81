/** Runs a scenario whose code uses promises, which the synchronous `simulate()` cannot do. */
import { setImmediate } from 'node:timers/promises';
import type { RunOptions } from '../../../src/tools/sim/prepared-run.js';
import type { Simulation } from '../../../src/tools/sim/simulation.js';
import { SimulationSession } from '../../../src/tools/sim-api/session.js';

/** All pending promise callbacks run after each event, so the run stays deterministic. */
export async function simulateAsync(options: RunOptions): Promise<Simulation> {
  const session = new SimulationSession(options);
  do await setImmediate();
  while (session.step());
  return session.sim;
}
