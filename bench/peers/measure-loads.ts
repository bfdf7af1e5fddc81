/**
 * The harness that the throughput benchmarks share. It runs a closed loop at several concurrency
 * levels in a temporary directory.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { BenchmarkOption, PlotSpec, Row, RunContext } from '../framework/benchmark.js';
import { supports } from '../framework/statistics.js';
import { Clients, type Pipeline } from './closed-loop.js';

/** Pairs of concurrency level and the fraction of `operations` to run at that level. */
const LOADS = [
  [1, 0.04],
  [16, 0.2],
  [64, 0.4],
  [256, 0.7],
  [1000, 1],
] as const;

export interface Setup {
  readonly directory: string;
  readonly sizeBytes: number;
  readonly replicas: number;
  readonly fsync: boolean;
  /** The percentage of operations that are reads. */
  readonly readPercent: number;
}

/** Starts the system under test, which calls `onCommitted` with each finished operation's id. */
export type MakePipeline = (setup: Setup, onCommitted: (id: number) => void) => Promise<Pipeline>;

export interface Measured {
  readonly name: string;
  readonly make: MakePipeline;
  /** The word for the concurrency level in row names: `outstanding` or `clients`. */
  readonly per: string;
  readonly unit: string;
  readonly plot: string;
  readonly operations: number;
  readonly readPercent?: number;
}

export async function measureLoads(measured: Measured, context: RunContext): Promise<Row[]> {
  const { name, make, per, unit, plot } = measured;
  const directory = mkdtempSync(join(tmpdir(), 'conclave-bench-'));
  const sizeBytes = context.option('size');
  const clients = new Clients(sizeBytes);
  const setup = {
    directory,
    sizeBytes,
    replicas: context.option('replicas'),
    fsync: context.option('fsync') !== 0,
    readPercent: measured.readPercent ?? 0,
  };
  const pipeline = await make(setup, clients.onCommitted);
  const rows: Row[] = [];
  try {
    for (const [outstanding, share] of loadsOf(context)) {
      context.signal.throwIfAborted();
      const operations = Math.max(outstanding, Math.round(measured.operations * share));
      // Run the same load once unmeasured, for JIT warm-up.
      await clients.run(pipeline, outstanding, operations);
      const seconds = await clients.run(pipeline, outstanding, operations);
      const label = `${name}, ${outstanding} ${per}`;
      const point = { plot, series: name, x: outstanding };
      rows.push({ name: label, unit, value: operations / seconds, plot: point });
      const latencies = clients.latencies();
      for (const [percentile, part] of PERCENTILES) {
        if (!supports(operations, part)) continue;
        const cell = { case: label, column: percentile };
        rows.push({ name: `${label}, ${percentile}`, unit: 'ms', value: latencies.at(part), cell });
      }
    }
  } finally {
    await pipeline.close();
    rmSync(directory, { recursive: true });
  }
  return rows;
}

const PERCENTILES = [
  ['p50', 0.5],
  ['p99', 0.99],
  ['p99.9', 0.999],
] as const;

/** Returns all concurrency levels, or the one that the `clients` option selects. */
export function loadsOf(context: RunContext): readonly (readonly [number, number])[] {
  const clients = context.option('clients');
  if (clients === 0) return LOADS;
  return [[clients, LOADS.find(([outstanding]) => outstanding >= clients)?.[1] ?? 1]];
}

export const CLIENTS_OPTION: BenchmarkOption = {
  name: 'clients',
  unit: '(0: all)',
  value: 0,
  range: [1, 4000],
  automatic: LOADS.map(([clients]) => clients).join(', '),
  description: 'concurrent clients',
};

export const REPLICAS_OPTION: BenchmarkOption = {
  name: 'replicas',
  unit: 'replicas',
  value: 3,
  range: [1, 9],
  flag: 'nodes',
  description: 'number of nodes, all voters',
};

export const FSYNC_OPTION: BenchmarkOption = {
  name: 'fsync',
  unit: '(1: yes)',
  value: 1,
  description: 'sync the log before every reply',
};

/** A log-log plot over the number of clients. */
export function loadPlot(labels: Pick<PlotSpec, 'name' | 'title' | 'xLabel' | 'yLabel'>): PlotSpec {
  return { ...labels, xScale: 'log', yScale: 'log' };
}
