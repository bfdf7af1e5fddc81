/**
 * Runs `conclave proof`: reads earlier results, measures the missing parts and writes the report.
 */

import { findScenario } from '../../sim/index.js';
import type { ExitCode } from '../command.js';
import type { ProofInvocation } from '../commands/proof.js';
import type { SeedRange } from '../commands/sim.js';
import { plural } from '../quantities.js';
import { SeedPool } from '../seed-pool.js';
import { runSeeds, type SeedResult, SeedTotals } from '../seed-runs.js';
import { BUG_SEEDS, type BugResult, tryAllBugs } from '../sim-bugs.js';
import { SimCoverage } from '../sim-coverage.js';
import type { SeedOutcome, SeedTask } from '../sim-worker.js';
import { readDocuments } from './documents.js';
import type { Coverage, Evidence, Failed, Runs } from './evidence.js';
import { originOf } from './origin.js';
import { proofPage } from './page.js';

export async function runProof(invocation: ProofInvocation): Promise<ExitCode> {
  const { operands, values, output } = invocation;
  const { out } = values;
  output.reserve(out);
  const found = readDocuments(operands);
  const measurement = new Measurement(invocation);
  const evidence: Evidence = {
    origin: originOf(),
    runs: found.runs ?? (await measurement.runs()),
    zoo: found.zoo ?? (await measurement.zoo()),
    coverage: found.coverage ?? (await measurement.coverage()),
    mutants: found.mutants ?? null,
  };
  output.close();
  const page = proofPage(evidence);
  if (out !== undefined) output.writeFile('report', out, page);
  output.report(evidence);
  if (out === undefined) output.print(page.trimEnd());
  const { failures } = evidence.runs;
  const survivors = evidence.zoo.filter(({ seed }) => seed === null);
  const bugs = `${survivors.length} of ${plural(evidence.zoo.length, 'injected bug')} not caught`;
  output.note(`${plural(failures.length, 'failure')}; ${bugs}`);
  return failures.length === 0 && survivors.length === 0 ? 0 : 1;
}

// ---- Runs the measurements for the proof report: timed seeds, injected bugs and coverage.

/** The reduced workload for `--quick`. */
const QUICK = { seeds: { first: 1, last: 12 }, bugsStep: 10 };
/** The maximum number of seeds to run for coverage. More seeds add little. */
const COVERED_MAX = 1_000;
const DURATION_MICROS = 30_000_000;

type Run = (task: Pick<SeedTask, 'scenario' | 'seed' | 'bug'>) => Promise<SeedOutcome>;

class Measurement {
  readonly #invocation: ProofInvocation;
  readonly #scenario: string;
  readonly #range: SeedRange;

  /** Throws `USAGE` for an unknown scenario. */
  constructor(invocation: ProofInvocation) {
    const { scenario, quick, seeds } = invocation.values;
    if (scenario !== 'swarm') findScenario(scenario);
    this.#invocation = invocation;
    this.#scenario = scenario;
    this.#range = quick ? QUICK.seeds : seeds;
  }

  runs(): Promise<Runs> {
    return this.#withPool('../sim-worker.js', async (run) => {
      const totals = new SeedTotals();
      const failures: Failed[] = [];
      await this.#eachSeed('seeds', this.#range, run, ({ result }) => {
        totals.add(result);
        const { seed, scenario, failure } = result;
        if (failure !== undefined) failures.push({ seed, scenario, ...failure });
      });
      failures.sort((a, b) => a.seed - b.seed);
      const how = { durationSeconds: DURATION_MICROS / 1_000_000, origin: originOf() };
      const batches = [
        { scenario: this.#scenario, ...this.#range, ...how, scenarios: totals.runs },
      ];
      return { batches, scenarios: totals.runs, failures };
    });
  }

  zoo(): Promise<readonly BugResult[]> {
    const { values, output, signal } = this.#invocation;
    const onProgress = (done: number, total: number): void => {
      output.progress().update({ phase: 'bugs', done, total, unit: 'bugs' });
    };
    const step = values.quick ? QUICK.bugsStep : 1;
    const settings = { scenario: this.#scenario, range: BUG_SEEDS, step, jobs: values.jobs };
    return this.#withPool('../sim-worker.js', (run) => {
      return tryAllBugs({ ...settings, signal, onProgress }, async (scenario, bug, seed) => {
        return (await run({ scenario, bug, seed })).result;
      });
    });
  }

  coverage(): Promise<Coverage> {
    const { first, last } = this.#range;
    const range = { first, last: Math.min(last, first + COVERED_MAX - 1) };
    return this.#withPool('../sim-coverage-worker.js', async (run) => {
      const all = new SimCoverage();
      await this.#eachSeed('coverage', range, run, ({ coverage }) => {
        if (coverage !== undefined) all.add(coverage);
      });
      return { batches: [{ scenario: this.#scenario, ...range }], report: all.report() };
    });
  }

  async #withPool<T>(worker: string, work: (run: Run) => Promise<T>): Promise<T> {
    const { values, signal } = this.#invocation;
    const { jobs } = values;
    const pool = new SeedPool({ worker: new URL(worker, import.meta.url), jobs, signal });
    const fixed = { nodes: undefined, durationMicros: DURATION_MICROS };
    const run: Run = (task) => pool.run({ ...fixed, ...task, isTraced: false, hasHistory: false });
    try {
      return await work(run);
    } finally {
      await pool.destroy();
    }
  }

  async #eachSeed(
    phase: string,
    { first, last }: SeedRange,
    run: Run,
    onOutcome: (outcome: SeedOutcome) => void,
  ): Promise<void> {
    const { values, output, signal } = this.#invocation;
    const total = last - first + 1;
    let done = 0;
    const runOne = async (seed: number): Promise<SeedResult> => {
      const outcome = await run({ scenario: this.#scenario, seed, bug: undefined });
      onOutcome(outcome);
      output.progress().update({ phase, done: ++done, total, unit: 'seeds' });
      return outcome.result;
    };
    await runSeeds({ first, last, jobs: values.jobs, signal }, runOne, () => {});
  }
}
