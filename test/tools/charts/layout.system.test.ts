import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'tap';
import { type Element, xml2js } from 'xml-js';
import { CHARTS } from '../../../machines/charts.js';
import { moverMachine } from '../../../machines/shards/mover.js';
import { transitionLabel } from '../../../src/runtime/chart-model/labels.js';
import { targetsOf } from '../../../src/runtime/chart-model/model.js';
import { boundsOf, encloses } from '../../../src/tools/charts/geometry.js';
import {
  type ChartLayout,
  chartModel,
  drawMachine,
  layoutChart,
  layoutOverview,
  overviewOf,
  overviewSvg,
  statesOf,
  toSvg,
} from '../../../src/tools/charts/index.js';
import { hiddenIn, hiddenInFullView } from './layout-defects.js';
import { ring, SAMPLES } from './sample-machines.js';

const DOCS = new URL('../../../../docs/charts/', import.meta.url);
/** The visualizer's pane. Text of 12 pixels may shrink to 11. */
const PANE = { width: (640 * 12) / 11, height: (380 * 12) / 11 };

interface Rectangle {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
}

for (const model of [...CHARTS, ...SAMPLES].map((it) => chartModel(it))) {
  test(`charts: the overview of ${model.name} hides no text`, async (t) => {
    const layout = await layoutOverview(overviewOf(model, { expand: true }));
    t.same(hiddenIn(layout), []);
    t.same(uncoloured(overviewSvg(layout)), []);
  });

  test(`charts: the full view of ${model.name} has one transition per line, and no overlaps`, async (t) => {
    const layout = await layoutChart(model);
    t.same(
      layout.states.map(({ state }) => state.path).sort(),
      statesOf(model.root)
        .map(({ path }) => path)
        .sort(),
      'every state has its place',
    );
    t.same(hiddenInFullView(layout), []);
    if (CHARTS.some(({ name }) => name === model.name)) t.same(crossed(layout), []);
    const drawn = layout.edges.flatMap(({ label }) => {
      // An indented line continues the line above it.
      return label?.lines.join('\n').replaceAll('\n\u00a0\u00a0', ' ').split('\n') ?? [];
    });
    const leaving = statesOf(model.root).flatMap(({ transitions }) =>
      transitions.flatMap((it) => targetsOf(it).map(() => transitionLabel(it))),
    );
    t.same(drawn.sort(), leaving.sort(), 'every transition is one line on an edge');
    t.ok(layout.edges.every(({ points }) => points.length >= 2));
    t.same(uncoloured(toSvg(layout)), []);
  });
}

for (const { name, machine } of CHARTS) {
  test(`charts: the documentation shows the current overview of ${name}`, async (t) => {
    const picture = readFileSync(new URL(`${name}.svg`, DOCS), 'utf8');
    const advice = "docs/charts is stale: run 'npm run charts:docs' and look at it";
    t.ok(picture === (await drawMachine(machine, { name })), advice);
  });
}

test('charts: the three main overviews fit the pane with space for badges', async (t) => {
  for (const chart of CHARTS.filter(({ name }) => ['raft', 'task', 'shard'].includes(name))) {
    const layout = await layoutOverview(overviewOf(chartModel(chart)), { badges: true });
    const { width, height, states } = layout;
    const size = `${chart.name} is ${width} by ${height}`;
    t.ok(width > height && width <= PANE.width && height <= PANE.height, size);
    t.same(hiddenIn(layout), []);
    t.ok(states.every((it) => it.isFrame || (it.badges && encloses(it, it.badges))));
  }
});

test('charts: the overview of a long cycle of states hides no text', async (t) => {
  t.same(hiddenIn(await layoutOverview(overviewOf(chartModel(ring)))), []);
});

test('charts: an arrow between two children stays inside their parent', async (t) => {
  const overview = overviewOf(chartModel(moverMachine));
  const { states, arrows } = await layoutOverview(overview);
  const frame = states.find(({ path }) => path === 'leading') as Rectangle;
  const inner = arrows.filter(({ id }) => /^leading\.\w+>leading\./.test(id));
  t.ok(inner.length > 0);
  for (const { id, points, label } of inner)
    t.ok(encloses(frame, boundsOf([...points, label])), id);
});

test('charts: the documentation has pictures of charts that exist, and no others', async (t) => {
  const names = readdirSync(DOCS).filter((name) => name.endsWith('.svg'));
  t.same(names.sort(), CHARTS.map(({ name }) => `${name}.svg`).sort());
});

/** Elements that would be black or invisible in viewers without style sheets or CSS variables. */
function uncoloured(svg: string): string[] {
  const shapes = elementsOf(xml2js(svg) as Element).filter(({ name = '' }) =>
    ['rect', 'path', 'circle', 'text'].includes(name),
  );
  const plain = shapes.filter(({ attributes }) =>
    /^(none|#[0-9a-f]{6})$/.test(String(attributes?.['fill'])),
  );
  const odd = shapes.filter((it) => !plain.includes(it));
  const variables = svg.match(/var\(.*?\)/g) ?? [];
  return [...variables, ...odd.map(({ name, attributes }) => `${name} ${attributes?.['class']}`)];
}

function elementsOf(element: Element): Element[] {
  return [element, ...((element.elements ?? []) as Element[]).flatMap(elementsOf)];
}

/** Groups whose words an edge goes through. */
function crossed({ states, edges }: ChartLayout): string[] {
  const groups = states.filter(({ state }) => state.path !== '' && state.states.length > 0);
  const lines = edges.flatMap(({ points }) =>
    points.slice(1).map((to, at): Rectangle => {
      const from = points[at] ?? to;
      const [x, y] = [Math.min(from.x, to.x), Math.min(from.y, to.y)];
      return { x, y, width: Math.abs(from.x - to.x) + 1, height: Math.abs(from.y - to.y) + 1 };
    }),
  );
  return groups.flatMap(({ state, box, x, y }) => {
    // An edge may begin or end at the rim.
    const words = { x: x + 2, y: y + 2, width: box.width - 4, height: box.height - 4 };
    return lines.some((line) => overlap(line, words)) ? [state.path] : [];
  });
}

function overlap(a: Rectangle, b: Rectangle): boolean {
  const slack = 0.5;
  return (
    a.x + a.width > b.x + slack &&
    b.x + b.width > a.x + slack &&
    a.y + a.height > b.y + slack &&
    b.y + b.height > a.y + slack
  );
}
