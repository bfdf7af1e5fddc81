import { readFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import type { Page } from 'playwright-core';
import tap, { test } from 'tap';
import { readTrace } from '../../../src/runtime/trace/trace-file.js';
import { electionViewLink } from '../../../src/tools/live/page-file.js';
import { replayTrace } from '../../../src/tools/sim-api/index.js';
import { inChromium, PAGE, sharedBrowser, waitUntil } from './chromium.js';
import { clickInMenu, jumpTo } from './controls.js';

const nodeNamed = (actor: string) => `.node[data-actor="${actor}"]`;

const open = sharedBrowser(tap);

/** What a screen reader says of the nodes. */
async function labels(page: Page): Promise<(string | null)[]> {
  const nodes = await page.locator('.node').all();
  return Promise.all(nodes.map((node) => node.getAttribute('aria-description')));
}

async function leaderOn(page: Page): Promise<string> {
  await page.locator('.node.leader').waitFor();
  return (await page.locator('.node.leader').getAttribute('data-actor')) ?? '';
}

test("page: the playground's views and actions work from a file", inChromium, async (t) => {
  const page = await open(t);

  t.equal(await page.locator('.node').count(), 5, 'five nodes');
  await page.keyboard.press('e');
  const leader = await leaderOn(page);
  await page.locator('#status.shown', { hasText: `${leader} becomes leader of term 1` }).waitFor();
  await page.locator('.chart-caption', { hasText: `${leader}: candidate → leader` }).waitFor();
  t.ok(await page.locator('g.state.active[data-state="role.leader"]').count(), 'it is lit');
  await page.locator('.arrow.taken[data-to="role.leader"]').waitFor({ state: 'attached' });

  await clickInMenu(page, 'Compare');
  await page.locator('.chart-one').nth(1).waitFor();
  await page.getByRole('button', { name: 'Close this chart' }).click();

  await jumpTo(page, 'commit');
  await jumpTo(page, 'commit');
  await page.locator('.log-cells .entry.committed').first().waitFor();
  t.equal(await page.locator('.log-name').count(), 5, 'a log for each');

  // Take another path: rewind to before the election, when there is no leader, then go forward.
  const eventOf = async () =>
    Number(/event (\d+)/.exec((await page.locator('.time').textContent()) ?? '')?.[1]);
  const here = await eventOf();
  await page.keyboard.press('ArrowLeft');
  await page.locator('.time', { hasText: `event ${here - 1} of` }).waitFor();
  await page.keyboard.press('Home');
  await page.locator('.node.leader').waitFor({ state: 'detached' });
  await page.keyboard.press('End');
  await page.locator('.node.leader').waitFor();

  await page.locator(nodeNamed(leader)).click();
  await page.locator(`${nodeNamed(leader)}.selected`).waitFor();
  await page.keyboard.press('k');
  await page.locator(`${nodeNamed(leader)}.down`).waitFor();
  await page.keyboard.press('e');
  const next = await leaderOn(page);
  t.not(next, leader, 'another one leads');
  await page.locator(nodeNamed(leader)).click();
  await page.locator('.actions [data-do="restart"]').click();
  await page.locator(`${nodeNamed(leader)}.follower`).waitFor();
  await page.locator(nodeNamed(next)).click();
  await page.keyboard.press('i');
  await page.locator('.link.cut').first().waitFor({ state: 'attached' });
  t.equal(await page.locator('.link.cut').count(), 4, 'all its links are cut');
  await page.keyboard.press('h');
  await page.locator('.link.cut').first().waitFor({ state: 'detached' });
  await page.keyboard.press('p');
  await page.locator(`${nodeNamed(next)}.paused`).waitFor();
  await page.keyboard.press('p');

  // A new leader refuses until it has committed an entry of its term.
  await page.evaluate('conclave.player.advance(1_000_000); conclave.changed()');
  await page.locator(nodeNamed(leader)).click();
  await page.locator('.actions .subject', { hasText: leader }).waitFor();
  await page.locator('.actions [data-do="remove"]').click();
  await page.evaluate('conclave.player.advance(1_000_000); conclave.changed()');
  await page.locator('#status.shown', { hasText: /change members to .*: done/ }).waitFor();
  await page.locator(`${nodeNamed(leader)}[aria-description*="non-member"]`).waitFor();
  await page.locator('.actions [data-do="link"]').selectOption(next);
  await page.locator('.actions [data-do="delay"]').selectOption('150');
  await page.locator('.actions [data-do="loss"]').selectOption('30');
  await page.locator('.link.poor.selected').waitFor();
  await page.getByRole('button', { name: `cut ${leader} → ${next}` }).click();
  await page.locator('.link.half.selected').waitFor();
  await page.keyboard.press('h');
  await page.locator(nodeNamed(next)).click();

  await page.locator('#tab-state').click();
  await page.locator('.inspector h3', { hasText: next }).waitFor();
  await page.locator('.inspector th', { hasText: 'votedFor' }).waitFor();
  await page.locator('#tab-events').click();
  await page.locator('.filter input[type="search"]').fill(`${leader} killed`);
  const found = page.locator('.events li', { hasText: 'is killed' });
  await found.click();
  await page.locator(`${nodeNamed(leader)}.down`).waitFor();
  await page.keyboard.press('Escape');

  await page.locator('#tab-figures').click();
  await page.locator('.inspector th', { hasText: 'messages sent' }).waitFor();

  t.same(await page.evaluate('Object.keys(localStorage)'), ['conclave-visited']);
  await clickInMenu(page, 'Theme: auto');
  t.equal(await page.locator('html').getAttribute('data-theme'), 'light');
  await page.locator('#help').click();
  await page.locator('dialog.help[open] kbd').first().waitFor();
  await page.keyboard.press('Escape');
  t.end();
});

test('page: links, traces and other scenarios', inChromium, async (t) => {
  const page = await open(t);
  await page.keyboard.press('e');
  const leader = await leaderOn(page);
  await page.locator(nodeNamed(leader)).click();
  await page.keyboard.press('c');
  await page.keyboard.press('m');
  await page.locator(nodeNamed(leader)).click();
  await page.keyboard.press('k');
  await page.keyboard.press('e');
  await page.keyboard.press('End');

  await clickInMenu(page, 'Share');
  await waitUntil(page, "location.hash.includes('run=')");
  const before = await labels(page);
  const other = await open(t, page.url());
  const after = await labels(other);
  t.same(after, before, 'the link shows the same moment');

  const saving = page.waitForEvent('download');
  await clickInMenu(page, 'Save trace');
  const file = await (await saving).path();
  const trace = readTrace(readFileSync(file, 'utf8').split('\n'));
  t.equal(replayTrace(trace).type, 'same', 'conclave replay runs it');
  await other.locator('input[type="file"]').setInputFiles(file);
  await other.locator('#status.shown', { hasText: 'events match' }).waitFor();

  await other.locator('.run-title').click();
  const scenario = other.getByLabel('internal scenario');
  const offered = await other.locator('dialog.setup select:visible').allTextContents();
  t.notMatch(
    offered.join(),
    /exactly-once|B1-/,
    'internal scenarios and bug codes are folded away',
  );
  await other.click('dialog.setup summary');
  await scenario.selectOption('mapreduce');
  await other.locator('dialog.setup button.primary').click();
  await other.locator(nodeNamed('coordinator')).waitFor();
  await other.keyboard.press('ArrowRight');
  await other.locator('g.state.active').first().waitFor();

  await other.locator('.run-title').click();
  await scenario.selectOption('kv');
  await other.locator('dialog.setup button.primary').click();
  await other.evaluate('conclave.player.advance(3_000_000)');
  await other.locator('#tab-figures').click();
  await other.getByRole('button', { name: 'Check linearizability' }).click();
  await other.locator('.verdict', { hasText: /kv: \d+ operations, linearizable/ }).waitFor();

  const broken = await open(t, `${PAGE}#scenario=raft-lab&run={`);
  await broken.locator('#status.shown', { hasText: 'The link cannot be opened' }).waitFor();
  t.equal(await broken.locator('.node').count(), 5, 'the default run is shown instead');
  t.end();
});

test('page: a story can be stepped forward and back', inChromium, async (t) => {
  const page = await open(t, `${PAGE}#story=figure-8-without`);
  const parts: unknown[] = [];
  for (const key of ['Shift+ArrowRight', 'PageDown', 'ArrowRight', 'PageUp', 'Shift+ArrowLeft']) {
    await page.keyboard.press(key);
    parts.push(await page.evaluate('conclave.story.at'));
  }
  t.same(parts, [1, 2, 2, 1, 0], 'the keyboard turns the pages, and → alone only steps');
  const next = page.locator('#story-next');
  for (let part = 1; part < 5; part++) {
    await page.locator('.story .source', { hasText: `part ${part} of 5` }).waitFor();
    await page.locator('.claims .true').first().waitFor();
    t.equal(await page.locator('.claims .open').count(), 0, `part ${part}: all claims hold`);
    await next.click();
  }
  await page
    .locator('.claims .true', { hasText: 'invariant violated: leader completeness' })
    .waitFor();
  // The strip is drawn seldom.
  await page.locator('.strip .violation').first().waitFor({ state: 'attached' });
  await page.locator('.node.leader[data-actor="n1"]').waitFor();
  const back = page.locator('.story-buttons button', { hasText: 'Back' });
  await back.click();
  await back.click();
  await page.locator('.node.down[data-actor="n1"]').waitFor();
  await page.locator('.story .source', { hasText: 'part 3 of 5' }).waitFor();
  await page.getByRole('button', { name: 'Close the story' }).click();
  await page.locator('.story').waitFor({ state: 'hidden' });

  await page.locator('#stories').click();
  t.ok((await page.locator('.story-choice').count()) >= 10);
  await page.locator('.story-choice', { hasText: 'A split vote' }).click();
  await page.locator('.claims .true').first().waitFor();

  const begun = await open(t, `${PAGE}#scenario=mapreduce&seed=1`);
  await begun.evaluate('conclave.player.advance(200_000); conclave.changed()');
  const bar = begun.locator('.gantt .attempt.live rect').first();
  await bar.waitFor({ state: 'attached' });
  const width = await bar.evaluate((it) => it.getBoundingClientRect().width);
  t.ok(width < 200, `after 0.2 s a task has ${width} pixels of a second`);

  const job = await open(t, `${PAGE}#story=straggler`);
  await job.locator('.gantt .attempt.map.won').first().waitFor({ state: 'attached' });
  await job.locator('#story-next').click();
  await job.locator('.gantt .attempt.backup').first().waitFor({ state: 'attached' });
  t.end();
});

test('page: a group joins, and shards move to it', inChromium, async (t) => {
  const page = await open(t, `${PAGE}#scenario=shards-lab&seed=7`);
  await page.evaluate('conclave.player.advance(2_000_000); conclave.changed()');
  const chipsOf = (gid: number) => page.locator(`.shard[data-gid="${gid}"]`);
  await chipsOf(1).first().waitFor();
  t.equal(await page.locator('.island').count(), 4, 'the controller, and three groups');
  t.same(await Promise.all([1, 2, 3].map((gid) => chipsOf(gid).count())), [3, 3, 0]);

  await page.getByRole('button', { name: 'group 3 joins' }).click();
  const isMoving =
    'conclave.player.recording.shardsAt(conclave.player.position).shards' +
    ".some(({ holders }) => holders.some(({ value }) => value === 'pulling'))";
  while (!(await page.evaluate(isMoving))) {
    await page.evaluate('conclave.player.advance(20_000); conclave.changed()');
  }
  await page.locator('.shard.pulling[data-gid="3"]').first().waitFor();
  t.ok(await page.locator('.moves path').count(), 'an arrow shows where it goes');
  await page.locator('.shard[data-gid="3"]').first().focus();
  await page.keyboard.press('Enter');
  await page.locator('.chart-caption', { hasText: /Shard \d in each group/ }).waitFor();
  await page.locator('.logs-pane h2', { hasText: 'Logs of group 3' }).waitFor();
  await page.keyboard.press('c');
  await page.evaluate('conclave.player.advance(2_000_000); conclave.changed()');
  await page.locator('#tab-events').click();
  await page.locator('.filter input[type="search"]').fill('you append done');
  await page.locator('.events li').first().waitFor();
  await page.locator('.data [data-name="g3n2"] td', { hasText: 'you.1;' }).waitFor();
  await page.locator('#data-toggle').click();
  await page.locator('canvas.space-time').waitFor();
  await page.locator('#tab-shards').click();
  // All six are where they belong.
  await page.locator('.shards .shard-state.serving').nth(5).waitFor();
  await clickInMenu(page, 'Enlarge space–time diagram');
  await page.locator('.space-pane.large').waitFor();
  t.end();
});

test('page: a click on the tail of a curve replays that election', inChromium, async (t) => {
  const page = await open(t, electionViewAddress());
  const rows = page.locator('.elections tbody tr');
  await page.locator('.election-plot g circle').first().waitFor();
  await page.getByLabel('Nodes', { exact: true }).fill('2');
  await page.getByRole('button', { name: 'Add curve' }).click();
  await page.getByRole('alert').getByText('from 3 to 9').waitFor();
  await page.getByLabel('Nodes', { exact: true }).fill('3');
  await page.getByRole('button', { name: 'Add curve' }).click();
  await rows.first().locator('a[href]').first().waitFor();
  t.equal(await rows.count(), 3, 'the earlier curves remain');

  // The curves grow, so read the slowest time and click its dot within one frame.
  const slowest = await page.evaluate(`(() => {
    const dot = document.querySelector('.election-plot g:last-of-type circle:last-of-type');
    const { x, y, width } = dot.getBoundingClientRect();
    const at = { bubbles: true, clientX: x + width / 2, clientY: y + width / 2 };
    const target = document.elementFromPoint(at.clientX, at.clientY);
    if (target !== dot.ownerSVGElement) throw new Error('a redraw would cancel this click');
    target.dispatchEvent(new PointerEvent('pointermove', at));
    target.dispatchEvent(new MouseEvent('click', at));
    return /took (.* ms)/.exec(document.querySelector('.election-plot .hint').textContent)[1];
  })()`);
  await page.locator('#status', { hasText: `The election takes ${slowest}.` }).waitFor();
  await page.locator('.node.paused').waitFor();

  await page.goBack();
  await rows.nth(2).waitFor();
  await page.close();
});

/** The address that a report in the current folder links to. */
function electionViewAddress(): string {
  return new URL(electionViewLink('report.html'), pathToFileURL('report.html')).href;
}
