import { test } from 'tap';
import { changesOf } from '../../../src/tools/replicated-sim/fingerprint.js';

test('fingerprint: a change is listed once in a state with back references', async (t) => {
  const tree = (stock: number) => {
    const root = { stock, children: [] as object[] };
    root.children.push({ root }, { root });
    return root;
  };
  t.same(changesOf(tree(1), tree(-1)), ['.stock fell negative']);
});
