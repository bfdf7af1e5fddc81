/** Creates the clerks of one store, which share an endpoint, a lock hub and a watch hub. */
import { BOOLEAN, checkOptions } from '../../runtime/support/misspelt.js';
import type { Notifications, StoreAccess } from '../../store/store-access.js';
import { CLERK_OPTIONS, Clerk, type ClerkHost, type ClerkOptions } from './clerk.js';
import type { ClerkRuntime } from './clerk-runtime.js';
import { WatchHub } from './entries/watch-hub.js';
import { type OpenWatch, Watcher } from './entries/watcher.js';
import { type KeyRouter, shardRouter } from './key-router.js';
import { LockHub } from './lock-session.js';

/** The options of `KvStore.clerk`. */
export interface StoreClerkOptions extends ClerkOptions {
  /**
   * Gives the clerk its own network endpoint, so that `store.network` can disconnect it alone.
   * Endpoints, including the shared one, are named `client-1`, `client-2`, … in order of creation.
   * Each endpoint batches its own requests, so many such clerks are slower. Watches always use the
   * shared endpoint. Default false.
   */
  readonly ownEndpoint?: boolean;
}

/** The parts of a store that its clerks use. */
export type ClerkStore = Notifications &
  Pick<
    StoreAccess,
    | 'shards'
    | 'client'
    | 'isCluster'
    | 'assertCapacity'
    | 'lastShortage'
    | 'addLeaseHolder'
    | 'prepareSpare'
  >;

export class ClerkFactory {
  readonly #store: ClerkStore;
  readonly #host: ClerkHost;
  /** The router that all clerks share, except those with their own endpoint. */
  #shared: KeyRouter | undefined;
  #watches: WatchHub | undefined;

  /** The simulator injects bugs with a subclass as `Hub`. */
  constructor(store: ClerkStore, runtime: ClerkRuntime, Hub = WatchHub) {
    const locks = new LockHub(runtime, store, store.prepareSpare);
    store.addLeaseHolder?.(() => locks.hasLiveClaim);
    this.#store = store;
    const { assertCapacity, lastShortage } = store;
    const limitsValues = store.isCluster;
    const watch: OpenWatch = (options, onReady) => {
      this.#watches ??= new Hub(this.#sharedRouter(), store, runtime.loop);
      return new Watcher(this.#watches, options, onReady);
    };
    this.#host = { runtime, assertCapacity, lastShortage, limitsValues, locks, watch };
  }

  clerk(options: StoreClerkOptions): Clerk {
    checkOptions('clerk', options, { ...CLERK_OPTIONS, ownEndpoint: BOOLEAN });
    const { ownEndpoint = false, ...rest } = options;
    return new Clerk(ownEndpoint ? this.#newRouter() : this.#sharedRouter(), rest, this.#host);
  }

  /** Releases the locks and kept keys of all clerks. Returns undefined if there are none. */
  releaseLocks(): Promise<void> | undefined {
    const { locks } = this.#host;
    const hasLocks = locks.sessions.size > 0;
    const released = locks.close();
    return hasLocks ? released : undefined;
  }

  #newRouter(): KeyRouter {
    return shardRouter(this.#store.client(), this.#store.shards);
  }

  #sharedRouter(): KeyRouter {
    this.#shared ??= { ...this.#newRouter(), close: () => {} };
    return this.#shared;
  }
}
