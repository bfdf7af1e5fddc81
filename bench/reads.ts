/**
 * Measures the three kinds of linearizable read: by read index (the leader confirms its leadership
 * once for all reads of a turn), by lease, and through the log. The clients are clerks in the main
 * thread. In the `endpoints` rows, each clerk has its own endpoint, as if it ran on its own
 * machine.
 */
import type { Benchmark, Row, RunContext } from './framework/benchmark.js';
import { VALUE_SIZE_OPTION } from './framework/options.js';
import { kvClerks } from './peers/kv-clerks.js';
import {
  CLIENTS_OPTION,
  FSYNC_OPTION,
  loadPlot,
  measureLoads,
  REPLICAS_OPTION,
} from './peers/measure-loads.js';

const WAYS = [
  { name: 'read index', share: 1, make: kvClerks({ raft: { leaseReads: false } }) },
  {
    name: 'read index, endpoints',
    share: 0.4,
    make: kvClerks({ ownEndpoint: true, raft: { leaseReads: false } }),
  },
  { name: 'lease', share: 1, make: kvClerks({ raft: { leaseReads: true } }) },
  { name: 'through the log', share: 0.4, make: kvClerks({ reads: 'log' }) },
] as const;

async function measure(context: RunContext): Promise<Row[]> {
  const rows: Row[] = [];
  for (const { name, share, make } of WAYS) {
    const operations = share * context.option('operations');
    const labels = { per: 'clients', unit: 'reads/s', plot: 'reads' };
    const measured = { name, make, operations, readPercent: 100, ...labels };
    rows.push(...(await measureLoads(measured, context)));
  }
  return rows;
}

export const reads: Benchmark = {
  name: 'reads',
  description: 'linearizable reads by read index, by lease, and through the log',
  options: [
    {
      name: 'operations',
      unit: 'operations',
      value: 300_000,
      quick: 60_000,
      description: 'operations with 1,000 clients; fewer with fewer clients',
    },
    CLIENTS_OPTION,
    REPLICAS_OPTION,
    VALUE_SIZE_OPTION,
    FSYNC_OPTION,
  ],
  runs: { full: 5, quick: 2 },
  plots: [loadPlot({ name: 'reads', title: 'Reads', xLabel: 'clients', yLabel: 'reads/s' })],
  run: measure,
};
