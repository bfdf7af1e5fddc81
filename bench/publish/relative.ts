/** Restates a report as ratios, so that a page gives only one figure for each configuration. */
import type { BenchmarkReport } from '../framework/runner.js';
import { type Summary, summarise } from '../framework/statistics.js';

/** Keeps the rows with the unit of the row `baseName`, and divides them and the plots by it. */
export function relativeTo(report: BenchmarkReport, baseName: string): BenchmarkReport {
  const base = report.rows.find(({ name }) => name === baseName);
  if (base === undefined) return report;
  const column = `relative ${base.unit}`;
  const divide = <T extends Summary>(it: T): T => {
    return { ...it, ...summarise(it.values.map((value) => value / base.median)) };
  };
  const rows = report.rows
    .filter(({ unit }) => unit === base.unit)
    .map((row) => ({ ...divide(row), unit: '×', cell: { case: row.name, column } }));
  const plots = report.plots.map((plot) => ({
    ...plot,
    yLabel: column,
    series: plot.series.map(({ name, points }) => ({ name, points: points.map(divide) })),
  }));
  return { ...report, rows, plots };
}
