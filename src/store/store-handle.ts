/** The public methods that the services of a store have in common. */

import type { Network } from '../runtime/router/network.js';
import type { Abortable } from '../runtime/support/aborted.js';
import type { BackupInfo } from './backup/backup-file.js';
import type { BackupDestination } from './backup/save-backup.js';
import type { Store } from './store.js';
import type { StoreAccess } from './store-access.js';

export class StoreHandle {
  readonly #access: Store | StoreAccess;

  /** @internal */
  constructor(access: Store | StoreAccess) {
    this.#access = access;
  }

  get #store(): Store {
    return 'local' in this.#access ? this.#access.local() : this.#access;
  }

  /** The names of the replicas. In a sharded store they include the controller's replicas. */
  get nodes(): readonly string[] {
    return this.#store.replicas.layout.nodes;
  }

  /** The network between the replicas and their clients, for fault injection and counters. */
  get network(): Network {
    return this.#store.replicas.system.network;
  }

  /** Kills a replica at once, without a flush. Accepts a promise, as in `kill(leader())`. */
  async kill(node: string | PromiseLike<string>, options?: Abortable): Promise<void> {
    return this.#store.replicas.kill(node, options);
  }

  /** Restarts a replica from its data on disk. Rejects with `USAGE` without a `dataDir`. */
  async restart(node: string | PromiseLike<string>, options?: Abortable): Promise<void> {
    return this.#store.replicas.restart(node, options);
  }

  /**
   * Writes a consistent backup of the whole store to a file or a stream, while the store serves.
   * The backup has every write that was acknowledged before the call. Rejects with `OUTPUT` if it
   * cannot be written, or would replace anything but a backup of this store. Rejects with `TIMEOUT`
   * if a group has no leader.
   *
   * @example
   * await store.backup('store.backup');
   */
  async backup(destination: BackupDestination, options?: Abortable): Promise<BackupInfo> {
    return this.#store.backup(destination, options);
  }

  /**
   * Stops cleanly, and pending calls reject with `CLOSED`. In a cluster, only this server stops,
   * after it has handed its leaderships to the others. Idempotent.
   */
  close(): Promise<void> {
    return this.#access.close();
  }

  /** Calls `close()`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
