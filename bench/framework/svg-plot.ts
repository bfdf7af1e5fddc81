/**
 * Renders line and bar charts as SVG, for the HTML report and the documentation. The common
 * plotting libraries need a canvas or a DOM, and would add megabytes to the package.
 */
import { escapeXml } from '../../src/tools/charts/xml.js';
import type { ReportedPlot } from './runner.js';
import { formatMedian, formatNumber } from './statistics.js';

/** The palette, and the styles of all plots. A plot has its own background, to suit any page. */
export const PLOT_STYLE = `
:root { --ink: #1d2433; --faint: #566072; --grid: #e3e6ec; --paper: #fff; --peer: #8b95a7;
  --c0: #1f6feb; --c1: #c2510a; --c2: #1a7f37; --c3: #8250df; --c4: #bf3989; --c5: #0f7f8a; }
@media (prefers-color-scheme: dark) { :root { --ink: #e6e9ef; --faint: #a6b0c0; --grid: #2d3542;
  --paper: #161b22; --peer: #737e90; --c0: #58a6ff; --c1: #f0883e; --c2: #3fb950; --c3: #bc8cff;
  --c4: #f778ba; --c5: #39c5cf; } }
.plot { font: 13px system-ui, sans-serif; fill: var(--faint); }
.plot .value { fill: var(--ink); font-size: 12px; }
.plot .paper { fill: var(--paper); stroke: var(--grid); }
.plot .title { fill: var(--ink); font-size: 15px; font-weight: 600; }
.plot .grid { stroke: var(--grid); }
.plot .line { stroke: var(--c); stroke-width: 2; stroke-linejoin: round; fill: none; }
.plot .dot, .plot .bar { fill: var(--c); }
.plot .ring { stroke: var(--ink); stroke-width: 1.5; fill: var(--paper); }
`;

const COLOURS = 6;
const WIDTH = 420;
const HEIGHT = 320;
const BOTTOM = HEIGHT - 46;
const BAR_WIDTH_MAX = 64;
const MIDDLE = 'text-anchor="middle"';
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
  const [first, last] = [Math.ceil(low / step), Math.ceil(high / step)];
  return {
    ticks: Array.from({ length: last - first + 1 }, (_, index) => (first + index) * step),
    position: (value) => (value - low) / (last * step - low),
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

const tickLabel = (value: number): string => value.toLocaleString('en-US');

/** The other systems have the same colour in every plot. Conclave is always the first series. */
function colour(name: string, index: number): string {
  const fixed = /^(tuned )?etcd/.test(name) ? 'peer' : name.startsWith('Redis') ? 'c1' : undefined;
  return `style="--c:var(--${fixed ?? `c${index % COLOURS}`})"`;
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
      : `<circle class="dot" ${colour(name, index)} cx="${x + 7}" cy="${y - 4}" r="5"/>`;
    const label = text(name, x + 19, y);
    x += width;
    return symbol + label;
  });
  return { parts, bottom: y };
}

function xValuesOf({ series }: ReportedPlot): number[] {
  return [...new Set(series.flatMap(({ points }) => points.map(({ x }) => x)))];
}

function yValuesOf({ series }: ReportedPlot): number[] {
  return series.flatMap(({ points }) => points.map(({ median }) => median));
}

/** Draws a group of bars per x value. Each bar shows its value, so there is no y axis. */
function bars(plot: ReportedPlot, top: number): string[] {
  const xs = xValuesOf(plot);
  const highest = Math.max(...yValuesOf(plot)) || 1;
  const groupWidth = (WIDTH - 2 * PADDING) / xs.length;
  const width = Math.min(BAR_WIDTH_MAX, (0.84 * groupWidth) / plot.series.length);
  const centreOf = (x: number): number => PADDING + (xs.indexOf(x) + 0.5) * groupWidth;
  const shapes = plot.series.flatMap(({ name, points }, index) =>
    points.flatMap((point) => {
      const left = centreOf(point.x) + (index - plot.series.length / 2) * width;
      const height = (point.median / highest) * (BOTTOM - top - PADDING);
      const place = `x="${round(left + 2)}" y="${round(BOTTOM - height)}"`;
      const size = `width="${round(width - 4)}" height="${round(height)}" rx="3"`;
      const labelY = round(BOTTOM - height - 6);
      return [
        `<rect class="bar" ${colour(name, index)} ${place} ${size}/>`,
        text(formatMedian(point), round(left + width / 2), labelY, `${MIDDLE} class="value"`),
      ];
    }),
  );
  return [
    `<path class="grid" d="M${PADDING} ${BOTTOM}H${WIDTH - PADDING}"/>`,
    ...xs.map((x) => text(tickLabel(x), round(centreOf(x)), BOTTOM + 17, MIDDLE)),
    ...shapes,
  ];
}

/** Draws the axes and a line per series. */
function lines(plot: ReportedPlot, top: number): string[] {
  const xs = xValuesOf(plot);
  const [x, y] = [scaleOf(plot.xScale, xs), scaleOf(plot.yScale, yValuesOf(plot))];
  // If only a few x values were measured, such as 1, 3 and 5 replicas, they are the ticks.
  const isDiscrete = xs.length <= 5 && plot.series.every((it) => it.points.length === xs.length);
  const xTicks = isDiscrete ? xs : x.ticks;
  const widthOf = (ticks: readonly number[]): number =>
    CHARACTER_WIDTH * Math.max(0, ...ticks.map((tick) => tickLabel(tick).length));
  const left = PADDING + widthOf(y.ticks) + 10;
  const right = WIDTH - PADDING - widthOf(xTicks) / 2;
  const across = (value: number) => round(left + x.position(value) * (right - left));
  const up = (value: number) => round(BOTTOM - y.position(value) * (BOTTOM - top));
  const parts = [
    ...y.ticks.flatMap((tick) => [
      `<path class="grid" d="M${left} ${up(tick)}H${right}"/>`,
      text(tickLabel(tick), left - 7, up(tick) + 4, 'text-anchor="end"'),
    ]),
    ...xTicks.flatMap((tick) => [
      `<path class="grid" d="M${across(tick)} ${top}V${BOTTOM}"/>`,
      text(tickLabel(tick), across(tick), BOTTOM + 17, MIDDLE),
    ]),
  ];
  for (const [index, { name, points }] of plot.series.entries()) {
    const isQuoted = plot.quoted?.includes(name) === true;
    const path = points.map((point) => `${across(point.x)} ${up(point.median)}`).join('L');
    const dots = (points.length > DOTS_MAX ? [] : points).map((point) => {
      const place = `cx="${across(point.x)}" cy="${up(point.median)}" r="${isQuoted ? 4 : 3.5}"`;
      const title = `<title>${formatNumber(point.x)}: ${formatMedian(point)}</title>`;
      return `<circle class="${isQuoted ? 'ring' : 'dot'}" ${place}>${title}</circle>`;
    });
    const line = isQuoted ? '' : `<path class="line" d="M${path}"/>`;
    parts.push(`<g ${colour(name, index)}>${line}${dots.join('')}</g>`);
  }
  return parts;
}

/** Draws a labelled row per series, with a dot at each of its x values. */
function strips(plot: ReportedPlot): string[] {
  const top = 40;
  const x = scaleOf(plot.xScale, xValuesOf(plot));
  const left = PADDING + CHARACTER_WIDTH * Math.max(...plot.series.map(({ name }) => name.length));
  const across = (value: number) => round(left + x.position(value) * (WIDTH - 2 * PADDING - left));
  const grid = x.ticks.flatMap((tick) => [
    `<path class="grid" d="M${across(tick)} ${top}V${BOTTOM}"/>`,
    text(tickLabel(tick), across(tick), BOTTOM + 17, MIDDLE),
  ]);
  const rows = plot.series.map(({ name, points }, index) => {
    const y = round(top + ((index + 0.5) * (BOTTOM - top)) / plot.series.length);
    const dots = points.map((point) => {
      const title = `<title>${formatNumber(point.x)}</title>`;
      const place = `cx="${across(point.x)}" cy="${y}" r="5"`;
      return `<circle class="dot" ${place} opacity="0.7">${title}</circle>`;
    });
    return `${text(name, PADDING, y + 4)}<g ${colour(name, 0)}>${dots.join('')}</g>`;
  });
  return [...grid, ...rows];
}

/** Draws the legend, the label of the y axis and the series. */
function seriesWithLegend(plot: ReportedPlot): string[] {
  const legend = legendOf(plot);
  const top = legend.bottom + 38;
  const series = (plot.kind === 'bars' ? bars : lines)(plot, top);
  return [...legend.parts, text(plot.yLabel, PADDING, top - 14), ...series];
}

/** Returns an `<svg>` element with the title, the legend and the series. */
export function svgPlot(plot: ReportedPlot): string {
  const parts = [
    `<rect class="paper" x="0.5" y="0.5" width="${WIDTH - 1}" height="${HEIGHT - 1}" rx="10"/>`,
    text(plot.title, PADDING, 24, 'class="title"'),
    text(plot.xLabel, WIDTH / 2, HEIGHT - 10, MIDDLE),
    ...(plot.kind === 'strips' ? strips(plot) : seriesWithLegend(plot)),
  ];
  const box = `viewBox="0 0 ${WIDTH} ${HEIGHT}" role="img" aria-label="${escapeXml(plot.title)}"`;
  return `<svg class="plot" ${box}>${parts.join('')}</svg>`;
}
