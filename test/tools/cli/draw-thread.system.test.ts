import { test } from 'tap';
import { chartModel, drawMachine, toSvg } from '../../../src/tools/charts/index.js';
import { layoutChartInRows } from '../../../src/tools/charts/layout.js';
import { drawOnThread } from '../../../src/tools/cli/draw-thread.js';
import { machineOf, SHAPES } from '../charts/large-machines.js';
import { player } from '../charts/sample-machines.js';

test('charts: an interruption stops a layout', async (t) => {
  const controller = new AbortController();
  // Drawing all of these would take longer than the test's timeout.
  const models = new Array(1000).fill(chartModel(machineOf('tangle', SHAPES.tangle(30))));
  const drawing = drawOnThread(models, 'gallery', controller.signal);
  setImmediate(() => controller.abort(new Error('stopped by SIGINT')));
  await t.rejects(drawing, { message: 'stopped by SIGINT' });
});

test('charts: the row layout takes over only if ELK misses its deadline', async (t) => {
  const [model, { signal }] = [chartModel(player), new AbortController()];
  const withElk = await drawMachine(player, { view: 'full' });
  const inRows = toSvg(await layoutChartInRows(model));
  t.not(withElk, inRows);
  t.equal(await drawOnThread([model], 'full', signal, 3_600_000), withElk);
  t.equal(await drawOnThread([model], 'full', signal, 0), inRows);
});
