/**
 * Estimates the write throughput of clusters whose servers each have their own core. On one
 * machine the servers share the cores, so more of them add no throughput. On separate machines the
 * busiest server would be the limit, so the estimate is the writes per second of its CPU time.
 */
import { HAS_PROC } from '../src/runtime/platform/system.js';
import { usage } from '../src/runtime/support/errors.js';
import { type Benchmark, cellRow, type Row, type RunContext } from './framework/benchmark.js';
import { Sandbox } from './systems/sandbox.js';
import {
  type ClusterSize,
  type LoadCost,
  nameOf,
  ShardedCluster,
  VALUE_BYTES,
} from './systems/sharded-cluster.js';

/** The first size is the baseline. */
const SIZES: readonly ClusterSize[] = [
  { servers: 3, groups: 1 },
  { servers: 3, groups: 3 },
  { servers: 6, groups: 6 },
  { servers: 9, groups: 9 },
];
const CLIENTS_PER_GROUP = 64;
/** The clusters take turns, so that drift in the machine's speed affects them all. */
const ROUNDS = 3;
/** The unmeasured writes per group before a turn. They wake the groups and their I/O threads. */
const WAKE_UP_WRITES = 500;

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

/** Returns the writes per second of the busiest server's CPU time, and of the elapsed time. */
export function ratesOf(rounds: readonly LoadCost[]): { estimated: number; measured: number } {
  const writes = sum(rounds.map((it) => it.writes));
  const servers = [...(rounds[0]?.cpuMs.keys() ?? [])];
  const cpuMs = servers.map((server) => sum(rounds.map((it) => it.cpuMs[server] as number)));
  return {
    estimated: (1000 * writes) / Math.max(...cpuMs),
    measured: (1000 * writes) / sum(rounds.map((it) => it.elapsedMs)),
  };
}

function rowsOf(costs: ReadonlyMap<ShardedCluster, readonly LoadCost[]>): Row[] {
  const [baseline = []] = costs.values();
  return [...costs].flatMap(([{ size, elections }, rounds]) => {
    const name = nameOf(size);
    const { estimated, measured } = ratesOf(rounds);
    const plotted = (series: string, value: number): Row => ({
      ...cellRow(name, series, 'writes/s', value),
      plot: { plot: 'groups', series, x: size.groups },
    });
    return [
      plotted('estimate', estimated),
      cellRow(name, 'gain', '×', estimated / ratesOf(baseline).estimated),
      plotted('on shared cores', measured),
      { name: `${name}, elections`, unit: 'elections', value: elections, isDetail: true },
    ];
  });
}

async function measure(sandbox: Sandbox, { option, progress }: RunContext): Promise<Row[]> {
  if (!HAS_PROC) throw usage('the capacity benchmark reads /proc: run it on Linux');
  const costs = new Map<ShardedCluster, LoadCost[]>();
  for (const size of SIZES.filter(({ servers }) => servers <= option('servers'))) {
    progress(`starting ${nameOf(size)}`);
    costs.set(await ShardedCluster.start(sandbox, size), []);
  }
  for (const cluster of costs.keys()) {
    progress(`warming up ${nameOf(cluster.size)}`);
    await cluster.connect();
    await cluster.write(CLIENTS_PER_GROUP, option('warm-up'));
  }
  for (let round = 0; round < ROUNDS; round++) {
    for (const [cluster, rounds] of costs) {
      progress(nameOf(cluster.size));
      await cluster.connect();
      await cluster.write(CLIENTS_PER_GROUP, WAKE_UP_WRITES);
      rounds.push(await cluster.write(CLIENTS_PER_GROUP, Math.ceil(option('writes') / ROUNDS)));
    }
  }
  // This counts the elections of the last round.
  for (const cluster of costs.keys()) await cluster.connect();
  return rowsOf(costs);
}

export const capacity: Benchmark = {
  name: 'capacity',
  description: 'estimated write throughput of 3 to 9 servers with one core each',
  options: [
    {
      name: 'servers',
      unit: 'servers',
      value: 9,
      quick: 3,
      choices: [3, 6, 9],
      description: 'the size of the largest cluster',
    },
    {
      name: 'warm-up',
      unit: 'writes',
      value: 20_000,
      range: [0, 10_000_000],
      description: 'unmeasured writes per group',
    },
    // A replica takes one snapshot in about this many writes.
    {
      name: 'writes',
      unit: 'writes',
      value: 14_000,
      range: [1000, 10_000_000],
      description: 'measured writes per group',
    },
  ],
  runs: { full: 3, quick: 1 },
  warmUp: false,
  plots: [
    {
      name: 'groups',
      title: 'Estimated capacity with one core per server',
      xLabel: 'groups (on as many servers, and at least 3)',
      yLabel: 'writes/s',
    },
  ],
  notes: () => [
    "The estimate is the writes per second of the busiest server's CPU time. It assumes that " +
      'the disks and the network keep up.',
    `Each group has 3 replicas, and ${CLIENTS_PER_GROUP} clients that write ${VALUE_BYTES}-byte ` +
      'values to its leader.',
  ],
  run: (context) => Sandbox.run(context.signal, (sandbox) => measure(sandbox, context)),
};
