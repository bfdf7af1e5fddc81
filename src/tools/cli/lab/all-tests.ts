/** The tests of all labs on Conclave's own code. */
import { SIMULATED_TESTS } from '../../labs/catalog.js';
import { MEMORY } from './memory-tests.js';
import { type RunnableTest, runnable } from './suite.js';

export const ALL_TESTS: readonly RunnableTest[] = [...SIMULATED_TESTS.map(runnable), ...MEMORY];
