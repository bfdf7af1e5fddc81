/** `startStore()`: the key/value store, replicated on worker threads, in one group or in shards. */

import type { Network } from '../../runtime/router/network.js';
import { hasLayout } from '../../runtime/storage/layout-file.js';
import {
  type Abortable,
  abortableCall,
  abortableStart,
  signalOf,
} from '../../runtime/support/aborted.js';
import { ConclaveError, usage } from '../../runtime/support/errors.js';
import {
  type NamesOf,
  refuseMisspelt,
  warnOfUnknownOptions,
} from '../../runtime/support/misspelt.js';
import type { BackupInfo } from '../../store/backup/backup-file.js';
import { readPendingRestore } from '../../store/backup/pending-restore.js';
import type { BackupDestination } from '../../store/backup/save-backup.js';
import { backUp, subjectOf } from '../../store/backup/take-backup.js';
import { JOIN_OPTIONS, type JoinOptions } from '../../store/bootstrap/join-check.js';
import { joinCluster } from '../../store/bootstrap/join-cluster.js';
import type { CapacityMonitor } from '../../store/replicas/capacity.js';
import {
  type CapacityOptions,
  type Content,
  GROUP_OPTIONS,
  type ReplicaGroupOptions,
} from '../../store/replicas/options.js';
import type { Replicas } from '../../store/replicas/replicas.js';
import { groupClient, startGroup } from '../../store/topology/replica-group.js';
import type { AdminOptions, ShardAdmin } from '../../store/topology/shard-admin.js';
import { ShardedSystem } from '../../store/topology/sharded-system.js';
import { Clerk, type ClerkOptions } from './clerk.js';
import { groupRouter, type KeyRouter, shardRouter } from './key-router.js';
import { LockHub } from './lock-session.js';

const CONTENTS = {
  unsharded: { name: 'kv', module: new URL('./kv-replica.js', import.meta.url) },
  sharded: { name: 'kv', module: new URL('./kv-group.js', import.meta.url) },
};

/** The options of `startStore`. */
export interface StoreOptions
  extends Omit<ReplicaGroupOptions, 'replicas'>,
    CapacityOptions,
    JoinOptions {
  /**
   * The initial number of replica groups; more can join later. Without `groups` and `shards` the
   * store is one unsharded group, which is fastest as long as one group can handle the load.
   */
  readonly groups?: number;
  /** The number of replicas in each group; default 3. An unsharded store also accepts names. */
  readonly replicas?: number | readonly string[];
  /** The number of shards; default 16. It cannot be changed after the store is created. */
  readonly shards?: number;
  /**
   * The interval at which groups report their load, so that busy shards move automatically;
   * default: no load balancing.
   */
  readonly balanceMs?: number;
}

export const STORE_OPTIONS: NamesOf<StoreOptions> = {
  ...GROUP_OPTIONS,
  groups: 0,
  shards: 0,
  balanceMs: 0,
  diskSpace: 0,
  maxMemory: 0,
  ...JOIN_OPTIONS,
};

const ADMIN_OPTIONS = { timeoutMs: 0, signal: 0, idempotent: 0, onWarning: 0 };

/**
 * Starts a replicated key/value store. Resolves when it accepts writes or, for an unsharded store,
 * when its replicas have booted. An existing data directory keeps its layout. Rejects with `USAGE`
 * for invalid options or options that contradict that layout, and with the errors of
 * `RaftCluster.start`.
 *
 * @example
 * const store = await startStore({ replicas: 3, dataDir: './store-data' });
 * await store.clerk().put('k', 'v');
 * await store.close();
 */
export async function startStore(options: StoreOptions = {}): Promise<KvStore> {
  refuseMisspelt('startStore', options, STORE_OPTIONS);
  return abortableStart('startStore', signalOf(options), () => start(options));
}

async function start(options: StoreOptions): Promise<KvStore> {
  const { replicas, sharded } = await openStore(CONTENTS, options);
  const store = new KvStore(replicas, sharded);
  replicas.onMissing = () => store.close();
  void sharded?.removed.then(() => store.close()).catch(() => {});
  return store;
}

/** Starts one group, or a sharded store if the options or the data directory ask for one. */
export async function openStore(
  contents: { readonly unsharded: Content; readonly sharded: Content },
  options: StoreOptions,
): Promise<{ readonly replicas: Replicas; readonly sharded: ShardedSystem | undefined }> {
  const { replicas, ...rest } = options;
  const { groups, shards, join, dataDir, balanceMs, certs, peerPort, name, advertise } = rest;
  const isAsked =
    (groups ?? shards ?? join) !== undefined || readPendingRestore(dataDir)?.isSharded === true;
  if (!isAsked && (dataDir === undefined || !hasLayout(dataDir, 'shards'))) {
    const unused = { balanceMs, certs, peerPort, name, advertise };
    warnOfUnknownOptions('a store without groups, shards or join', unused as object, GROUP_OPTIONS);
    return { replicas: await startGroup(contents.unsharded, options), sharded: undefined };
  }
  if (replicas !== undefined && typeof replicas !== 'number') {
    throw usage('in a sharded store, replicas must be a number, not a list of names');
  }
  const given = { ...rest, ...(replicas !== undefined && { replicas }), content: contents.sharded };
  const sharded = await ShardedSystem.start({ ...given, member: await joinCluster(given) });
  return { replicas: sharded.replicas, sharded };
}

/** The options of `KvStore.clerk`. */
export interface StoreClerkOptions extends ClerkOptions {
  /**
   * Gives the clerk its own network endpoint (`client-1`, `client-2`, …), so that `store.network`
   * can disconnect it alone. Its requests are not batched with those of other clerks, so many such
   * clerks are slower. Default false.
   */
  readonly ownEndpoint?: boolean;
}

/**
 * A running replicated key/value store. It creates clerks and controls its replicas.
 *
 * @example
 * const store = await startStore({ replicas: 3 });
 * await store.kill(store.leader()); // the other two replicas elect a new leader
 * await store.clerk().put('k', 'v');
 * await store.close();
 */
export class KvStore {
  readonly #replicas: Replicas;
  /** Undefined in an unsharded store. */
  readonly #sharded: ShardedSystem | undefined;
  /** One for each clerk that has an endpoint of its own. */
  readonly #routers: KeyRouter[] = [];
  /** The router that all other clerks share. */
  #shared: KeyRouter | undefined;
  readonly #capacity: CapacityMonitor;
  readonly #locks: LockHub;

  constructor(replicas: Replicas, sharded: ShardedSystem | undefined) {
    this.#replicas = replicas;
    this.#sharded = sharded;
    this.#locks = new LockHub(replicas.system);
    this.#capacity = replicas.monitor('store');
  }

  /** The names of the replicas. In a sharded store they include the controller's replicas. */
  get nodes(): readonly string[] {
    return this.#replicas.layout.nodes;
  }

  /** The network between the replicas and clerks, for fault injection and counters. */
  get network(): Network {
    return this.#replicas.system.network;
  }

  /** Creates a clerk in this thread. Clerks are cheap, and by default share one endpoint. */
  clerk(options: StoreClerkOptions = {}): Clerk {
    refuseMisspelt('clerk', options, { timeoutMs: true, reads: true, ownEndpoint: true });
    const { ownEndpoint = false, ...rest } = options;
    const host = { assertCapacity: this.#capacity.assert, locks: this.#locks };
    if (!ownEndpoint) {
      this.#shared ??= this.#router();
      const shared = this.#shared;
      return new Clerk({ of: (key) => shared.of(key), close: () => {} }, rest, host);
    }
    const router = this.#router();
    this.#routers.push(router);
    return new Clerk(router, rest, host);
  }

  /**
   * Returns the API that changes groups, shards, replicas and servers while the store is serving.
   * Throws `USAGE` if the store is not sharded.
   */
  admin(options: AdminOptions = {}): ShardAdmin {
    warnOfUnknownOptions('admin', options, ADMIN_OPTIONS);
    if (this.#sharded !== undefined) return this.#sharded.adminWith(options);
    throw usage('admin() needs a sharded store: start the store with groups: 1 or more');
  }

  /** The name of a group's leader, by default the first group's. Group 0 is the controller. */
  leader(options?: Abortable): Promise<string>;
  leader(gid: number | undefined, options?: Abortable): Promise<string>;
  leader(first?: number | Abortable, second?: Abortable): Promise<string> {
    const [gid, options] = typeof first === 'object' ? [undefined, first] : [first, second];
    return abortableCall('leader', options, async () => {
      if (this.#sharded !== undefined) return this.#sharded.leader(gid);
      if (gid === undefined || gid === 1) return this.#replicas.leader();
      throw new ConclaveError('UNKNOWN_GROUP', `this store has one group, and no group ${gid}`);
    });
  }

  /** Terminates a replica's thread at once. Accepts a promise, as in `kill(leader())`. */
  kill(node: string | PromiseLike<string>, options?: Abortable): Promise<void> {
    return this.#replicas.kill(node, options);
  }

  /** Restarts a replica from its data on disk. Requires `dataDir`. */
  restart(node: string | PromiseLike<string>, options?: Abortable): Promise<void> {
    return this.#replicas.restart(node, options);
  }

  /**
   * Writes a consistent backup of the whole store to a file or a stream, while the store serves.
   * The backup has every write that was acknowledged before the call. Rejects with `OUTPUT` if it
   * cannot be written, and with `TIMEOUT` if a group has no leader.
   *
   * @example
   * await store.backup('store.backup');
   */
  backup(destination: BackupDestination, options?: Abortable): Promise<BackupInfo> {
    return backUp(subjectOf(this.#replicas, this.#sharded), destination, options);
  }

  /** Releases the clerks' locks and stops cleanly. Pending operations reject with `CLOSED`. */
  async close(): Promise<void> {
    this.#replicas.beginClose();
    const hasLocks = this.#locks.sessions.size > 0;
    const released = this.#locks.close();
    if (hasLocks) await released;
    for (const router of this.#routers) router.close();
    this.#shared?.close();
    await this.#sharded?.fleet?.handOver();
    await (this.#sharded ?? this.#replicas).close();
  }

  #router(): KeyRouter {
    const sharded = this.#sharded;
    if (sharded === undefined) return groupRouter(groupClient(this.#replicas));
    return shardRouter(sharded.client(), sharded.shards);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
