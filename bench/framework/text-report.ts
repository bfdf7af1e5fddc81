/** Renders a report as aligned text for a terminal. */
import { hanging } from '../../src/cli/hanging.js';
import type { BenchmarkReport, ReportedComparison } from './runner.js';
import { formatNumber } from './statistics.js';

/** Aligns the columns listed in `left` to the left, and all others to the right. */
function table(rows: readonly (readonly string[])[], left: readonly number[]): string[] {
  const widths = (rows[0] ?? []).map((_, column) =>
    Math.max(...rows.map((row) => (row[column] ?? '').length)),
  );
  return rows.map((row) =>
    row
      .map((cell, column) => {
        const width = widths[column] as number;
        return left.includes(column) ? cell.padEnd(width) : cell.padStart(width);
      })
      .join('  ')
      .trimEnd(),
  );
}

/** Returns text such as `at least 3: holds`, or '' if there is no bound. */
export function describeBound({ atLeast, atMost, holds }: ReportedComparison): string {
  if (holds === undefined) return '';
  const bounds = [
    ...(atLeast === undefined ? [] : [`at least ${formatNumber(atLeast)}`]),
    ...(atMost === undefined ? [] : [`at most ${formatNumber(atMost)}`]),
  ];
  return `${bounds.join(', ')}: ${holds ? 'holds' : 'MISSED'}`;
}

/** Lists the settings with which the benchmark ran. */
export function factsOf({ runs, seed, quick, configuration }: BenchmarkReport): readonly string[] {
  const settings = Object.entries(configuration).map(([key, value]) => {
    // Omit the key if the value already ends with it, as in `70000 events`.
    return `${value}`.endsWith(key) ? `${value}` : `${key} ${value}`;
  });
  const count = `${runs} ${runs === 1 ? 'run' : 'runs'}`;
  return [count, `seed ${seed}`, ...(quick ? ['--quick'] : []), ...settings];
}

/** Wraps prose at `columns`. Tables are never wrapped. */
export function textReport(report: BenchmarkReport, columns = 100): string {
  const { name, description } = report;
  const lines = [
    hanging(`${name}: `, description, columns),
    hanging('', factsOf(report).join(', '), columns),
    '',
    ...table(
      [
        ['', 'median', 'min', 'max', ''],
        ...report.rows.map((row) => [
          row.name,
          formatNumber(row.median),
          formatNumber(row.min),
          formatNumber(row.max),
          row.unit,
        ]),
      ],
      [0, 4],
    ),
  ];
  if (report.comparisons.length > 0) {
    const ratios = report.comparisons.map((each) => [
      `${each.of} / ${each.to}`,
      formatNumber(each.median),
      formatNumber(each.min),
      formatNumber(each.max),
      describeBound(each),
    ]);
    lines.push(
      '',
      ...table([['ratio within a run', 'median', 'min', 'max', ''], ...ratios], [0, 4]),
    );
  }
  return lines.join('\n');
}
