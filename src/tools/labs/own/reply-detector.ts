/**
 * Tells the replies of a user's Raft from its requests. The interface has only messages, but the
 * course's tests count only requests, and their network delays replies in another way.
 */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Micros } from '../../../../actors/ports.js';

const REPLY_TYPE = /(reply|response|resp|result|ack)$/i;
/** A server may collect its messages, and send them from a timer within this time. */
const DEFERRED_MICROS = 25_000;

interface Step {
  readonly kind: string;
  readonly from?: string;
  readonly isReply?: boolean;
}

export class ReplyDetector {
  /** The arrival times of each peer's unanswered requests, oldest first. */
  readonly #unanswered = new Map<string, Micros[]>();

  requested(from: string, now: Micros): void {
    this.#recent(from, now).push(now);
  }

  /** A reply is named like one, or is the next message to the sender of a request. */
  isReply(to: string, type: string, now: Micros, step: Step): boolean {
    const isNamed = REPLY_TYPE.test(type);
    if (!isNamed && step.kind !== 'timer' && (step.from !== to || step.isReply)) return false;
    return this.#recent(to, now).shift() !== undefined || isNamed;
  }

  #recent(peer: string, now: Micros): Micros[] {
    const times = getOrAdd(this.#unanswered, peer, () => []);
    while ((times[0] ?? now) < now - DEFERRED_MICROS) times.shift();
    return times;
  }
}
