import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'tap';
import { slashed } from '../../../src/runtime/platform/system.js';
import { SCENARIOS, simulate } from '../../../src/tools/sim-api/index.js';

const DIST = fileURLToPath(new URL('../../..', import.meta.url));

/** The entry points of the production code, on the main thread and on worker threads. */
const PRODUCTION = [
  'actors/index.js',
  'machines/index.js',
  'src/runtime/system/actor-system.js',
  'src/runtime/host/worker-entry.js',
  'src/services/mapreduce/index.js',
  'src/services/raft/index.js',
];

/** Returns the compiled files that the entries import, statically or dynamically, at any depth. */
function reachedFrom(entries: readonly string[]): ReadonlySet<string> {
  const reached = new Set(entries.map((entry) => join(DIST, entry)));
  for (const file of reached) {
    const text = readFileSync(file, 'utf8');
    for (const [, path] of text.matchAll(/(?:from|import|import\(|URL\()\s*'(\.[^']+\.js)'/g)) {
      const imported = join(dirname(file), path as string);
      // The text of an error may have an import as an example.
      if (existsSync(imported)) reached.add(imported);
    }
  }
  return new Set([...reached].map(slashed));
}

test('injected bugs: production code imports none of them', (t) => {
  const reached = reachedFrom(PRODUCTION);
  t.ok(reached.size > 100, `${reached.size} files`);
  t.ok(reached.has(slashed(join(DIST, 'machines/raft/election.js'))));
  const bugs = SCENARIOS.flatMap(({ bugs }) => Object.keys(bugs));
  t.ok(bugs.length > 50);
  for (const file of reached) {
    if (/\/(sim|sim-api|scenarios)\//.test(file.slice(DIST.length))) t.fail(file);
    const text = readFileSync(file, 'utf8');
    const found = bugs.filter((bug) => text.includes(`'${bug}'`));
    if (found.length > 0) t.fail(`${file} names ${found}`);
  }
  // The same search does find the bugs from the simulator's entry point.
  t.ok(
    [...reachedFrom(['src/tools/sim-api/index.js'])].some((file) =>
      file.endsWith('raft/bugs/index.js'),
    ),
  );
  t.end();
});

test('injected bugs: each one lists the invariants that must catch it', (t) => {
  for (const { bugs, caughtBy } of SCENARIOS) {
    if (caughtBy === undefined) continue;
    t.same(Object.keys(caughtBy), Object.keys(bugs));
    for (const ids of Object.values(caughtBy)) {
      t.ok(ids.length > 0 && ids.every((id) => /^(S\d+b?|L\d+|disk\.\w+)$/.test(id)), ids.join());
    }
  }
  t.end();
});

test('injected bugs: a run with an unlisted scenario or bug is refused, and cannot pass', (t) => {
  const options = { scenario: 'raft', seed: 1, nodes: 1, durationMicros: 0 };
  t.throws(() => simulate({ ...options, bug: 'B9-looks-from-the-start' }), /has no bug/);
  for (const scenario of ['drills', 'drills/node', 'fuzzers', 'raft/node']) {
    t.throws(() => simulate({ ...options, scenario }), { code: 'USAGE' }, scenario);
  }
  t.end();
});
