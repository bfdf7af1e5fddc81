/**
 * Decides when a client flushes its requests. A message costs the replicas about as much as 20
 * small commands, so it should carry every request that is available without waiting.
 *
 * A caller often sends its next request as soon as it has its reply, while the server is still
 * replying to other callers. Those new requests wait in socket buffers. The flush is therefore
 * delayed for as long as each event loop iteration brings more requests. No timer is used, so a
 * single request does not wait.
 */
import type { Client } from '../../../actors/client/client.js';
import { limit } from '../../../machines/limits.js';
import type { EventLoop } from '../../runtime/support/event-loop.js';

/** A batch this large is sent immediately, so that replicas work while the next batch fills. */
const ENOUGH_REQUESTS = limit('flush.requests', 64, [1, 4]);
const ENOUGH_BYTES = limit('flush.bytes', 16 * 1024, [1, 200]);
/** The most event loop iterations that a trickle of requests can delay a flush. */
const ROUNDS_MAX = limit('flush.rounds', 8, [1, 3]);

export class FlushScheduler {
  readonly #client: Pick<Client, 'unflushed' | 'flush'>;
  readonly #loop: EventLoop;
  readonly #isMoreNear: () => boolean;
  #rounds = 0;
  /** The number of unflushed requests that came before this iteration. */
  #requestsBefore = 0;

  /** `isMoreNear` returns whether other callers are likely to send requests soon. */
  constructor(
    client: Pick<Client, 'unflushed' | 'flush'>,
    loop: EventLoop,
    isMoreNear: () => boolean,
  ) {
    this.#client = client;
    this.#loop = loop;
    this.#isMoreNear = isMoreNear;
  }

  /** Schedules one flush. The client calls this at most once between two flushes. */
  want(): void {
    this.#rounds = 0;
    if (this.#isMoreNear()) this.#loop.soon(this.#roundEnded);
    else this.#loop.gather(this.#flush);
  }

  readonly #roundEnded = (): void => {
    const { requests, bytes } = this.#client.unflushed;
    // The first iteration may have polled the sockets before the replies were written.
    const isQuiet = this.#rounds > 0 && requests === this.#requestsBefore;
    const isEnough = requests >= ENOUGH_REQUESTS() || bytes >= ENOUGH_BYTES();
    this.#requestsBefore = requests;
    if (isQuiet || isEnough || ++this.#rounds >= ROUNDS_MAX()) this.#flush();
    else this.#loop.soon(this.#roundEnded);
  };

  readonly #flush = (): void => this.#client.flush();
}
