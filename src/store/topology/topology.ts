/** The part of a store that decides which replicas exist, and where they run. */
import type { GroupId, Shard } from '../../../machines/shards/configuration.js';
import type { BackupSubject } from '../backup/take-backup.js';
import type { BaseClient } from '../clients/base-client.js';
import type { ConfigurationFallback } from '../clients/configuration-fallback.js';
import type { CapacityMonitorOptions } from '../replicas/capacity.js';
import type { Replicas } from '../replicas/replicas.js';
import type { Peers } from './peers.js';
import type { AdminOptions, ShardAdmin } from './shard-admin.js';

/** A client in the caller's thread, with its own network endpoint. */
export interface StoreClient {
  shard(shard: Shard): BaseClient;
  /** Only a client of a sharded store needs the shard configuration. */
  useFallback?(fallback: ConfigurationFallback): void;
  close(): void;
}

/** The state of the cluster that a server reports to its remote clients. */
type ClusterView = Pick<
  Peers,
  | 'availability'
  | 'unservedNodes'
  | 'address'
  | 'addresses'
  | 'restoredFrom'
  | 'configurationFallback'
>;

/** Implemented by `FixedTopology` and `ShardedTopology`. */
export interface Topology extends Pick<BackupSubject, 'description'> {
  readonly replicas: Replicas;
  /** The `Content.code` that the servers have compared. Undefined in a single process. */
  readonly code?: string | undefined;
  /** Undefined in a single process. */
  readonly peers?: ClusterView | undefined;
  readonly capacity?: Partial<CapacityMonitorOptions>;
  /** Starts the replicas, and resolves when clients may send requests. */
  start(): Promise<void>;
  client(): StoreClient;
  /** Throws `USAGE` if the layout is fixed. */
  admin(options: AdminOptions): ShardAdmin;
  /** The replicas of a group, by default the first. Throws `UNKNOWN_GROUP`. */
  nodesOf(gid: GroupId | undefined): readonly string[];
  groupsToBackUp: BackupSubject['groups'];
  /** Transfers this server's leaderships to other servers. */
  handOver?(): Promise<void> | undefined;
  /** Stops the replicas. */
  close(): Promise<void>;
}
