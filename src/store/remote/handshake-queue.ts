/**
 * Paces the spare connections of all clients in one thread. A TLS handshake takes milliseconds of
 * CPU time, so hundreds at once would delay the renewals of the leases that they should protect.
 */
import type { EventLoop, Timer } from '../../runtime/support/event-loop.js';

const HANDSHAKES_MAX = 4;
/** A slower handshake stops counting, so that a frozen server does not block the queue. */
const HANDSHAKE_MS = 500;

export class HandshakeQueue {
  readonly #loop: EventLoop;
  /** Oldest first. Each client has at most one entry. */
  readonly #waiting = new Set<() => void>();
  #runningCount = 0;

  constructor(loop: EventLoop) {
    this.#loop = loop;
  }

  /**
   * Calls `start` in a later turn, and `left` when that handshake stops counting. Call the result
   * when the handshake has ended, or to cancel it.
   */
  add(start: () => void, left = (): void => {}): () => void {
    const loop = this.#loop;
    let timer: Timer | undefined;
    const run = (): void => {
      this.#runningCount++;
      timer = loop.after(0, () => {
        timer = loop.after(HANDSHAKE_MS, leave);
        start();
      });
    };
    const leave = (): void => {
      this.#waiting.delete(run);
      if (timer === undefined) return;
      loop.cancel(timer);
      timer = undefined;
      this.#runningCount--;
      this.#runNext();
      left();
    };
    this.#waiting.add(run);
    this.#runNext();
    return leave;
  }

  #runNext(): void {
    const [run] = this.#waiting;
    if (run === undefined || this.#runningCount >= HANDSHAKES_MAX) return;
    this.#waiting.delete(run);
    run();
  }
}
