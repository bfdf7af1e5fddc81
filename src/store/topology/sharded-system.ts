/**
 * A sharded store on worker threads. The controller, the replica groups and their clients share one
 * actor system and one network. `Content` defines what the shards hold.
 */

import { CLUSTER_VERSION_1 } from '../../../actors/cluster-version.js';
import { DEFAULT_MOVER, type MoverOptions } from '../../../actors/mover/mover.js';
import type { Status } from '../../../actors/raft/clients.js';
import type { GroupId } from '../../../machines/shards/configuration.js';
import { specOf } from '../../../machines/topology/advance.js';
import {
  allGroups,
  CONTROLLER_GROUP,
  type Damage,
  type GroupLayout,
  groupOf,
  retiredNames,
  type StoreLayout,
} from '../../../machines/topology/layout.js';
import { isRepairing } from '../../../machines/topology/repair.js';
import type { LogLine } from '../../runtime/host/control-protocol.js';
import { isDataLost } from '../../runtime/host/supervision.js';
import type { ServerEvent, SystemEvent } from '../../runtime/host/system-options.js';
import type { Network } from '../../runtime/router/network.js';
import { serverAddress } from '../../runtime/router/server-address.js';
import { deleteRetired, retireActorDirectory } from '../../runtime/storage/retired-files.js';
import { aborted } from '../../runtime/support/aborted.js';
import { ConclaveError, hasCode, messageOf, usage } from '../../runtime/support/errors.js';
import { THREAD_LOOP } from '../../runtime/support/event-loop.js';
import {
  clearInterval,
  setImmediate,
  setInterval,
  sleep,
  unixMs,
} from '../../runtime/support/timers.js';
import type { ActorSystem } from '../../runtime/system/actor-system.js';
import { ShardEndpoint } from '../clients/shard-endpoint.js';
import type { CapacityMonitor } from '../replicas/capacity.js';
import type { CapacityOptions, Content, ReplicaGroupOptions } from '../replicas/options.js';
import { asItsCause, Replicas } from '../replicas/replicas.js';
import {
  type ClusterMember,
  removalNotice,
  systemOptionsOf,
  withPortAdvice,
} from './cluster-member.js';
import { clusterMetrics, layoutEvents } from './cluster-telemetry.js';
import { ClusterUpgrade } from './cluster-upgrade.js';
import { untilReady } from './group-health.js';
import { QUIET_MS as MOVE_QUIET_MS } from './moved-replicas.js';
import { Peers } from './peers.js';
import { ProgressClient } from './progress.js';
import { Reconciler, type ReconcilerHost } from './reconciler.js';
import { groupClient } from './replica-group.js';
import { type AdminOptions, ShardAdmin } from './shard-admin.js';
import { ShardedLayout, sizeOf } from './sharded-layout.js';

/** The election timeout defaults to 300 to 600 ms, or 600 to 1,200 ms in a cluster. */
export interface ShardedOptions extends Omit<ReplicaGroupOptions, 'replicas'>, CapacityOptions {
  readonly content: Content;
  /** The number of replica groups; default 2, or as in the data directory. */
  readonly groups?: number;
  /** The number of replicas per group; default 3, or as in the data directory. */
  readonly replicas?: number;
  /** The number of shards, the units in which keys move; default 16. It can never change. */
  readonly shards?: number;
  /**
   * The interval at which groups report their load, so that busy shards move automatically;
   * default: shards move only on command, or when groups join or leave.
   */
  readonly balanceMs?: number;
  /** The rate limit and timing of shard moves. */
  readonly mover?: Partial<Omit<MoverOptions, 'controllers'>>;
  /** Aborts the start, which rejects with the signal's reason after everything has stopped. */
  readonly signal?: AbortSignal;
  /** This server's identity in a cluster; default: a single server. */
  readonly member?: ClusterMember | undefined;
}

/** How long a start may take before it reports what it is waiting for. */
const QUIET_MS = { alone: 30_000, inCluster: 3_000 };
const CONTROLLER = new URL('../replicas/thread/controller-replica.js', import.meta.url);
/** How long the files of a retired replica are kept. */
const RETENTION_MS = 60 * 60_000;
const CLEANUP_MS = 5 * 60_000;
/**
 * Limits the young generation. Most allocations are short-lived, and the Redis server's keys are
 * off the heap. V8's default would cost 48 MB per thread for little gain.
 */
const LIMITS_OF_THREADS = { maxYoungGenerationSizeMb: 12 } as const;

export class ShardedSystem {
  #resolveRemoved = (): void => {};
  readonly system: ActorSystem;
  readonly replicas: Replicas<ShardedLayout>;
  readonly progress: ProgressClient;
  readonly admin: ShardAdmin;
  /** Keeps this server's replicas in line with the controller's layout. */
  readonly placement: Reconciler;
  /**
   * Resolves when an operator has removed this server from its cluster. The caller must then close
   * this system.
   */
  readonly removed = new Promise<void>((resolve) => {
    this.#resolveRemoved = resolve;
  });
  /** The other servers of the cluster. Undefined on a single server. */
  readonly fleet: Peers | undefined;
  /** Finishes a rolling upgrade. Undefined on a single server, which is always upgraded. */
  readonly upgrade: ClusterUpgrade | undefined;
  readonly #given: ShardedOptions;
  readonly #layout: ShardedLayout;
  readonly #client: ShardEndpoint;
  readonly #clients = new Set<ShardEndpoint>();
  /** The controller addresses last announced to clients and replicas; empty until then. */
  #announcedControllers = '';
  /** The replicas that have been started and not stopped. Each promise settles when it boots. */
  readonly #running = new Map<string, Promise<void>>();
  readonly #stopping = new Set<Promise<void>>();
  /** Why a replica last failed to boot. */
  #lastFailure: unknown;
  /** Aborted when the start is over. */
  readonly #starting = new AbortController();
  #cleanupTimer: NodeJS.Timeout | undefined;
  #hasSaveFailed = false;

  /**
   * Starts the controller and the groups, and resolves when every shard accepts writes. A replica
   * with a corrupt disk stays down, and its group continues if it has a majority. Rejects with
   * `USAGE` (also if the stored layout differs), or with the errors of `ActorSystem.start` and
   * `ActorSystem.spawn`.
   */
  static async start(given: ShardedOptions): Promise<ShardedSystem> {
    const made = await ShardedSystem.open(given);
    await made.begin();
    return made;
  }

  /** The first half of `start`. Other actors can then start in parallel with `begin`. */
  static async open(given: ShardedOptions): Promise<ShardedSystem> {
    const { dataDir, content, balanceMs, member } = given;
    sizeOf(given);
    if (!(balanceMs === undefined || balanceMs > 0)) throw usage('balanceMs must be above 0');
    let made: ShardedSystem | undefined;
    // The gateway can report on servers before the store exists, so buffer its events.
    const early: ServerEvent[] = [];
    const onServer = (it: ServerEvent) => (made ? made.fleet?.handleEvent(it) : early.push(it));
    const onEvent = (event: SystemEvent): void => {
      given.onEvent?.(event);
      if (made !== undefined) made.#track(event);
    };
    const gateway = member && { ...systemOptionsOf(member, content.code), onServer };
    const replicas = await Replicas.open(
      { ...given, onEvent, gateway, deployment: member ? 'cluster' : 'sharded' },
      () => new ShardedLayout(dataDir, { ...given, content: content.name }),
    ).catch(withPortAdvice);
    try {
      made = new ShardedSystem(replicas, given);
      early.forEach(onServer);
      return made;
    } catch (error) {
      await replicas.close();
      throw error;
    }
  }

  /** Starts the replicas; call it once. Settles like `start`, and closes the store on failure. */
  async begin(): Promise<void> {
    try {
      await Promise.race([this.#begin(), this.replicas.lost, aborted(this.#given.signal)]);
    } catch (error) {
      await this.close();
      throw asItsCause(error);
    }
  }

  private constructor(replicas: Replicas<ShardedLayout>, given: ShardedOptions) {
    this.replicas = replicas;
    this.system = replicas.system;
    this.#layout = replicas.layout;
    this.#given = given;
    this.#client = this.client('shard-admin');
    this.placement = new Reconciler(this.#reconcilerHost(), this.#layout.current);
    this.progress = new ProgressClient(this.#client, (nodes) => {
      return groupClient(replicas, nodes, replicas.nextName('group-client'));
    });
    this.upgrade = given.member && new ClusterUpgrade(this, given.member);
    this.admin = this.adminWith({});
    this.fleet = given.member && new Peers(this, given.member);
    if (this.fleet && given.member) {
      replicas.health.collectors.push(clusterMetrics(this.fleet, given.member));
      replicas.health.watchCertificates('peer', given.member.certificates);
    }
    replicas.onCompaction = () => this.deleteRetired(0);
  }

  /** Returns an admin with its own options, such as a timeout. */
  adminWith(options: AdminOptions): ShardAdmin {
    const { replicas, placement, progress, stopped, upgrade } = this;
    const { controller } = this.#client;
    const lastFailure = () => this.#lastFailure;
    const servers = () => this.fleet?.measure();
    const { content } = this.#given;
    return new ShardAdmin(
      {
        replicas,
        placement,
        progress,
        controller,
        content,
        cluster: this.cluster,
        servers,
        lastFailure,
        stopped,
        upgrade,
      },
      options,
    );
  }

  /** The cluster's id. Undefined on a single server. */
  get cluster(): string | undefined {
    return this.#given.member?.cluster;
  }

  /** Resolves when the replicas that are being stopped or retired have ended. Never rejects. */
  readonly stopped = (): Promise<unknown> => Promise.all(this.#stopping);

  /** The memory monitor, once the entry point has started it. */
  get memory(): CapacityMonitor | undefined {
    return this.replicas.capacity;
  }

  /** The network between all replicas and clients. Use it to inject faults and read counters. */
  get network(): Network {
    return this.system.network;
  }

  /** Whether the named replica belongs to this server. */
  get isHere(): (node: string) => boolean {
    return this.#layout.isHere;
  }

  /** The number of shards. */
  get shards(): number {
    return this.#layout.current.shards;
  }

  /** The replicas of the controller. */
  get controllers(): readonly string[] {
    return this.#layout.current.controllers;
  }

  /** The running groups, including those that have not joined yet. */
  get groups(): readonly GroupLayout[] {
    return this.#layout.groups;
  }

  /** All replicas, including the controller's. */
  get nodes(): readonly string[] {
    return this.#layout.nodes;
  }

  /** How long a shard keeps an idle session. */
  get sessionTtlMicros(): number {
    return this.replicas.rsm.sessionTtlMicros;
  }

  /** Creates a client with its own endpoint in this thread. */
  client(name = this.replicas.nextName('client')): ShardEndpoint {
    const { sessionTtlMicros } = this;
    const controllers = this.#layout.controllerAddresses;
    const { isDead } = this.replicas;
    const endpoint = this.system.endpoint(name);
    const { requestEnded } = this.replicas.health;
    const options = { controllers, sessionTtlMicros, isDead, requestEnded };
    const client = new ShardEndpoint(endpoint, () => this.system.now(), options);
    this.replicas.addDeathListener(client);
    this.#clients.add(client);
    return client;
  }

  /** Called with the controller's new addresses whenever they change. */
  onControllers: (controllers: readonly string[]) => void = () => {};

  /** Passes a layout change on to the peers, the clients and the replicas. */
  #changed(): void {
    this.fleet?.changed(this.#layout.current);
    const controllers = this.#layout.controllerAddresses;
    if (controllers.join() === this.#announcedControllers) return;
    this.#announcedControllers = controllers.join();
    for (const client of this.#clients) client.readdress(controllers);
    for (const node of this.groups.flatMap(({ nodes }) => nodes)) this.#readdress(node);
    this.onControllers(controllers);
  }

  /** Sends the controller's current addresses to a local replica. */
  #readdress(node: string): void {
    if (this.#announcedControllers === '' || !this.#running.has(node)) return;
    try {
      this.replicas.post(node, this.#layout.controllerAddresses);
    } catch (error) {
      // The replica is restarting, and gets the addresses once it has been spawned.
      if (!hasCode(error, 'NO_SUCH_ACTOR')) throw error;
    }
  }

  /** Handles an event from the actor system. */
  hear(event: SystemEvent): void {
    this.replicas.handleEvent(event);
  }

  #track(event: SystemEvent): void {
    const { actor } = event;
    // A restarted replica has the addresses from its original spawn, which may be out of date.
    if (event.type === 'spawned') setImmediate(() => this.#readdress(actor));
    if (event.type !== 'exited' || !isDataLost(event.death.error) || this.replicas.missing) return;
    const gid = allGroups(this.#layout.current).find(({ nodes }) => nodes.includes(actor))?.gid;
    // A user's state machine has no Redis server that `conclave admin` could connect to.
    const remedy = this.#given.content.isIndivisible
      ? `admin().removeReplica(${gid}, '${actor}'), then admin().addReplica(${gid})`
      : `conclave admin remove-replica ${gid} ${actor}, then add-replica ${gid}`;
    this.replicas.warn(actor, `replace it: ${remedy}`);
  }

  /** Builds a log line for the operator. */
  warning(actor: string, message: string, level: LogLine['level'] = 'warn'): LogLine {
    return { type: 'log', actor, at: this.system.now(), level, message, fields: undefined };
  }

  /** A replica's own status. Rejects with `TIMEOUT` if the replica is dead or partitioned. */
  status(node: string): Promise<Status> {
    return this.replicas.status(node);
  }

  /**
   * The leader of a group (default: the first; 0 is the controller). Rejects with `TIMEOUT` or
   * `UNKNOWN_GROUP`.
   */
  leader(gid: GroupId = this.groups[0]?.gid ?? 1, timeoutMs?: number): Promise<string> {
    const nodes = this.groupOf(gid)?.nodes;
    if (nodes === undefined) {
      return Promise.reject(new ConclaveError('UNKNOWN_GROUP', `there is no group ${gid}`));
    }
    return this.replicas.leader(nodes, timeoutMs);
  }

  /** Terminates a replica's thread without flushing anything. Resolves when it has exited. */
  kill(node: string | PromiseLike<string>): Promise<void> {
    return this.replicas.kill(node);
  }

  /** Restarts a replica from its disk, killing it first if it is running. */
  restart(node: string | PromiseLike<string>): Promise<void> {
    return this.replicas.restart(node);
  }

  /** The running group with this id, if any. Id 0 is the controller. */
  groupOf(gid: GroupId): GroupLayout | undefined {
    return groupOf(this.#layout.current, gid);
  }

  /** Stops everything cleanly. */
  async close(): Promise<void> {
    this.#starting.abort();
    this.fleet?.close();
    this.placement.close();
    clearInterval(this.#cleanupTimer);
    this.progress.close();
    this.#client.close();
    await this.replicas.close();
  }

  async #begin(): Promise<void> {
    const { member } = this.#given;
    // A crash may have left the files of retired replicas in place.
    for (const name of retiredNames(this.#layout.current)) {
      this.#moveAside(name);
      if (member !== undefined) this.#moveAside(name + serverAddress(member.name));
    }
    this.placement.start();
    void this.upgrade?.watch();
    const notice = removalNotice(member?.name ?? '');
    const removed = this.removed.then(() => Promise.reject(usage(notice)));
    const quietMs = member === undefined ? QUIET_MS.alone : QUIET_MS.inCluster;
    const booted = this.replicas.waitForBoot([...this.#running.values()]);
    const caughtUp = booted.then(() => this.fleet?.catchUpAfterMove());
    // If a server is down, the others may serve without the replicas of a server that has moved.
    const ready = booted
      .then(() => untilReady(this, quietMs))
      .then(() => Promise.race([caughtUp, sleep(MOVE_QUIET_MS, { ref: false })]));
    caughtUp.catch(() => {});
    const refused = member?.watchCode(this.#starting.signal).then(() => ready) ?? ready;
    await Promise.race([ready, removed, refused]).finally(() => this.#starting.abort());
    // Retired files are deleted only now, because a store that cannot start may need them.
    this.#cleanupTimer = setInterval(() => this.deleteRetired(RETENTION_MS), CLEANUP_MS).unref();
    this.fleet?.begin();
    void this.removed.then(() => this.#warn(notice));
  }

  #start(group: GroupLayout, node: string, failed: () => void): void {
    const { content, balanceMs = 0, mover, member } = this.#given;
    const { gid, founders } = group;
    const controllers = this.#layout.controllerAddresses;
    const loadMicros = Math.round(balanceMs * 1000);
    const input = {
      ...content.input,
      // In a cluster, the other replicas may already be running, unless this is the first start.
      beginTogether: member === undefined || this.#layout.isNew,
      mayBeOutdated: this.fleet?.mayBeOutdated,
      shards: this.shards,
      gid,
      mover: { ...DEFAULT_MOVER, loadMicros, ...mover, controllers, generation: founders[0] ?? '' },
    };
    const module = gid === CONTROLLER_GROUP ? CONTROLLER : content.module;
    const booted = this.replicas
      .spawn(node, founders, { module, input }, { limits: LIMITS_OF_THREADS })
      .catch((error: unknown) => {
        // A replica is stopped during its boot if it was replaced while this server was down.
        if (!this.#running.has(node)) return;
        this.#lastFailure = error;
        failed();
        throw error;
      });
    booted.catch(() => {});
    this.#running.set(node, booted);
  }

  /** Stops a replica, and then calls `stopped`. */
  #stop(node: string, stopped: () => void = () => {}): void {
    this.#running.delete(node);
    const stopping = this.system
      .stop(node)
      .catch((error: unknown) => {
        // The replica never booted, or has already been stopped.
        if (!hasCode(error, 'NO_SUCH_ACTOR')) throw error;
      })
      .then(stopped, (error: unknown) => {
        if (!hasCode(error, 'CLOSED')) this.#warn(`cannot stop ${node}: ${messageOf(error)}`);
      })
      .finally(() => this.#stopping.delete(stopping));
    this.#stopping.add(stopping);
  }

  /** Deletes the files of the replicas that were retired at least `ageMs` ago. */
  deleteRetired(ageMs: number): void {
    const { dataDir } = this.#given;
    const { current } = this.#layout;
    if (dataDir === undefined || isRepairing(current)) return;
    const kept = current.damage?.replicas.flatMap((it) => [it, it.replace(/@.*/, '')]);
    try {
      deleteRetired(dataDir, unixMs() - ageMs, kept);
    } catch (error) {
      this.#warn(`cannot delete the files of retired replicas: ${messageOf(error)}`);
    }
  }

  #moveAside(node: string): void {
    const { dataDir } = this.#given;
    try {
      if (dataDir !== undefined) retireActorDirectory(dataDir, node, unixMs());
    } catch (error) {
      this.#warn(
        `cannot move the files of ${node} aside until the next start: ${messageOf(error)}`,
      );
    }
  }

  #reconcilerHost(): ReconcilerHost {
    const { replicas } = this;
    const { member } = this.#given;
    const own = member?.members.find(({ name }) => name === member.name);
    return {
      loop: THREAD_LOOP,
      self: own && { ...own, disk: this.system.servers.diskId ?? null },
      controller: this.#client.controller,
      groupClient: (group) => {
        return this.progress.clientOf(group.gid, specOf(this.#layout.current, group).servers);
      },
      askReplica: (node, request, timeoutMs, done) => {
        replicas.ask(node, request, timeoutMs).then(
          ({ payload }) => done(payload),
          () => done(undefined),
        );
      },
      askPeers: () => this.fleet?.askPeers(),
      isReachable: (server) => this.fleet?.isReachable(server) ?? true,
      whyNotUpgraded: () => {
        const isOld = this.system.clusterVersion === CLUSTER_VERSION_1;
        return isOld ? this.upgrade?.whyUnfinished : undefined;
      },
      save: (layout) => this.#save(layout),
      start: (group, node, failed) => this.#start(group, node, failed),
      removed: () => this.#resolveRemoved(),
      stop: (node) => this.#stop(node),
      retire: (node) => this.#stop(node, () => this.#moveAside(node)),
    };
  }

  #save(layout: StoreLayout): boolean {
    const before = this.#layout.current;
    try {
      this.#layout.replace(layout);
    } catch (error) {
      if (!this.#hasSaveFailed) this.#warn(`cannot follow the controller: ${messageOf(error)}`);
      this.#hasSaveFailed = true;
      return false;
    }
    this.#hasSaveFailed = false;
    for (const event of layoutEvents(before, layout)) this.replicas.health.report(event);
    const { damage } = layout;
    if (damage?.phase === 'done' && before.damage?.phase !== 'done') this.#warn(textOf(damage));
    this.#changed();
    return true;
  }

  #warn(message: string): void {
    this.replicas.warn('server', message);
  }
}

function textOf({ groups, lostShards }: Damage): string {
  const cause = `an earlier release deleted group ${groups.join(', ')} while it owned shards`;
  if (lostShards.length === 0) return `${cause}; the other groups still had every shard`;
  const effect = 'they start again empty, and all other shards are intact';
  return `DATA LOST: ${cause}; shards ${lostShards.join(', ')} are lost: ${effect}`;
}
