import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import { conclave } from './child.js';
import { BOOKS, outputOf, workshop } from './workshop.js';

test('mapreduce: counts words in child processes and prints a summary', async (t) => {
  const cwd = workshop(t, BOOKS);
  const job = ['mapreduce', 'wc', 'in', '--reduces', '3', '--workers', '2'];
  const first = await conclave(job, { cwd });
  t.match(first, { code: 0, stderr: '', stdout: /^wc: 2 files, 27 B, 2 workers, / });
  t.match(first.stdout, /^phase +tasks +attempts +retries /m);
  t.match(first.stdout, /^5 lines in 3 files: mr-out\/mr-out-\*$/m);
  const out = join(cwd, 'mr-out');
  t.same(readdirSync(out).sort(), ['mr-out-0', 'mr-out-1', 'mr-out-2'], 'nothing else is left');
  t.same(outputOf(out), ['and 1', 'cat 1', 'dog 1', 'end 1', 'the 3']);
});
