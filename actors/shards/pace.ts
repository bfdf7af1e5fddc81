/**
 * Limits the rate of incoming shard data while the group serves clients. Every replica writes and
 * syncs each byte on the cores and disks that also serve clients, so a move at full speed would
 * raise the latency of all other shards.
 */
import type { Micros } from '../ports.js';

const SECOND: Micros = 1_000_000;
/** The limit is lifted after this long without client operations. */
const IDLE_MICROS: Micros = 200_000;

export class Pace {
  readonly #bytesPerSecond: number;
  #freeAt: Micros = 0;
  #operations = 0;
  #askedAt: Micros = Number.NEGATIVE_INFINITY;

  constructor(bytesPerSecond: number) {
    this.#bytesPerSecond = bytesPerSecond;
  }

  /** Records received bytes. `operations` is the group's total operation count so far. */
  took(sizeBytes: number, now: Micros, operations: number): void {
    if (operations !== this.#operations) this.#askedAt = now;
    this.#operations = operations;
    if (now > this.#askedAt + IDLE_MICROS) return;
    const micros = Math.ceil((sizeBytes * SECOND) / this.#bytesPerSecond);
    this.#freeAt = Math.max(now, this.#freeAt) + micros;
  }

  /** The time until more data may be requested; 0 means now. */
  waitMicros(now: Micros): Micros {
    return Math.max(0, this.#freeAt - now);
  }
}
