/** Formats the result of each mutant and the summary. */
import type { Failure, Run } from './evaluate.js';
import type { Mutant } from './mutant.js';
import type { Conduct } from './shared-runs.js';

export interface Result {
  readonly mutant: Mutant;
  /** Undefined: no seed saw it. */
  readonly caught?: Run & Failure;
  /** The reason why no check could catch the mutant. If set, no seed ran. */
  readonly explained?: string;
  /** Seeds that ran, those in which its place was reached, and those in which it decided. */
  readonly runs: number;
  readonly reached: number;
  readonly differed: number;
  readonly conduct?: Conduct;
}

export interface Totals {
  /** How many mutants there are in all. */
  readonly possible: number;
  /** The number of mutants that sampling skipped as harmless. */
  readonly passed: number;
  /** Explanations of mutants that do not exist any more. */
  readonly stale: readonly string[];
  readonly seconds: number;
}

const DETAIL_MAX = 80;

export function lineOf({ mutant, caught, runs, reached, differed }: Result): string {
  const { id, file, line, rule, before, after } = mutant;
  const place = `${id}  ${file}:${line}  ${rule}`;
  if (caught !== undefined) {
    const { scenario, seed, invariant, detail } = caught;
    const by = `${invariant}, ${scenario} ${seed}`;
    return `caught       ${place}: ${by} (seed ${runs}): ${detail.slice(0, DETAIL_MAX)}`;
  }
  const verdict = reached === 0 ? 'NOT REACHED ' : 'SURVIVED    ';
  const seen = `${runs} seeds, reached in ${reached}, changed a value in ${differed}`;
  return `${verdict} ${place} (${seen})\n    - ${before}\n    + ${after}`;
}

export function reportOf(results: readonly Result[], totals: Totals): string {
  const { possible, passed, stale, seconds } = totals;
  const caught = results.filter((it) => it.caught !== undefined);
  const explained = results.filter((it) => it.explained !== undefined);
  const open = results.filter((it) => it.caught === undefined && it.explained === undefined);
  const unreached = open.filter((it) => it.reached === 0);
  const score = (100 * caught.length) / Math.max(1, results.length);
  const runs = caught.map((it) => it.runs).sort((a, b) => a - b);
  const median = runs[Math.floor(runs.length / 2)] ?? 0;
  return [
    '',
    `${results.length} mutants of ${possible}, in ${Math.round(seconds)} s`,
    `  ${caught.length} caught (${score.toFixed(1)}%), half of them within ${median} seeds`,
    `  ${open.length - unreached.length} survived`,
    `  ${unreached.length} that no seed reached`,
    `  ${explained.length} explained: equivalent to the original`,
    ...(passed > 0 ? [`  ${passed} more were skipped as harmless`] : []),
    ...(stale.length > 0 ? [`  explanations without a mutant: ${stale.join(', ')}`] : []),
  ].join('\n');
}
