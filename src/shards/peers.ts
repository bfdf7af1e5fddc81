/**
 * The other servers of a store, as one server sees them. The fleet tracks which servers are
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
import { introductionOf } from '../bootstrap/introduction.js';
import { certificateEnd } from '../bootstrap/join-check.js';
import { Certificates } from '../gateway/certificates.js';
import { parsePlace } from '../gateway/place.js';
import { askPlace } from '../gateway/questions.js';
import { SocketTransport } from '../gateway/socket-transport.js';
import type { ServerEvent } from '../host/system-options.js';
import { ConclaveError, usage } from '../support/errors.js';
import { clearTimeout, performance, setTimeout, sleep } from '../support/timers.js';
import type { Home } from './cluster-member.js';
import { type Standing, standingsOf, whyUnserved } from './group-health.js';
import { nextTakeover } from './leader-rule.js';
import { LOOK_MS, ReachWatch } from './partition-watch.js';
import { linkReport, type MeasuredServer, type ServerReport } from './server-report.js';
import type { ShardedSystem } from './sharded-system.js';

export type { ServerReport };

const SPREAD_LEADERS_MS = 1_000;
const PROBE_MS = 100;
const QUESTION_MS = 2_000;

export class Fleet {
  /** Called when a replica on another server becomes reachable or unreachable. */
  onTurned: (node: string, isAlive: boolean) => void = () => {};
  /** Called with the reason while this server is cut off from the cluster; see `ReachWatch`. */
  onCutOff: (why: string | undefined) => void = () => {};
  readonly #store: ShardedSystem;
  readonly #reach: ReachWatch;
  readonly #home: Home;
  readonly #connected = new Set<string>();
  /** The servers that the operator has been warned about. */
  readonly #missed = new Set<string>();
  /** The servers that have been asked for their layout and have not answered yet. */
  readonly #asked = new Set<string>();
  #layout: StoreLayout;
  #leaderTimer: NodeJS.Timeout | undefined;
  #reachTimer: NodeJS.Timeout | undefined;
  #standings: readonly Standing[] = [];
  #takingOver: Promise<void> | undefined;
  #isHandingOver = false;
  #isClosed = false;

  constructor(store: ShardedSystem, home: Home, electionMs: number) {
    this.#store = store;
    this.#home = home;
    this.#layout = store.placement.current;
    this.#expectDisks();
    this.#reach = new ReachWatch({
      isAnyAway: () => this.#servers.some(({ name }) => !this.isReachable(name)),
      whyUnserved: () => whyUnserved(store),
      electionMs,
      tell: (why) => this.onCutOff(why),
    });
    store.system.servers.answerer = (question) => this.#answer(question);
  }

  /** Handles a server, and with it its replicas, becoming reachable or unreachable. */
  hear({ server, isConnected, reason }: ServerEvent): void {
    const message = isConnected ? 'is connected' : `cannot be reached: ${reason}`;
    // The end of an outage is logged at the same level as its start.
    const level = isConnected && !this.#missed.delete(server) ? 'info' : 'warn';
    if (!isConnected) this.#missed.add(server);
    this.#store.hear(this.#store.warning(`server ${server}`, message, level));
    if (isConnected) this.#connected.add(server);
    else this.#connected.delete(server);
    if (isConnected) void this.#learnFrom(server);
    for (const node of nodesOn(this.#layout, server)) {
      if (isConnected) void this.#awaitReplica(server, node);
      else this.#turn(node, false);
    }
  }

  isReachable(server: string): boolean {
    return server === this.#home.name || this.#connected.has(server);
  }

  /** Asks every other server for its layout. */
  askPeers(): void {
    for (const { name } of this.#servers) if (name !== this.#home.name) void this.#learnFrom(name);
  }

  /** Transfers this server's leaderships to other servers, so that a stop interrupts no client. */
  async handOver(): Promise<void> {
    this.#isHandingOver = true;
    await this.#takingOver;
    const { isHere, replicas } = this.#store;
    const handed = allGroups(this.#layout).map(async ({ nodes }) => {
      const others = nodes.filter((node) => !isHere(node) && !replicas.isDead(node));
      for (const node of nodes.filter(isHere)) await replicas.resign(node, others);
    });
    await Promise.allSettled(handed);
  }

  /** Called once the store is serving requests. */
  begin(): void {
    void this.#spreadLeaders();
    void this.#watchReach();
  }

  /** Updates the gateway and the clients for a new layout. */
  changed(layout: StoreLayout): void {
    const { servers: gateway } = this.#store.system;
    const [before, oldServers] = [this.#layout, this.#servers];
    this.#layout = layout;
    const isPeer = ({ name }: StoreServer): boolean => name !== this.#home.name;
    for (const { name, place } of this.#servers.filter(isPeer)) {
      if (oldServers.some((it) => it.name === name && it.place === place)) continue;
      gateway.add(name, place);
      this.#connected.delete(name);
    }
    for (const { name } of oldServers.filter(isPeer)) {
      if (this.#servers.some((it) => it.name === name)) continue;
      gateway.remove(name);
      this.#connected.delete(name);
    }
    this.#expectDisks();
    // Otherwise a client would wait for a timeout at each replica that is retired or unreachable.
    const [old, now] = [nodesOf(before), nodesOf(layout)];
    for (const node of old) if (!now.includes(node)) this.#turn(node, false);
    for (const node of now.filter((it) => !old.includes(it))) {
      if (!this.isReachable(serverOf(layout, node) ?? this.#home.name)) this.#turn(node, false);
    }
  }

  /** All servers, in the order in which they joined. */
  report(): readonly ServerReport[] {
    return this.#servers.map(({ name, place, isLeaving = false }) => ({
      server: name,
      place,
      isConnected: this.isReachable(name),
      isLeaving,
      isNeeded: isNeeded(this.#layout, name),
      replicas: nodesOn(this.#layout, name),
    }));
  }

  /** Like `report`, with statistics of the connection to each server. */
  async measure(): Promise<readonly MeasuredServer[]> {
    const { name, certs } = this.#home;
    const { servers } = await this.#store.system.servers.stats();
    return this.report().map((it) => ({
      ...it,
      ...linkReport(servers[it.server]),
      certificateEnd: it.server === name && certs !== undefined ? certificateEnd(certs) : null,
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
    clearTimeout(this.#leaderTimer);
    clearTimeout(this.#reachTimer);
  }

  get #servers(): readonly StoreServer[] {
    return this.#layout.servers ?? this.#home.members;
  }

  /**
   * Tells the gateway which disk the layout assigns to a server. If that disk was declared lost,
   * the gateway still remembers it until a new disk is admitted, so that an old copy is not
   * accepted.
   */
  #expectDisks(): void {
    for (const { name, disk } of this.#servers) {
      if (name !== this.#home.name && disk !== null) this.#store.system.servers.expect(name, disk);
    }
  }

  async #watchReach(): Promise<void> {
    await this.#reach.look(performance.now());
    if (!this.#isClosed) this.#reachTimer = setTimeout(() => void this.#watchReach(), LOOK_MS);
  }

  /**
   * Asks a server for its layout. This uses a separate connection, because the peer's gateway would
   * refuse this server if it has been removed.
   */
  async #learnFrom(server: string): Promise<void> {
    const { cluster, certs } = this.#home;
    const place = this.#servers.find(({ name }) => name === server)?.place;
    if (place === undefined || this.#asked.has(server) || this.#isClosed) return;
    this.#asked.add(server);
    const question = { type: 'layout', cluster, number: this.#layout.number ?? 0 };
    const answer = await (async () => {
      const transport = new SocketTransport(
        certs === undefined ? undefined : new Certificates(certs),
      );
      return await askPlace(transport, parsePlace(place), question, QUESTION_MS);
    })().catch(() => undefined);
    this.#asked.delete(server);
    if (answer?.['layout'] !== undefined)
      this.#store.placement.learn(answer['layout'] as StoreLayout);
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
        () => isAwaited() && this.#turn(node, true),
        () => {},
      );
      await sleep(PROBE_MS);
    }
  }

  #turn(node: string, isAlive: boolean): void {
    this.#store.replicas.setReachable(node, isAlive);
    this.onTurned(addressOf(this.#layout, node), isAlive);
  }

  /** Answers a server that is not connected as a member. */
  async #answer(question: Readonly<Record<string, unknown>>): Promise<object> {
    const { cluster, name } = this.#home;
    const layout = this.#layout;
    if (question['type'] === 'join') return { cluster, layout: await this.#admit(question) };
    if (question['type'] === 'layout' && question['cluster'] === cluster) {
      return (layout.number ?? 0) > Number(question['number']) ? { layout } : {};
    }
    const place = this.#servers.find((it) => it.name === name)?.place;
    return introductionOf(cluster, name, place ?? '');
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
    const { name: server } = this.#home;
    const layout = this.#layout;
    const isStaying = stayingServers(layout).includes(server);
    if (this.#store.groups.length < 2 || layout.moving !== undefined || !isStaying) return;
    const [before, now] = [this.#standings, await standingsOf(this.#store)];
    this.#standings = now;
    const next = nextTakeover({ server, before, now, serverOf: (node) => serverOf(layout, node) });
    if (next === undefined || this.#isHandingOver) return;
    this.#takingOver = this.#store.replicas.resign(next.from, [next.to]).catch(() => {});
    await this.#takingOver;
  }
}

function nodesOf(layout: StoreLayout): readonly string[] {
  return allGroups(layout).flatMap(({ nodes }) => nodes);
}
