/**
 * Runs a `Client` (`actors/client/client.ts`) in the caller's thread, with a network endpoint, real
 * timers and promises. The endpoint itself sends requests to `nodes`. If these are the controller
 * of a sharded store, `shard(n)` sends requests to a shard.
 */
import { Client } from '../../../actors/client/client.js';
import type { Call, ClientHost } from '../../../actors/client/host.js';
import { type Request, UNSHARDED } from '../../../actors/client/request.js';
import type { Done, RequestKind } from '../../../actors/rsm/requests.js';
import type { Shard } from '../../../machines/shards/configuration.js';
import type { Endpoint } from '../../runtime/host/endpoint.js';
import type { ConclaveError } from '../../runtime/support/errors.js';
import { type EventLoop, THREAD_LOOP, type Timer } from '../../runtime/support/event-loop.js';
import { BaseClient } from './base-client.js';
import { type ConfigurationFallback, fallbackReply } from './configuration-fallback.js';
import { FlushScheduler } from './flush-scheduler.js';

/** The part of an endpoint that a client uses. The endpoint tracks the calls in flight. */
export type CallingEndpoint = Pick<Endpoint, 'call' | 'close' | 'nodeDied' | 'openCount'> &
  Partial<Pick<Endpoint, 'onNotice'>>;

export interface RsmEndpointOptions {
  /** The replicas of an unsharded group, or of a sharded store's controller. */
  readonly nodes: readonly string[];
  /** How long the replicas keep an idle session. */
  readonly sessionTtlMicros: number;
  /** The initial timeout after which a request is retried; default 2,000. */
  readonly requestTimeoutMs?: number;
  /** Whether a node is known to be down. Requests to such a node fail without waiting. */
  readonly isDead?: (node: string) => boolean;
  /** Whether other callers may send requests soon (see `FlushScheduler`); default false. */
  readonly isMoreNear?: () => boolean;
  /** Whether the owner calls `Client.searchNow` after each election; default false. */
  readonly reportsElections?: boolean;
  /** See `ClientHost.requestEnded`. */
  readonly requestEnded?: ClientHost['requestEnded'];
  /** Default: the event loop of this thread. */
  readonly loop?: EventLoop;
  /** See `BaseClient.Promise`; default: the native class. */
  readonly Promise?: PromiseConstructor;
}

const BACKOFF = { pauseMicrosMin: 5_000, pauseMicrosMax: 100_000 } as const;
/** With notices of elections, a search is needed only if a notice is lost. */
const SLOW_SEARCH = { searchMicrosMin: 50_000 } as const;
/** A store can have thousands of remote clients, whose probes would make a slow store slower. */
const SLOW_PROBES = { slowProbeMicros: 1_000_000 } as const;

/**
 * Sends requests to one shard.
 *
 * @internal
 */
class ShardClient extends BaseClient<Request> {
  readonly client: Client;
  readonly #shard: Shard;

  constructor(client: Client, shard: Shard, promises: PromiseConstructor | undefined) {
    super(promises);
    this.client = client;
    this.#shard = shard;
  }

  requestWithin(kind: RequestKind, bytes: Uint8Array, ms: number | undefined, done: Done): Request {
    // Like `setTimeout`, treat an invalid or too small timeout as 1 ms.
    const limit = ms === undefined ? undefined : { micros: 1000 * Math.max(1, ms || 0) };
    return this.client.ask(kind, bytes, done, this.#shard, limit);
  }

  giveUp(request: Request): void {
    this.client.giveUp(request);
  }
}

/** @internal */
export class RsmEndpoint extends ShardClient {
  readonly #host: ThreadClientHost;
  readonly #shards = new Map<Shard, BaseClient>();

  /** `now` is the clock of the endpoint's system, in microseconds. */
  constructor(endpoint: CallingEndpoint, now: () => number, options: RsmEndpointOptions) {
    const host = new ThreadClientHost(endpoint, now, options);
    super(host.client, UNSHARDED, options.Promise);
    this.#host = host;
    endpoint.onNotice?.(({ type, node }) => {
      if (type === 'elected') this.client.leaderElected(node);
    });
  }

  shard(shard: Shard): BaseClient {
    const client = this.#shards.get(shard) ?? new ShardClient(this.client, shard, this.Promise);
    client.setCloseReason(this.closeReason);
    this.#shards.set(shard, client);
    return client;
  }

  /** Call this only if `nodes` are a controller. */
  useFallback(fallback: ConfigurationFallback): void {
    this.#host.fallback = fallback;
  }

  /** Updates `nodes` after a membership change. */
  moveTo(nodes: readonly string[]): void {
    this.client.moveTo(nodes);
  }

  /** Retries the requests that were sent to a dead node, without waiting for their timeout. */
  nodeDied(node: string): void {
    this.#host.endpoint.nodeDied(node);
  }

  /** Fails all pending requests with `closed`. For `reason`, see `BaseClient.closeReason`. */
  close(reason?: ConclaveError): void {
    for (const client of [this, ...this.#shards.values()]) client.setCloseReason(reason);
    this.#host.close();
    for (const client of [this, ...this.#shards.values()]) client.notifyClosed();
  }
}

/** Connects a client to an endpoint and an event loop. */
class ThreadClientHost implements ClientHost {
  readonly client: Client;
  readonly endpoint: CallingEndpoint;
  readonly now: () => number;
  readonly requestEnded: ClientHost['requestEnded'];
  fallback: ConfigurationFallback | undefined;
  readonly #isDead: (node: string) => boolean;
  readonly #loop: EventLoop;
  readonly #flushes: FlushScheduler;
  readonly #timers = new Map<() => void, Timer>();
  #isClosed = false;

  constructor(endpoint: CallingEndpoint, now: () => number, options: RsmEndpointOptions) {
    const { nodes, sessionTtlMicros, requestTimeoutMs, loop = THREAD_LOOP } = options;
    const timeout =
      requestTimeoutMs === undefined ? {} : { callTimeoutMicros: 1000 * requestTimeoutMs };
    const isNotified = endpoint.onNotice !== undefined || options.reportsElections === true;
    const backoff = {
      ...BACKOFF,
      ...(isNotified && SLOW_SEARCH),
      ...(options.reportsElections && SLOW_PROBES),
    };
    this.client = new Client({ nodes, sessionTtlMicros, ...backoff, ...timeout }, this);
    this.endpoint = endpoint;
    this.now = now;
    this.requestEnded = options.requestEnded;
    this.#isDead = options.isDead ?? (() => false);
    this.#loop = loop;
    this.#flushes = new FlushScheduler(this.client, loop, options.isMoreNear ?? (() => false));
  }

  send(call: Call): void {
    const { to, kind, timeoutMicros } = call;
    const stored = to === this.client.target && fallbackReply(this.fallback, call.encode);
    if (stored) {
      this.#loop.soon(() => call.answered(to, stored));
      return;
    }
    // Followers keep redirecting to a dead leader until they notice its failure.
    if (this.#isDead(to)) {
      this.#loop.soon(() => call.noReply());
      return;
    }
    this.endpoint.call(
      { to, kind, payload: call.encode(), timeoutMs: timeoutMicros / 1000 },
      {
        resolve: ({ from, payload }) => call.answered(from, payload),
        reject: () => call.noReply(),
      },
    );
  }

  setTimer(delayMicros: number, fire: () => void): void {
    if (this.#isClosed) return;
    this.#loop.cancel(this.#timers.get(fire));
    const timer = this.#loop.after(Math.ceil(delayMicros / 1000), () => {
      this.#timers.delete(fire);
      fire();
    });
    this.#timers.set(fire, timer);
  }

  wantFlush(): void {
    this.#flushes.want();
  }

  close(): void {
    this.#isClosed = true;
    this.client.close();
    for (const timer of this.#timers.values()) this.#loop.cancel(timer);
    this.endpoint.close();
  }
}
