import { test } from 'tap';
import { inChromium, openBrowser, openPage } from './chromium.js';
import { jumpTo } from './controls.js';

test('page: opens from a file, elects a leader and shows its activity', inChromium, async (t) => {
  const page = await openPage(t, await openBrowser(t));
  t.equal(await page.locator('.node').count(), 5, 'five nodes');
  await page.keyboard.press('e');
  await page.locator('.node.leader').waitFor();
  await page.locator('#status.shown', { hasText: /becomes leader of term 1/ }).waitFor();
  await jumpTo(page, 'commit');
  await page.locator('.log-cells .entry.committed').first().waitFor();
  t.equal(await page.locator('.log-name').count(), 5, 'a log for each');
});
