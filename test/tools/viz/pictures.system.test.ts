/** The pictures of the example job and the example store, and their lessons, in a browser. */
import type { Page } from 'playwright-core';
import tap, { type Test } from 'tap';
import { firstOrRest, repeatTest, scaledTest, test } from '../../repeats.js';
import { inChromium, PAGE, sharedBrowser } from './chromium.js';
import { advance, advanceUntil, click } from './controls.js';

const openPage = sharedBrowser(tap);

async function open(t: Test, tab: string): Promise<Page> {
  const page = await openPage(t);
  await click(page, tab);
  return page;
}

/** Waits until the part of the picture has the text. */
const shows = (page: Page, id: string, text: string | RegExp) =>
  page.locator(`[data-id="${id}"]`, { hasText: text }).waitFor();

/** The picture shrinks its font until it fits. */
const FONT_PIXELS = "parseFloat(document.querySelector('.board').style.fontSize)";

const PHONES = [
  { width: 390, height: 844 },
  { width: 375, height: 667 },
];

/** The states that have a corner below the fold, outside the chart's pane, or under a notice. */
const HIDDEN_STATES = `(async () => {
  scrollTo(0, 0);
  for (let frame = 0; frame < 4; frame++) await new Promise(requestAnimationFrame);
  const notice = document.querySelector('.status.shown')?.getBoundingClientRect().top ?? Infinity;
  return [...document.querySelectorAll('g.state[data-badges]')].filter((state) => {
    const { left, top, right, bottom } = state.getBoundingClientRect();
    const corners = [document.elementFromPoint(left, top), document.elementFromPoint(right, bottom)];
    return bottom > notice || corners.some((it) => !it?.closest('svg.chart'));
  }).map(({ dataset }) => dataset.state);
})()`;

test('a killed worker’s task runs again, and the totals stay right', inChromium, async (t) => {
  const page = await open(t, 'Task lifecycle');
  await advance(page, 5_000);
  await shows(page, 'map 1 output', 'Achase 1Bcats 1mice 1');
  await page.click('button[data-id="map 2"]');
  await click(page, 'kill a worker');
  await advance(page, 1_000);
  await shows(page, 'map 2', 'w3 lostw2 working');
  await page.locator('.coordinator', { hasText: /coordinator \d of 3 maps done/ }).waitFor();
  await advance(page, 20_000);
  await shows(page, 'reduce 0', 'chase [1, 1, 1]dogs [1]');
  await shows(page, 'reduce 1 output', 'cats 2mice 2owls 1');
  t.equal(await page.locator('.picture .wrong').count(), 0);
});

test('the shard migration starts a move by itself', inChromium, async (t) => {
  const page = await open(t, 'Shard migration');
  await advanceUntil(page, 'shard 0 in group 1', 'offered');
  await page.locator('#now', { hasText: /shard 0 is moving to group 2/i }).waitFor();
});

test('a write to a moving shard is served, waits, and is redirected', inChromium, async (t) => {
  const page = await open(t, 'Shard migration');
  await shows(page, 'shard 0 in 1', 'ann teabob rice');
  await click(page, 'move a shard');
  await advanceUntil(page, 'shard 0 in group 1', 'offered');
  await click(page, 'write');
  await advanceUntil(page, 'shard 0 in group 1', 'frozen');
  await shows(page, 'you', 'add jam to ann: donegroup 1: served');
  await click(page, 'kill leader of group 2');
  await click(page, 'write');
  await advance(page, 150);
  await shows(page, 'you', 'add egg to ann: waitinggroup 1: redirected');
  await shows(page, 'group 2 head', 'no leader');
  await shows(page, 'shard 2 in 2', 'offline');
  await advance(page, 4_000);
  await shows(page, 'you', /learned: shard 0 in group 2.*done.*group 2: served/);
  await shows(page, 'shard 0 in 2', 'ann tea jam eggbob rice');
  t.equal(await page.locator('.replicas').count(), 0);
  await page.click('[data-id="group 2 head"]');
  await shows(page, 'group 2', /g2n1.*g2n2.*g2n3/);
  t.equal(await page.locator('.replicas .faulty').count(), 1);
  t.equal(await page.locator('.arrows .request').count(), 1);
  await page.click('[data-id="shard 0 in 2"]');
  await click(page, 'move to group 1');
  await advanceUntil(page, 'shard 0 in group 1', 'serving');
  await shows(page, 'shard 0 in 2', 'data deleted');
  await page.locator('.arrows .request').waitFor({ state: 'detached' });
  await page.click('.run-title');
  await page.getByText('example data').waitFor();
  t.notMatch(await page.textContent('dialog[open]'), /check only carts/);
});

/** For each part of a lesson, the element that first appears in it. */
const LESSONS = {
  'Task lifecycle': ['.input', '.worker', '.files', '', '', '', '.lists', '.totals', 'svg.chart'],
  'Shard migration': ['.cart', '.you', '.copy.installing', '', '.copy.frozen', '', 'svg.chart', ''],
};

for (const [tab, added] of firstOrRest(Object.entries(LESSONS))) {
  scaledTest(`${tab}: its lesson shows each thing when it introduces it`, inChromium, async (t) => {
    const page = await open(t, tab);
    await page.setViewportSize({ width: 375, height: 667 });
    // The first click dismisses the offer to a new visitor.
    await page.click('h1');
    await click(page, 'Lesson');
    for (const [at, selector] of added.entries()) {
      if (at > 0) await page.keyboard.press('ArrowRight');
      await page.getByText(`part ${at + 1} of ${added.length}`).waitFor();
      if (selector !== '') await page.locator(`${selector}:visible`).first().waitFor();
      const later = [...added.slice(at + 1).filter(Boolean), '.actions', '#logs'];
      t.same(await page.locator(later.map((it) => `${it}:visible`).join()).allTextContents(), []);
      t.ok((await page.evaluate<number>(FONT_PIXELS)) >= 10, `part ${at + 1} is readable`);
    }
    await page.keyboard.press('ArrowLeft');
    await page.getByText(`part ${added.length - 1} of`).waitFor();
    await page.click('#play');
    await page.getByText(`part ${added.length} of`).waitFor();
  });
}

repeatTest(
  'a lesson cuts neither its earlier text nor the chart’s caption',
  inChromium,
  async (t) => {
    const page = await open(t, 'Task lifecycle');
    await page.setViewportSize({ width: 1280, height: 720 });
    await page.goto(`${PAGE}#story=mapreduce-basics&part=9`);
    const last = page.locator('.chart-caption .last', { hasText: '(attempt finishes)' });
    const [caption, pane] = [await last.boundingBox(), await page.locator('.side').boundingBox()];
    t.ok(caption && pane && caption.x + caption.width <= pane.x + pane.width, 'the caption fits');
    const scrolled = await page.evaluate<number>("document.querySelector('.beats').scrollTop");
    const tops = "[...document.querySelectorAll('.beat')].map((it) => it.offsetTop)";
    const starts = await page.evaluate<number[]>(tops);
    t.ok(
      scrolled > 0 && starts.some((top) => Math.abs(top - scrolled) <= 1),
      'a part is at the top',
    );
  },
);

repeatTest('on a phone, each tab has its statechart on the first screen', inChromium, async (t) => {
  const page = await open(t, 'Raft roles');
  for (const [tab, state] of [
    ['Raft roles', 'role.leader'],
    ['Task lifecycle', 'done'],
    ['Shard migration', 'frozen'],
  ] as const) {
    await click(page, tab);
    await page.locator(`g.state[data-state="${state}"]`).waitFor();
    for (const size of PHONES) {
      await page.setViewportSize(size);
      t.same(await page.evaluate(HIDDEN_STATES), [], `${tab}, ${size.width}×${size.height}`);
    }
  }
});

test('the chart and the story after the lesson show details on request', inChromium, async (t) => {
  const page = await open(t, 'Raft roles');
  await page.locator('g.state[data-state="role.leader"]').waitFor();
  t.notMatch(await page.textContent('svg.chart'), /↻|\[\+\]/);
  for (const name of ['Menu', 'Details']) await click(page, name);
  await page.locator('svg.chart', { hasText: 'detector [+]' }).waitFor();
  t.match(await page.textContent('.chart-key'), /↻.*\[\+\]/);
  await page.goto(`${PAGE}#story=election`);
  await page.getByText('part 1 of').waitFor();
  t.equal(await page.locator('#tabs:visible, #space-time:visible').count(), 0);
  await click(page, 'more panes');
  t.equal(await page.locator('#tabs:visible, #space-time:visible').count(), 2);
});
