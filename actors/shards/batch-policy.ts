/**
 * When what a client has gathered for a group leaves. Each message costs every replica a turn, and
 * a command each disk a sync, however much is in it. So what comes while the group is at work is
 * gathered: the more clients ask at the same time, the more one message has. Who is alone waits for
 * nobody.
 *
 * The group may have two messages, so that it finds the next one when it has done with the first.
 * Where answers take long it has one: what came during a sync would wait for the next two. And
 * where they take very long, those who have just been answered are waited for a little, because
 * they ask again most of the time: then all are in one sync.
 */
import type { Micros } from '../ports.js';

const MESSAGES_MAX = 2;
const SLOW_MICROS: Micros = 1_000;
/** Those that were answered have this share of the time of an answer to ask again. */
const SHARE_FOR_OTHERS = 1 / 8;
/** Shorter times are none for an event loop, whose timers take a millisecond. */
const WAIT_MICROS_MIN: Micros = 500;

/** The queries, or the commands, that a client has sent to a group. */
export class BatchPolicy {
  #messages = 0;
  #requests = 0;
  #isSlow = false;
  /** So many are waited for, for a while. */
  #expected = 0;
  /** The next message takes the place of one that was not answered. */
  #isOwed = false;

  /** Whether as many as are gathered may leave. */
  mayLeave(gathered: number): boolean {
    if (gathered === 0) return false;
    if (this.#isOwed) return true;
    if (this.#messages === 0) return gathered >= this.#expected;
    // A small message behind a large one would only make the next ones smaller.
    return !this.#isSlow && this.#messages < MESSAGES_MAX && gathered >= this.#requests;
  }

  sent(requests: number): void {
    this.#messages++;
    this.#requests += requests;
    this.#expected = 0;
    this.#isOwed = false;
  }

  /** A message will not be answered: what it had waits neither for others nor behind them. */
  unanswered(requests: number): void {
    this.#messages--;
    this.#requests -= requests;
    this.#isOwed = true;
  }

  /**
   * A message has been answered that took so long. Returns after which time `waited` is to be
   * called; 0: it is not.
   */
  answered(requests: number, gathered: number, tookMicros: Micros): Micros {
    this.#messages--;
    this.#requests -= requests;
    this.#isSlow = tookMicros >= SLOW_MICROS;
    const waitMicros = Math.floor(SHARE_FOR_OTHERS * tookMicros);
    if (waitMicros < WAIT_MICROS_MIN) return 0;
    this.#expected = gathered + requests;
    return waitMicros;
  }

  /** Who has not asked by now is waited for no longer. */
  waited(): void {
    this.#expected = 0;
  }
}
