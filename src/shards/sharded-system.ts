/**
 * A sharded store on worker threads: the controller and groups of replicas in one system, on one
 * network with their clients. What the shards hold is a module's (`ContentSpec`).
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
import { aborted } from '../aborted.js';
import { ConclaveError, hasCode, messageOf, usage } from '../errors.js';
import { THREAD_LOOP } from '../event-loop.js';
import { ActorSystem } from '../host/actor-system.js';
import type { LogLine } from '../host/control-protocol.js';
import type { SystemEvent } from '../host/system-options.js';
import { agreeAfterPowerFailure } from '../raft/power-failure-recovery.js';
import type { Network } from '../router/network.js';
import type { MemoryWatch } from '../rsm/memory-watch.js';
import type { ReplicaGroupOptions } from '../rsm/replica-group.js';
import { asItsCause, Replicas } from '../rsm/replicas.js';
import { RsmEndpoint } from '../rsm/rsm-endpoint.js';
import { rsmOptions } from '../rsm/rsm-options.js';
import { setImmediate } from '../timers.js';
import { Fleet } from './fleet.js';
import type { ContentSpec } from './group-replica.js';
import { type Home, removalNotice, systemOptionsOf, withPortAdvice } from './home.js';
import { LocalReplicas } from './local-replicas.js';
import { Progress } from './progress.js';
import { untilReady } from './readiness.js';
import { Reconciler, type ReconcilerHost } from './reconciler.js';
import { type AdminOptions, ShardAdmin } from './shard-admin.js';
import { ShardEndpoint } from './shard-endpoint.js';
import { ShardedLayout } from './sharded-layout.js';
import { assertCounts } from './store-sizes.js';
import { timedOptions } from './store-times.js';

/** An election time-out is 300 to 600 ms here, unless something else is said. */
export interface ShardedOptions extends Omit<ReplicaGroupOptions, 'replicas'> {
  readonly content: ContentSpec;
  /** How many groups of replicas share the shards; default 2, or as in the data directory. */
  readonly groups?: number;
  /** The replicas of each group; default 3, or as in the data directory. */
  readonly replicas?: number;
  /** Parts of the keys, each of which moves as a whole; default 16. It never changes. */
  readonly shards?: number;
  /**
   * Groups report their load this often, and the busiest shards move by themselves; default:
   * shards move only by an order, or because groups join or leave.
   */
  readonly balanceMs?: number;
  /** How fast shards move, and how often their state is looked at. */
  readonly mover?: Partial<Omit<MoverOptions, 'controllers'>>;
  /** Ends the start: it rejects with the signal's reason once nothing runs any more. */
  readonly signal?: AbortSignal;
  /** The server among others that this part of the store is on; default: it is alone. */
  readonly home?: Home;
}

/** How long a start may take before it reports what it is waiting for. */
const QUIET_MS = { alone: 30_000, inCluster: 3_000 };

export class ShardedSystem {
  #resolveRemoved = (): void => {};
  readonly system: ActorSystem;
  readonly replicas: Replicas;
  readonly progress: Progress;
  readonly admin: ShardAdmin;
  /** Given by whoever watches it; without it replicas are given whatever is asked. */
  memory: Pick<MemoryWatch, 'space' | 'memoryOf'> | undefined;
  /** Keeps this server's replicas in line with the controller's layout. */
  readonly placement: Reconciler;
  readonly local: LocalReplicas;
  /** Resolves when an operator has removed this server from its cluster. Its owner closes it. */
  readonly removed = new Promise<void>((resolve) => {
    this.#resolveRemoved = resolve;
  });
  /** Undefined: the store is on this server alone. */
  readonly fleet: Fleet | undefined;
  readonly #given: ShardedOptions;
  readonly #rsm: RsmOptions;
  readonly #layout: ShardedLayout;
  readonly #client: ShardEndpoint;
  readonly #clients = new Set<ShardEndpoint>();
  /** Empty: all know them since they began. */
  #toldControllers = '';
  #clientCount = 0;
  #hasSaveFailed = false;

  /**
   * Starts the controller and the groups, and resolves when every shard accepts writes. A replica
   * whose disk is damaged stays dead, and its group goes on if it has a majority. Rejects
   * with `USAGE`, also when the data directory has another layout, and with what
   * `ActorSystem.start` and `ActorSystem.spawn` reject with.
   */
  static async start(given: ShardedOptions): Promise<ShardedSystem> {
    const made = await ShardedSystem.open(given);
    await made.begin();
    return made;
  }

  /** The same without its replicas, which `begin` starts, so that others may start beside them. */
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
    // The gateway lives, and tells of its certificate and of other servers, before the store does.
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

  /** Called once. Resolves, and rejects, as `start` does; then nothing runs any more. */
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
    // The failure of a group or a replica that is still being added loses nothing.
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
    this.progress = new Progress(this.#client, (nodes) => this.#groupClient(nodes));
    this.admin = new ShardAdmin(this, this.#client);
    this.fleet = given.home && new Fleet(this, given.home, options.electionMaxMicros / 1000);
  }

  /** An operator who does not wait for ever. */
  adminWith(options: AdminOptions): ShardAdmin {
    return new ShardAdmin(this, this.#client, options);
  }

  /** All links, of replicas and clients: cuts, partitions, presets, counters. */
  get network(): Network {
    return this.system.network;
  }

  /** Whether a replica of that name is one of this server. */
  get isHere(): (node: string) => boolean {
    return this.local.isHere;
  }

  /** How many shards there are. */
  get shards(): number {
    return this.#layout.current.shards;
  }

  /** The replicas of the controller. */
  get controllers(): readonly string[] {
    return this.#layout.current.controllers;
  }

  /** The groups that run, whether or not they have joined. */
  get groups(): readonly GroupLayout[] {
    return this.#layout.groups;
  }

  /** All replicas, the controller's too. */
  get nodes(): readonly string[] {
    return [...this.controllers, ...this.groups.flatMap(({ nodes }) => nodes)];
  }

  /** How long a shard keeps an idle session. */
  get sessionTtlMicros(): number {
    return this.#rsm.sessionTtlMicros;
  }

  /** A client with an endpoint of its own, in this thread. */
  client(name = `client-${++this.#clientCount}`): ShardEndpoint {
    const { sessionTtlMicros } = this;
    const { controllers } = this.local;
    const { isDead } = this.replicas;
    const endpoint = this.system.endpoint(name);
    const options = { controllers, sessionTtlMicros, isDead };
    const client = new ShardEndpoint(endpoint, () => this.system.now(), options);
    this.replicas.tell(client);
    this.#clients.add(client);
    return client;
  }

  /** Called with the controller's replicas when they are others. */
  onControllers: (controllers: readonly string[]) => void = () => {};

  /** There are other replicas, or servers. */
  #changed(): void {
    this.fleet?.changed(this.#layout.current);
    const { controllers } = this.local;
    if (controllers.join() === this.#toldControllers) return;
    this.#toldControllers = controllers.join();
    for (const client of this.#clients) client.readdress(controllers);
    for (const node of this.groups.flatMap(({ nodes }) => nodes)) this.#readdress(node);
    this.onControllers(controllers);
  }

  /** Tells a replica of this server whom the controller consists of. */
  #readdress(node: string): void {
    if (this.#toldControllers === '' || !this.local.isRunning(node)) return;
    try {
      const channel = this.system.channel(node);
      channel.unref();
      // The other end closes it: what is said before this end closes may be lost.
      channel.postMessage(this.local.controllers);
    } catch (error) {
      // It is between two lives.
      if (!hasCode(error, 'NO_SUCH_ACTOR')) throw error;
    }
  }

  /** What the system tells of its threads. */
  hear(event: SystemEvent): void {
    this.replicas.hear(event);
    this.#given.onEvent?.(event);
    // A life begins with whom there was when its first began.
    if (event.type === 'spawned') setImmediate(() => this.#readdress(event.actor));
    if (event.type === 'exited' && hasCode(event.death.error, 'DATA_CORRUPT')) {
      this.#given.onEvent?.(this.#adviceFor(event.actor));
    }
  }

  /** What to do about a replica whose disk is damaged. */
  #adviceFor(actor: string): LogLine {
    const gid = allGroups(this.#layout.current).find(({ nodes }) => nodes.includes(actor))?.gid;
    const remedy = `conclave admin remove-replica ${gid} ${actor}, then add-replica ${gid}`;
    return this.warning(actor, `replace it: ${remedy}`);
  }

  /** A line for the operator. */
  warning(actor: string, message: string, level: LogLine['level'] = 'warn'): LogLine {
    return { type: 'log', actor, at: this.system.now(), level, message, fields: undefined };
  }

  /** What a replica says about itself. Rejects with `TIMEOUT` when it is dead or cut off. */
  status(node: string): Promise<Status> {
    return this.replicas.status(node);
  }

  /**
   * Who leads a group, by default the first; 0: the controller. Rejects with `TIMEOUT`, and with
   * `UNKNOWN_GROUP`.
   */
  leader(gid: GroupId = this.groups[0]?.gid ?? 1, timeoutMs?: number): Promise<string> {
    const nodes = this.groupOf(gid)?.nodes;
    if (nodes === undefined) {
      return Promise.reject(new ConclaveError('UNKNOWN_GROUP', `there is no group ${gid}`));
    }
    return this.replicas.leader(nodes, timeoutMs);
  }

  /** Ends the replica's thread where it stands; nothing is flushed. Resolves when it is dead. */
  kill(node: string | PromiseLike<string>): Promise<void> {
    return this.replicas.kill(node);
  }

  /** Kills it if it is alive, and gives it a new life with the disk of the last. */
  restart(node: string | PromiseLike<string>): Promise<void> {
    return this.replicas.restart(node);
  }

  /** The group of that number, if it runs; 0: the controller. */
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

  /** After a power failure the replicas of a group may not have the same. */
  #agree(fsync: boolean): void {
    const { dataDir } = this.#given;
    if (dataDir === undefined) return;
    const tell = (actor: string, message: string) => this.hear(this.warning(actor, message));
    for (const { nodes } of allGroups(this.#layout.current)) {
      // Those of others have what they have acknowledged.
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
    const booted = this.replicas.begun(this.local.boots());
    await Promise.race([booted.then(() => untilReady(this, { quietMs, report })), removed]);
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
    this.replicas.tell(client);
    return client;
  }
}

function textOf({ groups, lostShards }: Damage): string {
  const cause = `an earlier release deleted group ${groups.join(', ')} while it owned shards`;
  if (lostShards.length === 0) return `${cause}; the other groups still had every shard`;
  const effect = 'they start again empty, and all other shards are intact';
  return `DATA LOST: ${cause}; shards ${lostShards.join(', ')} are lost: ${effect}`;
}
