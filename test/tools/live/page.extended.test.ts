import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { type Test, test } from 'tap';
import { readTrace } from '../../../src/runtime/trace/trace-file.js';
import { until } from '../../until.js';
import { served } from '../cli/served.js';
import { inChromium, openBrowser, openPage, PAGE, reload } from '../viz/chromium.js';
import { clickInMenu } from '../viz/controls.js';
import { BrowserLine } from './browser-line.js';

async function watched(t: Test, ...more: readonly string[]) {
  const words = ['--port', '0', '--allow-faults', '--data', join(t.testdir(), 'data')];
  const server = await served([...words, ...more]);
  t.teardown(() => server.child.kill('SIGKILL'));
  const browser = await openBrowser(t);
  const page = await openPage(t, browser, /http=(\S+)/.exec(server.line)?.[1]);
  return { server, browser, page };
}

/** A notice is visible for a few seconds, but stays in the DOM until the next one. */
const TOLD = { state: 'attached' } as const;

/** Playwright's own way would need `eval`, which the page forbids. */
function untilInPage(page: Page, expression: string): Promise<void> {
  return until(() => page.evaluate(expression));
}

/** The chart is that of the group's first node while there is no leader. */
async function checkReloadAfterKills(page: Page): Promise<void> {
  const says = (selector: string, hasText: RegExp) => page.locator(selector, { hasText }).waitFor();
  await page.locator('.node[data-actor="g1n1"]').click();
  await page.keyboard.press('k');
  await page.locator('.node.down[data-actor="g1n1"]').waitFor();
  await page.locator('.node.leader').waitFor();
  await reload(page);
  await says('.failover', /was elected .* went down/);
  await page.getByRole('button', { name: 'kill the leader' }).click();
  await says('.chart-caption .down', /n1, n[23]/);
  await page.locator('svg.chart').waitFor();
  await page.getByRole('button', { name: 'restart 2 nodes' }).click();
  await page.locator('.node.down').first().waitFor({ state: 'detached' });
}

test('live page: see a leader, kill it, see the next one', inChromium, async (t) => {
  const { server, browser, page } = await watched(t, '--groups', '1');
  await page.locator('.log-cells .entry.committed').first().waitFor();
  await page.locator('.chart-caption', { hasText: 'Raft in group 1' }).waitFor();
  await page.locator('.badge[data-in="role.leader"][data-name^="g1"]').first().waitFor();

  // On a busy machine others may take over at any time: what is looked for stays true.
  const leader = await page.locator('.node.leader[data-actor^="g1"]').getAttribute('data-actor');
  const named = `[data-actor="${leader}"]`;
  await page.locator(`.node${named}`).click();
  await page.keyboard.press('k');
  await page.locator(`.node.down${named}`).waitFor();
  await page.locator(`.node.leader[data-actor^="g1"]:not(${named})`).waitFor();
  await page.keyboard.press('Home');
  await page.locator(`.node${named}:not(.down)`).waitFor();
  await page.keyboard.press('End');
  await page.locator(`.node.down${named}`).waitFor();

  const saving = page.waitForEvent('download');
  await clickInMenu(page, 'Save trace');
  const file = await (await saving).path();
  const { header, events } = readTrace(readFileSync(file, 'utf8').split('\n'));
  t.equal(header.host, 'threads');
  t.ok(events.some((event) => event.type === 'exit' && event.actor === leader));
  const other = await openPage(t, browser, PAGE);
  await other.locator('input[type="file"]').setInputFiles(file);
  await other.locator(`.node${named}:not(.down)`).waitFor();
  await other.keyboard.press('End');
  await other.locator(`.node.down${named}`).waitFor();
  await other.close();

  await page.locator('.actions [data-do="restart"]').click();
  await page.locator(`.node${named}:not(.down)`).waitFor();
  await page.keyboard.press('i');
  await page.locator('.link.cut').first().waitFor({ state: 'attached' });
  await page.keyboard.press('h');
  await page.locator('.link.cut').first().waitFor({ state: 'detached' });
  await checkReloadAfterKills(page);
  // A page that is still open would complain that it cannot connect again.
  await page.close();
  t.equal((await server.stop('SIGTERM')).code, 0);
});

test('live page: groups join and leave, shards move, members change', inChromium, async (t) => {
  const { server, page } = await watched(t, '--groups', '1', '--shards', '4');
  const chipsOf = (gid: number) => page.locator(`[data-id="group ${gid}"] .copy.serving`);
  const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
  await press('Shard migration');
  await chipsOf(1).nth(3).waitFor();
  await press('group 2 joins');
  await page.locator('#status', { hasText: 'CONCLAVE.ADMIN join 2: OK' }).waitFor(TOLD);
  await chipsOf(2).nth(1).waitFor();
  // Each group's state reaches the page separately.
  await chipsOf(1).nth(2).waitFor({ state: 'detached' });
  t.equal(await chipsOf(1).count(), 2, 'each has half of them');
  await page.locator('.run-title', { hasText: '2 groups' }).waitFor();

  await chipsOf(1).first().click();
  await press('move to group 2');
  await chipsOf(2).nth(2).waitFor();
  await page.keyboard.press('Escape');
  await press('group 1 leaves');
  await chipsOf(2).nth(3).waitFor();
  await page.locator('[data-id="group 1"]').waitFor({ state: 'detached' });

  await press('Raft roles');
  await page.locator('.live-bar button', { hasText: 'group 1' }).waitFor({ state: 'detached' });
  const follower = page.locator('.node.follower[data-actor^="g2"]').first();
  const name = (await follower.getAttribute('data-actor')) ?? '';
  await follower.click();
  await page.keyboard.press('l');
  await page.locator(`.node.leader[data-actor="${name}"]`).waitFor();
  await press('add to group 2');
  await page.locator('.node.follower[data-actor="g2n4"]').waitFor();
  await page.locator('.node[data-actor="g2n4"]').click();
  await press('remove');
  await page.locator('#status', { hasText: 'remove-replica 2 g2n4: OK' }).waitFor(TOLD);
  // A page that is still open would complain that it cannot connect again.
  await page.close();
  t.equal((await server.stop('SIGTERM')).code, 0);
});

test('live page: shows message contents and the consistency verdict', inChromium, async (t) => {
  const { server, page } = await watched(t, '--groups', '1');
  const other = await BrowserLine.join(new URL(page.url()));
  t.match(await other.do(1, { type: 'command', line: 'multi' }), { text: 'OK' });
  const say = async (): Promise<void> => {
    await page.getByLabel('A command for the store').fill('set greeting hello');
    await page.keyboard.press('Enter');
    await page.locator('.command output', { hasText: 'OK' }).waitFor();
  };
  await say();
  const whileWaiting = `document.querySelector('.command').requestSubmit();
    document.querySelector('.command output').textContent`;
  t.match(await page.evaluate(whileWaiting), /^Waiting/, 'the previous reply is gone');
  // The entry was on its way to the followers, and has its name in their logs.
  const selecting = `[...conclave.player.recording.flights.all].reverse().some((flight) => {
    const isIt = String.fromCharCode(...(flight.payload ?? [])).includes('greeting');
    if (!isIt || flight.kind !== 'raftAppend') return false;
    conclave.select({ type: 'message', flight });
    return true;
  })`;
  await page.locator('#tab-state').click();
  const told = page.locator('.inspector td', { hasText: 'set greeting hello' });
  // Where many messages come at once some are left out; a long one loses its end.
  for (;;) {
    const isSelected = await page.evaluate(selecting);
    await page.waitForTimeout(500);
    if (isSelected && (await told.count()) > 0) break;
    await say();
  }
  const entry = page.locator('.log-cells title', { hasText: 'set greeting hello' });
  await entry.first().waitFor({ state: 'attached' });

  await page.getByRole('button', { name: 'Start test clients' }).click();
  const leader = page.locator('.node.leader[data-actor^="g1"]');
  const name = await leader.getAttribute('data-actor');
  await leader.click();
  await page.keyboard.press('k');
  await page.locator(`.node.leader[data-actor^="g1"]:not([data-actor="${name}"])`).waitFor();
  await untilInPage(page, 'conclave.player.histories.kv.length > 60');
  await page.getByRole('button', { name: 'Check linearizability' }).click();
  await page.locator('#tab-figures').click();
  await page.locator('.verdict', { hasText: /kv: \d+ operations, linearizable/ }).waitFor();
  await page.getByRole('button', { name: 'Stop test clients' }).click();
  await page.getByRole('button', { name: 'Start test clients' }).waitFor();
  await page.locator('#status', { hasText: 'deleted their keys' }).waitFor(TOLD);
  t.match(await other.do(2, { type: 'command', line: 'discard' }), { text: 'OK' });
  t.match(await other.do(3, { type: 'command', line: 'keys *' }), { text: /^1\) greeting$/ });
  // A page that is still open would complain that it cannot connect again.
  await page.close();
  t.equal((await server.stop('SIGTERM')).code, 0);
});
