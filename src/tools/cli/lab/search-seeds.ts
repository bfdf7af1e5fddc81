/** Runs a search's seeds in parallel. The result does not depend on the number of threads. */
import { distinctFailures, type Failure } from '../../labs/failure-kinds.js';
import { hasPauses } from '../../labs/go-raft/go-code.js';
import type { TestName } from '../../labs/lab-test.js';
import { TOOL_LIMIT } from '../../labs/lab-world.js';
import { CODE_ERROR } from '../../labs/own/misuse.js';
import { BusyLoop } from './go/busy-loop.js';
import type { Search } from './plan.js';
import type { Outcome } from './suite.js';

export interface FailedSeed extends Failure {
  readonly test: TestName;
  readonly seed: number;
  /** The error of a run that has lost its thread to a busy loop. Such a run has no story. */
  readonly busyLoop?: Error;
}

export interface SearchResult {
  readonly runs: number;
  readonly failed: readonly FailedSeed[];
}

/**
 * A search ends early after this many stalls, or this many other failures. Frequent stalls must
 * not hide a rare panic. It also ends at a limit of this tool, because such runs are slow.
 */
const FAILURES_MAX = { stalls: 60, others: 10 };

function isEnough(failed: readonly Failure[]): boolean {
  const stalls = failed.filter(({ invariant }) => invariant === 'liveness').length;
  if (stalls >= FAILURES_MAX.stalls || failed.length - stalls >= FAILURES_MAX.others) return true;
  return failed.some(({ invariant }) => invariant === TOOL_LIMIT);
}

export async function runSearch(
  { test, seeds }: Search,
  threads: number,
  run: (seed: number, done: number) => Promise<Failure | undefined>,
): Promise<SearchResult> {
  const failed: FailedSeed[] = [];
  let begun = 0;
  // No task waits in a queue, where it would never run after a busy loop has ended a thread.
  const work = async (): Promise<void> => {
    while (begun < seeds.length && !isEnough(failed)) {
      const seed = seeds[begun] as number;
      const failure = await run(seed, begun++).catch((error: Error) => {
        if (!(error.cause instanceof BusyLoop)) throw error;
        return { invariant: TOOL_LIMIT, detail: error.cause.message, busyLoop: error };
      });
      if (failure !== undefined) failed.push({ ...failure, test, seed });
    }
  };
  await Promise.all(Array.from({ length: threads }, work));
  failed.sort((a, b) => a.seed - b.seed);
  while (isEnough(failed.slice(0, -1))) failed.pop();
  const last = isEnough(failed) ? failed.at(-1) : undefined;
  return { runs: last ? seeds.indexOf(last.seed) + 1 : seeds.length, failed };
}

/**
 * Returns the first search that has the most severe failure, and the seeds that show it. Returns
 * undefined if the story of the failed test matters more.
 */
export function searchToExplain(
  failed: readonly FailedSeed[],
  isGo: boolean,
  failedTest?: Pick<Outcome, 'isCodeError'>,
): Search | undefined {
  // Pauses lengthen a story, and suggest a mistake with goroutines even if the bug needs none.
  const withoutPauses = failed.filter(({ seed, invariant }) => {
    return isGo && !hasPauses(seed) && (invariant === CODE_ERROR || /^S\d/.test(invariant));
  });
  const [worst] = distinctFailures(withoutPauses.length > 0 ? withoutPauses : failed);
  if (worst === undefined) return undefined;
  const [{ test, invariant }] = worst;
  if (failedTest && invariant === TOOL_LIMIT) return undefined;
  if (failedTest?.isCodeError && invariant !== CODE_ERROR) return undefined;
  return { test, seeds: worst.filter((it) => it.test === test).map(({ seed }) => seed) };
}
