import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { test } from 'tap';
import { startDurable } from '../../../src/entry/durable.js';
import { drawMachine } from '../../../src/tools/charts/index.js';
import { runHere } from '../../tools/cli/in-process.js';
import { projectWith } from '../../tools/cli/user-project.js';

/** In XState 6.0.0-alpha.52, a machine has `sources` instead of `implementations`. */
const MODULE = `import { createMachine } from 'xstate';
export const order = createMachine({});
order.sources = order.implementations;
delete order.implementations;`;

test('a machine with the fields of XState 6 is refused with advice', async (t) => {
  const file = join(projectWith(t, { 'order.mjs': MODULE }), 'order.mjs');
  const { order } = await import(pathToFileURL(file).href);
  const message = /an XState 6 machine; .*npm install xstate@5/;
  await t.rejects(drawMachine(order), { message });
  await t.rejects(startDurable({ machines: { order }, memory: true }), { code: 'USAGE', message });
  await t.rejects(runHere(['charts', file, '--list']), { code: 'INPUT', message });
});
