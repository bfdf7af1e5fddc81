/** Summarizes the results of mutation testing (`npm run mutants -- --json FILE`). */
import { plural } from '../quantities.js';
import type { Draw, Mutants, Survivor } from './evidence.js';

/** One entry of the results file. Only the fields that the report uses are declared. */
export interface MutantResult {
  readonly mutant: {
    readonly file: string;
    readonly line: number;
    readonly rule: string;
    readonly before: string;
    readonly after: string;
    /** The kind of change, if its syntax shows that it is harmless. */
    readonly harmless?: string;
  };
  /** The seed of the sample that contains this mutant. Default 1. */
  readonly draw?: number;
  /** True if the mutant was skipped as harmless. */
  readonly isPassedOver?: boolean;
  /** Undefined if no seed caught the mutant. */
  readonly caught?: { readonly invariant: string };
  /** Why no run can detect the mutant. */
  readonly explained?: string;
  /** The number of seeds that were run against the mutant. */
  readonly runs: number;
  /** The number of those seeds that executed the mutated code. */
  readonly reached: number;
}

const ENDLESS = ['watchdog.events', 'lost'];

/** Computes a separate score for each sample of mutants. */
export function mutantsOf(all: readonly MutantResult[]): Mutants {
  const seedOf = ({ draw = 1 }: MutantResult) => draw;
  const [first = 1, ...others] = [...new Set(all.map(seedOf))].sort((a, b) => a - b);
  const of = (seed: number): Draw => {
    const drawn = all.filter((it) => seedOf(it) === seed);
    return drawOf(seed, drawn);
  };
  return { ...of(first), others: others.map(of) };
}

function drawOf(seed: number, all: readonly MutantResult[]): Draw {
  const judged = all.filter((it) => it.isPassedOver !== true);
  const kinds = all.flatMap((it) => (it.isPassedOver === true ? (it.mutant.harmless ?? []) : []));
  const countOf = (kind: string) => kinds.filter((it) => it === kind).length;
  const caught = judged.filter((it) => it.caught !== undefined);
  const seeds = caught.map(({ runs }) => runs).sort((a, b) => a - b);
  return {
    seed,
    total: judged.length,
    caught: caught.length,
    endless: caught.filter((it) => ENDLESS.includes(it.caught?.invariant ?? '')).length,
    explained: judged.filter((it) => it.explained !== undefined).length,
    medianSeeds: seeds[Math.floor(seeds.length / 2)] ?? 0,
    passedOver: [...new Set(kinds)].sort().map((kind) => [kind, countOf(kind)]),
    survivors: judged.filter((it) => it.caught === undefined).map(survivorOf),
  };
}

function survivorOf({ mutant, explained, runs, reached }: MutantResult): Survivor {
  const { file, line, rule, before, after } = mutant;
  const open = reached === 0 ? 'not reached' : 'not caught';
  const reason = explained ?? `**${open}** in ${plural(runs, 'seed')}`;
  return { place: `${file}:${line}`, rule, before, after, reason };
}
