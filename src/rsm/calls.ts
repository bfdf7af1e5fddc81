/**
 * Sends the network requests of a thread's clients. Each request completes exactly once, with a
 * reply or with `noReply`. The timeout adapts to the observed latency.
 */
import { AdaptiveTimeout } from '../../actors/rsm/adaptive-timeout.js';
import type { Call } from '../../actors/rsm/requests.js';
import type { Endpoint } from '../host/endpoint.js';
import { type EventLoop, THREAD_LOOP } from '../support/event-loop.js';

export interface CallOptions {
  /**
   * The initial timeout after which a request is retried; default 2,000. It grows when replies take
   * longer.
   */
  readonly requestTimeoutMs?: number;
  /** Whether a node is known to be down. Requests to such a node fail without waiting. */
  readonly isDead?: (node: string) => boolean;
  /** Default: the event loop of this thread. */
  readonly loop?: EventLoop;
}

/** The part of an endpoint that a client uses. The endpoint tracks the requests in flight. */
export type CallingEndpoint = Pick<Endpoint, 'call' | 'close' | 'nodeDied' | 'openCount'>;

const REQUEST_TIMEOUT_MS = 2_000;

export class Calls {
  readonly #endpoint: CallingEndpoint;
  readonly #isDead: (node: string) => boolean;
  readonly #loop: EventLoop;
  /** Reads have their own timeout, because they do not wait for a disk. */
  readonly #timeouts: Readonly<Record<Call['kind'], AdaptiveTimeout>>;

  constructor(endpoint: CallingEndpoint, options: CallOptions) {
    this.#endpoint = endpoint;
    this.#isDead = options.isDead ?? (() => false);
    this.#loop = options.loop ?? THREAD_LOOP;
    const micros = 1000 * (options.requestTimeoutMs ?? REQUEST_TIMEOUT_MS);
    this.#timeouts = {
      rsmSubmit: new AdaptiveTimeout(micros),
      rsmRead: new AdaptiveTimeout(micros),
    };
  }

  send(call: Call): void {
    const { to, kind } = call;
    // Followers keep redirecting to a dead leader until they notice its failure.
    if (this.#isDead(to)) {
      this.#loop.soon(() => call.noReply());
      return;
    }
    const timeout = this.#timeouts[kind];
    const sentMs = this.#loop.elapsedMs();
    this.#endpoint.call(
      { to, kind, payload: call.encode(), timeoutMs: timeout.micros / 1000 },
      {
        resolve: (reply) => {
          timeout.answered();
          call.answered(reply.from, reply.payload);
        },
        reject: () => {
          // Report the actual wait, so that a request that failed early does not raise the timeout.
          timeout.missed(Math.round(1000 * (this.#loop.elapsedMs() - sentMs)));
          call.noReply();
        },
      },
    );
  }
}
