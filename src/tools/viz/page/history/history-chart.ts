/** Draws the chart of the checker's report. It creates elements only for visible operations. */
import { byId, s } from '../dom.js';
import type { OperationBar, TimeRange } from './key-layout.js';
import type { KeyView } from './key-view.js';

const ROW_HEIGHT = 26;
const AXIS_HEIGHT = 26;
const OVERVIEW_HEIGHT = 34;
const BUCKET_WIDTH = 3;
const CHARACTER_WIDTH = 7.2;
/** With more visible operations, bars have no labels and cannot be focused. */
const DETAILED_MAX = 1200;

/** Converts a time to a horizontal position. */
type Scale = (nanos: number) => number;

const isNarrow = (): boolean => window.innerWidth < 700;
/** The width of the column with the clients' names. */
export const labelWidth = (): number => (isNarrow() ? 56 : 96);

export function drawChart(view: KeyView): void {
  const width = byId('chart').clientWidth;
  drawAxis(view, width);
  drawPlot(view, width);
  drawOverview(view, width);
}

export function focusChosen({ chosen }: KeyView): void {
  byId('plot')
    .querySelector<SVGElement>(`[data-op="${chosen?.index ?? 0}"]`)
    ?.focus();
}

function scaleOf({ from, to }: TimeRange, width: number): Scale {
  const left = labelWidth();
  return (nanos) => left + ((nanos - from) / (to - from)) * (width - left);
}

function fill(id: string, height: number, children: readonly Element[]): void {
  byId(id).setAttribute('height', String(height));
  byId(id).replaceChildren(...children);
}

function truncate(text: string, length: number): string {
  return text.length <= length ? text : `${text.slice(0, length - 1)}…`;
}

/** Returns axis ticks at a step of 1, 2 or 5 times a power of ten. */
function ticks({ from, to }: TimeRange, count: number): number[] {
  const rough = (to - from) / count;
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = Math.max(1, power * ([1, 2, 5].find((factor) => factor * power >= rough) ?? 10));
  const found = [];
  for (let at = Math.ceil(from / step) * step; at <= to; at += step) found.push(at);
  return found.filter((at) => at >= 0);
}

function drawAxis(view: KeyView, width: number): void {
  const x = scaleOf(view.visible, width);
  const count = Math.max(2, Math.floor((width - labelWidth()) / 110));
  const parts = ticks(view.visible, count).flatMap((at) => {
    const label = view.formatTime(at);
    // Keep the last label inside the right edge.
    const middle = Math.min(x(at), width - 4 * label.length);
    return [
      s('path', { d: `M${x(at)} ${AXIS_HEIGHT - 6}v6` }),
      s('text', { x: middle, y: AXIS_HEIGHT - 10, 'text-anchor': 'middle' }, label),
    ];
  });
  fill('axis', AXIS_HEIGHT, parts);
}

function drawPlot(view: KeyView, width: number): void {
  const { rows } = view.layout;
  const x = scaleOf(view.visible, width);
  const left = labelWidth();
  const height = rows.length * ROW_HEIGHT + 8;
  const hadFocus = byId('plot').contains(document.activeElement);
  const background = rows.map((client, row) => {
    const top = row * ROW_HEIGHT;
    const name = truncate(view.key.clients[client] ?? '', isNarrow() ? 6 : 12);
    return s(
      'g',
      {},
      client % 2 === 0 && s('rect', { class: 'row', x: 0, y: top + 4, width, height: ROW_HEIGHT }),
      rows[row - 1] !== client && s('text', { class: 'client', x: 10, y: top + 21 }, name),
    );
  });
  const bars = view.bars.filter((bar) => view.isVisible(bar));
  const parts =
    bars.length <= DETAILED_MAX
      ? [...bars.map((bar) => labelledBar(view, bar, x)), ...linearizationPoints(view, bars, x)]
      : plainBars(bars, x);
  const failedAt = view.failing?.end ?? -Infinity;
  if (failedAt >= view.visible.from && failedAt <= view.visible.to) {
    parts.push(s('path', { class: 'instant', d: `M${x(failedAt)} 0V${height}` }));
  }
  const inner = s('g', { transform: `translate(${-left} 0)` }, ...parts);
  const clipped = s('svg', { x: left, y: 0, width: Math.max(1, width - left), height }, inner);
  fill('plot', height, [...background, clipped]);
  if (hadFocus) focusChosen(view);
}

function boxOf(bar: OperationBar, x: Scale): { left: number; right: number; top: number } {
  const left = x(bar.call);
  return { left, right: Math.max(left + 3, x(bar.shownEnd)), top: bar.row * ROW_HEIGHT + 7 };
}

function labelledBar(view: KeyView, bar: OperationBar, x: Scale): SVGElement {
  const { left, right, top } = boxOf(bar, x);
  const isFailing = bar === view.failing;
  const isUnrelated = view.failing && !bar.isInCore && view.placeOf(bar) === undefined;
  const classes = [
    'op',
    bar.kind,
    bar.end === null && 'open',
    isFailing && 'failing',
    isUnrelated && byId<HTMLInputElement>('dim').checked && 'outside',
    bar === view.current && 'chosen',
  ];
  const end = bar.end === null ? 'unknown' : view.formatTime(bar.end);
  const label = `${view.clientOf(bar)}: ${bar.words}, ${view.formatTime(bar.call)} to ${end}`;
  const textLeft = Math.max(left, labelWidth()) + 6;
  const columns = Math.floor((right - textLeft - 3) / CHARACTER_WIDTH);
  const text = truncate(isFailing ? `✗ ${bar.words}` : bar.words, columns);
  const attributes = {
    class: classes.filter(Boolean).join(' '),
    'data-op': bar.index,
    tabindex: bar.index === (view.chosen?.index ?? 0) ? 0 : -1,
    role: 'img',
    'aria-label': isFailing ? `${label}, no order explains it` : label,
  };
  return s(
    'g',
    attributes,
    s('rect', { x: left, y: top, width: right - left, height: ROW_HEIGHT - 6 }),
    columns >= 3 && s('text', { x: textLeft, y: top + 14 }, text),
  );
}

/** Draws many operations cheaply, as one path per kind. */
function plainBars(bars: readonly OperationBar[], x: Scale): SVGElement[] {
  const paths = { read: '', write: '', remove: '' };
  for (const bar of bars) {
    const { left, right, top } = boxOf(bar, x);
    paths[bar.kind] += `M${left.toFixed(1)} ${top}H${right.toFixed(1)}v20H${left.toFixed(1)}z`;
  }
  return Object.entries(paths).map(([kind, d]) =>
    s('path', { d, style: `fill:var(--${kind});stroke:var(--${kind}-edge)` }),
  );
}

/** Draws a dot where each operation takes effect in the selected order, and connects the dots. */
function linearizationPoints(view: KeyView, bars: readonly OperationBar[], x: Scale): SVGElement[] {
  const places = new Set(bars.flatMap((bar) => view.placeOf(bar) ?? []));
  if (places.size === 0) return [];
  const first = Math.min(...places);
  const current = view.placeOf(view.current) ?? Infinity;
  const points = view.steps.slice(first, Math.max(...places) + 1).map(({ bar, instant }, at) => {
    const { left, right, top } = boxOf(bar, x);
    const cx = Math.min(Math.max(x(instant), left + 2), right - 2);
    return { place: first + at, cx, cy: top + 17 };
  });
  const line = points.map(({ cx, cy }) => `${cx.toFixed(1)} ${cy}`).join('L');
  const dots = points
    .filter(({ place }) => places.has(place))
    .map(({ place, cx, cy }) =>
      s('circle', { class: `point ${place <= current ? 'before' : 'after'}`, cx, cy, r: 3.5 }),
    );
  return [s('path', { class: 'order', d: `M${line}` }), ...dots];
}

/** Draws a histogram of the whole history, with a frame around the visible range. */
function drawOverview({ layout, visible, failing }: KeyView, width: number): void {
  const { from, to } = layout.range;
  const x = scaleOf(layout.range, width);
  const length = Math.max(1, Math.floor((width - labelWidth()) / BUCKET_WIDTH));
  const counts = new Uint32Array(length);
  const bucketOf = (at: number): number => Math.floor(((at - from) / (to - from)) * length);
  for (const { call, end } of layout.bars) {
    for (let at = bucketOf(call); at <= bucketOf(end ?? call); at++) {
      counts[at] = (counts[at] ?? 0) + 1;
    }
  }
  const highest = Math.max(1, ...counts);
  const columns = [...counts].map((count, bucket) => {
    const height = (count / highest) * (OVERVIEW_HEIGHT - 8);
    const left = labelWidth() + bucket * BUCKET_WIDTH;
    return count === 0 ? '' : `M${left} ${OVERVIEW_HEIGHT}v${-height}h2v${height}z`;
  });
  const frame = { x: x(visible.from), width: Math.max(2, x(visible.to) - x(visible.from)) };
  const parts = [
    s('text', { class: 'client', x: 10, y: 21 }, 'all'),
    s('path', { class: 'density', d: columns.join('') }),
    s('rect', { class: 'window', ...frame, y: 1, height: OVERVIEW_HEIGHT - 2 }),
  ];
  if (failing !== undefined) {
    const d = `M${x(failing.end ?? failing.call)} 0V${OVERVIEW_HEIGHT}`;
    parts.push(s('path', { class: 'mark', d }));
  }
  fill('overview', OVERVIEW_HEIGHT, parts);
}
