/** The worker thread of `conclave lab`. It runs tests and searches, and explains their failures. */
import { threadId } from 'node:worker_threads';
import { workerData } from 'piscina';
import { messageOf } from '../../../runtime/support/errors.js';
import { raftTestsOn } from '../../labs/catalog.js';
import type { Failure } from '../../labs/failure-kinds.js';
import {
  type Explanation,
  explain,
  type LabRun,
  shortestFailure,
  transcript,
  violationOf,
} from '../../labs/failures.js';
import type { GoHooks } from '../../labs/go/go-module.js';
import { type LabTest, pathOf } from '../../labs/lab-test.js';
import { STRICTER } from '../../labs/lab-world.js';
import { BUILT_IN_RAFT } from '../../labs/raft/sim-bed.js';
import { isSearch } from '../../labs/search/search-test.js';
import { isGoCode, type UserCode, userRaft } from '../../labs/user-raft.js';
import { ALL_TESTS } from './all-tests.js';
import { countSwitch, type Pulse } from './go/busy-loop.js';
import { fragmentOf, labRunOf, type Outcome, type RunOptions, runnable } from './suite.js';

export interface WorkerSettings extends Omit<RunOptions, 'seed'> {
  /** The user's Raft. */
  readonly code: UserCode | undefined;
  /** The width of a story. */
  readonly lineChars?: number;
}

export interface LabTask {
  readonly job: keyof Jobs;
  /** `raft/B/Backup` */
  readonly path: string;
  readonly seeds: readonly number[];
  /** Only a Raft in Go has one. */
  readonly pulse?: Pulse;
}

export interface Explained extends Explanation {
  /** Opens the failure in the playground. */
  readonly fragment: string;
}

export interface TaskResult {
  readonly result: unknown;
  /** The environment variables that a Raft in Go has read on this thread. */
  readonly variables: Readonly<Record<string, string>>;
}

const { code, lineChars, ...settings } = workerData as WorkerSettings;
let currentPulse: Pulse | undefined;
const variables: Record<string, string> = {};
const hooks: GoHooks = {
  onSwitch: () => currentPulse && countSwitch(currentPulse, threadId),
  variable: (name) => {
    const value = process.env[name];
    if (typeof value === 'string') variables[name] = value;
    return value;
  },
};
const raft = code === undefined ? BUILT_IN_RAFT : userRaft(code, hooks);
const raftTests = new Map(raftTestsOn(raft).map((test) => [pathOf(test), test]));
// The user's line may be below several frames of XState.
Error.stackTraceLimit = 30;

const JOBS = {
  /** Runs one seed. An exception is a failure like any other, so that its seed is reported. */
  run(path: string, [seed = 1]: readonly number[]): Outcome {
    const raftTest = raftTests.get(path);
    const test = raftTest ? runnable(raftTest) : ALL_TESTS.find((it) => pathOf(it) === path);
    if (test === undefined) throw new RangeError(`there is no test '${path}'`);
    try {
      const outcome = test.run({ ...settings, seed });
      if (outcome.failure === undefined || !raftTest || !settings.checksInvariants) return outcome;
      // A crash in Go can be slow, and does not depend on the checks.
      if (outcome.isLimit || (outcome.isCodeError && isGoCode(code))) return outcome;
      const { failure, isLimit } = test.run({ ...settings, seed, checksInvariants: false });
      if (isLimit) {
        const both = `${outcome.failure}. The rest of the test cannot run: ${failure}`;
        return { ...outcome, failure: both, isCourseLimit: true };
      }
      if (failure === undefined || !outcome.failure.includes(STRICTER) || code === undefined)
        return { ...outcome, passesCourse: failure === undefined };
      return {
        ...outcome,
        failure: `${outcome.failure}. The course's checks fail too: ${failure}`,
      };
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
  },

  /** Runs one seed of a search. */
  search(path: string, [seed = 1]: readonly number[]): Failure | undefined {
    const test = raftTests.get(path) as LabTest;
    const found = violationOf(test, labRunOf(test.scenario, { ...settings, seed }));
    return found && { invariant: found.invariant, detail: found.detail };
  },

  /** Explains the failure of the first seed, or a shorter one among the other seeds of a search. */
  explain(path: string, seeds: readonly number[]): Explained | undefined {
    const test = raftTests.get(path) as LabTest;
    return explained(test, runToShow(test, seeds));
  },

  /** Explains the failure of the first seed without shrinking it. */
  explainWhole(path: string, [seed = 1]: readonly number[]): Explained | undefined {
    const test = raftTests.get(path) as LabTest;
    return explained(test, labRunOf(test.scenario, { ...settings, seed }));
  },

  transcribe(path: string, seeds: readonly number[]): readonly string[] {
    const test = raftTests.get(path) as LabTest;
    return transcript(raft, test, runToShow(test, seeds), lineChars);
  },
};

export type Jobs = typeof JOBS;

function explained(test: LabTest, run: LabRun): Explained | undefined {
  const found = explain(raft, test, run, lineChars);
  return found && { ...found, fragment: `${fragmentOf(test.scenario, found.run)}&show=violation` };
}

function runToShow(test: LabTest, [seed = 1, ...later]: readonly number[]): LabRun {
  const run = labRunOf(test.scenario, { ...settings, seed });
  return isSearch(test) ? shortestFailure(test, run, later, raft.searchShare) : run;
}

export default function runTask({ job, path, seeds, pulse }: LabTask): TaskResult {
  currentPulse = pulse;
  return { result: JOBS[job](path, seeds), variables };
}
