/**
 * Runs one seed on a worker thread, like `sim-worker.ts`, and also reports coverage: the statechart
 * transitions that the seed took, and the code that ran for the first time on this thread.
 */
import { CodeCoverage } from './code-coverage.js';
import type { SeedOutcome, SeedTask } from './run-seed.js';
import { isProduct } from './uncovered-code.js';

const code = new CodeCoverage(isProduct);
const { default: runSeed } = await import('./sim-worker.js');
const { ChartCoverage } = await import('../sim/coverage.js');
const charts = new ChartCoverage();
let loaded = code.take();

export default function runCoveredSeed(task: SeedTask): SeedOutcome {
  const outcome = runSeed(task, (sim) => {
    sim.watchSpawns(({ definition }) => charts.watch(definition.machine));
  });
  const coverage = { marks: charts.take(), loaded, code: code.take() };
  loaded = {};
  return { ...outcome, coverage };
}
