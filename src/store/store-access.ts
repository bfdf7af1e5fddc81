/** The parts of a store that clerks and durable statecharts use, with or without local replicas. */
import { stringOf } from '../../actors/codec/byte-strings.js';
import type { ConclaveError } from '../runtime/support/errors.js';
import type { ActorSystem } from '../runtime/system/actor-system.js';
import type { CapacityMonitor } from './replicas/capacity.js';
import type { ReplicaHealth } from './replicas/replica-health.js';
import type { CapacityCheck } from './replicas/shortage.js';
import type { Store } from './store.js';

/** Receives the hints that leaders send to the waiters of locks and to durable hosts. */
export interface Notifications {
  /**
   * Returns the listener's address. `name` names its endpoint, if it needs one. `rerouted` is
   * called after an election or a change of servers, when notifications may have been lost.
   */
  listen(name: string, listener: (ticket: string) => void, rerouted?: () => void): string;
}

export interface StoreAccess
  extends Notifications,
    Pick<Store, 'shards' | 'client' | 'onClose' | 'close'> {
  /** The version of the formats that may be sent. In a client, its server's latest report. */
  clusterVersion(): number;
  /** Throws `MEMORY_FULL` or `DISK_FULL` while writes that add data are refused. */
  readonly assertCapacity: CapacityCheck;
  /** In a client: the latest shortage, which explains a write that a server has rejected. */
  readonly lastShortage?: () => ConclaveError | undefined;
  /** In a client: the failure that has closed it, if any. */
  readonly closeReason?: ConclaveError | undefined;
  /** In a client: whether it is open, and connected to a server. */
  readonly isConnected?: boolean;
  /** Whether the store was started with `join`, so that replies may pass between servers. */
  readonly isCluster: boolean;
  /** Whether no other process can be using the store now. A client lacks this function. */
  readonly isOnlyProcess?: () => boolean;
  /** In a client of a cluster: the cluster's id. */
  readonly cluster?: string;
  /** In a client: keeps a spare connection while `holdsLease` returns true. */
  addLeaseHolder?(holdsLease: () => boolean): void;
  /** In a client: see `SpareDialler.prepare`. Returns undefined if there is no need to wait. */
  readonly prepareSpare?: (timeoutMs: number) => Promise<void> | undefined;
  /** The store whose replicas run in this process. Throws `USAGE` if there is none. */
  local(): Store;
  /** Calls `use` once this process has replicas, and thus logs and metrics. */
  withHealth(use: (health: ReplicaHealth) => void): void;
}

export function notificationsOf(system: ActorSystem): Notifications {
  return {
    listen: (name, listener, rerouted) => {
      const endpoint = system.endpoint(name);
      endpoint.onMessage = ({ payload }) => listener(stringOf(payload));
      if (rerouted) endpoint.onNotice(({ type }) => type === 'elected' && rerouted());
      return system.addressOf(name);
    },
  };
}

export function localAccess(store: Store, capacity: CapacityMonitor): StoreAccess {
  return {
    ...notificationsOf(store.replicas.system),
    shards: store.shards,
    isCluster: store.topology.description.cluster !== undefined,
    isOnlyProcess: () => store.topology.description.cluster === undefined,
    clusterVersion: () => store.replicas.system.clusterVersion,
    assertCapacity: capacity.assert,
    client: () => store.client(),
    onClose: (steps) => store.onClose(steps),
    close: () => store.close(),
    local: () => store,
    withHealth: (use) => use(store.replicas.health),
  };
}
