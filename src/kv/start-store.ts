/** `startStore()`: the key/value store, replicated on worker threads, in one group or in shards. */

import type { JoinOptions } from '../bootstrap/bootstrap.js';
import { homeOf } from '../bootstrap/join-cluster.js';
import type { ActorSystem } from '../host/actor-system.js';
import type { MemoryWatch } from '../replicas/capacity.js';
import { type DiskSpace, diskSpaceReader } from '../replicas/disk-space.js';
import { type MemoryOptions, memoryBounds } from '../replicas/memory-space.js';
import type { Network } from '../router/network.js';
import {
  GROUP_OPTIONS,
  REPLICAS,
  ReplicaGroup,
  type ReplicaGroupOptions,
} from '../rsm/replica-group.js';
import type { AdminOptions, ShardAdmin } from '../shards/shard-admin.js';
import { replicaCountOf } from '../shards/sharded-layout.js';
import { ShardedSystem } from '../shards/sharded-system.js';
import { hasLayout } from '../storage/layout-file.js';
import {
  type Abortable,
  abortableCall,
  abortableOn,
  abortableStart,
  signalOf,
} from '../support/aborted.js';
import { ConclaveError, usage } from '../support/errors.js';
import { type NamesOf, refuseMisspelt, warnOfUnknownOptions } from '../support/misspelt.js';
import { CapacityGuard } from './capacity-guard.js';
import { Clerk, type ClerkOptions, type KeyRouter } from './clerk.js';
import { groupRouter, shardRouter } from './key-router.js';
import { LockHub } from './lock-session.js';

const REPLICA = { module: new URL('./kv-replica.js', import.meta.url), content: 'kv' };
const CONTENT = { name: 'kv', module: new URL('./kv-group.js', import.meta.url) };

/** The options of `startStore`. */
export interface StoreOptions
  extends Omit<ReplicaGroupOptions, 'replicas'>,
    MemoryOptions,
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
  /**
   * Reads the free disk space, about once a second. While there is too little, writes that add data
   * reject with `DISK_FULL`. Default: the file system of `dataDir`.
   */
  readonly diskSpace?: () => Promise<DiskSpace>;
}

const OPTIONS: NamesOf<StoreOptions> = {
  ...GROUP_OPTIONS,
  groups: 0,
  shards: 0,
  balanceMs: 0,
  diskSpace: 0,
  maxMemory: 0,
  join: 0,
  certs: 0,
  peerPort: 0,
  name: 0,
  advertise: 0,
};

const ADMIN_OPTIONS = { timeoutMs: 0, signal: 0, idempotent: 0 };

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
  refuseMisspelt('startStore', options, OPTIONS);
  return abortableStart('startStore', signalOf(options), () => start(options));
}

async function start(options: StoreOptions): Promise<KvStore> {
  const { groups, shards, replicas, ...rest } = options;
  const { dataDir } = rest;
  const isAsked = (groups ?? shards ?? rest.join) !== undefined;
  if (!isAsked && (dataDir === undefined || !hasLayout(dataDir, 'shards'))) {
    const { balanceMs, certs, peerPort, name, advertise } = rest;
    const unused = { balanceMs, certs, peerPort, name, advertise };
    warnOfUnknownOptions('a store without groups, shards or join', unused as object, GROUP_OPTIONS);
    const count = typeof replicas === 'object' ? replicas.length : replicas;
    const bounded = { ...options, ...memoryBounds(options, count ?? REPLICAS) };
    const group = await ReplicaGroup.start(REPLICA, bounded);
    return new KvStore(oneGroup(group), bounded);
  }
  if (replicas !== undefined && typeof replicas !== 'number') {
    throw usage('in a sharded store, replicas must be a number, not a list of names');
  }
  const sizes = {
    ...(shards !== undefined && { shards }),
    ...(replicas !== undefined && { replicas }),
  };
  const home = await homeOf({ ...rest, ...sizes, ...(groups !== undefined && { groups }) });
  const count = replicaCountOf(dataDir, { groups: home === undefined ? groups : 1, replicas });
  const bounds = memoryBounds(rest, Math.ceil(count / (home?.members.length ?? 1)));
  const system = await ShardedSystem.start({
    ...rest,
    ...bounds,
    ...sizes,
    content: CONTENT,
    ...(home !== undefined && { home }),
    ...(groups !== undefined && { groups }),
  });
  const store = new KvStore(sharded(system), { ...options, ...bounds });
  void system.removed.then(() => store.close()).catch(() => {});
  return store;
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

/** The replicas behind a store: one group, or a sharded system. */
interface StoreSystem {
  readonly nodes: readonly string[];
  /** The names of this server's data replicas, by group. */
  readonly groups: readonly (readonly string[])[];
  readonly system: ActorSystem;
  readonly network: Network;
  readonly isOutOfRoom: () => boolean;
  admin(options: AdminOptions): ShardAdmin;
  router(): KeyRouter;
  leader(gid?: number): Promise<string>;
  kill(node: string | PromiseLike<string>): Promise<void>;
  restart(node: string | PromiseLike<string>): Promise<void>;
  /** Receives the store's memory monitor, once that exists. */
  watched?(memory: MemoryWatch): void;
  /** Makes all replicas write snapshots, one after the other. */
  compact(): Promise<void>;
  close(): Promise<void>;
}

function oneGroup(group: ReplicaGroup): StoreSystem {
  return {
    nodes: group.nodes,
    groups: [group.nodes],
    system: group.system,
    network: group.network,
    isOutOfRoom: group.isOutOfRoom,
    admin: () => {
      throw usage('admin() needs a sharded store: start the store with groups: 1 or more');
    },
    router: () => groupRouter(group.client()),
    leader: (gid = 1) => {
      if (gid === 1) return group.leader();
      const message = `this store has one group, and no group ${gid}`;
      return Promise.reject(new ConclaveError('UNKNOWN_GROUP', message));
    },
    kill: (node) => group.kill(node),
    restart: (node) => group.restart(node),
    compact: () => group.snapshot(),
    close: () => group.close(),
  };
}

function sharded(system: ShardedSystem): StoreSystem {
  return {
    get nodes() {
      return system.nodes;
    },
    get groups() {
      return system.groups.map(({ nodes }) => nodes.filter(system.isHere));
    },
    system: system.system,
    network: system.network,
    isOutOfRoom: system.replicas.isOutOfRoom,
    admin: (options) => system.adminWith(options),
    router: () => shardRouter(system.client(), system.shards),
    leader: (gid) => system.leader(gid),
    kill: (node) => system.kill(node),
    restart: (node) => system.restart(node),
    watched: (memory) => {
      system.memory = memory;
    },
    compact: async () => {
      system.local.deleteRetired(0);
      for (const { gid } of system.groups) await system.admin.snapshot(gid).catch(() => {});
    },
    close: async () => {
      await system.fleet?.handOver();
      await system.close();
    },
  };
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
  readonly #system: StoreSystem;
  /** One for each clerk that has an endpoint of its own. */
  readonly #routers: KeyRouter[] = [];
  /** The router that all other clerks share. */
  #shared: KeyRouter | undefined;
  readonly #capacity: CapacityGuard;
  readonly #locks: LockHub;

  constructor(
    system: StoreSystem,
    { dataDir, diskSpace, maxMemory, onEvent }: StoreOptions & { readonly maxMemory: number },
  ) {
    this.#system = system;
    this.#locks = new LockHub(system.system);
    this.#capacity = new CapacityGuard({
      read:
        diskSpace ??
        (dataDir === undefined ? undefined : diskSpaceReader(dataDir, system.isOutOfRoom)),
      compact: () => system.compact(),
      memory: {
        maxBytes: maxMemory,
        groups: () => system.groups,
        channel: (node) => system.system.channel(node),
      },
      warn: (message) => {
        const line = { type: 'log', actor: 'store', level: 'warn', message } as const;
        onEvent?.({ ...line, at: system.system.now(), fields: undefined });
      },
    });
    system.watched?.(this.#capacity.memory);
  }

  /** The names of the replicas. In a sharded store they include the controller's replicas. */
  get nodes(): readonly string[] {
    return this.#system.nodes;
  }

  /** The network between the replicas and clerks, for fault injection and counters. */
  get network(): Network {
    return this.#system.network;
  }

  /** Creates a clerk in this thread. Clerks are cheap, and by default share one endpoint. */
  clerk(options: StoreClerkOptions = {}): Clerk {
    refuseMisspelt('clerk', options, { timeoutMs: true, reads: true, ownEndpoint: true });
    const { ownEndpoint = false, ...rest } = options;
    const host = { assertCapacity: this.#capacity.assert, locks: this.#locks };
    if (!ownEndpoint) {
      this.#shared ??= this.#system.router();
      const shared = this.#shared;
      return new Clerk({ of: (key) => shared.of(key), close: () => {} }, rest, host);
    }
    const router = this.#system.router();
    this.#routers.push(router);
    return new Clerk(router, rest, host);
  }

  /**
   * Returns the API that changes groups, shards, replicas and servers while the store is serving.
   * Throws `USAGE` if the store is not sharded.
   */
  admin(options: AdminOptions = {}): ShardAdmin {
    warnOfUnknownOptions('admin', options, ADMIN_OPTIONS);
    return this.#system.admin(options);
  }

  /** The name of a group's leader, by default the first group's. Group 0 is the controller. */
  leader(options?: Abortable): Promise<string>;
  leader(gid: number | undefined, options?: Abortable): Promise<string>;
  leader(first?: number | Abortable, second?: Abortable): Promise<string> {
    const [gid, options] = typeof first === 'object' ? [undefined, first] : [first, second];
    return abortableCall('leader', options, () => this.#system.leader(gid));
  }

  /** Terminates a replica's thread at once. Accepts a promise, as in `kill(leader())`. */
  kill(node: string | PromiseLike<string>, options?: Abortable): Promise<void> {
    return abortableOn('kill', node, options, (name) => this.#system.kill(name));
  }

  /** Restarts a replica from its data on disk. Requires `dataDir`. */
  restart(node: string | PromiseLike<string>, options?: Abortable): Promise<void> {
    return abortableOn('restart', node, options, (name) => this.#system.restart(name));
  }

  /** Releases the clerks' locks and stops cleanly. Pending operations reject with `CLOSED`. */
  async close(): Promise<void> {
    this.#capacity.close();
    const hasLocks = this.#locks.sessions.size > 0;
    const released = this.#locks.close();
    if (hasLocks) await released;
    for (const router of this.#routers) router.close();
    this.#shared?.close();
    await this.#system.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
