/** All lab tests: the simulated ones with their variants on threads, and the memory tests. */
import { RAFT_TESTS, SIMULATED_TESTS } from '../../src/tools/labs/catalog.js';
import { type LabTest, pathOf } from '../../src/tools/labs/lab-test.js';
import { MEMORY } from './kv/memory.js';
import { SPEED_ON_THREADS } from './kv/thread-speed.js';
import { runOnThreads } from './raft/thread-bed.js';
import { type RunnableTest, runnable } from './suite.js';

export const LAB_TESTS: readonly RunnableTest[] = [
  ...SIMULATED_TESTS.map((test) => ({ ...runnable(test), runOnThreads: onThreads(test) })),
  ...MEMORY,
];

function onThreads(test: LabTest): RunnableTest['runOnThreads'] {
  const raft = RAFT_TESTS.find((it) => it === test);
  if (raft?.plan.onThreads) return (seed) => runOnThreads(raft.plan, raft.script, seed);
  return SPEED_ON_THREADS[pathOf(test)];
}
