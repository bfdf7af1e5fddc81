/** Starts each kind of `conclave serve`: Redis, `--store`, `--durable` or `--system`. */
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join as joinPath } from 'node:path';
import { CLIENTS } from '../../../actors/client-address.js';
import { PEER_PORT } from '../../runtime/gateway/place.js';
import type { SystemEvent } from '../../runtime/host/system-options.js';
import { removeTree } from '../../runtime/storage/files/held-files.js';
import { aborted } from '../../runtime/support/aborted.js';
import { hostAndPort } from '../../runtime/support/addresses.js';
import { usage } from '../../runtime/support/errors.js';
import { assertFree, freePort } from '../../runtime/support/listening.js';
import { instanceMetrics, METRICS_TIMEOUT_MS } from '../../services/durable/api/durable-metrics.js';
import { shardReaderOf } from '../../services/durable/api/shard-reader.js';
import { DURABLE_CONTENT } from '../../services/durable/durable-content.js';
import { KV_CONTENT } from '../../services/kv/kv-content.js';
import { ADMIN_HOST, openAdminPort, storeAdmin } from '../../services/redis/admin/admin-port.js';
import { PORT_THREAD_NAME } from '../../services/redis/server/port-thread-link.js';
import {
  DEFAULT_PORT,
  RedisServer,
  type RedisServerOptions,
  startServer,
} from '../../services/redis/server/serve-redis.js';
import { ownStore } from '../../store/remote/shared-store.js';
import type { Store } from '../../store/store.js';
import type { ShardedTopology } from '../../store/topology/sharded-topology.js';
import { exhibitOf, storeExhibit } from '../live/store-exhibit.js';
import { longFlag } from './options.js';
import { type ServeInvocation, serveOptions } from './serve-options.js';
import type { RunningServer } from './serve-server.js';

/** The servers whose clients connect to the peer port, by the name of their flag. */
const CONTENTS = { store: KV_CONTENT, durable: DURABLE_CONTENT };

type Values = ServeInvocation['values'];

export type ServerKind = 'redis' | 'system' | keyof typeof CONTENTS;

const REDIS_ONLY = [
  'passwordFile',
  'tls',
  'tlsCert',
  'tlsKey',
  'tlsClientCa',
  'adminTrustLoopback',
  'cluster',
  'announce',
  'sentinelNames',
] as const;

/** A system has one group, and chooses the settings of its Raft. */
const NOT_FOR_SYSTEM = [
  'groups',
  'shards',
  'balance',
  'heartbeat',
  'leaseReads',
  'httpPort',
  'httpSocket',
  'allowFaults',
] as const;
const SYSTEM_WITH_JOIN = ['replicas', 'maxMemory', 'name', 'advertise', 'election'] as const;

/** Throws `USAGE` for flags that would have no effect on the chosen kind of server. */
export function serverKindOf(values: Values): ServerKind {
  const isGiven = (name: keyof Values): boolean => (values[name] ?? false) !== false;
  const [kind = 'redis', second] = (['store', 'durable', 'system'] as const).filter(isGiven);
  const mayPickPort = kind === 'system' ? !values.join : kind !== 'redis' && values.memory;
  if (values.peerPort === 0 && !mayPickPort) {
    const needed = kind === 'system' ? 'a single server' : '--memory with --store or --durable';
    throw usage(`--peer-port 0 needs ${needed}; otherwise choose a port`);
  }
  if (kind === 'redis') return kind;
  if (values.memory && values.join !== undefined) {
    throw usage('--memory cannot be combined with --join: a cluster member must keep its data');
  }
  if (second !== undefined) {
    throw usage(`--${kind} and --${second} cannot be combined; run a server for each`);
  }
  const unused = REDIS_ONLY.find(isGiven);
  if (unused !== undefined) {
    throw usage(`${flagOf(unused)} is only for the Redis server: leave it out with --${kind}`);
  }
  if (values.host !== undefined && values.healthPort === undefined) {
    throw usage(`with --${kind}, --host is only for --health-port; remote clients need --certs`);
  }
  if (kind === 'system') checkSystemFlags(values);
  else if (values.certs !== undefined && values.join === undefined) {
    throw usage('--certs needs --join, the list of servers; it may list only this server');
  }
  return kind;
}

function checkSystemFlags(values: Values): void {
  const isGiven = (name: keyof Values): boolean =>
    values[name] !== undefined && (values[name] !== false || name === 'leaseReads');
  const unused = NOT_FOR_SYSTEM.find(isGiven);
  if (unused !== undefined)
    throw usage(`${flagOf(unused)} has no effect with --system: leave it out`);
  const early = values.join === undefined ? SYSTEM_WITH_JOIN.find(isGiven) : undefined;
  if (early !== undefined) throw usage(`with --system, ${flagOf(early)} needs --join`);
}

function flagOf(name: keyof Values): string {
  return longFlag(serveOptions[name].flags[0] as string);
}

/** `module` is the value of `--system`. */
export async function startKind(
  kind: ServerKind,
  options: RedisServerOptions,
  module = '',
): Promise<RunningServer> {
  if (kind === 'redis') return startRedis(options);
  const start = async (given: RedisServerOptions): Promise<RunningServer> => {
    if (kind !== 'system') return startOnPeerPort(kind, given);
    const { serveSystem } = await import('./serve-system.js');
    return serveSystem(module, given, { isDataTemporary: options.memory === true });
  };
  return options.memory ? startTemporary(start, options) : start(options);
}

/** These servers need a data directory, so `--memory` gives them one that is deleted at exit. */
async function startTemporary(
  start: (options: RedisServerOptions) => Promise<RunningServer>,
  options: RedisServerOptions,
): Promise<RunningServer> {
  const peerPort = options.peerPort === 0 ? { peerPort: await freePort('127.0.0.1') } : {};
  const dataDir = mkdtempSync(joinPath(tmpdir(), 'conclave-memory-'));
  const cleanUp = (): void => removeTree(dataDir);
  try {
    const server = await start({ ...options, ...peerPort, memory: false, dataDir, fsync: true });
    return { ...server, close: () => server.close().finally(cleanUp) };
  } catch (error) {
    cleanUp();
    throw error;
  }
}

/** `failure` is aborted if the front end's thread fails and will not be restarted. */
function runningStore(
  shown: NonNullable<RunningServer['shown']>,
  addresses: RunningServer['addresses'],
  failure?: AbortSignal,
): RunningServer {
  const { store } = shown;
  const stopped = Promise.race([store.stopped, store.replicas.lost, aborted(failure)]);
  stopped.catch(() => {});
  return { addresses, stopped, shown, close: () => store.close() };
}

async function startRedis(options: RedisServerOptions): Promise<RunningServer> {
  const failure = new AbortController();
  const onEvent = (event: SystemEvent): void => {
    if (event.type !== 'exited' || event.actor !== PORT_THREAD_NAME) return;
    const { death, restartInMs } = event;
    if (death.cause === 'failed' && restartInMs === undefined) failure.abort(death.error);
  };
  const server = await startServer({ ...options, onEvent });
  const store = RedisServer.storeOf(server);
  const exhibit = () => exhibitOf(server, options.password);
  const resp = server.ports.map(({ port }) => hostAndPort(server.host, port)).join(',');
  return runningStore({ store, frontEnd: PORT_THREAD_NAME, exhibit }, { resp }, failure.signal);
}

/** Without `join`, the server is a cluster of one, because only a member has a peer port. */
async function startOnPeerPort(
  kind: keyof typeof CONTENTS,
  options: RedisServerOptions,
): Promise<RunningServer> {
  const { port = DEFAULT_PORT, peerPort = PEER_PORT, join = [`127.0.0.1:${peerPort}`] } = options;
  await assertFree(ADMIN_HOST, port);
  const access = await ownStore(CONTENTS[kind], { ...options, join });
  const store = access.local() as Store<ShardedTopology>;
  if (kind === 'durable') {
    const reader = shardReaderOf(access, METRICS_TIMEOUT_MS);
    store.replicas.health.collectors.push(instanceMetrics(reader));
  }
  try {
    const admin = await openAdminPort(storeAdmin(store), options.dataDir as string, port);
    store.onClose({ afterHandOver: async () => admin.close() });
    store.onClose({ afterHandOver: () => store.replicas.takeLastSnapshots() });
    const addresses = { [kind]: store.topology.member?.place ?? '', admin: admin.address };
    return runningStore(
      { store, frontEnd: CLIENTS, exhibit: () => storeExhibit(store) },
      addresses,
    );
  } catch (error) {
    await store.close();
    throw error;
  }
}
