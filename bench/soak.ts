/**
 * A soak test for memory leaks. Clerks read and write continuously, the log is compacted
 * repeatedly, and the process's resident memory is sampled over time. `npm run soak` runs it for
 * ten minutes.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Benchmark, Row, RunContext } from './framework/benchmark.js';
import { CLIENTS_RANGE, SECONDS_RANGE, VALUE_SIZE_OPTION } from './framework/options.js';
import { Clients } from './peers/closed-loop.js';
import { kvClerks } from './peers/kv-clerks.js';

const MB = 1024 * 1024;
const SAMPLES = 60;
/** The first fraction of the samples is ignored, while caches fill and the JIT warms up. */
const WARM_SHARE = 1 / 4;
/** The number of operations between two checks of the deadline. */
const OPERATIONS = 20_000;

async function measure(context: RunContext): Promise<Row[]> {
  const directory = mkdtempSync(join(tmpdir(), 'conclave-bench-'));
  const clients = new Clients(context.option('size'));
  const setup = {
    directory,
    sizeBytes: context.option('size'),
    replicas: 3,
    fsync: true,
    readPercent: 50,
  };
  const store = await kvClerks()(setup, clients.onCommitted);
  const endMs = performance.now() + 1000 * context.option('seconds');
  const sampled = sample(endMs, context);
  try {
    let operations = 0;
    const startedMs = performance.now();
    while (performance.now() < endMs) {
      context.signal.throwIfAborted();
      await clients.run(store, context.option('clients'), OPERATIONS);
      operations += OPERATIONS;
    }
    const seconds = (performance.now() - startedMs) / 1000;
    const rate = { name: 'load', unit: 'operations/s', value: operations / seconds };
    return [rate, ...rowsOf(await sampled)];
  } finally {
    await store.close();
    rmSync(directory, { recursive: true });
  }
}

interface Sample {
  readonly second: number;
  readonly megabytes: number;
}

async function sample(endMs: number, { option, signal, progress }: RunContext): Promise<Sample[]> {
  const samples: Sample[] = [];
  const startedMs = performance.now();
  while (performance.now() < endMs && !signal.aborted) {
    await sleep((1000 * option('seconds')) / SAMPLES);
    const second = (performance.now() - startedMs) / 1000;
    const megabytes = process.memoryUsage.rss() / MB;
    samples.push({ second, megabytes });
    progress(`${second.toFixed(0)} s: ${megabytes.toFixed(0)} MB`);
  }
  return samples;
}

function rowsOf(samples: readonly Sample[]): Row[] {
  const points = samples.map(({ second, megabytes }) => ({
    name: `resident, ${second.toFixed(0)} s`,
    unit: 'MB',
    value: megabytes,
    isOnlyPlotted: true,
    plot: { plot: 'memory', series: 'resident', x: second },
  }));
  const warm = samples.slice(Math.floor(samples.length * WARM_SHARE));
  const half = warm.length >> 1;
  const [before, after] = [highest(warm.slice(0, half)), highest(warm.slice(half))];
  return [
    ...points,
    { name: 'highest of the first half', unit: 'MB', value: before },
    { name: 'highest of the second half', unit: 'MB', value: after },
  ];
}

function highest(samples: readonly Sample[]): number {
  return Math.max(...samples.map(({ megabytes }) => megabytes));
}

export const soak: Benchmark = {
  name: 'soak',
  description: 'resident memory of the store under a long load with 50% reads',
  options: [
    {
      name: 'seconds',
      flag: 'duration',
      unit: 's',
      value: 600,
      quick: 20,
      ...SECONDS_RANGE,
      description: 'duration of the load',
    },
    {
      name: 'clients',
      unit: 'clients',
      value: 64,
      range: CLIENTS_RANGE,
      description: 'clients, each with its own clerk',
    },
    VALUE_SIZE_OPTION,
  ],
  runs: { full: 1, quick: 1 },
  warmUp: false,
  plots: [{ name: 'memory', title: 'Resident memory', xLabel: 'seconds of load', yLabel: 'MB' }],
  comparisons: [{ of: 'highest of the second half', to: 'highest of the first half', atMost: 1.1 }],
  run: measure,
};
