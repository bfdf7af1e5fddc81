/** A semaphore that admits its callers in order. */

interface Ticket {
  readonly start: () => void;
}

/** @internal */
export class Semaphore {
  readonly #waiting = new Set<Ticket>();
  readonly #admitted = new Set<Ticket>();
  readonly #defer: (run: () => void) => void;
  #free: number;

  constructor(capacity: number, defer: (run: () => void) => void) {
    this.#free = capacity;
    this.#defer = defer;
  }

  /** The capacity that is neither in use nor awaited. */
  get unclaimed(): number {
    return Math.max(0, this.#free - this.#waiting.size);
  }

  /** Calls `start` later. Returns an idempotent function that releases or withdraws the request. */
  acquire(start: () => void): () => void {
    const ticket = { start };
    this.#waiting.add(ticket);
    this.#defer(this.#admit);
    return () => {
      this.#waiting.delete(ticket);
      if (this.#admitted.delete(ticket)) this.#free++;
      if (this.#waiting.size > 0) this.#defer(this.#admit);
    };
  }

  readonly #admit = (): void => {
    for (const ticket of this.#waiting) {
      if (this.#free === 0) return;
      this.#free--;
      this.#waiting.delete(ticket);
      this.#admitted.add(ticket);
      ticket.start();
    }
  };
}
