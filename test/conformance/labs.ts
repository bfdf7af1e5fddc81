/** All lab tests: the simulated ones with their variants on threads, and the memory tests. */

import { ALL_TESTS } from '../../src/tools/cli/lab/all-tests.js';
import type { RunnableTest } from '../../src/tools/cli/lab/suite.js';
import { RAFT_TESTS } from '../../src/tools/labs/catalog.js';
import { pathOf } from '../../src/tools/labs/lab-test.js';
import { SPEED_ON_THREADS } from './kv/thread-speed.js';
import { runOnThreads } from './raft/thread-bed.js';

export const LAB_TESTS: readonly RunnableTest[] = ALL_TESTS.map((test) => ({
  ...test,
  runOnThreads: onThreads(test),
}));

function onThreads(test: RunnableTest): RunnableTest['runOnThreads'] {
  const raft = RAFT_TESTS.find((it) => it.scenario === test.scenario);
  if (raft?.plan.onThreads) return (seed) => runOnThreads(raft.plan, raft.script, seed);
  return SPEED_ON_THREADS[pathOf(test)];
}
