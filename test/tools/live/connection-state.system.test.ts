/** What the visualizer says about a real server that is locked, idle, frozen or stopped. */
import { test } from 'tap';
import { served } from '../cli/served.js';
import { inChromium, openBrowser, openPage } from '../viz/chromium.js';

test(
  'live page: it shows only its server, and says when that is not live',
  inChromium,
  async (t) => {
    const server = await served(['--port', '0', '--memory', '--groups', '1']);
    t.teardown(() => server.child.kill('SIGKILL'));
    const address = new URL(/http=(\S+)/.exec(server.line)?.[1] ?? '');
    const page = await openPage(t, await openBrowser(t), `${address.origin}/`);
    const shows = (selector: string, hasText: RegExp) =>
      page.locator(selector, { hasText }).waitFor();
    await shows('#placeholder', /token is missing/);
    t.equal(await page.locator('.node').count(), 0);

    // Until the first events arrive, a right token shows the same as a wrong one.
    await page.evaluate(`location.hash = 't=${'0'.repeat(32)}'`);
    await shows('#placeholder', /refused the token/);
    t.equal(await page.locator('.node, .chart-sheet svg').count(), 0, 'not even hidden');

    await page.evaluate(`location.hash = '${address.hash}'`);
    await shows('#now', /idle and asleep/);
    await page.locator('.node.asleep').first().waitFor();
    await shows('.run .host', /real threads/);
    t.equal(await page.locator('.node:not([data-actor^="g1"])').count(), 0, 'it shows one group');
    server.child.kill('SIGSTOP');
    await shows('.run-title', /^not responding · port/);
    const stoppedAt = await page.evaluate('conclave.player.endTime');
    await shows('#now', /not responding/);
    t.equal(await page.evaluate('conclave.player.endTime'), stoppedAt, 'the clock has stopped');
    server.child.kill('SIGCONT');
    await shows('.run-title', /^live · port/);

    // The browser logs each failed attempt to reconnect.
    page.removeAllListeners('console');
    await server.stop('SIGTERM');
    await shows('.run-title', /^disconnected · port/);
  },
);
