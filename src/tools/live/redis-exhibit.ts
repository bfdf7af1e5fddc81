/** Describes a Redis server to the live visualizer: its actors and its command port. */
import { RedisServer } from '../../services/redis/server/serve-redis.js';
import { AllServers } from './all-servers.js';
import type { Shown } from './live-page.js';

export function exhibitOf(server: RedisServer, password: string | undefined): Shown {
  const { host, port, system, shards, tls } = server;
  // Reach a server that listens on all interfaces through loopback.
  const own = ['0.0.0.0', '::'].includes(host) ? '127.0.0.1' : host;
  const { peers } = RedisServer.storeOf(server).topology;
  const servers = peers && new AllServers(system, peers);
  const title = peers === undefined ? `port ${port}` : `from ${system.servers.address.slice(1)}`;
  return {
    title,
    system,
    servers,
    lives: server,
    commands: { host: own, port, password, tls, shards },
  };
}
