/** A small time-series plot of one quantity, with vertical lines for elections and faults. */
import type { Micros } from '../../../../actors/ports.js';
import type { Mark } from '../model/marks.js';
import { SLOT_MICROS } from '../model/stats.js';
import { s } from './dom.js';

const WIDTH = 560;
const HEIGHT = 44;
const HEAD = 15;

export interface Series {
  readonly name: string;
  readonly unit: string;
  /** One value per interval of `SLOT_MICROS`. Undefined where there is no data. */
  readonly values: readonly (number | undefined)[];
}

export function plot(series: Series, endAt: Micros, marks: readonly Mark[]): SVGSVGElement {
  const { name, unit, values } = series;
  const known = values.flatMap((value) => value ?? []);
  const max = Math.max(1e-9, ...known);
  const x = (at: Micros) => ((at / Math.max(1, endAt)) * WIDTH).toFixed(1);
  const y = (value: number) => (HEAD + HEIGHT * (1 - value / max)).toFixed(1);
  const points = values.flatMap((value, at) => {
    const middle = Math.min(endAt, (at + 0.5) * SLOT_MICROS);
    return value === undefined ? [] : [`${x(middle)} ${y(value)}`];
  });
  const last = known.at(-1);
  const words = `${last === undefined ? '–' : round(last)} ${unit}, max ${round(max)}`;
  return s(
    'svg',
    {
      class: 'plot',
      viewBox: `0 0 ${WIDTH} ${HEAD + HEIGHT + 2}`,
      role: 'img',
      'aria-label': `${name}: ${words}`,
    },
    s('path', { class: 'floor', d: `M0 ${HEAD + HEIGHT}H${WIDTH}` }),
    ...marks.map(({ at, kind }) =>
      s('path', { class: `at ${kind}`, d: `M${x(at)} ${HEAD}V${HEAD + HEIGHT}` }),
    ),
    s('path', { class: 'curve', d: points.length === 0 ? '' : `M${points.join('L')}` }),
    s('text', { x: 0, y: 10, class: 'name' }, name),
    s('text', { x: WIDTH, y: 10, class: 'now' }, known.length === 0 ? '' : words),
  );
}

function round(value: number): string {
  return value >= 100 ? String(Math.round(value)) : String(Number(value.toPrecision(2)));
}
