/** Runs one seed of one lab test on a worker thread. */
import { messageOf } from '../../src/runtime/support/errors.js';
import { pathOf } from '../../src/tools/labs/lab-test.js';
import { LAB_TESTS } from './labs.js';
import type { Outcome, RunOptions } from './suite.js';

export interface SeedTask extends RunOptions {
  /** `raft/B/Backup` */
  readonly path: string;
}

/** An exception is a failure like any other, so that its seed is reported. */
export default function runSeed({ path, ...options }: SeedTask): Outcome {
  const test = LAB_TESTS.find((it) => pathOf(it) === path);
  if (test === undefined) throw new RangeError(`there is no test '${path}'`);
  try {
    return test.run(options);
  } catch (error) {
    const failure = `exception: ${messageOf(error)}`;
    return {
      failure,
      millis: 0,
      calls: undefined,
      bytes: undefined,
      operations: 0,
      traceHash: undefined,
    };
  }
}
