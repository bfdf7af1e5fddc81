import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { test } from 'tap';
import { slashed } from '../../src/runtime/platform/system.js';
import { SCENARIOS } from '../../src/tools/sim/index.js';

const DIST = fileURLToPath(new URL('../..', import.meta.url));

/** What runs a system: what its owner loads, and what its worker threads load. */
const PRODUCTION = [
  'actors/index.js',
  'machines/index.js',
  'src/runtime/system/actor-system.js',
  'src/runtime/host/worker-entry.js',
  'src/services/mapreduce/index.js',
  'src/services/raft/index.js',
];

/** The compiled files that a file imports, at once or later, all the way down. */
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

test('zoo: no bug of any zoo is in what runs a system', (t) => {
  const reached = reachedFrom(PRODUCTION);
  t.ok(reached.size > 100, `${reached.size} files`);
  t.ok(reached.has(slashed(join(DIST, 'machines/raft/election.js'))));
  const bugs = SCENARIOS.flatMap(({ bugs }) => Object.keys(bugs));
  t.ok(bugs.length > 50);
  for (const file of reached) {
    if (/zoo|\/sim\//.test(file.slice(DIST.length))) t.fail(file);
    const text = readFileSync(file, 'utf8');
    const found = bugs.filter((bug) => text.includes(`'${bug}'`));
    if (found.length > 0) t.fail(`${file} names ${found}`);
  }
  // The same walk does find them from where they belong.
  t.ok(
    [...reachedFrom(['src/tools/sim/index.js'])].some((file) =>
      file.endsWith('raft/bugs/index.js'),
    ),
  );
  t.end();
});

test('zoo: every bug of Raft says which invariants must see it', (t) => {
  for (const { bugs, caughtBy } of SCENARIOS) {
    if (caughtBy === undefined) continue;
    t.same(Object.keys(caughtBy), Object.keys(bugs));
    for (const ids of Object.values(caughtBy)) {
      t.ok(ids.length > 0 && ids.every((id) => /^(S\d+b?|L\d+|disk\.\w+)$/.test(id)), ids.join());
    }
  }
  t.end();
});
