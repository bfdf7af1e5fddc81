/** Runs one seed of any scenario for `conclave sim`, and explains its failure. */

import type { MessagePort } from 'node:worker_threads';
import { crc32 } from 'node:zlib';
import { threadCpuMicros } from '../../runtime/platform/cpu-wait.js';
import { messageOf } from '../../runtime/support/errors.js';
import { formatTrace, type Trace } from '../../runtime/trace/trace-file.js';
import { UnknownSourceError } from '../sim/choices.js';
import type { Marks } from '../sim/coverage.js';
import type { Histories, Scenario, Simulation } from '../sim/index.js';
import { type Shrunk, shrink } from '../sim/shrink.js';
import { recordRun } from '../sim/story/recorded-run.js';
import { type Story, storyOf } from '../sim/story/story.js';
import { runVerified } from '../sim/verified.js';
import type { ExploreOptions } from '../system-sim/exhaustive/explore.js';
import type { SearchScenario } from '../system-sim/scenario.js';
import type { RunCode } from './code-coverage.js';
import { crashedRun, type SeedResult } from './seed-runs.js';

/** The input of one run, as plain data that can be sent between threads. */
export interface SeedTask {
  readonly scenario: string;
  readonly seed: number;
  /** Undefined selects the default for the scenario and seed. */
  readonly nodes: number | undefined;
  readonly durationMicros: number;
  readonly bug?: string | undefined;
  readonly isTraced?: boolean;
  readonly hasHistory?: boolean;
  readonly keep?: string | undefined;
  readonly variant?: number | undefined;
  /** Replays this path of the exhaustive search, instead of the seed's faults. */
  readonly path?: string | undefined;
  /** The path of the module over which the run deploys that of `scenario`. */
  readonly from?: string | undefined;
  /** Adds an explanation of a failure, either of the shrunk run or of the run as it is. */
  readonly explain?: 'shrunk' | 'unchanged';
  /** The width of the explanation's story. */
  readonly lineChars?: number;
  /** The memory of an `ActivityBoard`, in which the run says which code of the user is running. */
  readonly activity?: SharedArrayBuffer;
}

/** An exhaustive search of the task's module. It reports its results so far to `progress`. */
export interface ExploreTask extends Pick<ExploreOptions, 'budget' | 'only' | 'conditions'> {
  readonly progress: MessagePort;
}

export interface Explanation {
  /** Replays the explained run. */
  readonly task: SeedTask;
  readonly shrunk: Shrunk | undefined;
  readonly story: Story;
  /** The time that shrinking took; see `SeedResult.threadMs`. */
  readonly threadMs: number;
  /** A trace with the actors' states, if the visualizer cannot repeat the run itself. */
  readonly recording: string | undefined;
}

export interface SeedOutcome {
  readonly result: SeedResult;
  /** A mistake in the task's options that only the run could reveal. */
  readonly usageError?: string;
  /** The text of the trace file. */
  readonly trace?: string;
  /** The text of a history file for each model. */
  readonly histories?: Readonly<Record<string, string>>;
  readonly explanation?: Explanation | undefined;
  /** Present only with `--coverage`. */
  readonly coverage?: SeedCoverage;
}

interface SeedOptions {
  /** The scenario comes from a user's module, which the visualizer cannot run. Default true. */
  readonly isModule?: boolean;
  readonly watch?: ((simulation: Simulation) => void) | undefined;
}

export function runSeed(
  { explain, lineChars, ...task }: SeedTask,
  scenario: Scenario & Partial<SearchScenario>,
  { isModule = true, watch }: SeedOptions = {},
): SeedOutcome {
  const outcome = simulateSeed(task, scenario, watch);
  const { failure, scenario: name, nodes } = outcome.result;
  if (explain === undefined || failure === undefined || failure.invariant === 'determinism')
    return outcome;
  const startedMs = threadMs();
  const { path, ...usual } = task;
  const original = { ...usual, scenario, nodes, crc: crc32 };
  const shrunk = explain === 'shrunk' ? shrink(original, scenario.shrinkEventsMax) : undefined;
  const options = { ...original, ...shrunk?.options };
  const story = storyOf(options, { ...scenario.storyStyle, lineChars });
  const recording = (): string => {
    const { header, events } = recordRun(options);
    // A path of the exhaustive search decides everything, so its run has no seed.
    return textOf({ header: path === undefined ? header : { ...header, seed: null }, events });
  };
  const explanation = story && {
    task: { ...task, scenario: name, nodes, ...shrunk?.options },
    shrunk,
    story,
    threadMs: threadMs() - startedMs,
    recording: isModule || failure.invariant === 'exception' ? recording() : undefined,
  };
  return { ...outcome, explanation };
}

function simulateSeed(
  task: SeedTask,
  scenario: Scenario,
  watch: SeedOptions['watch'],
): SeedOutcome {
  const { seed } = task;
  const startedMs = threadMs();
  try {
    const { hasHistory: _, path: __, ...options } = task;
    const run = runVerified({ ...options, scenario, watch, crc: crc32 });
    const [first] = run.violations;
    const result: SeedResult = {
      seed,
      scenario: run.scenario,
      nodes: run.nodes,
      simMicros: run.simMicros,
      threadMs: threadMs() - startedMs,
      traceHash: run.traceHash,
      counters: run.counters,
      ...(first && { failure: first }),
    };
    const { histories } = run;
    return {
      result,
      ...(run.trace && { trace: textOf(run.trace) }),
      ...(task.hasHistory && histories && { histories: textsOf(histories) }),
    };
  } catch (error) {
    const result = { ...crashedRun(task, messageOf(error)), threadMs: threadMs() - startedMs };
    return { result, ...(error instanceof UnknownSourceError && { usageError: error.message }) };
  }
}

/** Returns this thread's CPU time, which other load on the machine does not skew. */
function threadMs(): number {
  return threadCpuMicros() / 1000;
}

function textOf({ header, events }: Trace): string {
  return [...formatTrace(header, events)].join('');
}

function textsOf(histories: Histories): Readonly<Record<string, string>> {
  const texts = Object.entries(histories).map(([model, operations]) => {
    return [model, operations.map((operation) => `${JSON.stringify(operation)}\n`).join('')];
  });
  return Object.fromEntries(texts) as Readonly<Record<string, string>>;
}

export interface SeedCoverage {
  readonly marks: Marks;
  /** Code that ran at module load, regardless of the seed. */
  readonly loaded: RunCode;
  readonly code: RunCode;
}
