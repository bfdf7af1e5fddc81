/**
 * The other servers of a store, as one server sees them. This module tracks which servers are
 * reachable, answers servers that want to join or are out of date, and spreads group leaders.
 */

import type { TopologyResult } from '../../actors/shards/controller-commands.js';
import { execute, TopologyRefusal } from '../../machines/topology/commands.js';
import {
  addressOf,
  allGroups,
  isNeeded,
  nodesOn,
  type StoreLayout,
  type StoreServer,
  serverOf,
  stayingServers,
} from '../../machines/topology/layout.js';
import type { LaneStats } from '../gateway/outgoing-lane.js';
import type { PeerStats } from '../gateway/peer.js';
import { parsePlace } from '../gateway/place.js';
import { askPlace } from '../gateway/questions.js';
import { SocketTransport } from '../gateway/socket-transport.js';
import type { ServerEvent } from '../host/system-options.js';
import { packageVersion } from '../platform/package-version.js';
import type { ReplicaAction, Replicas } from '../replicas/replicas.js';
import { ConclaveError, messageOf, usage } from '../support/errors.js';
import { clearTimeout, performance, setTimeout, sleep } from '../support/timers.js';
import { AddressDiscovery, LOCATE } from './address-discovery.js';
import type { ClusterMember } from './cluster-member.js';
import { ConnectionLog } from './connection-log.js';
import type { AskedStore } from './group-health.js';
import { type GroupHealth, healthOf, whyUnserved } from './group-health.js';
import { nextTakeover } from './leader-rule.js';
import { CHECK_MS, PartitionWatch } from './partition-watch.js';
import type { Reconciler } from './reconciler.js';
import type { ShardedLayout } from './sharded-layout.js';

/** A server as `admin servers` and `admin status` show it, seen from the queried server. */
export interface ServerReport {
  readonly server: string;
  readonly place: string;
  readonly isConnected: boolean;
  readonly isLeaving: boolean;
  /** Some group would lose its majority without this server, even with all others running. */
  readonly isNeeded: boolean;
  readonly replicas: readonly string[];
}

/** Statistics of the link to a server. Fields are null if unknown, and for the queried server. */
export interface LinkReport {
  /** Why the server is unreachable. */
  readonly reason: string | null;
  readonly roundTripMs: number | null;
  readonly clockAheadMs: number | null;
  readonly lanes: Readonly<Record<string, LaneReport>> | null;
}

export interface MeasuredServer extends ServerReport, LinkReport {
  /** The certificate's expiry as ISO 8601. Set only for the queried server, if it has one. */
  readonly certificateEnd: string | null;
  /** The version of the package that the server runs, or null if the server is unreachable. */
  readonly release: string | null;
  /** The cluster version that the server uses, or null if the server is unreachable. */
  readonly clusterVersion: number | null;
}

type LaneReport = Pick<LaneStats, 'isUp' | 'sentCount' | 'droppedCount' | 'waitingBytes'>;

const SPREAD_LEADERS_MS = 1_000;
const PROBE_MS = 100;
const QUESTION_MS = 2_000;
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
  readonly admin: Record<'drain' | 'remove', (server: string) => Promise<void>> & {
    replace(server: string, by: string): Promise<void>;
  };
}

export class Peers {
  /** Called when a replica on another server becomes reachable or unreachable. */
  onTurned: (node: string, isAlive: boolean) => void = () => {};
  /** Called with the reason while this server is cut off from the cluster; see `PartitionWatch`. */
  onCutOff: (why: string | undefined) => void = () => {};
  readonly #store: PeerStore;
  readonly #partition: PartitionWatch;
  readonly #addresses: AddressDiscovery;
  readonly #member: ClusterMember;
  readonly #connected = new Set<string>();
  readonly #log = new ConnectionLog((server, message, level, isConnected) => {
    // A failure is expected while the peer is still starting (`info`), or this server is stopping.
    const isExpected = level === 'info' || this.#isClosed;
    this.#store.replicas.warn(`server ${server}`, message, level, {
      event: isConnected ? 'peer_connected' : 'peer_unreachable',
      level: isConnected ? 'info' : isExpected ? 'debug' : 'warn',
      fields: { server },
    });
  });
  /** The servers that have been asked for their layout and have not answered yet. */
  readonly #asked = new Set<string>();
  #layout: StoreLayout;
  #leaderTimer: NodeJS.Timeout | undefined;
  #partitionTimer: NodeJS.Timeout | undefined;
  #health: readonly GroupHealth[] = [];
  #takingOver: Promise<unknown> | undefined;
  #isServing = false;
  #isHandingOver = false;
  #isClosed = false;

  constructor(store: PeerStore, member: ClusterMember) {
    this.#store = store;
    this.#member = member;
    this.#layout = store.placement.current;
    this.#expectDisks();
    this.#partition = new PartitionWatch({
      isAnyAway: () => this.#servers.some(({ name }) => !this.isReachable(name)),
      whyUnserved: () => whyUnserved(store),
      electionMs: store.replicas.raft.electionMaxMicros / 1000,
      report: (why) => this.onCutOff(why),
    });
    this.#addresses = new AddressDiscovery({
      member,
      gateway: store.replicas.system.servers,
      servers: () => this.#servers,
      isReachable: (server) => this.isReachable(server),
      onMoved: (server, address) => {
        const details = {
          event: 'peer_moved',
          level: 'info',
          fields: { server, address },
        } as const;
        store.replicas.warn(`server ${server}`, `has moved to ${address}`, 'warn', details);
      },
    });
    store.replicas.system.servers.answerer = (question) => this.#answer(question);
  }

  /** Handles a server, and with it its replicas, becoming reachable or unreachable. */
  handleEvent(event: ServerEvent): void {
    const { server, isConnected } = event;
    this.#log.report(event);
    if (isConnected) this.#connected.add(server);
    else this.#connected.delete(server);
    if (isConnected) void this.#learnFrom(server);
    for (const node of nodesOn(this.#layout, server)) {
      if (isConnected) void this.#awaitReplica(server, node);
      else this.#setReachable(node, false);
    }
  }

  isReachable(server: string): boolean {
    return server === this.#member.name || this.#connected.has(server);
  }

  /** Asks every other server for its layout. */
  askPeers(): void {
    for (const { name } of this.#servers)
      if (name !== this.#member.name) void this.#learnFrom(name);
  }

  /** Transfers this server's leaderships to other servers, so that a stop interrupts no client. */
  async handOver(): Promise<void> {
    this.#isHandingOver = true;
    await this.#takingOver;
    const { replicas } = this.#store;
    const { isHere } = replicas.layout;
    const groups = allGroups(this.#layout).map(({ nodes }) => nodes);
    const resign = async (nodes: readonly string[]): Promise<boolean> => {
      const others = nodes.filter((node) => !isHere(node) && !replicas.isDead(node));
      let hasMoved = false;
      for (const node of nodes.filter(isHere)) hasMoved ||= await replicas.resign(node, others);
      return hasMoved;
    };
    // Clients wait only for the data groups, so the controller goes last.
    const [controller = [], ...data] = groups;
    const results = await Promise.all(data.map((nodes) => resign(nodes).catch(() => false)));
    if (results.includes(true)) await sleep(HANDOVER_GRACE_MS);
    await resign(controller).catch(() => {});
  }

  /**
   * Lets this server kill, restart and snapshot the replicas of its peers, and lets them do so
   * here.
   */
  shareReplicas(): void {
    this.#store.replicas.forward = async (node, action) => {
      const server = serverOf(this.#layout, node);
      await this.#ask(server, { type: 'replica', node, action }, ACTION_MS).catch((cause) => {
        const message = `cannot ${action} '${node}' on server '${server}': ${messageOf(cause)}`;
        throw new ConclaveError((cause as ConclaveError).code, message, { cause });
      });
    };
  }

  /** Called once the store is serving requests. */
  begin(): void {
    this.#isServing = true;
    void this.#spreadLeaders();
    void this.#watchPartition();
  }

  /** Updates the gateway and the clients for a new layout. */
  changed(layout: StoreLayout): void {
    const { servers: gateway } = this.#store.replicas.system;
    const [before, oldServers] = [this.#layout, this.#servers];
    this.#layout = layout;
    const isPeer = ({ name }: StoreServer): boolean => name !== this.#member.name;
    for (const { name, place } of this.#servers.filter(isPeer)) {
      if (oldServers.some((it) => it.name === name && it.place === place)) continue;
      // Keep the connection if this server has already found the member at its new address.
      if (this.#addresses.forget(name) === place) continue;
      gateway.add(name, place);
      this.#connected.delete(name);
    }
    for (const { name } of oldServers.filter(isPeer)) {
      if (this.#servers.some((it) => it.name === name)) continue;
      gateway.remove(name);
      this.#addresses.forget(name);
      this.#connected.delete(name);
    }
    this.#expectDisks();
    // Otherwise a client would wait for a timeout at each replica that is retired or unreachable.
    const [old, now] = [nodesOf(before), nodesOf(layout)];
    for (const node of old) if (!now.includes(node)) this.#setReachable(node, false);
    for (const node of now.filter((it) => !old.includes(it))) {
      if (!this.isReachable(serverOf(layout, node) ?? this.#member.name))
        this.#setReachable(node, false);
    }
  }

  /** All servers, in the order in which they joined. */
  report(): readonly ServerReport[] {
    return this.#servers.map(({ name, place, isLeaving = false }) => ({
      server: name,
      place: this.#addresses.placeOf({ name, place }),
      isConnected: this.isReachable(name),
      isLeaving,
      isNeeded: isNeeded(this.#layout, name),
      replicas: nodesOn(this.#layout, name),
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
      certificateEnd: it.server === name ? certificateEnd() : null,
      release: it.server === name ? packageVersion() : (servers[it.server]?.build?.release ?? null),
      // Servers connect only if they use the same version.
      clusterVersion: it.isConnected ? system.clusterVersion : null,
    }));
  }

  /** See `ShardAdmin.drain`. */
  drain(server: string): Promise<void> {
    return this.#store.admin.drain(server);
  }

  /** See `ShardAdmin.remove`. */
  remove(server: string): Promise<void> {
    return this.#store.admin.remove(server);
  }

  /** See `ShardAdmin.replace`. */
  replace(server: string, by: string): Promise<void> {
    return this.#store.admin.replace(server, by);
  }

  close(): void {
    this.#isClosed = true;
    this.#log.close();
    this.#addresses.close();
    clearTimeout(this.#leaderTimer);
    clearTimeout(this.#partitionTimer);
  }

  get #servers(): readonly StoreServer[] {
    return this.#layout.servers ?? this.#member.members;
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

  async #watchPartition(): Promise<void> {
    await this.#partition.check(performance.now());
    if (!this.#isClosed)
      this.#partitionTimer = setTimeout(() => void this.#watchPartition(), CHECK_MS);
  }

  /**
   * Asks a server for its layout. This uses a separate connection, because the peer's gateway would
   * refuse this server if it has been removed.
   */
  async #learnFrom(server: string): Promise<void> {
    if (this.#asked.has(server) || this.#isClosed) return;
    this.#asked.add(server);
    const question = { type: 'layout', number: this.#layout.number ?? 0 };
    const answer = await this.#ask(server, question, QUESTION_MS).catch(() => undefined);
    this.#asked.delete(server);
    if (answer?.['layout'] !== undefined)
      this.#store.placement.learn(answer['layout'] as StoreLayout);
  }

  async #ask(server: string | undefined, question: object, timeoutMs: number) {
    const { cluster, certificates } = this.#member;
    const peer = this.#servers.find(({ name }) => name === server);
    if (peer === undefined) throw new ConclaveError('NO_SUCH_ACTOR', 'there is no such server');
    const place = this.#addresses.placeOf(peer);
    const transport = new SocketTransport(certificates);
    return askPlace(transport, parsePlace(place), { ...question, cluster }, timeoutMs);
  }

  /**
   * Treats a replica as dead until it has answered a request. A server connects before its replicas
   * have booted, and messages to them are lost until then. Without this check, a client that looks
   * for a leader would wait for a full timeout.
   */
  async #awaitReplica(server: string, node: string): Promise<void> {
    const { replicas } = this.#store;
    const isAwaited = () => !this.#isClosed && this.#connected.has(server) && replicas.isDead(node);
    while (isAwaited() && nodesOn(this.#layout, server).includes(node)) {
      replicas.status(node).then(
        () => isAwaited() && this.#setReachable(node, true),
        () => {},
      );
      await sleep(PROBE_MS);
    }
  }

  #setReachable(node: string, isAlive: boolean): void {
    this.#store.replicas.setReachable(node, isAlive);
    this.onTurned(addressOf(this.#layout, node), isAlive);
  }

  /** Answers a server that is not connected as a member. */
  async #answer(question: Readonly<Record<string, unknown>>): Promise<object> {
    const { cluster, introduction } = this.#member;
    const layout = this.#layout;
    if (question['type'] === 'join') return { cluster, layout: await this.#admit(question) };
    if (question['type'] === 'layout' && question['cluster'] === cluster) {
      return (layout.number ?? 0) > Number(question['number']) ? { layout } : {};
    }
    if (question['type'] === LOCATE) return this.#addresses.answer(question);
    if (question['type'] === 'replica') return this.#perform(question);
    const { clusterVersion } = this.#store.replicas.system;
    return { ...introduction, clusterVersion, isServing: this.#isServing };
  }

  async #perform({ cluster, node, action }: Readonly<Record<string, unknown>>): Promise<object> {
    const { replicas } = this.#store;
    if (replicas.forward === undefined || cluster !== this.#member.cluster) {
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
    const command = { type: 'admitServer', server: { name, place, disk } } as const;
    // Check the command against the local layout first. Refusing it must not require a majority,
    // because the controller may have none without the servers that are asking to join.
    execute(this.#layout, command);
    const result = await new Promise<TopologyResult | undefined>((resolve) => {
      this.#store.placement.submit(command, resolve);
    });
    if (result === undefined) throw new ConclaveError('TIMEOUT', 'the controller does not answer');
    if (!result.ok) throw new TopologyRefusal(result.code, result.detail);
    return result.layout;
  }

  async #spreadLeaders(): Promise<void> {
    await this.#takeOverGroup();
    if (this.#isClosed) return;
    this.#leaderTimer = setTimeout(() => void this.#spreadLeaders(), SPREAD_LEADERS_MS);
  }

  /** Takes over the leadership of one group from a server that leads too many groups. */
  async #takeOverGroup(): Promise<void> {
    const { name: server } = this.#member;
    const layout = this.#layout;
    const isStaying = stayingServers(layout).includes(server);
    if (this.#store.groups.length < 2 || layout.moving !== undefined || !isStaying) return;
    const [before, now] = [this.#health, await healthOf(this.#store)];
    this.#health = now;
    const next = nextTakeover({ server, before, now, serverOf: (node) => serverOf(layout, node) });
    if (next === undefined || this.#isHandingOver) return;
    this.#takingOver = this.#store.replicas.resign(next.from, [next.to]).catch(() => {});
    await this.#takingOver;
  }
}

function nodesOf(layout: StoreLayout): readonly string[] {
  return allGroups(layout).flatMap(({ nodes }) => nodes);
}

function linkReport(peer: PeerStats | undefined): LinkReport {
  const ping = peer?.isConnected ? peer.lanes.control : undefined;
  const lanes = Object.entries(peer?.lanes ?? {}).map(([name, lane]) => {
    const { isUp, sentCount, droppedCount, waitingBytes } = lane;
    return [name, { isUp, sentCount, droppedCount, waitingBytes }] as const;
  });
  return {
    reason: peer?.reason ?? null,
    roundTripMs: millis(ping?.roundTripMicros),
    clockAheadMs: millis(ping?.clockMicros),
    lanes: peer === undefined ? null : Object.fromEntries(lanes),
  };
}

function millis(micros: number | undefined): number | null {
  return micros === undefined ? null : Math.round(micros) / 1000;
}
