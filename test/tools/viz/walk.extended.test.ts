/**
 * A walkthrough of the visualizer at 1024×768: why a proposal to an isolated leader does not
 * commit, Figure 8 without the commit rule, and sharing a link to the violation.
 */
import type { Browser, Page } from 'playwright-core';
import tap, { type Test, test } from 'tap';
import { inChromium, openBrowser, openPage, PAGE, waitUntil } from './chromium.js';
import { clickInMenu, jumpTo } from './controls.js';

let browser: Promise<Browser> | undefined;

async function open(t: Test, address = PAGE): Promise<Page> {
  browser ??= openBrowser(tap);
  const page = await openPage(t, await browser, address);
  await page.setViewportSize({ width: 1024, height: 768 });
  return page;
}

const goOn = (page: Page) => page.evaluate('conclave.player.advance(50_000); conclave.changed()');

async function tellsWhy(page: Page): Promise<void> {
  const sentence = /Entry 2 \(x=1\) is not committed: it is on n\d only and needs 3 of 5/;
  await page.locator('.logs-pane .why', { hasText: sentence }).waitFor();
}

/** Opening the URL shows the violation, with the same entry selected. */
async function isSeenByOthers(t: Test, page: Page): Promise<void> {
  await waitUntil(page, "location.hash.includes('event=')");
  const other = await open(t, page.url());
  await other
    .locator('.broken b', { hasText: 'Invariant violated: leader completeness.' })
    .waitFor();
  await other.locator('.story .source', { hasText: 'part 5 of 5' }).waitFor();
  await other.locator('.log-cells .chosen[data-actor="n1"][data-index="2"]').waitFor();
  t.equal(await other.locator('.time').textContent(), await page.locator('.time').textContent());
}

test('walkthrough: by mouse', inChromium, async (t) => {
  const page = await open(t);
  await jumpTo(page, 'election');
  const leader = page.locator('.node.leader');
  await leader.click();
  await page.locator('.actions [data-do="isolate"]').click();
  await page.locator('.actions [data-do="propose"]').click();
  await goOn(page);
  await page.locator('.log-cells [data-index="2"]').click();
  await tellsWhy(page);

  await page.locator('#stories').click();
  await page.locator('.story-choice', { hasText: 'Figure 8, without the rule' }).click();
  for (let part = 1; part < 5; part++) {
    await page.locator('.story .source', { hasText: `part ${part} of 5` }).waitFor();
    await page.locator('#story-next').click();
  }
  await page.locator('.log-cells .broken[data-actor="n1"]').click();
  await clickInMenu(page, 'Share');
  await isSeenByOthers(t, page);
});

test('walkthrough: by keyboard', inChromium, async (t) => {
  const page = await open(t);
  const press = async (...keys: readonly string[]) => {
    for (const key of keys) await page.keyboard.press(key);
  };
  await press('e');
  const leader = await page.locator('.node.leader').getAttribute('data-actor');
  await press(leader?.slice(1) ?? '', 'i', 'c');
  await goOn(page);
  await press('.');
  await tellsWhy(page);

  /** To what the focus is on then, by Tab alone. */
  const tabTo = async (isThere: string) => {
    for (let count = 0; count < 30; count++) {
      await press('Tab');
      if (await page.evaluate(`(${isThere})(document.activeElement)`)) return;
    }
    t.fail(`the focus never comes to ${isThere}`);
  };
  await tabTo("(it) => it.id === 'stories'");
  await press('Enter');
  await tabTo("(it) => it.textContent.startsWith('Figure 8, without the rule')");
  await press('Enter');
  for (let part = 1; part < 5; part++) {
    await page.locator('.story .source', { hasText: `part ${part} of 5` }).waitFor();
    await page.locator('#story-next:focus').waitFor();
    await press('Enter');
  }
  await page.locator('#broken b').waitFor();
  await press('1', '.', ',', 's');
  await isSeenByOthers(t, page);
});
