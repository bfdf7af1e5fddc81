/**
 * The groups and the controller of a sharded store, on one server or in a cluster. The controller
 * owns the layout, and this class runs the replicas that the layout puts on this server.
 */

import { hasClusterVersion8 } from '../../../actors/cluster-version.js';
import { getOrAdd } from '../../../actors/get-or-add.js';
import { DEFAULT_MOVER, type MoverOptions } from '../../../actors/mover/mover.js';
import type { GroupId } from '../../../machines/shards/configuration.js';
import { specOf } from '../../../machines/topology/advance.js';
import { warningsOfStop } from '../../../machines/topology/fault-tolerance.js';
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
import { type Answerer, STILL_STARTING } from '../../runtime/gateway/questions.js';
import { RepairLimit } from '../../runtime/host/supervision.js';
import type {
  ServerEvent,
  SharedThreadOptions,
  SystemEvent,
} from '../../runtime/host/system-options.js';
import { serverAddress } from '../../runtime/router/server-address.js';
import { isCorruption, isUnreadable } from '../../runtime/storage/corruption.js';
import { copyPath } from '../../runtime/storage/directory/actor-path.js';
import { actorPath } from '../../runtime/storage/directory/data-directory.js';
import { hasCorruptFiles } from '../../runtime/storage/directory/replica-check.js';
import {
  deleteRetired,
  retireActorDirectory,
  retireCorruptReplica,
} from '../../runtime/storage/directory/retired-files.js';
import { removeTree } from '../../runtime/storage/files/held-files.js';
import { ConclaveError, hasCode, messageOf, usage } from '../../runtime/support/errors.js';
import { THREAD_LOOP } from '../../runtime/support/event-loop.js';
import {
  clearInterval,
  performance,
  setImmediate,
  setInterval,
  sleep,
  unixMs,
} from '../../runtime/support/timers.js';
import { installRestore } from '../backup/install-restore.js';
import type { SubjectGroup } from '../backup/take-backup.js';
import { ShardEndpoint } from '../clients/shard-endpoint.js';
import type { CapacityOptions, Content, ReplicaGroupOptions } from '../replicas/options.js';
import { Replicas, type ReplicasOptions } from '../replicas/replicas.js';
import {
  type ClusterMember,
  removalNotice,
  systemOptionsOf,
  withPortAdvice,
} from './cluster-member.js';
import { layoutEvents, moveMetrics } from './cluster-telemetry.js';
import { ClusterUpgrade } from './cluster-upgrade.js';
import { exchangeDiskReports } from './disk-reports.js';
import { untilReady } from './group-health.js';
import { assertRebuildable } from './missing-logs.js';
import { QUIET_MS as MOVE_QUIET_MS } from './moved-replicas.js';
import { Peers } from './peers.js';
import { ProgressClient } from './progress.js';
import { Reconciler, type ReconcilerHost } from './reconciler.js';
import { ReplicaThreads } from './replica-threads.js';
import { type AdminOptions, type AdminStore, ShardAdmin } from './shard-admin.js';
import { type AskedSize, ShardedLayout, sizeOf } from './sharded-layout.js';
import type { Topology } from './topology.js';

/** The election timeout defaults to 300 to 600 ms, or 600 to 1,200 ms in a cluster. */
export interface ShardedOptions extends Omit<ReplicaGroupOptions, 'replicas'>, CapacityOptions {
  /** The number of replica groups; default 2, or as in the data directory. */
  readonly groups?: number;
  /** The number of replicas per group; default 3, or as in the data directory. */
  readonly replicas?: number;
  /** The number of shards, the units in which keys move; default 16. It can never change. */
  readonly shards?: number;
  /**
   * The interval at which the groups' load is measured, so that busy shards move automatically;
   * default: shards move only on command, or when groups join or leave.
   */
  readonly balanceMs?: number;
  /**
   * The number of threads that run this process's replicas; default: half of the cores, at most 8.
   * Replicas of one group never share a thread, so there may be more.
   */
  readonly threads?: number;
  /** The rate limit and timing of shard moves. */
  readonly mover?: Partial<Omit<MoverOptions, 'controllers'>>;
  /** Aborts the start, which rejects with the signal's reason after everything has stopped. */
  readonly signal?: AbortSignal;
}

type OpenOptions = ShardedOptions &
  Pick<ReplicasOptions, 'lifecycle'> &
  Pick<AskedSize, 'defaultGroups'> & {
    /** This server's identity in a cluster; default: a single server. */
    readonly member?: ClusterMember | undefined;
  };

/** How long a start may take before it reports what it is waiting for. */
const QUIET_MS = { alone: 30_000, inCluster: 3_000 };
const CONTROLLER = new URL('../replicas/thread/controller-replica.js', import.meta.url);
/** How long the files of a retired replica are kept. */
const RETENTION_MS = 60 * 60_000;
const CLEANUP_MS = 5 * 60_000;
/** See `RaftSpawnInput.isCrowded`. */
const CROWDED_GROUPS = 2;
const TOO_MANY_REBUILDS =
  `stays down, because this server has rebuilt its group's replica ${RepairLimit.PER_HOUR} times ` +
  "within an hour: check the disk and the kernel's log, and use admin replace if it is failing";

/** @internal */
export class ShardedTopology implements Topology {
  #resolveRemoved = (): void => {};
  readonly replicas: Replicas<ShardedLayout>;
  readonly progress: ProgressClient;
  /** Keeps this server's replicas in line with the controller's layout. */
  readonly placement: Reconciler;
  /** Resolves when an operator has removed this server from its cluster. */
  readonly removed = new Promise<void>((resolve) => {
    this.#resolveRemoved = resolve;
  });
  /** Undefined on a single server, like `peers`, `upgrade` and `code`. */
  readonly member: ClusterMember | undefined;
  readonly peers: Peers | undefined;
  /** Finishes a rolling upgrade. */
  readonly upgrade: ClusterUpgrade | undefined;
  readonly code: string | undefined;
  /** The shared thread for a service's own sockets, if they should join the replicas. */
  readonly socketThread: SharedThreadOptions | undefined;
  readonly #threads: ReplicaThreads;
  readonly #rebuilds = new Map<GroupId | undefined, RepairLimit>();
  readonly #content: Content;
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
  /** By group, the errors of the replicas that could not boot from their files. */
  readonly #missingLogs = new Map<GroupId, unknown>();
  /** The replicas with corrupt or missing files, until they are retired. */
  readonly #corrupt = new Set<string>();
  /** Aborted when the start is over. */
  readonly #starting = new AbortController();
  #cleanupTimer: NodeJS.Timeout | undefined;
  #hasSaveFailed = false;

  /** Rejects with `USAGE`, also if the stored layout differs, and the errors of `Replicas.open`. */
  static async open(content: Content, given: OpenOptions): Promise<ShardedTopology> {
    const { dataDir, balanceMs, member } = given;
    sizeOf(given);
    if (!(balanceMs === undefined || balanceMs > 0)) throw usage('balanceMs must be above 0');
    const threads = new ReplicaThreads(content, given);
    const gatewayThread = threads.forSockets;
    let peers: Peers | undefined;
    // The gateway runs before the peers exist, so buffer its events.
    const early: ServerEvent[] = [];
    const onServer = (it: ServerEvent) => (peers ? peers.handleEvent(it) : early.push(it));
    const onQuestion: Answerer = (it) => (peers?.answer ?? STILL_STARTING)(it);
    const gateway = member && {
      ...systemOptionsOf(member, content),
      onServer,
      onQuestion,
      gatewayThread,
    };
    const forward: ReplicasOptions['forward'] = (node, action) => peers?.forward(node, action);
    const deployment = member ? 'cluster' : 'sharded';
    const replicas = await Replicas.open(
      { ...given, gateway, forward, deployment, threadCount: threads.count },
      () => installRestore(new ShardedLayout(dataDir, { ...given, content: content.name }), given),
    ).catch(withPortAdvice);
    try {
      const made = new ShardedTopology(replicas, content, given, threads);
      peers = made.peers;
      early.forEach(onServer);
      return made;
    } catch (error) {
      await replicas.close();
      throw error;
    }
  }

  private constructor(
    replicas: Replicas<ShardedLayout>,
    content: Content,
    given: OpenOptions,
    threads: ReplicaThreads,
  ) {
    const { member } = given;
    this.#threads = threads;
    this.socketThread = threads.forSockets;
    this.replicas = replicas;
    this.member = member;
    this.code = member && content.code;
    this.#layout = replicas.layout;
    this.#content = content;
    this.#given = given;
    this.#client = this.client('shard-admin');
    this.placement = new Reconciler(this.#reconcilerHost(), this.#layout.current);
    this.progress = new ProgressClient(this.#client, (nodes) => {
      return replicas.groupClient(nodes, replicas.nextName('group-client'));
    });
    this.upgrade = member && new ClusterUpgrade(this, member);
    this.peers = member && new Peers(this, member, content.isIndivisible === true);
    const { peers } = this;
    const fullPeers = peers && exchangeDiskReports(replicas, () => peers.configurations.owners);
    replicas.operator.onMessage = (message) => {
      if (message.kind === 'rsmShortage') fullPeers?.receive(message);
      if (message.kind !== 'announce') return;
      replicas.operator.reply(message, this.placement.announced());
      replicas.events.emit('announced');
    };
    replicas.health.collectors.push(moveMetrics(this));
    replicas.events.on('actor', (event) => this.#track(event));
    replicas.events.on('compaction', () => this.deleteRetired(0));
  }

  admin(options: AdminOptions = {}): ShardAdmin {
    const { replicas, placement, progress, stopped, upgrade } = this;
    const store: AdminStore = {
      ...{ replicas, placement, progress, stopped, upgrade },
      controller: this.#client.controller,
      content: this.#content,
      cluster: this.member?.cluster,
      servers: () => this.peers?.measure(),
      pinLeader: (gid, node, term) => this.peers?.pinLeader(gid, node, term),
      lastFailure: () => this.#lastFailure,
    };
    return new ShardAdmin(store, options);
  }

  get description(): Topology['description'] {
    const { content, shards } = this.#layout.current;
    return { content, shards, isSharded: true, cluster: this.member?.cluster };
  }

  /** Resolves when the replicas that are being stopped or retired have ended. Never rejects. */
  readonly stopped = (): Promise<unknown> => Promise.all(this.#stopping);

  /** The running groups, including those that have not joined yet. */
  get groups(): readonly GroupLayout[] {
    return this.#layout.groups;
  }

  /** Creates a client with its own endpoint in this thread. */
  client(name = this.replicas.nextName('client')): ShardEndpoint {
    const { system, rsm, isDead, health } = this.replicas;
    const controllers = this.#layout.controllerAddresses;
    const { sessionTtlMicros } = rsm;
    const options = { controllers, sessionTtlMicros, isDead, requestEnded: health.requestEnded };
    const client = new ShardEndpoint(system.endpoint(name), () => system.now(), options);
    this.replicas.addDeathListener(client);
    this.#clients.add(client);
    return client;
  }

  /** Passes a layout change on to the peers, the clients and the replicas. */
  #changed(): void {
    this.peers?.changed(this.#layout.current);
    const controllers = this.#layout.controllerAddresses;
    if (controllers.join() === this.#announcedControllers) return;
    this.#announcedControllers = controllers.join();
    for (const client of this.#clients) client.readdress(controllers);
    for (const node of this.groups.flatMap(({ nodes }) => nodes)) this.#readdress(node);
    this.replicas.events.emit('controllers', controllers);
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

  #track(event: SystemEvent): void {
    const { actor } = event;
    // A restarted replica has the addresses from its original spawn, which may be out of date.
    if (event.type === 'spawned') setImmediate(() => this.#readdress(actor));
    if (event.type !== 'exited' || !isCorruption(event.death.error) || this.replicas.missing)
      return;
    // A replica with an unreadable file is restarted, and fails again.
    if (isUnreadable(event.death.error) && this.#corrupt.has(actor)) return;
    this.#corrupt.add(actor);
    const gid = allGroups(this.#layout.current).find(({ nodes }) => nodes.includes(actor))?.gid;
    const report = (message: string): void =>
      this.replicas.warn(actor, message, 'warn', { event: 'replica_corrupt' });
    if (this.member !== undefined) {
      if (getOrAdd(this.#rebuilds, gid, () => new RepairLimit()).allows(performance.now())) {
        report(`a new replica will replace ${actor} once its group has a majority`);
        this.placement.logMissing(actor);
      } else this.replicas.warn(actor, TOO_MANY_REBUILDS, 'error', { event: 'replica_corrupt' });
      return;
    }
    // A user's state machine has no Redis server that `conclave admin` could connect to.
    const remedy = this.#content.isIndivisible
      ? `admin().removeReplica(${gid}, '${actor}'), then admin().addReplica(${gid})`
      : `conclave admin remove-replica ${gid} ${actor}, then add-replica ${gid}`;
    report(`the next start rebuilds ${actor}; to replace it now: ${remedy}`);
  }

  nodesOf(gid: GroupId = this.groups[0]?.gid ?? 1): readonly string[] {
    const nodes = groupOf(this.#layout.current, gid)?.nodes;
    if (nodes !== undefined) return nodes;
    throw new ConclaveError('UNKNOWN_GROUP', `there is no group ${gid}`);
  }

  async groupsToBackUp(): Promise<readonly SubjectGroup[] | undefined> {
    const { placement, progress } = this;
    if (!(await new Promise((resolve) => placement.refresh(resolve)))) return undefined;
    const started = this.groups.filter(({ state }) => state !== 'starting');
    return started.map(({ gid, founders: [generation = ''] }) => {
      const client = () => {
        const group = groupOf(placement.current, gid);
        if (group?.founders[0] !== generation) return undefined;
        return progress.clientOf(gid, specOf(placement.current, group).servers);
      };
      return { gid, generation, client };
    });
  }

  /** The fields of `conclave admin status` that need no request. */
  summary(): object {
    const { lostShards = [] } = this.placement.current.damage ?? {};
    return {
      clusterId: this.member?.cluster,
      conflict: this.replicas.lifecycle.conflict,
      clusterVersion: this.replicas.system.clusterVersion,
      unfinishedUpgrade: this.upgrade?.whyUnfinished,
      ...(lostShards.length > 0 && { lostShards }),
    };
  }

  /** The groups that would lose their majority or their fault tolerance if this server stopped. */
  warningsOfStop(): readonly string[] {
    const { current, unreachable } = this.placement;
    return warningsOfStop(current, this.#layout.server ?? '', unreachable);
  }

  handOver(): Promise<void> | undefined {
    return this.peers?.handOver();
  }

  async close(): Promise<void> {
    this.replicas.lifecycle.send({ type: 'stopRequested' });
    this.#starting.abort();
    this.peers?.close();
    this.placement.close();
    clearInterval(this.#cleanupTimer);
    this.progress.close();
    this.#client.close();
    await this.replicas.close();
  }

  /** Resolves when every shard accepts writes. A replica with corrupt data stays down. */
  async start(): Promise<void> {
    const { member } = this;
    // A crash may have left the files of retired replicas in place.
    for (const name of retiredNames(this.#layout.current)) {
      this.#moveLeftoverAside(name);
      if (member !== undefined) this.#moveLeftoverAside(name + serverAddress(member.name));
    }
    this.placement.start();
    void this.upgrade?.watch().then(() => this.placement.wake());
    const notice = removalNotice(member?.name ?? '');
    const removed = this.removed.then(() => Promise.reject(usage(notice)));
    const quietMs = member === undefined ? QUIET_MS.alone : QUIET_MS.inCluster;
    const booted = this.replicas.waitForBoot([...this.#running.values()]);
    const caughtUp = booted.then(() => this.peers?.catchUpAfterMove());
    // If a server is down, the others may serve without the replicas of a server that has moved.
    const ready = booted
      .then(() => untilReady(this, quietMs))
      .then(() => Promise.race([caughtUp, sleep(MOVE_QUIET_MS, { ref: false })]));
    caughtUp.catch(() => {});
    const refused = member?.watchCode(this.#starting.signal).then(() => ready) ?? ready;
    const unrebuilt = booted
      .then(() => assertRebuildable(this, this.#missingLogs, this.#starting.signal))
      .then(() => ready);
    await Promise.race([ready, removed, refused, unrebuilt]).finally(() => this.#starting.abort());
    // Retired files are deleted only now, because a store that cannot start may need them.
    this.#cleanupTimer = setInterval(() => this.deleteRetired(RETENTION_MS), CLEANUP_MS).unref();
    void this.removed.then(() => {
      this.#warn(notice);
      this.replicas.events.emit('ended');
    });
  }

  #start(group: GroupLayout, node: string, failed: () => void): void {
    const { balanceMs = 0, mover } = this.#given;
    const content = this.#content;
    const { gid, founders } = group;
    const controllers = this.#layout.controllerAddresses;
    const loadMicros = Math.round(balanceMs * 1000);
    const input = {
      ...content.input,
      // In a cluster, the other replicas may already be running, unless this is the first start.
      beginTogether: this.member === undefined || this.#layout.isNew,
      isCrowded: this.member === undefined && this.groups.length >= CROWDED_GROUPS,
      mayBeOutdated: this.peers?.mayBeOutdated,
      code: this.code,
      shards: this.#layout.current.shards,
      gid,
      mover: { ...DEFAULT_MOVER, loadMicros, ...mover, controllers, generation: founders[0] ?? '' },
    };
    const module = gid === CONTROLLER_GROUP ? CONTROLLER : content.module;
    const booted = this.replicas
      .spawn(node, founders, { module, input }, this.#threads.place(node, gid))
      .catch((error: unknown) => {
        // A replica is stopped during its boot if it was replaced while this server was down.
        if (!this.#running.has(node)) return;
        this.#lastFailure = error;
        if (isCorruption(error)) this.#missingLogs.set(gid, error);
        failed();
        throw error;
      });
    booted.catch(() => {});
    this.#running.set(node, booted);
  }

  /** Stops a replica, and then calls `stopped`. */
  #stop(node: string, stopped: () => void = () => {}): void {
    this.#running.delete(node);
    const stopping = this.replicas.system
      .stop(node)
      .catch((error: unknown) => {
        // The replica never booted, or has already been stopped.
        if (!hasCode(error, 'NO_SUCH_ACTOR')) throw error;
      })
      .then(stopped, (error: unknown) => {
        if (!hasCode(error, 'CLOSED')) this.#warn(`cannot stop ${node}: ${messageOf(error)}`);
      })
      .finally(() => {
        this.#stopping.delete(stopping);
        if (!this.#running.has(node)) this.#threads.remove(node);
      });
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

  /** The previous run may have replaced the replica because its files were corrupt. */
  #moveLeftoverAside(node: string): void {
    const { dataDir } = this.#given;
    if (dataDir !== undefined && hasCorruptFiles(actorPath(dataDir, node))) this.#corrupt.add(node);
    this.#moveAside(node);
  }

  #moveAside(node: string): void {
    const { dataDir } = this.#given;
    if (dataDir === undefined) return;
    try {
      // A crash may have interrupted a repair.
      removeTree(copyPath(actorPath(dataDir, node)));
      if (this.#corrupt.delete(node)) {
        const message = `${node} was replaced. ${retireCorruptReplica(dataDir, node, unixMs())}`;
        this.replicas.warn(node, message, 'warn', { event: 'replica_rebuilt' });
      } else retireActorDirectory(dataDir, node, unixMs());
    } catch (error) {
      this.#warn(
        `cannot move the files of ${node} aside until the next start: ${messageOf(error)}`,
      );
    }
  }

  #reconcilerHost(): ReconcilerHost {
    const { replicas, member } = this;
    const own = member?.members.find(({ name }) => name === member.name);
    return {
      loop: THREAD_LOOP,
      self: own && { ...own, disk: this.replicas.system.servers.diskId ?? null },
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
      askPeers: () => this.peers?.askPeers(),
      isReachable: (server) => this.peers?.isReachable(server) ?? true,
      sizing: () => {
        const cluster = { clusterVersion: () => replicas.system.clusterVersion };
        if (!this.#content.hasReplicaPerServer || !hasClusterVersion8(cluster)) return undefined;
        return this.#given.replicas === undefined ? 'perServer' : 'fixed';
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
