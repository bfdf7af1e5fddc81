/** Drives the visualizer from a test or a script. */
import type { Page } from 'playwright-core';

export const click = (page: Page, name: string) =>
  page.getByRole('button', { name, exact: true }).click();

/** Waits until the statechart's caption has this text. */
export const caption = (page: Page, text: string | RegExp) =>
  page.locator('.chart-caption', { hasText: text }).waitFor({ state: 'attached' });

/** Runs the simulation for this many milliseconds. */
export const advance = (page: Page, millis: number) =>
  page.evaluate(`conclave.player.advance(${millis * 1000}); conclave.changed()`);

/** Runs the simulation up to the moment at which the task or shard copy enters the state. */
export const advanceUntil = (page: Page, name: string, state: string) =>
  page.evaluate(`{
    const { player } = conclave;
    const isThere = () => {
      const [latest] = player.recording.moves.before('${name}', player.position);
      return latest?.[1].to === '${state}';
    };
    player.advance(30_000_000, undefined, isThere);
    conclave.changed();
  }`);

/** True if the whole element is in the visible part of the chart. */
export async function isInView(page: Page, selector: string): Promise<boolean> {
  const part = await page.locator(selector).boundingBox();
  const pane = await page.locator('.chart-sheet').boundingBox();
  if (part === null || pane === null) return false;
  const [x, y] = [part.x - pane.x, part.y - pane.y];
  return x > -1 && y > -1 && x + part.width < pane.width + 1 && y + part.height < pane.height + 1;
}

/** Clicks a button in the header's menu. */
export async function clickInMenu(page: Page, name: string): Promise<void> {
  await click(page, 'Menu');
  await click(page, name);
}

/** Jumps to the next election or commit with the mouse, and closes the menu of jumps. */
export async function jumpTo(page: Page, kind: 'election' | 'commit'): Promise<void> {
  for (const name of ['Jump', `To the next ${kind}`, 'Jump']) await click(page, name);
}
