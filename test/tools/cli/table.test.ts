import { test } from 'tap';
import { coloursFor } from '../../../src/tools/cli/colours.js';
import { renderTable } from '../../../src/tools/cli/table.js';

const PLAIN = coloursFor({ isTerminal: false, env: {}, isPlain: true });

test('a table that is too wide wraps its last column between words', async (t) => {
  const rows = [['0.5 s', 'every shard accepts writes']];
  const table = renderTable({ at: 'right', outcome: 'left' }, rows, PLAIN, 24);
  t.equal(table, '   at  outcome\n0.5 s  every shard\n       accepts writes');
});

test('a last column with too little space moves below its row', async (t) => {
  const rows = [['server-1.example', 'c1, g1n1']];
  const columns = { server: 'left', replicas: 'left' } as const;
  const table = renderTable(columns, rows, PLAIN, 20);
  t.equal(table, 'server\n  replicas\nserver-1.example\n  c1, g1n1');
});
