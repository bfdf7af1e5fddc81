/**
 * Measures durable commit throughput with three nodes, each syncing its log once per turn:
 *
 * - `bare`: threads that write, sync and reply, without Raft.
 * - `raft`: Raft with a trivial state machine. Each request is answered once it is applied.
 * - `kv`: the replicated store, with one clerk per client. In the `endpoints` rows each clerk has
 *   its own endpoint and session, as if it ran on its own machine.
 * - The Redis server of `conclave serve` with default settings, driven by redis-benchmark. With
 *   `--against`, the same load also runs on a three-member etcd (with h2load) and on one Redis.
 *
 * The clients of the first three run in the main thread. With `servers` above 1, only the Redis
 * server is measured: that many processes, compared with one process and an etcd of the same
 * replica count.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { decodeStatus, encodeAdminRequest } from '../actors/raft/clients.js';
import type { RaftSpawnInput } from '../actors/raft/raft-actor.js';
import { simpleConfiguration } from '../machines/raft/configuration.js';
import { DEFAULT_OPTIONS } from '../machines/raft/state.js';
import { ActorSystem } from '../src/host/actor-system.js';
import type { Endpoint } from '../src/host/endpoint.js';
import { BarePipeline } from './baselines/bare-pipeline.js';
import type { Benchmark, Comparison, Row, RunContext } from './framework/benchmark.js';
import { kvClerks } from './peers/kv-clerks.js';
import {
  CLIENTS_OPTION,
  FSYNC_OPTION,
  loadPlot,
  loadsOf,
  type MakePipeline,
  measureLoads,
  REPLICAS_OPTION,
} from './peers/measure-loads.js';
import { hasServers, measurePort, portComparisons } from './peers/measure-port.js';

const REPLICA = new URL('./peers/raft-replica.js', import.meta.url);
/** A long timeout, so that a disk stall does not trigger an election during the measurement. */
const ELECTION_MICROS = 1_000_000;

const bare: MakePipeline = async ({ directory, sizeBytes, replicas, fsync }, onCommitted) =>
  new BarePipeline({ directory, sizeBytes, replicas, fsync }, onCommitted);

const raft: MakePipeline = async ({ directory, replicas, fsync }, onCommitted) => {
  const dataDir = join(directory, 'data');
  const system = await ActorSystem.start({ dataDir, fsync, network: { seed: 1 } });
  const names = Array.from({ length: replicas }, (_, index) => `node-${index + 1}`);
  const input: RaftSpawnInput = {
    options: {
      ...DEFAULT_OPTIONS,
      electionMinMicros: ELECTION_MICROS,
      electionMaxMicros: 2 * ELECTION_MICROS,
      heartbeatMicros: ELECTION_MICROS / 10,
    },
    configuration: simpleConfiguration({ voters: names, learners: [] }),
  };
  for (const name of names) {
    await system.spawn({ name, module: REPLICA, exportName: 'replica', input });
  }
  const client = system.endpoint('clients');
  const leader = await leaderAmong(client, names);
  client.onMessage = ({ correlation }) => onCommitted(correlation);
  return {
    propose: (correlation, payload) =>
      client.send({ to: leader, kind: 'raftPropose', payload, rpc: 'request', correlation }),
    close: () => system.close(),
  };
};

/** Polls until a node is the leader and has committed an entry. */
async function leaderAmong(client: Endpoint, names: readonly string[]): Promise<string> {
  const payload = encodeAdminRequest({ type: 'status' });
  for (;;) {
    for (const to of names) {
      const status = decodeStatus(
        (await client.request({ to, kind: 'raftAdmin', payload })).payload,
      );
      if (status.isLeader && status.commitIndex > 0) return to;
    }
    await sleep(10);
  }
}

/** The store does more work per operation (sessions and keys), so fewer operations suffice. */
const KV_SHARE = 0.5;

function measureKv(name: string, make: MakePipeline, context: RunContext): Promise<Row[]> {
  return measureLoads(
    {
      name,
      make,
      per: 'clients',
      unit: 'operations/s',
      plot: 'commits',
      operations: KV_SHARE * context.option('operations'),
      readPercent: context.option('reads'),
    },
    context,
  );
}

function measure(name: string, make: MakePipeline, context: RunContext): Promise<Row[]> {
  const operations = context.option('operations');
  const labels = { per: 'outstanding', unit: 'commits/s', plot: 'commits' };
  return measureLoads({ name, make, operations, ...labels }, context);
}

const COMMITS_PLOT = loadPlot({
  name: 'commits',
  title: 'Committed operations',
  xLabel: 'operations outstanding',
  yLabel: 'commits/s',
});

function raftComparisons(context: RunContext): readonly Comparison[] {
  return loadsOf(context).flatMap(([outstanding]) => {
    const raft = `raft, ${outstanding} outstanding`;
    const bare = `bare, ${outstanding} outstanding`;
    return [
      { of: raft, to: bare, atLeast: 1 / 4 },
      { of: `${raft}, p50`, to: `${bare}, p50`, atMost: 4 },
    ];
  });
}

function isMeasured(part: 'raft' | 'kv', context: RunContext): boolean {
  return context.option(part) !== 0 && !hasServers(context);
}

export const throughput: Benchmark = {
  name: 'throughput',
  description: 'durable commit throughput of Raft and the store, compared with a bare pipeline',
  options: [
    {
      name: 'operations',
      unit: 'operations',
      value: 200_000,
      quick: 40_000,
      description: 'operations at 1,000 in flight; fewer at lower concurrency',
    },
    CLIENTS_OPTION,
    REPLICAS_OPTION,
    {
      name: 'servers',
      unit: 'processes',
      value: 1,
      description: 'server processes; with more than 1, only the Redis server is measured',
    },
    { name: 'size', unit: 'bytes', value: 256, description: 'operation size, at least 2' },
    FSYNC_OPTION,
    { name: 'reads', unit: '%', value: 0, description: 'share of linearizable reads in kv' },
    { name: 'raft', unit: '(1: yes)', value: 1, description: 'measure bare and raft' },
    { name: 'kv', unit: '(1: yes)', value: 1, description: 'measure the store' },
    { name: 'port', unit: '(1: yes)', value: 1, description: 'measure the Redis server' },
    {
      name: 'keys',
      unit: 'keys',
      value: 100_000,
      description: 'distinct keys for the Redis server; etcd always gets one key',
    },
    {
      name: 'check',
      unit: '(1: yes)',
      value: 1,
      description:
        "verify a sample of the Redis server's replies; a wrong reply aborts the benchmark",
    },
    {
      name: 'warm-up',
      unit: 'operations',
      value: 100_000,
      quick: 50_000,
      description: 'warm-up writes, and as many reads, for each server',
    },
  ],
  runs: { full: 5, quick: 2 },
  plots: (context) =>
    isMeasured('raft', context) || isMeasured('kv', context) ? [COMMITS_PLOT] : [],
  comparisons: (context) => [
    ...(isMeasured('raft', context) ? raftComparisons(context) : []),
    ...(context.option('port') === 0 ? [] : portComparisons(context)),
  ],
  async run(context) {
    const rows: Row[] = [];
    if (isMeasured('raft', context)) {
      rows.push(...(await measure('bare', bare, context)));
      rows.push(...(await measure('raft', raft, context)));
    }
    if (isMeasured('kv', context)) {
      rows.push(...(await measureKv('kv', kvClerks(), context)));
      rows.push(...(await measureKv('kv, endpoints', kvClerks({ ownEndpoint: true }), context)));
    }
    // Skip the warm-up run: the servers are new processes in each run and have their own warm-up.
    const hasPort = context.option('port') !== 0 && context.run > 0;
    if (hasPort) rows.push(...(await measurePort(context)));
    return rows;
  },
};
