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

test('a last column with too little space moves below its row', async (t) => {
  const rows = [['server-1.example', 'c1, g1n1']];
  const columns = { server: 'left', replicas: 'left' } as const;
  const table = renderTable(columns, rows, picocolors.createColors(false), 20);
  t.equal(table, 'server\n  replicas\nserver-1.example\n  c1, g1n1');
});
