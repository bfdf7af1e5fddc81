/**
 * Slow repeats of a system test: more seeds, the same check in more forms, or rare cases. Both the
 * system suite and the extended suite load each system test file that imports this module. A
 * release passes both suites, so the functions below give each case to only one of them.
 *
 * The extended suite sets `REPEATS=only`. To run all the cases of a file, set `REPEATS=all`.
 */
import { type Test, test as tapTest } from 'tap';

const { REPEATS, SEEDS } = process.env;
export const HAS_REPEATS = REPEATS === 'only' || REPEATS === 'all';
/** Whether this run includes the cases of the system suite. */
export const HAS_SAMPLE = REPEATS !== 'only';

type Body = (t: Test) => unknown;
type Options = { readonly timeout?: number; readonly skip?: string | boolean };
type Definition = [name: string, body: Body] | [name: string, options: Options, body: Body];

/** Defines a test for both suites. The rest of this module selects its cases or its depth. */
export function scaledTest(...definition: Definition): void {
  Reflect.apply(tapTest, undefined, definition);
}

/** Defines a test for the system suite only. */
export function test(...definition: Definition): void {
  if (HAS_SAMPLE) scaledTest(...definition);
}

/** Defines a test for the extended suite only. */
export function repeatTest(...definition: Definition): void {
  if (HAS_REPEATS) scaledTest(...definition);
}

/** The system suite runs the cases in `sample`, and the extended suite runs the others. */
export function isSelected<T>(item: T, sample: readonly T[]): boolean {
  return sample.includes(item) ? HAS_SAMPLE : HAS_REPEATS;
}

/** Returns the first case in the system suite, and the others in the extended suite. */
export function firstOrRest<T>(cases: readonly T[]): readonly T[] {
  return cases.filter((_, at) => isSelected(at, [0]));
}

/** Like `firstOrRest`, for steps that depend on the first one. */
export function firstOrAll<T>(steps: readonly T[]): readonly T[] {
  return HAS_REPEATS ? steps : steps.slice(0, 1);
}

interface SeedCounts {
  readonly system: number;
  /** This count includes the seeds of the system suite. */
  readonly extended: number;
}

/** The number of seeds for a randomized test. `SEEDS` overrides it. */
export function seedCount(counts: SeedCounts): number {
  return Number(SEEDS ?? (HAS_REPEATS ? counts.extended : counts.system));
}

/** Returns consecutive seeds. The extended suite continues after those of the system suite. */
export function seedsFrom(first: number, counts: SeedCounts): readonly number[] {
  const seeds = Array.from({ length: seedCount(counts) }, (_, at) => first + at);
  return HAS_SAMPLE || SEEDS !== undefined ? seeds : seeds.slice(counts.system);
}
