/** Draws generated machines, and the largest machines of many shapes. */
import * as fc from 'fast-check';
import { test } from 'tap';
import type { AnyStateMachine } from 'xstate';
import { contains, inflated, type Point, type Rect } from '../../../src/tools/charts/geometry.js';
import {
  chartModel,
  drawMachine,
  layoutChart,
  layoutOverview,
  type OverviewLayout,
  overviewOf,
  overviewSvg,
  toSvg,
} from '../../../src/tools/charts/index.js';
import { arrowsDrawn } from '../../../src/tools/charts/overview-layout.js';
import { machineOf, SHAPES, trip } from './large-machines.js';
import { hiddenIn, hiddenInFullView } from './layout-defects.js';

const EVENTS = ['GO', 'CANCEL', '支払い完了', 'the customer has confirmed the delivery address'];

const STATE = fc.record({
  /** The number of open parents that end before this state. */
  closes: fc.constantFrom(0, 0, 0, 0, 1, 2),
  kind: fc.constantFrom('leaf', 'leaf', 'leaf', 'leaf', 'leaf', 'compound', 'parallel'),
  name: fc.constantFrom('s', 'v1.', 'Waiting for the payment '),
  transitions: fc.array(
    fc.record({
      event: fc.constantFrom(...EVENTS),
      /** The distance to the target. Null is the last state, which gives shared transitions. */
      step: fc.oneof(fc.nat(2), fc.nat(100), fc.constant(null)),
    }),
    { maxLength: 4 },
  ),
});

interface Node {
  type?: 'parallel';
  initial?: string;
  readonly states: Record<string, Node>;
}

const MACHINES = fc
  .tuple(fc.array(STATE, { minLength: 1, maxLength: 70, size: 'max' }), fc.boolean())
  .map(([states, isFlat]) => {
    const open: Node[] = [{ states: {} }];
    for (const [at, { closes, kind, name, transitions }] of states.entries()) {
      open.length = Math.max(1, open.length - closes);
      const on = transitions.map(({ event, step }) => {
        const target = step === null ? states.length - 1 : (at + step) % states.length;
        // Without `reenter`, a transition to the same state is listed inside the state.
        return [event, { target: `#n${target}`, reenter: at % 2 === 0 }];
      });
      const type = kind === 'parallel' && { type: kind };
      const node = { id: `n${at}`, on: Object.fromEntries(on), states: {}, ...type };
      const parent = open.at(-1) as Node;
      parent.states[name + at] = node;
      if (parent.type === undefined) parent.initial ??= name + at;
      if (kind !== 'leaf' && !isFlat) open.push(node);
    }
    return { ...open[0] };
  });

async function defectsOf(machine: AnyStateMachine): Promise<string[]> {
  const model = chartModel(machine);
  const [overview, full] = [await layoutOverview(overviewOf(model)), await layoutChart(model)];
  const wide = [overview, full].filter(({ width, height }) => width > Math.max(920, 2.1 * height));
  return [
    ...hiddenIn(overview),
    ...misleadingIn(overview),
    ...hiddenInFullView(full).map((it) => `full view: ${it}`),
    ...wide.map(({ width, height }) => `${width} by ${height}`),
    ...((overviewSvg(overview) + toSvg(full)).match(/NaN|undefined|Infinity/) ?? []),
  ];
}

/** Lists the arrows that are missing, or that neither touch nor name one of their ends. */
function misleadingIn(layout: OverviewLayout): string[] {
  const groups = arrowsDrawn(layout);
  const keys = new Map(layout.overview.states.map(({ path, key }) => [path, key]));
  let missing = layout.overview.arrows.length - groups.flat().length;
  const wrong = layout.arrows.filter(({ points, label, sharedBy }, at) => {
    const { from = '', to = '', inheritedFrom } = groups[at]?.[0] ?? {};
    const text = label.lines.join('').replaceAll(' ', '');
    const omitted = /^…and(\d+)more$/.exec(text);
    if (omitted !== null) missing -= Number(omitted[1]) - 1;
    const shows = (path: string, end: Point): boolean => {
      const box = layout.states.find((it) => it.path === path) as Rect;
      const isOnBorder = contains(inflated(box, 3), end) && !contains(inflated(box, -3), end);
      return (
        isOnBorder || text.includes((keys.get(path) ?? layout.overview.name).replaceAll(' ', ''))
      );
    };
    const hasSource = sharedBy !== undefined || shows(inheritedFrom ?? from, points[0] as Point);
    return !hasSource || (omitted === null && !shows(to, points.at(-1) as Point));
  });
  return [
    ...wrong.map(({ id }) => `the ends of ${id}`),
    ...(missing ? [`${missing} missing`] : []),
  ];
}

test('charts: a generated machine has all its arrows, and no states or labels overlap', async (t) => {
  const property = fc.property(MACHINES, async (config) => {
    const defects = await defectsOf(machineOf('generated', config));
    if (defects.length > 0) throw new Error(defects.join('\n'));
  });
  await t.resolves(fc.assert(property, { numRuns: Number(process.env['SEEDS'] ?? 15) }));
});

for (const [name, shape] of Object.entries(SHAPES)) {
  test(`charts: 500 states in the shape '${name}' wrap and do not overlap`, async (t) => {
    t.same(await defectsOf(machineOf(name, shape(500))), []);
  });
}

test('charts: a workflow with three parallel regions fits the width of a screen', async (t) => {
  t.same(await defectsOf(trip), []);
  t.ok((await layoutOverview(overviewOf(chartModel(trip)))).width < 1400);
});

test('charts: every format takes a dense machine of 500 states', async (t) => {
  const machine = machineOf('dense', SHAPES.dense(500));
  for (const format of ['html', 'mermaid', 'dot', 'scxml', 'json'] as const) {
    t.ok((await drawMachine(machine, { format })).includes('E499_39'), format);
  }
});
