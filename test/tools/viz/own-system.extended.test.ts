/** A user plays the project of `conclave init`, and a tree of children, with the mouse. */
import type { Page } from 'playwright-core';
import tap, { type Test, test } from 'tap';
import { inChromium, reload, sharedBrowser, waitUntil } from './chromium.js';
import { click } from './controls.js';
import { SHOP, TREE } from './played-trees.js';
import { serve, shows } from './served-system.js';

tap.setTimeout(600_000);

const PLAYGROUND = 'playground app.ts --port 0 --no-open';
const RUN = 'run app.ts --keep --http-port 0';
const MEMBER = '.charts .member-lookup output';

const open = sharedBrowser(tap);
const start = (t: Test, line: string, source: string) =>
  serve(t, line, /http:.*\n/, source, {}, open);

const press = (page: Page, pane: string, hasText: string) =>
  page.locator(pane).locator('.arrow.enabled .label, .event.enabled', { hasText }).first().click();

/** Clicks an arrow of the member's chart. Only the playground sends its event without a dialog. */
async function send(page: Page, line: string, type: string): Promise<void> {
  await press(page, '.charts', type);
  if (line === RUN) await page.click('.send-event .primary');
}

/** Fills the order of a new member, and pays. */
async function pay(page: Page, line: string, key: string): Promise<void> {
  await page.click('.member-lookup > button:text("new key")');
  await shows(page, '.member-lookup input:not([hidden]) ~ output', 'first event');
  await send(page, line, 'add');
  await shows(page, MEMBER, /open.*total 300/);
  await shows(page, '.member-lookup .choices [aria-pressed=true]', key);
  await send(page, line, 'pay');
}

async function answer(page: Page, ...options: string[]): Promise<void> {
  for (const option of options) await click(page, option);
}

async function showsMember(page: Page, key: string, state: RegExp): Promise<void> {
  await click(page, key);
  await shows(page, MEMBER, state);
}

async function sendToFinished(page: Page): Promise<void> {
  await click(page, 'send event');
  await page.click('.send-event .primary');
  await shows(page, '#status.shown', 'order#A is in a final state');
}

/** Returns the labels that the space–time diagram draws in its next frame. */
const laneTexts = (page: Page): Promise<string[]> =>
  page.evaluate(`new Promise((resolve) => {
    const context = document.querySelector('canvas.space-time').getContext('2d');
    const texts = [];
    context.fillText = (...args) => {
      texts.push(args[0]);
      CanvasRenderingContext2D.prototype.fillText.apply(context, args);
      resolve(texts);
    };
    conclave.changed();
  })`);

async function checkRestart(t: Test, page: Page, line: string): Promise<void> {
  await click(page, 'kill');
  await shows(page, '.node.card', 'down');
  await click(page, 'restart');
  await shows(page, '.node.card.up', 'members');
  await page.click('.member-lookup > button:text("new key")');
  for (let total = 300; total <= 3_000; total += 300) {
    await send(page, line, 'add');
    await shows(page, MEMBER, `total ${total}`);
  }
  t.notOk((await laneTexts(page)).includes('down'), 'the outage has left the diagram');
}

test('playground: retries, answers, new keys, a reload and a restart', inChromium, async (t) => {
  const { page, save, stop } = await start(t, PLAYGROUND, SHOP);
  await pay(page, PLAYGROUND, 'A');
  await answer(page, 'accepts');
  await shows(page, '#prompt', 'chooses accepts, and then');
  await reload(page);
  await shows(page, '#prompt', 'chooses accepts, and then');
  await click(page, 'One event back');
  await click(page, 'pause');
  await page.click('#status button:text("Undo")');
  await page.click('#play');
  await shows(page, '#prompt', 'chooses accepts, and then');
  await shows(page, MEMBER, 'charging');
  await answer(page, 'times out');
  await shows(page, '.chart-caption .last', 'attempt 1 of 2 failed: no answer; retry in 1 s');
  await shows(page, '#prompt', 'Play skips to the retry');
  await page.click('#play');
  await answer(page, 'answers');
  await shows(page, MEMBER, /^paid/);
  await sendToFinished(page);
  await pay(page, PLAYGROUND, 'B');
  await answer(page, 'declines', 'answers');
  await shows(page, '.chart-caption .last', 'order#B: charging → open');

  const edit = async (source: string): Promise<void> => {
    await Promise.all([page.waitForEvent('load'), save(source)]);
    await shows(page, '#status', 'Replayed the run');
  };
  const once = SHOP.replace('maxAttempts: 2', 'maxAttempts: 1');
  await edit(once.replace("['accepts', 'declines']", "['declines', 'accepts']"));
  await showsMember(page, 'A', /^unconfirmed/);
  await showsMember(page, 'B', /^open.*paid 0/);
  await edit(once.replace("['accepts', 'declines']", "['approves', 'declines']"));
  await shows(page, '#prompt', 'order#A chooses:');
  await answer(page, 'approves', 'answers');
  await showsMember(page, 'B', /^open.*total 300/);
  await showsMember(page, 'A', /^paid/);
  await checkRestart(t, page, PLAYGROUND);
  await stop();
});

test('run: retries, new keys, a reload and a restart', inChromium, async (t) => {
  const source = SHOP.replace(
    'maxAttempts: 2',
    'maxAttempts: 4, backoff: { initialMs: 900_000 }',
  ).replace('return { id:', "if (input.cents > 300) throw new Error('no answer');\nreturn { id:");
  const { page, stop, printed } = await start(t, RUN, source);
  await pay(page, RUN, 'A');
  await shows(page, MEMBER, /^paid/);
  await sendToFinished(page);
  await shows(page, '.member-lookup .choices', 'A');
  await page.click('.member-lookup > button:text("new key")');
  for (const total of [300, 600]) {
    await send(page, RUN, 'add');
    await shows(page, MEMBER, `total ${total}`);
  }
  await send(page, RUN, 'pay');
  const failure = 'order#B runs charge: attempt 1 of 4 failed: no answer; retry in 15 min';
  await shows(page, '.chart-caption .last', failure);
  await reload(page);
  await shows(page, MEMBER, /charging.*attempt 1 failed: no answer; retry in 1\d min/);
  t.equal(await page.inputValue('.charts .member-lookup input'), 'B');
  t.match(printed().replace(/ +/g, ' '), failure);
  await checkRestart(t, page, RUN);
  await stop();
});

for (const line of [PLAYGROUND, RUN]) {
  test(`${line}: each child has its chart, and takes events`, inChromium, async (t) => {
    const { page, stop } = await start(t, line, TREE);
    const row = (path: string) => `.child-rows [data-child="${path}"]`;
    const play = async (path: string, type: string): Promise<void> => {
      await page.click(row(path));
      await shows(page, '.children .chart-caption b', new RegExp(`^order#A/${path}$`));
      await press(page, '.children', type);
      await shows(page, '.send-event h2', `order#A/${path}`);
      await page.click('.send-event .primary');
    };
    await click(page, 'A');
    await send(page, line, 'place');
    await shows(page, row('jam'), 'picking');
    await shows(page, '.children .timer', /in (1 h|59 min)/);
    for (const path of ['tea', 'milk']) await play(path, 'pick');
    await shows(page, row('milk/payment'), 'waiting');
    await shows(page, '.children .last', 'milk: picking → paying');
    await play('tea/payment', 'confirm');
    if (line === PLAYGROUND) {
      await shows(page, '#prompt', '“charge” of order#A/tea/payment');
      await answer(page, 'times out');
      await shows(page, '.children output', 'attempt 1 failed: no answer');
      await page.click('#play');
      await answer(page, 'answers');
    }
    await shows(page, row('tea'), 'finished in shipped');
    await page.click('.children .badge[data-name="order#A/jam"]');
    await shows(page, '.children .chart-caption b', 'order#A/jam');
    await reload(page);
    await shows(page, '.children .chart-caption b', 'order#A/jam');
    await send(page, line, 'cancel');
    await waitUntil(page, `document.querySelectorAll('.child-rows button').length === 2`);
    await page.click('#tab-events');
    await shows(page, '#panel-events', 'milk is stopped; milk/payment is stopped');
    await stop();
  });
}
