/**
 * Decides when a client sends its batch to a group. A message costs every replica a turn, and a
 * write also costs a disk sync, regardless of its size. Requests that arrive while the group is
 * busy are therefore batched, and batches grow with concurrency. A lone request is sent
 * immediately.
 *
 * Up to two messages may be in flight, so that the group has the next one ready. If replies are
 * slow, only one may be, because a request would otherwise wait for two syncs. If replies are very
 * slow, the client also waits briefly for the callers it has just answered: they usually send
 * another request, which can then share the same sync.
 */
import type { Micros } from '../ports.js';

const MESSAGES_MAX = 2;
const SLOW_MICROS: Micros = 1_000;
/** The time to wait for answered callers, as a fraction of the last reply's latency. */
const SHARE_FOR_OTHERS = 1 / 8;
/** A reply slower than any call's timeout means that the process or the machine was paused. */
const PAUSED_MICROS: Micros = 10_000_000;
/** Shorter waits are skipped, because event loop timers have a resolution of 1 ms. */
export const WAIT_MICROS_MIN: Micros = 500;

/** The batching state for either the queries or the commands that a client sends to one group. */
export class BatchPolicy {
  #messages = 0;
  #requests = 0;
  #isSlow = false;
  /** The batch size to wait for, until `waited` is called. */
  #expected = 0;
  /** The next message retries an unanswered one, so it is sent without delay. */
  #isOwed = false;

  /** Whether a batch of `gathered` requests may be sent now. */
  mayLeave(gathered: number): boolean {
    if (gathered === 0) return false;
    if (this.#isOwed) return true;
    if (this.#messages === 0) return gathered >= this.#expected;
    // Sending a small message after a large one would only make the following batches smaller.
    return !this.#isSlow && this.#messages < MESSAGES_MAX && gathered >= this.#requests;
  }

  sent(requests: number): void {
    this.#messages++;
    this.#requests += requests;
    this.#expected = 0;
    this.#isOwed = false;
  }

  /** Records that a message will get no reply. Its requests may be resent immediately. */
  unanswered(requests: number): void {
    this.#messages--;
    this.#requests -= requests;
    this.#isOwed = true;
  }

  /**
   * Records a reply and its latency. Returns the delay after which the caller must call `waited`,
   * or 0 if there is no need to.
   */
  answered(requests: number, gathered: number, tookMicros: Micros): Micros {
    this.#messages--;
    this.#requests -= requests;
    this.#isSlow = tookMicros >= SLOW_MICROS;
    const waitMicros = Math.floor(SHARE_FOR_OTHERS * tookMicros);
    if (waitMicros < WAIT_MICROS_MIN || tookMicros > PAUSED_MICROS) return 0;
    this.#expected = gathered + requests;
    return waitMicros;
  }

  /** Stops waiting for more requests. */
  waited(): void {
    this.#expected = 0;
  }
}
