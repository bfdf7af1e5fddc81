// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** Runs the seeds of a system's search in this thread. */
import * as xstate from 'xstate';
import { defineSystem } from '../../../src/services/system/index.js';
import { runSeed } from '../../../src/tools/cli/run-seed.js';
import { SeedTotals } from '../../../src/tools/cli/seed-runs.js';
import { searchOf, summaryOf } from '../../../src/tools/cli/sim-system.js';
import { searchScenario } from '../../../src/tools/system-sim/scenario.js';

export const TASK = { scenario: 'a', nodes: 1, durationMicros: 0 };

export const x: any = xstate;
export const NONE = { loss: false, duplicate: false, reorder: false, delay: false, crash: false };

/** Returns the distinct failures and the summary. By default: no faults, and lossy links. */
export function search(config: any, { first = 1, seeds = 1 } = {}) {
  const system = defineSystem({ lossy: true, faults: NONE, ...config });
  const scenario = searchScenario(system);
  const totals = new SeedTotals();
  const failures = new Set<string>();
  for (let seed = first; seed < first + seeds; seed++) {
    const task = { ...TASK, seed };
    const { result } = runSeed(task, scenario);
    totals.add(result);
    if (result.failure) failures.add(`${result.failure.invariant}: ${result.failure.detail}`);
  }
  const summary = summaryOf(searchOf(system), totals.counters(), { hasFailed: false });
  return { failures: [...failures], ...summary };
}

export const count = (field: string) =>
  x.assign({ [field]: ({ context }: any) => context[field] + 1 });
export const actorOf = (config: object, more = {}) => ({
  machine: x.createMachine(config),
  ...more,
});

/** Returns the explanations of the first failing seeds, and checks that each one replays. */
export function explained(config: any, wanted = 1) {
  const scenario = searchScenario(defineSystem({ lossy: true, ...config }));
  const found = [];
  for (let seed = 1; seed <= 1000 && found.length < wanted; seed++) {
    const { explanation } = runSeed({ ...TASK, seed, explain: 'shrunk' }, scenario);
    if (explanation === undefined) continue;
    const { failure } = runSeed(explanation.task, scenario).result;
    if (failure?.step !== explanation.story.violation.step) throw new Error('it does not replay');
    found.push({ ...explanation, text: explanation.story.lines.join(' ').replace(/[ |]+/g, ' ') });
  }
  return found;
}
