/** Runs the same loads over the network against several servers, one after another in one run. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { usage } from '../../src/support/errors.js';
import type { Comparison, Row, RunContext } from '../framework/benchmark.js';
import { checkPort } from './answer-check.js';
import { etcdLoad, type Load, type LoadResult, redisLoad } from './port-load.js';
import {
  type System,
  type SystemSettings,
  startBarePort,
  startEtcd,
  startMapPort,
  startRedis,
  startServe,
  startServers,
} from './port-systems.js';

/** The loads: operation type, clients, pipeline depth, and length as a multiple of `operations`. */
const LOADS: readonly SharedLoad[] = [
  { isWrite: true, clients: 1, pipeline: 1, share: 0.05 },
  { isWrite: true, clients: 50, pipeline: 1, share: 0.4 },
  { isWrite: true, clients: 256, pipeline: 1, share: 0.4 },
  { isWrite: true, clients: 50, pipeline: 16, share: 1 },
  { isWrite: true, clients: 50, pipeline: 16, share: 1, isOneKey: true },
  { isWrite: false, clients: 50, pipeline: 1, share: 0.6 },
  { isWrite: false, clients: 256, pipeline: 1, share: 0.6 },
  { isWrite: false, clients: 50, pipeline: 16, share: 2 },
  { isWrite: false, clients: 50, pipeline: 16, share: 2, isOneKey: true },
];

/** The warm-up that every server gets first, because code is slow before it is JIT-compiled. */
const WARM_UP = [
  { isWrite: true, clients: 50, pipeline: 1 },
  { isWrite: false, clients: 50, pipeline: 1 },
] as const;

interface PortLoad extends Pick<Load, 'isWrite' | 'clients' | 'pipeline'> {
  /** Uses a single key, regardless of the `keys` option. */
  readonly isOneKey?: boolean;
}

interface SharedLoad extends PortLoad {
  readonly share: number;
}

const ONE_PROCESS = 'conclave, one process';

/** True if the store runs as several server processes. */
export function hasServers(context: RunContext): boolean {
  return context.option('servers') > 1;
}

function portLoadsOf(context: RunContext): readonly SharedLoad[] {
  return hasServers(context) ? LOADS.filter(({ pipeline }) => pipeline === 1) : LOADS;
}

function labelOf({ isWrite, clients, pipeline, isOneKey }: PortLoad): string {
  const command = isWrite ? 'SET' : 'GET';
  const count = clients === 1 ? '1 client' : `${clients} clients`;
  return `${command}, ${count}, pipeline ${pipeline}${isOneKey ? ', one key' : ''}`;
}

export function isInstalled(program: string): boolean {
  try {
    execFileSync('which', [program], { stdio: 'ignore' });
    return true;
  } catch {
    return false;
  }
}

/** Returns the systems that `--against` names and that are installed. */
function peersOf({ against }: RunContext): readonly ('etcd' | 'redis')[] {
  const peers: ('etcd' | 'redis')[] = [];
  if (against.includes('etcd') && isInstalled('etcd') && isInstalled('h2load')) peers.push('etcd');
  if (against.includes('redis') && isInstalled('redis-server')) peers.push('redis');
  return peers;
}

const START = { etcd: startEtcd, redis: startRedis } as const;

/**
 * Runs each load against every system back to back, so that drift in the machine's speed affects
 * them equally. Returns no rows if `redis-benchmark` is not installed.
 */
export async function measurePort(context: RunContext): Promise<readonly Row[]> {
  if (!isInstalled('redis-benchmark')) {
    context.progress('Redis server skipped: redis-benchmark (redis-tools) is not installed');
    return [];
  }
  const servers = context.option('servers');
  if (hasServers(context) && context.option('fsync') === 0) {
    throw usage('a cluster of several servers always uses fsync: remove fsync=0');
  }
  const directory = mkdtempSync(join(tmpdir(), 'conclave-bench-'));
  const settings: SystemSettings = {
    directory,
    replicas: context.option('replicas'),
    fsync: context.option('fsync') !== 0,
    sizeBytes: context.option('size'),
    ...(hasServers(context) && { servers, replicas: servers }),
  };
  const systems: System[] = [];
  try {
    if (hasServers(context)) {
      systems.push({ ...(await startServe(settings)), name: ONE_PROCESS });
      systems.push(...(await startServers(settings)));
    } else {
      for (const start of [startBarePort, startMapPort, startServe])
        systems.push(await start(settings));
    }
    for (const peer of peersOf(context)) systems.push(await START[peer](settings));
    for (const system of systems) await warmUp(system, directory, context);
    const rows: Row[] = [];
    for (const load of portLoadsOf(context)) {
      for (const system of systems) {
        rows.push(...(await measureLoad(system, load, directory, context)));
      }
    }
    return rows;
  } finally {
    await Promise.all(systems.map((system) => system.close()));
    rmSync(directory, { recursive: true });
  }
}

async function warmUp(system: System, directory: string, context: RunContext): Promise<void> {
  const operations = context.option('warm-up');
  if (operations === 0) return;
  context.progress(`${system.name}: warm-up`);
  for (const load of WARM_UP) await ask(system, { ...load, operations }, directory, context);
}

function ask(
  system: System,
  load: PortLoad & { readonly operations: number },
  directory: string,
  context: RunContext,
): Promise<LoadResult> {
  context.signal.throwIfAborted();
  const keys = load.isOneKey ? 1 : context.option('keys');
  const given = { ...load, sizeBytes: context.option('size'), keys };
  return system.name === 'etcd'
    ? etcdLoad(system, given, directory, context.signal)
    : redisLoad(system, given, context.signal);
}

/**
 * Decides whether to verify replies. The baselines and etcd are not checked, and a single-client
 * latency test must run without a second client.
 */
function isChecked({ name }: System, { clients }: PortLoad, context: RunContext): boolean {
  if (context.option('check') === 0 || clients === 1) return false;
  return name.startsWith('conclave') || name === 'redis alone';
}

async function measureLoad(
  system: System,
  load: SharedLoad,
  directory: string,
  context: RunContext,
): Promise<Row[]> {
  const operations = Math.round(context.option('operations') * load.share);
  const over = new AbortController();
  const [result, checkedCount] = await Promise.all([
    ask(system, { ...load, operations }, directory, context).finally(() => over.abort()),
    isChecked(system, load, context) ? checkPort(system.port, operations, over.signal) : 0,
  ]);
  if (checkedCount > 0) {
    context.progress(
      `${system.name}, ${labelOf(load)}: checked ${checkedCount} replies, all correct`,
    );
  }
  const name = `${system.name}: ${labelOf(load)}`;
  const rows: Row[] = [{ name, unit: 'operations/s', value: result.perSecond }];
  const { p50, p99 } = result;
  context.progress(`${name}: ${Math.round(result.perSecond)}/s, p50 ${p50} ms`);
  if (p50 !== undefined) rows.push({ name: `${name}, p50`, unit: 'ms', value: p50 });
  if (p99 !== undefined) rows.push({ name: `${name}, p99`, unit: 'ms', value: p99 });
  return rows;
}

const SLOW_WRITE = `${labelOf({ isWrite: true, clients: 50, pipeline: 1 })}, p99`;
const SLOW_WRITES: Comparison = { of: `conclave: ${SLOW_WRITE}`, to: `redis alone: ${SLOW_WRITE}` };

/** Returns the targets for the Redis server, relative to the other systems in the same run. */
export function portComparisons(context: RunContext): readonly Comparison[] {
  if (!isInstalled('redis-benchmark')) return [];
  if (hasServers(context)) return serverComparisons(context);
  const ofNode = LOADS.filter(({ clients }) => clients > 1).flatMap((load) => {
    return [compare(load, 'bare port', shareOfNode(load)), compare(load, 'a Map', {})];
  });
  const ofPeers = peersOf(context).flatMap((peer) => {
    if (peer === 'redis')
      return [...LOADS.map((it) => compare(it, 'redis alone', {})), SLOW_WRITES];
    return LOADS.map((load) => compare(load, 'etcd', boundOf(load)));
  });
  return [...ofNode, ...ofPeers];
}

/**
 * Returns the targets for a cluster: at least 2× etcd's throughput, a single-client latency no
 * higher than etcd's, and at least half the write throughput of a single Conclave process.
 */
function serverComparisons(context: RunContext): readonly Comparison[] {
  return portLoadsOf(context).flatMap((load) => {
    const isAlone = load.clients === 1;
    const ofPeers = peersOf(context).map((peer) => {
      if (peer === 'redis') return compare(load, 'redis alone', {});
      return compare(load, 'etcd', isAlone ? { atMost: 1 } : { atLeast: 2 });
    });
    const share = load.isWrite && !isAlone ? { atLeast: 0.5 } : {};
    return [...ofPeers, compare(load, ONE_PROCESS, share)];
  });
}

function compare(load: PortLoad, to: string, bound: Partial<Comparison>): Comparison {
  const figure = load.clients === 1 ? `${labelOf(load)}, p50` : labelOf(load);
  return { of: `conclave: ${figure}`, to: `${to}: ${figure}`, ...bound };
}

/**
 * The target is 20,000 writes/s and 40,000 reads/s with 50 clients on a machine where
 * `bare-port.ts` reaches 98,000 operations/s. It is expressed as a ratio, because slower system
 * calls slow down Conclave and `bare-port.ts` alike.
 */
function shareOfNode({ isWrite, clients, pipeline }: PortLoad): Partial<Comparison> {
  if (clients !== 50 || pipeline > 1) return {};
  return { atLeast: isWrite ? 0.2 : 0.4 };
}

/** Returns the target relative to etcd: latency for a single client, otherwise throughput. */
function boundOf({ isWrite, clients, pipeline }: PortLoad): Partial<Comparison> {
  if (clients === 1) return { atMost: 1 };
  if (!isWrite) return { atLeast: pipeline === 1 ? 3 : 4 };
  return clients === 256 ? { atLeast: 1 } : {};
}
