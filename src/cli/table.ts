/** Renders borderless text tables with a header row and two spaces between columns. */
import type { Colours } from './colours.js';

export interface Column {
  readonly title: string;
  readonly align: 'left' | 'right';
}

/** Renders `rows`, which have one cell per column. Lines have no trailing spaces. */
export function renderTable(
  columns: readonly Column[],
  rows: readonly (readonly string[])[],
  colours: Colours,
): string {
  const widths = columns.map((column, i) =>
    Math.max(column.title.length, ...rows.map((row) => (row[i] ?? '').length)),
  );
  const line = (cells: readonly string[]): string =>
    columns
      .map((column, i) => {
        const cell = cells[i] ?? '';
        const width = widths[i] ?? 0;
        return column.align === 'right' ? cell.padStart(width) : cell.padEnd(width);
      })
      .join('  ')
      .trimEnd();
  return [colours.dim(line(columns.map((column) => column.title))), ...rows.map(line)].join('\n');
}
