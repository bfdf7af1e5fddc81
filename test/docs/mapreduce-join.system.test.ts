/** The join of the MapReduce guide reads CSV as spreadsheets write it, or fails. */
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { mapReduce } from '../../src/entry/lazy.js';
import { workshop } from '../tools/cli/workshop.js';
import { ROOT } from './documents.js';
import { examplesOf } from './examples.js';

file.setTimeout(0);

const { files } = examplesOf(readFileSync(join(ROOT, 'docs/guides/mapreduce.md'), 'utf8'));

async function joined(t: Test, customers: string): Promise<string> {
  const cwd = workshop(t, {
    'join.mjs': files.get('join.js') as string,
    'in/customers.csv': customers,
    'in/orders.csv': 'cents,id\n100,c1\n200,c2\n300,c3\n',
  });
  symlinkSync(join(ROOT, 'node_modules'), join(cwd, 'node_modules'));
  const job = { app: join(cwd, 'join.mjs'), inputs: [join(cwd, 'in')], out: join(cwd, 'out') };
  const limits = { reduces: 1, workers: 1, maxAttempts: 1, taskTimeoutMs: 1_000_000 };
  await mapReduce({ ...job, ...limits, format: 'values' });
  return readFileSync(join(cwd, 'out/mr-out-0'), 'utf8');
}

test("the guide's join keeps the quoted rows of a spreadsheet's export", async (t) => {
  const rows = ['\ufeffID,Name', 'c1,"Hopper, Grace"', '"c2","Ada"', ',', '', 'c3,"A ""B""\nC"'];
  const expected = 'c1,100,"Hopper, Grace"\nc2,200,Ada\nc3,300,"A ""B""\nC"\n';
  t.equal(await joined(t, rows.join('\r\n')), expected);
});

test("the guide's join takes its delimiter from the header row, and needs that row", async (t) => {
  t.equal(await joined(t, 'id;name\nc1;Hopper, Grace\n'), 'c1,100,"Hopper, Grace"\n');
  const failure = { code: 'JOB_FAILED', message: /check the header row/ };
  await t.rejects(joined(t, 'c1,Grace\nc2,Ada\n'), failure);
});
