import { readFileSync } from 'node:fs';
import { test } from 'tap';
import { globSync } from 'tinyglobby';
import { ROOT } from '../docs/documents.js';
import { findLimits, limitsIn } from './find-limits.js';
import { entriesOf, FIXED_LIMITS, SCENARIO_OPTIONS } from './fixed-limits.js';

const { declared, plain } = findLimits();
const without = (all: string[], some: string[]) => all.filter((it) => !some.includes(it));

test('every size limit in simulated code can be small, or has a reason to be fixed', async (t) => {
  t.same(without(plain, FIXED_LIMITS), [], 'declare these with limit(), or see fixed-limits.ts');
  t.same(without(FIXED_LIMITS, plain), [], 'remove these from fixed-limits.ts');
  t.same(declared, [...new Set(declared)], 'the names are unique');
});

test('a scenario samples each limit that is an option', async (t) => {
  const files = globSync('src/tools/scenarios/**/*.ts', { cwd: ROOT, absolute: true });
  const scenarios = files.map((file) => readFileSync(file, 'utf8')).join();
  for (const entry of entriesOf(SCENARIO_OPTIONS)) {
    t.ok(new RegExp(`${entry.split(' ')[1]}(:| =) random\\.`).test(scenarios), entry);
  }
});

test('the search finds a limit by its name or its size, wherever it is written', async (t) => {
  const source = `
    const QUEUE_MAX = 16, CHUNK = 64 * 1024, WAIT_MICROS_MAX = 5000, HEAD_BYTES = 9;
    const DEFAULTS = { windowEntries: 32 }, BOTH_MAX = 2 * QUEUE_MAX;
    const BATCH = limit('a.batch', 4 * 1024, [1, 2]);
    class Cache { #capacity = 100; isLarge = (bytes, most = 1 << 20) => bytes > 8 * 1024; }`;
  t.same(limitsIn('a.ts', source), {
    declared: ['a.batch'],
    plain: entriesOf('a.ts QUEUE_MAX CHUNK windowEntries BOTH_MAX #capacity most 8*1024'),
  });
});
