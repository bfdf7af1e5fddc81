/** Opens and operates the statechart player. */
import { pathToFileURL } from 'node:url';
import type { Browser, Locator, Page } from 'playwright-core';
import type { Test } from 'tap';
import { conclave } from '../../cli/child.js';
import { projectWith } from '../../cli/user-project.js';

export async function exportPlayer(t: Test, cwd: string, files: readonly string[]) {
  const words = ['charts', ...files, '--format', 'html', '--out', projectWith(t, {})];
  const { code, stdout, stderr } = await conclave(words, { cwd });
  if (code !== 0) throw new Error(stderr);
  return { address: pathToFileURL(stdout.trim()).href, stderr };
}

export async function openPlayer(t: Test, browser: Browser, address: string): Promise<Page> {
  const page = await browser.newPage({ offline: true, reducedMotion: 'reduce' });
  page.setDefaultTimeout(200_000);
  page.on('pageerror', (error) => t.fail(`the page threw: ${error.message}`));
  await page.goto(address);
  await page.locator('.player-step').first().waitFor();
  await page.locator('[data-state]').first().waitFor();
  return page;
}

export function press(page: Page, name: string): Promise<void> {
  return page.locator('.player').getByRole('button', { name, exact: true }).click();
}

/** Opens the editor if it is hidden. */
export async function editorOf(page: Page, name: string): Promise<Locator> {
  const editor = page.locator(`textarea[aria-label="${name}"]`);
  await editor.waitFor({ state: 'attached' });
  const opener = name === 'Input' ? 'Add an input' : name.replace('Payload of', 'Add a payload to');
  if (await editor.isHidden()) await press(page, opener);
  return editor;
}

export async function submit(page: Page, name: string, value: unknown): Promise<void> {
  const editor = await editorOf(page, name);
  await editor.fill(JSON.stringify(value));
  await editor.press('Enter');
}
