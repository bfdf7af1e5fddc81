/**
 * Manages the peers from the main thread. It registers each peer in the directory as a name hosted
 * by the gateway's thread. It also sends the list of peers to each incarnation of that thread.
 */

import type { MessagePort } from 'node:worker_threads';
import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import type { Address, Micros } from '../../../actors/ports.js';
import { acceptTunnel, type ClientAcceptor } from '../gateway/client-tunnel.js';
import type { GatewayStats } from '../gateway/gateway.js';
import type { FromGateway, ToGateway } from '../gateway/gateway-protocol.js';
import { IdentityFile } from '../gateway/identity-file.js';
import type { ClockSample } from '../gateway/majority-clock.js';
import { isLoopback, PEER_PORT, parsePlace } from '../gateway/place.js';
import { type Answerer, STILL_STARTING } from '../gateway/questions.js';
import type { Place } from '../gateway/transport.js';
import type { Incarnation } from '../host/actor-thread.js';
import type { Registrar } from '../host/registrar.js';
import type { ActorSpec, ActorSystemOptions, ThreadOptions } from '../host/system-options.js';
import { packageVersion } from '../platform/package-version.js';
import { serverAddress } from '../router/server-address.js';
import {
  identityMismatch,
  isServerIdentity,
  type ServerIdentity,
} from '../router/server-identity.js';
import type { DataDirectory } from '../storage/directory/data-directory.js';
import { type Abortable, abortableCall } from '../support/aborted.js';
import { ConclaveError, messageOf } from '../support/errors.js';

export type ServerOptions = Pick<
  ActorSystemOptions,
  | 'server'
  | 'cluster'
  | 'settings'
  | 'stateSettings'
  | 'importsHash'
  | 'listen'
  | 'peers'
  | 'certs'
  | 'dataDir'
  | 'onServer'
  | 'onQuestion'
  | 'gatewayThread'
  | 'onEvent'
>;

interface ServersOptions extends ServerOptions {
  readonly server: string;
  readonly directory: Registrar;
  readonly data: DataDirectory | undefined;
}

/** The actor system, which runs the gateway as one of its actors. */
interface GatewayOwner {
  spawn(spec: ActorSpec & ThreadOptions): Promise<unknown>;
  close(): Promise<void>;
}

interface Waiter<Value> {
  readonly resolve: (value: Value) => void;
  readonly reject: (error: Error) => void;
}

/** The module that the gateway's thread runs. */
const GATEWAY = new URL('../gateway/gateway-entry.js', import.meta.url);
const DEAD = new ConclaveError('ACTOR_FAILED', 'the gateway to other servers has died');
const PORT_ONLY = /^:(\d{1,5})$/;
const SERVER_NAME = /^[\w-][\w.-]{0,62}$/;

/**
 * The other servers that an actor system is connected to. Get it from `ActorSystem.servers`.
 *
 * @example
 * const system = await ActorSystem.start({ server: 'a', listen: '127.0.0.1:6370' });
 * system.servers.add('b', '127.0.0.1:6371');
 * await system.servers.connected('b');
 */
export class Servers {
  /** This server's name in the directory, such as `@a`. The gateway actor has the same name. */
  readonly address: Address;
  readonly #options: ServersOptions;
  readonly #peers = new Map<string, Place | undefined>();
  readonly #connected = new Set<string>();
  /** The callers that wait for a peer or a cluster version, each with its condition. */
  readonly #waiting = new Map<Waiter<void>, () => boolean>();
  readonly #questions: Waiter<GatewayStats>[] = [];
  readonly #identity: IdentityFile | undefined;
  #hasRaiseFailed = false;
  #place: Place;
  #agreedClock: ClockSample | undefined;
  #thread: Incarnation | undefined;
  #gateway: MessagePort | undefined;
  #opening: Waiter<void> | undefined;
  #closed: ConclaveError | undefined;

  /**
   * Returns undefined for a system without a server name. Throws `USAGE` if a name or address is
   * invalid or needs certificates, and the errors of `IdentityFile`.
   */
  static of(
    options: ServerOptions,
    directory: Registrar,
    data?: DataDirectory,
  ): Servers | undefined {
    const { server } = options;
    return server === undefined ? undefined : new Servers({ ...options, server, directory, data });
  }

  private constructor(options: ServersOptions) {
    const { server, certs, listen } = options;
    this.#options = options;
    this.answerer = options.onQuestion ?? STILL_STARTING;
    this.address = serverAddress(checkedName(server));
    const everywhere = { host: certs === undefined ? '127.0.0.1' : '', port: PEER_PORT };
    const [, port] = PORT_ONLY.exec(listen ?? '') ?? [];
    if (port !== undefined) this.#place = { ...everywhere, port: Number(port) };
    else this.#place = listen === undefined ? everywhere : this.#checkedPlace(listen);
    options.directory.claimHome(this.address);
    for (const [peer, place] of Object.entries(options.peers ?? {})) this.add(peer, place);
    const { dataDir } = options;
    this.#identity = dataDir === undefined ? undefined : new IdentityFile(dataDir, server);
  }

  /** Answers questions from callers that need not be members; see `questions.ts`. */
  answerer: Answerer;

  /**
   * Takes the connections of remote clients. They are closed while it is undefined.
   *
   * @internal
   */
  acceptClient: ClientAcceptor | undefined;

  /** @internal */
  get peerNames(): Iterable<string> {
    return this.#peers.keys();
  }

  /** The port on which this server listens for its peers. */
  get port(): number {
    return this.#place.port;
  }

  /**
   * Adds a peer at `HOST:PORT`, or changes its address. This server connects to it and accepts its
   * connections. Throws `USAGE` if the name or address is invalid or needs certificates.
   */
  add(server: string, place: string): void {
    this.#add(server, place);
  }

  /**
   * Counts a server as a peer, but has no connection to it until `add` gives its address.
   *
   * @internal
   */
  hold(server: string): void {
    this.#add(server, undefined);
  }

  #add(server: string, place: string | undefined): void {
    const { directory } = this.#options;
    if (checkedName(server) === this.#options.server) {
      throw new ConclaveError('USAGE', `'${server}' is the name of this server itself`);
    }
    const where = place === undefined ? undefined : this.#checkedPlace(place);
    this.#peers.set(server, where);
    this.#connected.delete(server);
    this.#publishClock(this.#agreedClock);
    const id = directory.claim(serverAddress(server));
    if (this.#thread !== undefined) directory.place(id, this.#thread.thread, 1);
    this.#post({ type: 'add', server, place: where });
  }

  /** Removes a peer: closes its connections and refuses new ones. */
  remove(server: string): void {
    if (!this.#peers.delete(server)) return;
    this.#publishClock(this.#agreedClock);
    this.#connected.delete(server);
    this.#options.directory.release(this.#options.directory.register(serverAddress(server)));
    this.#post({ type: 'remove', server });
  }

  /**
   * Forgets a peer's disk identity, so that it is accepted with an empty or outdated data
   * directory. The caller must make sure that losing the peer's stored state, such as its votes, is
   * safe.
   */
  forget(server: string): void {
    this.#identity?.know(server, undefined);
    this.#post({ type: 'know', server, disk: undefined });
  }

  /** The id of this server's data directory, or undefined if it has none. */
  get diskId(): string | undefined {
    return this.#identity?.identity.id;
  }

  /**
   * The identity that this server presents to its peers, or undefined without a data directory.
   *
   * @internal
   */
  get diskIdentity(): ServerIdentity | undefined {
    return this.#identity?.identity;
  }

  /**
   * Whether the handshake would accept a peer that presents this disk identity.
   *
   * @internal
   */
  acceptsDisk(server: string, disk: unknown): boolean {
    return isServerIdentity(disk) && !identityMismatch(this.#identity?.known[server], disk);
  }

  /** Accepts a peer only with the data directory that has this id, replacing any earlier one. */
  expect(server: string, id: string): void {
    if (this.#identity === undefined || this.#identity.known[server]?.id === id) return;
    const disk = { id, life: 0 };
    this.#identity.know(server, disk);
    this.#post({ type: 'know', server, disk });
  }

  /** Resolves once the peer is connected in both directions. Rejects with `USAGE` or `CLOSED`. */
  connected(server: string, options?: Abortable): Promise<void> {
    return abortableCall('connected', options, () => this.#whenConnected(server));
  }

  async #whenConnected(server: string): Promise<void> {
    if (!this.#peers.has(server)) {
      throw new ConclaveError('USAGE', `there is no server '${server}' among the peers`);
    }
    if (this.#closed !== undefined) throw this.#closed;
    await this.#until(() => this.#connected.has(server));
  }

  async #until(condition: () => boolean): Promise<void> {
    if (condition()) return;
    await new Promise<void>((resolve, reject) => this.#waiting.set({ resolve, reject }, condition));
  }

  #wakeWaiters(): void {
    for (const [waiter, condition] of this.#waiting) {
      if (condition() && this.#waiting.delete(waiter)) waiter.resolve();
    }
  }

  /**
   * Irreversibly moves this server to a newer cluster version. The order matters. First the
   * data directory gets the version, so that an earlier release refuses it. Then the gateway waits
   * until each peer has stored it too, or disconnects that peer. Only then may the actors use the
   * new version. Rejects with `STORAGE` or `CLOSED`.
   *
   * @internal
   */
  async raiseVersion(version: number): Promise<void> {
    const { directory, data } = this.#options;
    if (this.#closed !== undefined) throw this.#closed;
    if (directory.clusterVersion() >= version) return;
    if (this.#storedVersion < version) data?.raiseVersion(version);
    this.#post({ type: 'useVersion', version: this.#storedVersion });
    await this.#until(() => directory.clusterVersion() >= version);
  }

  /** Returns the state and counters of the connections to each peer. */
  stats(): Promise<GatewayStats> {
    return new Promise((resolve, reject) => {
      if (this.#closed !== undefined) reject(this.#closed);
      else if (this.#gateway === undefined) reject(DEAD);
      else {
        this.#questions.push({ resolve, reject });
        this.#post({ type: 'takeStats' });
      }
    });
  }

  /**
   * Starts the gateway and resolves when it is listening. On failure, closes the system and rejects
   * with `LISTEN`, or with `INPUT` if the certificates cannot be read.
   */
  async open(system: GatewayOwner): Promise<void> {
    const listening = new Promise<void>((resolve, reject) => {
      this.#opening = { resolve, reject };
    });
    try {
      const sharedThread = this.#options.gatewayThread;
      const spawned = system.spawn({ name: this.address, module: GATEWAY, sharedThread });
      await Promise.all([listening, spawned]);
    } catch (error) {
      await system.close();
      throw error;
    }
  }

  /**
   * Called when any thread starts. If it is the gateway's thread, this configures the gateway and
   * routes the peers' names to that thread.
   */
  lived(thread: Incarnation): void {
    if (!thread.setups.some(({ name }) => name === this.address)) return;
    const { directory, cluster = 'conclave', settings = '', server, certs } = this.#options;
    this.#thread = thread;
    const gateway = thread.channel(this.address);
    this.#gateway = gateway;
    this.#publishClock(undefined);
    gateway.on('message', (message: FromGateway) => this.#handle(message));
    gateway.once('close', () => this.#ended(gateway));
    const disk = this.#identity?.identity;
    const protocol = this.#storedVersion;
    const build = { release: packageVersion(), clusterVersionMax: CLUSTER_VERSION };
    const { stateSettings, importsHash } = this.#options;
    const identity = {
      cluster,
      settings,
      stateSettings,
      importsHash,
      server,
      disk,
      protocol,
      build,
    };
    this.#post({ type: 'open', identity, place: this.#place, certs });
    // The previous gateway may have died before it confirmed a new version.
    this.#post({ type: 'useVersion', version: protocol });
    for (const [peer, known] of Object.entries(this.#identity?.known ?? {})) {
      this.#post({ type: 'know', server: peer, disk: known });
    }
    for (const [peer, place] of this.#peers) {
      const id = directory.claim(serverAddress(peer));
      directory.place(id, thread.thread, 1);
      this.#post({ type: 'add', server: peer, place });
    }
  }

  close(): void {
    this.#closed ??= new ConclaveError('CLOSED', 'the system is closed');
    for (const { reject } of this.#waiting.keys()) reject(this.#closed);
    this.#waiting.clear();
  }

  #handle(message: FromGateway): void {
    switch (message.type) {
      case 'listening':
        // If the gateway restarts, it must listen on the same port.
        this.#place = { ...this.#place, port: message.port };
        this.#opening?.resolve();
        break;
      case 'failed':
        this.#opening?.reject(new ConclaveError(message.code, message.message));
        break;
      case 'stats':
        this.#questions.shift()?.resolve(message.stats);
        break;
      case 'asked':
        void this.#answer(message.id, message.question);
        break;
      case 'tunnel':
        acceptTunnel(message.tunnel, (connection) => this.acceptClient?.(connection));
        break;
      case 'met':
        this.#met(message);
        break;
      case 'clock':
        this.#publishClock(message.agreed);
        break;
      case 'usingVersion':
        this.#publishVersion(message.version, message.at);
        break;
      case 'newerVersion':
        this.#followPeer(message.version, message.at);
        break;
      case 'warning':
        this.#warn(message);
        break;
      case 'changed':
        this.#changed(message.server, message.isConnected, message.reason);
        break;
    }
  }

  get #storedVersion(): number {
    return this.#options.data?.version ?? CLUSTER_VERSION;
  }

  /** Lets the actors use a cluster version that is stored and that the gateway has switched to. */
  #publishVersion(version: number, at: Micros): void {
    const { directory } = this.#options;
    if (version <= directory.clusterVersion()) return;
    directory.setClusterVersion(version);
    this.#wakeWaiters();
    const message = `the cluster version is now ${version}: earlier releases can no longer join`;
    this.#warn({ at, message }, 'info', { event: 'cluster_upgraded' });
  }

  /** Raises the version because a peer has. The peer keeps dialling, which retries a failure. */
  #followPeer(version: number, at: Micros): void {
    this.raiseVersion(version).catch((error: unknown) => {
      if (this.#closed !== undefined || this.#hasRaiseFailed) return;
      this.#hasRaiseFailed = true;
      this.#warn({ at, message: `cannot follow the cluster's upgrade: ${messageOf(error)}` });
    });
  }

  /**
   * Writes the agreed time to the directory, where replicas read it. A server without peers uses
   * its own clock.
   */
  #publishClock(agreed: ClockSample | undefined): void {
    this.#agreedClock = agreed;
    this.#options.directory.setClock(this.#peers.size === 0 ? 'alone' : agreed);
  }

  async #answer(id: number, question: Readonly<Record<string, unknown>>): Promise<void> {
    const answer = await this.answerer(question).catch((error) => ({ refused: messageOf(error) }));
    this.#post({ type: 'answer', id, answer });
  }

  /** Stores a peer's identity. A disk error here is only a warning, not a reason to stop. */
  #met({ server, disk, at }: Extract<FromGateway, { type: 'met' }>): void {
    try {
      this.#identity?.know(server, disk);
    } catch (error) {
      this.#warn({ at, message: messageOf(error) });
    }
  }

  /** Logs a warning for the operator. */
  #warn(
    { at, message }: { readonly at: Micros; readonly message: string },
    level: 'info' | 'warn' = 'warn',
    fields?: { readonly event: string },
  ): void {
    const line = { type: 'log', actor: this.address, level, fields } as const;
    this.#options.onEvent?.({ ...line, at, message });
  }

  #changed(server: string, isConnected: boolean, reason: string | undefined): void {
    if (isConnected) this.#connected.add(server);
    else this.#connected.delete(server);
    this.#wakeWaiters();
    this.#options.onServer?.({ server, isConnected, reason });
  }

  /** Called when the gateway's thread has died. Its supervisor may restart it. */
  #ended(gateway: MessagePort): void {
    this.#opening?.reject(DEAD);
    for (const { reject } of this.#questions.splice(0)) reject(this.#closed ?? DEAD);
    if (this.#gateway !== gateway) return;
    this.#gateway = undefined;
    if (this.#closed !== undefined) return;
    for (const server of [...this.#connected]) this.#changed(server, false, DEAD.message);
  }

  #post(message: ToGateway): void {
    this.#gateway?.postMessage(message);
  }

  /** Parses an address. Throws `USAGE` if it is not a loopback address and TLS is off. */
  #checkedPlace(text: string): Place {
    const place = parsePlace(text);
    if (this.#options.certs !== undefined || isLoopback(place.host)) return place;
    const message = `${text} is not a loopback address: set 'certs' to a folder of certificates`;
    throw new ConclaveError('USAGE', message);
  }
}

/** Returns the name if it is valid, or else throws `USAGE`. */
export function checkedName(server: string): string {
  if (SERVER_NAME.test(server)) return server;
  const message = `invalid server name '${server}': use 1 to 63 letters, digits, '.', '-' or '_'`;
  throw new ConclaveError('USAGE', message);
}
