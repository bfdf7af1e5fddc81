/** `startStore()`: the key/value store, replicated on worker threads, in one group or in shards. */
import {
  type Abortable,
  abortableCall,
  abortableOn,
  abortableStart,
  signalOf,
} from '../aborted.js';
import { ConclaveError, usage } from '../errors.js';
import type { JoinOptions } from '../founding/found-or-join.js';
import { homeOf } from '../founding/home-of.js';
import type { ActorSystem } from '../host/actor-system.js';
import { type NamesOf, refuseMisspelt, warnOfUnknownOptions } from '../misspelt.js';
import type { Network } from '../router/network.js';
import { type DiskSpace, diskSpaceReader } from '../rsm/disk-space.js';
import { type MemoryOptions, memoryBounds } from '../rsm/memory-space.js';
import type { MemoryWatch } from '../rsm/memory-watch.js';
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
import { Clerk, type ClerkOptions, type KeyRouter } from './clerk.js';
import { groupRouter, shardRouter } from './key-router.js';
import { LockHub } from './lock-session.js';
import { Room } from './room.js';

const REPLICA = { module: new URL('./kv-replica.js', import.meta.url), content: 'kv' };
const CONTENT = { name: 'kv', module: new URL('./kv-group.js', import.meta.url) };

export interface StoreOptions
  extends Omit<ReplicaGroupOptions, 'replicas'>,
    MemoryOptions,
    JoinOptions {
  /**
   * How many groups of replicas share the shards; more can join later. Without `groups` and
   * `shards` one group has everything, which is the fastest while one is enough.
   */
  readonly groups?: number;
  /** The replicas of each group; default 3. Without shards it may be their names. */
  readonly replicas?: number | readonly string[];
  /** Parts of the keys, each of which moves as a whole; default 16. It never changes. */
  readonly shards?: number;
  /**
   * Groups report their load this often, and the busiest shards move by themselves; default:
   * shards move only by an order, or because groups join or leave.
   */
  readonly balanceMs?: number;
  /**
   * Tells the free space, about once a second: while there is too little, writes that add data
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
 * Starts the store and resolves when it accepts writes; a single group, when all its replicas have
 * booted. A data directory is opened as it was made. Rejects with `USAGE`, also when the directory
 * has another layout, and with what `RaftCluster.start` rejects with.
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
    throw usage('replicas of groups are not named; say how many');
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

export interface StoreClerkOptions extends ClerkOptions {
  /**
   * The clerk is alone at its end of the network (`client-1`, `client-2`, …), where
   * `store.network` can cut off it and nobody else. Its operations travel by themselves, so many
   * such clerks are slower. Default false.
   */
  readonly ownEndpoint?: boolean;
}

/** What a store runs on. */
interface StoreSystem {
  readonly nodes: readonly string[];
  /** The replicas that have the data. */
  readonly groups: readonly (readonly string[])[];
  readonly system: ActorSystem;
  readonly network: Network;
  readonly isOutOfRoom: () => boolean;
  admin(options: AdminOptions): ShardAdmin;
  router(): KeyRouter;
  leader(gid?: number): Promise<string>;
  kill(node: string | PromiseLike<string>): Promise<void>;
  restart(node: string | PromiseLike<string>): Promise<void>;
  /** It is looked after from now on. */
  watched?(memory: MemoryWatch): void;
  /** Snapshots of all replicas, one after the other. */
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
      throw usage('this store is one group without shards: start it with groups: 1, or more');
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

export class KvStore {
  readonly #system: StoreSystem;
  /** One for each clerk that has an endpoint of its own. */
  readonly #routers: KeyRouter[] = [];
  /** The router of all others. */
  #shared: KeyRouter | undefined;
  readonly #room: Room;
  readonly #locks: LockHub;

  constructor(
    system: StoreSystem,
    { dataDir, diskSpace, maxMemory, onEvent }: StoreOptions & { readonly maxMemory: number },
  ) {
    this.#system = system;
    this.#locks = new LockHub(system.system);
    this.#room = new Room({
      read:
        diskSpace ??
        (dataDir === undefined ? undefined : diskSpaceReader(dataDir, system.isOutOfRoom)),
      compact: () => system.compact(),
      memory: {
        maxBytes: maxMemory,
        groups: () => system.groups,
        channel: (node) => system.system.channel(node),
      },
      tell: (message) => {
        const line = { type: 'log', actor: 'store', level: 'warn', message } as const;
        onEvent?.({ ...line, at: system.system.now(), fields: undefined });
      },
    });
    system.watched?.(this.#room.memory);
  }

  /** The names of the replicas; with shards, the controller's too. */
  get nodes(): readonly string[] {
    return this.#system.nodes;
  }

  /** All links, of replicas and clerks. */
  get network(): Network {
    return this.#system.network;
  }

  /** A clerk in this thread; they cost little, and share one endpoint on the network. */
  clerk(options: StoreClerkOptions = {}): Clerk {
    refuseMisspelt('clerk', options, { timeoutMs: true, reads: true, ownEndpoint: true });
    const { ownEndpoint = false, ...rest } = options;
    const host = { assertCapacity: this.#room.assert, locks: this.#locks };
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
   * Groups that join and leave, shards that move, replicas that come and go, while the store
   * serves. Throws `USAGE` when the store was started without `groups` and `shards`.
   */
  admin(options: AdminOptions = {}): ShardAdmin {
    warnOfUnknownOptions('admin', options, ADMIN_OPTIONS);
    return this.#system.admin(options);
  }

  /** Who leads a group; default: the first. 0: the controller of the shards. */
  leader(options?: Abortable): Promise<string>;
  leader(gid: number | undefined, options?: Abortable): Promise<string>;
  leader(first?: number | Abortable, second?: Abortable): Promise<string> {
    const [gid, options] = typeof first === 'object' ? [undefined, first] : [first, second];
    return abortableCall('leader', options, () => this.#system.leader(gid));
  }

  /** Ends a replica's thread at any instant. `kill(leader())` will do. */
  kill(node: string | PromiseLike<string>, options?: Abortable): Promise<void> {
    return abortableOn('kill', node, options, (name) => this.#system.kill(name));
  }

  /** A new life with the disk of the last. */
  restart(node: string | PromiseLike<string>, options?: Abortable): Promise<void> {
    return abortableOn('restart', node, options, (name) => this.#system.restart(name));
  }

  /** Releases the clerks' locks and stops cleanly. Pending operations reject with `CLOSED`. */
  async close(): Promise<void> {
    this.#room.close();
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
