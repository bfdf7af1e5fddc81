/** Reads and writes the saved results, and lists the files that are generated from them. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { BENCHMARKS } from '../registry.js';
import { type Results, type StepResult, withResults } from './documents.js';
import { publishedReport } from './report.js';

export const ROOT = fileURLToPath(new URL('../../../', import.meta.url));
export const REPORT_FILE = 'docs/benchmarks/report.html';
/** One JSON document per line: the `--json` output of each step. */
const RESULTS_FILE = join(ROOT, 'bench/publish/results.jsonl');
const DOCUMENTS = ['README.md', 'docs/start/benchmarks.md'];

/** Saved results get the current rivalries, so that a new declaration needs no new measurement. */
function withRivalries(result: StepResult): StepResult {
  const benchmarks = result.benchmarks.map((report) => {
    const { rivalries = [] } = BENCHMARKS.find(({ name }) => name === report.name) ?? {};
    return { ...report, rivalries };
  });
  return { ...result, benchmarks };
}

export function loadResults(): Map<string, StepResult> {
  const lines = existsSync(RESULTS_FILE) ? readFileSync(RESULTS_FILE, 'utf8').split('\n') : [];
  const steps = lines.filter((line) => line !== '').map((line) => JSON.parse(line) as StepResult);
  return new Map(steps.map((result) => [result.step, withRivalries(result)]));
}

/** Saves the results with five significant digits, and without the plots that no document shows. */
export function saveResults(results: Results): void {
  const shorten = (key: string, value: unknown): unknown => {
    if (key === 'rivalries') return undefined;
    if (key === 'plots') return (value as { isDetail?: boolean }[]).filter((it) => !it.isDetail);
    return typeof value === 'number' ? Number(value.toPrecision(5)) : value;
  };
  const lines = [...results.values()].map((result) => `${JSON.stringify(result, shorten)}\n`);
  writeFileSync(RESULTS_FILE, lines.join(''));
}

/** Returns the text of every generated file, by its path from the root. */
export function generatedFiles(results: Results): Map<string, string> {
  const files = new Map<string, string>();
  for (const path of DOCUMENTS) {
    files.set(path, withResults(readFileSync(join(ROOT, path), 'utf8'), results));
  }
  return files.set(REPORT_FILE, publishedReport(results));
}
