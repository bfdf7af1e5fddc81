/**
 * A sharded store on worker threads. The controller, the replica groups and their clients share one
 * actor system and one network. `ContentSpec` defines what the shards hold.
 */

import type { Status } from '../../actors/raft/clients.js';
import type { RsmOptions } from '../../actors/rsm/rsm.js';
import type { MoverOptions } from '../../actors/shards/mover.js';
import type { RaftOptions } from '../../machines/raft/state.js';
import type { GroupId } from '../../machines/shards/configuration.js';
import { specOf } from '../../machines/topology/advance.js';
import {
  addressOf,
  allGroups,
  committedVoters,
  type Damage,
  type GroupLayout,
  groupOf,
  type StoreLayout,
} from '../../machines/topology/layout.js';
import { ActorSystem } from '../host/actor-system.js';
import type { LogLine } from '../host/control-protocol.js';
import type { SystemEvent } from '../host/system-options.js';
import type { MemoryWatch } from '../replicas/capacity.js';
import { rsmOptions } from '../replicas/options.js';
import { agreeAfterPowerFailure } from '../replicas/power-failure-recovery.js';
import { asItsCause, Replicas } from '../replicas/replicas.js';
import type { Network } from '../router/network.js';
import type { ReplicaGroupOptions } from '../rsm/replica-group.js';
import { RsmEndpoint } from '../rsm/rsm-endpoint.js';
import { aborted } from '../support/aborted.js';
import { ConclaveError, hasCode, messageOf, usage } from '../support/errors.js';
import { THREAD_LOOP } from '../support/event-loop.js';
import { setImmediate } from '../support/timers.js';
import { type Home, removalNotice, systemOptionsOf, withPortAdvice } from './cluster-member.js';
import type { ContentSpec } from './group-replica.js';
import { LocalReplicas } from './local-replicas.js';
import { Fleet } from './peers.js';
import { ProgressClient } from './progress.js';
import { untilReady } from './readiness.js';
import { Reconciler, type ReconcilerHost } from './reconciler.js';
import { type AdminOptions, ShardAdmin } from './shard-admin.js';
import { ShardEndpoint } from './shard-endpoint.js';
import { ShardedLayout } from './sharded-layout.js';
import { assertCounts } from './store-sizes.js';
import { timedOptions } from './store-times.js';

/** The election timeout defaults to 300 to 600 ms, or 600 to 1,200 ms in a cluster. */
export interface ShardedOptions extends Omit<ReplicaGroupOptions, 'replicas'> {
  readonly content: ContentSpec;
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
  readonly home?: Home;
}

/** How long a start may take before it reports what it is waiting for. */
const QUIET_MS = { alone: 30_000, inCluster: 3_000 };

export class ShardedSystem {
  #resolveRemoved = (): void => {};
  readonly system: ActorSystem;
  readonly replicas: Replicas;
  readonly progress: ProgressClient;
  readonly admin: ShardAdmin;
  /** Set by the memory monitor. Without it, admin commands skip their memory checks. */
  memory: Pick<MemoryWatch, 'space' | 'memoryOf'> | undefined;
  /** Keeps this server's replicas in line with the controller's layout. */
  readonly placement: Reconciler;
  readonly local: LocalReplicas;
  /**
   * Resolves when an operator has removed this server from its cluster. The caller must then close
   * this system.
   */
  readonly removed = new Promise<void>((resolve) => {
    this.#resolveRemoved = resolve;
  });
  /** The other servers of the cluster. Undefined on a single server. */
  readonly fleet: Fleet | undefined;
  readonly #given: ShardedOptions;
  readonly #rsm: RsmOptions;
  readonly #layout: ShardedLayout;
  readonly #client: ShardEndpoint;
  readonly #clients = new Set<ShardEndpoint>();
  /** The controller addresses last announced to clients and replicas; empty until then. */
  #toldControllers = '';
  #clientCount = 0;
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
    const { dataDir, memory, fsync = true, network } = given;
    const { content, groups, replicas, shards, balanceMs, home } = given;
    if (memory === true && dataDir !== undefined) {
      throw usage('logs are kept in memory or in a dataDir, not in both');
    }
    assertCounts({ groups, replicas, shards });
    if (!(balanceMs === undefined || balanceMs > 0)) throw usage('balanceMs must be above 0');
    const options = timedOptions(given, home !== undefined);
    let made: ShardedSystem | undefined;
    // The gateway can report events before the store exists, so buffer them.
    const early: ((store: ShardedSystem) => void)[] = [];
    const pass = (tell: (store: ShardedSystem) => void) => (made ? tell(made) : early.push(tell));
    const system = await ActorSystem.start({
      ...(dataDir !== undefined && { dataDir }),
      ...(network !== undefined && { network }),
      ...(home !== undefined && systemOptionsOf(home)),
      onEvent: (event) => pass((store) => store.hear(event)),
      onServer: (event) => pass((store) => store.fleet?.hear(event)),
      fsync,
    }).catch(withPortAdvice);
    try {
      const asked = {
        ...(groups !== undefined && { groups }),
        ...(replicas !== undefined && { replicas }),
        ...(shards !== undefined && { shards }),
        ...(home !== undefined && { servers: home.members }),
      };
      const layout = new ShardedLayout(dataDir, { content: content.name, ...asked });
      made = new ShardedSystem(system, layout, options, given);
      for (const tell of early.splice(0)) tell(made);
      made.#agree(fsync);
      return made;
    } catch (error) {
      await system.close();
      throw asItsCause(error);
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

  private constructor(
    system: ActorSystem,
    layout: ShardedLayout,
    options: RaftOptions,
    given: ShardedOptions,
  ) {
    this.system = system;
    this.#layout = layout;
    this.#given = given;
    this.#rsm = rsmOptions(given, system);
    const warn = (message: string): void => this.#warn(message);
    this.local = new LocalReplicas({ system, layout, options, rsm: this.#rsm, given, warn });
    // Exclude groups and replicas that are still being added, because their failure loses no data.
    const groups = () =>
      allGroups(layout.current)
        .filter(({ state }) => state !== 'starting')
        .map(committedVoters);
    this.replicas = new Replicas(system, {
      isDurable: given.dataDir !== undefined,
      groups,
      addressOf: (node) => addressOf(layout.current, node),
    });
    this.#client = this.client('shard-admin');
    this.placement = new Reconciler(this.#reconcilerHost(), layout.current);
    this.progress = new ProgressClient(this.#client, (nodes) => this.#groupClient(nodes));
    this.admin = new ShardAdmin(this, this.#client);
    this.fleet = given.home && new Fleet(this, given.home, options.electionMaxMicros / 1000);
  }

  /** Returns an admin with its own options, such as a timeout. */
  adminWith(options: AdminOptions): ShardAdmin {
    return new ShardAdmin(this, this.#client, options);
  }

  /** The network between all replicas and clients. Use it to inject faults and read counters. */
  get network(): Network {
    return this.system.network;
  }

  /** Whether the named replica belongs to this server. */
  get isHere(): (node: string) => boolean {
    return this.local.isHere;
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
    return [...this.controllers, ...this.groups.flatMap(({ nodes }) => nodes)];
  }

  /** How long a shard keeps an idle session. */
  get sessionTtlMicros(): number {
    return this.#rsm.sessionTtlMicros;
  }

  /** Creates a client with its own endpoint in this thread. */
  client(name = `client-${++this.#clientCount}`): ShardEndpoint {
    const { sessionTtlMicros } = this;
    const { controllers } = this.local;
    const { isDead } = this.replicas;
    const endpoint = this.system.endpoint(name);
    const options = { controllers, sessionTtlMicros, isDead };
    const client = new ShardEndpoint(endpoint, () => this.system.now(), options);
    this.replicas.addDeathListener(client);
    this.#clients.add(client);
    return client;
  }

  /** Called with the controller's new addresses whenever they change. */
  onControllers: (controllers: readonly string[]) => void = () => {};

  /** Passes a layout change on to the fleet, the clients and the replicas. */
  #changed(): void {
    this.fleet?.changed(this.#layout.current);
    const { controllers } = this.local;
    if (controllers.join() === this.#toldControllers) return;
    this.#toldControllers = controllers.join();
    for (const client of this.#clients) client.readdress(controllers);
    for (const node of this.groups.flatMap(({ nodes }) => nodes)) this.#readdress(node);
    this.onControllers(controllers);
  }

  /** Sends the controller's current addresses to a local replica. */
  #readdress(node: string): void {
    if (this.#toldControllers === '' || !this.local.isRunning(node)) return;
    try {
      const channel = this.system.channel(node);
      channel.unref();
      // The receiver closes the channel. Closing it here could drop the message.
      channel.postMessage(this.local.controllers);
    } catch (error) {
      // The replica is restarting, and gets the addresses once it has been spawned.
      if (!hasCode(error, 'NO_SUCH_ACTOR')) throw error;
    }
  }

  /** Handles an event from the actor system. */
  hear(event: SystemEvent): void {
    this.replicas.handleEvent(event);
    this.#given.onEvent?.(event);
    // A restarted replica has the addresses from its original spawn, which may be out of date.
    if (event.type === 'spawned') setImmediate(() => this.#readdress(event.actor));
    if (event.type === 'exited' && hasCode(event.death.error, 'DATA_CORRUPT')) {
      this.#given.onEvent?.(this.#adviceFor(event.actor));
    }
  }

  /** The advice to log for a replica with a corrupt disk. */
  #adviceFor(actor: string): LogLine {
    const gid = allGroups(this.#layout.current).find(({ nodes }) => nodes.includes(actor))?.gid;
    const remedy = `conclave admin remove-replica ${gid} ${actor}, then add-replica ${gid}`;
    return this.warning(actor, `replace it: ${remedy}`);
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
    this.fleet?.close();
    this.placement.close();
    this.local.close();
    this.progress.close();
    this.#client.close();
    await this.system.close();
  }

  /** Reconciles each group's logs if a power failure may have lost unsynced writes. */
  #agree(fsync: boolean): void {
    const { dataDir } = this.#given;
    if (dataDir === undefined) return;
    const tell = (actor: string, message: string) => this.hear(this.warning(actor, message));
    for (const { nodes } of allGroups(this.#layout.current)) {
      // A group that spans servers always runs with fsync, so it needs no recovery.
      if (!nodes.every(this.isHere)) continue;
      agreeAfterPowerFailure({ dataDir, nodes, fsync, tell });
    }
  }

  async #begin(): Promise<void> {
    const { home } = this.#given;
    this.local.open();
    this.placement.start();
    const removed = this.removed.then(() => Promise.reject(usage(removalNotice(home?.name ?? ''))));
    const quietMs = home === undefined ? QUIET_MS.alone : QUIET_MS.inCluster;
    const report = (message: string): void => this.#warn(message);
    const booted = this.replicas.waitForBoot(this.local.boots());
    await Promise.race([booted.then(() => untilReady(this, { quietMs, report })), removed]);
    this.local.startCleanup();
    this.fleet?.begin();
    void this.removed.then(() => this.#warn(removalNotice(home?.name ?? '')));
  }

  #reconcilerHost(): ReconcilerHost {
    const { local, replicas } = this;
    const { home } = this.#given;
    const own = home?.members.find(({ name }) => name === home.name);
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
      save: (layout) => this.#save(layout),
      start: (group, node, failed) => local.start(group, node, failed),
      removed: () => this.#resolveRemoved(),
      stop: (node) => local.stop(node),
      retire: (node) => local.retire(node),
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
    const { damage } = layout;
    if (damage?.phase === 'done' && before.damage?.phase !== 'done') this.#warn(textOf(damage));
    this.#changed();
    return true;
  }

  #warn(message: string): void {
    this.hear(this.warning('server', message));
  }

  #groupClient(nodes: readonly string[]): RsmEndpoint {
    const endpoint = this.system.endpoint(`group-client-${++this.#clientCount}`);
    const { sessionTtlMicros } = this;
    const { isDead } = this.replicas;
    const options = { nodes, sessionTtlMicros, isDead };
    const client = new RsmEndpoint(endpoint, () => this.system.now(), options);
    this.replicas.addDeathListener(client);
    return client;
  }
}

function textOf({ groups, lostShards }: Damage): string {
  const cause = `an earlier release deleted group ${groups.join(', ')} while it owned shards`;
  if (lostShards.length === 0) return `${cause}; the other groups still had every shard`;
  const effect = 'they start again empty, and all other shards are intact';
  return `DATA LOST: ${cause}; shards ${lostShards.join(', ')} are lost: ${effect}`;
}
