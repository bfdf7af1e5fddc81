import { test } from 'tap';
import { raftMachine } from '../../../machines/raft/machine.js';
import { chartModel, toGallery } from '../../../src/tools/charts/index.js';
import { inChromium, openBrowser } from '../viz/chromium.js';
import { MARKUP, odd } from './sample-machines.js';

const TEXT_SIZE_MIN = 11;

test('gallery: shows details by mouse and keyboard, and fits a phone', inChromium, async (t) => {
  const page = await (await openBrowser(t)).newPage({ viewport: { width: 1280, height: 720 } });
  const problems: string[] = [];
  page.on('pageerror', (error) => problems.push(error.message));
  page.on('request', (request) => problems.push(request.url()));
  await page.setContent(await toGallery([chartModel(raftMachine), chartModel(odd)]));
  const lines = (): Promise<string[]> => page.locator('#raft aside li').allTextContents();

  await page
    .locator('#raft .arrow:visible', { hasText: 'wins majority' })
    .locator('.label')
    .click();
  t.same(await lines(), ['always [hasVotes]']);
  await page.locator('#raft [data-state="role.leader"]:visible').press('Enter');
  t.ok((await lines()).includes('heartbeatTimer [lacksQuorum] → role.follower'));
  await page.locator('#raft button', { hasText: 'expanded' }).click();
  t.equal(await page.locator('#raft [data-state="membership.joint"]:visible').count(), 1);
  await page.locator('#raft button', { hasText: 'full' }).click();
  await page.locator('#raft .label[data-to="role.leader"]:visible').press('Space');
  t.same(await lines(), ['wins majority: always [hasVotes]']);

  await page.locator('section:last-child .state:visible').first().click();
  t.equal(await page.locator('section:last-child aside h3').textContent(), MARKUP);
  t.equal(await page.locator('img').count(), 0, 'markup in a name stays text');

  await page.locator('#raft button', { hasText: 'overview' }).click();
  await page.setViewportSize({ width: 390, height: 844 });
  const drawing = page.locator('#raft svg:visible');
  const { x = 0, width = 0 } = (await drawing.boundingBox()) ?? {};
  t.ok(x >= 0 && x + width <= 390, `the drawing is ${width} pixels wide`);
  t.ok((12 * width) / Number(await drawing.getAttribute('width')) >= TEXT_SIZE_MIN);
  t.equal(await page.evaluate('document.documentElement.scrollWidth'), 390);
  t.same(problems, []);
});
