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

/** Returns the writes per second of the busiest server's CPU time, and of the elapsed time. */
export function ratesOf({ writes, cpuMs, elapsedMs }: LoadCost) {
  return { estimated: (1000 * writes) / Math.max(...cpuMs), measured: (1000 * writes) / elapsedMs };
}

async function measureCluster(sandbox: Sandbox, size: ClusterSize, { option }: RunContext) {
  const cluster = await ShardedCluster.start(sandbox, size);
  await cluster.connect();
  await cluster.write(CLIENTS_PER_GROUP, option('warm-up'));
  // Each further `connect` counts the elections during a load, and follows the new leaders.
  await cluster.connect();
  const cost = await cluster.write(CLIENTS_PER_GROUP, option('writes'));
  await cluster.connect();
  return { ...ratesOf(cost), elections: cluster.elections };
}

/** Runs one cluster at a time, because the idle servers of the others would use the cores too. */
async function measure(context: RunContext): Promise<Row[]> {
  if (!HAS_PROC) throw usage('the capacity benchmark reads /proc: run it on Linux');
  const rows: Row[] = [];
  let baseline: number | undefined;
  for (const size of SIZES.filter(({ servers }) => servers <= context.option('servers'))) {
    const name = nameOf(size);
    context.progress(name);
    const { estimated, measured, elections } = await Sandbox.run(context.signal, (sandbox) => {
      return measureCluster(sandbox, size, context);
    });
    baseline ??= estimated;
    const plotted = (series: string, value: number): Row => ({
      ...cellRow(name, series, 'writes/s', value),
      plot: { plot: 'groups', series, x: size.groups },
    });
    rows.push(
      plotted('estimate', estimated),
      cellRow(name, 'gain', '×', estimated / baseline),
      plotted('on shared cores', measured),
      { name: `${name}, elections`, unit: 'elections', value: elections, isDetail: true },
    );
  }
  return rows;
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
  run: measure,
};
