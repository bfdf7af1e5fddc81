/**
 * The other servers of a store, as one server sees them. This module tracks which servers are
 * reachable, answers servers that want to join or are out of date, and spreads group leaders.
 *
 * After a planned handover, the new leader serves its clients before it contacts the controller.
 */

import {
  decodePlacement,
  encodePlacementQuery,
  type TopologyResult,
} from '../../../actors/shards/controller-commands.js';
import type { GroupId } from '../../../machines/shards/configuration.js';
import { execute, TopologyRefusal } from '../../../machines/topology/commands.js';
import { drainWaitsFor } from '../../../machines/topology/drain-progress.js';
import {
  allGroups,
  CONTROLLER_GROUP,
  isNeeded,
  nodesOn,
  type StoreLayout,
  type StoreServer,
  serverOf,
  stayingServers,
} from '../../../machines/topology/layout.js';
import type { Answerer } from '../../runtime/gateway/questions.js';
import type { ServerEvent } from '../../runtime/host/system-options.js';
import { packageVersion } from '../../runtime/platform/package-version.js';
import { ConclaveError, messageOf, usage } from '../../runtime/support/errors.js';
import { THREAD_LOOP } from '../../runtime/support/event-loop.js';
import { OnDemandCheck } from '../../runtime/support/on-demand.js';
import { performance, setTimeout, sleep } from '../../runtime/support/timers.js';
import type { ConfigurationFallback } from '../clients/configuration-fallback.js';
import type { ShardEndpoint } from '../clients/shard-endpoint.js';
import { askPeer, askPeerWith } from '../identity/ask-peer.js';
import { PeerWatch, QUESTION_TIMEOUT_MS } from '../identity/peer-watch.js';
import { LOCATE } from '../identity/rules.js';
import type { Lifecycle } from '../replicas/lifecycle.js';
import type { ReplicaAction, Replicas } from '../replicas/replicas.js';
import { CONTROLLER_DELAY_MS } from '../replicas/thread/failure-hints.js';
import type { ClusterMember } from './cluster-member.js';
import { clusterMetrics } from './cluster-telemetry.js';
import { ConfigurationCache } from './configuration-cache.js';
import { ConnectionLog } from './connection-log.js';
import { type AskedStore, healthOf, leaderlessGroups } from './group-health.js';
import { LeaderBalancer, type TakeoverLimits } from './leader-balancer.js';
import { catchUpAfterMove } from './moved-replicas.js';
import { NEWEST_LAYOUT, newestLayout } from './newest-layout.js';
import {
  type Availability,
  CHECK_MS,
  FULL_AVAILABILITY,
  type GroupOutage,
  PartitionWatch,
} from './partition-watch.js';
import type { Reconciler } from './reconciler.js';
import { linkReport, type MeasuredServer, type ServerReport } from './server-report.js';
import type { ShardedLayout } from './sharded-layout.js';

const NO_ADDRESS = 'the servers in --join have not confirmed its address: start it, or list it';
/** The type of the question for the groups whose leader a server cannot reach. */
const LEADERLESS = 'leaderless';
/** The type of the question for a server's `TakeoverLimits`. */
const TAKEOVER_LIMITS = 'takeoverLimits';
/** The type of the question that announces a planned stop, and the longest wait for its answers. */
const STOPPING = 'stopping';
const STOPPING_MS = 500;
const SPREAD_LEADERS_MS = 1_000;
const PROBE_MS = 100;
/** Members at known addresses usually connect within this time, and then need not be asked. */
const FIRST_QUESTION_MS = 250;
/** The gateway drops a question that has had no answer for this long. */
const ACTION_MS = 10_000;
/**
 * After a transfer, this server stays a follower for this long. The new leader may need it for its
 * first commit, and clients learn the new leader from its redirects.
 */
const HANDOVER_GRACE_MS = 200;

/** The parts of the store that `Peers` uses. */
interface PeerStore extends AskedStore {
  readonly replicas: Replicas<ShardedLayout>;
  readonly placement: Reconciler;
  client(name: string): ShardEndpoint;
}

/** @internal */
export class Peers {
  /** Whether the servers may kill, restart and snapshot each other's replicas. */
  sharesReplicas: boolean;
  /** Element 0 is 1 while this server's replicas may be old copies; see `RaftSpawnInput`. */
  readonly mayBeOutdated = new Int32Array(new SharedArrayBuffer(4));
  availability = FULL_AVAILABILITY;
  /** Called whenever `availability` is reported. */
  onOutage: (outage: GroupOutage) => void = () => {};
  readonly #store: PeerStore;
  readonly #controller: ShardEndpoint;
  readonly configurations: ConfigurationCache;
  readonly #partition: PartitionWatch;
  readonly #watch: PeerWatch;
  /** The address that the gateway has for each peer. Undefined: it must not connect. */
  readonly #dialled = new Map<string, string | undefined>();
  readonly #member: ClusterMember;
  readonly #connected = new Set<string>();
  /** The servers whose first connection attempt has not ended. */
  readonly #untried = new Set<string>();
  readonly #log = new ConnectionLog((server, message, level, isConnected) => {
    // A failure is expected while the peer is still starting (`info`), or this server is stopping.
    const isExpected = level === 'info' || this.#lifecycle.isStopping;
    this.#store.replicas.warn(`server ${server}`, message, isExpected ? 'info' : level, {
      event: isConnected ? 'peer_connected' : 'peer_unreachable',
      level: isConnected ? 'info' : isExpected ? 'debug' : 'warn',
      fields: { server },
    });
  });
  /** The addresses that have been asked for their layout and have not answered yet. */
  readonly #asked = new Set<string>();
  #layout: StoreLayout;
  /** These run after a change of a leader, a connection or the layout, until nothing is pending. */
  readonly #checks = [
    new OnDemandCheck(SPREAD_LEADERS_MS, () => this.#spreadLeaders()),
    new OnDemandCheck(CHECK_MS, () => this.#checkPartition()),
  ];
  readonly #balancer = new LeaderBalancer({
    isDead: (node) => this.#store.replicas.isDead(node),
    unreachable: () => this.#unreachable,
    askPeers: () => this.#askConnected<TakeoverLimits>(TAKEOVER_LIMITS),
    transfer: async (from, to) => {
      if (this.#lifecycle.isStopping) return;
      this.#takingOver = this.#store.replicas.stepDown(from, [to]).catch(() => {});
      await this.#takingOver;
    },
  });
  #takingOver: Promise<unknown> | undefined;
  readonly #lifecycle: Lifecycle;

  constructor(store: PeerStore, member: ClusterMember, sharesReplicas: boolean) {
    const { lifecycle, events, health } = store.replicas;
    this.sharesReplicas = sharesReplicas;
    this.#store = store;
    this.#member = member;
    this.#lifecycle = lifecycle;
    this.#layout = store.placement.current;
    this.#controller = store.client('peers');
    this.configurations = new ConfigurationCache(this.#controller);
    this.#expectDisks();
    this.#partition = new PartitionWatch({
      servers: () => ({ count: this.#servers.length, awayCount: this.#unreachable.length }),
      dataGroups: () => store.groups.map(({ gid }) => gid),
      findLeaderless: () => this.#findLeaderless(),
      askPeers: () => this.#askForLeaderless(),
      electionMs: store.replicas.raft.electionMaxMicros / 1000,
      report: (availability) => this.#availabilityChanged(availability),
    });
    this.mayBeOutdated[0] = member.whereabouts.mayBeOutdated ? 1 : 0;
    this.#watch = this.#newWatch();
    const knowsAll = this.#others.every((it) => this.#watch.addressOf(it) !== undefined);
    this.#watch.wake(knowsAll ? FIRST_QUESTION_MS : 0);
    this.#updateGateway();
    health.collectors.push(clusterMetrics(this, member));
    health.watchCertificates('peer', member.certificates);
    lifecycle.onStateChange(this.#requestChecks);
    // The controller announces nothing to a server that has only restarted.
    lifecycle.onStateChange(() => lifecycle.state === 'serving' && this.configurations.refresh());
    events.on('announced', () => this.configurations.refresh());
    events.on('reachable', this.#requestChecks);
    store.replicas.operator.onNotice(({ type }) => type === 'elected' && this.#requestChecks());
    events.on('actor', ({ type }) => type === 'spawned' && this.#requestChecks());
  }

  readonly #requestChecks = (): void => {
    if (this.#lifecycle.hasServed) for (const check of this.#checks) check.request();
  };

  #newWatch(): PeerWatch {
    const { cluster, name, place, whereabouts, certificates } = this.#member;
    const gateway = this.#store.replicas.system.servers;
    return new PeerWatch({
      ...whereabouts,
      loop: THREAD_LOOP,
      ask: askPeerWith(certificates),
      self: () => ({
        cluster,
        name,
        place,
        restoredFrom: this.#layout.restoredFrom ?? null,
        members: this.#others,
        hasServed: this.#lifecycle.hasServed,
        layout: this.#layout.number,
        identity: gateway.diskIdentity,
      }),
      onConflict: (reason) => this.#conflictChanged(reason),
      connections: {
        isConnected: (server) => this.isReachable(server),
        acceptsDisk: (server, identity) => gateway.acceptsDisk(server, identity),
        found: (member, address) => this.#found(member, address),
        fetchLayoutNumber: (done) => this.#fetchLayoutNumber(done),
      },
    });
  }

  #fetchLayoutNumber(done: (number: number | undefined) => void): void {
    const known = this.#layout.number ?? 0;
    this.#controller.requestWithin(
      'read',
      encodePlacementQuery(known),
      QUESTION_TIMEOUT_MS,
      (it) => {
        if (!it.ok) return done(undefined);
        // The text is empty if the controller has no newer layout.
        const { text } = decodePlacement(it.result);
        done(text === '' ? known : (JSON.parse(text) as StoreLayout).number);
      },
    );
  }

  /** Stops serving, or starts again. */
  #conflictChanged(reason: string | undefined): void {
    const { replicas } = this.#store;
    this.#lifecycle.setConflict(reason);
    this.#updateGateway();
    const message = reason ? `not serving: ${reason}` : 'the conflict with another cluster is over';
    const level = reason ? 'error' : 'info';
    replicas.warn('server', message, 'warn', { event: 'cluster_conflict', level });
  }

  #found({ name: server, place }: Pick<StoreServer, 'name' | 'place'>, address: string): void {
    this.#updateGateway();
    this.#saveWhereabouts();
    if (address === place) return;
    const details = { event: 'peer_moved', level: 'info', fields: { server, address } } as const;
    this.#store.replicas.warn(`server ${server}`, `has moved to ${address}`, 'warn', details);
  }

  #saveWhereabouts(): void {
    const known = this.#others.map((it) => [it.name, this.#watch.addressOf(it)]);
    const addresses = Object.fromEntries(known);
    const mayBeOutdated = this.mayBeOutdated[0] === 1;
    try {
      this.#member.saveWhereabouts({ ...this.#member.whereabouts, addresses, mayBeOutdated });
    } catch (error) {
      // The next start finds the addresses, and checks the replicas, again.
      this.#store.replicas.warn('server', messageOf(error));
    }
  }

  /** Resolves when the replicas of a server that has moved have caught up, or the store closes. */
  async catchUpAfterMove(): Promise<void> {
    if (this.mayBeOutdated[0] === 0) return;
    const { replicas, placement } = this.#store;
    const unknownAddresses = () => this.#watch.unknownAddresses;
    const moved = { replicas, placement, unknownAddresses, ...this.#member.whereabouts };
    if (!(await catchUpAfterMove(moved))) return;
    Atomics.store(this.mayBeOutdated, 0, 0);
    if (!this.#store.placement.isClosed) this.#saveWhereabouts();
    // A replica that restarted just before the flag was cleared waits for another survey.
    await catchUpAfterMove(moved);
  }

  /** Gives the gateway the members, and the addresses at which it may contact them. */
  #updateGateway(): void {
    const gateway = this.#store.replicas.system.servers;
    for (const server of this.#others) {
      const { name } = server;
      const known = this.#watch.addressOf(server);
      const address = this.#lifecycle.conflict === undefined ? known : undefined;
      if (this.#dialled.has(name) && this.#dialled.get(name) === address) continue;
      if (!this.#dialled.has(name) && address !== undefined) this.#untried.add(name);
      this.#dialled.set(name, address);
      if (address === undefined) gateway.hold(name);
      else gateway.add(name, address);
      this.#disconnected(name);
      if (known === undefined)
        this.#log.report({ server: name, isConnected: false, reason: NO_ADDRESS });
      // A request that is sent before the server connects is lost, and would wait for its timeout.
      for (const node of nodesOn(this.#layout, name))
        this.#store.replicas.setReachable(node, false);
    }
    for (const name of this.#dialled.keys()) {
      if (this.#others.some((it) => it.name === name)) continue;
      gateway.remove(name);
      this.#dialled.delete(name);
      this.#connected.delete(name);
      this.#untried.delete(name);
      this.#watch.forget(name);
    }
    this.#watch.wake();
  }

  /** Handles a server, and with it its replicas, becoming reachable or unreachable. */
  handleEvent(event: ServerEvent): void {
    const { server, isConnected } = event;
    const address = this.#dialled.get(server);
    // The gateway may have sent this event before it was told to close the connections.
    if (address === undefined) return;
    this.#log.report(event);
    if (isConnected) this.#connected.add(server);
    else this.#disconnected(server);
    if (isConnected) void this.#learnFrom(address);
    else this.#watch.wake();
    // A probe could outlast this server's start, which would then report running replicas as dead.
    const isFirstAttempt = this.#untried.delete(server);
    for (const node of nodesOn(this.#layout, server)) {
      if (isConnected && !isFirstAttempt) void this.#awaitReplica(server, node);
      else this.#store.replicas.setReachable(node, isConnected);
    }
  }

  #disconnected(server: string): void {
    if (!this.#connected.delete(server)) return;
    setTimeout(() => this.#store.placement.wake(), CONTROLLER_DELAY_MS).unref();
    this.#requestChecks();
  }

  isReachable(server: string): boolean {
    return server === this.#member.name || this.#connected.has(server);
  }

  /** Whether a server is known to run. It may still be unable to connect to this one. */
  isRunning(server: string): boolean {
    return this.isReachable(server) || this.#watch.answers(server);
  }

  /** Excludes a group's leader from balancing for the rest of its term. */
  pinLeader(gid: GroupId, node: string, term: number): void {
    this.#balancer.pin(gid, { node, term });
  }

  /** Asks every other server for its layout. */
  askPeers(): void {
    if (this.#lifecycle.conflict !== undefined) return;
    for (const address of this.#watch.contacts) void this.#learnFrom(address);
  }

  /** Transfers this server's leaderships to other servers, so that a stop interrupts no client. */
  async handOver(): Promise<void> {
    if (this.#lifecycle.conflict !== undefined) return;
    const announced = Promise.allSettled(this.#askConnected(STOPPING, STOPPING_MS));
    await this.#takingOver;
    const { replicas } = this.#store;
    const { isHere } = replicas.layout;
    // The server that has been connected the longest is the least likely to have just restarted. A
    // restarted server may still be replaying its log, and runs unoptimized code.
    const connected = [...this.#connected];
    const seniority = (node: string) => connected.indexOf(serverOf(this.#layout, node) ?? '');
    const stepDown = async (nodes: readonly string[]): Promise<boolean> => {
      const others = nodes.filter((node) => !isHere(node) && !replicas.isDead(node));
      others.sort((a, b) => seniority(a) - seniority(b));
      let hasMoved = false;
      for (const node of nodes.filter(isHere)) hasMoved ||= await replicas.stepDown(node, others);
      return hasMoved;
    };
    // Clients wait only for the data groups, so the controller goes last.
    const [controller = [], ...data] = allGroups(this.#layout).map(({ nodes }) => nodes);
    const results = await Promise.all(data.map((nodes) => stepDown(nodes).catch(() => false)));
    if (results.includes(true)) await sleep(HANDOVER_GRACE_MS);
    // Each leader then selects a quorum without this server, before its replicas stop.
    for (const node of data.flat().filter(isHere)) replicas.system.suspect(node, 0);
    await stepDown(controller).catch(() => {});
    await announced;
  }

  /** See `ReplicasOptions.forward`. */
  forward(node: string, action: ReplicaAction): Promise<void> | undefined {
    if (!this.sharesReplicas) return undefined;
    const server = serverOf(this.#layout, node);
    return this.#ask(server, { type: 'replica', node, action }).then(
      () => {},
      (cause) => {
        const message = `cannot ${action} '${node}' on server '${server}': ${messageOf(cause)}`;
        throw new ConclaveError((cause as ConclaveError).code, message, { cause });
      },
    );
  }

  /** Updates the gateway and the clients for a new layout. */
  changed(layout: StoreLayout): void {
    const before = this.#layout;
    this.#layout = layout;
    this.#updateGateway();
    this.#expectDisks();
    this.#requestChecks();
    // Otherwise a client would wait for a timeout at each replica that is retired or unreachable.
    const [old, now] = [nodesOf(before), nodesOf(layout)];
    for (const node of old) if (!now.includes(node)) this.#store.replicas.setReachable(node, false);
    for (const node of now.filter((it) => !old.includes(it))) {
      if (!this.isReachable(serverOf(layout, node) ?? this.#member.name))
        this.#store.replicas.setReachable(node, false);
    }
  }

  get address(): string {
    return this.#member.place;
  }

  /** The address of each server, including this one. */
  get addresses(): readonly string[] {
    return this.#servers.map((it) => this.#placeOf(it));
  }

  get restoredFrom(): string | undefined {
    return this.#layout.restoredFrom;
  }

  /** The replicas of the groups that this server cannot serve. */
  get unservedNodes(): readonly string[] {
    const { unserved } = this.availability;
    return allGroups(this.#layout).flatMap(({ gid, nodes }) =>
      unserved.includes(gid) ? nodes : [],
    );
  }

  readonly configurationFallback: ConfigurationFallback = () => {
    const isUnserved = this.availability.unserved.includes(CONTROLLER_GROUP);
    return isUnserved ? this.configurations.reply : undefined;
  };

  #placeOf({ name, place }: Pick<StoreServer, 'name' | 'place'>): string {
    return name === this.#member.name ? this.#member.place : (this.#dialled.get(name) ?? place);
  }

  /** All servers, in the order in which they joined. */
  report(): readonly ServerReport[] {
    const { unreachable } = this.#store.placement;
    return this.#servers.map(({ name, place, isLeaving = false }) => ({
      server: name,
      place: this.#placeOf({ name, place }),
      isConnected: this.isReachable(name),
      isLeaving,
      isNeeded: isNeeded(this.#layout, name),
      replicas: nodesOn(this.#layout, name),
      ...(isLeaving && { drainWaitsFor: drainWaitsFor(this.#layout, name, unreachable) ?? null }),
    }));
  }

  /** Like `report`, with statistics of the connection to each server. */
  async measure(): Promise<readonly MeasuredServer[]> {
    const { name, certificateEnd } = this.#member;
    const { system } = this.#store.replicas;
    const { servers } = await system.servers.stats();
    return this.report().map((it) => ({
      ...it,
      ...linkReport(servers[it.server]),
      ...(it.server !== name &&
        !this.#dialled.get(it.server) && { reason: this.#lifecycle.conflict ?? NO_ADDRESS }),
      certificateEnd: it.server === name ? certificateEnd() : null,
      release: it.server === name ? packageVersion() : (servers[it.server]?.build?.release ?? null),
      // Servers connect only if they use the same version.
      clusterVersion: it.isConnected ? system.clusterVersion : null,
    }));
  }

  close(): void {
    for (const check of this.#checks) check.close();
    this.#log.close();
    this.#watch.close();
    this.#controller.close();
  }

  get #servers(): readonly StoreServer[] {
    return this.#layout.servers ?? this.#member.members;
  }

  get #others(): readonly StoreServer[] {
    return this.#servers.filter(({ name }) => name !== this.#member.name);
  }

  /**
   * Tells the gateway which disk the layout assigns to a server. If that disk was declared lost,
   * the gateway still remembers it until a new disk is admitted, so that an old copy is not
   * accepted.
   */
  #expectDisks(): void {
    for (const { name, disk } of this.#servers) {
      if (name !== this.#member.name && disk !== null)
        this.#store.replicas.system.servers.expect(name, disk);
    }
  }

  get #unreachable(): readonly string[] {
    return this.#servers.map(({ name }) => name).filter((name) => !this.isReachable(name));
  }

  #findLeaderless(): Promise<readonly GroupId[]> {
    return leaderlessGroups({ groups: allGroups(this.#layout), replicas: this.#store.replicas });
  }

  /** A server that is bootstrapping, or has another cluster id, answers with its introduction. */
  #askConnected<Answer>(type: string, timeoutMs?: number): readonly Promise<Partial<Answer>>[] {
    const { cluster, certificates, name } = this.#member;
    const question = { type, cluster, name };
    const addresses = [...this.#connected].flatMap((it) => this.#dialled.get(it) ?? []);
    return addresses.map((it) => askPeer(certificates, it, question, timeoutMs) as Promise<Answer>);
  }

  async #askForLeaderless(): Promise<readonly (readonly GroupId[] | undefined)[]> {
    const asked = this.#askConnected<{ readonly [LEADERLESS]: readonly GroupId[] }>(LEADERLESS);
    const answers = await Promise.allSettled(asked);
    return answers.flatMap((it) => (it.status === 'rejected' ? [] : [it.value[LEADERLESS]]));
  }

  #availabilityChanged(availability: Availability): void {
    const { events, health } = this.#store.replicas;
    const { unserved, whyCutOff } = availability;
    const wasCutOff = this.availability.whyCutOff !== undefined;
    this.availability = availability;
    health.unservedEverywhere = whyCutOff === undefined ? unserved : [];
    if (wasCutOff || whyCutOff !== undefined) events.emit('cutOff', whyCutOff);
    const isPartial = health.unservedEverywhere.some((gid) => gid !== CONTROLLER_GROUP);
    this.onOutage({ isPartial, configuration: this.configurationFallback() });
  }

  async #checkPartition(): Promise<boolean> {
    if (this.#lifecycle.isStopping) return false;
    const wasAnyAway = this.#unreachable.length > 0;
    await this.#partition.check(performance.now());
    return wasAnyAway;
  }

  /**
   * Asks a server for its layout. This uses a separate connection, because the peer's gateway would
   * refuse this server if it has been removed.
   */
  async #learnFrom(address: string): Promise<void> {
    if (this.#asked.has(address) || this.#store.placement.isClosed) return;
    this.#asked.add(address);
    const { cluster, certificates } = this.#member;
    const question = { type: 'layout', cluster, number: this.#layout.number ?? 0 };
    const answer = await askPeer(certificates, address, question).catch(() => undefined);
    this.#asked.delete(address);
    if (answer?.['layout'] !== undefined)
      this.#store.placement.learn(answer['layout'] as StoreLayout);
  }

  async #ask(server: string | undefined, question: object): Promise<object> {
    const { cluster, certificates } = this.#member;
    if (server === undefined || !this.#dialled.has(server)) {
      throw new ConclaveError('NO_SUCH_ACTOR', 'there is no such server');
    }
    const address = this.#dialled.get(server);
    if (address === undefined) throw new ConclaveError('UNREACHABLE', NO_ADDRESS);
    return askPeer(certificates, address, { ...question, cluster }, ACTION_MS);
  }

  /**
   * Treats a replica as dead until it has answered a request. A server connects before its replicas
   * have booted, and messages to them are lost until then. Without this check, a client that looks
   * for a leader would wait for a full timeout.
   */
  async #awaitReplica(server: string, node: string): Promise<void> {
    const { replicas } = this.#store;
    const isAwaited = () =>
      !this.#store.placement.isClosed && this.#connected.has(server) && replicas.isDead(node);
    while (isAwaited() && nodesOn(this.#layout, server).includes(node)) {
      replicas.status(node).then(
        () => isAwaited() && this.#store.replicas.setReachable(node, true),
        () => {},
      );
      await sleep(PROBE_MS);
    }
  }

  /** Answers a server that is not connected as a member. */
  readonly answer: Answerer = async (question) => {
    const { cluster, introduction } = this.#member;
    const layout = this.#layout;
    if (question['type'] === 'join') return { cluster, layout: await this.#admit(question) };
    if (question['type'] === 'layout' && question['cluster'] === cluster) {
      return (layout.number ?? 0) > Number(question['number']) ? { layout } : {};
    }
    if (question['type'] === NEWEST_LAYOUT && question['cluster'] === cluster) {
      return { layout: await newestLayout(this.#store.placement, this.#lifecycle) };
    }
    if (question['type'] === LEADERLESS && question['cluster'] === cluster) {
      return { [LEADERLESS]: await this.#findLeaderless() };
    }
    if (question['type'] === TAKEOVER_LIMITS && question['cluster'] === cluster) {
      return this.#balancer.limits;
    }
    if (question['type'] === STOPPING && question['cluster'] === cluster) {
      const server = String(question['name']);
      if (this.#dialled.has(server)) this.#log.expectStop(server);
      return {};
    }
    if (question['type'] === LOCATE) return this.#watch.answer(question);
    if (question['type'] === 'replica') return this.#perform(question);
    const { clusterVersion } = this.#store.replicas.system;
    return { ...introduction, clusterVersion, isServing: this.#lifecycle.hasServed };
  };

  async #perform({ cluster, node, action }: Readonly<Record<string, unknown>>): Promise<object> {
    const { replicas } = this.#store;
    if (!this.sharesReplicas || cluster !== this.#member.cluster) {
      throw usage('it does not accept commands for its replicas');
    }
    if (!nodesOn(this.#layout, this.#member.name).includes(String(node))) {
      throw usage('it has no such replica');
    }
    await replicas.perform(String(node), action as ReplicaAction);
    return {};
  }

  async #admit({ name, place, disk }: Readonly<Record<string, unknown>>): Promise<StoreLayout> {
    if (typeof name !== 'string' || typeof place !== 'string' || typeof disk !== 'string') {
      throw usage('a joining server must send its name, its address and its disk');
    }
    if (this.#lifecycle.conflict !== undefined)
      throw usage('it is in conflict with another cluster');
    const command = { type: 'admitServer', server: { name, place, disk } } as const;
    // Check the command against the local layout first. Refusing it must not require a majority,
    // because the controller may have none without the servers that are asking to join.
    execute(this.#layout, command);
    const result = await new Promise<TopologyResult | undefined>((resolve) => {
      this.#store.placement.submit(command, resolve);
    });
    if (result === undefined) throw new ConclaveError('TIMEOUT', 'the controller does not answer');
    if (!result.ok) throw new TopologyRefusal(result.code, result.detail);
    // Otherwise this server would take itself for an old copy after a restart.
    if ((this.#layout.number ?? 0) < (result.layout.number ?? 0)) {
      throw new ConclaveError('TIMEOUT', 'it has not stored the new layout yet');
    }
    this.#watch.announced({ name, place });
    return result.layout;
  }

  /**
   * Takes over the leadership of one group from a server that leads too many groups. Returns true
   * if another check is needed.
   */
  async #spreadLeaders(): Promise<boolean> {
    const { name: server } = this.#member;
    const { groups } = this.#store;
    const layout = this.#layout;
    const staying = stayingServers(layout);
    const isStaying = staying.includes(server) && !this.#lifecycle.isStopping;
    if (groups.length < 2 || layout.moving !== undefined || !isStaying) return false;
    const now = await healthOf(this.#store);
    const view = { server, staying, now, serverOf: (node: string) => serverOf(layout, node) ?? '' };
    return this.#balancer.check(view);
  }
}

function nodesOf(layout: StoreLayout): readonly string[] {
  return allGroups(layout).flatMap(({ nodes }) => nodes);
}
