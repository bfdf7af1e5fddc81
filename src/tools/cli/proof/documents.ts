/**
 * Reads earlier results for the proof report: the output of `sim --json` (also with `--coverage` or
 * `--bug all`) and of the mutation tester. This lets a long measurement be split into shorter runs.
 */
import { plural } from '../../../runtime/support/counts.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { readSavedJson } from '../input-text.js';
import { tally } from '../quantities.js';
import { joinRuns, type ScenarioRuns } from '../seed-runs.js';
import type { BugResult } from '../sim-bugs.js';
import { type CoverageReport, SimCoverage } from '../sim-coverage.js';
import type { Batch, Draw, Failed, Mutants, Parts, Runs, Survivor } from './evidence.js';

/** The output of `conclave sim --json`. */
interface SimDocument extends Pick<Batch, 'durationSeconds' | 'origin'> {
  readonly scenario: string;
  readonly firstSeed: number;
  readonly lastSeed: number;
  readonly scenarios: readonly ScenarioRuns[];
  readonly failures: readonly Failed[];
  /** Set if the seeds ran with an injected bug. Such results are rejected. */
  readonly bug?: string;
  readonly coverage?: CoverageReport;
}

type Document = SimDocument | { readonly kills: readonly BugResult[] } | readonly MutantResult[];

/** Reads the files. Throws `INPUT` for an unknown format, and `USAGE` if seed ranges overlap. */
export function readDocuments(files: readonly string[]): Partial<Parts> {
  const plain: SimDocument[] = [];
  const covered: SimDocument[] = [];
  const kills: BugResult[] = [];
  const tested: MutantResult[] = [];
  for (const file of files) {
    const document = read(file);
    if (Array.isArray(document)) tested.push(...(document as readonly MutantResult[]));
    else if ('kills' in document) kills.push(...document.kills);
    else
      (('coverage' in document ? covered : plain) as SimDocument[]).push(document as SimDocument);
  }
  return {
    ...(plain.length > 0 && { runs: runsOf(plain) }),
    ...(covered.length > 0 && { coverage: coverageOf(covered) }),
    ...(kills.length > 0 && { kills }),
    ...(tested.length > 0 && { mutants: mutantsOf(tested) }),
  };
}

function read(file: string): Document {
  const document = readSavedJson('results', file);
  if (isMeant(document)) return document;
  const wanted = 'sim --json (without --bug, or with --bug all) or npm run mutants -- --json';
  throw new ConclaveError('INPUT', `'${file}' is not the output of ${wanted}`);
}

function isMeant(document: unknown): document is Document {
  if (typeof document !== 'object' || document === null) return false;
  if (Array.isArray(document)) return document.every((it) => typeof it?.mutant?.file === 'string');
  const { kills, scenarios, failures, bug } = document as Record<string, unknown>;
  return Array.isArray(kills) || (Array.isArray(scenarios) && Array.isArray(failures) && !bug);
}

function batchesOf(documents: readonly SimDocument[]): readonly Batch[] {
  const batches: Batch[] = [];
  for (const document of documents) {
    const { scenario, durationSeconds, origin, scenarios } = document;
    const { firstSeed: first, lastSeed: last } = document;
    const same = batches.find((it) => {
      return it.scenario === scenario && it.first <= last && first <= it.last;
    });
    if (same !== undefined) {
      const seed = Math.max(same.first, first);
      throw new ConclaveError('USAGE', `two files contain seed ${seed} of ${scenario}`);
    }
    batches.push({ scenario, first, last, durationSeconds, origin, scenarios });
  }
  return batches.sort((a, b) => a.first - b.first);
}

function runsOf(documents: readonly SimDocument[]): Runs {
  return {
    batches: batchesOf(documents),
    scenarios: joinRuns(documents.flatMap(({ scenarios }) => scenarios)),
    failures: documents.flatMap(({ failures }) => failures),
  };
}

function coverageOf(documents: readonly SimDocument[]): Parts['coverage'] {
  const joined = new SimCoverage();
  for (const { coverage } of documents) if (coverage !== undefined) joined.addReport(coverage);
  return { batches: batchesOf(documents), report: joined.report() };
}

// ---- Summarizes the results of mutation testing (`npm run mutants -- --json FILE`).

/** One entry of the results file. Only the fields that the report uses are declared. */
interface MutantResult {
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
  /** The test that caught a mutant which no seed caught. */
  readonly failedTest?: object;
  /** The test files that passed with the mutant, and those of them that executed it. */
  readonly passedFiles?: readonly string[];
  readonly reachedFiles?: readonly string[];
  /** The label of a survivor: `equivalent`, `benign` or `harmful`. */
  readonly kind?: string;
  /** The reason for the label. */
  readonly explained?: string;
  /** The number of seeds that were run against the mutant. */
  readonly runs: number;
  /** The number of those seeds that executed the mutated code. */
  readonly reached: number;
}

const ENDLESS = ['watchdog.events', 'lost'];

/** Computes a separate score for each sample of mutants. */
function mutantsOf(all: readonly MutantResult[]): Mutants {
  const seedOf = ({ draw = 1 }: MutantResult) => draw;
  const [first = 1, ...others] = [...new Set(all.map(seedOf))].sort((a, b) => a - b);
  const of = (seed: number): Draw => {
    const drawn = all.filter((it) => seedOf(it) === seed);
    return drawOf(seed, drawn);
  };
  return { ...of(first), others: others.map(of) };
}

function drawOf(seed: number, all: readonly MutantResult[]): Draw {
  const tested = all.filter((it) => it.isPassedOver !== true);
  const kinds = all.flatMap((it) => (it.isPassedOver === true ? (it.mutant.harmless ?? []) : []));
  const caught = tested.filter((it) => it.caught !== undefined);
  const survivors = tested.filter((it) => it.caught === undefined && it.failedTest === undefined);
  const seeds = caught.map(({ runs }) => runs).sort((a, b) => a - b);
  return {
    seed,
    total: tested.length,
    caught: caught.length,
    endless: caught.filter((it) => ENDLESS.includes(it.caught?.invariant ?? '')).length,
    caughtByTests: tested.length - caught.length - survivors.length,
    explained: survivors.filter((it) => it.explained !== undefined && it.kind !== 'harmful').length,
    harmful: survivors.filter((it) => it.kind === 'harmful').length,
    medianSeeds: seeds[Math.floor(seeds.length / 2)] ?? 0,
    passedOver: [...tally(kinds.sort())],
    survivors: survivors.map(survivorOf),
  };
}

function survivorOf(result: MutantResult): Survivor {
  const { mutant, kind, explained, runs, reached, passedFiles, reachedFiles = [] } = result;
  const { file, line, rule, before, after } = mutant;
  const open = reached + reachedFiles.length === 0 ? 'not reached' : 'not caught';
  const tests = passedFiles === undefined ? '' : ` and ${plural(passedFiles.length, 'test file')}`;
  const label = kind === undefined ? explained : `**${kind}**: ${explained}`;
  const reason = label ?? `**${open}** in ${plural(runs, 'seed')}${tests}`;
  return { place: `${file}:${line}`, rule, before, after, reason };
}
