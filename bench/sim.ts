/**
 * Measures the simulator's speed, in simulated seconds per real second and in seeds per hour. It
 * runs Raft under a steady load without faults, which gives a comparable ratio, and full runs of
 * each scenario with faults and recovery. All invariants are checked after every event. It uses one
 * thread; seeds are independent, so throughput scales with cores.
 */
import { setImmediate } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { steadyPlan } from '../src/tools/scenarios/raft/plan.js';
import { raftScenarioWith } from '../src/tools/scenarios/raft/raft.js';
import { SCENARIOS, simulate } from '../src/tools/sim-api/index.js';
import type { Benchmark, Row, RunContext } from './framework/benchmark.js';

/** The reference row for the ratio of simulated to real time. */
const REAL_TIME: Row = { name: 'real time', unit: 's/s', value: 1, isDetail: true };

function steadyRow(context: RunContext): string {
  const [nodes, rate] = [context.option('nodes'), context.option('proposals')];
  return `raft, ${nodes} nodes, ${rate} proposals/s, no faults: simulated time`;
}

/** Runs Raft under a steady load for `steady` simulated seconds. */
function measureSteady(context: RunContext): readonly Row[] {
  const nodes = context.option('nodes');
  const scenario = raftScenarioWith(() => steadyPlan(nodes, context.option('proposals')));
  const durationMicros = Math.round(context.option('steady') * 1_000_000);
  const started = performance.now();
  const seed = context.seed * 1_000 + context.run;
  const options = { scenario, seed, nodes, durationMicros, isCalm: true, crc: crc32 };
  const { violations, simMicros, counters } = simulate(options);
  const seconds = (performance.now() - started) / 1000;
  const [violation] = violations;
  if (violation !== undefined) throw new Error(`${violation.invariant}: ${violation.detail}`);
  const committed = counters['raft.committed'] ?? 0;
  const wanted = context.option('proposals') * context.option('steady');
  if (committed < 0.9 * wanted) throw new Error(`${committed} entries of ${wanted} committed`);
  return [{ name: steadyRow(context), unit: 's/s', value: simMicros / 1_000_000 / seconds }];
}

/** The simulation never awaits. This yields to the event loop, so that Ctrl-C works. */
async function yieldToSignals({ signal }: RunContext): Promise<void> {
  await setImmediate();
  signal.throwIfAborted();
}

/**
 * Runs the seeds of one scenario. A violation aborts the benchmark, because the timing of a failed
 * run is meaningless.
 */
async function measure(scenario: string, context: RunContext): Promise<readonly Row[]> {
  context.progress(scenario);
  const seeds = context.option('seeds');
  const started = performance.now();
  let simSeconds = 0;
  let steps = 0;
  for (let index = 0; index < seeds; index++) {
    await yieldToSignals(context);
    const seed = context.seed * 1_000_000 + context.run * 1_000 + index;
    const nodes = context.option('nodes');
    const durationMicros = Math.round(context.option('duration') * 1_000_000);
    const {
      violations,
      simMicros,
      steps: taken,
    } = simulate({
      scenario,
      seed,
      nodes,
      durationMicros,
      crc: crc32,
    });
    const violation = violations[0];
    if (violation !== undefined) {
      throw new Error(`${scenario}, seed ${seed}: ${violation.invariant}: ${violation.detail}`);
    }
    simSeconds += simMicros / 1_000_000;
    steps += taken;
  }
  const seconds = (performance.now() - started) / 1000;
  return [
    {
      name: `${scenario}: simulated time`,
      cell: { case: scenario, column: 'simulated time' },
      unit: 's/s',
      value: simSeconds / seconds,
    },
    {
      name: `${scenario}: events`,
      cell: { case: scenario, column: '' },
      unit: 'events/s',
      value: steps / seconds,
    },
    {
      name: `${scenario}: runs`,
      cell: { case: scenario, column: '' },
      unit: 'seeds/h',
      value: (seeds / seconds) * 3600,
    },
  ];
}

export const simBenchmark: Benchmark = {
  name: 'sim',
  description: 'simulator speed and seeds per hour, with faults and all invariants enabled',
  options: [
    {
      name: 'seeds',
      unit: 'seeds',
      description: 'seeds per scenario and run; 0 runs only the steady load',
      value: 40,
      quick: 8,
    },
    {
      name: 'nodes',
      unit: 'nodes',
      range: [1, 64],
      description: 'nodes in the simulated system',
      value: 5,
    },
    {
      name: 'duration',
      unit: 's',
      range: [0, 86_400],
      isFractional: true,
      description: 'simulated time with faults',
      value: 30,
    },
    { name: 'proposals', unit: '1/s', description: 'proposal rate of the steady load', value: 50 },
    {
      name: 'steady',
      unit: 's',
      description: 'simulated duration of the steady load',
      value: 300,
      quick: 120,
    },
  ],
  runs: { full: 5, quick: 2 },
  comparisons: (context) => [{ of: steadyRow(context), to: REAL_TIME.name, atLeast: 100 }],
  async run(context) {
    const rows = [REAL_TIME, ...measureSteady(context)];
    if (context.option('seeds') === 0) return rows;
    for (const { name } of SCENARIOS) rows.push(...(await measure(name, context)));
    return rows;
  },
};
