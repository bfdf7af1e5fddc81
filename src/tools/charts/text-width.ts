/** Estimates the width of text without a browser. */

/** The font of overviews. These families have the same metrics, or nearly so. */
export const SANS_FONTS =
  "Helvetica, Arial, 'Liberation Sans', 'DejaVu Sans Condensed', sans-serif";

/** Printable ASCII characters, grouped by their width in thousandths of the font size. */
const WIDTHS: ReadonlyMap<string, number> = new Map(
  Object.entries({
    222: "ijl'",
    278: ' !,./:;I[\\]ft|',
    340: '()-`r{}"',
    500: '*Jcksvxyz^',
    556: '#$0123456789?L_abdeghnopqu',
    611: '+<=>~FTZ',
    667: '&ABEKPSVXY',
    722: 'CDHNRUw',
    778: 'GOQ',
    889: '%Mm',
    1015: '@W',
  }).flatMap(([width, characters]) => [...characters].map((it) => [it, Number(width) / 1000])),
);

/** Characters that take two columns in a monospaced font: East Asian scripts and emoji. */
const WIDE =
  /[\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\uff00-\uff60\u{1f000}-\u{3ffff}]/u;

/** Returns the width in pixels of text in `SANS_FONTS`. Other scripts get a generous estimate. */
export function sansWidth(text: string, size: number): number {
  let width = 0;
  for (const it of text) width += WIDTHS.get(it) ?? (WIDE.test(it) ? 1.1 : 0.7);
  return width * size;
}

/** Returns the number of columns that text takes in a monospaced font. */
export function columnsOf(text: string): number {
  return [...text].reduce((sum, it) => sum + (WIDE.test(it) ? 2 : 1), 0);
}

/** Splits each word of more than 48 characters, so that it can wrap. */
export function withShortWords(text: string): string {
  return text.replaceAll(/\S{48}(?=\S)/gu, '$& ');
}

/** Wraps text into lines of similar length. A line exceeds `width` only if a single word does. */
export function wrapSans(text: string, size: number, width: number): string[] {
  const words = withShortWords(text)
    .trim()
    .split(/\s+/)
    .map((it): Run => ({ text: it, width: sansWidth(it, size) }));
  const space = sansWidth(' ', size);
  const widestOf = (runs: readonly Run[]): number => Math.max(...runs.map((it) => it.width));
  let lines = fillLines(words, space, width);
  while (lines.length > 1) {
    const narrower = fillLines(words, space, widestOf(lines) - 1);
    if (narrower.length > lines.length || widestOf(narrower) >= widestOf(lines)) break;
    lines = narrower;
  }
  return lines.map((it) => it.text);
}

/** A word or a line with its width. */
interface Run {
  text: string;
  width: number;
}

function fillLines(words: readonly Run[], space: number, max: number): Run[] {
  const lines: Run[] = [];
  for (const { text, width } of words) {
    const last = lines.at(-1);
    if (last === undefined || last.width + space + width > max) {
      lines.push({ text, width });
    } else {
      last.text += ` ${text}`;
      last.width += space + width;
    }
  }
  return lines;
}
