/**
 * Measures the layers below the server, in this process. Each node syncs its log once per turn.
 *
 * - `bare`: threads that write, sync and reply, without Raft.
 * - `raft`: Raft with a trivial state machine. Each request is answered once it is applied.
 * - `kv`: the replicated store, with one clerk per client. In the `endpoints` rows each clerk has
 *   its own endpoint and session, as if it ran on its own machine.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { decodeStatus, encodeAdminRequest } from '../actors/raft/clients.js';
import type { RaftSpawnInput } from '../actors/raft/raft-actor.js';
import { simpleConfiguration } from '../machines/raft/configuration.js';
import { DEFAULT_OPTIONS } from '../machines/raft/state.js';
import type { Endpoint } from '../src/runtime/host/endpoint.js';
import { ActorSystem } from '../src/runtime/system/actor-system.js';
import { BarePipeline } from './baselines/bare-pipeline.js';
import type { Comparison, PlotSpec, Row, RunContext } from './framework/benchmark.js';
import { kvClerks } from './peers/kv-clerks.js';
import { loadPlot, loadsOf, type MakePipeline, measureLoads } from './peers/measure-loads.js';

const REPLICA = new URL('./peers/raft-replica.js', import.meta.url);
/** A long timeout, so that a disk stall does not trigger an election during the measurement. */
const ELECTION_MICROS = 500_000;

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

/** The operations at 1,000 in flight. The default keeps the layers to a part of the time budget. */
function operationsOf({ option }: RunContext): number {
  return option('operations') || 150 * option('duration');
}

function measureKv(name: string, make: MakePipeline, context: RunContext): Promise<Row[]> {
  return measureLoads(
    {
      name,
      make,
      per: 'clients',
      unit: 'operations/s',
      plot: 'commits',
      operations: KV_SHARE * operationsOf(context),
      readPercent: context.option('reads'),
    },
    context,
  );
}

function measure(name: string, make: MakePipeline, context: RunContext): Promise<Row[]> {
  const operations = operationsOf(context);
  const labels = { per: 'outstanding', unit: 'commits/s', plot: 'commits' };
  return measureLoads({ name, make, operations, ...labels }, context);
}

export const COMMITS_PLOT: PlotSpec = {
  ...loadPlot({
    name: 'commits',
    title: 'Layers below the server',
    xLabel: 'operations in flight',
    yLabel: 'commits/s',
  }),
  isDetail: true,
};

export function layerComparisons(context: RunContext): readonly Comparison[] {
  return loadsOf(context).flatMap(([outstanding]) => {
    const raft = `raft, ${outstanding} outstanding`;
    const bare = `bare, ${outstanding} outstanding`;
    return [
      { of: raft, to: bare, atLeast: 1 / 4, isOptional: true },
      { of: `${raft}, p50`, to: `${bare}, p50`, atMost: 4, isOptional: true },
    ];
  });
}

/** Measures the layers that the options ask for. With `hasDetails`, the others are detail rows. */
export async function measureLayers(context: RunContext, hasDetails: boolean): Promise<Row[]> {
  const { option, isSet } = context;
  const layers = [
    ['raft', () => measure('bare', bare, context)],
    ['raft', () => measure('raft', raft, context)],
    ['kv', () => measureKv('kv', kvClerks(), context)],
    ['kv', () => measureKv('kv, endpoints', kvClerks({ ownEndpoint: true }), context)],
  ] as const;
  const rows: Row[] = [];
  for (const [name, run] of layers) {
    const isAsked = isSet(name) || option('port') === 0 || (name === 'kv' && isSet('reads'));
    if (option(name) === 0 || !(isAsked || hasDetails)) continue;
    context.progress(`the ${name} layer`);
    rows.push(...(await run()).map((row) => ({ ...row, isDetail: !isAsked })));
  }
  return rows;
}
