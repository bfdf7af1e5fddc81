/**
 * How the clients of a thread ask on the network: each request ends once, by its reply or by what
 * says that none will come, and is waited for as long as answers take there.
 */
import { Patience } from '../../actors/rsm/patience.js';
import type { Call } from '../../actors/rsm/requests.js';
import { type EventLoop, THREAD_LOOP } from '../event-loop.js';
import type { Endpoint } from '../host/endpoint.js';

export interface CallOptions {
  /**
   * A request on the network is given up after that, and made again; default 2 000. Where answers
   * take longer it is waited for longer.
   */
  readonly requestTimeoutMs?: number;
  /** Nobody answers there: it is not waited for. */
  readonly isDead?: (node: string) => boolean;
  /** Default: this thread's. */
  readonly loop?: EventLoop;
}

/** What a client uses of its endpoint, which knows what is under way. */
export type CallingEndpoint = Pick<Endpoint, 'call' | 'close' | 'nodeDied' | 'openCount'>;

const REQUEST_TIMEOUT_MS = 2_000;

export class Calls {
  readonly #endpoint: CallingEndpoint;
  readonly #isDead: (node: string) => boolean;
  readonly #loop: EventLoop;
  /** Reads wait for no disk. */
  readonly #patience: Readonly<Record<Call['kind'], Patience>>;

  constructor(endpoint: CallingEndpoint, options: CallOptions) {
    this.#endpoint = endpoint;
    this.#isDead = options.isDead ?? (() => false);
    this.#loop = options.loop ?? THREAD_LOOP;
    const micros = 1000 * (options.requestTimeoutMs ?? REQUEST_TIMEOUT_MS);
    this.#patience = { rsmSubmit: new Patience(micros), rsmRead: new Patience(micros) };
  }

  send(call: Call): void {
    const { to, kind } = call;
    // Its followers name a leader for a while after it has died.
    if (this.#isDead(to)) {
      this.#loop.soon(() => call.noReply());
      return;
    }
    const patience = this.#patience[kind];
    const sentMs = this.#loop.elapsedMs();
    this.#endpoint.call(
      { to, kind, payload: call.encode(), timeoutMs: patience.micros / 1000 },
      {
        resolve: (reply) => {
          patience.answered();
          call.answered(reply.from, reply.payload);
        },
        reject: () => {
          // One that is known to be lost, or whose node has died, has not waited long.
          patience.missed(Math.round(1000 * (this.#loop.elapsedMs() - sentMs)));
          call.noReply();
        },
      },
    );
  }
}
