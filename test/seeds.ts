/**
 * Runs a randomized test with a fixed range of seeds. `SEED=17` repeats one seed, and `SEEDS=5000`
 * runs a longer range.
 */
import type { Test } from 'tap';
import { type Prng, stream } from '../src/runtime/random/prng.js';

const REPORTED_FAILURES_MAX = 5;

/** Calls `run` once for each seed, and fails the test with the seeds for which `run` throws. */
export async function checkSeeds(
  t: Test,
  defaultCount: number,
  run: (random: Prng) => void | Promise<void>,
): Promise<void> {
  const { SEED, SEEDS } = process.env;
  const first = Number(SEED ?? 1);
  const last = Number(SEED ?? SEEDS ?? defaultCount);
  if (!(first <= last)) throw new Error('SEED and SEEDS must be positive integers');
  const failures: string[] = [];
  for (let seed = first; seed <= last && failures.length < REPORTED_FAILURES_MAX; seed++) {
    try {
      await run(stream(seed, 'test'));
    } catch (error) {
      failures.push(`SEED=${seed}: ${(error as Error).stack}`);
    }
  }
  t.strictSame(failures, [], `seeds ${first} to ${last}`);
}

export type WeightedAction = readonly [weight: number, action: () => unknown];

/** Runs `count` random actions. The probability of an action is proportional to its weight. */
export function runRandomActions(
  random: Prng,
  count: number,
  actions: readonly WeightedAction[],
): void {
  const choices = actions.flatMap(([weight, action]) => Array<() => unknown>(weight).fill(action));
  for (let step = 0; step < count; step++) random.pick(choices)();
}
