/**
 * A store whose replicas run in other processes. It runs the usual client in the caller's thread,
 * and sends that client's messages through a server; see `ServerConnector`. It starts no thread.
 */
import type { Envelope } from '../../../actors/ports.js';
import { ConclaveError, messageOf, usage } from '../../runtime/support/errors.js';
import { type CallingEndpoint, RsmEndpoint } from '../clients/rsm-endpoint.js';
import type { ReplicaHealth } from '../replicas/replica-health.js';
import type { CapacityCheck } from '../replicas/shortage.js';
import type { ShutdownSteps, Store } from '../store.js';
import type { StoreAccess } from '../store-access.js';
import type { StoreClient } from '../topology/topology.js';
import type { RelayedCall, ServerStatus } from './client-protocol.js';
import type { RemotePorts } from './remote-ports.js';
import { type ConnectorOptions, ServerConnector } from './server-connector.js';

const NO_REPLY = new ConclaveError('TIMEOUT', 'the replica did not reply');

export interface RemoteOptions extends ConnectorOptions {
  /** Without TLS, a handshake is quick enough that a new lease need not wait for a spare. */
  readonly usesTls?: boolean;
  /** Called when the connection is lost. Resolves with a store if this process has started one. */
  takeOver?(signal: AbortSignal): Promise<Store | undefined>;
}

export class RemoteStore implements StoreAccess {
  readonly #options: RemoteOptions;
  readonly #ports: RemotePorts;
  readonly #connector: ServerConnector;
  readonly #clients = new Set<RsmEndpoint>();
  readonly #listeners: { notified(ticket: string): void; rerouted(): void }[] = [];
  readonly #leaseHolders: (() => boolean)[] = [];
  readonly #healthUsers: ((health: ReplicaHealth) => void)[] = [];
  readonly #shutdownSteps: ShutdownSteps[] = [];
  #isDisconnected = false;
  #closeReason: ConclaveError | undefined;
  /** Set by the first connection, before the store is used. */
  #status!: ServerStatus;
  #shortage: ServerStatus['shortages'][number] | undefined;
  #owned: Store | undefined;
  /** The latest attempt to start the replicas in this process. */
  #takeover: { readonly abort: AbortController; readonly ended: Promise<void> } | undefined;
  #closing: Promise<void> | undefined;

  constructor(options: RemoteOptions, ports: RemotePorts) {
    this.#options = options;
    this.#ports = ports;
    this.#connector = new ServerConnector(options, ports, {
      status: (status) => this.#setStatus(status),
      notified: (ticket) => {
        for (const listener of this.#listeners) listener.notified(ticket);
      },
      rerouted: () => {
        for (const { client } of this.#clients) client.searchNow();
        for (const listener of this.#listeners) listener.rerouted();
      },
      expectsNotifications: () => this.#listeners.length > 0,
      holdsLease: () => this.#leaseHolders.some((holdsLease) => holdsLease()),
      takeOver: (done) => this.#tryTakeover(done),
      failed: (error) => this.#fail(error),
    });
  }

  /**
   * Tries each unconnected server once, until one accepts. After a success, the store stays
   * connected until it is closed. Resolves with `REFUSED` if every server has refused for good, or
   * with `UNREACHABLE`.
   */
  connect(signal: AbortSignal | undefined): Promise<ConclaveError | undefined> {
    return this.#connector.connectUntil(signal);
  }

  /** The callback form of `connect`. */
  tryServers(done: (failure?: ConclaveError) => void): void {
    this.#connector.connect(done);
  }

  get closeReason(): ConclaveError | undefined {
    return this.#closeReason;
  }

  get isConnected(): boolean {
    return this.#closing === undefined && this.#connector.pool.primary !== undefined;
  }

  get shards(): number {
    return this.#connector.welcome.shards;
  }

  get cluster(): string {
    return this.#connector.welcome.cluster;
  }

  get isCluster(): boolean {
    return this.cluster !== '';
  }

  get sessionTtlMicros(): number {
    return this.#connector.welcome.sessionTtlMicros;
  }

  clusterVersion(): number {
    return this.#status.clusterVersion;
  }

  readonly assertCapacity: CapacityCheck = (shardOf): void => {
    for (const { code, message } of this.#status.shortages) throw new ConclaveError(code, message);
    if (shardOf === undefined) return;
    for (const { message, shards } of this.#status.fullShards) {
      if (shards.includes(shardOf(this.shards))) throw new ConclaveError('DISK_FULL', message);
    }
  };

  readonly lastShortage = (): ConclaveError | undefined =>
    this.#shortage && new ConclaveError(this.#shortage.code, this.#shortage.message);

  listen(_name: string, notified: (ticket: string) => void, rerouted = (): void => {}): string {
    this.#listeners.push({ notified, rerouted });
    return this.#connector.welcome.address;
  }

  addLeaseHolder(holdsLease: () => boolean): void {
    this.#leaseHolders.push(holdsLease);
  }

  readonly prepareSpare = (timeoutMs: number): Promise<void> | undefined => {
    const { spares } = this.#connector;
    // Even a resolved promise would let the caller's next request overtake its `keepAlive`.
    if (!this.#options.usesTls || !spares.isFirstAttemptDue) return undefined;
    return new Promise((resolve) => spares.prepare(timeoutMs, resolve));
  };

  client(): StoreClient {
    const { isSharded, sessionTtlMicros } = this.#connector.welcome;
    const { pool } = this.#connector;
    const { loop } = this.#ports;
    const endpoint: CallingEndpoint = {
      call: ({ to, kind, payload, timeoutMs = 0 }, { resolve, reject }) => {
        const call = { to, kind, payload, timeoutMs: Math.ceil(timeoutMs) } as RelayedCall;
        pool.connectionTo(to)?.call(call, (reply) => {
          if (reply === undefined) reject(NO_REPLY);
          else resolve({ from: to, payload: reply } as Envelope);
        });
      },
      close: () => this.#clients.delete(client),
      nodeDied: () => {},
      openCount: 0,
    };
    const isDead = (node: string): boolean => pool.connectionTo(node)?.listener === undefined;
    const { nodes } = this.#status;
    const options = { nodes, sessionTtlMicros, isDead, loop, reportsElections: true };
    const client = new RsmEndpoint(endpoint, () => Math.floor(1000 * loop.elapsedMs()), options);
    this.#clients.add(client);
    if (this.#isDisconnected || this.#closeReason) client.close(this.#closeReason);
    return { shard: (it) => (isSharded ? client.shard(it) : client), close: () => client.close() };
  }

  local(): Store {
    if (this.#owned !== undefined) return this.#owned;
    throw usage(
      'a client cannot control or back up the replicas: do that in the process that runs them',
    );
  }

  withHealth(use: (health: ReplicaHealth) => void): void {
    this.#healthUsers.push(use);
  }

  onClose(steps: ShutdownSteps): void {
    this.#shutdownSteps.push(steps);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** The synchronous step of `close`. It fails the pending requests, and closes the connections. */
  disconnect(): void {
    for (const client of this.#clients) client.close();
    this.#isDisconnected = true;
    this.#connector.close();
  }

  async #close(): Promise<void> {
    await Promise.all(this.#shutdownSteps.map((it) => it.beforeHandOver?.()));
    this.disconnect();
    this.#takeover?.abort.abort();
    await this.#takeover?.ended;
    await Promise.all([
      this.#owned?.close(),
      ...this.#shutdownSteps.map((it) => it.afterHandOver?.()),
    ]);
  }

  #setStatus(status: ServerStatus): void {
    const hasMoved = status.nodes.join() !== this.#status?.nodes.join();
    this.#status = status;
    this.#shortage = status.shortages[0] ?? this.#shortage;
    if (hasMoved) for (const client of this.#clients) client.moveTo(status.nodes);
  }

  #tryTakeover(done: (hasStarted: boolean) => void): void {
    if (this.#options.takeOver === undefined || this.#owned || this.#closing) {
      done(false);
      return;
    }
    const abort = new AbortController();
    const ended = this.#takeOver(abort.signal).then(done, (error) => this.#fail(error));
    this.#takeover = { abort, ended };
  }

  /** Returns true if this process has just started the replicas. */
  async #takeOver(signal: AbortSignal): Promise<boolean> {
    this.#owned = await this.#options.takeOver?.(signal);
    if (this.#owned === undefined) return false;
    for (const use of this.#healthUsers) use(this.#owned.replicas.health);
    this.#owned.stopped.finally(() => this.close()).catch(() => {});
    return true;
  }

  #fail(error: unknown): void {
    if (this.#closing !== undefined) return;
    const message = messageOf(error);
    this.#ports.warn('CLOSED', `the client cannot use the store any more, and closes: ${message}`);
    this.#closeReason =
      error instanceof ConclaveError ? error : new ConclaveError('CLOSED', message);
    // No server would confirm the release of a lock or a lease, so the calls fail first.
    for (const client of this.#clients) client.close(this.#closeReason);
    this.close().catch(() => {});
  }
}
