/** A beginner's path through the visualizer: the first story, the levels, and single messages. */
import type { Page } from 'playwright-core';
import tap, { type Test } from 'tap';
import { basics } from '../../../src/tools/viz/stories/basics.js';
import { storiesOf } from '../../../src/tools/viz/stories/index.js';
import { LEVELS } from '../../../src/tools/viz/stories/levels.js';
import { firstOrAll, HAS_REPEATS, repeatTest, scaledTest, test } from '../../repeats.js';
import { inChromium, PAGE, reload, sharedBrowser } from './chromium.js';
import { advance, click, clickInMenu } from './controls.js';

const ATTACHED = { state: 'attached' } as const;

const open = sharedBrowser(tap);

/** The steps of each level: a node or a button to click, or simulated milliseconds to wait. */
const CLICKS: Readonly<Record<string, string>> = {
  'power-cut': 'n2, kill, 200, restart',
  'network-outage': 'n1, isolate',
  'missed-write': 'n3, kill, n1, propose, 200, kill, n3, restart, 200, time out',
  'two-leaders': 'split in two, n1, propose, 1000, reconnect',
  'late-message': 'propose, next message, next message, next message, delay 1 s, propose',
  blackout:
    'n1, kill, n2, kill, n3, kill, 100, restart, n2, restart, Jump, To the next election, Jump, leader, read',
  'missing-words': '5000, delete map output, 20000',
  'extra-words': '3500, map 1, kill a worker, 20000',
  'vanished-item': 'move a shard, next stage, next stage, next stage, next stage, write',
  'double-order': 'shard 0, drop replies, write, 200, move to group 2, 1000, heal all',
};

async function perform(page: Page, step: string): Promise<void> {
  if (/^\d+$/.test(step)) await advance(page, Number(step));
  else if (/^n\d$/.test(step)) await page.click(`.node[data-actor="${step}"] .name`);
  else if (/^(map|shard) \d$/.test(step)) await page.click(`button[data-id^="${step}"]`);
  else if (step === 'leader') await page.click('.node.leader .name');
  else await click(page, step);
}

const CONTROLS = ':is(button, a[href], input, select, summary, [role="button"]):visible';

/** For each part of the lesson, x on the three nodes, and the elements that first appear in it. */
const LESSON: readonly (readonly [x: string, ...added: string[]])[] = [
  ['000'],
  ['000', '.node :text("follower")'],
  ['000', '.countdown', '.legend :text("vote request")'],
  ['000', '.node :text("term")'],
  ['000', '#logs', '.legend :text("entries")'],
  ['111', '#logs .key'],
  ['?11'],
  ['?22'],
  ['222'],
];

async function checkLessonPart(t: Test, page: Page, at: number): Promise<void> {
  const [x, ...added] = LESSON[at] ?? [];
  for (const it of added) await page.locator(`${it}:visible`).first().waitFor();
  const values = await page.locator('.node :text("x = ")').allTextContents();
  t.equal(values.join('').replaceAll('x = ', ''), x, `x in part ${at + 1}`);
  const later = LESSON.slice(at + 1).flatMap((it) => it.slice(1));
  const hidden = [...later, '.chart', 'canvas', '.actions'].map((it) => `${it}:visible`);
  t.same(await page.locator(hidden.join()).allTextContents(), []);
  t.ok((await page.locator(CONTROLS).count()) <= 20);
}

test('the first screen has at most 30 controls around its statechart', inChromium, async (t) => {
  const page = await open(t);
  await page.getByText('New to Raft?').waitFor();
  await page.keyboard.press('Tab');
  t.equal(await page.textContent(':focus'), 'Take the first lesson');
  await advance(page, 1000);
  await page.locator('.log-cells .entry').first().waitFor();
  // The states and arrows in the drawing are buttons too, so that the keyboard can inspect them.
  const controls = await page.locator(`${CONTROLS}:not(svg.chart *)`).allTextContents();
  t.ok(controls.length <= 30, `${controls.length} controls: ${controls}`);

  await page.press('#menu-button', 'Enter');
  await page.keyboard.press('Tab');
  t.equal(await page.textContent(':focus'), 'Share');
  await page.keyboard.press('Escape');
  t.ok(await page.isHidden('#menu'));
});

test('the key/value tab puts and gets, and marks an outdated copy', inChromium, async (t) => {
  const page = await open(t);
  const request = async (name: string, reply: string): Promise<void> => {
    await click(page, name);
    await advance(page, 200);
    await page.locator('.replies', { hasText: reply }).waitFor();
  };
  await click(page, 'Key/value');
  await page.locator('.node.follower').first().click();
  await page.press('[data-do="isolate"]', 'Enter');
  await page.locator('[data-do="reconnect"]:focus').waitFor();
  await page.getByLabel('value', { exact: true }).fill('<b>red');
  await request('put', 'put color=<b>red: done');
  await request('get', 'get color: "<b>red"');
  await page.getByLabel('key', { exact: true }).fill('café');
  await page.getByLabel('value', { exact: true }).fill('crème');
  await request('put', 'put café=crème: done');
  await page.locator('.store tr', { hasText: /café.*crème/ }).waitFor();
  await page.locator('.log-cells title', { hasText: 'café=crème' }).first().waitFor(ATTACHED);
  await page.keyboard.press('s');
  await reload(page);
  await page.locator('.store .differs', { hasText: 'blue' }).waitFor();
  t.equal(await page.locator('.store td', { hasText: '<b>red' }).count(), 2);
  await click(page, 'Raft roles');
  await page.locator('svg.chart').waitFor();
});

test('a first visit offers the first story, which leads to the next', inChromium, async (t) => {
  const page = await open(t);
  await click(page, 'Take the first lesson');
  for (let part = 1; part <= basics.parts.length; part++) {
    await page.getByText(`part ${part} of`).waitFor();
    await checkLessonPart(t, page, part - 1);
    await page.click('#story-next');
  }
  await page.locator('.story h2', { hasText: 'Leader election' }).waitFor();
  await page.locator('svg.chart').waitFor();
  await page.goto(PAGE);
  await page.locator('.node').first().waitFor();
  t.equal(await page.getByText('New to Raft?').count(), 0, 'a second visit has no offer');
});

repeatTest(
  'a reload, an undo and a closed lesson show what the user had',
  inChromium,
  async (t) => {
    const page = await open(t);
    const says = (selector: string, hasText: string) =>
      page.locator(selector, { hasText }).waitFor();
    const actions = () =>
      page.evaluate<string[]>(
        'conclave.player.session.actions.map((it) => it.action.request.type)',
      );
    await click(page, 'Shard migration');
    await advance(page, 1000);
    await says('.card.controller', 'configuration 2');
    await click(page, 'Take the first lesson');
    await page.click('#story-next');
    await says('.story', 'part 2 of');
    await reload(page);
    await says('.story', 'part 2 of');
    for (const key of ['Home', 'h']) await page.keyboard.press(key);
    await page.click('#status button');
    await page.click('#story-next');
    await says('.story', 'part 3 of');
    t.ok(await page.evaluate('conclave.story.isUnmodified'));
    await click(page, 'Close the story');
    t.same(await actions(), ['move'], 'the tab has begun its move');
    await reload(page);
    await advance(page, 1000);
    await click(page, 'group 2 leaves');
    await advance(page, 1000);
    await click(page, 'group 1 leaves');
    await advance(page, 1000);
    await says('#status', 'group 1 leaves: refused: no group would be left');
    await click(page, 'group 2 joins');
    await advance(page, 1000);
    await says('[data-do]', 'group 2 leaves');
    await click(page, 'move a shard');
    // This is the second click of a double click, after the toolbar has changed.
    await page.locator('[data-do="write"]').dispatchEvent('click', { detail: 2 });
    t.same((await actions()).slice(-2), ['join', 'move']);

    await click(page, 'Raft roles');
    const [trace] = await Promise.all([
      page.waitForEvent('download'),
      clickInMenu(page, 'Save trace'),
    ]);
    await page.click('.run-title');
    await page.getByLabel('nodes', { exact: true }).fill('1');
    await click(page, 'Start');
    await page.keyboard.press('Space');
    await says('#play', 'Play');
    await reload(page);
    t.match(await page.textContent('.run-title'), /· 1 node$/);
    await page.setInputFiles('input[type="file"]', await trace.path());
    await says('.run-title', '5 nodes');
    await reload(page);
    t.match(await page.textContent('.run-title'), /5 nodes/);

    await click(page, 'Raft roles');
    for (const name of ['kill the leader', 'split in two']) {
      await advance(page, 1000);
      await click(page, name);
    }
    await advance(page, 2000);
    await says('#now', 'leads term 3');
  },
);

scaledTest('the last story leads to the levels, and clicks solve each', inChromium, async (t) => {
  const page = await open(t, `${PAGE}#story=${storiesOf('Raft').at(-1)?.id}&part=99`);
  await page.emulateMedia({ reducedMotion: 'no-preference' });
  await click(page, 'Find the bug');
  for (const { id, title, setup, answer } of firstOrAll(LEVELS)) {
    await page.locator('.story h2', { hasText: title }).waitFor();
    t.notOk(await page.evaluate('conclave.isPlaying'), `${id} waits for its reader`);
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
  const page = await open(t, `${PAGE}#level=two-leaders`);
  const actions = () =>
    page.evaluate('conclave.player.session.actions.map((it) => it.action.type)');
  for (const key of 'ndnw') await page.keyboard.press(key);
  await advance(page, 500);
  await page.keyboard.press('s');
  await reload(page);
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
