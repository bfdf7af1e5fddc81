/**
 * The gateway connects this server's actors to other servers. A message to `counter@b` reaches the
 * gateway's thread like any message between threads. It then crosses a connection, and the gateway
 * of `b` passes it to the thread of `counter`. This is transparent to machines and actors.
 */

import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import type { Address, Envelope } from '../../../actors/ports.js';
import type { Relay } from '../host/binding.js';
import type { Notice } from '../host/notices.js';
import { serverAddress, splitAddress } from '../router/server-address.js';
import { type ServerIdentity, withTwin } from '../router/server-identity.js';
import { clearInterval, clearTimeout, setInterval, setTimeout, unixMs } from '../support/timers.js';
import type { ClientAcceptor } from './client-tunnel.js';
import type { VersionStage } from './frames.js';
import {
  answerMismatch,
  diskMismatch,
  type Hello,
  type Identity,
  type KnownPeers,
  refusalOf,
  SWITCHING,
  UNCONFIRMED,
} from './hello.js';
import { IncomingConnection } from './incoming-connection.js';
import { type ClockSample, MajorityClock } from './majority-clock.js';
import { Peer, type PeerStats } from './peer.js';
import { type Answerer, answerQuestion } from './questions.js';
import { noticeMessage, readNotice } from './remote-notices.js';
import type { Accepted, Listener, Place, Transport } from './transport.js';
import { TICK_MS } from './watch.js';

/** At shutdown, queued messages that a peer has not accepted within this time are dropped. */
const CLOSE_MS = 1_000;
/** A peer that has not announced a stage of a new cluster version after 3.5 s is disconnected. */
const SWITCH_TICKS_MAX = 10;

/** The events that the gateway reports to the main thread. */
export type GatewayEvent =
  /** A peer has become reachable, or unreachable for the given reason. */
  | {
      readonly type: 'changed';
      readonly server: string;
      readonly isConnected: boolean;
      readonly reason: string | undefined;
    }
  /** A peer has presented a new disk identity or incarnation, which must be stored. */
  | { readonly type: 'met'; readonly server: string; readonly disk: ServerIdentity }
  /** A member uses a newer cluster version. Its hellos are refused until `useVersion`. */
  | { readonly type: 'newerVersion'; readonly version: number }
  /** Every connection now leads to a peer that is ready for this version; see `useVersion`. */
  | { readonly type: 'usingVersion'; readonly version: number }
  /** The time that a majority of servers agree on may have changed. */
  | { readonly type: 'clock'; readonly agreed: ClockSample | undefined }
  /** A warning for the operator. */
  | { readonly type: 'warning'; readonly message: string };

export interface GatewayOptions {
  readonly self: Identity;
  readonly transport: Transport;
  readonly relay: Relay;
  readonly now: () => number;
  readonly report: (event: GatewayEvent) => void;
  readonly answer: Answerer;
  readonly acceptClient: ClientAcceptor;
  /** Called with each notice from a peer, and when a peer is silent or appears to have ended. */
  readonly onNotice: (notice: Notice) => void;
}

/**
 * The state of this server's connections to other servers, as returned by `Servers.stats`.
 *
 * @example
 * const { servers }: GatewayStats = await system.servers.stats();
 * console.log(servers.b.isConnected, servers.b.lanes.control.roundTripMicros);
 */
export interface GatewayStats {
  /** The state of each peer, by name. */
  readonly servers: Readonly<Record<string, PeerStats>>;
  /** The number of incoming connections that were closed without authenticating as a peer. */
  readonly strangerCount: number;
  /** The number of received messages of kinds that only another version knows. */
  readonly unknownCount: number;
}

export class Gateway implements KnownPeers {
  readonly #options: GatewayOptions;
  readonly #disks = new Map<string, ServerIdentity>();
  readonly #peers = new Map<Address, Peer>();
  readonly #incoming = new Set<IncomingConnection>();
  readonly #timer: NodeJS.Timeout;
  readonly #clock = new MajorityClock();
  #self: Identity;
  /** The progress of `useVersion`. Undefined once `usingVersion` has been reported. */
  #switch: { stage: VersionStage; ticks: number } | undefined;
  #listener: Listener | undefined;
  #isClosed = false;
  #keptAliveAt = 0;
  #rejectedCount = 0;
  #unknownCount = 0;

  constructor(options: GatewayOptions) {
    this.#options = options;
    this.#self = options.self;
    this.#timer = setInterval(() => this.#tick(), TICK_MS);
  }

  /** Starts accepting connections and resolves with the port. Rejects with `LISTEN`. */
  async listen(place: Place): Promise<number> {
    const { transport } = this.#options;
    this.#listener = await transport.listen(place, (accepted) => this.#accept(accepted));
    const { port } = this.#listener;
    if (this.#isClosed) this.#listener.close();
    return port;
  }

  has(server: string): boolean {
    return this.#peers.has(serverAddress(server));
  }

  diskOf(server: string): ServerIdentity | undefined {
    return this.#disks.get(server);
  }

  /** Sets a peer's disk identity. With undefined, the next disk that it presents is accepted. */
  know(server: string, disk: ServerIdentity | undefined): void {
    if (disk === undefined) this.#disks.delete(server);
    else this.#disks.set(server, disk);
  }

  /**
   * Adds a peer or changes its address, and starts connecting to it. A peer without an address
   * counts as a member, but has no connections.
   */
  add(server: string, place: Place | undefined): void {
    const address = serverAddress(server);
    void this.#peers.get(address)?.close();
    const { transport, now, report, onNotice } = this.#options;
    const self = () => this.#self;
    const peer = new Peer({
      self,
      transport,
      now,
      server,
      place,
      authenticate: (other) => answerMismatch(other, self(), server) ?? this.#checkDisk(other),
      onChange: (isConnected, reason) => report({ type: 'changed', server, isConnected, reason }),
      onDown: () => onNotice({ type: 'down', node: address, at: now(), isCertain: false }),
      onOverflow: this.#options.relay.onOverflow,
      onClockSample: () => this.#compareClocks(),
      onVersion: (version) => {
        if (version > this.#version) report({ type: 'newerVersion', version });
        else this.#finishSwitch();
      },
    });
    this.#peers.set(address, peer);
  }

  /**
   * Switches to a cluster version that this server has stored. The connections stay open, because
   * new handshakes and lost messages would stall writes. The gateway announces two stages. It has
   * `stored` the version at once, and is `ready` when each peer has stored it too. It reports
   * `usingVersion` only when each peer is ready, because a leader passes entries on to its own
   * peers. A peer that does not reach a stage in time is disconnected.
   */
  useVersion(protocol: number): void {
    if (protocol !== this.#self.protocol) {
      this.#self = { ...this.#self, protocol };
      this.#reconnect([...this.#peers.values()].filter((peer) => !peer.isConnected));
      this.#announce('stored');
    }
    this.#switch ??= { stage: 'stored', ticks: 0 };
    this.#finishSwitch();
  }

  /** Closes a peer's connections and refuses new ones. */
  remove(server: string): void {
    const address = serverAddress(server);
    void this.#peers.get(address)?.close();
    this.#peers.delete(address);
  }

  /** Sends a message to its receiver's server, or drops it if that server is not a peer. */
  send(message: Envelope): void {
    const to = splitAddress(message.to);
    const peer = to && this.#peers.get(to.server);
    if (to === undefined || peer === undefined) return;
    const from = splitAddress(message.from);
    // Remove this server's name from the sender's address, because the receiving gateway appends
    // it.
    const hasServerPart = from?.server === serverAddress(this.#options.self.server);
    peer.send(message, hasServerPart ? from.name : message.from, to.name);
  }

  /** Writes the queued messages now, instead of at the end of the current task. */
  flush(): void {
    for (const peer of this.#peers.values()) peer.flush();
  }

  /** Tells the peers that this server is alive, although its thread cannot read their data now. */
  keepAlive(): void {
    const now = this.#options.now();
    if (now < this.#keptAliveAt + 1000 * TICK_MS) return;
    this.#keptAliveAt = now;
    for (const peer of this.#peers.values()) peer.keepAlive();
    for (const incoming of this.#incoming) incoming.keepAlive();
  }

  /** Forwards a notice about an actor of this server to the connected peers. */
  announce(notice: Notice): void {
    const message = noticeMessage(notice);
    for (const peer of this.#peers.values()) {
      if (peer.isReachable) peer.send(message, message.from, message.to);
    }
  }

  stats(): GatewayStats {
    const servers = [...this.#peers.values()].map(
      (peer) => [peer.options.server, peer.stats()] as const,
    );
    const unknown = [...this.#incoming].map((incoming) => incoming.unknownCount);
    return {
      servers: Object.fromEntries(servers),
      strangerCount: this.#rejectedCount + this.#options.transport.rejectedCount,
      unknownCount: unknown.reduce((sum, count) => sum + count, this.#unknownCount),
    };
  }

  /** Sends the queued messages, waiting at most `CLOSE_MS`, and closes all connections. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#timer);
    this.#listener?.close();
    const peers = [...this.#peers.values()];
    const timer = setTimeout(() => {
      for (const peer of peers) peer.destroy();
    }, CLOSE_MS);
    await Promise.all(peers.map((peer) => peer.close()));
    clearTimeout(timer);
    for (const incoming of this.#incoming) incoming.destroy();
  }

  get #version(): number {
    return this.#self.protocol ?? CLUSTER_VERSION;
  }

  /** A peer announces no version if it cannot store it. */
  #finishSwitch(): void {
    const progress = this.#switch;
    if (progress === undefined) return;
    const { stage, ticks } = progress;
    const late = [...this.#peers.values()].filter((it) => it.versionAt(stage) < this.#version);
    if (late.length > 0 && ticks < SWITCH_TICKS_MAX) return;
    this.#switch = undefined;
    this.#reconnect(late);
    if (stage === 'ready') this.#options.report({ type: 'usingVersion', version: this.#version });
    else {
      this.#switch = { stage: 'ready', ticks: 0 };
      this.#announce('ready');
      this.#finishSwitch();
    }
  }

  #announce(stage: VersionStage): void {
    const protocol = this.#version;
    for (const incoming of this.#incoming) {
      // A newer version can have stricter rules for the handshake.
      const hello = incoming.hello && { ...incoming.hello, protocol };
      if (hello && !refusalOf(hello, this.#self, this)) incoming.announceVersion(protocol, stage);
    }
  }

  /** Closes the peers' connections in both directions, and dials with the current version. */
  #reconnect(peers: readonly Peer[]): void {
    for (const { options } of peers) this.add(options.server, options.place);
  }

  #accept(accepted: Accepted): IncomingConnection {
    const { relay } = this.#options;
    const self = () => this.#self;
    const { connection } = accepted;
    const incoming: IncomingConnection = new IncomingConnection({
      connection,
      self,
      authenticate: (hello) =>
        accepted.refusal ??
        refusalOf(hello, self(), this) ??
        this.#checkCaller(hello, accepted) ??
        this.#checkDisk(hello) ??
        this.#checkVersion(hello),
      asked: (question) => {
        const { refusal } = accepted;
        const refuse = () => Promise.reject(new Error(refusal));
        const answerer = refusal === undefined ? this.#options.answer : refuse;
        answerQuestion(connection, question, answerer);
      },
      acceptClient: () => {
        const refusal = accepted.admitClient ? accepted.admitClient() : accepted.refusal;
        return refusal ?? this.#options.acceptClient(connection);
      },
      welcomed: () => {
        accepted.welcomed?.();
        this.#peerOf(incoming)?.addIncoming(incoming);
      },
      deliver: (server, message) => this.#deliver(serverAddress(server), message),
      delivered: () => relay.flush(),
      closed: (wasUnauthenticated) => this.#closed(incoming, wasUnauthenticated),
    });
    this.#incoming.add(incoming);
    return incoming;
  }

  #deliver(server: Address, message: Envelope): void {
    const { relay, now, onNotice } = this.#options;
    if (message.kind !== 'notice') {
      relay.forward(server, message);
      return;
    }
    const notice = readNotice(message.payload, server, now());
    if (notice !== undefined) onNotice(notice);
  }

  /** Records a peer's disk identity, or returns a reason if it conflicts with the known one. */
  #checkDisk(other: Identity): string | undefined {
    const { server, disk } = other;
    const mismatch = diskMismatch(other, this);
    const known = this.#disks.get(server);
    const hasChanged = disk !== undefined && (disk.id !== known?.id || disk.life !== known.life);
    if (mismatch !== undefined || !hasChanged) return mismatch;
    this.#remember(server, disk);
    return undefined;
  }

  #checkVersion({ protocol }: Hello): string | undefined {
    if (protocol === this.#version) return this.#switch?.stage === 'stored' ? SWITCHING : undefined;
    this.#options.report({ type: 'newerVersion', version: protocol });
    return SWITCHING;
  }

  #remember(server: string, disk: ServerIdentity): void {
    this.#disks.set(server, disk);
    this.#options.report({ type: 'met', server, disk });
  }

  /** Returns a reason if the caller cannot be the peer that it claims to be. */
  #checkCaller({ server, instance, disk }: Identity, accepted: Accepted): string | undefined {
    const peer = this.#peers.get(serverAddress(server)) as Peer;
    const { place } = peer.options;
    if (place === undefined) return UNCONFIRMED;
    // Record a copy even if it runs on another host. It could otherwise later pass as a server that
    // has moved there.
    if (!peer.hasOther(instance)) return accepted.checkHost(place.host);
    peer.suspectDuplicate(() => {
      const known = this.#disks.get(server);
      if (known !== undefined && disk !== undefined) this.#remember(server, withTwin(known, disk));
    });
    return `another server '${server}' is connected: give each server a unique name`;
  }

  #closed(incoming: IncomingConnection, wasUnauthenticated: boolean): void {
    this.#incoming.delete(incoming);
    this.#unknownCount += incoming.unknownCount;
    if (wasUnauthenticated) this.#rejectedCount++;
    else this.#peerOf(incoming)?.removeIncoming(incoming);
  }

  #peerOf({ hello }: IncomingConnection): Peer | undefined {
    return hello && this.#peers.get(serverAddress(hello.server));
  }

  #tick(): void {
    for (const [node, peer] of this.#peers) {
      peer.tick();
      const { silentTicks } = peer;
      if (silentTicks === undefined) continue;
      this.#options.onNotice({ type: 'suspect', node, silentMicros: 1000 * TICK_MS * silentTicks });
    }
    for (const incoming of this.#incoming) incoming.tick(this.#peerOf(incoming)?.controlBytes);
    if (this.#switch !== undefined) this.#switch.ticks++;
    this.#finishSwitch();
    this.#compareClocks();
  }

  #compareClocks(): void {
    if (this.#peers.size === 0) return;
    const { now, report } = this.#options;
    const [before, unixMicros, after] = [now(), unixMs() * 1000, now()];
    const own = { epochMicros: unixMicros - before, errorMicros: after - before + 1000 };
    const others = [...this.#peers.values()].flatMap((peer) => peer.clock ?? []);
    const old = this.#clock.agreed;
    const warning = this.#clock.compare(own, others, 1 + this.#peers.size, after);
    const { agreed } = this.#clock;
    if (agreed !== old || warning !== undefined) report({ type: 'clock', agreed });
    if (warning !== undefined) report({ type: 'warning', message: warning });
  }
}
