/**
 * Measures the memory of two jobs on 2 GB of input, summed over all processes, and compares their
 * results with DuckDB's. `MEGABYTES` sets another input size.
 */
import { execFileSync } from 'node:child_process';
import { closeSync, openSync, readFileSync, symlinkSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { t as file, type Test, test } from 'tap';
import { measureProcess } from '../../../bench/process-tree.js';
import { isInstalled } from '../../../bench/systems/installed.js';
import { ROOT } from '../../docs/documents.js';
import { examplesOf } from '../../docs/examples.js';
import { MAIN } from '../../tools/cli/child.js';
import { outputOf, workshop } from '../../tools/cli/workshop.js';

file.setTimeout(0);

const skip = !isInstalled('duckdb') && 'needs duckdb (duckdb-cli on conda-forge)';
const BYTES = Number(process.env['MEGABYTES'] ?? 2000) * 1e6;
const MEMORY_MB_MAX = 500;

/** Writes `header` and then lines up to the size. Returns the number of lines. */
function generate(path: string, bytes: number, header: string, lineOf: (n: number) => string) {
  const fd = openSync(path, 'w');
  let lines = 0;
  for (let written = writeSync(fd, header); written < bytes;) {
    written += writeSync(fd, Array.from({ length: 1000 }, () => lineOf(lines++)).join(''));
  }
  closeSync(fd);
  return lines;
}

/** A multiplicative hash, which spreads consecutive numbers over 32 bits. */
const scatter = (n: number): number => Math.imul(n, 0x9e3779b1) >>> 0;

function duckdb(cwd: string, sql: string): string[] {
  const args = ['-list', '-noheader', '-separator', ' ', '-c', `SET threads = 1; ${sql}`];
  return execFileSync('duckdb', args, { cwd, encoding: 'utf8' }).trim().split('\n');
}

/** Runs the folder's app with two workers, checks its memory, and returns its counters. */
async function measureJob(t: Test, cwd: string, format: string): Promise<unknown> {
  const script = 'cd "$0" && exec "$@" > report.json';
  const job = ['mapreduce', './app.mjs', 'in', '--workers', '2', '--format', format, '--json'];
  const args = ['-c', script, cwd, process.execPath, MAIN, ...job];
  const { peakMB, seconds } = await measureProcess('sh', args, new AbortController().signal);
  t.comment(`${peakMB.toFixed(0)} MB, ${seconds.toFixed(0)} s`);
  t.ok(peakMB < MEMORY_MB_MAX, `${peakMB} MB`);
  return JSON.parse(readFileSync(join(cwd, 'report.json'), 'utf8')).counters;
}

test("larger than memory: the guide's join", { skip }, async (t) => {
  const { files } = examplesOf(readFileSync(join(ROOT, 'docs/guides/mapreduce.md'), 'utf8'));
  const cwd = workshop(t, { 'app.mjs': files.get('join.js') as string });
  symlinkSync(join(ROOT, 'node_modules'), join(cwd, 'node_modules'));
  const customers = generate(
    join(cwd, 'in/customers.csv'),
    BYTES / 10,
    'id,name,address\n',
    (n) => {
      return `c${n},"Müller ${n}, ""Jr.""${n % 9 === 0 ? '\nc/o Ada' : ''}","${n} High St\nLeeds"\n`;
    },
  );
  // One customer has a fifth of the orders. Some orders have an unknown id, and some have none.
  generate(join(cwd, 'in/orders.csv'), BYTES * 0.9, 'order,id,cents,note\n', (n) => {
    const id = n % 1001 === 0 ? '' : `c${n % 5 === 0 ? 7 : 1000 + (scatter(n) % customers)}`;
    return `${n},${id},${scatter(n) % 99_991},"Leave it at the door,\nor call ${scatter(n)} first"\n`;
  });
  const counters = await measureJob(t, cwd, 'values');
  const csv = `all_varchar = true, delim = ',', quote = '"', escape = '"', parallel = false`;
  const digest = 'SELECT count(*), sum(hash(id, cents, name)) FROM';
  const [expected, actual, ...counts] = duckdb(
    cwd,
    `CREATE TABLE c AS SELECT id, name FROM read_csv('in/customers.csv', ${csv}, header = true);
    CREATE TABLE o AS SELECT id, cents FROM read_csv('in/orders.csv', ${csv}, header = true);
    ${digest} o JOIN c USING (id);
    ${digest} read_csv('mr-out/*', ${csv}, header = false, names = ['id', 'cents', 'name']);
    SELECT count(*) FROM c ANTI JOIN o USING (id);
    SELECT count(id) FROM o ANTI JOIN c USING (id);
    SELECT count(*) FROM o WHERE id IS NULL;`,
  );
  t.comment(`rows and hash: ${actual}; counters: ${JSON.stringify(counters)}`);
  t.equal(actual, expected);
  const names = ['customers without orders', 'orders without a customer', 'rows without an id'];
  t.same(counters, Object.fromEntries(names.map((name, at) => [name, Number(counts[at])])));
});

const COUNT_AND_SUM = `export const splittable = true;
export function map(file, contents, emit) {
  for (const [, url, ms] of contents.matchAll(/ GET (\\S+) \\d+ (\\d+) /g)) emit(url, ms);
}
export function reduceIterator(url, times) {
  let [count, sum] = [0, 0];
  for (const ms of times) [count, sum] = [count + 1, sum + Number(ms)];
  return count + ' ' + sum;
}`;

test('larger than memory: a count and sum of over ten million values', { skip }, async (t) => {
  const cwd = workshop(t, { 'app.mjs': COUNT_AND_SUM });
  generate(join(cwd, 'in/access.log'), BYTES, '', (n) => {
    const url = n % 2 === 0 ? '/' : `/items/${scatter(n) % 5000}`;
    const time = new Date(1e12 + n).toISOString();
    return `${time} 10.0.0.${n % 256} GET ${url} 200 ${scatter(n) % 30_011} Firefox/140.0-Linux-x86_64\n`;
  });
  await measureJob(t, cwd, 'text');
  const log = `read_csv('in/access.log', delim = ' ', header = false)`;
  const expected = duckdb(cwd, `SELECT column3, count(*), sum(column5) FROM ${log} GROUP BY 1`);
  const lines = outputOf(join(cwd, 'mr-out'));
  t.comment(`the largest key: ${lines[0]}`);
  t.same(lines, expected.sort());
});
