/**
 * Many seeds of the simulator, some at a time, reported in the order of the seeds: what is printed
 * and hashed does not depend on how many threads ran them.
 */

/** What the run of one seed came to; plain data. */
export interface SeedResult {
  readonly seed: number;
  /** The scenario that ran; the swarm draws one for each seed. */
  readonly scenario: string;
  /** How large the system was; undefined when the run broke off before anybody knew. */
  readonly nodes: number | undefined;
  readonly failure?: {
    /** How many events had been handled when it was found. */
    readonly step: number;
    readonly invariant: string;
    readonly detail: string;
  };
  readonly simMicros: number;
  /** Processor time of its thread; real time where the system does not tell. */
  readonly threadMs: number;
  /** 16 hexadecimal digits. */
  readonly traceHash: string;
  readonly counters: Readonly<Record<string, number>>;
}

/** A run that breaks off is a find like any other, and its seed must not be lost. */
export function brokenOff(
  { seed, scenario, nodes }: Pick<SeedResult, 'seed' | 'scenario' | 'nodes'>,
  detail: string,
): SeedResult {
  const failure = { step: 0, invariant: 'exception', detail };
  const nothing = { simMicros: 0, threadMs: 0, traceHash: '0'.repeat(16), counters: {} };
  return { seed, scenario, nodes, ...nothing, failure };
}

export interface SeedPlan {
  readonly first: number;
  /** Included. */
  readonly last: number;
  /** How many run at the same time. */
  readonly jobs: number;
  readonly signal: AbortSignal;
}

/**
 * Runs the seeds and hands over each result, in the order of the seeds. Rejects with the signal's
 * reason, or with what a run rejected with; runs under way are the caller's to end.
 */
export async function runSeeds(
  plan: SeedPlan,
  run: (seed: number) => Promise<SeedResult>,
  onResult: (result: SeedResult) => void,
): Promise<void> {
  const { last, jobs, signal } = plan;
  const early = new Map<number, SeedResult>();
  let next = plan.first;
  let due = plan.first;
  const runner = async (): Promise<void> => {
    while (next <= last) {
      signal.throwIfAborted();
      const seed = next++;
      early.set(seed, await run(seed));
      for (let result = early.get(due); result !== undefined; result = early.get(due)) {
        early.delete(due);
        due++;
        onResult(result);
      }
    }
  };
  await Promise.all(Array.from({ length: Math.min(jobs, last - next + 1) }, runner));
  signal.throwIfAborted();
}

/** How the seeds of one scenario went. */
export interface ScenarioRuns {
  readonly scenario: string;
  readonly seeds: number;
  /** Virtual time. */
  readonly simSeconds: number;
  /** Processor time of the threads that ran them. */
  readonly threadSeconds: number;
}

/** Adds up rows of one scenario each; in the order of their names. */
export function joinRuns(all: readonly ScenarioRuns[]): readonly ScenarioRuns[] {
  const joined = new Map<string, ScenarioRuns>();
  for (const it of all) {
    const before = joined.get(it.scenario);
    joined.set(it.scenario, {
      scenario: it.scenario,
      seeds: it.seeds + (before?.seeds ?? 0),
      simSeconds: it.simSeconds + (before?.simSeconds ?? 0),
      threadSeconds: it.threadSeconds + (before?.threadSeconds ?? 0),
    });
  }
  return [...joined.values()].sort((a, b) => (a.scenario < b.scenario ? -1 : 1));
}

/** What a range of seeds came to, folded one result at a time. */
export class SeedTotals {
  seeds = 0;
  simMicros = 0;
  readonly #counters = new Map<string, number>();
  #runs: readonly ScenarioRuns[] = [];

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
    this.#runs = joinRuns([...this.#runs, run]);
    for (const [name, count] of Object.entries(result.counters)) {
      this.#counters.set(name, (this.#counters.get(name) ?? 0) + count);
    }
  }

  /** By scenario, in the order of their names. */
  get runs(): readonly ScenarioRuns[] {
    return this.#runs;
  }

  /** The states that the scenarios of these seeds should reach sometimes. */
  rareStates(
    scenarios: readonly { readonly name: string; readonly rareStates?: readonly string[] }[],
  ): readonly string[] {
    return scenarios
      .filter(({ name }) => this.#runs.some(({ scenario }) => scenario === name))
      .flatMap(({ rareStates = [] }) => rareStates);
  }

  /** Sums over all seeds, by name; 0 for those of `names` that no seed counted. */
  counters(names: readonly string[] = []): Record<string, number> {
    const all = new Map([...names.map((name) => [name, 0] as const), ...this.#counters]);
    return Object.fromEntries([...all].sort(([a], [b]) => (a < b ? -1 : 1)));
  }
}
