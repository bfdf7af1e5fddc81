/** Runs a script that waits in virtual time. */
import type { Simulation } from '../../sim/simulation.js';

/** Each `yield` waits for a number of microseconds. */
export type Steps = Generator<number, void>;

export function runSteps(sim: Simulation, steps: Steps, onDone?: () => void): void {
  const step = steps.next();
  if (step.done === true) onDone?.();
  else sim.after(step.value, () => runSteps(sim, steps, onDone));
}
