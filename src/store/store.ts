/**
 * A replicated store: its replicas, its topology, its backups and its lifecycle. Every service
 * opens one with `openStore`, and supplies only its content and its public methods.
 */
import { once } from 'node:events';
import { resolve as resolvePath } from 'node:path';
import type { GroupId } from '../../machines/shards/configuration.js';
import { hasLayout } from '../runtime/storage/files/layout-file.js';
import { type Abortable, abortableCall, aborted, signalOf } from '../runtime/support/aborted.js';
import { otherContent } from '../runtime/support/content-kinds.js';
import { usage } from '../runtime/support/errors.js';
import { assertRealTimers } from '../runtime/support/fake-timers.js';
import { BOOLEAN, checkOptions, FUNCTION, TIMEOUT } from '../runtime/support/misspelt.js';
import { setImmediate } from '../runtime/support/timers.js';
import type { BackupInfo } from './backup/backup-file.js';
import { readPendingRestore } from './backup/pending-restore.js';
import type { BackupDestination } from './backup/save-backup.js';
import { ensureStoreId } from './backup/store-id.js';
import { type BackupSubject, backUp } from './backup/take-backup.js';
import { JOIN_OPTIONS, type JoinOptions } from './bootstrap/join-check.js';
import { joinCluster } from './bootstrap/join-cluster.js';
import { refuseClients } from './remote/refuse-clients.js';
import type { CapacityMonitor } from './replicas/capacity.js';
import { Lifecycle } from './replicas/lifecycle.js';
import {
  type Content,
  checkStorage,
  type ReplicaGroupOptions,
  SLEEP_MICROS,
} from './replicas/options.js';
import { withCodeOfCause } from './replicas/replicas.js';
import { FixedTopology } from './topology/fixed-topology.js';
import type { AdminOptions, ShardAdmin } from './topology/shard-admin.js';
import { type ShardedOptions, ShardedTopology } from './topology/sharded-topology.js';
import type { StoreClient, Topology } from './topology/topology.js';

export type OpenStoreOptions = Omit<ShardedOptions, 'replicas'> &
  Pick<ReplicaGroupOptions, 'replicas'> &
  JoinOptions & {
    /** Makes the store sharded, with this many groups if it is new and `groups` is not set. */
    readonly defaultGroups?: number;
    /** The service has its own use for `certs`, so that option does not need `join`. */
    readonly serviceUsesCerts?: boolean;
    /** Called when this server has found its cluster, before it creates or starts any replica. */
    readonly onJoined?: () => void;
  };

/** A service's part in the shutdown. The store waits for each step. */
export interface ShutdownSteps {
  /** Runs while the service's clients are still open. */
  beforeHandOver?(): Promise<unknown> | undefined;
  /** Runs when other servers have taken over the leaderships, before the replicas stop. */
  afterHandOver?(): Promise<unknown> | undefined;
}

const ADMIN_OPTIONS = { timeoutMs: TIMEOUT, signal: 0, idempotent: BOOLEAN, onWarning: FUNCTION };

/**
 * Opens a store and creates its service. `createService` runs while the replicas start, and must
 * wait for `store.started`. If anything fails, the store is closed before the call rejects.
 */
export async function openStore<Service, T extends Topology = Topology>(
  content: Content,
  options: OpenStoreOptions,
  createService: (store: Store<T>) => Promise<Service>,
): Promise<Service> {
  assertRealTimers();
  checkStorage(options);
  const lifecycle = new Lifecycle();
  const signal = signalOf(options);
  const raft = { sleepMicros: SLEEP_MICROS, ...options.options };
  const topology = (await openTopology(content, { ...options, options: raft, lifecycle })) as T;
  try {
    const ended = once(topology.replicas.events, 'ended');
    const store = new Store(topology, content, options);
    // Only a `SharedContent` has remote clients.
    if (topology.peers !== undefined && !('check' in content)) {
      topology.replicas.system.servers.acceptClient = refuseClients(otherContent(content.name));
    }
    const service = await Promise.race([createService(store), aborted(signal)]);
    // A start that is refused must not change the directory, so the id is written only now.
    store.ensureId();
    lifecycle.send({ type: 'caughtUp' });
    // The reply to the admin command that has removed this server is sent first.
    void ended.then(() => setImmediate(() => store.close().catch(() => {})));
    return service;
  } catch (error) {
    await topology.close().catch(() => {});
    throw withCodeOfCause(error);
  }
}

/** The layout is fixed, unless the options or the data directory ask for shards. */
async function openTopology(
  content: Content,
  options: OpenStoreOptions & { readonly lifecycle: Lifecycle },
): Promise<Topology> {
  const { replicas, serviceUsesCerts, ...rest } = options;
  if (serviceUsesCerts && rest.join === undefined) delete rest.certs;
  const { groups, shards, defaultGroups, join, dataDir } = rest;
  if (content.isIndivisible && join === undefined) return openIndivisible(content, options);
  if (content.isIndivisible) checkIndivisibleMember(options);
  const isSharded =
    (groups ?? shards ?? defaultGroups ?? join) !== undefined ||
    readPendingRestore(dataDir)?.isSharded === true ||
    (dataDir !== undefined && hasLayout(dataDir, 'shards'));
  if (!isSharded) {
    const { balanceMs, threads, certs, peerPort, name, advertise } = rest;
    const given = Object.entries({ balanceMs, threads, certs, peerPort, name, advertise });
    const [unused] = given.find(([, value]) => value !== undefined) ?? [];
    if (unused !== undefined) {
      const needed = Object.hasOwn(JOIN_OPTIONS, unused) ? 'join' : 'groups, shards or join';
      throw usage(`the option '${unused}' needs ${needed}: add one, or leave '${unused}' out`);
    }
    return FixedTopology.open(content, options);
  }
  if (replicas !== undefined && typeof replicas !== 'number') {
    throw usage('in a sharded store, replicas must be a number, not a list of names');
  }
  const size = {
    ...(replicas !== undefined && { replicas }),
    ...(content.isIndivisible && { shards: 1 }),
  };
  const member = await joinCluster({ ...rest, ...size, content });
  options.onJoined?.();
  return ShardedTopology.open(content, { ...rest, ...size, member });
}

/** Opens a user's state machine on a single server. */
async function openIndivisible(content: Content, options: OpenStoreOptions): Promise<Topology> {
  const { replicas, ...rest } = options;
  // This only refuses the other cluster options, and the data directory of a member.
  await joinCluster(rest);
  return FixedTopology.open(content, options);
}

/** Throws `USAGE` for options that a user's state machine cannot have in a cluster. */
function checkIndivisibleMember(options: OpenStoreOptions): void {
  const { replicas } = options;
  if (replicas !== undefined && typeof replicas !== 'number') {
    throw usage('with join, replicas must be a number: the cluster chooses their names');
  }
  const sharding = ['groups', 'shards', 'balanceMs', 'mover'].find((it) => it in options);
  if (sharding === undefined) return;
  throw usage(`a state machine has one group and no shards: leave '${sharding}' out`);
}

/** @internal */
export class Store<T extends Topology = Topology> {
  readonly topology: T;
  readonly replicas: T['replicas'];
  /** Resolves when clients may send requests, with the monitor that refuses writes at a limit. */
  readonly started: Promise<CapacityMonitor>;
  readonly #dataDir: string | undefined;
  #id: string | undefined;
  readonly #clients: StoreClient[] = [];
  readonly #shutdownSteps: ShutdownSteps[] = [];
  #startShutdown = (): void => {};
  /** Settles when the store has stopped, whether or not `close` was called. */
  readonly stopped = new Promise<void>((resolve) => {
    this.#startShutdown = () => {
      this.#startShutdown = () => {};
      resolve(this.#shutDown());
    };
  });

  constructor(topology: T, content: Content, options: OpenStoreOptions) {
    const signal = signalOf(options);
    this.#dataDir = options.dataDir && resolvePath(options.dataDir);
    const { replicas } = topology;
    this.topology = topology;
    this.replicas = replicas;
    this.started = Promise.race([topology.start(), replicas.lost, aborted(signal)]).then(() => {
      const { warnsAs = 'store', capacity } = content;
      return replicas.monitor(warnsAs, { ...topology.capacity, ...capacity });
    });
    this.started.catch(() => {});
  }

  get shards(): number {
    return this.topology.description.shards;
  }

  /** Creates a client, which closes with the store. */
  client(): StoreClient {
    const client = this.topology.client();
    const { peers } = this.topology;
    if (peers !== undefined) client.useFallback?.(peers.configurationFallback);
    this.#clients.push(client);
    return client;
  }

  admin(options: AdminOptions): ShardAdmin {
    checkOptions('admin', options, ADMIN_OPTIONS);
    return this.topology.admin(options);
  }

  /** The leader of a group, by default the first. Rejects with `TIMEOUT` or `UNKNOWN_GROUP`. */
  leader(gid: GroupId | undefined, options: Abortable | undefined): Promise<string> {
    const find = async () => this.replicas.leader(this.topology.nodesOf(gid));
    return abortableCall('leader', options, find);
  }

  /** Returns a single server's id, and creates it if necessary. A cluster has its own id. */
  ensureId(): string | undefined {
    if (this.topology.description.cluster !== undefined) return undefined;
    this.#id ??= ensureStoreId(this.#dataDir);
    return this.#id;
  }

  backup(destination: BackupDestination, options?: Abortable): Promise<BackupInfo> {
    return backUp(this.backupSubject, destination, options);
  }

  /** The store as `takeBackup` needs it. */
  get backupSubject(): BackupSubject {
    const { replicas, topology } = this;
    const down = (nodes: readonly string[]) => nodes.filter(replicas.isDead);
    return {
      description: { ...topology.description, store: this.ensureId() },
      groups: () => topology.groupsToBackUp(),
      clusterVersion: () => replicas.system.storedVersion,
      isClosed: () => replicas.operator.isClosed,
      report: (event) => replicas.health.report(event),
      whyNoMajority: () => {
        const { voters } = replicas.layout;
        const group = voters.find((it) => 2 * down(it).length >= Math.max(1, it.length));
        return group && `a group has no majority without ${down(group).join(', ')}`;
      },
    };
  }

  onClose(steps: ShutdownSteps): void {
    this.#shutdownSteps.push(steps);
  }

  /** Stops cleanly. Idempotent. */
  close(): Promise<void> {
    this.#startShutdown();
    return this.stopped;
  }

  async #shutDown(): Promise<void> {
    this.replicas.lifecycle.send({ type: 'stopRequested' });
    try {
      const pending = this.#shutdownSteps.flatMap((it) => it.beforeHandOver?.() ?? []);
      if (pending.length > 0) await Promise.all(pending);
      for (const client of this.#clients) client.close();
      await this.topology.handOver?.();
      await Promise.all(this.#shutdownSteps.map((it) => it.afterHandOver?.()));
    } finally {
      await this.topology.close();
    }
  }
}
