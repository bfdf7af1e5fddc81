/** Starts each kind of `conclave serve`: Redis, `--store` or `--durable`. */
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join as joinPath } from 'node:path';
import { CLIENTS } from '../../../actors/client-address.js';
import { PEER_PORT } from '../../runtime/gateway/place.js';
import type { SystemEvent } from '../../runtime/host/system-options.js';
import { removeTree } from '../../runtime/storage/files/held-files.js';
import { hostAndPort } from '../../runtime/support/addresses.js';
import { usage } from '../../runtime/support/errors.js';
import { assertFree, freePort } from '../../runtime/support/listening.js';
import { instanceMetrics, METRICS_TIMEOUT_MS } from '../../services/durable/api/durable-metrics.js';
import { shardReaderOf } from '../../services/durable/api/shard-reader.js';
import { DURABLE_CONTENT } from '../../services/durable/durable-content.js';
import { KV_CONTENT } from '../../services/kv/kv-content.js';
import { ADMIN_HOST, openAdminPort } from '../../services/redis/admin/admin-port.js';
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
import type { Shown } from '../live/live-page.js';
import { exhibitOf, storeExhibit } from '../live/store-exhibit.js';
import { longFlag } from './options.js';
import { type ServeInvocation, serveOptions } from './serve-options.js';

/** The servers whose clients connect to the peer port, by the name of their flag. */
const CONTENTS = { store: KV_CONTENT, durable: DURABLE_CONTENT };

export type ServerKind = 'redis' | keyof typeof CONTENTS;

export interface RunningServer {
  readonly store: Store<ShardedTopology>;
  /** The first entries of the ready line. */
  readonly addresses: Readonly<Record<string, string>>;
  /** The name of the actor that passes the clients' requests to the replicas. */
  readonly frontEnd: string;
  /** Aborted if the front end's thread fails and will not be restarted. */
  readonly failure?: AbortSignal;
  exhibit(): Shown;
  /** Deletes the server's temporary files. Call it after the store has closed. */
  cleanUp?(): void;
}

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

/** Throws `USAGE` for flags that would have no effect on the chosen kind of server. */
export function serverKindOf(values: ServeInvocation['values']): ServerKind {
  const isRedis = !values.store && !values.durable;
  if (values.peerPort === 0 && (isRedis || !values.memory)) {
    throw usage('--peer-port 0 needs --memory with --store or --durable; otherwise choose a port');
  }
  if (isRedis) return 'redis';
  if (values.memory && values.join !== undefined) {
    throw usage('--memory cannot be combined with --join: a cluster member must keep its data');
  }
  if (values.store && values.durable) {
    throw usage('--store and --durable cannot be combined; run a server for each');
  }
  const kind = values.store ? 'store' : 'durable';
  const unused = REDIS_ONLY.find((it) => (values[it] ?? false) !== false);
  if (unused !== undefined) {
    const flag = longFlag(serveOptions[unused].flags[0] as string);
    throw usage(`${flag} is only for the Redis server: leave it out with --${kind}`);
  }
  if (values.host !== undefined && values.healthPort === undefined) {
    throw usage(`with --${kind}, --host is only for --health-port; remote clients need --certs`);
  }
  if (values.certs !== undefined && values.join === undefined) {
    throw usage('--certs needs --join, the list of servers; it may list only this server');
  }
  return kind;
}

export function startKind(kind: ServerKind, options: RedisServerOptions): Promise<RunningServer> {
  if (kind === 'redis') return startRedis(options);
  return options.memory ? startTemporary(kind, options) : startOnPeerPort(kind, options);
}

/** A cluster member needs a data directory, so `--memory` gives it one that is deleted at exit. */
async function startTemporary(
  kind: keyof typeof CONTENTS,
  options: RedisServerOptions,
): Promise<RunningServer> {
  const peerPort = options.peerPort === 0 ? { peerPort: await freePort('127.0.0.1') } : {};
  const dataDir = mkdtempSync(joinPath(tmpdir(), 'conclave-memory-'));
  const cleanUp = (): void => removeTree(dataDir);
  try {
    const storage = { memory: false, dataDir, fsync: true };
    return { ...(await startOnPeerPort(kind, { ...options, ...peerPort, ...storage })), cleanUp };
  } catch (error) {
    cleanUp();
    throw error;
  }
}

async function startRedis(options: RedisServerOptions): Promise<RunningServer> {
  const failure = new AbortController();
  const onEvent = (event: SystemEvent): void => {
    if (event.type !== 'exited' || event.actor !== PORT_THREAD_NAME) return;
    const { death, restartInMs } = event;
    if (death.cause === 'failed' && restartInMs === undefined) failure.abort(death.error);
  };
  const server = await startServer({ ...options, onEvent });
  return {
    store: RedisServer.storeOf(server),
    addresses: { resp: server.ports.map(({ port }) => hostAndPort(server.host, port)).join(',') },
    frontEnd: PORT_THREAD_NAME,
    failure: failure.signal,
    exhibit: () => exhibitOf(server, options.password),
  };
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
    const admin = await openAdminPort(store, options.dataDir as string, port);
    store.onClose({ afterHandOver: () => store.replicas.takeLastSnapshots() });
    const addresses = { [kind]: store.topology.member?.place ?? '', admin };
    return { store, addresses, frontEnd: CLIENTS, exhibit: () => storeExhibit(store) };
  } catch (error) {
    await store.close();
    throw error;
  }
}
