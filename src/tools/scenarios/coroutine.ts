/** Sequential scripts in virtual time. They are generators, because promises need real ticks. */
import type { Simulation } from '../sim/simulation.js';

/** Starts something, and calls `resume` with its result. If it never does, the script ends. */
export type Wait = (resume: (result?: unknown) => void) => void;
export type Coroutine<T = void> = Generator<Wait, T>;

export function runCoroutine(script: Coroutine, result?: unknown): void {
  const step = script.next(result);
  if (step.done !== true) step.value((next) => runCoroutine(script, next));
}

export function* waitFor<T>(start: (resume: (result: T) => void) => void): Coroutine<T> {
  return yield start;
}

export function* sleep(sim: Simulation, micros: number): Coroutine {
  yield (resume) => sim.after(Math.max(0, Math.ceil(micros)), resume);
}
