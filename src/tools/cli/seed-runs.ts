/**
 * Runs simulator seeds in parallel and reports them in seed order, so that the output and the
 * combined hash do not depend on the number of threads.
 */

/** The result of one seed, as plain data that can be sent between threads. */
export interface SeedResult {
  readonly seed: number;
  /** The scenario that ran. For `swarm`, this is the scenario that the seed selected. */
  readonly scenario: string;
  /** The number of nodes. Undefined if the run crashed and `--nodes` was not given. */
  readonly nodes: number | undefined;
  readonly failure?: {
    /** The number of events handled before the violation was found. */
    readonly step: number;
    readonly invariant: string;
    readonly detail: string;
  };
  readonly simMicros: number;
  /** The CPU time of the worker thread, or wall-clock time if the system does not report it. */
  readonly threadMs: number;
  /** 16 hexadecimal digits. */
  readonly traceHash: string;
  readonly counters: Readonly<Record<string, number>>;
}

/** Returns a failure result for a run that crashed, so that its seed is still reported. */
export function crashedRun(
  { seed, scenario, nodes }: Pick<SeedResult, 'seed' | 'scenario' | 'nodes'>,
  detail: string,
): SeedResult {
  const failure = { step: 0, invariant: 'exception', detail };
  const nothing = { simMicros: 0, threadMs: 0, traceHash: '0'.repeat(16), counters: {} };
  return { seed, scenario, nodes, ...nothing, failure };
}

/** The value of `--bug` that tries every injected bug in turn. */
export const ALL_BUGS = 'all';
/** Every injected bug must be caught within these seeds. */
export const BUG_SEEDS = { first: 1, last: 200 } as const;

export interface SeedPlan {
  readonly first: number;
  /** The last seed, inclusive. */
  readonly last: number;
  /** The number of seeds that run in parallel. */
  readonly jobs: number;
  readonly signal: AbortSignal;
  /** Once it returns true, no further seed starts and no further result is reported. */
  readonly isDone?: () => boolean;
}

/**
 * Runs the seeds and calls `onResult` for each, in seed order. Rejects if the signal aborts or a
 * run rejects. The caller must then stop any runs that are still in flight. The numbers may also
 * be the indices of other tasks.
 */
export async function runSeeds<Result extends object>(
  plan: SeedPlan,
  run: (seed: number) => Promise<Result>,
  onResult: (result: Result) => void,
): Promise<void> {
  const { last, jobs, signal, isDone } = plan;
  const early = new Map<number, Result>();
  let next = plan.first;
  let due = plan.first;
  const runner = async (): Promise<void> => {
    while (next <= last && !isDone?.()) {
      signal.throwIfAborted();
      const seed = next++;
      early.set(seed, await run(seed));
      for (let result = early.get(due); result !== undefined; result = early.get(due)) {
        if (isDone?.()) return;
        early.delete(due);
        due++;
        onResult(result);
      }
    }
  };
  await Promise.all(Array.from({ length: Math.min(jobs, last - next + 1) }, runner));
  signal.throwIfAborted();
}

/** Totals for the seeds of one scenario. */
export interface ScenarioRuns {
  readonly scenario: string;
  readonly seeds: number;
  /** Virtual time. */
  readonly simSeconds: number;
  /** CPU time of the worker threads. */
  readonly threadSeconds: number;
}

/** Sums the rows of each scenario, and sorts the result by scenario name. */
export function joinRuns(all: readonly ScenarioRuns[]): readonly ScenarioRuns[] {
  const names = [...new Set(all.map(({ scenario }) => scenario))].sort();
  return names.map((name) => {
    const rows = all.filter(({ scenario }) => scenario === name);
    return sumOfRuns(rows, name);
  });
}

/** Sums the rows into one row with the given title. */
export function sumOfRuns(rows: readonly ScenarioRuns[], scenario = ''): ScenarioRuns {
  const sum = { scenario, seeds: 0, simSeconds: 0, threadSeconds: 0 };
  for (const { seeds, simSeconds, threadSeconds } of rows) {
    sum.seeds += seeds;
    sum.simSeconds += simSeconds;
    sum.threadSeconds += threadSeconds;
  }
  return sum;
}

/** Running totals for a range of seeds. */
export class SeedTotals {
  seeds = 0;
  simMicros = 0;
  readonly #counters = new Map<string, number>();
  /** The totals per scenario, sorted by name. */
  runs: readonly ScenarioRuns[] = [];

  add(result: SeedResult): void {
    this.seeds++;
    this.simMicros += result.simMicros;
    const { scenario, simMicros, threadMs } = result;
    const run = {
      scenario,
      seeds: 1,
      simSeconds: simMicros / 1_000_000,
      threadSeconds: threadMs / 1000,
    };
    this.runs = joinRuns([...this.runs, run]);
    for (const [name, count] of Object.entries(result.counters)) {
      this.#counters.set(name, (this.#counters.get(name) ?? 0) + count);
    }
  }

  /** Returns each counter summed over all seeds. Counters in `names` are included even if 0. */
  counters(names: readonly string[] = []): Record<string, number> {
    const all = new Map([...names.map((name) => [name, 0] as const), ...this.#counters]);
    return Object.fromEntries([...all].sort(([a], [b]) => (a < b ? -1 : 1)));
  }
}
