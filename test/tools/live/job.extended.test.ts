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
    const chart = page.locator('.gantt');
    await chart.locator('.attempt.live').first().waitFor({ state: 'attached' });
    t.equal(await chart.locator('.subject').count(), 3, 'a row for each worker');

    await waitFor(/(keeps running)/);
    await page.getByRole('button', { name: 'run a MapReduce job' }).click();
    await page
      .locator('#status.shown', { hasText: /an inverted index of [\d,]+ documents/ })
      .waitFor();
    await page.locator('.gantt-summary', { hasText: /\d+ map, 4 reduce/ }).waitFor();
    t.equal(await chart.locator('.attempt.reduce.won').count(), 4, 'only the job of now');
    await page.locator('.badge[data-in="done"]').first().waitFor();
    await chart.locator('.attempt.won[data-task="reduce 2"]').dispatchEvent('pointerdown');
    await page.locator('.badge.chosen[data-in="done"][data-name="reduce 2"]').waitFor();
    await page.close();
    stop();
    t.equal((await demo).code, 0);
  },
);
