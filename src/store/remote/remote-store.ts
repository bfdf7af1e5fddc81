/**
 * A store whose replicas run in other processes. It runs the usual client in the caller's thread,
 * and sends that client's messages through one server at a time. It starts no thread.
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
import { ServerConnection } from './server-connection.js';

export const CONNECT_TIMEOUT_MS = 10_000;
const BACKOFF_MS = { min: 20, max: 500 };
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
  /** The servers for one round of attempts, in order. */
  candidates(): readonly Candidate[];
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
  #connection: ServerConnection | undefined;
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
   * Tries each server once. After a success, the store stays connected until it is closed. Resolves
   * with `REFUSED` if every server has refused for good, or with `UNREACHABLE`.
   */
  async connect(signal: AbortSignal | undefined): Promise<ConclaveError | undefined> {
    const failures: string[] = [];
    let refusals = 0;
    for (const candidate of this.#options.candidates()) {
      if (signal?.aborted) break;
      try {
        await this.#dial(candidate, signal);
        this.#reconnecting ??= this.#stayConnected().catch((error) => this.#fail(error));
        return undefined;
      } catch (error) {
        if (hasCode(error, 'REFUSED')) refusals++;
        failures.push(`${placeText(candidate)}: ${messageOf(error)}`);
      }
    }
    const code = refusals > 0 && refusals === failures.length ? 'REFUSED' : 'UNREACHABLE';
    return new ConclaveError(code, `cannot connect to the store (${failures.join('; ')})`);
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
        this.#connection?.call(call, (reply) => {
          if (reply === undefined) reject(NO_REPLY);
          else resolve({ from: to, payload: reply } as Envelope);
        });
      },
      close: () => this.#clients.delete(client),
      nodeDied: () => {},
      openCount: 0,
    };
    const isDead = (): boolean => this.#connection?.listener === undefined;
    const options = { nodes: this.#status.nodes, sessionTtlMicros, isDead };
    const client = new RsmEndpoint(endpoint, () => Math.floor(1000 * elapsedMs()), options);
    this.#clients.add(client);
    if (this.#closed.signal.aborted) client.close();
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
    this.#connection?.close();
    await this.#reconnecting;
    await Promise.all([
      this.#owned?.close(),
      ...this.#shutdownSteps.map((it) => it.afterHandOver?.()),
    ]);
  }

  async #dial(candidate: Candidate, signal: AbortSignal | undefined): Promise<void> {
    const { transport, role } = this.#options;
    const { token = '', proof = '' } = candidate;
    const hello = { protocol: CLIENT_PROTOCOL, role, secret: this.#secret, token };
    const connection = new ServerConnection(transport, candidate, { type: 'hello', ...hello });
    const unsubscribe = onAbort(signal, () => connection.close('it did not answer in time'));
    const { welcome, status } = await connection.welcomed.finally(unsubscribe);
    const mismatch = this.#mismatchOf(welcome);
    if (welcome.proof !== proof) connection.close('it does not own the data directory');
    else if (mismatch !== undefined) connection.close(mismatch, true);
    else if (signal?.aborted) connection.close();
    else {
      this.#welcome = welcome;
      this.#connection = connection;
      connection.listener = {
        status: (it) => this.#setStatus(it),
        notified: (ticket) => {
          for (const listener of this.#listeners) listener(ticket);
        },
      };
      return this.#setStatus(status);
    }
    throw await connection.ended;
  }

  #mismatchOf({ content, cluster }: Welcome): string | undefined {
    if (content !== this.#options.content) {
      const remedy =
        content === 'durable' ? 'connectDurable or startDurable' : 'connectStore or startStore';
      return `it has a '${content}' store: use ${remedy}`;
    }
    if (cluster === (this.#welcome?.cluster ?? cluster)) return undefined;
    return 'it belongs to another cluster than before: check the servers, and restart the client';
  }

  #setStatus(status: ServerStatus): void {
    const hasMoved = status.nodes.join() !== this.#status?.nodes.join();
    this.#status = status;
    this.#shortage = status.shortages[0] ?? this.#shortage;
    if (hasMoved) for (const client of this.#clients) client.moveTo(status.nodes);
  }

  async #stayConnected(): Promise<void> {
    const { signal } = this.#closed;
    while (!signal.aborted) {
      const cause = await this.#connection?.ended;
      // The client would send the refused request again, to every server.
      if (cause?.code === 'REFUSED') throw cause;
      let hasWarned = false;
      for (let round = 0; !signal.aborted; round++) {
        const failure = await this.connect(signal);
        if (failure === undefined) break;
        if (failure.code === 'REFUSED' && !hasWarned) warn(failure.code, failure.message);
        hasWarned ||= failure.code === 'REFUSED';
        if (!(await this.#takeOver())) await backOff(round, signal);
      }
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
    warn('CLOSED', `the client cannot use the store any more, and closes: ${messageOf(error)}`);
    this.close().catch(() => {});
  }
}

/** The jitter keeps the clients of a failed server from returning all at once. */
export function backOff(round: number, signal: AbortSignal | undefined): Promise<void> {
  const limitMs = Math.min(BACKOFF_MS.max, BACKOFF_MS.min * 2 ** round);
  return sleep((limitMs * (1 + Math.random())) / 2, { signal });
}

function warn(code: string, message: string): void {
  process.emitWarning(message, { type: 'ConclaveWarning', code: `CONCLAVE_${code}` });
}
