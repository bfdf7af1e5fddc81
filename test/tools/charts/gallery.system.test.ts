/** The gallery, and through it the chart viewer, by mouse, keyboard and touch. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import tap, { type Test } from 'tap';
import { raftMachine } from '../../../machines/raft/machine.js';
import { chartModel, toGallery } from '../../../src/tools/charts/index.js';
import { repeatTest, test } from '../../repeats.js';
import { runHere } from '../cli/in-process.js';
import { inChromium, openBrowser, reload, waitUntil } from '../viz/chromium.js';
import { click, isInView } from '../viz/controls.js';
import { MARKUP, odd } from './sample-machines.js';

const TEXT_SIZE_MIN = 11;
const SHEET = "document.querySelector('.chart-sheet')";
const FULL_VIEW = '.chart:not(.overview)';

let browser: Promise<Browser> | undefined;

async function newPage(t: Test, options: BrowserContextOptions = {}): Promise<Page> {
  browser ??= openBrowser(tap);
  const page = await (await browser).newPage(options);
  t.teardown(() => page.close());
  return page.on('pageerror', (error) => t.fail(error.message));
}

async function open(t: Test, options?: BrowserContextOptions): Promise<Page> {
  const page = await newPage(t, options);
  page.on('request', (request) => t.fail(`requests ${request.url()}`));
  await page.setContent(await toGallery([chartModel(raftMachine), chartModel(odd)]));
  await page.locator('.chart').waitFor();
  return page;
}

const state = (path: string): string => `.state[data-state="${path}"]`;
const details = (page: Page) => page.locator('.chart-details code').allTextContents();
const boxOf = async (page: Page, selector = '.chart') =>
  (await page.locator(selector).boundingBox()) ?? { x: NaN, y: NaN, width: NaN, height: NaN };

test('gallery: the mouse inspects, expands, zooms, pans and fits', inChromium, async (t) => {
  const page = await open(t);
  await page.locator('.label', { hasText: 'wins majority' }).click();
  t.same(await details(page), ['always [hasVotes]']);
  t.equal(await page.locator('.event, .fold, .region.collapsed').count(), 0, 'details on request');
  await click(page, 'details');
  await page.click('[data-fold="role"]');
  await page.locator('.event', { hasText: 'votersSurveyed' }).click();
  t.same(await details(page), ['votersSurveyed / adoptSurvey']);
  await click(page, 'expand all');
  await page.click(`${state('membership.joint')} .title`);
  await click(page, 'collapse membership');
  await page.locator(`${state('membership')}.collapsed`).waitFor();
  await click(page, 'full view');
  const whole = await boxOf(page, FULL_VIEW);
  t.ok(await isInView(page, state('role.follower')), 'the full view opens on the initial state');

  await page.mouse.move(600, 400);
  await page.keyboard.down('Control');
  await page.mouse.wheel(0, -100);
  await page.keyboard.up('Control');
  await waitUntil(page, `${SHEET}.scrollHeight > ${1.2 * whole.height}`);
  const zoomed = await boxOf(page);
  const drift = (400 - whole.y) * (zoomed.height / whole.height) - (400 - zoomed.y);
  t.ok(Math.abs(drift) < 2, 'the point under the mouse stays in place');
  await page.mouse.down();
  await page.mouse.move(600, 300, { steps: 3 });
  await page.mouse.up();
  t.equal(Math.round(zoomed.y - (await boxOf(page)).y), 100);
  t.notOk(await page.isVisible('.chart-details'), 'a drag selects nothing');
  await click(page, 'Fit the whole chart');
  t.ok(await isInView(page, '.chart'));

  await page.locator('nav button').last().click();
  const section = page.locator('main > section').last();
  await section.locator('.state:not([data-state=""]) .title').first().click();
  t.equal(await section.locator('h3').textContent(), MARKUP);
  t.equal(await page.locator('img').count(), 0, 'markup in a name stays text');
});

test('gallery: the keyboard opens, searches, zooms, pans and fits', inChromium, async (t) => {
  const page = await open(t);
  const { keyboard } = page;
  await page.press(state('role.leader'), 'Enter');
  t.ok((await details(page)).includes('heartbeatTimer [lacksQuorum] → role.follower'));
  await keyboard.press('Enter');
  await page.locator(`${state('role.leader')}:not(.collapsed):focus`).waitFor();
  await keyboard.type('/transferring');
  t.ok(await page.isVisible(`${state('role.leader.transferring')}.found`));
  await page.fill('input', 'JOINT');
  await keyboard.press('Enter');
  await page.locator(`${state('membership.joint')}.inspected`).waitFor();
  t.ok(await isInView(page, '.inspected'), 'a search opens the state that hides its match');

  await page.getByRole('button', { name: 'full view' }).press('Enter');
  await page.press(`${FULL_VIEW} .label[data-to="role.leader"]`, 'Space');
  t.same(await details(page), ['always [hasVotes]']);
  await keyboard.press('Escape');
  await keyboard.press('0');
  t.ok(await isInView(page, '.chart'));
  const { width } = await boxOf(page);
  await keyboard.type('+++-');
  t.equal(((await boxOf(page)).width / width).toFixed(2), '1.69');
  const top = await page.evaluate(`${SHEET}.scrollTop`);
  await keyboard.press('ArrowDown');
  await waitUntil(page, `${SHEET}.scrollTop > ${top}`);
});

repeatTest('gallery: fits a phone, where fingers open, zoom and pan', inChromium, async (t) => {
  const page = await open(t, { viewport: { width: 390, height: 844 }, hasTouch: true });
  const scale = (await boxOf(page)).width / Number(await page.getAttribute('.chart', 'width'));
  t.ok(await isInView(page, '.chart'));
  t.ok(12 * scale >= TEXT_SIZE_MIN, `the scale is ${scale}`);
  t.equal(await page.evaluate('document.documentElement.scrollWidth'), 390);
  await page.tap(`${state('role.leader')} .title`);
  await page.getByRole('button', { name: 'open' }).tap();
  await page.locator(state('role.leader.transferring')).waitFor();

  const session = await page.context().newCDPSession(page);
  /** Each frame has the x position of every finger. */
  const gesture = async (...frames: number[][]): Promise<void> => {
    for (const [at, frame] of frames.entries()) {
      const touchPoints = frame.map((x, id) => ({ x, y: 500, id }));
      const type = at === 0 ? 'touchStart' : 'touchMove';
      await session.send('Input.dispatchTouchEvent', { type, touchPoints });
    }
    await session.send('Input.dispatchTouchEvent', { type: 'touchEnd', touchPoints: [] });
  };
  const { width } = await boxOf(page);
  await gesture([150, 250], [125, 275], [100, 300]);
  await waitUntil(page, `Math.abs(${SHEET}.scrollWidth - ${2 * width}) < 2`);
  const left = await page.evaluate(`${SHEET}.scrollLeft`);
  await gesture([100], [150], [200]);
  await waitUntil(page, `${SHEET}.scrollLeft < ${left}`);
});

repeatTest(
  'gallery: a reload keeps the view, and the playground link works',
  inChromium,
  async (t) => {
    const out = join(t.testdir(), 'my charts');
    await runHere(['charts', 'raft', 'task', '--format', 'html', '--out', out]);
    const page = await newPage(t);
    await page.goto(`${pathToFileURL(join(out, 'index.html'))}#task`);
    await click(page, 'full view');
    await page.locator(`#task ${FULL_VIEW}`).waitFor();
    await click(page, 'Zoom the chart in');
    const before = await boxOf(page);
    await reload(page);
    t.same(await boxOf(page), before);
    await page.getByRole('link', { name: 'Playground' }).click();
    await page.locator('svg.cluster').waitFor();
  },
);
