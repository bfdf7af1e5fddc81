/** Formats the result of each mutant and the summary. */
import type { Failure, Run } from './evaluate.js';
import { KINDS, type Label } from './explained.js';
import type { Mutant } from './mutant.js';
import type { Conduct } from './shared-runs.js';

export interface Result extends Partial<Label> {
  readonly mutant: Mutant;
  /** Undefined: no seed saw it. */
  readonly caught?: Run & Failure;
  /** The test that caught a survivor of the simulator. */
  readonly failedTest?: { readonly name: string; readonly isTimeout: boolean };
  /** The test files that passed with the mutant, and those of them that executed it. */
  readonly passedFiles?: readonly string[];
  readonly reachedFiles?: readonly string[];
  /** Sampling skipped the mutant as syntactically harmless. */
  readonly isPassedOver?: boolean;
  /** The seed of the sample. */
  readonly draw?: number;
  /** Seeds that ran, those in which its place was reached, and those in which it decided. */
  readonly runs: number;
  readonly reached: number;
  readonly differed: number;
  readonly conduct?: Conduct;
}

export interface Totals {
  /** How many mutants there are in all. */
  readonly possible: number;
  readonly lines: { readonly mutated: number; readonly product: number };
  /** Explanations of mutants that do not exist any more. */
  readonly stale: readonly string[];
  readonly seconds: number;
}

const DETAIL_MAX = 80;

export function isCaught({ caught, failedTest }: Result): boolean {
  return caught !== undefined || failedTest !== undefined;
}

export function lineOf(result: Result): string {
  const { mutant, caught, failedTest, runs, reached, differed, kind, explained } = result;
  const { passedFiles = [], reachedFiles = [] } = result;
  const { id, file, line, rule, before, after } = mutant;
  const place = `${id}  ${file}:${line}  ${rule}`;
  if (caught !== undefined) {
    const { scenario, seed, invariant, detail } = caught;
    const by = `${invariant}, ${scenario} ${seed}`;
    return `caught       ${place}: ${by} (seed ${runs}): ${detail.slice(0, DETAIL_MAX)}`;
  }
  if (failedTest !== undefined) {
    return `caught       ${place}: ${failedTest.name}${failedTest.isTimeout ? ' hangs' : ''}`;
  }
  return [
    `${reached + reachedFiles.length === 0 ? 'NOT REACHED ' : 'SURVIVED    '} ${place}`,
    `reached in ${reached} of ${runs} seeds (changed a value in ${differed}), ` +
      `and in ${reachedFiles.length} of ${passedFiles.length} test files`,
    `- ${before}`,
    `+ ${after}`,
    ...(kind === undefined ? [] : [`${kind}: ${explained}`]),
  ].join('\n    ');
}

export function reportOf(sample: readonly Result[], totals: Totals): string {
  const { possible, lines, stale, seconds } = totals;
  const results = sample.filter((it) => it.isPassedOver !== true);
  const skipped = sample.length - results.length;
  const runs = results.flatMap((it) => (it.caught ? it.runs : [])).sort((a, b) => a - b);
  const median = runs[Math.floor(runs.length / 2)] ?? 0;
  const tests = results.flatMap((it) => it.failedTest ?? []);
  const hangs = tests.filter((it) => it.isTimeout);
  const survivors = results.filter((it) => !isCaught(it));
  const countOf = (kind: string | undefined) => survivors.filter((it) => it.kind === kind).length;
  const share = Math.round((100 * lines.mutated) / lines.product);
  return [
    ...survivors.map(lineOf),
    '',
    `Mutants cover ${lines.mutated} of the ${lines.product} lines outside src/tools (${share}%).`,
    `${results.length} mutants of ${possible}, in ${Math.round(seconds)} s`,
    `  ${runs.length} caught by the simulator, half of them within ${median} seeds`,
    `  ${tests.length} more caught by tests, ${hangs.length} of them by a test that hangs`,
    `  ${survivors.length} survived, model-labelled as follows`,
    ...Object.entries(KINDS).map(([kind, meaning]) => `    ${countOf(kind)} ${kind}: ${meaning}`),
    `    ${countOf(undefined)} without a label`,
    ...(skipped > 0 ? [`  ${skipped} more were skipped as syntactically harmless`] : []),
    ...(stale.length > 0 ? [`  labels without a mutant: ${stale.join(', ')}`] : []),
  ].join('\n');
}
