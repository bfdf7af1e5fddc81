/** The three overviews and a user's own chart, as a new user meets them at 1280×720. */
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import tap, { type Test } from 'tap';
import { ActorSystem, visualize, writeTrace } from '../../../src/entry/lazy.js';
import { type ChartModel, chartModel } from '../../../src/tools/charts/index.js';
import { repeatTest, test } from '../../repeats.js';
import { machineOf, SHAPES } from '../charts/large-machines.js';
import { large, MARKUP, player } from '../charts/sample-machines.js';
import { inChromium, PAGE, sharedBrowser, waitUntil } from './chromium.js';
import { advance, advanceUntil, caption, click, clickInMenu, isInView } from './controls.js';

const TEXT_PIXELS_MIN = 11;

const openPage = sharedBrowser(tap);

async function open(t: Test, address = PAGE): Promise<Page> {
  const page = await openPage(t, address);
  await page.setViewportSize({ width: 1280, height: 720 });
  return page;
}

const badge = (page: Page, state: string, name = '') =>
  page.locator(`.chart .badge[data-in="${state}"][data-name${name === '' ? '' : `="${name}"`}]`);

/** Returns the texts of the elements that `cover` overlaps. */
const covered = (page: Page, cover: string, others: string) =>
  page.evaluate(`{
    const a = document.querySelector('${cover}').getBoundingClientRect();
    [...document.querySelectorAll('${others}')].filter((it) => {
      const b = it.getBoundingClientRect();
      return a.left < b.right && b.left < a.right && a.top < b.bottom - 8 && b.top + 8 < a.bottom;
    }).map((it) => it.textContent);
  }`);

const MEASURE = `(() => {
  const rectOf = (it) => it.getBoundingClientRect();
  const [pane, cluster] = ['.chart-sheet', '#cluster'].map((it) => rectOf(document.querySelector(it)));
  const isIn = (it, frame) => it.left >= frame.left - 1 && it.right <= frame.right + 1 &&
    it.top >= frame.top - 1 && it.bottom <= frame.bottom + 1;
  const all = (selector) => [...document.querySelectorAll('.chart-sheet ' + selector)];
  const view = { left: 0, top: 0, right: innerWidth, bottom: innerHeight };
  const stateOf = (badge) => all('g.state').find((it) => it.dataset.state === badge.dataset.in);
  return {
    isNextToCluster: isIn(pane, view) && isIn(cluster, view) && cluster.right <= pane.left,
    clipped: all(':is(g.state, g.arrow)').filter((it) => !isIn(rectOf(it), pane)).length,
    stray: all('.badge').filter((it) => !isIn(rectOf(it), rectOf(stateOf(it)))).length,
    badges: all('.badge').length,
    taken: all('.arrow.taken').map(({ dataset }) => dataset.from + ' → ' + dataset.to),
    textPixels: Math.min(...all('text').map((it) => {
      return parseFloat(getComputedStyle(it).fontSize) * it.getScreenCTM().a;
    })),
  };
})()`;

/** Waits until the whole overview is in the pane and its smallest text is readable. */
function waitUntilReadable(page: Page): Promise<unknown> {
  const isReadable = `it.textPixels >= ${TEXT_PIXELS_MIN} && it.textPixels < Infinity`;
  return waitUntil(page, `((it) => it.clipped === 0 && ${isReadable})(${MEASURE})`);
}

async function assertFits(t: Test, page: Page, badges: number, taken: string): Promise<void> {
  const { textPixels, ...measured } = await page.evaluate<{ textPixels: number }>(MEASURE);
  t.same(measured, { isNextToCluster: true, clipped: 0, stray: 0, badges, taken: [taken] });
  t.ok(textPixels >= TEXT_PIXELS_MIN, `the smallest text has ${textPixels.toFixed(1)} px`);
}

test('Raft roles: the overview fits, and follows a failover', inChromium, async (t) => {
  const page = await open(t);
  await click(page, 'Raft roles');
  await page.locator('[data-do="kill the leader"][aria-disabled="true"]').waitFor();
  await page.keyboard.press('e');
  await caption(page, 'candidate → leader (wins majority)');
  await assertFits(t, page, 5, 'role.candidate → role.leader');
  t.equal(await badge(page, 'role.follower').count(), 4);

  const leader = await badge(page, 'role.leader').getAttribute('data-name');
  await advance(page, 500);
  await click(page, 'kill the leader');
  await page.keyboard.press('e');
  await caption(page, new RegExp(`down: ${leader}(?!${leader})n\\d: candidate → leader`));
  await assertFits(t, page, 4, 'role.candidate → role.leader');

  const seven = await open(t, `${PAGE}#scenario=raft-lab&seed=7&nodes=7`);
  await seven.keyboard.press('e');
  await caption(seven, 'wins majority');
  await assertFits(t, seven, 7, 'role.candidate → role.leader');
});

test('a click shows transitions, opens a region, or shows the full view', inChromium, async (t) => {
  const page = await open(t);
  const deposed = '.arrow[data-from="role.leader"][data-to="role.follower"] .label';
  await page.locator(deposed, { hasText: 'higher term' }).click();
  const lines = await page.locator('.chart-details code').allTextContents();
  t.ok(
    lines.some((line) => /^append\w* \[isNewerTerm\] \/ acceptAppend$/.test(line)),
    lines.join(),
  );
  t.same(await covered(page, '.chart-details', '.chart .state, .chart .badge'), []);
  await page.locator('.chart-details li', { hasText: 'acceptAppend' }).getByRole('button').click();
  const code = await page.locator('.chart-code').textContent();
  t.match(code, /machines\/raft\/append\.ts:\d+.*function acceptAppend\(/s);
  await click(page, 'Close the code');
  await click(page, 'Close the transitions');
  await page.evaluate("conclave.notify('There is nothing to undo.')");
  t.same(await covered(page, '#status', 'button, select'), []);

  await page.locator('g.state[data-state="role.leader"]').click();
  await click(page, 'open');
  await page.locator('g.state[data-state="role.leader.transferring"]').click();
  await click(page, 'collapse leader');
  await page.locator('g.state.collapsed[data-state="role.leader"]').waitFor();

  await click(page, 'full view');
  await page
    .locator('.chart:not(.overview) .label', { hasText: '[isNewerTerm]' })
    .first()
    .waitFor();
});

repeatTest('the full view opens on the active state, and follows it', inChromium, async (t) => {
  const page = await open(t);
  const isShown = async (role: string): Promise<boolean> => {
    const selector = `.chart:not(.overview) .active[data-state="role.${role}"]`;
    await page.locator(selector).waitFor();
    return await isInView(page, selector);
  };
  await page.keyboard.press('e');
  await badge(page, 'role.leader').click();
  await click(page, 'full view');
  t.ok(await isShown('leader.serving'));
  await page.evaluate('conclave.seek(1000)');
  t.ok(await isShown('follower'));
  await clickInMenu(page, 'Find and zoom');
  await click(page, 'follow');
  await page.keyboard.press('e');
  t.notOk(await isShown('leader.serving'));
  await page.press('.chart-sheet', 'f');
  t.ok(await isShown('leader.serving'));
});

test('another run closes the code, and a story hides empty logs', inChromium, async (t) => {
  const page = await open(t);
  await page.locator('.label', { hasText: 'wins majority' }).click();
  await page.locator('.source-link').click();
  await page.evaluate("location.hash = 'story=exactly-once'");
  await page.locator('.chart-code').waitFor({ state: 'detached' });
  await page.locator('#logs').waitFor({ state: 'hidden' });
  t.ok(await page.isVisible('#space-time'));
});

repeatTest('the overviews are readable on a phone and next to a story', inChromium, async (t) => {
  const page = await open(t);
  await click(page, 'Stories');
  await page.locator('.story-choice', { hasText: 'Leader election' }).click();
  await page.locator('#story').waitFor();
  await waitUntilReadable(page);
  await page.setViewportSize({ width: 390, height: 844 });
  for (const [topic, state] of [
    ['Task lifecycle', 'idle'],
    ['Shard migration', 'frozen'],
    ['Raft roles', 'role.leader'],
  ] as const) {
    await click(page, topic);
    await page.locator(`g.state[data-state="${state}"]`).waitFor();
    await waitUntilReadable(page);
  }
});

repeatTest("a violation's banner takes no space from the chart", inChromium, async (t) => {
  const page = await open(t, `${PAGE}#story=figure-8-without&part=3`);
  await waitUntilReadable(page);
  const before = await page.locator('.chart-sheet').boundingBox();
  await page.click('#story-next');
  await page.locator('#broken').waitFor();
  t.same(await page.locator('.chart-sheet').boundingBox(), before);
  t.same(await covered(page, '#broken', '.chart-sheet, .node, .logs'), []);
});

test('a version 1 trace opens, with markup as text and any chart', inChromium, async (t) => {
  const header = { trace: 'conclave', version: 1, host: 'threads', seed: null, scenario: null };
  const worker = `mr-worker${MARKUP}`;
  const attempt = { task: MARKUP, kind: MARKUP, number: MARKUP, worker, startedAt: 0 };
  const shown = { attempts: [{ ...attempt, endedAt: 9, end: MARKUP }] };
  const state = { type: 'state', incarnation: 1, context: {} };
  const events = [
    { ...state, actor: worker, machine: 'mr-worker', value: 'running' },
    { ...state, actor: 'coordinator', machine: 'job', value: { working: 'mapping' }, shown },
  ].map((it, seq) => ({ ...it, seq, at: 10 * seq }));
  const page = await open(t);
  await openTrace(page, [{ ...header, options: {} }, ...events]);
  t.equal(await page.locator('.gantt .attempt').getAttribute('data-task'), MARKUP);
  t.equal(await page.locator('img').count(), 0);

  // A chart of this size does not fit on the grid, so the browser uses the row layout.
  const chart = JSON.stringify(chartModel(large));
  const actor = {
    ...state,
    actor: 'user',
    machine: 'large',
    value: { s0: 'a' },
    chart,
    seq: 0,
    at: 0,
  };
  await openTrace(page, [{ ...header, version: 2, options: {} }, actor]);
  await badge(page, 's0.a', 'user').waitFor();
});

repeatTest('a shared transition is highlighted in both views', inChromium, async (t) => {
  const page = await open(t);
  const show = (model: ChartModel, values: readonly string[]): Promise<void> => {
    const header = { trace: 'conclave', version: 1, host: 'threads', seed: null, scenario: null };
    const state = { type: 'state', incarnation: 1, context: {}, actor: 'user' };
    const chart = { machine: model.name, chart: JSON.stringify(model) };
    const events = values.map((value, seq) => ({ ...state, ...chart, value, seq, at: seq }));
    return openTrace(page, [{ ...header, version: 2, options: {} }, ...events]);
  };
  await show(chartModel(machineOf('wizard', SHAPES.wizard(60))), ['step40', 'cancelled']);
  await caption(page, 'step40 → cancelled (CANCEL)');
  t.same(await page.locator('.chart .arrow.taken').allTextContents(), [
    'CANCEL (from any other state)',
  ]);
  await page.locator('.chart .arrow.taken .label').click();
  t.equal(await page.locator('.chart-details h3').textContent(), '58 states → cancelled');
  await click(page, 'full view');
  t.equal(await page.locator('.chart .label.taken').textContent(), 'CANCEL (from any other state)');

  await show(chartModel(player), ['off']);
  await page.locator('.chart:not(.overview) .state.active[data-state="off"]').waitFor();
});

async function openTrace(page: Page, lines: readonly object[]): Promise<void> {
  const buffer = Buffer.from(lines.map((it) => `${JSON.stringify(it)}\n`).join(''));
  const file = { name: 'run.jsonl', mimeType: 'text/plain', buffer };
  await page.locator('input[type="file"]').setInputFiles(file);
  await waitUntil(page, `conclave.player.recording.length === ${lines.length - 1}`);
  await page.keyboard.press('End');
}

repeatTest(
  'task lifecycle: the task of a killed or stalled worker is idle again',
  inChromium,
  async (t) => {
    // This job has more tasks than workers, so a stalled task gets no backup.
    const page = await open(t, `${PAGE}#scenario=mapreduce-lab&seed=7`);
    await advance(page, 1_000);
    await badge(page, 'running').nth(2).waitFor();
    for (const [action, reason] of [
      ['kill a worker', /running → idle \(worker (dies|lost)/],
      ['stall a worker', /running → idle \(.*(stall|timeout)/],
    ] as const) {
      await click(page, action);
      const task = await page.evaluate<string>('conclave.selection.task');
      await advanceUntil(page, task, 'idle');
      await caption(page, reason);
      await badge(page, 'idle', task).waitFor();
      await assertFits(t, page, 10, 'running → idle');
    }
    await page.locator('.gantt .attempt.won[data-task="map 0"]').click();
    await caption(page, 'map 0: done');
  },
);

test('shard migration: both groups are shown while a shard moves', inChromium, async (t) => {
  const page = await open(t);
  await click(page, 'Shard migration');
  await click(page, 'move a shard');
  await advanceUntil(page, 'shard 0 in group 1', 'frozen');
  await caption(page, 'g1: offered → frozen');
  await badge(page, 'frozen', 'shard 0 in group 1').waitFor();
  await badge(page, 'installing', 'shard 0 in group 2').waitFor();
  await assertFits(t, page, 3, 'offered → frozen');
  await page.locator('button[data-id="shard 3 in 2"]').click();
  await caption(page, 'Shard 3 in each group');
});

test("a user's actor has its chart, live and in a replay", inChromium, async (t) => {
  const system = await ActorSystem.start();
  t.teardown(() => system.close());
  const file = join(t.testdir(), 'run.jsonl');
  const finish = writeTrace(system, file);
  await system.spawn({ name: 'door', module: new URL('./door-actor.js', import.meta.url) });
  const visualizer = await visualize(system);
  t.teardown(() => visualizer.close());
  const live = await open(t, visualizer.address);
  await live.locator('.arrow', { hasText: 'someone knocks' }).waitFor();
  await live.locator('#cluster', { hasText: '1 actor is running' }).waitFor();
  system.endpoint('visitor').send({ to: 'door', kind: 'custom', payload: new Uint8Array() });
  await caption(live, 'door: closed → open (knocked “someone knocks”)');
  await live.close();
  const later = await open(t, visualizer.address);
  await badge(later, 'open', 'door').waitFor();
  await later.close();
  await finish();

  const replay = await open(t);
  await replay.locator('input[type="file"]').setInputFiles(file);
  await replay.locator('.node[data-actor="door"]').waitFor();
  await replay.keyboard.press('End');
  await badge(replay, 'open', 'door').waitFor();
  await assertFits(t, replay, 1, 'closed → open');
});
