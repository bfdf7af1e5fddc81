import { readFileSync } from 'node:fs';
import { test } from 'tap';

const STYLE = new URL('../../../../src/tools/viz/page/base.css', import.meta.url);
const THEMES = [':root[data-theme="light"]', ':root[data-theme="dark"]'];
/** Text colors and background colors. */
const INKS = ['ink', 'soft', 'accent', 'good', 'bad'];
const PAPERS = ['page', 'panel', 'raised', 'hover'];
/** WCAG 2.2, level AA: 1.4.3 for text, 1.4.11 for what is drawn. */
const TEXT_MIN = 4.5;
const GRAPHIC_MIN = 3;

/** The colours that a theme names. */
function coloursOf(css: string, theme: string): ReadonlyMap<string, string> {
  const start = css.indexOf('{', css.indexOf(theme));
  const block = css.slice(start, css.indexOf('}', start));
  const found = block.matchAll(/--([\w-]+): (#[0-9a-f]{6});/g);
  return new Map([...found].map(([, name, colour]) => [name as string, colour as string]));
}

/** Relative luminance, as WCAG defines it. */
function luminance(colour: string): number {
  const [red = 0, green = 0, blue = 0] = [1, 3, 5].map((at) => {
    const share = Number.parseInt(colour.slice(at, at + 2), 16) / 255;
    return share <= 0.04045 ? share / 12.92 : ((share + 0.055) / 1.055) ** 2.4;
  });
  return 0.2126 * red + 0.7152 * green + 0.0722 * blue;
}

function contrast(one: string, other: string): number {
  const [light = 0, dark = 0] = [luminance(one), luminance(other)].sort((a, b) => b - a);
  return (light + 0.05) / (dark + 0.05);
}

test('page: text and graphics have enough contrast in both themes', (t) => {
  const css = readFileSync(STYLE, 'utf8');
  for (const theme of THEMES) {
    const colours = coloursOf(css, theme);
    const check = (front: string, back: string, min: number): void => {
      const ratio = contrast(colours.get(front) ?? '', colours.get(back) ?? '');
      t.ok(ratio >= min, `${theme}: ${front} on ${back} has ${ratio.toFixed(2)}, needs ${min}`);
    };
    for (const paper of PAPERS) for (const ink of INKS) check(ink, paper, TEXT_MIN);
    check('accent-ink', 'accent', TEXT_MIN);
    const drawn = [...colours.keys()].filter((name) => /^(term|msg)-/.test(name));
    t.ok(drawn.length > 10, 'terms and messages have colours');
    for (const name of drawn) check(name, 'panel', GRAPHIC_MIN);
  }
  t.end();
});
