/**
 * Slow repeats of a system test: more seeds, or the same check in more forms. The system suite
 * leaves them out. The extended suite runs every system test file that imports this module again,
 * with its repeats. For a single file, set `REPEATS=all`.
 */

export const HAS_REPEATS = process.env['REPEATS'] === 'all';

/** The number of seeds for a randomized test. `SEEDS` overrides it. */
export function seedCount(counts: { readonly system: number; readonly extended: number }): number {
  return Number(process.env['SEEDS'] ?? (HAS_REPEATS ? counts.extended : counts.system));
}

/** Returns all the cases in the extended suite, and otherwise only the first. */
export function firstOrAll<T>(cases: readonly T[]): readonly T[] {
  return HAS_REPEATS ? cases : cases.slice(0, 1);
}
