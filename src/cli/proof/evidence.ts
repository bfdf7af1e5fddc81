/** What the page of proof is made of, as plain data: the document of `conclave proof --json`. */
import type { SeedRange } from '../commands/sim.js';
import type { ScenarioRuns } from '../seed-runs.js';
import type { CoverageReport } from '../sim-coverage.js';
import type { Kill } from '../sim-zoo.js';

/** Without this a figure means nothing. */
export interface Origin {
  readonly version: string;
  /** The sources' commit, if they are a clone; `+` behind it: with changes of one's own. */
  readonly commit: string | null;
  /** `2026-12-22`. */
  readonly date: string;
  readonly node: string;
  readonly cpu: string;
  readonly cores: number;
  readonly system: string;
}

/** Seeds of a scenario, or of `swarm`, which draws one for each. */
export interface Batch extends SeedRange {
  readonly scenario: string;
  /** How long the faults of each lasted. */
  readonly durationSeconds?: number | undefined;
  /** What they ran on; documents of earlier versions do not say. */
  readonly origin?: Pick<Origin, 'commit' | 'node'> | undefined;
  /** What they took; not known of those that ran for their coverage. */
  readonly scenarios?: readonly ScenarioRuns[];
}

export interface Failed {
  readonly seed: number;
  readonly scenario: string;
  readonly invariant: string;
  readonly detail: string;
  /** The command that runs it again, where that needs more than scenario and seed. */
  readonly replay?: string;
}

/** A wrong change by rule that nobody noticed. */
export interface Survivor {
  readonly place: string;
  readonly rule: string;
  readonly before: string;
  readonly after: string;
  /** Why, as Markdown: what nobody could notice has its explanation. */
  readonly reason: string;
}

export interface Mutants extends Draw {
  /** Draws by later seeds. */
  readonly others: readonly Draw[];
}

export interface Draw {
  readonly seed: number;
  readonly total: number;
  readonly caught: number;
  /** Those of them whose run was given up, because it took many times as long as the right one. */
  readonly endless: number;
  /** Those of the others that nobody could notice. */
  readonly explained: number;
  /** Half of those that were caught took at most so many seeds. */
  readonly medianSeeds: number;
  /** Changes that are harmless by their form: they are not among the total. */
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

/** Each part can be measured for the page, or come from the document of an earlier command. */
export interface Parts {
  readonly runs: Runs;
  readonly coverage: Coverage;
  readonly zoo: readonly Kill[];
  /** Null: not measured. */
  readonly mutants: Mutants | null;
}

export interface Evidence extends Parts {
  readonly origin: Origin;
}
