/**
 * Renders a line plot as SVG, for the HTML report and the documentation. The common plotting
 * libraries need a canvas or a DOM, and would add megabytes to the package.
 */
import { escapeXml } from '../../src/tools/charts/xml.js';
import type { ReportedPlot } from './runner.js';
import { formatNumber } from './statistics.js';

/** The styles of all plots. A plot paints its own background, so it is legible on any page. */
export const PLOT_STYLE = `
.plot { --ink: #1d2433; --faint: #566072; --grid: #e3e6ec; --paper: #fff; --c0: #1f6feb;
  --c1: #c2510a; --c2: #1a7f37; --c3: #8250df; --c4: #bf3989; --c5: #0f7f8a;
  font: 13px system-ui, sans-serif; fill: var(--faint); }
@media (prefers-color-scheme: dark) { .plot { --ink: #e6e9ef; --faint: #a6b0c0; --grid: #2d3542;
  --paper: #161b22; --c0: #58a6ff; --c1: #f0883e; --c2: #3fb950; --c3: #bc8cff; --c4: #f778ba;
  --c5: #39c5cf; } }
.plot .paper { fill: var(--paper); stroke: var(--grid); }
.plot .title { fill: var(--ink); font-size: 15px; font-weight: 600; }
.plot .grid { stroke: var(--grid); }
.plot .marker { stroke: var(--ink); stroke-dasharray: 4 3; }
.plot .line { stroke: var(--c); stroke-width: 2; stroke-linejoin: round; fill: none; }
.plot .dot { fill: var(--c); }
.plot .ring { stroke: var(--ink); stroke-width: 1.5; fill: var(--paper); }
`;

const COLOURS = 6;
const WIDTH = 420;
const HEIGHT = 320;
const [LEFT, RIGHT, BOTTOM] = [56, WIDTH - 24, HEIGHT - 46];
const [PADDING, LINE_HEIGHT, CHARACTER_WIDTH] = [14, 18, 7];
/** A series with more points is drawn as a line without dots. */
const DOTS_MAX = 12;

interface Scale {
  readonly ticks: readonly number[];
  /** Maps a value to 0 at the low end of the axis and 1 at the high end. */
  position(value: number): number;
}

/** A scale from 0 (or the lowest negative value) in steps of 1, 2 or 5 times a power of ten. */
function linearScale(values: readonly number[]): Scale {
  const low = Math.min(0, ...values);
  const high = Math.max(...values) > low ? Math.max(...values) : low + 1;
  const rough = (high - low) / 6;
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = power * ([1, 2, 5].find((factor) => factor * power >= rough) ?? 10);
  const [bottom, top] = [Math.floor(low / step) * step, Math.ceil(high / step) * step];
  const count = Math.round((top - bottom) / step);
  return {
    ticks: Array.from({ length: count + 1 }, (_, index) => bottom + index * step),
    position: (value) => (value - bottom) / (top - bottom),
  };
}

/** A logarithmic scale that fits the values, which must be positive. */
function logScale(values: readonly number[]): Scale {
  const low = Math.log10(Math.min(...values) / 1.3);
  const high = Math.log10(Math.max(...values) * 1.3);
  const factors = high - low > 3.2 ? [1] : high - low > 1.8 ? [1, 3] : [1, 2, 5];
  const ticks: number[] = [];
  for (let power = Math.floor(low); power <= high; power++) {
    ticks.push(...factors.map((factor) => factor * 10 ** power));
  }
  const position = (value: number): number => (Math.log10(value) - low) / (high - low);
  return { ticks: ticks.filter((it) => position(it) >= 0 && position(it) <= 1), position };
}

function scaleOf(kind: ReportedPlot['xScale'], values: readonly number[]): Scale {
  return kind === 'log' && Math.min(...values) > 0 ? logScale(values) : linearScale(values);
}

function text(content: string, x: number, y: number, attributes = ''): string {
  return `<text x="${x}" y="${y}"${attributes && ` ${attributes}`}>${escapeXml(content)}</text>`;
}

function tickLabel(value: number): string {
  const notation = Math.abs(value) >= 10_000 ? 'compact' : 'standard';
  return value.toLocaleString('en-US', { notation, maximumSignificantDigits: 3 });
}

/** A system has the same colour in every plot. */
const SYSTEMS = ['Conclave', 'etcd', 'Redis'];

function colour(name: string, index: number): string {
  return `style="--c:var(--c${SYSTEMS.includes(name) ? SYSTEMS.indexOf(name) : index % COLOURS})"`;
}

const round = (value: number): number => Math.round(10 * value) / 10;

/** Lays out the legend below the title. Returns its elements and the y of its last line. */
function legendOf({ series, quoted = [] }: ReportedPlot): { parts: string[]; bottom: number } {
  let [x, y] = [PADDING, 44];
  const parts = series.map(({ name }, index) => {
    const width = 30 + CHARACTER_WIDTH * name.length;
    if (x > PADDING && x + width > WIDTH) [x, y] = [PADDING, y + LINE_HEIGHT];
    const symbol = quoted.includes(name)
      ? `<circle class="ring" cx="${x + 7}" cy="${y - 4}" r="4"/>`
      : `<path class="line" ${colour(name, index)} d="M${x} ${y - 4}h14"/>`;
    const label = text(name, x + 19, y);
    x += width;
    return symbol + label;
  });
  return { parts, bottom: y };
}

/** Returns an `<svg>` element with the title, the legend and a line per series. */
export function linePlot(plot: ReportedPlot): string {
  const points = plot.series.flatMap((series) => series.points);
  const xs = [...new Set(points.map((point) => point.x))];
  const ys = points.map((point) => point.median);
  const [x, y] = [scaleOf(plot.xScale, xs), scaleOf(plot.yScale, ys)];
  const legend = legendOf(plot);
  const top = legend.bottom + 38;
  const across = (value: number) => round(LEFT + x.position(value) * (RIGHT - LEFT));
  const up = (value: number) => round(BOTTOM - y.position(value) * (BOTTOM - top));
  const middle = 'text-anchor="middle"';
  // If only a few x values were measured, such as 1, 3 and 5 replicas, they are the ticks.
  const isDiscrete = xs.length <= 5 && plot.series.every((it) => it.points.length === xs.length);
  const parts = [
    `<rect class="paper" x="0.5" y="0.5" width="${WIDTH - 1}" height="${HEIGHT - 1}" rx="8"/>`,
    text(plot.title, PADDING, 24, 'class="title"'),
    ...legend.parts,
    text(plot.yLabel, PADDING, top - 14),
    text(plot.xLabel, (LEFT + RIGHT) / 2, HEIGHT - 10, middle),
    ...y.ticks.flatMap((tick) => [
      `<path class="grid" d="M${LEFT} ${up(tick)}H${RIGHT}"/>`,
      text(tickLabel(tick), LEFT - 7, up(tick) + 4, 'text-anchor="end"'),
    ]),
    ...(isDiscrete ? xs : x.ticks).flatMap((tick) => [
      `<path class="grid" d="M${across(tick)} ${top}V${BOTTOM}"/>`,
      text(
        isDiscrete ? tick.toLocaleString('en-US') : tickLabel(tick),
        across(tick),
        BOTTOM + 17,
        middle,
      ),
    ]),
  ];
  if (plot.marker !== undefined) {
    const at = across(plot.marker.x);
    parts.push(`<path class="marker" d="M${at} ${top}V${BOTTOM}"/>`);
    parts.push(text(plot.marker.label, at + 5, top - 5));
  }
  for (const [index, { name, points }] of plot.series.entries()) {
    const isQuoted = plot.quoted?.includes(name) === true;
    const path = points.map((point) => `${across(point.x)} ${up(point.median)}`).join('L');
    const dots = (points.length > DOTS_MAX ? [] : points).map((point) => {
      const place = `cx="${across(point.x)}" cy="${up(point.median)}" r="${isQuoted ? 4 : 3.5}"`;
      const title = `<title>${formatNumber(point.x)}: ${formatNumber(point.median)}</title>`;
      return `<circle class="${isQuoted ? 'ring' : 'dot'}" ${place}>${title}</circle>`;
    });
    const line = isQuoted ? '' : `<path class="line" d="M${path}"/>`;
    parts.push(`<g ${colour(name, index)}>${line}${dots.join('')}</g>`);
  }
  const box = `viewBox="0 0 ${WIDTH} ${HEIGHT}" role="img" aria-label="${escapeXml(plot.title)}"`;
  return `<svg class="plot" ${box}>${parts.join('')}</svg>`;
}

/** Returns the plot as a complete SVG file. */
export function plotFile(plot: ReportedPlot): string {
  const root = `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${HEIGHT}" `;
  const styled = linePlot(plot).replace('<rect', `<style>${PLOT_STYLE}</style><rect`);
  return `${styled.replace('<svg ', root)}\n`;
}
