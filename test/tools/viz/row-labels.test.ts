import { test } from 'tap';
import { LABEL_PIXELS_MIN, rowLabels } from '../../../src/tools/viz/model/row-labels.js';

const clients = new Set(['client1', 'client2', 'operator']);
const replicas = ['c', 'g1n', 'g2n', 'g3n'].flatMap((it) => [1, 2, 3].map((n) => `${it}${n}`));
const store = [...replicas, ...clients];
const textsAt = (pixels: number) => rowLabels(store, clients, pixels).map(({ text }) => text);

test('row labels: crowded rows are labelled by group', async (t) => {
  t.same(textsAt(14), store);
  t.same(textsAt(7), ['controller', 'group 1', 'group 2', 'group 3', 'clients']);
});

test('row labels: no two labels overlap at any height', async (t) => {
  const workers = Array.from({ length: 20 }, (_, at) => `mr-worker-${at}`);
  const gaps = [store, [...workers, ...store]].flatMap((rows) =>
    [1, 2.5, 4, 7, 9.9, 10].flatMap((pixels) => {
      const ys = rowLabels(rows, clients, pixels).map((it) => (pixels * (it.first + it.last)) / 2);
      return ys.slice(1).map((y, at) => y - (ys[at] as number));
    }),
  );
  t.ok(Math.min(...gaps) >= LABEL_PIXELS_MIN);
});
