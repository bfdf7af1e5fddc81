/** A weighted semaphore that admits its callers in order. */

interface Ticket {
  readonly weight: number;
  readonly start: () => void;
}

export class Semaphore {
  readonly #waiting = new Set<Ticket>();
  readonly #admitted = new Set<Ticket>();
  readonly #defer: (run: () => void) => void;
  #free: number;

  constructor(capacity: number, defer: (run: () => void) => void) {
    this.#free = capacity;
    this.#defer = defer;
  }

  /** Calls `start` later. Returns an idempotent function that releases or withdraws the request. */
  acquire(weight: number, start: () => void): () => void {
    const ticket = { weight, start };
    this.#waiting.add(ticket);
    this.#defer(this.#admit);
    return () => {
      this.#waiting.delete(ticket);
      if (this.#admitted.delete(ticket)) this.#free += weight;
      if (this.#waiting.size > 0) this.#defer(this.#admit);
    };
  }

  readonly #admit = (): void => {
    for (const ticket of this.#waiting) {
      if (ticket.weight > this.#free) return;
      this.#free -= ticket.weight;
      this.#waiting.delete(ticket);
      this.#admitted.add(ticket);
      ticket.start();
    }
  };
}
