/** A beginner's path through the visualizer: the first story, the levels, and single messages. */
import type { Browser, Page } from 'playwright-core';
import tap, { type Test, test } from 'tap';
import { basics } from '../../../src/tools/viz/stories/basics.js';
import { STORIES } from '../../../src/tools/viz/stories/index.js';
import { LEVELS } from '../../../src/tools/viz/stories/levels.js';
import { firstOrAll, HAS_REPEATS } from '../../repeats.js';
import { inChromium, openBrowser, openPage, PAGE } from './chromium.js';
import { advance, click } from './controls.js';

let browser: Promise<Browser> | undefined;

async function open(t: Test, hash = ''): Promise<Page> {
  browser ??= openBrowser(tap);
  return openPage(t, await browser, PAGE + hash);
}

/** The steps of each level: a node or a button to click, or simulated milliseconds to wait. */
const CLICKS: Readonly<Record<string, string>> = {
  'power-cut': 'n2, kill, 200, restart',
  'network-outage': 'n1, isolate',
  'missed-write': 'n3, kill, n1, propose, 200, kill, n3, restart, 200, time out',
  'two-leaders': 'split in two, n1, propose, 1000, reconnect',
  'late-message': 'propose, next message, next message, next message, delay 1 s, propose',
  blackout:
    'n1, kill, n2, kill, n3, kill, 100, restart, n2, restart, To the next election, leader, read',
};

async function perform(page: Page, step: string): Promise<void> {
  if (/^\d+$/.test(step)) await advance(page, Number(step));
  else if (/^n\d$/.test(step)) await page.click(`.node[data-actor="${step}"] .name`);
  else if (step === 'leader') await page.click('.node.leader .name');
  else await click(page, step);
}

test('a first visit offers the first story, which leads to the next', inChromium, async (t) => {
  const page = await open(t);
  await click(page, 'Take the first lesson');
  for (let part = 1; part <= basics.parts.length; part++) {
    await page.getByText(`part ${part} of`).waitFor();
    await page.click('#story-next');
  }
  await page.locator('.story h2', { hasText: 'Leader election' }).waitFor();
  await page.goto(PAGE);
  await page.locator('.node').first().waitFor();
  t.equal(await page.getByText('New to Raft?').count(), 0, 'a second visit has no offer');
});

test('the last story leads to the levels, and clicks solve each', inChromium, async (t) => {
  const page = await open(t, `#story=${STORIES.at(-1)?.id}&part=99`);
  await click(page, 'Find the bug');
  for (const { id, title, setup, answer } of firstOrAll(LEVELS)) {
    await page.locator('.story h2', { hasText: title }).waitFor();
    const text = (await page.locator('header, main').allTextContents()).join();
    t.notOk(text.includes(`${setup.bug}`) || text.includes(answer.wrong), `${id} hides its bug`);
    for (const step of CLICKS[id]?.split(', ') ?? []) await perform(page, step);
    await advance(page, 2000);
    await page.getByText('You found the bug').waitFor();
    t.same(await page.locator('.level code').allTextContents(), [answer.wrong, answer.right]);
    await page.click('.story .primary');
  }
  if (HAS_REPEATS) await page.locator('.story').waitFor({ state: 'hidden' });
});

test('a level keeps its message faults through a link and an undo', inChromium, async (t) => {
  const page = await open(t, '#level=two-leaders');
  const actions = () =>
    page.evaluate('conclave.player.session.actions.map((it) => it.action.type)');
  for (const key of 'ndnw') await page.keyboard.press(key);
  await advance(page, 500);
  await page.keyboard.press('s');
  await page.reload();
  await page.locator('.cluster .message').last().click();
  await click(page, 'drop');
  const expected = ['jump', 'dropMessage', 'delayMessage', 'dropMessage'];
  t.same(await actions(), expected);
  for (const key of ['Home', 'h', 'u']) await page.keyboard.press(key);
  t.same(await actions(), expected);
  t.equal(await page.textContent('.run-title'), 'find the bug');
  await page.click('.run-title');
  t.equal(await page.getByLabel('injected bug').inputValue(), '');
});
