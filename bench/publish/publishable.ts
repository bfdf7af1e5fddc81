/** Keeps noise out of the documentation: a figure needs several runs, and shows their spread. */

import type { BenchmarkReport, ReportedPlot, ReportedRow } from '../framework/runner.js';
import { formatMedian, type Summary, spreadPercent, summarise } from '../framework/statistics.js';
import { formatFigure, systemOf } from '../framework/verdict.js';
import { RUNS } from './steps.js';

const COUNTS = ['trials', 'elections', 'seconds'];

const isRepeated = ({ values }: Summary): boolean => values.length >= RUNS;

/** A plot whose series have a single point adds nothing to the table. */
function isPlotPublishable({ isDetail, series }: ReportedPlot): boolean {
  const hasRuns = series.every(({ points }) => points.every(isRepeated));
  return isDetail !== true && hasRuns && series.some(({ points }) => points.length > 1);
}

/** Removes the rows and plots that have too few runs, or whose names match `omitted`. */
export function publishable(report: BenchmarkReport, omitted?: RegExp): BenchmarkReport {
  const isWanted = ({ name }: { readonly name: string }): boolean => !omitted?.test(name);
  const rows = report.rows.filter(isWanted).filter(isRepeated);
  return { ...report, rows, plots: report.plots.filter(isWanted).filter(isPlotPublishable) };
}

/** Formats a table cell, such as `12,000 ±8%`. Counts are added up over all runs. */
export function formatPublished(row: ReportedRow): string {
  if (COUNTS.includes(row.unit))
    return row.values.reduce((sum, it) => sum + it).toLocaleString('en-US');
  if (row.cell?.column === 'worst') return formatFigure(summarise([row.max]));
  const spread = spreadPercent(row) > 0 ? ` ±${spreadPercent(row)}%` : '';
  const number = systemOf(row) === undefined ? formatMedian(row) : formatFigure(row);
  return `${number}${row.unit === '×' ? '×' : ''}${spread}`;
}
