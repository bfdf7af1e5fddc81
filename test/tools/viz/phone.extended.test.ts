/** The visualizer on a phone, which has a small screen and no keyboard. */
import type { Browser, Page } from 'playwright-core';
import tap, { type Test, test } from 'tap';
import { STORIES } from '../../../src/tools/viz/stories/index.js';
import { inChromium, openBrowser, openPage, PAGE } from './chromium.js';

const PORTRAIT = { width: 375, height: 667 };
const LANDSCAPE = { width: 844, height: 390 };
const CONTROLS =
  'body:not([data-picture]) :is(svg.cluster, .node .disk), ' +
  'body[data-picture]:is(:not(.in-lesson), .before-chart) .picture, .transport .main button:not([hidden]), .scrub, .speed';

let browser: Promise<Browser> | undefined;

async function open(t: Test, hash: string, size = PORTRAIT): Promise<Page> {
  browser ??= openBrowser(tap);
  const page = await openPage(t, await browser, PAGE + hash);
  t.teardown(() => page.close());
  await page.setViewportSize(size);
  return page;
}

/** Returns the elements that have an edge off the screen, scrolled away or under another pane. */
function obscured(page: Page, selector: string): Promise<string[]> {
  return page.evaluate(`(async () => {
    for (let frame = 0; frame < 3; frame++) await new Promise(requestAnimationFrame);
    return [...document.querySelectorAll('${selector}')].filter((it) => {
      const { left, right, top, bottom } = it.getBoundingClientRect();
      const [x, y] = [(left + right) / 2, (top + bottom) / 2];
      const edges = [[left + 1, y], [right - 1, y], [x, top + 1], [x, bottom - 1]];
      const owner = it.closest('svg') ?? it;
      return edges.some((point) => !owner.contains(document.elementFromPoint(...point)));
    }).map((it) => it.outerHTML.slice(0, 60));
  })()`);
}

for (const size of [PORTRAIT, LANDSCAPE]) {
  const name = `phone, ${size.width}×${size.height}`;
  test(`${name}: every part of a story fits with its cluster`, inChromium, async (t) => {
    const page = await open(t, '', size);
    // The offer of a lesson covers the scrubber until the first click.
    await page.click('h1');
    t.same(
      await obscured(page, `${CONTROLS}, .jumps > button, #menu-button, .topics button`),
      [],
      'without a story',
    );
    for (const { id, title, parts } of STORIES) {
      await page.goto(`${PAGE}#story=${id}`);
      for (let part = 1; part <= parts.length; part++) {
        if (part > 1) await page.dispatchEvent('#story-next', 'click');
        await page.locator('.story', { hasText: title }).getByText(`part ${part} of`).waitFor();
        const logs = id.startsWith('figure-8') ? ', .log-scroller' : '';
        const shown = `${CONTROLS}, .beat.now p, .story button${logs}`;
        t.same(await obscured(page, shown), [], `${id}, part ${part}`);
      }
      t.equal(await page.evaluate('document.documentElement.scrollWidth'), size.width);
    }
  });
}

test('phone: every action that a story asks for works without keys', inChromium, async (t) => {
  const page = await open(t, '#story=election&part=1');
  await page.getByText('part 2 of').waitFor();
  await page.click('.node[data-actor="n3"]');
  await page.click('[data-do="kill"]');
  await page.click('#story-next');
  await page.getByText('no longer matches the story').waitFor();
  await page.getByRole('button', { name: 'Restart story' }).click();
  await page.getByText('part 1 of').waitFor();
  t.equal(await page.locator('.node.down, .diverged').count(), 0);

  await page.click('#step-back');
  await page.click('[data-do="split in two"]');
  await page.getByRole('button', { name: 'Undo' }).click();
  await page.getByText('The previous run is restored.').waitFor();

  await page.goto(`${PAGE}#story=straggler`);
  await page.getByText('Select a worker').waitFor();
  await page.locator('.node[data-actor*="worker"]').first().click();
  await page.locator('#panel-chart', { hasText: /worker/ }).waitFor();
});

test('phone: a run names its limit of events, and offers a new run', inChromium, async (t) => {
  const page = await open(t, '');
  await page.evaluate('conclave.player.advance(1e12); conclave.changed()');
  await page.getByText('the limit of 600,000 events').waitFor();
  t.same(await obscured(page, '.run-end > *'), []);
  await page.locator('.run-end').getByRole('button', { name: 'New run' }).click();
  await page.getByRole('button', { name: 'Start', exact: true }).click();
  await page.locator('.run-end').waitFor({ state: 'hidden' });
});
