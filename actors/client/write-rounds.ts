/**
 * Aligns a client's writes to different groups into rounds. A caller that one group has answered
 * usually writes to another group next. If each group were sent its queue as soon as it replied,
 * most writes would just miss a message, and every log entry would carry fewer of them.
 *
 * After a reply, the client therefore holds its writes until the other groups have replied too. It
 * waits about as long as that reply took, and never for a message that is much older, so a slow
 * or failed group does not set the pace of the others. Reads are never held, and neither are the
 * pipelined writes to a distant group.
 */

import { limit } from '../../machines/limits.js';
import type { Micros } from '../ports.js';
import { type SentMessage, WAIT_MICROS_MIN } from './batch-policy.js';
import type { ClientHost } from './host.js';

/** With fewer writes in flight, few of them would share an entry. */
const WRITES_MIN = limit('client.roundWrites', 8, [1, 3]);
/** A message of this size gains little from more writes, so its reply starts no wait. */
const FULL_COUNT = limit('client.fullMessageRequests', 32, [2, 4]);
const FULL_BYTES = limit('client.fullMessageBytes', 32 * 1024, [32, 256]);
/** The longest wait. It bounds the delay that the reply of a slow group can cause. */
const WAIT_MICROS_MAX: Micros = 10_000;

export class WriteRounds {
  readonly #host: Pick<ClientHost, 'setTimer'>;
  readonly #onRelease: () => void;
  readonly #inFlight = new Set<SentMessage>();
  /** The messages whose replies the held writes wait for. */
  readonly #awaited = new Set<SentMessage>();

  constructor(host: Pick<ClientHost, 'setTimer'>, onRelease: () => void) {
    this.#host = host;
    this.#onRelease = onRelease;
  }

  get isHolding(): boolean {
    return this.#awaited.size > 0;
  }

  sent(message: SentMessage): void {
    this.#inFlight.add(message);
  }

  /** Starts to wait for the other groups, if that is worthwhile. Call `ended` afterwards. */
  answered(message: SentMessage, now: Micros): void {
    if (this.#inFlight.size < 2 || this.isHolding || !this.#inFlight.has(message)) return;
    if (message.count >= FULL_COUNT() || message.sizeBytes >= FULL_BYTES()) return;
    const waitMicros = Math.min(now - message.sentAt, WAIT_MICROS_MAX);
    if (waitMicros < WAIT_MICROS_MIN) return;
    const others = [...this.#inFlight].filter(({ to, sentAt }) => {
      return to !== message.to && sentAt >= message.sentAt - waitMicros;
    });
    const writes = others.reduce((sum, { count }) => sum + count, message.count);
    if (others.length === 0 || writes < WRITES_MIN()) return;
    for (const other of others) this.#awaited.add(other);
    this.#host.setTimer(waitMicros, this.#stopWaiting);
  }

  /** Records that a message is no longer in flight, whether or not it was answered. */
  ended(message: SentMessage): void {
    this.#inFlight.delete(message);
    if (this.#awaited.delete(message) && !this.isHolding) this.#onRelease();
  }

  readonly #stopWaiting = (): void => {
    // These messages are late, so no later round waits for them either.
    for (const message of this.#awaited) this.ended(message);
  };
}
