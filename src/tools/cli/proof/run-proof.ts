/**
 * Runs `conclave proof`: reads earlier results, measures the missing parts and writes the report.
 */

import { plural } from '../../../runtime/support/counts.js';
import { findScenario } from '../../scenarios/index.js';
import type { ExitCode } from '../command.js';
import type { ProofInvocation } from '../commands/proof.js';
import type { SeedRange } from '../commands/sim.js';
import type { SeedOutcome } from '../run-seed.js';
import { SeedPool } from '../seed-pool.js';
import { BUG_SEEDS, runSeeds, SeedTotals } from '../seed-runs.js';
import { type BugResult, tryAllBugs } from '../sim-bugs.js';
import { SimCoverage } from '../sim-coverage.js';
import { readDocuments } from './documents.js';
import type { Coverage, Evidence, Failed, Runs } from './evidence.js';
import { originOf } from './origin.js';
import { proofPage } from './page.js';

export async function runProof(invocation: ProofInvocation): Promise<ExitCode> {
  const { operands, values, output } = invocation;
  const { out } = values;
  output.reserve(out);
  const found = readDocuments(operands);
  if (values.scenario !== 'swarm') findScenario(values.scenario);
  const range = values.quick ? QUICK.seeds : values.seeds;
  const evidence: Evidence = {
    origin: originOf(),
    runs: found.runs ?? (await measureRuns(invocation, range)),
    kills: found.kills ?? (await measureBugs(invocation)),
    coverage: found.coverage ?? (await measureCoverage(invocation, range)),
    mutants: found.mutants ?? null,
  };
  output.close();
  const page = proofPage(evidence);
  if (out !== undefined) output.writeFile('report', out, page);
  output.report(evidence);
  if (out === undefined) output.print(page.trimEnd());
  const { failures } = evidence.runs;
  const survivors = evidence.kills.filter(({ seed }) => seed === null);
  const bugs = `${survivors.length} of ${plural(evidence.kills.length, 'injected bug')} not caught`;
  output.note(`${plural(failures.length, 'failure')}; ${bugs}`);
  return failures.length === 0 && survivors.length === 0 ? 0 : 1;
}

// ---- Runs the measurements for the proof report: timed seeds, injected bugs and coverage.

/** The reduced workload for `--quick`. */
const QUICK = { seeds: { first: 1, last: 12 }, bugsStep: 10 };
/** The maximum number of seeds to run for coverage. More seeds add little. */
const COVERED_MAX = 1_000;
const TASK = { nodes: undefined, durationMicros: 30_000_000 };

async function measureRuns(invocation: ProofInvocation, range: SeedRange): Promise<Runs> {
  const totals = new SeedTotals();
  const failures: Failed[] = [];
  await eachSeed('seeds', invocation, range, ({ result }) => {
    totals.add(result);
    const { seed, scenario, failure } = result;
    if (failure !== undefined) failures.push({ seed, scenario, ...failure });
  });
  const how = { durationSeconds: TASK.durationMicros / 1_000_000, origin: originOf() };
  const batch = { scenario: invocation.values.scenario, ...range, ...how, scenarios: totals.runs };
  return { batches: [batch], scenarios: totals.runs, failures };
}

function measureBugs(invocation: ProofInvocation): Promise<readonly BugResult[]> {
  const { scenario, quick } = invocation.values;
  const plan = { ...TASK, scenario, range: BUG_SEEDS, step: quick ? QUICK.bugsStep : 1 };
  const pool = poolFor('bugs', invocation);
  return tryAllBugs(plan, pool, invocation).finally(() => pool.destroy());
}

async function measureCoverage(invocation: ProofInvocation, seeds: SeedRange): Promise<Coverage> {
  const range = { ...seeds, last: Math.min(seeds.last, seeds.first + COVERED_MAX - 1) };
  const all = new SimCoverage();
  await eachSeed('coverage', invocation, range, ({ coverage }) => {
    if (coverage !== undefined) all.add(coverage);
  });
  return { batches: [{ scenario: invocation.values.scenario, ...range }], report: all.report() };
}

type Phase = 'seeds' | 'bugs' | 'coverage';

function poolFor(phase: Phase, { values, signal }: ProofInvocation): SeedPool {
  const worker = phase === 'coverage' ? '../sim-coverage-worker.js' : '../sim-worker.js';
  return new SeedPool({ worker: new URL(worker, import.meta.url), jobs: values.jobs, signal });
}

function eachSeed(
  phase: Phase,
  invocation: ProofInvocation,
  { first, last }: SeedRange,
  onOutcome: (outcome: SeedOutcome) => void,
): Promise<void> {
  const { values, output, signal } = invocation;
  const pool = poolFor(phase, invocation);
  let done = 0;
  const run = async (seed: number): Promise<SeedOutcome> => {
    const outcome = await pool.run({ ...TASK, scenario: values.scenario, seed });
    output.progress().update({ phase, done: ++done, total: last - first + 1, unit: 'seeds' });
    return outcome;
  };
  const plan = { first, last, jobs: values.jobs, signal };
  return runSeeds(plan, run, onOutcome).finally(() => pool.destroy());
}
