/** The join and the secondary sort of the MapReduce guide give the right result, or fail. */
import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { mapReduce } from '../../src/entry/lazy.js';
import { workshop } from '../tools/cli/workshop.js';
import { ROOT } from './documents.js';
import { examplesOf } from './examples.js';

file.setTimeout(0);

const { files } = examplesOf(readFileSync(join(ROOT, 'docs/guides/mapreduce.md'), 'utf8'));

const ORDERS = { 'in/orders.csv': 'cents,id\n100,c1\n200,c2\n300,c3\n' };

async function runJoin(t: Test, customers: string, others: Readonly<Record<string, string>>) {
  const cwd = workshop(t, {
    'join.mjs': files.get('join.js') as string,
    'in/customers.csv': customers,
    ...others,
  });
  symlinkSync(join(ROOT, 'node_modules'), join(cwd, 'node_modules'));
  const job = { app: join(cwd, 'join.mjs'), inputs: [join(cwd, 'in')], out: join(cwd, 'out') };
  const limits = { reduces: 1, workers: 1, maxAttempts: 1, taskTimeoutMs: 1_000_000 };
  const { counters } = await mapReduce({ ...job, ...limits, format: 'values' });
  return { counters, csv: readFileSync(join(cwd, 'out/mr-out-0'), 'utf8') };
}

const joined = async (t: Test, customers: string) => (await runJoin(t, customers, ORDERS)).csv;

test("the guide's join accepts orders on either side, and counts skipped rows", async (t) => {
  const others = { ...ORDERS, 'in/2025.csv': 'id,cents\nc1,5\n,6\n', 'in/empty.csv': '' };
  t.same(await runJoin(t, 'id,name\nc1,Ada\n,Nameless\nc9,Edsger\n', others), {
    csv: 'c1,100,Ada\nc1,5,Ada\n',
    counters: {
      'customers without orders': 1,
      'orders without a customer': 2,
      'rows without an id': 2,
    },
  });
});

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

test("the guide's join fails if a header repeats a name, but not an empty one", async (t) => {
  await t.rejects(joined(t, 'id,name,ID\nc1,Ada,c2\n'), /two columns are named 'id'/);
  t.equal(await joined(t, 'id,name,,\nc1,Ada,,\n'), 'c1,100,Ada\n');
});

test("the guide's join fails if an id comes again after its orders", async (t) => {
  const others = { ...ORDERS, 'in/west-customers.csv': 'id,name\nc1,Grace\n' };
  await t.rejects(runJoin(t, 'id,name\nc1,Ada\n', others), /c1 is in two customers.csv files/);
});

test("the guide's secondary sort keeps every line, or fails", async (t) => {
  const sorted = async (log: string) => {
    const cwd = workshop(t, { 'visits.mjs': files.get('visits.js') as string, 'in/log': log });
    const job = { app: join(cwd, 'visits.mjs'), inputs: [join(cwd, 'in')], out: join(cwd, 'out') };
    const limits = { reduces: 1, workers: 1, maxAttempts: 1, taskTimeoutMs: 1_000_000 };
    await mapReduce({ ...job, ...limits, format: 'values' });
    return readFileSync(join(cwd, 'out/mr-out-0'), 'utf8');
  };
  const microseconds = 'ada 1000000000000000 /my cart\r\n\r\nada 999999999999999 /home\r\n';
  t.equal(await sorted(microseconds), 'ada /home\nada /my cart\n');
  await t.rejects(sorted('ada 9 /home\nada 20.5 /cart\n'), /'ada 20.5 .cart' is not a user/);
});
