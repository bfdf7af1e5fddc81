/**
 * A client of the sharded store in the thread that uses it: the client of the simulator
 * (`actors/shards/sharded-client.ts`) behind an endpoint and promises. It finds out by itself where
 * shards are, and follows them.
 */
import type { Done, Outcome, Request, RequestKind } from '../../actors/rsm/requests.js';
import type { ShardRequest, TimeLimit } from '../../actors/shards/shard-queue.js';
import { ShardedClient } from '../../actors/shards/sharded-client.js';
import type { Shard, ShardConfiguration } from '../../machines/shards/configuration.js';
import { type EventLoop, THREAD_LOOP, type Timer } from '../event-loop.js';
import { Asker } from '../rsm/asker.js';
import { type CallingEndpoint, type CallOptions, Calls } from '../rsm/calls.js';
import { PAUSES } from '../rsm/rsm-endpoint.js';
import { Gathering } from './gathering.js';

export interface ShardEndpointOptions extends CallOptions {
  /** The replicas of the controller. */
  readonly controllers: readonly string[];
  /** How long a shard keeps an idle session. */
  readonly sessionTtlMicros: number;
  /** Whether somebody else may be about to ask; by default nothing waits for that. */
  readonly isMoreNear?: () => boolean;
}

/** The controller is asked again after that, while somebody waits for a shard. */
const REFRESH_MICROS = 20_000;

export class ShardEndpoint {
  readonly #endpoint: CallingEndpoint;
  readonly #loop: EventLoop;
  readonly #client: ShardedClient;
  readonly #gathering: Gathering;
  readonly #pauses = new Map<object, Timer>();
  readonly #shards = new Map<Shard, Asker>();
  #isClosed = false;
  /** The controller, asked like any replicated state machine. */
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

  /** The newest configuration that it knows; undefined before it has asked for anything. */
  get configuration(): ShardConfiguration | undefined {
    return this.#client.configuration;
  }

  /** The controller has other replicas. */
  readdress(controllers: readonly string[]): void {
    this.#client.readdress(controllers);
  }

  /** One shard, asked like any replicated state machine. */
  shard(shard: Shard): Asker {
    const known = this.#shards.get(shard);
    if (known !== undefined) return known;
    const asker = new ShardAsker(this, shard, this.#loop);
    this.#shards.set(shard, asker);
    return asker;
  }

  /** As `ask`, without a promise: `done` is called once, and `giveUp` ends the waiting. */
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

  /** A node has died: what it was asked is asked of another, without waiting for the time-out. */
  nodeDied(node: string): void {
    this.#endpoint.nodeDied(node);
  }

  /** How many requests on the network wait for an answer. */
  get openCount(): number {
    return this.#endpoint.openCount;
  }

  /** What is under way is told `closed`. */
  close(): void {
    this.#isClosed = true;
    this.#client.close();
    for (const timer of this.#pauses.values()) this.#loop.cancel(timer);
    this.#endpoint.close();
    for (const asker of [this.controller, ...this.#shards.values()]) asker.tellClosed();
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
    // As with a timer of Node, what is no time is a millisecond.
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
