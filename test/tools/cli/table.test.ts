import picocolors from 'picocolors';
import { test } from 'tap';
import { renderTable } from '../../../src/tools/cli/table.js';

test('a table that is too wide wraps its last column between words', async (t) => {
  const rows = [['0.5 s', 'every shard accepts writes']];
  const table = renderTable(
    { at: 'right', outcome: 'left' },
    rows,
    picocolors.createColors(false),
    24,
  );
  t.equal(table, '   at  outcome\n0.5 s  every shard\n       accepts writes');
});
