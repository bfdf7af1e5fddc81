/** Regression tests for using the visualizer with mouse and keyboard. */
import type { Browser, Page } from 'playwright-core';
import tap, { type Test, test } from 'tap';
import { inChromium, openBrowser, openPage, PAGE, reload, waitUntil } from './chromium.js';
import { clickInMenu } from './controls.js';

let browser: Promise<Browser> | undefined;

async function open(t: Test, address = PAGE): Promise<Page> {
  browser ??= openBrowser(tap);
  return openPage(t, await browser, address);
}

const down = '.node.down';

test(
  'keyboard: after a click the space bar plays, and does not click again',
  inChromium,
  async (t) => {
    const page = await open(t);
    await page.keyboard.press('e');
    await page.locator('.node.leader').waitFor();
    await page.locator('.actions [data-do="kill the leader"]').click();
    await page.locator(down).waitFor();
    const acted = () => page.evaluate('conclave.player.session.actions.length');
    t.equal(await acted(), 1);
    await page.keyboard.press(' ');
    await page.locator('#play[aria-pressed="true"]').waitFor();
    await page.keyboard.press(' ');
    await page.locator('#play[aria-pressed="false"]').waitFor();
    t.equal(await acted(), 1, 'nothing else was done');

    await page.locator('.speed').click();
    await page.keyboard.press('1');
    await page.locator('.node.selected').waitFor();
    await page.keyboard.press('Escape');
    await page.locator('.actions [data-do="loss"]').selectOption('10');
    await page.keyboard.press('2');
    await page.locator('.node.selected').waitFor();

    await page.locator('.actions [data-do="kill"], .actions [data-do="restart"]').focus();
    await page.keyboard.press(' ');
    await waitUntil(page, 'conclave.player.session.actions.length === 3');
    t.pass('a button that was focused by keyboard is pressed');
  },
);

test('keyboard: the keyboard focus is kept when a new actor appears', inChromium, async (t) => {
  const page = await open(t);
  await page.keyboard.press('e');
  await page.locator('.node.leader').focus();
  await page.keyboard.press('c');
  await page.evaluate('conclave.player.advance(50_000); conclave.changed()');
  await page.locator('.client', { hasText: 'you' }).waitFor();
  await page.locator('.node.leader:focus').waitFor();
  t.pass('the drawing is another one');
});

test(
  'explanations: clicking an entry or a node shows a one-sentence explanation',
  inChromium,
  async (t) => {
    const page = await open(t);
    await page.keyboard.press('e');
    const leader = (await page.locator('.node.leader').getAttribute('data-actor')) ?? '';
    await page.locator(`.node[data-actor="${leader}"]`).click();
    await page.keyboard.press('i');
    await page.keyboard.press('c');
    await page.evaluate('conclave.player.advance(50_000); conclave.changed()');
    await page.locator('.cluster-pane .why', { hasText: 'cannot reach' }).waitFor();
    await page.locator(`.log-cells [data-actor="${leader}"][data-index]`).last().click();
    const why = page.locator('.logs-pane .why', {
      hasText: `it is on ${leader} only and needs 3 of`,
    });
    await why.waitFor();
    await page.keyboard.press('k');
    await page.locator(`.log-cells .dead[data-actor="${leader}"]`).first().waitFor();
    t.pass('a dead node keeps its log');
  },
);

test('violation: the invariant has a name, and both entries are marked', inChromium, async (t) => {
  const page = await open(t, `${PAGE}#story=figure-8-without`);
  for (let part = 1; part < 5; part++) await page.locator('#story-next').click();
  await page
    .locator('.broken b', { hasText: 'Invariant violated: leader completeness.' })
    .waitFor();
  await page.locator('.log-cells .broken[data-actor="n1"][data-index="2"]').waitFor();
  await page.locator('.log-cells .broken[data-actor="n5"][data-index="2"]').waitFor();
  t.same(await page.locator('.node.broken').count(), 2);
  await page.keyboard.press('Home');
  await page.locator('#broken').waitFor({ state: 'hidden' });
});

test(
  'fits: at 1024×768 nothing is displaced, clipped or too small to read',
  inChromium,
  async (t) => {
    const page = await open(t, `${PAGE}#story=figure-7`);
    await page.setViewportSize({ width: 1024, height: 768 });
    for (let part = 1; part < 5; part++) await page.locator('#story-next').click();
    const heightOf = (place: string) =>
      page.locator(place).evaluate((element) => element.getBoundingClientRect().height);
    const before = await heightOf('svg.cluster');
    await page.keyboard.press('3');
    await page.locator('.cluster-pane .answer.says').waitFor();
    t.equal(await heightOf('svg.cluster'), before, 'the picture stays as it is');
    const isWithin = await page.evaluate('document.documentElement.scrollWidth <= innerWidth');
    t.equal(isWithin, true, 'the page is as wide as its window');
    const logs = page.locator('.log-name');
    t.equal(await logs.count(), 7);
    const bottom = await page
      .locator('.logs-pane')
      .evaluate((it) => it.getBoundingClientRect().bottom);
    const last = await logs.last().evaluate((it) => it.getBoundingClientRect().bottom);
    t.ok(last <= bottom + 1, 'seven logs are in view');
    const smallest = await page.evaluate(
      "Math.min(...[...document.querySelectorAll('svg.cluster text')]" +
        '.map((it) => Number.parseFloat(getComputedStyle(it).fontSize)))',
    );
    t.ok((smallest as number) >= 11, 'words have 11 pixels or more');
  },
);

test('share: a link opens at the same moment, with the same selection', inChromium, async (t) => {
  const page = await open(t);
  await page.keyboard.press('e');
  await page.keyboard.press('m');
  await page.locator('.node.leader').click();
  await page.keyboard.press('.');
  await page.locator('#tab-state').click();
  await page.keyboard.press('ArrowLeft');
  const shown = () => page.locator('.time').textContent();
  await clickInMenu(page, 'Share');
  await page.locator('#status.shown', { hasText: 'send that file too' }).waitFor();
  const other = await open(t, page.url());
  t.equal(await other.locator('.time').textContent(), await shown());
  await other.locator('.node.leader.selected').waitFor();
  await other.locator('.log-cells .chosen').waitFor();
  await other.locator('#tab-state[aria-selected="true"]').waitFor();

  await page.goto(`${PAGE}#story=figure-8`);
  await reload(page);
  await page.locator('#story-next').click();
  await page.locator('.story .source', { hasText: 'part 2 of' }).waitFor();
  await clickInMenu(page, 'Share');
  await waitUntil(page, "location.hash.includes('part=1')");
  const told = await open(t, page.url());
  await told.locator('.story .source', { hasText: 'part 2 of' }).waitFor();
});

test('new run: the Start button starts it', inChromium, async (t) => {
  const page = await open(t);
  await page.locator('.run-title').click();
  await page.locator('dialog.setup button.primary').click();
  await page.locator('#play[aria-pressed="true"]').waitFor();
  t.pass('it plays');
});

test(
  'rewind: an action in the past can be undone, and heal all restarts dead nodes',
  inChromium,
  async (t) => {
    const page = await open(t);
    await page.evaluate('conclave.player.advance(1_500_000); conclave.changed()');
    const hash = () => page.evaluate('conclave.player.session.sim.traceHash()');
    const before = await hash();
    await page.evaluate('conclave.player.seek(900_000); conclave.changed()');
    await page.keyboard.press('1');
    await page.keyboard.press('k');
    await page.locator(down).waitFor();
    t.not(await hash(), before);
    await page.keyboard.press('u');
    await page.locator(down).waitFor({ state: 'detached' });
    t.equal(await hash(), before, 'the run is as it was');

    await page.keyboard.press('2');
    await page.keyboard.press('k');
    await page.locator(down).waitFor();
    await page.keyboard.press('h');
    await page.locator(down).waitFor({ state: 'detached' });
  },
);

test('fits: all text and controls are visible at a violation', inChromium, async (t) => {
  const page = await open(t, `${PAGE}#story=figure-8-without`);
  await page.setViewportSize({ width: 1024, height: 768 });
  const chartTop = () =>
    page.locator('.chart-sheet').evaluate((it) => it.getBoundingClientRect().top);
  const before = await chartTop();
  await page.keyboard.press('Home');
  t.equal(await chartTop(), before, 'the chart does not move when the text above it changes');
  await page.keyboard.press('End');
  for (let part = 1; part < 5; part++) await page.locator('#story-next').click();
  await page.locator('.log-cells .broken[data-actor="n1"]').click();
  await page.locator('.logs-pane .why', { hasText: 'n5 has a different entry 2' }).waitFor();
  const hidden = await page.evaluate(`
    [...document.querySelectorAll('#broken > *, .logs-pane .why, .beat.now, .claims li')]
      .filter((it) => {
        const { top, bottom } = it.getBoundingClientRect();
        const frame = it.closest('#broken, .beats, .answer').getBoundingClientRect();
        const isCut = it.scrollHeight > it.clientHeight + 1 && it.matches('.why');
        return isCut || top < frame.top - 1 || bottom > frame.bottom + 1;
      })
      .map((it) => it.textContent)`);
  t.same(hidden, []);

  await page.setViewportSize({ width: 390, height: 844 });
  const topOf = (place: string) =>
    page.locator(place).evaluate((it) => it.getBoundingClientRect().top);
  t.ok((await topOf('svg.cluster')) < (await topOf('.transport')), 'a telephone shows the picture');
});
