/**
 * A store whose replicas run in other processes. It runs the usual client in the caller's thread,
 * and sends that client's messages through a server; see `ServerPool`. It starts no thread.
 */
import { randomUUID } from 'node:crypto';
import type { ClientRole } from '../../../actors/client-address.js';
import type { Envelope } from '../../../actors/ports.js';
import { placeText } from '../../runtime/gateway/place.js';
import type { Place, Transport } from '../../runtime/gateway/transport.js';
import { elapsedMs } from '../../runtime/host/clock.js';
import { onAbort } from '../../runtime/support/aborted.js';
import { ConclaveError, hasCode, messageOf, usage } from '../../runtime/support/errors.js';
import { sleep } from '../../runtime/support/timers.js';
import { type CallingEndpoint, RsmEndpoint } from '../clients/rsm-endpoint.js';
import type { ReplicaHealth } from '../replicas/replica-health.js';
import type { ShutdownSteps, Store } from '../store.js';
import type { StoreAccess } from '../store-access.js';
import type { StoreClient } from '../topology/topology.js';
import {
  CLIENT_PROTOCOL,
  type RelayedCall,
  type ServerStatus,
  type Welcome,
} from './client-protocol.js';
import { type ForeignServer, whyReplaced } from './replaced-cluster.js';
import { ServerConnection } from './server-connection.js';
import { type PooledServer, ServerPool } from './server-pool.js';

export const CONNECT_TIMEOUT_MS = 10_000;
const BACKOFF_MS = { min: 20, max: 500 };
/** While a group is unserved, the client looks for further servers at about this interval. */
const SEARCH_MS = 2_000;
const NO_REPLY = new ConclaveError('TIMEOUT', 'the replica did not reply');

/** A server to try. Only an attach port has a `token` and a `proof`. */
export interface Candidate extends Place {
  readonly token?: string;
  readonly proof?: string;
}

export interface RemoteOptions {
  readonly content: string;
  readonly role: ClientRole;
  readonly transport: Transport;
  /** The servers for one round of attempts, in order. `members` are the last known addresses. */
  candidates(members: readonly string[]): readonly Candidate[];
  /** Called when the connection is lost. Resolves with a store if this process has started one. */
  takeOver?(signal: AbortSignal): Promise<Store | undefined>;
}

export class RemoteStore implements StoreAccess {
  readonly #options: RemoteOptions;
  /** Proves to each server that this is the same client. */
  readonly #secret = randomUUID();
  readonly #clients = new Set<RsmEndpoint>();
  readonly #listeners: ((ticket: string) => void)[] = [];
  readonly #healthUsers: ((health: ReplicaHealth) => void)[] = [];
  readonly #shutdownSteps: ShutdownSteps[] = [];
  readonly #closed = new AbortController();
  readonly #pool = new ServerPool();
  /** Aborted to wake `#stayConnected`. */
  #wake = new AbortController();
  /** Whether the client has last reached a server at that server's own address. */
  #usesMemberAddresses = false;
  #closeReason: ConclaveError | undefined;
  /** These two are set by the first connection, before the store is used. */
  #welcome!: Welcome;
  #status!: ServerStatus;
  #shortage: ServerStatus['shortages'][number] | undefined;
  #owned: Store | undefined;
  #reconnecting: Promise<void> | undefined;
  #closing: Promise<void> | undefined;

  constructor(options: RemoteOptions) {
    this.#options = options;
  }

  /**
   * Tries each unconnected server once, until one accepts. After a success, the store stays
   * connected until it is closed. Resolves with `REFUSED` if every server has refused for good, or
   * with `UNREACHABLE`. Rejects if the client's cluster has been replaced.
   */
  async connect(signal: AbortSignal | undefined): Promise<ConclaveError | undefined> {
    const failures: string[] = [];
    const foreign: ForeignServer[] = [];
    const candidates = this.#options.candidates(this.#status?.members ?? []);
    let refusals = 0;
    for (const candidate of candidates.filter((it) => !this.#pool.has(placeText(it)))) {
      if (signal?.aborted || this.#pool.isSufficient) break;
      try {
        await this.#dial(candidate, signal, (server) => foreign.push(server));
        this.#reconnecting ??= this.#stayConnected().catch((error) => this.#fail(error));
        return undefined;
      } catch (error) {
        if (hasCode(error, 'REFUSED')) refusals++;
        failures.push(`${placeText(candidate)}: ${messageOf(error)}`);
      }
    }
    if (foreign.length > 0) this.#assertNotReplaced(candidates.map(placeText), foreign);
    const isRefused = foreign.length > 0 || (refusals > 0 && refusals === failures.length);
    const code = isRefused ? 'REFUSED' : 'UNREACHABLE';
    return new ConclaveError(code, `cannot connect to the store (${failures.join('; ')})`);
  }

  get closeReason(): ConclaveError | undefined {
    return this.#closeReason;
  }

  get shards(): number {
    return this.#welcome.shards;
  }

  get cluster(): string {
    return this.#welcome.cluster;
  }

  get isCluster(): boolean {
    return this.cluster !== '';
  }

  get sessionTtlMicros(): number {
    return this.#welcome.sessionTtlMicros;
  }

  clusterVersion(): number {
    return this.#status.clusterVersion;
  }

  readonly assertCapacity = (): void => {
    for (const { code, message } of this.#status.shortages) throw new ConclaveError(code, message);
  };

  readonly lastShortage = (): ConclaveError | undefined =>
    this.#shortage && new ConclaveError(this.#shortage.code, this.#shortage.message);

  listen(_name: string, listener: (ticket: string) => void): string {
    this.#listeners.push(listener);
    return this.#welcome.address;
  }

  client(): StoreClient {
    const { isSharded, sessionTtlMicros } = this.#welcome;
    const endpoint: CallingEndpoint = {
      call: ({ to, kind, payload, timeoutMs = 0 }, { resolve, reject }) => {
        const call = { to, kind, payload, timeoutMs: Math.ceil(timeoutMs) } as RelayedCall;
        this.#pool.connectionTo(to)?.call(call, (reply) => {
          if (reply === undefined) reject(NO_REPLY);
          else resolve({ from: to, payload: reply } as Envelope);
        });
      },
      close: () => this.#clients.delete(client),
      nodeDied: () => {},
      openCount: 0,
    };
    const isDead = (node: string): boolean => this.#pool.connectionTo(node)?.listener === undefined;
    const options = { nodes: this.#status.nodes, sessionTtlMicros, isDead };
    const client = new RsmEndpoint(endpoint, () => Math.floor(1000 * elapsedMs()), options);
    this.#clients.add(client);
    if (this.#closed.signal.aborted || this.#closeReason) client.close(this.#closeReason);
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

  async #close(): Promise<void> {
    await Promise.all(this.#shutdownSteps.map((it) => it.beforeHandOver?.()));
    for (const client of this.#clients) client.close();
    this.#closed.abort();
    this.#wake.abort();
    this.#pool.close();
    await this.#reconnecting;
    await Promise.all([
      this.#owned?.close(),
      ...this.#shutdownSteps.map((it) => it.afterHandOver?.()),
    ]);
  }

  async #dial(
    candidate: Candidate,
    signal: AbortSignal | undefined,
    onForeign: (server: ForeignServer) => void,
  ): Promise<void> {
    const { transport, role, content } = this.#options;
    const { token = '', proof = '' } = candidate;
    const place = placeText(candidate);
    const secret = this.#secret;
    const hello = { protocol: CLIENT_PROTOCOL, role, secret, token, routesByGroup: true };
    const connection = new ServerConnection(transport, candidate, { type: 'hello', ...hello });
    const unsubscribe = onAbort(signal, () => connection.close('it did not answer in time'));
    const { welcome, status } = await connection.welcomed.finally(unsubscribe);
    const { cluster } = welcome;
    if (welcome.proof !== proof) connection.close('it does not own the data directory');
    else if (cluster !== (this.#welcome?.cluster ?? cluster)) {
      onForeign({ place, cluster, restoredFrom: status.restoredFrom });
      connection.close(`it belongs to cluster ${cluster}, not ${this.cluster}`, true);
    } else if (welcome.content !== content) connection.close(otherContent(welcome), true);
    else if (signal?.aborted) connection.close();
    else {
      this.#welcome = welcome;
      this.#usesMemberAddresses = status.members.includes(place);
      return this.#use({ place, connection, status });
    }
    throw await connection.ended;
  }

  #use(server: PooledServer): void {
    const update = (status: ServerStatus): void => {
      const wasSufficient = this.#pool.isSufficient;
      server.status = status;
      this.#pool.update(server);
      if (server === this.#pool.primary) this.#setStatus(status);
      if (wasSufficient && !this.#pool.isSufficient) this.#wake.abort();
    };
    server.connection.listener = {
      status: update,
      notified: (ticket) => {
        for (const listener of this.#listeners) listener(ticket);
      },
    };
    void server.connection.ended.then((cause) => {
      this.#pool.remove(server);
      // The client would send the refused request again, to every server.
      if (cause.code === 'REFUSED') this.#fail(cause);
      else this.#wake.abort();
    });
    update(server.status);
  }

  #assertNotReplaced(candidates: readonly string[], foreign: readonly ForeignServer[]): void {
    if (this.#pool.primary !== undefined) return;
    const { members } = this.#status;
    // Behind NAT, the servers' own addresses may lead to unrelated machines.
    const given = candidates.filter((it) => !members.includes(it));
    const reason = whyReplaced(this.cluster, this.#usesMemberAddresses ? members : given, foreign);
    if (reason !== undefined) throw new ConclaveError('REFUSED', reason);
  }

  #setStatus(status: ServerStatus): void {
    const hasMoved = status.nodes.join() !== this.#status?.nodes.join();
    this.#status = status;
    this.#shortage = status.shortages[0] ?? this.#shortage;
    if (hasMoved) for (const client of this.#clients) client.moveTo(status.nodes);
  }

  /** Connects to a server whenever the pool is empty, or cannot serve every group. */
  async #stayConnected(): Promise<void> {
    const { signal } = this.#closed;
    while (!signal.aborted && this.#closeReason === undefined) {
      if (this.#pool.primary === undefined) await this.#reconnect(signal);
      this.#wake = new AbortController();
      const wake = this.#wake.signal;
      if (this.#pool.isSufficient) await new Promise<void>((resolve) => onAbort(wake, resolve));
      else if (this.#pool.primary !== undefined && (await this.connect(signal)) !== undefined) {
        await sleep(SEARCH_MS * (0.5 + Math.random()), { signal: wake });
      }
    }
  }

  async #reconnect(signal: AbortSignal): Promise<void> {
    let hasWarned = false;
    for (let round = 0; !signal.aborted; round++) {
      const failure = await this.connect(signal);
      if (failure === undefined) return;
      if (failure.code === 'REFUSED' && !hasWarned) warn(failure.code, failure.message);
      hasWarned ||= failure.code === 'REFUSED';
      if (!(await this.#takeOver())) await backOff(round, signal);
    }
  }

  /** Returns true if this process has just started the replicas. */
  async #takeOver(): Promise<boolean> {
    if (this.#owned !== undefined || this.#closing !== undefined) return false;
    this.#owned = await this.#options.takeOver?.(this.#closed.signal);
    if (this.#owned === undefined) return false;
    for (const use of this.#healthUsers) use(this.#owned.replicas.health);
    this.#owned.stopped.finally(() => this.close()).catch(() => {});
    return true;
  }

  #fail(error: unknown): void {
    if (this.#closing !== undefined) return;
    const message = messageOf(error);
    warn('CLOSED', `the client cannot use the store any more, and closes: ${message}`);
    this.#closeReason =
      error instanceof ConclaveError ? error : new ConclaveError('CLOSED', message);
    // No server would confirm the release of a lock or a lease, so the calls fail first.
    for (const client of this.#clients) client.close(this.#closeReason);
    this.close().catch(() => {});
  }
}

function otherContent({ content }: Welcome): string {
  const remedy =
    content === 'durable' ? 'connectDurable or startDurable' : 'connectStore or startStore';
  return `it has a '${content}' store: use ${remedy}`;
}

/** The jitter keeps the clients of a failed server from returning all at once. */
export function backOff(round: number, signal: AbortSignal | undefined): Promise<void> {
  const limitMs = Math.min(BACKOFF_MS.max, BACKOFF_MS.min * 2 ** round);
  return sleep((limitMs * (1 + Math.random())) / 2, { signal });
}

function warn(code: string, message: string): void {
  process.emitWarning(message, { type: 'ConclaveWarning', code: `CONCLAVE_${code}` });
}
