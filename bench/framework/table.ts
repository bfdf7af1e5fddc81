/** Arranges the rows of a report as tables of cases and statistics, and renders them as text. */
import { hanging } from '../../src/tools/cli/hanging.js';
import type { BenchmarkReport, ReportedRow } from './runner.js';
import { formatNumber, spreadPercent } from './statistics.js';
import { formatFigure, ratingOf, systemOf } from './verdict.js';

export interface Column {
  /** The header above this column and its neighbours with the same group. It may be empty. */
  readonly group: string;
  readonly title: string;
}

export interface Table {
  readonly columns: readonly Column[];
  /** One line per case, with one formatted cell per column. */
  readonly lines: readonly { readonly label: string; readonly cells: readonly string[] }[];
}

export const RATIO_TITLE = 'comparison';
export const MISSING = '–';
const GAP = 2;
/** The gap before a column's widest cell, if the table would otherwise be split. */
const TIGHT_GAP = 1;
/** Labels are wrapped down to this width before a table is split into several. */
const LABEL_WIDTH_MIN = 28;

const keyOf = ({ cell, unit }: ReportedRow): string => [cell?.group, cell?.column, unit].join('\n');

/** `line` has all rows of the row's case. */
type RowFormat = (row: ReportedRow, line: readonly ReportedRow[]) => string;

const plainFormat: RowFormat = (row, line) => {
  const isRated = line.some(({ cell }) => cell?.ratio) && systemOf(row) !== undefined;
  return isRated ? formatFigure(row) : formatNumber(row.median) + (row.unit === '×' ? '×' : '');
};

/** Returns the report's tables. Cases that start with the same statistic share a table. */
export function tablesOf(
  { rows, runs }: Pick<BenchmarkReport, 'rows' | 'runs'>,
  format = plainFormat,
): Table[] {
  const cases = groupBy(
    rows.filter(({ cell }) => cell !== undefined),
    ({ cell }) => cell?.case ?? '',
  );
  const tables = groupBy(cases, ([first]) => keyOf(first as ReportedRow));
  return tables.map((table) => tableOf(table, runs > 1, format));
}

export function groupBy<T>(items: readonly T[], key: (item: T) => string): T[][] {
  return [...Map.groupBy(items, key).values()];
}

function tableOf(
  cases: readonly (readonly ReportedRow[])[],
  hasSpread: boolean,
  format: RowFormat,
): Table {
  // One row stands for each column. The most complete cases decide the order.
  const heads: ReportedRow[] = [];
  for (const rows of [...cases].sort((a, b) => b.length - a.length)) {
    let next = 0;
    for (const row of rows) {
      const index = heads.findIndex((head) => keyOf(head) === keyOf(row));
      if (index < 0) heads.splice(next, 0, row);
      next = (index < 0 ? next : index) + 1;
    }
  }
  // A ratio is about Conclave, so it must not stand among the columns of another system.
  heads.sort((a, b) => Number(a.cell?.ratio !== undefined) - Number(b.cell?.ratio !== undefined));
  const columns = heads.map((head) => columnOf(head, heads));
  const lines = cases.map((rows) => {
    const cells = heads.map((head) => {
      const row = rows.find((it) => keyOf(it) === keyOf(head));
      if (row === undefined) return MISSING;
      return row.cell?.ratio ? ratingOf(row, rows).text : format(row, rows);
    });
    const spread = hasSpread ? [`±${Math.max(...rows.map(spreadPercent))}%`] : [];
    return { label: rows[0]?.cell?.case ?? '', cells: [...cells, ...spread] };
  });
  return { columns: hasSpread ? [...columns, { group: '', title: 'spread' }] : columns, lines };
}

/** Puts the unit in the group's header if the whole group has that unit, else in the column's. */
function columnOf({ cell, unit }: ReportedRow, heads: readonly ReportedRow[]): Column {
  if (cell?.ratio !== undefined) {
    // A ratio of rates names its system. A ratio of times needs the header to do that.
    const isAmbiguous = heads.filter((head) => head.cell?.ratio === 'times').length > 1;
    return { group: '', title: isAmbiguous ? `versus ${cell.column}` : RATIO_TITLE };
  }
  const { group = '', column = '' } = cell ?? {};
  const isShared = heads.every((head) => head.cell?.group !== group || head.unit === unit);
  if (group !== '' && column !== '' && unit !== '×' && isShared) {
    return { group: `${group} (${unit})`, title: column };
  }
  if (column === '' || column === unit) return { group, title: unit.replace('operations', 'ops') };
  if (/^p\d/.test(column)) return { group, title: `${column} ${unit}` };
  return { group, title: unit === '×' ? column : `${column} (${unit})` };
}

/** Returns the runs of neighbouring columns that have the same group. */
export function spansOf(columns: readonly Column[]): { group: string; indexes: number[] }[] {
  const spans: { group: string; indexes: number[] }[] = [];
  for (const [index, { group }] of columns.entries()) {
    const last = spans.at(-1);
    if (last?.group === group) last.indexes.push(index);
    else spans.push({ group, indexes: [index] });
  }
  return spans;
}

/**
 * Renders a table in at most `width` columns. It wraps labels first, then moves wide cells closer
 * together, and then splits the table.
 */
export function renderTable(table: Table, width: number): string[] {
  const longest = Math.max(0, ...table.lines.map(({ label }) => label.length));
  const labelWidthMin = Math.min(longest, LABEL_WIDTH_MIN, Math.floor(width / 2));
  const available = (part: Table, gap = GAP): number => width - sum(widthsOf(part, gap));
  const count = table.columns.length;
  for (const gap of [GAP, TIGHT_GAP]) {
    if (available(table, gap) >= labelWidthMin || count <= 1) {
      return renderLines(table, Math.max(1, Math.min(longest, available(table, gap))), gap);
    }
  }
  const slice = (from: number, to: number): Table => ({
    columns: table.columns.slice(from, to),
    lines: table.lines
      .map(({ label, cells }) => ({ label, cells: cells.slice(from, to) }))
      .filter(({ cells }) => cells.some((cell) => cell !== MISSING)),
  });
  let cut = count - 1;
  while (cut > 1 && available(slice(0, cut)) < labelWidthMin) cut--;
  // Keep the columns of a group together if possible.
  const start = spansOf(table.columns).find(({ indexes }) => indexes.includes(cut));
  if (start?.group !== '') cut = start?.indexes[0] || cut;
  return [...renderTable(slice(0, cut), width), '', ...renderTable(slice(cut, count), width)];
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

/** Returns the width of each column, including the gap to its left. */
function widthsOf({ columns, lines }: Table, cellGap: number): number[] {
  const widths = columns.map(({ title }, index) => {
    const widest = Math.max(0, ...lines.map(({ cells }) => cells[index]?.length ?? 0));
    return Math.max(GAP + title.length, cellGap + widest);
  });
  for (const { group, indexes } of spansOf(columns)) {
    const lacking = GAP + group.length - sum(indexes.map((index) => widths[index] as number));
    const first = indexes[0] as number;
    widths[first] = (widths[first] as number) + Math.max(0, lacking);
  }
  return widths;
}

function renderLines(table: Table, labelWidth: number, cellGap: number): string[] {
  const widths = widthsOf(table, cellGap);
  const line = (label: string, cells: readonly string[]): string[] => {
    const parts = hanging('', label, labelWidth).split('\n');
    const padded = cells.map((cell, index) => cell.padStart(widths[index] as number));
    return [...parts.slice(0, -1), (parts.at(-1) ?? '').padEnd(labelWidth) + padded.join('')];
  };
  const groups = spansOf(table.columns).map(({ group, indexes }) => {
    const width = sum(indexes.map((index) => widths[index] as number)) - GAP;
    const title = group.length + 2 > width ? group : ` ${group} `;
    const ruled = title.padStart((width + title.length) >> 1, '─').padEnd(width, '─');
    return ' '.repeat(GAP) + (group === '' ? ' '.repeat(width) : ruled);
  });
  const groupLine = (' '.repeat(labelWidth) + groups.join('')).trimEnd();
  const titles = table.columns.map(({ title }) => title);
  return [
    ...(groupLine === '' ? [] : [groupLine]),
    ...line('', titles),
    ...table.lines.flatMap(({ label, cells }) => line(label, cells)),
  ].map((text) => text.trimEnd());
}

/** Returns a table without column groups. The first element of each line is its label. */
export function plainTable(titles: readonly string[], lines: readonly string[][]): Table {
  return {
    columns: titles.map((title) => ({ group: '', title })),
    lines: lines.map(([label = '', ...cells]) => ({ label, cells })),
  };
}
