/** A batch of seeds of a scenario: none may fail, and together they must reach its rare states. */
import type { Test } from 'tap';
import type { SimulationResult } from '../../../src/tools/sim/simulate.js';

export interface SeedBatch {
  /** The seeds 1 … `seeds` are run. */
  readonly seeds: number;
  run(seed: number): SimulationResult;
  /** Counters that must not be 0 in the end: a batch without them has lost its power. */
  readonly reached: readonly string[];
}

export function checkSeeds(t: Test, { seeds, run, reached }: SeedBatch): void {
  const sums = new Map<string, number>();
  for (let seed = 1; seed <= seeds; seed++) {
    const { violations, counters } = run(seed);
    t.same(violations, [], `SEED=${seed}`);
    for (const [name, count] of Object.entries(counters)) {
      sums.set(name, (sums.get(name) ?? 0) + count);
    }
  }
  for (const what of reached) t.ok((sums.get(what) ?? 0) > 0, `sometimes ${what}`);
}
