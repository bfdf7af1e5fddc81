// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** Runs the seeds of a system's search in this thread. */
import * as xstate from 'xstate';
import { defineSystem } from '../../../src/services/system/index.js';
import { SeedTotals } from '../../../src/tools/cli/seed-runs.js';
import { searchOf, summaryOf } from '../../../src/tools/cli/sim-system.js';
import runSeed from '../../../src/tools/cli/sim-worker.js';
import { searchScenario } from '../../../src/tools/system-sim/scenario.js';

export const x: any = xstate;
export const NONE = { loss: false, duplicate: false, reorder: false, delay: false, crash: false };

/** Returns the distinct failures and the summary. By default, the system has no faults. */
export function search(config: any, { first = 1, seeds = 1 } = {}) {
  const system = defineSystem({ faults: NONE, ...config });
  const scenario = searchScenario(system);
  const totals = new SeedTotals();
  const failures = new Set<string>();
  for (let seed = first; seed < first + seeds; seed++) {
    const task = { scenario: 'a', nodes: 1, durationMicros: 0, seed };
    const { result } = runSeed(task, undefined, scenario);
    totals.add(result);
    if (result.failure) failures.add(`${result.failure.invariant}: ${result.failure.detail}`);
  }
  const summary = summaryOf(searchOf(system), totals.counters(), { hasFailed: false });
  return { failures: [...failures], ...summary };
}
