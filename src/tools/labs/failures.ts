/** Finds the shortest failure of a search, and explains a failure. The playground does so too. */
import type { Violation } from '../sim/index.js';
import { PreparedRun } from '../sim/prepared-run.js';
import { shrink } from '../sim/shrink.js';
import { fitted } from '../sim/story/diagram.js';
import { storyOf, transcriptOf } from '../sim/story/story.js';
import { headlineOf } from './failure-kinds.js';
import type { LabTest } from './lab-test.js';
import { TOOL_LIMIT } from './lab-world.js';
import { CODE_ERROR } from './own/misuse.js';
import { followingEntry } from './own/own-story.js';
import { paperRuleOf } from './paper-rules.js';
import type { RaftUnderTest } from './raft/raft-test.js';

/** Together with a test, these options determine a run. */
export interface LabRun {
  readonly seed: number;
  readonly bug?: string;
  readonly settings?: { readonly invariants: boolean };
  /** The faults that the shrinker has kept. */
  readonly keep?: string;
}

export interface Explanation {
  readonly run: LabRun;
  readonly violation: Violation;
  /** Such as `Violation of Election Safety`. */
  readonly headline: string;
  /** The story, followed by the rule of the paper. */
  readonly lines: readonly string[];
  /** The same for a narrow screen; see `Story`. */
  readonly sentences: readonly string[];
}

/** After a failure, the search tries at most this many more seeds, for this many failures. */
const MORE_SEEDS = 60;
const CANDIDATES = 4;
/** The effort for shrinking each failure, in events of the simulator. */
const EVENTS_MAX = 120_000;
/** Leaves room for the verdict and the links on a screen of 45 lines. */
const LINES_MAX = 38;

function prepare({ scenario }: LabTest, run: LabRun): PreparedRun {
  return new PreparedRun({ ...run, scenario, recorder: undefined, isOpen: false });
}

export function violationOf(test: LabTest, run: LabRun): Violation | undefined {
  return prepare(test, run).runToViolation();
}

/**
 * Shrinks the failing run and a few failures among the later seeds. Returns the shortest. See
 * `RaftUnderTest.searchShare` for `share`.
 */
export function shortestFailure(
  test: LabTest,
  failed: LabRun,
  laterSeeds: readonly number[],
  share = 1,
): LabRun {
  const violation = violationOf(test, failed);
  const runs = [{ whole: failed, steps: violation?.step ?? Infinity }];
  // The message of an error in the code matters more than its story, and such runs can be slow.
  const isError = violation?.invariant === CODE_ERROR || violation?.invariant === TOOL_LIMIT;
  for (const seed of isError ? [] : laterSeeds.slice(0, MORE_SEEDS * share)) {
    const found = runs.length < CANDIDATES && violationOf(test, { ...failed, seed });
    if (found && found.invariant !== TOOL_LIMIT)
      runs.push({ whole: { ...failed, seed }, steps: found.step });
  }
  const shrunk = runs.map(({ whole, steps }) => {
    // One run of a livelock can exceed the whole effort, and shrinking would repeat it three times.
    if (steps > EVENTS_MAX * share) return { run: whole, steps };
    const keep = shrink({ ...whole, scenario: test.scenario }, EVENTS_MAX * share)?.options.keep;
    const run = keep === undefined ? whole : { ...whole, keep };
    return { run, steps: violationOf(test, run)?.step ?? Infinity };
  });
  return shrunk.reduce((best, it) => (it.steps < best.steps ? it : best)).run;
}

/** Returns undefined if the run passes. */
export function explain(
  { storyDescriber, describer, diagnose }: RaftUnderTest,
  test: LabTest,
  run: LabRun,
  lineChars?: number,
): Explanation | undefined {
  const prepared = prepare(test, run);
  const found = prepared.runToViolation();
  if (found === undefined) return undefined;
  const rule = paperRuleOf(found.invariant);
  const advice = rule?.check === undefined ? '' : ` Check ${rule.check}.`;
  const ruleLines = rule ? [`The rule (${rule.source}): ${rule.says}${advice}`] : [];
  const notes = [...(diagnose?.(prepared.sim, found) ?? []), ...ruleLines];
  const linesMax = LINES_MAX - notes.flatMap((it) => fitted(it)).length;
  const usual = storyDescriber ?? describer;
  const [, disputed] =
    (/^S\d/.test(found.invariant) && /(?:entry|index) (\d+)/.exec(found.detail)) || [];
  const style = {
    describer: usual && disputed ? followingEntry(Number(disputed), usual) : usual,
    lineChars,
    linesMax,
    headline: headlineOf,
    isTerse: true,
  };
  const story = storyOf({ ...run, scenario: test.scenario }, style);
  if (story === undefined) return undefined;
  const { violation } = story;
  const lines = [...story.lines, ...notes.flatMap((it) => fitted(it, 0, lineChars))];
  const sentences = [...story.sentences, ...notes];
  return { run, violation, headline: headlineOf(violation), lines, sentences };
}

/** Returns every step of a run, with all of its output. */
export function transcript(
  { describer }: RaftUnderTest,
  { scenario }: LabTest,
  run: LabRun,
  lineChars?: number,
): string[] {
  const style = { describer, isTerse: true, rowCharsMax: Infinity, lineChars };
  return transcriptOf({ ...run, scenario }, style);
}
