/**
 * Lets synchronous work that may take long, such as a script, report that it is still running. A
 * shared thread uses these moments to send the keepalives of its actors. Elsewhere they do nothing.
 */
export const longTask = { progress: (): void => {} };

/** About 0.3 ms of work. */
const STEPS_PER_REPORT = 100_000;
let unreportedSteps = 0;

/** Reports progress in steps of about 3 ns, for loops that should not read the clock each time. */
export function reportSteps(steps: number): void {
  unreportedSteps += steps;
  if (unreportedSteps < STEPS_PER_REPORT) return;
  unreportedSteps = 0;
  longTask.progress();
}
