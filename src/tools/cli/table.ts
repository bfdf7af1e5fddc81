/** Renders borderless text tables with a header row and two spaces between columns. */
import type { Colours } from './colours.js';

/** The alignment of each column, by title. */
export type Columns = Readonly<Record<string, 'left' | 'right'>>;

/** Renders `rows`, which have one cell per column. Lines have no trailing spaces. */
export function renderTable(
  columns: Columns,
  rows: readonly (readonly string[])[],
  colours: Colours,
): string {
  const titles = Object.keys(columns);
  const widths = titles.map((title, i) =>
    Math.max(title.length, ...rows.map((row) => (row[i] ?? '').length)),
  );
  const line = (cells: readonly string[]): string => {
    const padded = Object.values(columns).map((align, i) => {
      const [cell, width] = [cells[i] ?? '', widths[i] ?? 0];
      return align === 'right' ? cell.padStart(width) : cell.padEnd(width);
    });
    return padded.join('  ').trimEnd();
  };
  return [colours.dim(line(titles)), ...rows.map(line)].join('\n');
}
