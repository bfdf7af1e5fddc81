/**
 * When what the users of one client have asked is sent. A message costs the replicas as much as
 * some twenty small commands do, so it should have all that is there to be had without waiting.
 *
 * Those who have just been answered ask again while the others are still being answered, and their
 * requests lie in sockets. So the event loop goes round for as long as each round brings more.
 * No timer is involved: who is alone waits for nobody.
 */
import type { EventLoop } from '../event-loop.js';

/** Such a message has paid for itself, and the replicas may work while the next is gathered. */
const ENOUGH_REQUESTS = 64;
const ENOUGH_BYTES = 16 * 1024;
/** Requests that trickle in do not keep the first one for longer than so many rounds. */
const ROUNDS_MAX = 8;

export interface GatheringOptions {
  readonly loop: EventLoop;
  /** Whether somebody else may be about to ask. */
  readonly isMoreNear: () => boolean;
  readonly send: () => void;
}

export class Gathering {
  readonly #options: GatheringOptions;
  #isWanted = false;
  #rounds = 0;
  /** What was asked since the last sending, and how much of it before this round. */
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

  /** `send` is called once, soon. */
  want(): void {
    if (this.#isWanted) return;
    this.#isWanted = true;
    const { loop, isMoreNear } = this.#options;
    if (isMoreNear()) loop.soon(this.#roundEnded);
    else loop.gather(this.#send);
  }

  readonly #roundEnded = (): void => {
    // The first one may have looked at the sockets before the replies were written.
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
