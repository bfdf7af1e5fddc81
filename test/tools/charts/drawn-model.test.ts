import { test } from 'tap';
import { createMachine, not } from 'xstate';
import { CHARTS } from '../../../machines/charts.js';
import { chartModel } from '../../../src/runtime/chart-model/extract.js';
import { drawnModel } from '../../../src/tools/charts/drawn-model.js';
import { toGallery } from '../../../src/tools/charts/gallery.js';
import { overviewOf } from '../../../src/tools/charts/overview.js';

const data = { url: 'https://payments.example.com/v1/charges', token: 'SECRET' };
const call = { type: 'charge', params: data };
const model = chartModel(
  createMachine({
    context: data,
    output: data,
    meta: data,
    entry: call,
    invoke: { src: 'charge', input: data },
    on: { pay: { guard: not(call), actions: call, meta: data } },
  }),
);

test('the gallery omits the data that it does not draw', async (t) => {
  t.notOk((await toGallery([model])).includes(data.token));
});

test('the omitted data changes no overview', async (t) => {
  for (const it of [model, ...CHARTS.map((chart) => chartModel(chart))]) {
    t.equal(JSON.stringify(overviewOf(drawnModel(it))), JSON.stringify(overviewOf(it)), it.name);
  }
});
