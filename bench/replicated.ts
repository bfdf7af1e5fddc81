/**
 * Measures a system on three processes, with callers in each or over HTTP: its rate, compared with
 * durable statecharts on three processes, and the gap after SIGKILL of the active server.
 * It also compares a remote caller with a caller on a standby.
 * `wallets.ts` adds the rows for many idle members.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Benchmark, Row, RunContext } from './framework/benchmark.js';
import { durationOption } from './framework/options.js';
import { summarise } from './framework/statistics.js';
import { HTTP_CONNECTIONS } from './peers/http-callers.js';
import { ask, CALLERS_PER_SERVER, Cluster, caseOf, type Round } from './peers/order-cluster.js';
import { Sandbox, stop } from './systems/sandbox.js';
import {
  gapComparisons,
  measureCluster,
  measureKills,
  rateComparison,
  WALLETS_NOTE,
  WALLETS_OPTION,
} from './wallets.js';

const NAMES = { system: 'replicated actors', durable: 'durable statecharts' } as const;
const ONE_CALLER = { standby: 'caller on a standby', remote: 'remote caller' } as const;
const IN_FLIGHT = 64;
/** The systems take turns, so that a change in the machine's speed affects both. */
const ROUNDS = 5;
const WARM_UP_ROUNDS = 2;

const nameOf = ({ setups }: Cluster): string => NAMES[setups[0]?.kind as keyof typeof NAMES];

/** Runs the rounds of a load, and returns each cluster with the rounds after the warm-up. */
async function inRounds(
  clusters: readonly Cluster[],
  load: 'round' | 'httpRound',
  context: RunContext,
): Promise<{ it: Cluster; rounds: Round[] }[]> {
  const ms = (1000 * context.option('duration')) / (clusters.length * (WARM_UP_ROUNDS + ROUNDS));
  const results = clusters.map((it) => ({ it, rounds: [] as Round[] }));
  for (let round = 1 - WARM_UP_ROUNDS; round <= ROUNDS; round++) {
    context.progress(round < 1 ? 'warm-up' : `round ${round} of ${ROUNDS}`);
    for (const { it: cluster, rounds } of results) {
      const result = await cluster[load](ms, context.seed + WARM_UP_ROUNDS + round);
      if (round >= 1) rounds.push(result);
    }
  }
  return results;
}

/** The value of all rounds together, and that of each round. */
function ratioOf(rounds: readonly Round[], of: keyof Round, to: keyof Round, scale = 1) {
  const total = (field: keyof Round): number => rounds.reduce((sum, it) => sum + it[field], 0);
  const samples = rounds.map((it) => (scale * it[of]) / it[to]);
  return { value: (scale * total(of)) / total(to), samples };
}

async function measureHttp(clusters: readonly Cluster[], context: RunContext): Promise<Row[]> {
  const results = await inRounds(clusters, 'httpRound', context);
  return results.flatMap(({ it, rounds }): Row[] => {
    const name = `${nameOf(it)}, HTTP`;
    const cell = { case: 'over HTTP, with keys', column: '', group: nameOf(it) };
    const cpu = ratioOf(rounds, 'cpuSeconds', 'calls', 1e6);
    return [
      { name, unit: 'calls/s', ...ratioOf(rounds, 'calls', 'seconds'), cell },
      { name: `${name}, CPU`, unit: 'µs', ...cpu, cell: { ...cell, column: 'busiest CPU' } },
    ];
  });
}

async function measureRates(clusters: readonly Cluster[], context: RunContext): Promise<Row[]> {
  const results = await inRounds(clusters, 'round', context);
  return results.flatMap(({ it, rounds }) => {
    const row = (name: string, unit: string, time: 'seconds' | 'cpuSeconds'): Row => ({
      name,
      unit,
      ...ratioOf(rounds, 'calls', time),
      cell: { case: caseOf(it.count), column: '', group: nameOf(it) },
    });
    const name = nameOf(it);
    return [row(name, 'calls/s', 'seconds'), row(`${name}, CPU`, 'calls/CPU s', 'cpuSeconds')];
  });
}

async function measureCallers(cluster: Cluster, context: RunContext): Promise<Row[]> {
  const ms = (1000 * context.option('duration')) / (4 * (WARM_UP_ROUNDS + ROUNDS));
  const callers = await cluster.callers();
  const samples = { standby: [] as number[], remote: [] as number[] };
  const kinds = ['standby', 'remote'] as const;
  for (let round = 1 - WARM_UP_ROUNDS; round <= ROUNDS; round++) {
    context.progress(round < 1 ? 'remote caller, warm-up' : `remote caller, round ${round}`);
    for (const kind of kinds) {
      const startMs = performance.now();
      const seed = context.seed + WARM_UP_ROUNDS + round;
      await ask(callers[kind], { type: 'start', count: cluster.count, seed, callers: IN_FLIGHT });
      await sleep(ms);
      const { calls } = await ask(callers[kind], { type: 'stop' });
      if (round >= 1) samples[kind].push((1000 * calls) / (performance.now() - startMs));
    }
  }
  await stop(callers.remote, 'SIGKILL');
  return kinds.map((kind) => ({
    name: ONE_CALLER[kind],
    unit: 'calls/s',
    value: summarise(samples[kind]).median,
    samples: samples[kind],
  }));
}

function measureGaps(cluster: Cluster, context: RunContext): Promise<Row[]> {
  return measureKills(cluster, `SIGKILL, ${caseOf(cluster.count)}`, context);
}

export const replicatedBenchmark: Benchmark = {
  name: 'replicated',
  description: 'a system of actors on three processes: rate, and the gap after SIGKILL',
  options: [
    { ...durationOption(21, 2), description: 'time for each comparison of rates' },
    {
      name: 'members',
      unit: 'members',
      value: 100_000,
      quick: 5_000,
      range: [100, 500_000],
      description: 'size of the larger family; the rates use 10% of it',
    },
    { name: 'kills', unit: 'kills', value: 3, quick: 1, description: 'kills for each size' },
    WALLETS_OPTION,
  ],
  runs: { full: 3, quick: 1 },
  warmUp: false,
  rivalries: [
    {
      ours: NAMES.system,
      rivals: [NAMES.durable],
      better: { 'calls/s': 'higher', 'calls/CPU s': 'higher', µs: 'lower' },
    },
  ],
  comparisons: (context) => [
    { of: `${NAMES.system}, CPU`, to: `${NAMES.durable}, CPU`, atLeast: 1.1 },
    { of: ONE_CALLER.remote, to: ONE_CALLER.standby, atLeast: 0.6 },
    rateComparison(context),
    ...gapComparisons(context),
  ],
  notes: () => [
    `Each server has ${CALLERS_PER_SERVER} callers, and every second call changes its member. ` +
      'CPU time is that of all three processes. A gap is the longest time in which a surviving ' +
      'server has completed no call.',
    `Over HTTP, ${HTTP_CONNECTIONS} connections make one call at a time, each with an ` +
      'idempotency key. "busiest CPU" is the CPU time per call of the busiest server.',
    `The caller on a standby and the remote caller take turns, each with ${IN_FLIGHT} calls in ` +
      'flight. The remote caller is a fourth process, whose calls that standby forwards.',
    WALLETS_NOTE,
  ],
  run: (context) => {
    return Sandbox.run(context.signal, async (sandbox) => {
      const large = context.option('members');
      const clusters: Cluster[] = [];
      for (const kind of ['system', 'durable'] as const) {
        context.progress(`starting ${NAMES[kind]}`);
        clusters.push(await Cluster.start(sandbox, kind));
        await clusters.at(-1)?.growTo(Math.ceil(large / 10));
      }
      const [system, durable] = clusters as [Cluster, Cluster];
      const rates = await measureRates(clusters, context);
      rates.push(...(await measureHttp(clusters, context)));
      await durable.close();
      const callers = await measureCallers(system, context);
      const smallGaps = await measureGaps(system, context);
      await system.growTo(large);
      const largeGaps = await measureGaps(system, context);
      await system.close();
      const wallets = await measureCluster(sandbox, context);
      return [...rates, ...callers, ...smallGaps, ...largeGaps, ...wallets];
    });
  },
};
