/**
 * `conclave/redis`: a Redis-compatible server backed by the replicated store.
 *
 * @example
 * const server = await startServer({ replicas: 3, dataDir: 'data', port: 6380 });
 * // redis-cli -p 6380 set k v
 * await server.close();
 */
import '../../runtime/host/refuse-bundling.js';

export type { CertificateExpiry } from '../../runtime/tls/tls-files.js';
export { DEFAULT_TIMES, type PortTimes } from './port/port-thread-protocol.js';
export { type RedisServer, type RedisServerOptions, startServer } from './server/serve-redis.js';
export type { ServerStore } from './server/server-store.js';
export type { RedisTlsOptions } from './server/tls-option.js';
