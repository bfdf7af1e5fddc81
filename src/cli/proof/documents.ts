/**
 * Reads earlier results for the proof report: the output of `sim --json` (also with `--coverage` or
 * `--bug all`) and of the mutation tester. This lets a long measurement be split into shorter runs.
 */
import { readFileSync } from 'node:fs';
import { ConclaveError, messageOf } from '../../support/errors.js';
import { joinRuns, type ScenarioRuns } from '../seed-runs.js';
import type { BugResult } from '../sim-bugs.js';
import { type CoverageReport, SimCoverage } from '../sim-coverage.js';
import type { Batch, Failed, Parts, Runs } from './evidence.js';
import { type MutantResult, mutantsOf } from './mutants.js';

/** The output of `conclave sim --json`. */
interface SimDocument extends Pick<Batch, 'durationSeconds' | 'origin'> {
  readonly scenario: string;
  readonly firstSeed: number;
  readonly lastSeed: number;
  readonly scenarios: readonly ScenarioRuns[];
  readonly failures: readonly Failed[];
  /** Set if the seeds ran with an injected bug. Such results are rejected. */
  readonly zoo?: string;
  readonly coverage?: CoverageReport;
}

type Document = SimDocument | { readonly kills: readonly BugResult[] } | readonly MutantResult[];

/** Reads the files. Throws `INPUT` for an unknown format, and `USAGE` if seed ranges overlap. */
export function readDocuments(files: readonly string[]): Partial<Parts> {
  const plain: SimDocument[] = [];
  const covered: SimDocument[] = [];
  const kills: BugResult[] = [];
  const judged: MutantResult[] = [];
  for (const file of files) {
    const document = read(file);
    if (Array.isArray(document)) judged.push(...(document as readonly MutantResult[]));
    else if ('kills' in document) kills.push(...document.kills);
    else
      (('coverage' in document ? covered : plain) as SimDocument[]).push(document as SimDocument);
  }
  return {
    ...(plain.length > 0 && { runs: runsOf(plain) }),
    ...(covered.length > 0 && { coverage: coverageOf(covered) }),
    ...(kills.length > 0 && { zoo: kills }),
    ...(judged.length > 0 && { mutants: mutantsOf(judged) }),
  };
}

function read(file: string): Document {
  let document: unknown;
  try {
    document = JSON.parse(withoutBanner(readFileSync(file, 'utf8')));
  } catch (cause) {
    throw new ConclaveError('INPUT', `'${file}': ${messageOf(cause)}`, { cause });
  }
  if (isMeant(document)) return document;
  const wanted = 'sim --json (without --bug, or with --bug all) or npm run mutants -- --json';
  throw new ConclaveError('INPUT', `'${file}' is not the output of ${wanted}`);
}

/** Skips the banner that `npm start` prints on standard output before the JSON. */
function withoutBanner(text: string): string {
  return text.slice(Math.max(0, text.search(/^[{[]/m)));
}

function isMeant(document: unknown): document is Document {
  if (typeof document !== 'object' || document === null) return false;
  if (Array.isArray(document)) return document.every((it) => typeof it?.mutant?.file === 'string');
  const { kills, scenarios, failures, zoo } = document as Record<string, unknown>;
  return Array.isArray(kills) || (Array.isArray(scenarios) && Array.isArray(failures) && !zoo);
}

function batchesOf(documents: readonly SimDocument[]): readonly Batch[] {
  const batches: Batch[] = [];
  for (const document of documents) {
    const {
      scenario,
      firstSeed: first,
      lastSeed: last,
      durationSeconds,
      origin,
      scenarios,
    } = document;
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
