/**
 * Tests of the Raft labs on worker threads, with their logs on disk: the same scripts as in virtual
 * time (`test/conformance`). `npm run conformance -- --threads` runs some longer ones too.
 */
import { LAB_TESTS } from '../../conformance/labs.js';
import { firstOrRest, scaledTest } from '../../repeats.js';

const SEED = 1;

for (const name of firstOrRest(['Persist1', 'BasicAgree', 'SnapshotBasic'])) {
  scaledTest(`labs on threads: ${name}`, async (t) => {
    const run = LAB_TESTS.find((it) => it.name === name)?.runOnThreads;
    t.equal((await run?.(SEED))?.failure, undefined);
  });
}
