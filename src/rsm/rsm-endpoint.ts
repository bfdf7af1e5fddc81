/**
 * Runs an `RsmClient` (`actors/rsm/client.ts`) in the caller's thread, with an endpoint and a
 * promise API. Concurrent requests are sent as one batch.
 */
import { callOf, RsmClient, type RsmClientSettings } from '../../actors/rsm/client.js';
import type { Done, Request, RequestKind } from '../../actors/rsm/requests.js';
import { type EventLoop, THREAD_LOOP, type Timer } from '../support/event-loop.js';
import { Asker } from './asker.js';
import { type CallingEndpoint, type CallOptions, Calls } from './calls.js';

export interface RsmEndpointOptions extends CallOptions {
  readonly nodes: readonly string[];
  /** How long the replicas keep an idle session. */
  readonly sessionTtlMicros: number;
}

export const PAUSES = { pauseMicrosMin: 5_000, pauseMicrosMax: 100_000 } as const;

export class RsmEndpoint extends Asker<Request> {
  readonly #endpoint: CallingEndpoint;
  readonly #client: RsmClient;
  readonly #loop: EventLoop;
  #timer: Timer | undefined;

  readonly #flush = (): void => this.#client.flush();

  /** `now` is the clock of the endpoint's system, in microseconds. */
  constructor(endpoint: CallingEndpoint, now: () => number, options: RsmEndpointOptions) {
    const { nodes, sessionTtlMicros, loop = THREAD_LOOP } = options;
    super(loop);
    this.#loop = loop;
    const settings: RsmClientSettings = { nodes, sessionTtlMicros, ...PAUSES };
    this.#endpoint = endpoint;
    const calls = new Calls(endpoint, options);
    this.#client = new RsmClient(settings, {
      now,
      request: (...request) => calls.send(callOf(this.#client, ...request)),
      pause: (delayMicros) => {
        loop.cancel(this.#timer);
        this.#timer = loop.after(Math.ceil(delayMicros / 1000), () => this.#client.pauseOver());
      },
      wantFlush: () => loop.gather(this.#flush),
    });
  }

  /** The node that receives the requests, which is the presumed leader. */
  get target(): string {
    return this.#client.target;
  }

  request(kind: RequestKind, bytes: Uint8Array, done: Done): Request {
    return this.#client.ask(kind, bytes, done);
  }

  giveUp(request: Request): void {
    this.#client.giveUp(request);
  }

  /** Sends requests to these nodes from now on, after a membership change. */
  moveTo(nodes: readonly string[]): void {
    this.#client.moveTo(nodes);
  }

  /** Retries the requests that were sent to a dead node, without waiting for their timeout. */
  nodeDied(node: string): void {
    this.#endpoint.nodeDied(node);
  }

  /** Fails all pending requests with `closed`. */
  close(): void {
    this.#loop.cancel(this.#timer);
    this.#client.close();
    this.#endpoint.close();
    this.notifyClosed();
  }
}
