/** The handle of a key/value store. It loads no server code, so that a client starts quickly. */
import type { Abortable } from '../../runtime/support/aborted.js';
import type { StoreAccess } from '../../store/store-access.js';
import { StoreHandle } from '../../store/store-handle.js';
import type { AdminOptions, ShardAdmin } from '../../store/topology/shard-admin.js';
import type { Clerk } from './clerk.js';
import { ClerkFactory, type StoreClerkOptions } from './clerk-factory.js';
import { THREAD_RUNTIME } from './thread-runtime.js';

/**
 * A running replicated key/value store. It creates clerks and controls its replicas.
 *
 * @example
 * const store = await startStore({ replicas: 3, memory: true });
 * await store.kill(store.leader()); // the other two replicas elect a new leader
 * await store.clerk().put('k', 'v');
 * await store.close();
 */
export class KvStore extends StoreHandle {
  readonly #store: StoreAccess;
  readonly #clerks: ClerkFactory;

  /** @internal */
  constructor(store: StoreAccess) {
    super(store);
    this.#store = store;
    this.#clerks = new ClerkFactory(store, THREAD_RUNTIME);
    store.onClose({ beforeHandOver: () => this.#clerks.releaseLocks() });
  }

  /**
   * Creates a clerk in this thread. Clerks are cheap, and by default share one endpoint. Closing
   * the store releases their locks.
   */
  clerk(options: StoreClerkOptions = {}): Clerk {
    return this.#clerks.clerk(options);
  }

  /**
   * Returns the API that changes groups, shards, replicas and servers while the store is serving.
   * Throws `USAGE` if the store is not sharded.
   */
  admin(options: AdminOptions = {}): ShardAdmin {
    return this.#store.local().admin(options);
  }

  /** The name of a group's leader, by default the first group's. Group 0 is the controller. */
  leader(options?: Abortable): Promise<string>;
  leader(gid: number | undefined, options?: Abortable): Promise<string>;
  async leader(first?: number | Abortable, second?: Abortable): Promise<string> {
    const [gid, options] = typeof first === 'object' ? [undefined, first] : [first, second];
    return this.#store.local().leader(gid, options);
  }
}
