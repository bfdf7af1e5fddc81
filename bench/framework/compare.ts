/** `--compare`: keeps and reads earlier results, and reports the changes that exceed the noise. */
import { copyFileSync, existsSync, statSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { ConclaveError, messageOf } from '../../src/runtime/support/errors.js';
import { hanging } from '../../src/tools/cli/hanging.js';
import { readSavedJson } from '../../src/tools/cli/input-text.js';
import type { BenchmarkDocument } from './document.js';
import type { BenchmarkReport, ReportedRow } from './runner.js';
import { counted, differs, formatNumber } from './statistics.js';
import { plainTable, renderTable } from './table.js';

/** Smaller changes are never reported, because a machine drifts this much between invocations. */
const CHANGE_MIN = 0.1;
/** The rounds of one run share its servers and its minute, so only whole runs show the noise. */
export const RUNS_MIN = 3;
/** A t-test of three noisy runs can miss even this factor. It counts if no runs overlap. */
const CLEAR_FACTOR = 1.75;
/** The overview passes unused time on, so equal runs differ in duration by up to this share. */
const DURATION_SLACK = 0.25;
export const RESULTS_FILE = 'bench-results.json';
export const PREVIOUS_FILE = 'bench-results.previous.json';

/**
 * Saves the results of the overview beside its report, and keeps those of the one before. Throws
 * instead of replacing a file that has other data. A previous file that is the `baseline` stays.
 */
export function keepResults(document: BenchmarkDocument, report: string, baseline = ''): void {
  // The report may have gone to a device, such as /dev/null.
  if (statSync(report, { throwIfNoEntry: false })?.isFile() !== true) return;
  const file = resolve(dirname(report), RESULTS_FILE);
  const previous = resolve(dirname(report), PREVIOUS_FILE);
  for (const path of [file, previous].filter(existsSync)) readResults(path);
  if (existsSync(file) && resolve(baseline) !== previous) copyFileSync(file, previous);
  writeFileSync(file, `${JSON.stringify(document, null, 2)}\n`);
}

/** Reads the output of `bench --json`. Throws `INPUT` if the file is missing or has other data. */
export function readResults(file: string): BenchmarkDocument {
  const failure = (reason: string): ConclaveError => {
    const advice = "Create the file with 'conclave bench NAME --json > FILE'.";
    return new ConclaveError('INPUT', `${reason}. ${advice}`);
  };
  let document: BenchmarkDocument | null;
  try {
    document = readSavedJson('results', file) as BenchmarkDocument | null;
  } catch (error) {
    throw failure(messageOf(error));
  }
  const areNumbers = (list: unknown) => Array.isArray(list) && list.every(Number.isFinite);
  const isRow = (row: ReportedRow | null): boolean =>
    Number.isFinite(row?.median) && areNumbers(row?.values) && areNumbers(row?.samples ?? []);
  const isReport = (report: BenchmarkReport | null): boolean =>
    typeof report?.name === 'string' && Array.isArray(report.rows) && report.rows.every(isRow);
  if (Array.isArray(document?.benchmarks) && document.benchmarks.every(isReport)) return document;
  throw failure(`'${file}' does not contain benchmark results`);
}

export interface Change {
  readonly name: string;
  readonly unit: string;
  readonly before: number;
  readonly after: number;
  /** `unknown` means that one side has too few runs, so its noise is not known. */
  readonly verdict: 'changed' | 'noise' | 'unknown';
}

function verdictOfChange(old: ReportedRow, now: ReportedRow): Change['verdict'] {
  if (Math.min(old.values.length, now.values.length) < RUNS_MIN) return 'unknown';
  if (Math.abs(now.median - old.median) <= CHANGE_MIN * Math.abs(old.median)) return 'noise';
  const [low, high] = old.median < now.median ? [old, now] : [now, old];
  const isApart = Math.max(...low.values) < Math.min(...high.values);
  const isClear = isApart && high.median >= CLEAR_FACTOR * low.median;
  return isClear || differs(old.values, now.values) ? 'changed' : 'noise';
}

/** A headline's row has its settings in its name, so headlines are paired by their titles. */
function earlierRow(rows: readonly ReportedRow[], row: ReportedRow): ReportedRow | undefined {
  const headline = row.headline && rows.find((it) => it.headline?.title === row.headline?.title);
  return headline ?? rows.find(({ name, unit }) => name === row.name && unit === row.unit);
}

/** Compares each measured value in the table of `after` with its row in `before`. */
export function changesOf(before: BenchmarkReport | undefined, after: BenchmarkReport): Change[] {
  return after.rows.flatMap((row) => {
    const old = earlierRow(before?.rows ?? [], row);
    const isQuoted = row.name.startsWith('paper, ');
    if (old === undefined || row.cell === undefined || isQuoted) return [];
    const verdict = verdictOfChange(old, row);
    return [{ name: row.name, unit: row.unit, before: old.median, after: row.median, verdict }];
  });
}

function changedSettings(before: BenchmarkReport | undefined, after: BenchmarkReport): string[] {
  return Object.entries(after.configuration).flatMap(([key, value]) => {
    const old = before?.configuration?.[key] ?? value;
    const ratio = Number.parseFloat(`${value}`) / Number.parseFloat(`${old}`);
    const isClose = key === 'duration' && Math.abs(ratio - 1) < DURATION_SLACK;
    return old === value || isClose ? [] : key;
  });
}

/** Renders one table that compares the reports with their earlier results in `file`. */
export function comparisonText(
  { file, document }: { readonly file: string; readonly document: BenchmarkDocument },
  reports: readonly BenchmarkReport[],
  columns: number,
): string {
  const earlier = (it: BenchmarkReport) => document.benchmarks.find(({ name }) => name === it.name);
  const changes = reports.flatMap((it) => changesOf(earlier(it), it));
  const wrap = (text: string): string => hanging('', text, columns);
  const missing = reports
    .filter((it) => changesOf(earlier(it), it).length === 0)
    .map(({ name }) => wrap(`${file} has no results for these cases of ${name}.`));
  if (changes.length === 0) return missing.join('\n');
  const [changed = [], noise = [], unknown = []] = ['changed', 'noise', 'unknown'].map((verdict) =>
    changes.filter((change) => change.verdict === verdict),
  );
  // Without a verdict, only the first value of each case is shown, such as Conclave's rate.
  const values = reports
    .flatMap(({ rows }) => rows.filter(({ unit }) => unit !== 'trials'))
    .reverse();
  const firsts = [...new Map(values.map(({ cell, name }) => [cell?.case, name])).values()];
  const lines = [...changed, ...unknown.filter(({ name }) => firsts.includes(name))].map(
    ({ name, unit, before: old, after: now, verdict }) => {
      const percent =
        old === 0 ? '' : `${now > old ? '+' : ''}${Math.round(100 * (now / old - 1))}%`;
      return [
        `${name} (${unit})`,
        formatNumber(old),
        formatNumber(now),
        verdict === 'changed' ? percent : 'no verdict',
      ];
    },
  );
  const settings = [...new Set(reports.flatMap((it) => changedSettings(earlier(it), it)))];
  const counts = `${counted(changed.length, 'change')} beyond noise, ${noise.length} within noise.`;
  return [
    wrap(`Compared with ${file}: ${unknown.length < changes.length ? counts : 'no verdict.'}`),
    ...(lines.length > 0 ? renderTable(plainTable(['old', 'new', 'change'], lines), columns) : []),
    ...(unknown.length > 0
      ? [
          wrap(
            `A verdict needs the noise between runs. Measure both sides with --runs ${RUNS_MIN}.`,
          ),
        ]
      : []),
    ...missing,
    ...(settings.length > 0 ? [wrap(`These settings differ: ${settings.join(', ')}.`)] : []),
  ].join('\n');
}
