/** The public interface of the store behind a Redis server. */
import type { Status } from '../../../../actors/raft/clients.js';
import type { AdminOptions, ShardAdmin } from '../../../store/topology/shard-admin.js';

/**
 * Administers the store behind a Redis server, like `conclave admin`.
 *
 * @example
 * const server = await startServer({ port: 0, memory: true });
 * await server.store.admin.join(2);
 */
export interface ServerStore {
  /** Changes groups, shards, replicas and servers while the store serves. */
  readonly admin: ShardAdmin;
  /** Returns an admin with its own options, such as a timeout. */
  adminWith(options: AdminOptions): ShardAdmin;
  /** A replica's own Raft status. Rejects with `TIMEOUT` if the replica is dead or unreachable. */
  status(node: string): Promise<Status>;
}
