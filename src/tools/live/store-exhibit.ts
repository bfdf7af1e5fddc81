/** Describes a server to the live visualizer: its actors and, for Redis, its command port. */
import { ServerAdmin } from '../../services/redis/admin/server-admin.js';
import { RedisServer } from '../../services/redis/server/serve-redis.js';
import type { Store } from '../../store/store.js';
import { StoreHandle } from '../../store/store-handle.js';
import type { ShardedTopology } from '../../store/topology/sharded-topology.js';
import { AllServers } from './all-servers.js';
import type { Shown } from './live-page.js';

/** A cluster member has its own name as its title, instead of `title`. */
export function storeExhibit(store: Store<ShardedTopology>, title = 'store'): Shown {
  const { system } = store.replicas;
  const { peers } = store.topology;
  return {
    title: peers === undefined ? title : `server ${system.servers.address.slice(1)}`,
    system,
    servers: peers && new AllServers(system, peers),
    lives: new StoreHandle(store),
    administer: (words) => new ServerAdmin(store).execute(words),
  };
}

export function exhibitOf(server: RedisServer, password: string | undefined): Shown {
  const { host, port, shards, tls } = server;
  // Reach a server that listens on all interfaces through loopback.
  const own = ['0.0.0.0', '::'].includes(host) ? '127.0.0.1' : host;
  return {
    ...storeExhibit(RedisServer.storeOf(server), `port ${port}`),
    commands: { host: own, port, password, tls, shards },
  };
}
