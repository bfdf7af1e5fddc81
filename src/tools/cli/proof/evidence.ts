/** The data behind the proof report. `conclave proof --json` prints it. */
import type { SeedRange } from '../commands/sim.js';
import type { ScenarioRuns } from '../seed-runs.js';
import type { BugResult } from '../sim-bugs.js';
import type { CoverageReport } from '../sim-coverage.js';

/** The code version and the machine that produced a measurement. */
export interface Origin {
  readonly version: string;
  /** The Git commit, or null outside a clone. A trailing `+` means uncommitted changes. */
  readonly commit: string | null;
  /** An ISO date, such as `2026-12-22`. */
  readonly date: string;
  readonly node: string;
  readonly cpu: string;
  readonly cores: number;
  readonly system: string;
}

/** A range of seeds of one scenario, or of `swarm`, which picks a scenario for each seed. */
export interface Batch extends SeedRange {
  readonly scenario: string;
  /** The simulated seconds of faults in each run. */
  readonly durationSeconds?: number | undefined;
  /** The commit and Node.js version of the run. Files from older versions lack it. */
  readonly origin?: Pick<Origin, 'commit' | 'node'> | undefined;
  /** The time spent per scenario. Coverage runs do not report it. */
  readonly scenarios?: readonly ScenarioRuns[];
}

export interface Failed {
  readonly seed: number;
  readonly scenario: string;
  readonly invariant: string;
  readonly detail: string;
  /** The command that reproduces the failure, if scenario and seed are not enough. */
  readonly replay?: string;
}

/** A mutant that no seed and no test caught. */
export interface Survivor {
  readonly place: string;
  readonly rule: string;
  readonly before: string;
  readonly after: string;
  /** Why it was not caught, in Markdown. */
  readonly reason: string;
}

export interface Mutants extends Draw {
  /**
   * The results for additional random samples of mutants, which were selected with higher seeds.
   */
  readonly others: readonly Draw[];
}

export interface Draw {
  readonly seed: number;
  readonly total: number;
  /** Mutants that the simulator caught. */
  readonly caught: number;
  /** Mutants that survived the simulator, but failed a test. */
  readonly caughtByTests: number;
  /** Caught mutants whose run was aborted because it took far longer than the original. */
  readonly endless: number;
  /** Survivors that are labelled as equivalent or benign. */
  readonly explained: number;
  /** Survivors that are labelled as harmful. */
  readonly harmful: number;
  /** The median number of seeds needed to catch a mutant. */
  readonly medianSeeds: number;
  /** Mutations skipped as syntactically harmless, by kind. They are not included in `total`. */
  readonly passedOver: readonly (readonly [kind: string, count: number])[];
  readonly survivors: readonly Survivor[];
}

export interface Runs {
  readonly batches: readonly Batch[];
  readonly scenarios: readonly ScenarioRuns[];
  readonly failures: readonly Failed[];
}

export interface Coverage {
  readonly batches: readonly Batch[];
  readonly report: CoverageReport;
}

/** The parts of the report. Each is measured now or read from the output of an earlier run. */
export interface Parts {
  readonly runs: Runs;
  readonly coverage: Coverage;
  readonly kills: readonly BugResult[];
  /** Null if no mutation results were supplied. */
  readonly mutants: Mutants | null;
}

export interface Evidence extends Parts {
  readonly origin: Origin;
}
