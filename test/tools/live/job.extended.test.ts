import { test } from 'tap';
import { until } from '../../until.js';
import { conclave } from '../cli/child.js';
import { inChromium, openBrowser, openPage } from '../viz/chromium.js';

test(
  'live page: a MapReduce job is a Gantt chart, while it runs and after',
  inChromium,
  async (t) => {
    let said = '';
    let stop = (): void => {};
    const demo = conclave(['demo', '--keep'], {
      onStdout: (text, kill) => {
        said = text;
        stop = () => kill('SIGTERM');
      },
    });
    t.teardown(() => stop());
    const browser = await openBrowser(t);
    const waitFor = async (pattern: RegExp): Promise<string> => {
      await until(() => pattern.test(said));
      return pattern.exec(said)?.[1] ?? '';
    };
    const page = await openPage(t, browser, await waitFor(/live in the visualizer: (\S+)/));
    await page.locator('.client', { hasText: 'ops/s' }).waitFor();
    t.equal(await page.locator('.client').count(), 1, 'the clients are one box');
    t.equal(await page.locator('.node').count(), 3, 'the tab shows one group');
    await page.getByRole('button', { name: 'Task lifecycle' }).click();
    const chart = page.locator('.gantt');
    await chart.locator('.attempt').first().waitFor({ state: 'attached' });
    t.equal(await chart.locator('.subject').count(), 3, 'a row for each worker');

    await waitFor(/(keeps running)/);
    await page.getByRole('button', { name: 'run a MapReduce job' }).click();
    await page
      .locator('#status.shown', { hasText: /an inverted index of [\d,]+ documents/ })
      .waitFor();
    await page.locator('.gantt-summary', { hasText: /\d+ map, 4 reduce/ }).waitFor();
    t.equal(await chart.locator('.attempt.reduce.won').count(), 4, 'only the job of now');
    t.equal(await page.locator('.picture .faulty').count(), 0, 'no worker of this job was killed');
    await page.locator('.badge[data-in="done"]').first().waitFor();
    await chart.locator('.attempt.won[data-task="reduce 2"]').dispatchEvent('pointerdown');
    await page.locator('.badge.chosen[data-in="done"][data-name="reduce 2"]').waitFor();
    await page.close();
    stop();
    t.equal((await demo).code, 0);
  },
);
