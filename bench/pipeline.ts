/**
 * Measures the overhead of the actor host on a realistic workload. Three actors replicate a log (no
 * elections or snapshots) with batching, one write and sync per turn, and the log's metadata in a
 * statechart. They are compared with a bare pipeline of the same shape in the same run.
 *
 * The targets refer to the bare pipeline that appends to growing files. The actors overwrite
 * preallocated files, so a bare pipeline that does the same is measured too. The clients run in the
 * main thread, and each operation is a separate request and reply. The "observed" rows have an
 * observer attached.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ReplicaInput } from '../actors/pipeline/replica-actor.js';
import { ActorSystem } from '../src/runtime/system/actor-system.js';
import { BarePipeline } from './baselines/bare-pipeline.js';
import type { Benchmark, Row, RunContext } from './framework/benchmark.js';
import { summarise } from './framework/statistics.js';
import { Clients, type Latencies, type Pipeline } from './peers/closed-loop.js';

const REPLICA = new URL('./peers/pipeline-replica.js', import.meta.url);
const REPLICAS = ['replica-1', 'replica-2', 'replica-3'];
const LEADER = 'replica-1';
const OUTSTANDING = [1, 64, 1000];
const SIZE_BYTES = 256;
const PREALLOCATED_BYTES = 32 * 1024 * 1024;
const HEARTBEAT_MICROS = 100_000;
const PARTS = 8;

type MakePipeline = (
  directory: string,
  onCommitted: (id: number) => void,
) => Promise<Pipeline> | Pipeline;

const bare: MakePipeline = (directory, onCommitted) =>
  new BarePipeline({ directory, sizeBytes: SIZE_BYTES }, onCommitted);

const preallocated: MakePipeline = (directory, onCommitted) => {
  const preallocatedBytes = PREALLOCATED_BYTES;
  return new BarePipeline({ directory, sizeBytes: SIZE_BYTES, preallocatedBytes }, onCommitted);
};

const actors: MakePipeline = (directory, onCommitted) => replicate(directory, onCommitted, false);

const observed: MakePipeline = (directory, onCommitted) => replicate(directory, onCommitted, true);

async function replicate(
  directory: string,
  onCommitted: (id: number) => void,
  isObserved: boolean,
): Promise<Pipeline> {
  const system = await ActorSystem.start({
    dataDir: join(directory, 'data'),
    network: { seed: 1 },
  });
  for (const id of REPLICAS) {
    const input: ReplicaInput = {
      id,
      leader: LEADER,
      replicas: REPLICAS,
      heartbeatMicros: HEARTBEAT_MICROS,
    };
    await system.spawn({ name: id, module: REPLICA, exportName: 'replica', input });
  }
  if (isObserved) system.observe(() => {});
  const client = system.endpoint('clients');
  client.onMessage = ({ correlation }) => onCommitted(correlation);
  return {
    propose: (correlation, payload) =>
      client.send({ to: LEADER, kind: 'propose', payload, rpc: 'request', correlation }),
    close: () => system.close(),
  };
}

interface Contestant {
  readonly name: string;
  readonly make: MakePipeline;
  readonly loads: readonly number[];
}

const CONTESTANTS: readonly Contestant[] = [
  { name: 'bare', make: bare, loads: OUTSTANDING },
  { name: 'bare preallocated', make: preallocated, loads: OUTSTANDING },
  { name: 'actors', make: actors, loads: OUTSTANDING },
  { name: 'actors observed', make: observed, loads: [1000] },
];

/** A running pipeline with its clients. */
class RunningPipeline {
  readonly name: string;
  readonly loads: readonly number[];
  readonly #clients = new Clients(SIZE_BYTES);
  readonly #directory = mkdtempSync(join(tmpdir(), 'conclave-bench-'));
  #pipeline!: Pipeline;
  #rates: number[] = [];
  #latencies: Latencies[] = [];

  private constructor({ name, loads }: Contestant) {
    this.name = name;
    this.loads = loads;
  }

  static async open(contestant: Contestant): Promise<RunningPipeline> {
    const running = new RunningPipeline(contestant);
    running.#pipeline = await contestant.make(running.#directory, running.#clients.onCommitted);
    return running;
  }

  async run(outstanding: number, operations: number): Promise<void> {
    const seconds = await this.#clients.run(this.#pipeline, outstanding, operations);
    this.#rates.push(operations / seconds);
    this.#latencies.push(this.#clients.latencies());
  }

  /** Returns the medians of all runs since the previous call. */
  take(outstanding: number): Row[] {
    const label = `${this.name}, ${outstanding} outstanding`;
    const plot = { plot: 'operations', series: this.name, x: outstanding };
    const [rates, latencies] = [this.#rates, this.#latencies];
    this.#rates = [];
    this.#latencies = [];
    const latency = (share: number): number =>
      summarise(latencies.map((part) => part.at(share))).median;
    return [
      { name: label, unit: 'operations/s', value: summarise(rates).median, plot },
      {
        name: `${label}, p50`,
        cell: { case: label, column: 'p50' },
        unit: 'ms',
        value: latency(0.5),
      },
      {
        name: `${label}, p99`,
        cell: { case: label, column: 'p99' },
        unit: 'ms',
        value: latency(0.99),
      },
    ];
  }

  async close(): Promise<void> {
    await this.#pipeline.close();
    rmSync(this.#directory, { recursive: true });
  }
}

/**
 * Measures all pipelines after an unmeasured warm-up. Each load is split into parts, and the
 * pipelines take turns, because a shared disk's speed can change within seconds by more than the
 * difference between the pipelines.
 */
async function measure(context: RunContext): Promise<Row[]> {
  const pipelines: RunningPipeline[] = [];
  const rows: Row[] = [];
  try {
    for (const contestant of CONTESTANTS) pipelines.push(await RunningPipeline.open(contestant));
    for (const outstanding of OUTSTANDING) {
      const loaded = pipelines.filter(({ loads }) => loads.includes(outstanding));
      const share = outstanding === 1 ? 0.04 : outstanding === 64 ? 0.4 : 1;
      const operations = Math.round(context.option('operations') * share);
      for (const running of loaded) {
        await running.run(outstanding, operations);
        running.take(outstanding);
      }
      for (let part = 0; part < PARTS; part++) {
        for (const running of loaded) await running.run(outstanding, Math.ceil(operations / PARTS));
      }
      rows.push(...loaded.flatMap((running) => running.take(outstanding)));
    }
  } finally {
    for (const running of pipelines) await running.close();
  }
  return rows;
}

export const pipeline: Benchmark = {
  name: 'pipeline',
  description: 'three actors that replicate a log on disk, compared with the same without actors',
  options: [
    {
      name: 'operations',
      unit: 'operations',
      value: 200_000,
      quick: 50_000,
      description: 'operations at 1,000 in flight; fewer at lower concurrency',
    },
  ],
  runs: { full: 5, quick: 2 },
  plots: [
    {
      name: 'operations',
      title: 'Committed operations of 256 bytes',
      xLabel: 'operations outstanding',
      yLabel: 'operations/s',
      xScale: 'log',
      yScale: 'log',
    },
  ],
  comparisons: [
    { of: 'actors, 1000 outstanding', to: 'bare, 1000 outstanding', atLeast: 1 / 3 },
    { of: 'actors, 1 outstanding, p50', to: 'bare, 1 outstanding, p50', atMost: 1.6 },
    { of: 'actors observed, 1000 outstanding', to: 'actors, 1000 outstanding' },
    { of: 'actors, 1000 outstanding', to: 'bare preallocated, 1000 outstanding' },
    { of: 'actors, 1 outstanding, p50', to: 'bare preallocated, 1 outstanding, p50' },
  ],
  configuration: () => ({
    replicas: 3,
    sizeBytes: SIZE_BYTES,
    fsync: 'one fdatasync per turn',
    bare: 'append to a growing file + fdatasync',
    'bare preallocated': 'overwrite a preallocated file + fdatasync',
    actors: 'overwrite preallocated segments + fdatasync',
  }),
  run: measure,
};
