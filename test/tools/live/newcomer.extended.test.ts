/** A new user can follow README.md and find the visualizer's buttons by their labels. */
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { test } from 'tap';
import { served } from '../cli/served.js';
import { inChromium, openBrowser, openPage } from '../viz/chromium.js';

const FOCUSED = 'document.activeElement.textContent';

/** Reaches the element by keyboard only. */
async function tabTo(page: Page, words: string): Promise<void> {
  for (let pressed = 0; pressed < 100; pressed++) {
    if (String(await page.evaluate(FOCUSED)).startsWith(words)) return;
    await page.keyboard.press('Tab');
  }
  throw new Error(`the key Tab does not lead to '${words}'`);
}

test('newcomer: kills a leader in the live page, by mouse', inChromium, async (t) => {
  const words = ['--port', '0', '--allow-faults', '--data', join(t.testdir(), 'data')];
  const server = await served(words);
  t.teardown(() => server.child.kill('SIGKILL'));
  const page = await openPage(t, await openBrowser(t), /http=(\S+)/.exec(server.line)?.[1]);
  const press = (name: string) => page.getByRole('button', { name }).click();
  await press('Start test clients');
  await page.locator('.node.leader[data-actor^="g1"]').waitFor();
  await press('kill the leader of group 1');
  await page.locator('.node.down[data-actor^="g1"]').waitFor();
  await page.locator('.node.leader[data-actor^="g1"]:not(.down)').waitFor();
  await press('Check linearizability');
  await page.locator('#status.shown', { hasText: /\d+ operations, linearizable/ }).waitFor();
  // A page that is still open would complain that it cannot connect again.
  await page.close();
  t.equal((await server.stop('SIGTERM')).code, 0);
});

test('newcomer: steps back through Figure 8, by keyboard', inChromium, async (t) => {
  const page = await openPage(t, await openBrowser(t));
  await tabTo(page, 'Stories');
  await page.keyboard.press('Enter');
  await tabTo(page, 'Figure 8, without the rule');
  await page.keyboard.press('Enter');
  const next = page.locator('#story-next:focus');
  const story = page.locator('.story');
  while ((await next.textContent()) !== 'Next story') {
    const shown = await story.innerHTML();
    await page.keyboard.press('Enter');
    // Wait for the update. Another key press before it would skip ahead or leave the story.
    while ((await story.innerHTML()) === shown) await page.waitForTimeout(20);
  }
  await page
    .locator('.claims .true', { hasText: 'invariant violated: leader completeness' })
    .waitFor();
  const position = () => page.evaluate<number>('conclave.player.position');
  const end = await position();
  for (let step = 0; step < 5; step++) await page.keyboard.press('ArrowLeft');
  t.equal(await position(), end - 5);
  await page.keyboard.press('Shift+E');
  await page.locator('#status.shown', { hasText: 'n1 becomes leader of term 4' }).waitFor();
});
