/**
 * Runs a `ShardedClient` (`actors/shards/sharded-client.ts`) in the caller's thread, with a network
 * endpoint, real timers and promises. The client finds shards and follows them as they move.
 */
import type { Done, Outcome, Request, RequestKind } from '../../actors/rsm/requests.js';
import type { ShardRequest, TimeLimit } from '../../actors/shards/shard-queue.js';
import { ShardedClient } from '../../actors/shards/sharded-client.js';
import type { Shard, ShardConfiguration } from '../../machines/shards/configuration.js';
import { Asker } from '../rsm/asker.js';
import { type CallingEndpoint, type CallOptions, Calls } from '../rsm/calls.js';
import { PAUSES } from '../rsm/rsm-endpoint.js';
import { type EventLoop, THREAD_LOOP, type Timer } from '../support/event-loop.js';
import { Gathering } from './gathering.js';

export interface ShardEndpointOptions extends CallOptions {
  /** The replicas of the controller. */
  readonly controllers: readonly string[];
  /** How long a shard keeps an idle session. */
  readonly sessionTtlMicros: number;
  /** Whether other callers are likely to send requests soon (see `Gathering`); default false. */
  readonly isMoreNear?: () => boolean;
}

/** The interval between controller queries while a shard's owner is unknown. */
const REFRESH_MICROS = 20_000;

export class ShardEndpoint {
  readonly #endpoint: CallingEndpoint;
  readonly #loop: EventLoop;
  readonly #client: ShardedClient;
  readonly #gathering: Gathering;
  readonly #pauses = new Map<object, Timer>();
  readonly #shards = new Map<Shard, Asker>();
  #isClosed = false;
  /** Sends requests to the controller. */
  readonly controller: Asker;

  /** `now` is the clock of the endpoint's system, in microseconds. */
  constructor(endpoint: CallingEndpoint, now: () => number, options: ShardEndpointOptions) {
    const { controllers, sessionTtlMicros, isMoreNear = () => false, loop = THREAD_LOOP } = options;
    this.#loop = loop;
    this.#endpoint = endpoint;
    this.#gathering = new Gathering({ loop, isMoreNear, send: () => this.#client.flush() });
    const calls = new Calls(endpoint, options);
    this.#client = new ShardedClient(
      { controllers, sessionTtlMicros, refreshMicros: REFRESH_MICROS, ...PAUSES },
      {
        now,
        send: (call) => calls.send(call),
        pause: (whose, delayMicros, over) => {
          if (this.#isClosed) return;
          loop.cancel(this.#pauses.get(whose));
          this.#pauses.set(whose, loop.after(Math.ceil(delayMicros / 1000), over));
        },
        wantFlush: () => this.#gathering.want(),
      },
    );
    this.controller = new ControllerAsker(this, loop);
  }

  /** The newest known configuration; undefined until the first one has been fetched. */
  get configuration(): ShardConfiguration | undefined {
    return this.#client.configuration;
  }

  /** Updates the addresses of the controller's replicas. */
  readdress(controllers: readonly string[]): void {
    this.#client.readdress(controllers);
  }

  /** Returns an `Asker` that sends requests to one shard. */
  shard(shard: Shard): Asker {
    const known = this.#shards.get(shard);
    if (known !== undefined) return known;
    const asker = new ShardAsker(this, shard, this.#loop);
    this.#shards.set(shard, asker);
    return asker;
  }

  /** The callback form of `ask`. `done` is called once, and `giveUp` abandons the request. */
  request(
    shard: Shard,
    kind: RequestKind,
    bytes: Uint8Array,
    done: Done,
    limit?: TimeLimit,
  ): ShardRequest {
    this.#gathering.asked(bytes.length);
    return this.#client.ask(shard, kind, bytes, done, limit);
  }

  giveUp(request: ShardRequest): void {
    this.#client.giveUp(request);
  }

  /** See `Asker.ask`. */
  ask(shard: Shard, kind: RequestKind, bytes: Uint8Array, timeoutMs?: number): Promise<Outcome> {
    return this.shard(shard).ask(kind, bytes, timeoutMs);
  }

  /** See `Asker.result`. */
  result<T>(
    shard: Shard,
    kind: RequestKind,
    bytes: Uint8Array,
    decode: (result: Uint8Array) => T,
    timeoutMs?: number,
  ): Promise<T> {
    return this.shard(shard).result(kind, bytes, decode, timeoutMs);
  }

  askController(kind: RequestKind, bytes: Uint8Array, done: Done): Request {
    return this.#client.askController(kind, bytes, done);
  }

  giveUpController(request: Request): void {
    this.#client.giveUpController(request);
  }

  /** Retries the requests sent to a dead node immediately, without waiting for their timeout. */
  nodeDied(node: string): void {
    this.#endpoint.nodeDied(node);
  }

  /** The number of network requests that are waiting for a reply. */
  get openCount(): number {
    return this.#endpoint.openCount;
  }

  /** Ends all pending requests with `closed`. */
  close(): void {
    this.#isClosed = true;
    this.#client.close();
    for (const timer of this.#pauses.values()) this.#loop.cancel(timer);
    this.#endpoint.close();
    for (const asker of [this.controller, ...this.#shards.values()]) asker.notifyClosed();
  }
}

class ShardAsker extends Asker<ShardRequest> {
  readonly #endpoint: ShardEndpoint;
  readonly #shard: Shard;

  constructor(endpoint: ShardEndpoint, shard: Shard, loop: EventLoop) {
    super(loop);
    this.#endpoint = endpoint;
    this.#shard = shard;
  }

  request(kind: RequestKind, bytes: Uint8Array, done: Done): ShardRequest {
    return this.#endpoint.request(this.#shard, kind, bytes, done);
  }

  giveUp(request: ShardRequest): void {
    this.#endpoint.giveUp(request);
  }

  override requestWithin(
    kind: RequestKind,
    bytes: Uint8Array,
    timeoutMs: number | undefined,
    done: Done,
  ): ShardRequest {
    // Like `setTimeout`, treat an invalid or too small timeout as 1 ms.
    const limit =
      timeoutMs === undefined ? undefined : { micros: 1000 * Math.max(1, timeoutMs || 0) };
    return this.#endpoint.request(this.#shard, kind, bytes, done, limit);
  }
}

class ControllerAsker extends Asker<Request> {
  readonly #endpoint: ShardEndpoint;

  constructor(endpoint: ShardEndpoint, loop: EventLoop) {
    super(loop);
    this.#endpoint = endpoint;
  }

  request(kind: RequestKind, bytes: Uint8Array, done: Done): Request {
    return this.#endpoint.askController(kind, bytes, done);
  }

  giveUp(request: Request): void {
    this.#endpoint.giveUpController(request);
  }
}
