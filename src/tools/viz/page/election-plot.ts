/** Plots the cumulative distribution of election times. A click opens the nearest election. */
import { type Curve, type Election, electionLink, millisText } from '../model/election-curve.js';
import { LOST_SHAPE, SHAPES } from './colours.js';
import { h, s, setText } from './dom.js';

export interface PlottedCurve {
  readonly curve: Curve;
  readonly colour: string;
}

interface Point extends PlottedCurve {
  readonly election: Election;
  readonly x: number;
  readonly y: number;
}

const MARGIN = { left: 44, right: 18, top: 14, bottom: 42 };
/** Each election in this slowest share of a curve gets a dot. */
const TAIL_SHARE = 0.01;
/** The pointer selects an election up to this many pixels away. */
const REACH = 28;
const TICK_SPACING = 44;
/** The share of the elections at each of the paper's published times. */
const PAPER_SHARES = { min: 0, median: 0.5, p90: 0.9, p99: 0.99, max: 1 } as const;
const HINT = 'Click a curve or a dot to replay that election.';

export class ElectionPlot {
  readonly #svg = s('svg', { role: 'img', 'aria-label': 'The distribution of election times' });
  readonly #cursor = s('circle', { class: 'cursor', r: 0 });
  readonly #hint = h('p', { class: 'hint' }, HINT);
  readonly element = h('div', { class: 'election-plot' }, this.#svg, this.#hint);
  #points: Point[] = [];

  constructor() {
    this.#svg.addEventListener('pointermove', (event) => this.#highlight(this.#nearest(event)));
    this.#svg.addEventListener('pointerleave', () => this.#highlight(undefined));
    this.#svg.addEventListener('click', (event) => {
      const point = this.#nearest(event);
      if (point !== undefined) location.hash = electionLink(point.curve.experiment, point.election);
    });
  }

  draw(curves: readonly PlottedCurve[]): void {
    const { width, height } = this.#svg.getBoundingClientRect();
    const scale = scaleOf(curves, width, height);
    this.#points = [];
    const drawn = curves.map((it) => this.#drawCurve(it, scale));
    this.#svg.replaceChildren(...axesOf(scale), ...drawn, this.#cursor);
  }

  #drawCurve({ curve, colour }: PlottedCurve, { x, y, right }: Scale): SVGElement {
    const { elections, finished, paper } = curve;
    const points = elections.slice(0, finished).map((election, at) => {
      return { curve, colour, election, x: x(election.ms), y: y((at + 1) / elections.length) };
    });
    const steps = points.map((it) => `H${it.x.toFixed(1)}V${it.y.toFixed(1)}`).join('');
    const start = `M${points[0]?.x ?? MARGIN.left} ${y(0)}`;
    const group = s(
      'g',
      { style: `color: ${colour}` },
      s('path', { class: 'cdf', d: start + steps }),
    );
    for (const it of points.slice(-Math.ceil(TAIL_SHARE * finished)))
      group.append(s('circle', { cx: it.x, cy: it.y, r: 3 }));
    const unfinished = elections[finished];
    if (unfinished !== undefined) {
      // The curve ends below 100%, and a cross stands for the unfinished elections.
      const end = { x: right, y: y(finished / elections.length) };
      const d = `M${points.at(-1)?.x ?? MARGIN.left} ${end.y}H${right}`;
      group.append(s('path', { class: 'unfinished', d }), symbol('cdf', LOST_SHAPE, end));
      points.push({ curve, colour, election: unfinished, ...end });
    }
    for (const [name, share] of Object.entries(PAPER_SHARES)) {
      const ms = paper?.[name as keyof typeof PAPER_SHARES];
      if (ms !== undefined) group.append(symbol('paper', SHAPES.probe, { x: x(ms), y: y(share) }));
    }
    this.#points.push(...points);
    return group;
  }

  #nearest({ clientX, clientY }: MouseEvent): Point | undefined {
    const { left, top } = this.#svg.getBoundingClientRect();
    let nearest: Point | undefined;
    let least = REACH;
    for (const point of this.#points) {
      const distance = Math.hypot(left + point.x - clientX, top + point.y - clientY);
      if (distance > least) continue;
      nearest = point;
      least = distance;
    }
    return nearest;
  }

  #highlight(point: Point | undefined): void {
    this.#svg.style.cursor = point === undefined ? '' : 'pointer';
    this.#cursor.setAttribute('r', point === undefined ? '0' : '7');
    if (point === undefined) {
      setText(this.#hint, HINT);
      return;
    }
    const { seed, ms } = point.election;
    this.#cursor.setAttribute('transform', `translate(${point.x} ${point.y})`);
    this.#cursor.style.color = point.colour;
    const time = Number.isFinite(ms) ? `took ${millisText(ms)} ms` : 'did not finish';
    setText(this.#hint, `The election of seed ${seed} ${time}. Click to replay it.`);
  }
}

type Scale = ReturnType<typeof scaleOf>;

/** The time axis is logarithmic. Its ends are round numbers, so that it rarely moves. */
function scaleOf(curves: readonly PlottedCurve[], width: number, height: number) {
  const times = curves.flatMap(({ curve: { elections, finished, paper, experiment } }) => {
    const measured = [elections[0]?.ms, elections[finished - 1]?.ms, paper?.min, paper?.max];
    return [experiment.minMs, ...measured].filter((ms): ms is number => Number.isFinite(ms));
  });
  if (times.length === 0) times.push(100, 1000);
  const round = Array.from({ length: 12 }, (_, power) => {
    return [1, 2, 5].map((digit) => (digit * 10 ** power) / 10);
  }).flat();
  const fromMs = round.findLast((ms) => ms < Math.min(...times)) ?? 0.1;
  const toMs = round.find((ms) => ms > Math.max(...times)) ?? Math.max(...times);
  const right = width - MARGIN.right;
  const bottom = height - MARGIN.bottom;
  const decadePixels = (right - MARGIN.left) / Math.log10(toMs / fromMs);
  const isCrowded = decadePixels * Math.log10(2) < TICK_SPACING;
  return {
    right,
    bottom,
    ticks: round.filter((ms, at) => ms >= fromMs && ms <= toMs && (!isCrowded || at % 3 === 0)),
    x: (ms: number) => MARGIN.left + decadePixels * Math.log10(ms / fromMs),
    y: (share: number) => bottom - share * (bottom - MARGIN.top),
  };
}

function axesOf({ x, y, right, bottom, ticks }: Scale): SVGElement[] {
  const columns = ticks.flatMap((ms) => [
    s('path', { class: 'grid', d: `M${x(ms)} ${MARGIN.top}V${bottom}` }),
    s('text', { x: x(ms), y: bottom + 18 }, ms < 1000 ? `${ms} ms` : `${ms / 1000} s`),
  ]);
  const rows = [0, 0.25, 0.5, 0.75, 1].flatMap((share) => [
    s('path', { class: 'grid', d: `M${MARGIN.left} ${y(share)}H${right}` }),
    s('text', { class: 'percent', x: MARGIN.left - 8, y: y(share) + 4 }, `${100 * share}%`),
  ]);
  const title = { x: (MARGIN.left + right) / 2, y: bottom + 36 };
  return [...columns, ...rows, s('text', title, 'share of elections finished, by simulated time')];
}

function symbol(kind: string, d: string, at: { x: number; y: number }): SVGElement {
  return s('path', { class: kind, d, transform: `translate(${at.x} ${at.y})` });
}
