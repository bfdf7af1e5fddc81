/**
 * The lessons and the playground in Debian's Firefox. Puppeteer drives it, because Playwright needs
 * WebDriver BiDi commands that the extended support release lacks.
 */
import { launch, type Page } from 'puppeteer-core';
import { test } from 'tap';
import { COURSES } from '../../../src/tools/viz/stories/courses.js';
import { storiesOf } from '../../../src/tools/viz/stories/index.js';
import { findProgram, PAGE, reload } from './chromium.js';

const executablePath = findProgram(['firefox-esr']);
const skip = executablePath === undefined && 'firefox-esr is not installed';

/** Polls in each frame. Puppeteer's own waiting uses `eval`, which the visualizer forbids. */
async function centerOf(page: Page, selector: string, text: string) {
  const center = await page.evaluate(`new Promise(function check(resolve) {
    const found = [...document.querySelectorAll(${JSON.stringify(selector)})].find((it) => {
      return it.checkVisibility() && it.textContent.includes(${JSON.stringify(text)});
    });
    if (found === undefined) return requestAnimationFrame(() => check(resolve));
    found.scrollIntoView({ block: 'center' });
    const { x, y, width, height } = found.getBoundingClientRect();
    resolve([x + width / 2, y + height / 2]);
  })`);
  return center as [number, number];
}

async function says(page: Page, selector: string, text: string): Promise<void> {
  await centerOf(page, selector, text);
}

async function click(page: Page, text: string, selector = 'button'): Promise<void> {
  await page.mouse.click(...(await centerOf(page, selector, text)));
}

async function takeLessons(page: Page): Promise<void> {
  for (const { title, parts } of COURSES.flatMap((course) => storiesOf(course).slice(0, 1))) {
    await click(page, 'Stories');
    await click(page, title, '.story-choice b');
    for (let part = 1; part <= parts.length; part++) {
      await says(page, '.story .source', `part ${part} of ${parts.length}`);
      if (part < parts.length) await click(page, 'Next', '#story-next');
    }
    await click(page, '×', '.story .close');
  }
}

test('Firefox: the lessons, the playground and the elections work', { skip }, async (t) => {
  const browser = await launch({
    browser: 'firefox',
    executablePath: executablePath as string,
    defaultViewport: { width: 1440, height: 900 },
    extraPrefsFirefox: { 'ui.prefersReducedMotion': 1 },
  });
  t.teardown(() => browser.close());
  const page = await browser.newPage();
  page.on('pageerror', (error) => t.fail(`the page threw: ${error}`));
  await page.goto(PAGE);
  await takeLessons(page);

  await click(page, 'Raft roles');
  await page.keyboard.press('e');
  await click(page, '', '.node.leader');
  await page.keyboard.press('k');
  await says(page, '#now', 'No leader is running');
  await click(page, 'Elections');
  await says(page, '#election-view tbody a[href]', '');
  await click(page, 'Visualizer');
  await says(page, '#now', 'No leader is running');
  await reload(page);
  await says(page, '#status', 'Restored your run');
  await says(page, '#now', 'No leader is running');
  t.equal(await page.evaluate("document.querySelectorAll('.node.down').length"), 1);
});
