/**
 * The definition of a lab test: a name, its lab and part, and a function that builds a fixture from
 * a seed and runs the script. `labs.ts` lists the tests. `npm run test:system` runs one seed of
 * each, and `npm run conformance` runs many.
 */
import type { Crc32 } from '../../src/runtime/storage/crc32.js';
import type { Recorder } from '../../src/runtime/trace/record.js';

/** The labs' limit for each test. */
export const LIMIT_MILLIS = 120_000;

export interface RunOptions {
  readonly seed: number;
  /** An injected bug that the test should catch. */
  readonly bug?: string | undefined;
  /** If false, invariants are off and only the lab's own checks run. Default true. */
  readonly checksInvariants?: boolean;
  readonly recorder?: Recorder | undefined;
  readonly crc?: Crc32 | undefined;
}

/** The results that the labs print for a test. */
export interface Outcome {
  /** The failure message, or undefined if the test passed. */
  readonly failure: string | undefined;
  readonly millis: number;
  /** Runs on threads have no such count, and no hash. */
  readonly calls: number | undefined;
  readonly bytes: number | undefined;
  /** Commands, or whatever the lab counts. */
  readonly operations: number;
  readonly traceHash: string | undefined;
}

export interface LabTest {
  /** The lab, such as `raft`. */
  readonly lab: string;
  /** The part of it, `A` … */
  readonly part: string;
  /** As the labs name it, without the number of the lab, which changes from year to year. */
  readonly name: string;
  readonly servers: number;
  /** In virtual time. */
  run(options: RunOptions): Outcome;
  /** The same on worker threads, in real time, where that makes sense. */
  runOnThreads?(seed: number): Promise<Outcome>;
}
