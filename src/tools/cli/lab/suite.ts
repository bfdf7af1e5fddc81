/**
 * A lab test as the runners see it. Most are scenarios from `src/tools/labs/`. The system tests run
 * one seed of each, and `npm run conformance` runs many.
 */
import { crc32 } from 'node:zlib';
import { formatTrace } from '../../../runtime/trace/trace-file.js';
import type { LabRun } from '../../labs/failures.js';
import type { LabTest, TestName } from '../../labs/lab-test.js';
import { LAB_CHECK, TOOL_LIMIT } from '../../labs/lab-world.js';
import { CODE_ERROR } from '../../labs/own/misuse.js';
import { PAGE } from '../../live/page-file.js';
import { invariantName } from '../../sim/invariants.js';
import { type Scenario, simulate, type Violation } from '../../sim-api/index.js';
import { toHash } from '../../viz/model/run-hash.js';

export interface RunOptions {
  readonly seed: number;
  /** An injected bug that the test should catch. A test that does not have it runs without it. */
  readonly bug?: string | undefined;
  /** If false, the Raft invariants are off and only the lab's own checks run. Default true. */
  readonly checksInvariants?: boolean;
  readonly isTraced?: boolean;
}

/** The results that the labs print for a test. */
export interface Outcome {
  /** The failure message, or undefined if the test passed. */
  readonly failure: string | undefined;
  /** True if the test passes without the invariants and the other stricter checks. */
  readonly passesCourse?: boolean;
  /** True if the run without those checks has ended at a limit of this tool. */
  readonly isCourseLimit?: boolean;
  /** True for an exception or a panic in a user's Raft. */
  readonly isCodeError?: boolean;
  /** True if the run has ended at a limit of this tool, and so has no verdict. */
  readonly isLimit?: boolean;
  readonly millis: number;
  /** Runs on threads have no such count, and no hash. */
  readonly calls: number | undefined;
  readonly bytes: number | undefined;
  /** Commands, or whatever the lab counts. */
  readonly operations: number;
  readonly traceHash: string | undefined;
  /** Opens a simulated run in the playground: at its failure, or else at its start. */
  readonly link?: string;
  /** The text of the trace file. */
  readonly trace?: string;
}

export interface RunnableTest extends TestName {
  readonly servers: number;
  /** The memory tests have no scenario, because they measure the real heap. */
  readonly scenario?: Scenario;
  run(options: RunOptions): Outcome;
  /** The same on worker threads, in real time, where that makes sense. */
  readonly runOnThreads?: ((seed: number) => Promise<Outcome>) | undefined;
}

export function runnable(test: LabTest): RunnableTest {
  const { scenario } = test;
  return { ...test, servers: scenario.defaultNodes, run: (options) => run(scenario, options) };
}

export function labRunOf(scenario: Scenario, options: RunOptions): LabRun {
  const { seed, bug = '', checksInvariants = true } = options;
  return {
    seed,
    ...(Object.hasOwn(scenario.bugs, bug) && { bug }),
    ...(!checksInvariants && { settings: { invariants: false } }),
  };
}

/** The fragment names no event, so that it stays valid after the next edit of the source. */
export function fragmentOf({ name }: Scenario, run: LabRun): string {
  return `#${toHash({ setup: { ...run, scenario: name, isCalm: true }, driven: undefined })}`;
}

function run(scenario: Scenario, options: RunOptions): Outcome {
  const { isTraced = false } = options;
  const setup = labRunOf(scenario, options);
  const result = simulate({ ...setup, scenario, isTraced, crc: crc32 });
  const { counters, trace } = result;
  const failure = failureOf(result.violations);
  const start = PAGE + fragmentOf(scenario, setup);
  return {
    failure,
    isCodeError: result.violations[0]?.invariant === CODE_ERROR,
    isLimit: result.violations[0]?.invariant === TOOL_LIMIT,
    millis: result.simMicros / 1000,
    calls: counters['lab.calls'],
    bytes: counters['lab.bytes'],
    operations: counters['lab.operations'] ?? 0,
    traceHash: result.traceHash,
    link: failure === undefined ? start : `${start}&show=violation`,
    ...(trace && { trace: [...formatTrace(trace.header, trace.events)].join('') }),
  };
}

/** One event can fail both a check of the test and an invariant. */
function failureOf(violations: readonly Violation[]): string | undefined {
  const own = violations.find(({ invariant }) =>
    [LAB_CHECK, CODE_ERROR, TOOL_LIMIT].includes(invariant),
  );
  const other = violations.find((it) => it !== own);
  if (other === undefined) return own?.detail;
  // The checks of a user's Raft have no prefix, and their ids would mean nothing to that user.
  const name = /^S\d$/.test(other.invariant) ? invariantName(other.invariant) : other.invariant;
  return `${own === undefined ? '' : `${own.detail}; `}${name}: ${other.detail}`;
}
