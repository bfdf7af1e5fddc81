/** The address, the messages and the live view agree with what runs. Only real input is used. */
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import tap, { type Test, test } from 'tap';
import { served } from '../cli/served.js';
import { inChromium, PAGE, reload, sharedBrowser, waitUntil } from './chromium.js';
import { click, clickInMenu, jumpTo } from './controls.js';

const open = sharedBrowser(tap);

function says(page: Page, selector: string, hasText: string | RegExp): Promise<void> {
  return page.locator(selector, { hasText }).first().waitFor({ state: 'attached' });
}

const actionsOf = (page: Page) =>
  page.evaluate<string[]>('conclave.player.session.actions.map((it) => it.action.type)');

test(
  "navigation: the user's actions outlast Elections, Back and a reload",
  inChromium,
  async (t) => {
    const page = await open(t);
    await click(page, 'Raft roles');
    await jumpTo(page, 'election');
    await click(page, 'kill the leader');
    await says(page, '#now', 'no leader is running');
    const elections = async () => {
      await click(page, 'Elections');
      await says(page, '#election-time', 'Visualizer');
    };
    const isRestored = async (how: string) => {
      await says(page, '#election-time', 'Elections');
      await says(page, '#now', 'no leader is running');
      t.same([await actionsOf(page), new URL(page.url()).hash], [['kill'], '#topic=raft'], how);
    };
    await elections();
    await page.goBack();
    await isRestored('Back');
    await reload(page);
    await isRestored('a reload');
    await elections();
    await reload(page);
    await click(page, 'Visualizer');
    await isRestored('a reload in Elections');
    await page.goto(`${PAGE}#topic=tasks`);
    await says(page, '.run-title', 'mapreduce');
    await page.goBack();
    await isRestored('Back from another run');
  },
);

test('navigation: the address names the tab after a visit to Elections', inChromium, async (t) => {
  const page = await open(t);
  for (const name of ['Shard migration', 'Elections', 'Visualizer']) await click(page, name);
  await says(page, '#election-time', 'Elections');
  t.equal(new URL(page.url()).hash, '#topic=shards');
  await reload(page);
  await says(page, '.run-title', 'shards-lab');
});

test('navigation: a bad link or setting gets a message', inChromium, async (t) => {
  const page = await open(t, `${PAGE}#story=nope`);
  await says(page, '#status', "there is no story 'nope'. This is the default run");
  await click(page, 'Shard migration');
  await page.goto(`${PAGE}#level=nope`);
  await says(page, '#status', "there is no level 'nope'. The previous run is still open");
  t.equal(new URL(page.url()).hash, '#topic=shards');
  await page.click('.run-title');
  const shards = page.getByRole('spinbutton', { name: /^shards/ });
  await shards.fill('0');
  await click(page, 'Start');
  await says(page, 'dialog[open] [role="alert"]', "'shards' must be from 1 to 64, not 0");
  await shards.fill('2');
  await page.keyboard.press('Enter');
  await page.locator('dialog.setup').waitFor({ state: 'hidden' });
  t.match(decodeURIComponent(page.url()), '"shards":2');
});

test('lessons: a shortened log entry has an ellipsis', inChromium, async (t) => {
  const page = await open(t, `${PAGE}#topic=key-value`);
  await page.getByLabel('key', { exact: true }).fill('café');
  await page.getByLabel('value', { exact: true }).fill('dark roast');
  await click(page, 'put');
  await says(page, '.store tr', /café.*dark roast/);
  await says(page, '.log-cells .what', /café/);
  for (const label of await page
    .locator('.log-cells .what', { hasText: 'café' })
    .allTextContents()) {
    t.match(label, /(…|roast)$/);
  }
});

test("lessons: a store's trace opens on its shards", inChromium, async (t) => {
  const page = await open(t, `${PAGE}#topic=shards`);
  const [trace] = await Promise.all([
    page.waitForEvent('download'),
    clickInMenu(page, 'Save trace'),
  ]);
  await click(page, 'Raft roles');
  await page.setInputFiles('input[type="file"]', await trace.path());
  await says(page, '.group .copy', 'shard 3');
  await says(page, '.button-set button', 'group 1');
  await page.click('.run-title');
  await click(page, 'Cancel');
  await page.keyboard.press('Home');
  await page.locator('.button-set').waitFor({ state: 'detached' });
});

test('lessons: a double click kills one worker', inChromium, async (t) => {
  const page = await open(t, `${PAGE}#topic=tasks`);
  await page.click('#play');
  await waitUntil(
    page,
    "document.querySelector('.picture').textContent.match(/runs map/g)?.length > 1",
  );
  await page.click('#play');
  await page.getByRole('button', { name: 'kill a worker' }).dblclick();
  await says(page, '#now', 'is down');
  t.same(await actionsOf(page), ['kill']);
});

async function liveAddress(t: Test): Promise<string> {
  const data = join(t.testdir(), 'data');
  const server = await served(['--port', '0', '--allow-faults', '--groups', '2', '--data', data]);
  tap.teardown(() => server.child.kill('SIGKILL'));
  return /http=(\S+)/.exec(server.line)?.[1] ?? '';
}

async function checkBanner(page: Page): Promise<void> {
  const leader = page.locator('.node.leader[data-actor^="g1"]');
  const first = await leader.getAttribute('data-actor');
  await leader.click();
  await page.keyboard.press('p');
  await says(page, '.failover', new RegExp(`in term \\d+, .* after ${first} was paused`));
  await page.keyboard.press('p');
  await page.locator(`.node.follower[data-actor="${first}"]`).waitFor();
  const second = await leader.getAttribute('data-actor');
  await leader.click();
  await page.keyboard.press('i');
  await says(page, '.failover', new RegExp(`in term \\d+, .* after ${second} was isolated`));
  await page.keyboard.press('h');
}

/** Returns the most groups that any recorded moment shows as serving one shard. */
async function mostServers(page: Page): Promise<number> {
  await click(page, 'Shard migration');
  const shards = 'conclave.player.recording.shardsAt(Infinity)';
  const before = await page.evaluate(`${shards}.newest`);
  await click(page, 'move a shard');
  await says(page, '#status', /move.*: /);
  await waitUntil(page, `${shards}.complete > ${before}`);
  return page.evaluate(`((recording) => {
    const all = new Set(recording.events.map((_, at) => recording.shardsAt(at + 1)));
    const isServed = ({ value }) => ['claiming', 'serving', 'offered'].includes(value);
    const shards = [...all].flatMap((it) => it?.shards ?? []);
    return shards.reduce((most, it) => Math.max(most, it.holders.filter(isServed).length), 0);
  })(conclave.player.recording)`);
}

async function kill(page: Page, actor: string): Promise<void> {
  await page.locator(`.replicas [data-id="${actor}"]`).click();
  await page.keyboard.press('k');
  await says(page, `.replicas [data-id="${actor}"]`, 'down');
}

test('live view: elections, a move, the test clients and a lost group', inChromium, async (t) => {
  const page = await open(t, await liveAddress(t));
  await click(page, 'Start test clients');
  await checkBanner(page);
  t.equal(await mostServers(page), 1);

  for (const actor of ['g1n1', 'g1n2']) await kill(page, actor);
  // The clients are stuck once the store has answered none of them for two seconds.
  await waitUntil(
    page,
    'conclave.player.time - conclave.player.histories.kv.at(-1).call / 1000 > 2e6',
  );
  await says(page, '[data-do="clients"]', 'Stop test clients');
  await click(page, 'Stop test clients');
  await says(page, '[data-do="clients"]', 'Start test clients');

  await kill(page, 'g1n3');
  await reload(page);
  await click(page, 'Shard migration');
  await says(page, '.group.halted .head', /group 1\s*down/);
  await says(page, '#now', /^Group 1: a majority of the nodes is unavailable/);
  await page.locator('.group.halted .copy[title$="offline"]').first().waitFor();
});
