import { once } from 'node:events';
import { test } from 'tap';
import { chartModel } from '../../../src/tools/charts/index.js';
import { drawOnThread } from '../../../src/tools/cli/draw-thread.js';
import { machineOf, SHAPES } from '../charts/large-machines.js';

test('charts: an interruption stops a layout', async (t) => {
  const controller = new AbortController();
  const model = chartModel(machineOf('tangle', SHAPES.tangle(300)));
  const drawing = drawOnThread([model], 'full', controller.signal);
  const [worker] = await once(process, 'worker');
  worker.on('message', () => t.fail('the layout has finished'));
  await once(worker, 'online');
  controller.abort(new Error('stopped by SIGINT'));
  await t.rejects(drawing, { message: 'stopped by SIGINT' });
});
