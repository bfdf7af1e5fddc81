/**
 * How long a client waits for an answer before it asks again. A command is answered when disks have
 * it, and to ask again too early gives a slow disk the same to write once more: who has waited in
 * vain waits twice as long the next time. Answers bring that down again, little by little, because
 * those who refuse at once say nothing about the disk of who would do it.
 */
import type { Micros } from '../ports.js';

const LONGEST_MICROS: Micros = 10_000_000;
const SHARE_KEPT = 0.9;

export class Patience {
  readonly #shortest: Micros;
  #micros: Micros;

  constructor(shortestMicros: Micros) {
    this.#shortest = shortestMicros;
    this.#micros = shortestMicros;
  }

  get micros(): Micros {
    return this.#micros;
  }

  /** No answer came within that time. */
  missed(waitedMicros: Micros): void {
    const doubled = Math.min(2 * waitedMicros, LONGEST_MICROS);
    this.#micros = Math.max(this.#micros, doubled);
  }

  answered(): void {
    this.#micros = Math.max(this.#shortest, Math.floor(SHARE_KEPT * this.#micros));
  }
}
