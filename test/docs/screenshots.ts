/**
 * Generates the manual's screenshots in headless Chromium: `npm run screenshots`. Each picture
 * waits for the elements that its caption describes, and an error on the page fails the script.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import tap, { type Test } from 'tap';
import { fromPromise } from 'xstate';
import { startDurable } from '../../src/entry/durable.js';
import { order } from '../services/durable/machines.js';
import { Fleet, ServerProcess } from '../store/bootstrap/fleet.js';
import { openBrowser, openPage, PAGE } from '../tools/viz/chromium.js';
import { advance, advanceUntil, caption, click } from '../tools/viz/controls.js';
import { editorOf, exportPlayer, openPlayer, press, submit } from '../tools/viz/play/controls.js';
import { ROOT } from './documents.js';

if (spawnSync('pngquant', ['--version']).error) {
  throw new Error('pngquant, which compresses the screenshots, is missing; install that package');
}
tap.setTimeout(0);
const browser = await openBrowser(tap);

async function open(t: Test, address = PAGE, height = 720): Promise<Page> {
  const page = await openPage(t, browser, address);
  await page.setViewportSize({ width: 1280, height });
  return page;
}

function screenshot(name: string, arrange: (t: Test) => Promise<Page>): void {
  tap.test(name, { timeout: 120_000 }, async (t) => {
    const page = await arrange(t);
    await page.mouse.move(0, 0);
    const path = join(ROOT, 'docs/viz', `${name}.png`);
    const input = await page.screenshot({
      animations: 'disabled',
      style: '#status { display: none }',
    });
    // A palette of 256 colors reduces the file to a third.
    writeFileSync(path, execFileSync('pngquant', ['--nofs', '--strip', '-'], { input }));
    await page.close();
  });
}

screenshot('playground', async (t) => {
  const page = await open(t);
  await advance(page, 1_500);
  await click(page, 'kill the leader');
  await advance(page, 364);
  await caption(page, 'preCandidate → candidate');
  return page;
});

screenshot('tasks', async (t) => {
  const page = await open(t);
  await click(page, 'Task lifecycle');
  await advance(page, 5_000);
  await click(page, 'kill a worker');
  await advanceUntil(page, await page.evaluate<string>('conclave.selection.task'), 'idle');
  await caption(page, 'running → idle');
  return page;
});

screenshot('shards', async (t) => {
  const page = await open(t);
  await click(page, 'Shard migration');
  await click(page, 'move a shard');
  await advanceUntil(page, 'shard 0 in group 2', 'installing');
  await click(page, 'write');
  await advanceUntil(page, 'shard 0 in group 1', 'frozen');
  await caption(page, 'offered → frozen');
  return page;
});

screenshot('lesson', async (t) => {
  const page = await open(t, `${PAGE}#story=basics&part=7`);
  await page.locator('.node.leader', { hasText: 'x = 2' }).waitFor();
  await page.locator('.legend [data-family="heartbeat"]').waitFor();
  return page;
});

screenshot('story', async (t) => {
  const page = await open(t, `${PAGE}#story=figure-8-without`, 900);
  for (let part = 1; part < 5; part++) {
    await page.locator('.story .source', { hasText: `part ${part} of 5` }).waitFor();
    await page.locator('.claims .true').first().waitFor();
    await page.locator('#story-next').click();
  }
  await page.locator('.strip .violation').first().waitFor({ state: 'attached' });
  return page;
});

screenshot('player', async (t) => {
  const { address } = await exportPlayer(t, ROOT, ['examples/order.ts']);
  const page = await openPlayer(t, browser, address);
  await page.setViewportSize({ width: 1280, height: 640 });
  await press(page, 'add');
  await press(page, 'pay');
  await submit(page, 'Payload of reject charge', { message: 'card declined' });
  await press(page, 'pay');
  await (await editorOf(page, 'Payload of resolve charge')).fill('"receipt-7"');
  await page.locator('.active[data-state="paying"]').waitFor();
  return page;
});

screenshot('history', async (t) => {
  let charges = 0;
  const charge = fromPromise<string, { cents: number }>(async () => {
    if (++charges === 1) throw new Error('card declined');
    return 'receipt-7';
  });
  const machines = { order: order.provide({ actors: { charge } }) };
  const durable = await startDurable({ machines, history: true, visualize: true, memory: true });
  t.teardown(() => durable.close());
  const input = { cents: 1999 };
  for (const id of ['41', '42', '43', '44']) await durable.create('order', id, { input });
  await durable.get('order', '41').send({ type: 'cancel' });
  const ref = durable.get('order', '42');
  for (const outcome of ['unpaid', 'paid'] as const) {
    await ref.send({ type: 'pay' });
    await ref.waitFor((snapshot) => snapshot.matches(outcome));
  }
  const page = await open(t, durable.visualizerAddress);
  await page.locator('[data-state="unpaid"]').waitFor();
  await page.click('[data-id="42"]');
  await page.locator('.durable-steps button', { hasText: 'paying → unpaid' }).click();
  await page.locator('.taken .label').waitFor();
  return page;
});

screenshot('servers', async (t) => {
  const fleet = await Fleet.of(t, ['a', 'b', 'c']);
  const a = new ServerProcess([
    ...['--join', fleet.list, '--name', 'a', '--peer-port', `${fleet.peerPorts.get('a')}`],
    ...['--data', fleet.dataOf('a'), '--port', '0', '--http-port', '0'],
  ]);
  t.teardown(() => a.end('SIGKILL'));
  const [b, c] = [fleet.start('b'), fleet.start('c')];
  await Promise.all([a, b, c].map((it) => it.ready()));
  const page = await open(t, /http=(\S+)/.exec(a.stdout)?.[1], 900);
  await page.locator('.badge[data-in="role.follower"]').nth(1).waitFor();
  await b.end('SIGKILL');
  await page.locator('.server.away[data-server="b"]').waitFor();
  await page.locator('.node.leader:not([data-actor$="@b"])').waitFor();
  return page;
});
