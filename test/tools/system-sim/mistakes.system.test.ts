import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Test } from 'tap';
import { runSeed } from '../../../src/tools/cli/run-seed.js';
import { SEARCH_SEEDS, searchScenario } from '../../../src/tools/system-sim/scenario.js';
import { ROOT } from '../../docs/documents.js';
import { firstOrRest, HAS_REPEATS, scaledTest, seedCount } from '../../repeats.js';
import { MISTAKES } from './mistakes.js';
import { TASK } from './runs.js';
import { systemIn } from './system-module.js';

/** Returns the story of the first failure as one line, without the diagram. */
async function search(t: Test, source: string, seeds: number, first = 1) {
  const scenario = searchScenario(await systemIn(t, { 'a.ts': source }));
  for (let seed = first; seed < first + seeds; seed++) {
    const { result, explanation } = runSeed({ ...TASK, seed, explain: 'shrunk' }, scenario);
    if (result.failure === undefined) continue;
    return `seed ${seed}: ${explanation?.story.lines.join(' ').replace(/[ |]+/g, ' ')}`;
  }
  return undefined;
}

for (const [file, mistakes] of Object.entries(MISTAKES)) {
  const isExample = file.startsWith('examples/');
  if (!isExample && !HAS_REPEATS) continue;
  const source = readFileSync(join(ROOT, file), 'utf8');

  scaledTest(`search: ${file} passes`, async (t) => {
    // Users run the default search on the examples. A fixture is only the control of its mistakes.
    const extended = isExample ? SEARCH_SEEDS : 250;
    t.equal(await search(t, source, seedCount({ system: 20, extended })), undefined);
  });

  // `requests.system.test.ts` checks the stories of these mistakes.
  if (file === 'examples/checkout.ts') continue;
  const cases = Object.entries(mistakes);
  for (const [name, { edit, step, firstSeed }] of isExample ? firstOrRest(cases) : cases) {
    scaledTest(`search: the story shows the faulty step if ${name}`, async (t) => {
      t.match(await search(t, source.replace(...edit), SEARCH_SEEDS, firstSeed), step);
    });
  }
}
