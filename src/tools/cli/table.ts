/** Renders borderless text tables with a header row and two spaces between columns. */
import type { Colours } from './colours.js';
import { hanging } from './hanging.js';

/** A last column with less space than this would have about one word in each line. */
const LAST_WIDTH_MIN = 16;

/** The alignment of each column, by title. */
export type Columns = Readonly<Record<string, 'left' | 'right'>>;

/**
 * Renders `rows`, which have one cell per column. Lines have no trailing spaces. With `width`, the
 * last column wraps between words. If that column is too narrow, it moves below its row.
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
  const lastStart = widths.slice(0, -1).reduce((sum, it) => sum + it + 2, 0);
  const line = (cells: readonly string[]): string => {
    const padded = Object.values(columns).map((align, i) => {
      const cell = cells[i] ?? '';
      return align === 'right' ? cell.padStart(widths[i] ?? 0) : cell.padEnd(widths[i] ?? 0);
    });
    const text = padded.join('  ').trimEnd();
    if (text.length <= width) return text;
    const [head, last] = [padded.slice(0, -1).join('  '), cells.at(-1) ?? ''];
    if (width - lastStart >= LAST_WIDTH_MIN) return hanging(`${head}  `, last, width);
    return `${head.trimEnd()}\n${hanging('  ', last, width)}`;
  };
  return [colours.dim(line(titles)), ...rows.map(line)].join('\n');
}
