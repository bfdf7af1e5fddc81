/** Runs each test of a lab once; `npm run conformance` runs many seeds of each. */
import { test } from 'tap';
import type { RunnableTest } from '../../src/tools/cli/lab/suite.js';
import { LAB_TESTS } from './labs.js';

const SEED = 1;

/** In a file for each group, because a file has two minutes, on slow machines too. */
export function runOneSeed(isMeant: (test: RunnableTest) => boolean): void {
  for (const { lab, part, name, run } of LAB_TESTS.filter(isMeant)) {
    test(`labs: ${lab} ${part}, ${name}`, (t) => {
      const { failure, link } = run({ seed: SEED });
      t.equal(failure, undefined, `npm run conformance -- ${lab}/${part}/${name} --seed ${SEED}`, {
        link,
      });
      t.end();
    });
  }
}
