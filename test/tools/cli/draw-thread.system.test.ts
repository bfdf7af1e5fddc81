import { test } from 'tap';
import { chartModel } from '../../../src/tools/charts/index.js';
import { drawOnThread } from '../../../src/tools/cli/draw-thread.js';
import { machineOf, SHAPES } from '../charts/large-machines.js';

test('charts: an interruption stops a layout', async (t) => {
  const controller = new AbortController();
  // Drawing all of these would take longer than the test's timeout.
  const models = new Array(1000).fill(chartModel(machineOf('tangle', SHAPES.tangle(30))));
  const drawing = drawOnThread(models, 'gallery', controller.signal);
  setImmediate(() => controller.abort(new Error('stopped by SIGINT')));
  await t.rejects(drawing, { message: 'stopped by SIGINT' });
});
