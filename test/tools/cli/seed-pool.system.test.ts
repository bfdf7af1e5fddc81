import { join } from 'node:path';
import { test } from 'tap';
import { conclave, NODE } from './child.js';

// Node aborts the process if a thread overshoots its limit by 16 MB. A growing array or a large
// young generation can do that, so the test uses a linked list and a small young generation.
const WORKER = `export default ({ seed }) => {
  while (seed === 2) globalThis.kept = { next: globalThis.kept };
  return { result: { seed } };
};`;

const MAIN = `import { SeedPool } from '${new URL('../../../src/tools/cli/seed-pool.js', import.meta.url)}';
const worker = new URL('./worker.mjs', import.meta.url);
const pool = new SeedPool({ worker, jobs: 1, signal: new AbortController().signal });
const results = [];
for (const seed of [1, 2, 3]) results.push((await pool.run({ seed, scenario: 'raft' })).result);
await pool.destroy();
console.log(JSON.stringify(results));`;

test('a seed that exhausts the heap is reported, and the next one runs', async (t) => {
  const folder = t.testdir({ 'worker.mjs': WORKER, 'main.mjs': MAIN });
  const runtime = [...NODE, '--max-old-space-size=48', '--max-semi-space-size=1'] as const;
  const { stdout, stderr } = await conclave([], { runtime, entry: join(folder, 'main.mjs') });
  t.equal(stderr, '');
  const [first, second, third] = JSON.parse(stdout);
  t.same([first, third], [{ seed: 1 }, { seed: 3 }]);
  t.match(second, {
    seed: 2,
    scenario: 'raft',
    failure: { invariant: 'exception', detail: /heap/ },
  });
});
