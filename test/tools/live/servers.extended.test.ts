/** One server's visualizer shows all servers, including those that do not run a visualizer. */
import { readFileSync } from 'node:fs';
import { t as file, test } from 'tap';
import { readTrace } from '../../../src/runtime/trace/trace-file.js';
import { Fleet, freePorts, ServerProcess } from '../../store/bootstrap/fleet.js';
import { inChromium, openBrowser, openPage } from '../viz/chromium.js';
import { clickInMenu } from '../viz/controls.js';

file.setTimeout(0);

test(
  "live page: groups replicas by server, and shows a server's crash and restart",
  inChromium,
  async (t) => {
    const fleet = await Fleet.of(t, ['a', 'b', 'c']);
    const withPage = (name: string): ServerProcess => {
      const server = new ServerProcess([
        ...['--join', fleet.list, '--name', name, '--peer-port', `${fleet.peerPorts.get(name)}`],
        ...['--data', fleet.dataOf(name), '--port', '0', '--http-port', '0', '--allow-faults'],
      ]);
      t.teardown(() => server.end('SIGKILL'));
      return server;
    };
    const [a, b, c] = [withPage('a'), fleet.start('b'), withPage('c')];
    await Promise.all([a, b, c].map((it) => it.ready()));
    const browser = await openBrowser(t);
    const pageOf = (it: ServerProcess) => openPage(t, browser, /http=(\S+)/.exec(it.stdout)?.[1]);
    let page = await pageOf(a);
    const replica = (server: string, how = '') =>
      page.locator(`.node[data-actor^="g1"][data-actor$="@${server}"]${how}`);
    for (const name of ['a', 'b', 'c']) await replica(name, ':is(.leader, .follower)').waitFor();
    t.match(await page.locator('[data-do="loss"]').getAttribute('title'), /the real network/);

    await replica('b').click();
    await page.keyboard.press('k');
    await page.getByText('Faults are off on server b').waitFor({ state: 'attached' });
    await replica('c').click();
    await page.keyboard.press('k');
    await replica('c', '.down').waitFor();
    await page.locator('.actions [data-do="restart"]').click();
    await replica('c', ':is(.leader, .follower)').waitFor();
    await page.keyboard.press('k');
    await replica('c', '.down').waitFor();
    await page.keyboard.press('Escape');
    await page.locator('.actions [data-do="heal all"]').click();
    await replica('c', ':is(.leader, .follower)').waitFor();

    await b.end('SIGKILL');
    await page.locator('.server.away[data-server="b"]').waitFor();
    await replica('b', '.down').click();
    await page.getByText('server b is down or cut off').waitFor();
    await page.locator('.node.leader[data-actor^="g1"]').first().waitFor();
    const saving = page.waitForEvent('download');
    await clickInMenu(page, 'Save trace');
    const { events } = readTrace(readFileSync(await (await saving).path(), 'utf8').split('\n'));
    const ways = events.flatMap((it) => (it.type === 'deliver' ? [`${it.from} ${it.to}`] : []));
    t.ok(
      ways.some((way) => /^g1n\d@[ab] g1n\d@c$/.test(way)),
      'messages to another server are shown',
    );
    await page.close();

    page = await pageOf(c);
    await replica('b', '.down').waitFor();
    await fleet.start('b').ready();
    await page.locator('.server:not(.away)[data-server="b"]').waitFor();
    await replica('b', ':is(.leader, .follower)').waitFor();
    await page.close();
    t.equal(await c.end('SIGTERM'), 0);
  },
);

for (const kind of ['--store', '--durable']) {
  test(`live page: serve ${kind} adds a group and kills a replica`, inChromium, async (t) => {
    const server = new ServerProcess([
      ...[kind, '--data', t.testdir(), '--peer-port', `${await freePorts(1)}`],
      ...['--port', '0', '--http-port', '0', '--allow-faults'],
    ]);
    t.teardown(() => server.end('SIGKILL'));
    await server.ready();
    const page = await openPage(t, await openBrowser(t), /http=(\S+)/.exec(server.stdout)?.[1]);
    await page.getByRole('button', { name: 'Shard migration' }).click();
    await page.getByRole('button', { name: 'group 2 joins' }).click();
    await page.getByRole('button', { name: 'group 2 leaves' }).waitFor();
    await page.getByRole('button', { name: 'Raft roles' }).click();
    await page.locator('.node.leader[data-actor^="g1"]').click();
    await page.keyboard.press('k');
    await page.locator('.node.down[data-actor^="g1"]').waitFor();
    t.notOk(await page.locator('form.command').isVisible());
    await page.close();
    // A running server would write to its directory while the test removes it.
    await server.end('SIGKILL');
  });
}
