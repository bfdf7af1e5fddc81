/** Renders borderless text tables with a header row and two spaces between columns. */
import type { Colours } from './colours.js';
import { hanging } from './hanging.js';

/** The alignment of each column, by title. */
export type Columns = Readonly<Record<string, 'left' | 'right'>>;

/**
 * Renders `rows`, which have one cell per column. Lines have no trailing spaces. With `width`, the
 * last column wraps between words.
 */
export function renderTable(
  columns: Columns,
  rows: readonly (readonly string[])[],
  colours: Colours,
  width = Number.POSITIVE_INFINITY,
): string {
  const titles = Object.keys(columns);
  const widths = titles.map((title, i) =>
    Math.max(title.length, ...rows.map((row) => (row[i] ?? '').length)),
  );
  const line = (cells: readonly string[]): string => {
    const padded = Object.values(columns).map((align, i) => {
      const cell = cells[i] ?? '';
      return align === 'right' ? cell.padStart(widths[i] ?? 0) : cell.padEnd(widths[i] ?? 0);
    });
    const text = padded.join('  ').trimEnd();
    if (text.length <= width) return text;
    return hanging(`${padded.slice(0, -1).join('  ')}  `, cells.at(-1) ?? '', width);
  };
  return [colours.dim(line(titles)), ...rows.map(line)].join('\n');
}
