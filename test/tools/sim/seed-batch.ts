/** A batch of seeds of a scenario: none may fail, and together they must reach its rare states. */
import type { Test } from 'tap';
import type { Violation } from '../../../src/tools/sim/kernel.js';
import type { SimulationResult } from '../../../src/tools/sim/simulate.js';
import { HAS_SAMPLE, isSelected } from '../../repeats.js';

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

/** The seeds 1 … `count`. */
export function seedsUpTo(count: number): number[] {
  return Array.from({ length: count }, (_, at) => at + 1);
}

/** The order of a search: the seeds that succeed today, and then the others up to `max`. */
export function recordedFirst(recorded: number | readonly number[], max: number): number[] {
  return [...new Set([recorded, seedsUpTo(max)].flat())];
}

/** Runs the seeds in order, until one has a violation. */
export function firstViolation(
  seeds: readonly number[],
  run: SeedBatch['run'],
): { seed: number; violation: Violation } {
  for (const seed of seeds) {
    const [violation] = run(seed).violations;
    if (violation !== undefined) return { seed, violation };
  }
  throw new Error(`none of ${seeds.length} seeds has a violation`);
}

export interface SampledBatch extends SeedBatch {
  /** The seeds of the system suite. Together they reach all the rare states today. */
  readonly sample: readonly number[];
  /** The last seed of the search for a state that the sample misses. Default: `seeds`. */
  readonly seedsMax?: number;
}

/**
 * Like `checkSeeds`, for a `scaledTest`. The system suite runs the sample and checks the rare
 * states, and the extended suite runs the other seeds. `SEEDS` runs a whole range.
 */
export function checkSample(t: Test, batch: SampledBatch): void {
  const { seeds, sample, seedsMax = seeds, run, reached } = batch;
  const { SEEDS } = process.env;
  const unreached = new Set(reached);
  /** Returns whether the seed has reached a new state. */
  const check = (seed: number): boolean => {
    const { violations, counters } = run(seed);
    t.same(violations, [], `SEED=${seed}`);
    const found = [...unreached].filter((it) => (counters[it] ?? 0) > 0);
    for (const it of found) unreached.delete(it);
    return found.length > 0;
  };
  const all = recordedFirst(sample, Number(SEEDS ?? seeds));
  const selected = all.filter((it) => SEEDS !== undefined || isSelected(it, sample));
  for (const seed of selected) check(seed);
  if (!HAS_SAMPLE) return;
  // After a change to the scenario, the sample may miss a state.
  for (let seed = 1; unreached.size > 0 && seed <= seedsMax; seed++) {
    if (selected.includes(seed) || !check(seed)) continue;
    t.parent?.comment(`note: a slow search was needed. Add ${seed} to the sample of "${t.name}".`);
  }
  t.same([...unreached], [], 'every rare state is reached');
}
