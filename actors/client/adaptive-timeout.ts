/**
 * An adaptive retry timeout. A command is acknowledged only once it is durable, and retrying too
 * early makes a slow disk write it again. The timeout therefore doubles when it expires. Replies
 * reduce it only gradually, because a quick refusal says nothing about the leader's disk latency.
 */
import type { Micros } from '../ports.js';

const LONGEST_MICROS: Micros = 10_000_000;
const SHARE_KEPT = 0.9;

export class AdaptiveTimeout {
  readonly #shortest: Micros;
  #micros: Micros;

  constructor(shortestMicros: Micros) {
    this.#shortest = shortestMicros;
    this.#micros = shortestMicros;
  }

  get micros(): Micros {
    return this.#micros;
  }

  /** Records that no reply arrived within `waitedMicros`. */
  missed(waitedMicros: Micros): void {
    const doubled = Math.min(2 * waitedMicros, LONGEST_MICROS);
    this.#micros = Math.max(this.#micros, doubled);
  }

  answered(): void {
    this.#micros = Math.max(this.#shortest, Math.floor(SHARE_KEPT * this.#micros));
  }
}
