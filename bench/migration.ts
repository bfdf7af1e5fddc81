/**
 * Measures shard migration under write load, with two groups exchanging half of all shards: the
 * effect on the other shards, how long a moving shard is unavailable, and the total time. It also
 * measures write throughput with one, two and four groups, which share this machine's cores.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { DEFAULT_MOVER } from '../actors/mover/mover.js';
import { decodeChanged, encodeChange } from '../actors/shards/controller-commands.js';
import { openStore, type Store } from '../src/store/store.js';
import type { ShardedOptions, ShardedTopology } from '../src/store/topology/sharded-topology.js';
import type { Benchmark, Row, RunContext } from './framework/benchmark.js';
import { CLIENTS_RANGE, SECONDS_RANGE } from './framework/options.js';
import { ShardLoad } from './peers/shard-load.js';

const MB = 1024 * 1024;
const SHARDS = 16;
const GROUPS = [1, 2, 4] as const;
const CONTENT = {
  name: 'kv',
  module: new URL('../src/services/kv/kv-replica.js', import.meta.url),
};

async function withStore<T>(
  options: Partial<ShardedOptions>,
  work: (store: ShardedTopology) => Promise<T>,
): Promise<T> {
  const dataDir = mkdtempSync(join(tmpdir(), 'conclave-bench-'));
  try {
    const open = async (store: Store<ShardedTopology>) => store.started.then(() => store);
    const store = await openStore(CONTENT, { shards: SHARDS, dataDir, ...options }, open);
    try {
      return await work(store.topology);
    } finally {
      await store.close();
    }
  } finally {
    rmSync(dataDir, { recursive: true, force: true });
  }
}

async function measure(context: RunContext): Promise<Row[]> {
  const mover = {
    windowChunks: context.option('window'),
    bytesPerSecond: context.option('rate') * MB,
  };
  const rows = await withStore({ groups: 2, mover }, (store) => measureMoves(store, context));
  for (const groups of GROUPS) {
    context.signal.throwIfAborted();
    const value = await withStore({ groups }, (store) => measureWrites(store, context));
    rows.push({
      name: `${groups} ${groups === 1 ? 'group' : 'groups'}`,
      unit: 'writes/s',
      value,
      plot: { plot: 'groups', series: 'writes', x: groups },
    });
  }
  return rows;
}

/** Moves every second shard to the other group. */
async function measureMoves(store: ShardedTopology, context: RunContext): Promise<Row[]> {
  const all = Array.from({ length: SHARDS }, (_, shard) => shard);
  const moving = all.filter((shard) => shard % 2 === 0);
  const staying = all.filter((shard) => shard % 2 === 1);
  const megabytes = context.option('megabytes');
  const client = store.client();
  const load = new ShardLoad(client, context.signal);
  await load.fill(moving, megabytes * MB);
  context.progress(`wrote ${megabytes} MB`);
  const clients = context.option('clients');
  const [still, moved] = [staying, moving].map((shards) => load.begin(shards, clients / 2));
  await sleep(1000 * context.option('seconds'));
  const startedMs = performance.now();
  await exchange(store, moving);
  const endedMs = performance.now();
  context.progress(`moved in ${((endedMs - startedMs) / 1000).toFixed(1)} s`);
  await load.end();
  const seconds = (endedMs - startedMs) / 1000;
  const before = startedMs - 1000 * context.option('seconds') * MEASURED_SHARE;
  const during = { from: startedMs, to: endedMs };
  return [
    {
      name: 'others, before',
      unit: 'writes/s',
      value: still?.rate({ from: before, to: startedMs }) ?? 0,
    },
    { name: 'others, while shards move', unit: 'writes/s', value: still?.rate(during) ?? 0 },
    { name: 'time to move', unit: 's', value: seconds },
    { name: 'longest gap of a moving shard', unit: 'ms', value: moved?.gapMs(during) ?? 0 },
    {
      name: 'allowed gap',
      unit: 'ms',
      isDetail: true,
      value: GAP_MS + (GAP_MS_PER_MB * megabytes) / moving.length,
    },
    { name: 'failed requests', unit: 'requests', value: load.failures },
  ];
}

/** The final fraction of the load that is measured. The rest is JIT warm-up. */
const MEASURED_SHARE = 0.7;
const GAP_MS = 100;
const GAP_MS_PER_MB = 2;

async function exchange(store: ShardedTopology, moving: readonly number[]): Promise<void> {
  const { number, owners, groups } = await store.progress.configuration();
  const next = owners.map((owner, shard) => (moving.includes(shard) ? 3 - owner : owner));
  const configuration = { number: number + 1, owners: next, groups };
  const client = store.client();
  const change = encodeChange({ type: 'set', configuration });
  const result = await client.controller.result('once', change, decodeChanged);
  client.close();
  if (!result.ok) throw new Error(result.detail);
  await store.progress.complete(result.number);
}

async function measureWrites(store: ShardedTopology, context: RunContext): Promise<number> {
  const load = new ShardLoad(store.client(), context.signal);
  const all = Array.from({ length: SHARDS }, (_, shard) => shard);
  const writes = load.begin(all, context.option('clients'));
  const millis = 1000 * context.option('seconds');
  await sleep(millis);
  const to = performance.now();
  await load.end();
  return writes.rate({ from: to - millis * MEASURED_SHARE, to });
}

export const migration: Benchmark = {
  name: 'migration',
  description: 'write throughput while half of all shards move, and by number of groups',
  options: [
    {
      name: 'megabytes',
      unit: 'MB',
      value: 100,
      quick: 10,
      description: 'total data in the moving shards',
    },
    {
      name: 'clients',
      unit: 'writes',
      value: 64,
      range: CLIENTS_RANGE,
      description: 'concurrent writes',
    },
    {
      name: 'rate',
      unit: 'MB/s',
      value: DEFAULT_MOVER.bytesPerSecond / MB,
      description: 'migration rate limit per group while it has client load',
    },
    { name: 'window', unit: 'chunks', value: 3, description: 'chunks in flight per shard' },
    {
      name: 'seconds',
      flag: 'duration',
      unit: 's',
      value: 8,
      quick: 3,
      ...SECONDS_RANGE,
      description: 'duration of the load before the move, and of each throughput test',
    },
  ],
  runs: { full: 3, quick: 1 },
  warmUp: false,
  plots: [{ name: 'groups', title: 'Writes', xLabel: 'groups', yLabel: 'writes/s' }],
  comparisons: [
    { of: 'others, while shards move', to: 'others, before', atLeast: 0.75 },
    { of: 'longest gap of a moving shard', to: 'allowed gap', atMost: 1 },
    { of: '2 groups', to: '1 group' },
    { of: '4 groups', to: '1 group' },
  ],
  run: measure,
};
