/**
 * The styles of the SVG elements. The light theme is written as attributes, which every SVG viewer
 * supports. A style sheet overrides them for dark mode in viewers that support CSS.
 */
import { TITLE_SIZE } from './boxes.js';

/** Each colour as `[light, dark]`. */
const COLOURS = {
  page: ['#ffffff', '#0d1117'],
  ink: ['#1d2433', '#e6e9ef'],
  soft: ['#5b6577', '#a9b3c3'],
  line: ['#57606f', '#aab4c4'],
  edge: ['#8b95a7', '#6b7688'],
  fill: ['#f3f7ff', '#14233b'],
  stroke: ['#1f6feb', '#58a6ff'],
  group: ['#fafbfd', '#131922'],
  // Final states are grey, because a final state can mean failure as well as success.
  end: ['#f1f2f5', '#1d222b'],
  endLine: ['#57606f', '#aab4c4'],
  none: ['none', 'none'],
} as const;

type Colour = keyof typeof COLOURS;

interface Look {
  /** The CSS selector for the dark-mode rule. */
  readonly selector: string;
  readonly fill: Colour;
  readonly stroke?: Colour;
  /** Further attributes, which are the same in both themes. */
  readonly more?: string;
}

const LOOKS = {
  page: { selector: '.page', fill: 'page' },
  root: { selector: '.root > rect', fill: 'none' },
  group: { selector: '.group > rect', fill: 'group', stroke: 'edge', more: 'stroke-width="1.5"' },
  atomic: {
    selector: '.atomic > rect',
    fill: 'fill',
    stroke: 'stroke',
    more: 'stroke-width="1.5"',
  },
  final: { selector: '.final > rect', fill: 'end', stroke: 'endLine', more: 'stroke-width="1.5"' },
  inner: { selector: '.final > .inner', fill: 'none', stroke: 'endLine' },
  rule: { selector: '.rule', fill: 'none', stroke: 'edge', more: 'opacity="0.5"' },
  title: { selector: '.title', fill: 'ink', more: `font-size="${TITLE_SIZE}" font-weight="700"` },
  about: { selector: '.about', fill: 'soft' },
  does: { selector: '.does', fill: 'ink' },
  edge: { selector: '.edge', fill: 'none', stroke: 'line', more: 'stroke-width="1.3"' },
  tip: { selector: '.tip', fill: 'line' },
  dot: { selector: '.dot', fill: 'line' },
  label: { selector: '.label > rect', fill: 'page' },
  event: { selector: '.event > rect', fill: 'none', more: 'pointer-events="all"' },
  history: { selector: '.history > rect', fill: 'page', stroke: 'stroke' },
  region: {
    selector: '.region > rect',
    fill: 'group',
    stroke: 'edge',
    more: 'stroke-dasharray="5 3"',
  },
  labelText: { selector: '.label > text', fill: 'ink' },
} as const satisfies Readonly<Record<string, Look>>;

/** Returns the SVG attributes for a style, with a leading space. */
export function look(name: keyof typeof LOOKS): string {
  const { fill, stroke, more }: Look = LOOKS[name];
  const line = stroke === undefined ? '' : ` stroke="${COLOURS[stroke][0]}"`;
  return ` fill="${COLOURS[fill][0]}"${line}${more === undefined ? '' : ` ${more}`}`;
}

export const DARK_STYLE = [
  '<style>',
  '@media (prefers-color-scheme: dark) {',
  ...Object.values(LOOKS).map(({ selector, fill, stroke }: Look) => {
    const line = stroke === undefined ? '' : ` stroke: ${COLOURS[stroke][1]};`;
    return `  .chart ${selector} { fill: ${COLOURS[fill][1]};${line} }`;
  }),
  '}',
  '</style>',
].join('\n');
