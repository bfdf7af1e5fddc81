/** `startStore()`: the key/value store, replicated on worker threads, in one group or in shards. */

import { abortableStart, signalOf } from '../../runtime/support/aborted.js';
import { checkOptions, FUNCTION, type NamesOf, NUMBER } from '../../runtime/support/misspelt.js';
import { JOIN_OPTIONS, type JoinOptions } from '../../store/bootstrap/join-check.js';
import { connectToServers } from '../../store/remote/connect.js';
import { CONNECT_OPTIONS, type ConnectOptions } from '../../store/remote/first-connection.js';
import { ownOrAttach } from '../../store/remote/shared-store.js';
import {
  type CapacityOptions,
  GROUP_OPTIONS,
  type ReplicaGroupOptions,
} from '../../store/replicas/options.js';
import { KV_CONTENT } from './kv-content.js';
import { KvStore } from './kv-store.js';

/** The options of `startStore`. */
export interface StoreOptions
  extends Omit<ReplicaGroupOptions, 'replicas'>,
    CapacityOptions,
    JoinOptions {
  /**
   * The initial number of replica groups; more can join later. Default: 1, or 2 with `shards` and
   * no `join`. Without `groups`, `shards` or `join`, the store is unsharded, which is fastest.
   */
  readonly groups?: number;
  /** The number of replicas in each group; default 3. An unsharded store also accepts names. */
  readonly replicas?: number | readonly string[];
  /** The number of shards; default 16. It cannot be changed after the store is created. */
  readonly shards?: number;
  /**
   * The interval at which the groups' load is measured, so that busy shards move automatically;
   * default: no load balancing.
   */
  readonly balanceMs?: number;
  /**
   * The number of threads for the replicas of a sharded store; default: half of the cores, at most
   * 8. Replicas of one group never share a thread, so there may be more.
   */
  readonly threads?: number;
  /**
   * Shares `dataDir` among the processes of one OS user. The first runs the replicas. The others
   * are its clients, and one of them takes over when it exits. Default false.
   */
  readonly attach?: boolean;
}

export const STORE_OPTIONS: NamesOf<StoreOptions> = {
  ...GROUP_OPTIONS,
  groups: NUMBER,
  shards: NUMBER,
  balanceMs: NUMBER,
  threads: NUMBER,
  attach: 0,
  diskSpace: FUNCTION,
  maxMemory: 0,
  ...JOIN_OPTIONS,
};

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
  checkOptions('startStore', options, STORE_OPTIONS);
  return abortableStart('startStore', signalOf(options), async () => {
    return new KvStore(await ownOrAttach(KV_CONTENT, 'caller', options));
  });
}

/**
 * Connects to servers that run `conclave serve --store`, or `startStore` with `join`. This process
 * runs no replicas, so the methods that control them fail with `USAGE`. Rejects with `UNREACHABLE`
 * or `REFUSED`.
 *
 * @example
 * const store = await connectStore({ servers: ['a:6370', 'b:6370'], certs: 'certs/apps/shop' });
 * await store.clerk().put('k', 'v');
 * await store.close();
 */
export async function connectStore(options: ConnectOptions): Promise<KvStore> {
  checkOptions('connectStore', options, CONNECT_OPTIONS);
  return abortableStart('connectStore', signalOf(options), async () => {
    return new KvStore(await connectToServers(KV_CONTENT.name, 'caller', options ?? {}));
  });
}
