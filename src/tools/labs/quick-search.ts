/**
 * The search that the playground starts after each save. It has the same runs as `lab 3`, in an
 * order that finds most mistakes within seconds.
 */
import { raftTestsOn } from './catalog.js';
import { labOf } from './course.js';
import { type Explanation, explain, shortestFailure, violationOf } from './failures.js';
import type { LabTest } from './lab-test.js';
import { TOOL_LIMIT } from './lab-world.js';
import type { RaftUnderTest } from './raft/raft-test.js';
import { isSearch, searchSeeds } from './search/search-test.js';

export interface FoundFailure extends Explanation {
  readonly scenario: string;
  /** Such as `3B`. */
  readonly lab: string;
  /** The name of the course's test. Undefined for a run of the stricter search. */
  readonly test: string | undefined;
  /** True if none of the course's own checks fails in that test. */
  readonly isStricter: boolean;
}

export interface SearchProgress {
  /** The number of runs that have passed, by lab. It leaves out the failing lab and later ones. */
  readonly passed: Readonly<Record<string, number>>;
  readonly failure: FoundFailure | undefined;
  readonly isDone: boolean;
}

/** The parts take turns, each with this many seeds. */
const TURN_SEEDS = 50;
/** Each of these tests takes as long as dozens of seeds, so they run after the second turn. */
const SLOW_TESTS = /Figure8|Churn|Backup|Unreliable|UnCrash/;

/**
 * Yields after each run. A user may not have written the part that fails yet, so the search then
 * goes on in the earlier parts. A failure there replaces the first one.
 */
export function* quickSearch(raft: RaftUnderTest): Generator<SearchProgress> {
  const passed: Record<string, number> = {};
  let failure: FoundFailure | undefined;
  for (const { test, seed } of runsOf(raft)) {
    const lab = labOf(test).id;
    if (failure !== undefined && lab >= failure.lab) continue;
    if (violationOf(test, { seed }) === undefined) passed[lab] = (passed[lab] ?? 0) + 1;
    else {
      const run = isSearch(test)
        ? shortestFailure(test, { seed }, searchSeeds(test).slice(seed), raft.searchShare)
        : { seed };
      const place = {
        scenario: test.scenario.name,
        lab,
        test: isSearch(test) ? undefined : test.name,
        isStricter: !isSearch(test) && !failsCourse(test, seed),
      };
      const explanation = explain(raft, test, run);
      if (explanation === undefined)
        throw new Error(`${place.scenario} has failed, but not in its replay`);
      failure = { ...explanation, ...place };
      for (const later in passed) if (later >= lab) delete passed[later];
    }
    yield { passed, failure, isDone: false };
  }
  yield { passed, failure, isDone: true };
}

function failsCourse(test: LabTest, seed: number): boolean {
  const violation = violationOf(test, { seed, settings: { invariants: false } });
  return violation !== undefined && violation.invariant !== TOOL_LIMIT;
}

function runsOf(raft: RaftUnderTest): { readonly test: LabTest; readonly seed: number }[] {
  const runs = raftTestsOn(raft).flatMap((test) => {
    if (!isSearch(test)) return { test, seed: 1, turn: SLOW_TESTS.test(test.name) ? 2.5 : 1 };
    const seeds = searchSeeds(test, raft.searchShare);
    return seeds.map((seed) => ({ test, seed, turn: Math.ceil(seed / TURN_SEEDS) }));
  });
  return runs.sort(
    (a, b) => a.turn - b.turn || a.test.part.charCodeAt(0) - b.test.part.charCodeAt(0),
  );
}
