/**
 * The servers that a store is on, as one of them sees them: lets others join, tells its replicas
 * and clients who can be reached, and spreads replicas. That does the server with the controller's
 * leader, one replica at a time; what it has begun stands in the layout, so the next leader's goes
 * on with it.
 */

import { ConclaveError, hasCode, usage } from '../errors.js';
import { introductionOf } from '../founding/introduction.js';
import { certificateEnd } from '../founding/join-check.js';
import type { Endpoint } from '../host/endpoint.js';
import type { ServerEvent } from '../host/system-options.js';
import { serverAddress } from '../router/server-address.js';
import { clearTimeout, performance, setTimeout, sleep } from '../timers.js';
import { type Standing, standingsOf, whyUnserved } from './group-standing.js';
import type { Home } from './home.js';
import { nextTakeover } from './leader-rule.js';
import { LOOK_MS, ReachWatch } from './reach-watch.js';
import { finishMove } from './replica-move.js';
import { linkReport, type MeasuredServer, type ServerReport } from './server-report.js';
import type { ShardedSystem } from './sharded-system.js';
import { nextMove } from './spread-rule.js';
import {
  addressOf,
  allGroups,
  groupOf,
  type StoreLayout,
  type StoreServer,
  serverOf,
  stayingServers,
  withNewNode,
} from './store-layout.js';
import {
  assertQuorums,
  isNeeded,
  knownServer,
  nodesOn,
  withDiskBack,
  withLeaving,
  withLostDisk,
  withoutServer,
  withServer,
} from './store-servers.js';

export type { ServerReport };

/** Has that name on each server. */
const ENDPOINT = 'fleet';
const SPREAD_MS = 1_000;
const AGAIN_MS = 100;

export class Fleet {
  /** Called when a replica of another server can be reached, or cannot any more. */
  onTurned: (node: string, isAlive: boolean) => void = () => {};
  /** Called with the reason while this server is cut off; see `ReachWatch`. */
  onCutOff: (why: string | undefined) => void = () => {};
  readonly #store: ShardedSystem;
  readonly #reach: ReachWatch;
  readonly #home: Home;
  readonly #connected = new Set<string>();
  readonly #missed = new Set<string>();
  /** Other servers ask here for the layout. */
  readonly #endpoint: Endpoint;
  #known: readonly StoreServer[];
  #nodes: readonly string[];
  #timer: NodeJS.Timeout | undefined;
  #reachTimer: NodeJS.Timeout | undefined;
  #standings: readonly Standing[] = [];
  #takingOver: Promise<void> | undefined;
  #isHandingOver = false;
  #isClosed = false;

  constructor(store: ShardedSystem, home: Home, electionMs: number) {
    this.#store = store;
    this.#home = home;
    this.#known = home.members;
    this.#nodes = store.nodes;
    this.#expectDisks();
    this.#reach = new ReachWatch({
      isAnyAway: () => this.#known.some(({ name }) => !this.#isThere(name)),
      whyUnserved: () => whyUnserved(store),
      electionMs,
      tell: (why) => this.onCutOff(why),
    });
    store.system.servers.answerer = (question) => this.#answer(question);
    this.#endpoint = store.system.endpoint(ENDPOINT);
    this.#endpoint.onMessage = (message) => {
      const payload = new TextEncoder().encode(JSON.stringify(this.#layout));
      this.#endpoint.reply(message, { kind: 'custom', payload });
    };
  }

  /** Another server can be reached, or cannot, and with it its replicas. */
  hear({ server, isConnected, reason }: ServerEvent): void {
    const message = isConnected ? 'is connected' : `cannot be reached: ${reason}`;
    // Who has been warned is told the end of it, too.
    const level = isConnected && !this.#missed.delete(server) ? 'info' : 'warn';
    if (!isConnected) this.#missed.add(server);
    this.#store.hear(this.#store.warning(`server ${server}`, message, level));
    if (isConnected) {
      this.#connected.add(server);
      void this.#learnFrom(server);
    } else this.#connected.delete(server);
    for (const node of nodesOn(this.#layout, server)) {
      if (isConnected) void this.#awaitReplica(server, node);
      else this.#turn(node, false);
    }
  }

  /**
   * Has other servers take over what replicas here lead, as far as that can be at once: whoever
   * stops then interrupts nobody.
   */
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

  /** The store serves: from now on others may join it. */
  async begin(): Promise<void> {
    const { name, members } = this.#home;
    await this.#store.placement.change((layout) => {
      // A store that began on one server is the first of its cluster.
      return layout.servers === undefined ? { ...layout, servers: members, origin: name } : layout;
    });
    if (this.#layout.origin !== undefined) await this.#store.admin.readdress();
    void this.#spread();
    void this.#watchReach();
  }

  /** The layout is another one. */
  changed(): void {
    const { servers } = this.#store.system;
    const { servers: now = this.#known } = this.#layout;
    for (const { name, place } of now.filter((it) => it.name !== this.#home.name)) {
      const before = this.#known.find((it) => it.name === name);
      if (before?.place === place) continue;
      servers.add(name, place);
      this.#connected.delete(name);
    }
    for (const { name } of this.#known) {
      if (name === this.#home.name || now.some((it) => it.name === name)) continue;
      servers.remove(name);
      this.#connected.delete(name);
    }
    this.#known = now;
    this.#expectDisks();
    const { nodes } = this.#store;
    // A client that has been idle knows only those that are gone, and would wait for each of them.
    for (const node of this.#nodes) if (!nodes.includes(node)) this.#turn(node, false);
    this.#nodes = nodes;
  }

  /** All servers, in the order in which they came. */
  report(): readonly ServerReport[] {
    return this.#known.map(({ name, place, isLeaving = false }) => ({
      server: name,
      place,
      isConnected: this.#isThere(name),
      isLeaving,
      isNeeded: isNeeded(this.#layout, name),
      replicas: nodesOn(this.#layout, name),
    }));
  }

  /** The same, with how the connections to each fare. */
  async measure(): Promise<readonly MeasuredServer[]> {
    const { name, certs } = this.#home;
    const { servers } = await this.#store.system.servers.stats();
    return this.report().map((it) => ({
      ...it,
      ...linkReport(servers[it.server]),
      certificateEnd: it.server === name && certs !== undefined ? certificateEnd(certs) : null,
    }));
  }

  /**
   * Gives a server's replicas to others; resolves when it has none. Rejects with `USAGE`, and with
   * `CLOSED` when this server stops before: the others go on with it.
   */
  async drain(name: string): Promise<void> {
    const isThere = (server: string): boolean => this.#isThere(server);
    assertQuorums(this.#layout, name, isThere);
    await this.#store.placement.change((layout) => withLeaving(layout, name, isThere));
    while (nodesOn(this.#layout, name).length > 0) {
      if (this.#isClosed) throw new ConclaveError('CLOSED', 'this server stops: ask another one');
      await sleep(AGAIN_MS);
    }
  }

  /** A server that has no replicas is let in no more. Rejects with `USAGE`. */
  async remove(name: string): Promise<void> {
    this.#assertOther(name);
    await this.#store.placement.change((layout) => withoutServer(layout, name));
  }

  /**
   * Another server takes the place of one; the same name: it begins anew with an empty data
   * directory. Rejects with `USAGE`.
   */
  async replace(old: string, by: string): Promise<void> {
    const { isLeaving = false } = knownServer(this.#layout, by);
    if (old !== by) {
      this.#assertOther(old);
      if (isLeaving || !this.#isThere(by)) {
        throw usage(`'${by}' ${isLeaving ? 'leaves' : 'is away'}: it can take nobody's place`);
      }
      await this.drain(old);
      await this.remove(old);
      return;
    }
    if (this.#isThere(old)) throw usage(`'${old}' is running, with its data: stop it first`);
    assertQuorums(this.#layout, old, (server) => this.#isThere(server));
    await this.#store.placement.change((layout) => withLostDisk(layout, old));
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    clearTimeout(this.#reachTimer);
  }

  get #layout(): StoreLayout {
    return this.#store.placement.current;
  }

  #isThere(server: string): boolean {
    return server === this.#home.name || this.#connected.has(server);
  }

  #assertOther(name: string): void {
    if (name === this.#home.name) throw usage(`'${name}' is this server: ask another one`);
  }

  /**
   * The layout says which disk is a server's, whichever had its name before. One that begins anew
   * is known by its old disk until it comes with another: an old copy would be let in meanwhile.
   */
  #expectDisks(): void {
    for (const { name, disk } of this.#known) {
      if (name !== this.#home.name && disk !== null) this.#store.system.servers.expect(name, disk);
    }
  }

  /** This server was given up for lost, and has its disk: no other may come in its name. */
  async #claimDisk(): Promise<void> {
    const { name } = this.#home;
    const { diskId } = this.#store.system.servers;
    if (diskId === undefined || withDiskBack(this.#layout, name, diskId) === this.#layout) return;
    await this.#store.placement.change((layout) => withDiskBack(layout, name, diskId));
  }

  async #watchReach(): Promise<void> {
    await this.#reach.look(performance.now());
    if (!this.#isClosed) this.#reachTimer = setTimeout(() => void this.#watchReach(), LOOK_MS);
  }

  /**
   * Whoever was away may know none of the controller's replicas any more: they were replaced
   * meanwhile. So it is told by the first server that it reaches.
   */
  async #learnFrom(server: string): Promise<void> {
    const to = ENDPOINT + serverAddress(server);
    const request = { to, kind: 'custom', payload: new Uint8Array() } as const;
    while (this.#connected.has(server) && !this.#isClosed) {
      try {
        const { payload } = await this.#endpoint.request(request);
        this.#store.placement.learn(JSON.parse(new TextDecoder().decode(payload)) as StoreLayout);
        return;
      } catch (error) {
        if (hasCode(error, 'CLOSED')) return;
        // It has just begun, perhaps.
        await sleep(AGAIN_MS);
      }
    }
  }

  /**
   * A server is connected before its replicas have booted, and what is sent to them until then is
   * lost: a client in search of a leader would wait there for its whole time-out. So a replica is
   * taken for dead until it has answered.
   */
  async #awaitReplica(server: string, node: string): Promise<void> {
    const { replicas } = this.#store;
    const isAwaited = () => !this.#isClosed && this.#connected.has(server) && replicas.isDead(node);
    while (isAwaited() && nodesOn(this.#layout, server).includes(node)) {
      replicas.status(node).then(
        () => isAwaited() && this.#turn(node, true),
        () => {},
      );
      await sleep(AGAIN_MS);
    }
  }

  #turn(node: string, isAlive: boolean): void {
    this.#store.replicas.turned(node, isAlive);
    this.onTurned(addressOf(this.#layout, node), isAlive);
  }

  /** To whoever is no member yet. */
  async #answer(question: Readonly<Record<string, unknown>>): Promise<object> {
    const { cluster, name } = this.#home;
    const own = this.#known.find((it) => it.name === name);
    if (question['type'] !== 'join') return introductionOf(cluster, name, own?.place ?? '');
    const { name: other, place, disk } = question;
    if (typeof other !== 'string' || typeof place !== 'string' || typeof disk !== 'string') {
      throw usage('whoever joins says its name, its place and its disk');
    }
    const { placement } = this.#store;
    const admit = (layout: StoreLayout) => withServer(layout, { name: other, place, disk });
    // A refusal needs no majority, which may be just what has lost its disks.
    admit(placement.current);
    await placement.change(admit);
    return { cluster, layout: placement.current };
  }

  async #spread(): Promise<void> {
    if (this.#isClosed) return;
    try {
      await this.#claimDisk();
      if (await this.#isInCharge()) await this.#moveNext();
      await this.#takeShare();
    } catch {
      // A server or a majority is away; the layout says where to go on.
    }
    if (!this.#isClosed) this.#timer = setTimeout(() => void this.#spread(), SPREAD_MS);
  }

  /** Takes over a group from a server that leads too many. */
  async #takeShare(): Promise<void> {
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

  /** The controller's leader is here. */
  async #isInCharge(): Promise<boolean> {
    const { isHere, replicas, controllers } = this.#store;
    const own = controllers.filter((node) => isHere(node) && !replicas.isDead(node));
    const said = await Promise.allSettled(own.map((node) => replicas.status(node)));
    return said.some((it) => it.status === 'fulfilled' && it.value.isLeader);
  }

  async #moveNext(): Promise<void> {
    await this.#store.placement.change((layout) => this.#begun(layout));
    await finishMove(this.#store);
  }

  #begun(layout: StoreLayout): StoreLayout {
    if (layout.moving !== undefined) return layout;
    const wanted = nextMove(layout, (server) => this.#isThere(server));
    if (wanted === undefined) return layout;
    const { gid, from, server } = wanted;
    const next = withNewNode(layout, gid, server);
    const to = groupOf(next, gid)?.nodes.at(-1) ?? '';
    return { ...next, moving: { gid, from, to } };
  }
}
