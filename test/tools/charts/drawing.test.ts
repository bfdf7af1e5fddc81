/** The content of a drawing, and the conventions of its layout. */
import { test } from 'tap';
import { lengthOf, type Rect } from '../../../src/tools/charts/geometry.js';
import {
  chartModel,
  drawMachine,
  layoutOverview,
  overviewOf,
  overviewSvg,
  toJson,
} from '../../../src/tools/charts/index.js';
import type { OverviewOptions } from '../../../src/tools/charts/overview.js';
import { layoutForWindow } from '../../../src/tools/charts/overview-layout.js';
import { machineOf, trip } from './large-machines.js';
import { hiddenIn } from './layout-defects.js';
import { order, player } from './sample-machines.js';

const game = machineOf('game', {
  initial: 'playing',
  on: { CHAT: {}, QUIT: '.over' },
  states: {
    playing: { on: { MOVE: {}, PASS: 'playing', PAUSE: 'paused' } },
    paused: {},
    over: {},
  },
});

/** Returns the text of each label, and the transitions that the label identifies. */
function labelsOf(svg: string): Record<string, unknown> {
  const labels = [...svg.matchAll(/data-transitions="(.*?)".*?>([^<]*)<\/text>/g)];
  return Object.fromEntries(
    labels.map(([, ids = '', text]) => [text, JSON.parse(ids.replaceAll('&quot;', '"'))]),
  );
}

test('charts: every transition has a label, even if it changes no state', async (t) => {
  const expected = {
    CHAT: [['', 0]],
    QUIT: [['', 1]],
    MOVE: [['playing', 0]],
    PASS: [['playing', 1]],
    PAUSE: [['playing', 2]],
  };
  t.same(labelsOf(await drawMachine(game)), expected);
  t.same(labelsOf(await drawMachine(game, { view: 'full' })), expected);
});

test('charts: a long list of events is folded with a count, and can be unfolded', async (t) => {
  const keypad = machineOf('keypad', {
    on: Object.fromEntries([...'ABCDEFGHI'].map((it) => [it, {}])),
  });
  const draw = async (options: OverviewOptions) =>
    overviewSvg(await layoutOverview(overviewOf(chartModel(keypad), options)));
  const keysIn = (svg: string) => Object.keys(labelsOf(svg)).join('');
  t.equal(keysIn(await draw({})), 'ABCDE');
  t.match(await draw({}), /data-fold="" aria-expanded="false".*\+ 4 more events/);
  t.equal(keysIn(await draw({ unfold: [''] })), 'ABCDEFGHI');
  t.equal(keysIn(await drawMachine(keypad, { view: 'expanded' })), 'ABCDEFGHI');
});

test('charts: any state can be collapsed', async (t) => {
  const { states, arrows } = overviewOf(chartModel(trip), { expand: true, collapse: ['planning'] });
  t.same(
    states.map(({ path }) => path),
    ['planning', 'Booked'],
  );
  t.same(
    arrows.map(({ id }) => id),
    ['planning>Booked:onDone'],
  );
});

test('charts: an anonymous guard shows the expression that it returns', async (t) => {
  for (const [source, text] of [
    ['guard: ({ context }) =>\n context.count > 0', 'context.count > 0'],
    ['guard:e=>e.list.some(x=>x)', 'e.list.some(x=>x)'],
    ['guard({ event }) {\n // Why.\n return event.ok; }', 'event.ok'],
    ['guard: function (it) { return (0, _rules.isPaid)(it); }', 'isPaid(it)'],
    [`guard: () => ${'a'.repeat(49)}`, `${'a'.repeat(48)}…`],
    ['guard: () => { const ok = true; return ok; }', 'guard'],
    ['guard: function isReady() { return true; }', 'isReady'],
  ]) {
    const model = chartModel(
      machineOf('m', { on: { GO: new Function(`return { ${source} }`)() } }),
    );
    t.equal(model.root.transitions[0]?.guard, text);
    t.match(toJson(model), /"type": "(guard|isReady)"/, 'the export has only the name');
  }
});

test("charts: a parent's transition is one arrow from the parent's border", async (t) => {
  const layout = await layoutOverview(overviewOf(chartModel(game)));
  const { y, height } = layout.states.find(({ path }) => path === '') as Rect;
  const quits = layout.arrows.filter(({ label }) => label.lines[0] === 'QUIT');
  t.same(
    quits.map(({ points: [start] }) => start?.y === y || start?.y === y + height),
    [true],
  );
  t.same(hiddenIn(layout), []);
});

test('charts: no sibling is above or to the left of an initial state', async (t) => {
  for (const machine of [order, player, trip]) {
    const { states, overview } = await layoutOverview(overviewOf(chartModel(machine)));
    const boxOf = (path: string) => states.find((it) => it.path === path) as Rect;
    for (const { path, parent } of overview.states.filter(({ isInitial }) => isInitial)) {
      const { x, y } = boxOf(path);
      const siblings = overview.states
        .filter((it) => it.parent === parent)
        .map((it) => boxOf(it.path));
      t.same(
        siblings.filter((it) => it.x + it.width < x || it.y + it.height < y),
        [],
        path,
      );
    }
  }
});

test('charts: regions that differ only in their text get the same arrangement', async (t) => {
  const region = (event: string) => ({
    initial: 'a',
    states: { a: { on: { [event]: 'b' } }, b: { on: { [event]: 'c' } }, c: {} },
  });
  const regions = { short: region('GO'), long: region('CONTINUE_'.repeat(4)) };
  const model = chartModel(machineOf('m', { type: 'parallel', states: regions }));
  const { states } = await layoutOverview(overviewOf(model));
  const rowsOf = (key: string): number[] => {
    const ys = states.filter(({ path }) => path.startsWith(`${key}.`)).map(({ y }) => y);
    return ys.map((y) => ys.filter((it) => it < y).length);
  };
  t.same(rowsOf('long'), rowsOf('short'));
});

test('charts: a long way back becomes a short arrow that names its target', async (t) => {
  const { arrows } = await layoutOverview(overviewOf(chartModel(trip)));
  t.same(
    arrows.filter(({ points }) => lengthOf(points) > 850).map(({ id }) => id),
    [],
  );
  t.match(arrows.flatMap(({ label }) => label.lines).join(' '), '→ Choosing Destination');
});

test('an arrow has its event, its guard and the start of its description', async (t) => {
  const PAY = { guard: 'hasFunds', target: 'paid', description: 'As in\nthe app. '.repeat(9) };
  const config = { initial: 'open', states: { open: { on: { PAY } }, paid: {} } };
  const wordsOf = async (meta: object): Promise<string> => {
    const svg = await drawMachine(machineOf('till', { ...config, meta }));
    return (
      svg
        .match(/[^>]*(?=<\/text>)/g)
        ?.filter(Boolean)
        .join(' ') ?? ''
    );
  };
  t.match(await wordsOf({}), /PAY \[hasFunds] “(As in the app\. ?){4}…”$/);
  t.match(await wordsOf({ labels: 'descriptions' }), /^open paid As in the app/);
});

test('a layout for a wide window is drawn larger than the usual one', async (t) => {
  const overview = overviewOf(chartModel(player));
  const size = { width: 1200, height: 300 };
  const scaleOf = (it: typeof size) => Math.min(size.width / it.width, size.height / it.height);
  t.ok(scaleOf(layoutForWindow(overview, size)) > scaleOf(await layoutOverview(overview)));
});
