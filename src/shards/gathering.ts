/**
 * Decides when a client flushes its requests. A message costs the replicas about as much as 20
 * small commands, so it should carry every request that is available without waiting.
 *
 * A caller often sends its next request as soon as it has its reply, while the server is still
 * replying to other callers. Those new requests wait in socket buffers. The flush is therefore
 * delayed for as long as each event loop iteration brings more requests. No timer is used, so a
 * single request does not wait.
 */
import type { EventLoop } from '../support/event-loop.js';

/** A batch this large is sent immediately, so that replicas work while the next batch fills. */
const ENOUGH_REQUESTS = 64;
const ENOUGH_BYTES = 16 * 1024;
/** The most event loop iterations that a trickle of requests can delay a flush. */
const ROUNDS_MAX = 8;

export interface GatheringOptions {
  readonly loop: EventLoop;
  /** Whether other callers are likely to send requests soon. */
  readonly isMoreNear: () => boolean;
  readonly send: () => void;
}

export class Gathering {
  readonly #options: GatheringOptions;
  #isWanted = false;
  #rounds = 0;
  /** The requests since the last flush, and how many of them came before this iteration. */
  #requests = 0;
  #requestsBefore = 0;
  #bytes = 0;

  constructor(options: GatheringOptions) {
    this.#options = options;
  }

  asked(bytes: number): void {
    this.#requests++;
    this.#bytes += bytes;
  }

  /** Schedules one call of `send`. */
  want(): void {
    if (this.#isWanted) return;
    this.#isWanted = true;
    const { loop, isMoreNear } = this.#options;
    if (isMoreNear()) loop.soon(this.#roundEnded);
    else loop.gather(this.#send);
  }

  readonly #roundEnded = (): void => {
    // The first iteration may have polled the sockets before the replies were written.
    const isDry = this.#rounds > 0 && this.#requests === this.#requestsBefore;
    const isEnough = this.#requests >= ENOUGH_REQUESTS || this.#bytes >= ENOUGH_BYTES;
    if (isDry || isEnough || ++this.#rounds >= ROUNDS_MAX) {
      this.#send();
      return;
    }
    this.#requestsBefore = this.#requests;
    this.#options.loop.soon(this.#roundEnded);
  };

  readonly #send = (): void => {
    this.#isWanted = false;
    this.#rounds = 0;
    this.#requests = 0;
    this.#bytes = 0;
    this.#options.send();
  };
}
