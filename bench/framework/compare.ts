/** `--compare`: reads earlier results and reports the changes that exceed the noise. */
import { ConclaveError, messageOf } from '../../src/runtime/support/errors.js';
import { hanging } from '../../src/tools/cli/hanging.js';
import { readSavedJson } from '../../src/tools/cli/input-text.js';
import type { BenchmarkDocument } from './document.js';
import type { BenchmarkReport, ReportedRow } from './runner.js';
import { counted, differs, formatNumber } from './statistics.js';
import { plainTable, renderTable } from './table.js';

/** Smaller changes are never reported, because a machine drifts this much between invocations. */
const CHANGE_MIN = 0.1;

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
  /** `unknown` means that one side has a single measurement, so its noise is not known. */
  readonly verdict: 'changed' | 'noise' | 'unknown';
}

/** Compares each value in the table of `after` with the row of the same name in `before`. */
export function changesOf(before: BenchmarkReport | undefined, after: BenchmarkReport): Change[] {
  return after.rows.flatMap((row) => {
    const old = before?.rows.find(({ name, unit }) => name === row.name && unit === row.unit);
    if (old === undefined || row.cell === undefined) return [];
    const [a, b] = [old.samples ?? old.values, row.samples ?? row.values];
    const isLarge = Math.abs(row.median - old.median) > CHANGE_MIN * Math.abs(old.median);
    let verdict: Change['verdict'] = 'noise';
    if (isLarge && Math.min(a.length, b.length) < 2) verdict = 'unknown';
    else if (isLarge && differs(a, b)) verdict = 'changed';
    return [{ name: row.name, unit: row.unit, before: old.median, after: row.median, verdict }];
  });
}

/** Renders the comparison of one benchmark with its earlier results in `file`. */
export function comparisonText(
  { file, document }: { readonly file: string; readonly document: BenchmarkDocument },
  after: BenchmarkReport,
  columns: number,
): string {
  const before = document.benchmarks.find(({ name }) => name === after.name);
  const changes = changesOf(before, after);
  const wrap = (text: string): string => hanging('', text, columns);
  if (changes.length === 0) return wrap(`${file} has no results for these cases of ${after.name}.`);
  const [changed = [], noise = [], unknown = []] = ['changed', 'noise', 'unknown'].map((verdict) =>
    changes.filter((change) => change.verdict === verdict),
  );
  const lines = changed.map(({ name, unit, before: old, after: now }) => {
    const percent = old === 0 ? '' : `${now > old ? '+' : ''}${Math.round(100 * (now / old - 1))}%`;
    return [`${name} (${unit})`, formatNumber(old), formatNumber(now), percent];
  });
  const settings = Object.entries(after.configuration)
    .filter(([key, value]) => (before?.configuration?.[key] ?? value) !== value)
    .map(([key]) => key);
  const counts = `${counted(changed.length, 'change')} beyond noise, ${noise.length} within noise.`;
  return [
    wrap(`Compared with ${file}: ${counts}`),
    ...(lines.length > 0 ? renderTable(plainTable(['old', 'new', 'change'], lines), columns) : []),
    ...(unknown.length > 0
      ? [wrap(`Not tested: ${counted(unknown.length, 'value')} measured once. Use --runs 3.`)]
      : []),
    ...(settings.length > 0 ? [wrap(`These settings differ: ${settings.join(', ')}.`)] : []),
  ].join('\n');
}
