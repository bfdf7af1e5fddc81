/** Runs a search's seeds in parallel. The result does not depend on the number of threads. */
import type { Failure } from '../../labs/failure-kinds.js';
import type { TestName } from '../../labs/lab-test.js';
import { TOOL_LIMIT } from '../../labs/lab-world.js';
import { BusyLoop } from './go/busy-loop.js';
import type { Search } from './plan.js';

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
