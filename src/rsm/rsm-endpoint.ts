/**
 * A client of a replicated state machine in the thread that uses it: the client of the simulator
 * (`actors/rsm/client.ts`) behind an endpoint and promises. What is asked at the same moment
 * leaves together.
 */
import { callOf, RsmClient, type RsmClientSettings } from '../../actors/rsm/client.js';
import type { Done, Request, RequestKind } from '../../actors/rsm/requests.js';
import { type EventLoop, THREAD_LOOP, type Timer } from '../event-loop.js';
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

  /** The node that is asked: the leader, as far as is known. */
  get target(): string {
    return this.#client.target;
  }

  request(kind: RequestKind, bytes: Uint8Array, done: Done): Request {
    return this.#client.ask(kind, bytes, done);
  }

  giveUp(request: Request): void {
    this.#client.giveUp(request);
  }

  /** Others are asked from now on: the members have changed. */
  moveTo(nodes: readonly string[]): void {
    this.#client.moveTo(nodes);
  }

  /** A node has died: what it was asked is asked of another, without waiting for the time-out. */
  nodeDied(node: string): void {
    this.#endpoint.nodeDied(node);
  }

  /** What is under way is told `closed`. */
  close(): void {
    this.#loop.cancel(this.#timer);
    this.#client.close();
    this.#endpoint.close();
    this.tellClosed();
  }
}
