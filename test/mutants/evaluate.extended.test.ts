import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { test } from 'tap';
import { bundleMutants } from './bundle.js';
import { type Bundle, evaluate } from './evaluate.js';
import { findMutants } from './find.js';
import type { Mutant } from './mutant.js';
import { readSources } from './sources.js';

const ROOT = fileURLToPath(new URL('../../../', import.meta.url));

test('mutants: checkers use unmutated functions, so a halved quorum is caught', async (t) => {
  const all = findMutants(readSources(ROOT, ['machines/raft/configuration.ts']));
  const of = (text: string) => all.filter(({ after }) => after === text);
  const half = of('return count >= voters.length / 2;');
  /** It only counts once more what it has counted. */
  const again = of('if (value < most) continue;');
  t.same([half.length, again.length], [1, 1]);
  const mutants = [...half, ...again];
  const folder = mkdtempSync(join(tmpdir(), 'conclave-mutants-'));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  const load = async (mode: 'choose' | 'watch'): Promise<Bundle> => {
    const file = join(folder, `${mode}.mjs`);
    const numberOf = (it: Mutant) => 1 + mutants.indexOf(it);
    writeFileSync(file, await bundleMutants(ROOT, mutants, numberOf, mode));
    return (await import(pathToFileURL(file).href)) as Bundle;
  };
  const bundles = { chooser: await load('choose'), watcher: await load('watch') };
  const found = new Map<number, string>();
  for (let seed = 1; seed <= 20 && found.size === 0; seed++) {
    const run = { scenario: 'raft', seed, durationMicros: 3_000_000 };
    const outcome = evaluate(bundles, { run, parties: [[1, 2]] });
    t.notOk(outcome.isUnclean);
    for (const { party, failure } of outcome.verdicts) {
      if (failure !== undefined) for (const mutant of party) found.set(mutant, failure.invariant);
    }
  }
  t.match(found.get(1), /^raft\.S\d+$/);
  t.notOk(found.has(2), 'a mutant that only shared the run is not caught');
});
