import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'tap';
import type { Benchmark } from '../../bench/framework/benchmark.js';
import { PREVIOUS_FILE, RESULTS_FILE, readResults } from '../../bench/framework/compare.js';
import { bench } from '../../bench/main.js';

const { signal } = new AbortController();

test('bench --compare: single runs show both values, and the last two are kept', async (t) => {
  const directory = t.testdir();
  let [value, text] = [100, ''];
  const all = ['throughput', 'election', 'failover'].map((name): Benchmark => {
    const run = () => [{ name: 'x', unit: 'ms', value }];
    return { name, description: '', options: [], runs: { full: 1, quick: 1 }, run };
  });
  const output = { write: (part: string) => (text += part), progress: () => {}, signal };
  const request = { names: [], overview: true, against: [], html: join(directory, 'a.html') };
  await bench(request, output, all);
  value = 151;
  await bench({ ...request, compare: join(directory, RESULTS_FILE) }, output, all);
  t.match(text, /^x \(ms\) +100 +151 +no verdict$/m);
  t.notMatch(text, 'beyond noise');
  t.equal(text.match(/^Compared with/gm)?.length, 1, 'the overview has one table of changes');
  const kept = [PREVIOUS_FILE, RESULTS_FILE].map((it) => readResults(join(directory, it)));
  t.same(
    kept.map(({ benchmarks }) => benchmarks[0]?.rows[0]?.median),
    [100, 151],
  );
  writeFileSync(join(directory, RESULTS_FILE), 'of another tool');
  await bench(request, output, all);
  t.equal(readFileSync(join(directory, RESULTS_FILE), 'utf8'), 'of another tool');
});
