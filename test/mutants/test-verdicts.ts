/**
 * Finds the mutants that one test file catches. Most files catch none, so all mutants share the
 * first run, and only a failing run is split up. Mutants in one run can mask each other, which
 * lowers the score but never raises it.
 *
 * A catch takes three consecutive runs: the file fails with the mutant alone, passes without it,
 * and fails with it again. A single failure on a busy machine therefore does not count.
 */
import type { Mutant } from './mutant.js';

export interface TestRun {
  /** The file, test and assertion that failed first. */
  readonly failure: string | undefined;
  readonly isTimeout: boolean;
  readonly elapsedMs: number;
  /** The active mutants that the run executed, in the order of their first execution. */
  readonly reached: readonly Mutant[];
}

export interface TestFile {
  /** The time limit until the file's usual duration is known. */
  readonly firstLimitMs: number;
  run(active: readonly Mutant[], limitMs: number): Promise<TestRun>;
  /** Whether a file that runs in parallel has caught the mutant in the meantime. */
  isCaught?(mutant: Mutant): boolean;
  /** Receives the run that decided about a mutant. */
  onVerdict(mutant: Mutant, run: TestRun): void;
}

const UNMUTATED_LIMIT_MS = 300_000;
/** A timeout during the search only directs the search, so its limit can be short. */
const searchLimitMs = (usualMs: number): number => 3_000 + 2 * usualMs;
/** The limit for a catch scales with the machine's load, which the preceding run has measured. */
const hangLimitMs = (usualMs: number): number => 20_000 + 4 * usualMs;

/** Returns the failure of the file if it fails without any mutant, which ends the search. */
export async function testMutants(
  file: TestFile,
  mutants: readonly Mutant[],
): Promise<string | undefined> {
  const pending = [mutants];
  let limitMs: number | undefined;
  for (let next = pending.pop(); next !== undefined; next = pending.pop()) {
    const active = next.filter((it) => !file.isCaught?.(it));
    if (active.length === 0) continue;
    let run = await file.run(active, limitMs ?? file.firstLimitMs);
    if (run.failure !== undefined && (active.length === 1 || limitMs === undefined)) {
      const unmutated = await file.run([], UNMUTATED_LIMIT_MS);
      if (unmutated.failure !== undefined) return unmutated.failure;
      limitMs = searchLimitMs(unmutated.elapsedMs);
      if (active.length === 1) run = await file.run(active, hangLimitMs(unmutated.elapsedMs));
    }
    if (run.failure !== undefined && active.length > 1) pending.push(...split(active, run));
    else for (const mutant of active) file.onVerdict(mutant, run);
  }
  return undefined;
}

/** Separates the mutants that were reached last, because they most likely caused the failure. */
function split(active: readonly Mutant[], { reached }: TestRun): readonly (readonly Mutant[])[] {
  const candidates = reached.length > 0 ? reached : active;
  const suspects = candidates.slice(-Math.ceil(candidates.length / 3));
  return [active.filter((it) => !suspects.includes(it)), suspects];
}
