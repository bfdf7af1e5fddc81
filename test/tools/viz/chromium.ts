/** Launches Debian's Chromium. The visualizer tests are skipped if it is not installed. */
import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';
import { type Browser, type BrowserContext, chromium, type Page } from 'playwright-core';
import type { Test } from 'tap';

/** The headless shell comes first, because it starts no user interface for each page. */
const NAMES = ['chromium-headless-shell', 'chromium', 'chromium-browser', 'google-chrome'];

const chromiumPath = findProgram(NAMES);

/** Test options that skip a browser test if Chromium is missing. */
export const inChromium = { skip: chromiumPath === undefined && 'Chromium is not installed' };

export const PAGE = new URL('../../../playground/index.html', import.meta.url).href;

/** A browser that is closed when the test ends. */
export async function openBrowser(t: Test, ...flags: string[]): Promise<Browser> {
  const browser = await chromium.launch({
    executablePath: chromiumPath as string,
    // The page makes no external requests, and the sandbox needs privileges that containers lack.
    args: ['--no-sandbox', '--disable-gpu', '--disable-quic', '--no-first-run', ...flags],
  });
  t.teardown(() => browser.close());
  return browser;
}

async function newContext(browser: Browser): Promise<BrowserContext> {
  const context = await browser.newContext({
    viewport: { width: 1440, height: 900 },
    reducedMotion: 'reduce',
    acceptDownloads: true,
  });
  // Long before the whole file is given up, so that the page says what it was waiting for.
  context.setDefaultTimeout(200_000);
  return context;
}

/** Opens the page, and waits until it is ready. An error on the page fails the test. */
export async function openPage(t: Test, browser: Browser, address = PAGE): Promise<Page> {
  return openIn(t, await newContext(browser), address);
}

/**
 * Returns a function like `openPage` for the tests of a file. Its pages share a renderer process,
 * which compiles the visualizer once. Each starts with empty storage, and closes with its test.
 */
export function sharedBrowser(file: Test): (t: Test, address?: string) => Promise<Page> {
  /** This page keeps the process alive. Like the visualizer, it has a `file:` URL. */
  let anchor: Promise<Page> | undefined;
  const openAnchor = async (): Promise<Page> => {
    const context = await newContext(await openBrowser(file, '--process-per-site'));
    const page = await context.newPage();
    await page.goto(import.meta.url);
    return page;
  };
  return async (t, address = PAGE) => {
    anchor ??= openAnchor();
    await (await anchor).evaluate('localStorage.clear()');
    const page = await openIn(t, (await anchor).context(), address);
    t.teardown(() => page.close());
    return page;
  };
}

async function openIn(t: Test, context: BrowserContext, address: string): Promise<Page> {
  const page = await context.newPage();
  page.on('pageerror', (error) => t.fail(`the page threw: ${error.message}`));
  page.on('console', (message) => {
    if (message.type() === 'error') t.fail(`the page complains: ${message.text()}`);
  });
  page.on('request', (request) => {
    const { protocol, origin } = new URL(request.url());
    // All files have the origin null: of them the page itself is the only one.
    const isSame = request.url().split('#')[0] === address.split('#')[0];
    const isOwn = isSame || (protocol === 'http:' && origin === new URL(address).origin);
    if (!isOwn && !['data:', 'blob:'].includes(protocol)) t.fail(`asks for ${request.url()}`);
  });
  await page.goto(address);
  await page.waitForSelector('html[data-ready=true]', { state: 'attached' });
  // A rule with an id overrides the `hidden` attribute.
  const shown: string[] = await page.evaluate(`[...document.querySelectorAll('[hidden]')]
    .filter((it) => it.checkVisibility()).map((it) => it.outerHTML.slice(0, 60))`);
  for (const element of shown) t.fail(`a hidden element is shown: ${element}`);
  return page;
}

/** Polls in each frame. `waitForFunction` uses `eval`, which the visualizer forbids. */
export const waitUntil = (page: Page, condition: string) =>
  page.evaluate(`new Promise(function check(resolve) {
    if (${condition}) resolve();
    else requestAnimationFrame(() => check(resolve));
  })`);

/**
 * Reloads the page as F5 does. If a key press changes the page's address, `keyboard.press` can
 * return before Chromium has registered the change, and a reload then opens the previous address.
 * A round trip to the page waits until Chromium has registered the change.
 */
export async function reload(page: {
  evaluate(script: string): Promise<unknown>;
  reload(): Promise<unknown>;
}): Promise<void> {
  await page.evaluate('location.href');
  await page.reload();
}

/** Returns the path of the first of these programs that is on the `PATH`. */
export function findProgram(names: readonly string[]): string | undefined {
  for (const name of names) {
    for (const folder of (process.env['PATH'] ?? '').split(delimiter)) {
      const file = join(folder, name);
      try {
        accessSync(file, constants.X_OK);
        return file;
      } catch {
        // Not there.
      }
    }
  }
  return undefined;
}
