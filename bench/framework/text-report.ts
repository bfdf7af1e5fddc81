/** Renders a report for a terminal. */

import { hanging } from '../../src/tools/cli/hanging.js';
import type { BenchmarkDocument } from './document.js';
import { machineLine } from './machine.js';
import type { BenchmarkReport, ReportedComparison, ReportedRow } from './runner.js';
import { counted, formatNumber, type Summary } from './statistics.js';
import { plainTable, renderTable, type Table, tablesOf } from './table.js';
import { formatFactor } from './verdict.js';

export interface TextOptions {
  /** Default 100. */
  readonly columns?: number;
  /** Lists the settings, every row and every ratio instead of the compact table. */
  readonly verbose?: boolean;
  /** Adds the project's performance goals. */
  readonly check?: boolean;
  /** Leaves out the histogram and blank lines. */
  readonly isBrief?: boolean;
}

const BARS = ' ▁▂▃▄▅▆▇█';
const BINS_MAX = 60;
const SKIPPED = 'Skipped, because a program that it needs is missing. --verbose names the program.';

/**
 * Names the date, the versions and the machine of a run. A brief header is cut to one line, because
 * CPU and kernel names can be long. The HTML report and `--verbose` have the full text.
 */
export function headerText(
  { date, versions, machine }: BenchmarkDocument,
  { columns = 100, verbose = false, isBrief = false }: TextOptions,
): string {
  const shown = Object.entries(versions).filter(([name]) => verbose || name === 'node');
  const parts = [date?.slice(0, 10), ...shown.map((pair) => pair.join(' ')), machineLine(machine)];
  const text = parts.join(', ');
  if (isBrief && !verbose && text.length > columns) return `${text.slice(0, columns - 1)}…`;
  return hanging('', text, columns);
}

/** Lists the settings with which the benchmark ran. */
export function factsOf({ runs, seed, quick, settings }: BenchmarkReport): string {
  return [counted(runs, 'run'), `seed: ${seed}`, ...(quick ? ['--quick'] : []), ...settings].join(
    '; ',
  );
}

function rangeOf({ median, min, max }: Summary, format = formatNumber): string[] {
  return [median, min, max].map(format);
}

/** Returns the tables of `--verbose`: every row and every ratio, with the range of the runs. */
export function detailTables({ rows, comparisons }: BenchmarkReport): Table[] {
  const values = rows.map((row) => {
    return [row.name, ...rangeOf(row, row.cell?.ratio && formatFactor), row.unit];
  });
  const ratios = comparisons.map((each) => [`${each.of} / ${each.to}`, ...rangeOf(each)]);
  return [
    plainTable(['median', 'min', 'max', 'unit'], values),
    plainTable(['median ratio', 'min', 'max'], ratios),
  ].filter(({ lines }) => lines.length > 0);
}

function goalLines({ comparisons }: BenchmarkReport, columns: number): string[] {
  const goalOf = ({ atLeast, atMost }: ReportedComparison): string[] => [
    ...(atLeast === undefined ? [] : [`at least ${atLeast}`]),
    ...(atMost === undefined ? [] : [`at most ${Number(atMost.toPrecision(3))}`]),
  ];
  const lines = comparisons
    .filter(({ holds }) => holds !== undefined)
    .map((each) => [
      `${each.of} / ${each.to}`,
      formatNumber(each.median),
      `${goalOf(each).join(', ')}: ${each.holds ? 'holds' : 'MISSED'}`,
    ]);
  if (lines.length === 0) return ['No goal applies to this run.'];
  return renderTable(plainTable(['ratio', 'goal'], lines), columns);
}

/** Draws a one-line histogram per row. All lines share one logarithmic axis. */
function histogramLines(rows: readonly ReportedRow[], columns: number): string[] {
  const all = rows.flatMap(({ samples = [] }) => samples).filter((value) => value > 0);
  if (all.length === 0) return [];
  const heading = `histogram (${rows[0]?.unit})`;
  const labels = rows.map(({ cell }) => cell?.case ?? '');
  const labelWidth = 2 + Math.max(heading.length, ...labels.map(({ length }) => length));
  // On a narrow terminal, each label gets its own line.
  const indent = columns - labelWidth >= 30 ? labelWidth : 0;
  const bins = Math.min(BINS_MAX, columns - indent);
  const low = Math.log(all.reduce((a, b) => Math.min(a, b)) / 1.2);
  const high = Math.log(all.reduce((a, b) => Math.max(a, b)) * 1.2);
  const binOf = (value: number) => Math.floor(((Math.log(value) - low) / (high - low)) * bins);
  let axis = '';
  for (let power = -1; power <= 6; power++) {
    for (const tick of [1, 2, 5].map((factor) => factor * 10 ** power)) {
      const [bin, text] = [binOf(tick), `╷${tick.toLocaleString('en-US')}`];
      if (bin >= axis.length && bin + text.length <= bins) axis = `${axis.padEnd(bin)}${text} `;
    }
  }
  const bars = rows.map(({ samples = [] }) => {
    const counts = Array.from({ length: bins }, (_, bin) => {
      return samples.filter((value) => binOf(value) === bin).length;
    });
    const most = Math.max(1, ...counts);
    return counts.map((count) => BARS[Math.ceil((count / most) * (BARS.length - 1))]).join('');
  });
  return [heading, ...labels].flatMap((label, index) => {
    const drawing = [axis, ...bars][index] as string;
    if (indent === 0) return [hanging('', label, columns), drawing.trimEnd()];
    return [(label.padEnd(indent) + drawing).trimEnd()];
  });
}

/** Renders the heading, the tables and the notes of one benchmark. */
export function textReport(report: BenchmarkReport, options: TextOptions = {}): string {
  const { columns = 100, verbose = false, check = false, isBrief = false } = options;
  const wrap = (text: string): string => hanging('', text, columns);
  const runs = report.runs > 1 ? ` (median of ${report.runs} runs)` : '';
  // The overview prints its compact tables only with `--verbose`.
  const tables = [
    ...(verbose && !isBrief ? [] : tablesOf(report)),
    ...(verbose ? detailTables(report) : []),
  ];
  const drawn = isBrief ? [] : report.rows.filter(({ hasHistogram }) => hasHistogram);
  const blocks = [
    [wrap(`${report.name}: ${report.title}${runs}`)],
    verbose ? [wrap(factsOf(report))] : [],
    ...tables.map((table) => renderTable(table, columns)),
    histogramLines(drawn, columns),
    report.rows.length === 0 ? [wrap(SKIPPED)] : report.notes.map(wrap),
    check ? goalLines(report, columns) : [],
  ];
  return blocks
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.join('\n'))
    .join(isBrief ? '\n' : '\n\n');
}
