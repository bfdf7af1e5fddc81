/** Starts `conclave serve --durable`: replicas of durable statecharts, without any user code. */
import { PEER_PORT } from '../../runtime/gateway/place.js';
import { usage } from '../../runtime/support/errors.js';
import { assertFree } from '../../runtime/support/listening.js';
import { DURABLE_CONTENT } from '../../services/durable/durable-content.js';
import { ADMIN_HOST, openAdminPort } from '../../services/redis/admin/admin-port.js';
import { DEFAULT_PORT, type RedisServerOptions } from '../../services/redis/server/serve-redis.js';
import { ownStore } from '../../store/remote/shared-store.js';
import type { Store } from '../../store/store.js';
import type { ShardedTopology } from '../../store/topology/sharded-topology.js';
import { longFlag } from './options.js';
import { type ServeInvocation, serveOptions } from './serve-options.js';

const REDIS_ONLY = [
  'memory',
  'passwordFile',
  'tls',
  'tlsCert',
  'tlsKey',
  'tlsClientCa',
  'adminTrustLoopback',
  'httpPort',
  'httpSocket',
  'allowFaults',
  'cluster',
  'announce',
  'sentinelNames',
] as const;

/** Throws `USAGE` for flags that would have no effect. */
export function checkDurableFlags(values: ServeInvocation['values']): void {
  const unused = REDIS_ONLY.find((it) => (values[it] ?? false) !== false);
  if (unused !== undefined) {
    const flag = longFlag(serveOptions[unused].flags[0] as string);
    throw usage(`${flag} is only for the Redis server: leave it out with --durable`);
  }
  if (values.host !== undefined && values.healthPort === undefined) {
    throw usage('with --durable, --host is only for --health-port; remote clients need --certs');
  }
  if (values.certs !== undefined && values.join === undefined) {
    throw usage('--certs needs --join, the list of servers; it may list only this server');
  }
}

/** Without `join`, the server is a cluster of one, because clients connect to the peer port. */
export async function startDurableServer(options: RedisServerOptions): Promise<{
  readonly store: Store;
  readonly addresses: Readonly<Record<string, string>>;
}> {
  const { port = DEFAULT_PORT, peerPort = PEER_PORT, join = [`127.0.0.1:${peerPort}`] } = options;
  await assertFree(ADMIN_HOST, port);
  const access = await ownStore(DURABLE_CONTENT, { ...options, join });
  const store = access.local() as Store<ShardedTopology>;
  try {
    const admin = await openAdminPort(store, options.dataDir as string, port);
    store.onClose({ afterHandOver: () => store.replicas.takeLastSnapshots() });
    return { store, addresses: { durable: store.topology.member?.place ?? '', admin } };
  } catch (error) {
    await store.close();
    throw error;
  }
}
